//! `ottla user`: one file per subcommand.
//!
//! - `list`, `create`, `password`, `delete`: the subcommands;
//! - `password_source`: where a password comes from.

mod create;
mod delete;
mod list;
mod password;
mod password_source;
mod run;

pub(crate) use password_source::surprise_in;
pub(crate) use run::UserCommand;
