//! The subcommands of `ottla profile`.

use clap::Subcommand;

use super::{edit, show};
use crate::failure::CommandError;

/// Manage profiles: named connection settings that you select with --profile NAME
///
/// Profiles are stored in ~/.config/ottla/config.toml, or in the file given by OTTLA_PROFILES. -b and -X take
/// precedence over a profile. A command fails if you select a profile, and OTTLA_BOOTSTRAP_SERVERS or a
/// properties file specifies other brokers.
#[derive(Debug, Subcommand)]
pub(crate) enum ProfileCommand {
    List(show::ListProfilesArgs),
    Show(show::ShowProfileArgs),
    Set(edit::SetProfileArgs),
    Use(edit::UseProfileArgs),
    Remove(edit::RemoveProfileArgs),
}

impl ProfileCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            ProfileCommand::List(list) => list.run(),
            ProfileCommand::Show(show) => show.run(),
            ProfileCommand::Set(set) => set.run(),
            ProfileCommand::Use(choose) => choose.run(),
            ProfileCommand::Remove(remove) => remove.run(),
        }
    }
}
