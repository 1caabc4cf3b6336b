//! `ottla group`: one file per subcommand.
//!
//! - `list`, `describe`, `lag`: reading;
//! - `positions`: committed offsets, log end offsets and lag, for the latter two;
//! - `record_age`: lag in seconds;
//! - `reset_offsets`, `offsets_file`: resetting offsets;
//! - `delete`, `delete_offsets`: deleting;
//! - `dead_letters`: the records that a share group has given up.

mod dead_letters;
mod delete;
mod delete_offsets;
mod describe;
mod lag;
mod list;
mod offsets_file;
pub(super) mod positions;
mod record_age;
mod reset_offsets;
mod run;

pub(crate) use run::GroupCommand;
