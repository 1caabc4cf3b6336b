//! `ottla group dead-letters`: the records that a share group has given up.
//!
//! - `run`: the subcommands;
//! - `letter`: one letter;
//! - `reader`: reading partitions;
//! - `account`: which letters are handled, and why none is handled twice;
//! - `ledger`: the topic that has the account;
//! - `mailbox`: the letters of a group, and the options that select some;
//! - `claims`: sending the records of a claim, also for a run that was killed;
//! - `list`, `show`, `redrive`, `discard`: one file a subcommand.

mod account;
mod claims;
mod discard;
mod ledger;
mod letter;
mod list;
mod mailbox;
mod reader;
mod redrive;
mod run;
mod show;

pub(crate) use run::DeadLettersCommand;
