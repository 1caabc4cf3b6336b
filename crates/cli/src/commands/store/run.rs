//! The subcommands of `ottla store`.

use clap::Subcommand;

use super::{adopt, backup, pause, prune};
use crate::failure::CommandError;

/// Back up topics to the cluster's object store, or pause, adopt and prune the store
///
/// These commands work only with Ottla, and need the ALTER permission on the cluster. To restore from the store, use
/// `ottla restore`.
#[derive(Debug, Subcommand)]
pub(crate) enum StoreSubcommand {
    Backup(backup::BackupArgs),
    Pause(pause::PauseArgs),
    Adopt(adopt::AdoptArgs),
    Prune(prune::PruneArgs),
}

impl StoreSubcommand {
    pub(crate) async fn run(self) -> Result<(), CommandError> {
        match self {
            StoreSubcommand::Backup(backup) => backup.run().await,
            StoreSubcommand::Pause(pause) => pause.run().await,
            StoreSubcommand::Adopt(adopt) => adopt.run().await,
            StoreSubcommand::Prune(prune) => prune.run().await,
        }
    }
}
