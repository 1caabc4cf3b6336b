//! The `ottla` program, which contains the broker and its command-line tools.
//!
//! The modules, in reading order:
//!
//! - [`program`] runs the program, from parsing the arguments to returning the exit code.
//! - [`arguments`] defines the command line, [`help`] lists its commands by task, and [`usage`] accepts or explains
//!   the spellings of other tools.
//! - [`commands`] has a file or directory for each command.
//! - [`connect`], [`profiles`] and [`properties`] connect a command to a cluster. [`sourced`] and [`broker_lists`]
//!   detect a command that could mean two clusters.
//! - [`survey`], [`layout`], [`balance_configs`], [`topic_configs`], [`own_tenants`] and [`scan`] read the cluster data that
//!   several commands need.
//! - [`confirm`] asks before a destructive command, and [`interruption`] handles Ctrl-C.
//! - [`output`], [`message`](mod@message), [`table`], [`outcomes`], [`findings`], [`progress`], [`countdown`] and [`failure`] write data to
//!   standard output and messages to standard error, and choose the exit code.
//! - [`principals`], [`times`], [`topic_names`], [`selection`] and [`encoding`] parse and print values.
//! - [`logging`] and `log_writer` write the log, and [`version`] holds the program's version.
#![deny(
    clippy::print_stderr,
    reason = "`eprintln!` panics if the reader has gone: use `message!`"
)]

// It comes first, so that the other modules have its macro.
#[macro_use]
mod message;

mod arguments;
mod balance_configs;
mod broker_lists;
mod commands;
mod confirm;
mod connect;
mod countdown;
mod encoding;
mod failure;
mod findings;
mod help;
mod interruption;
mod layout;
mod log_writer;
mod logging;
mod outcomes;
mod output;
mod own_tenants;
mod permissions;
mod principals;
mod profiles;
mod program;
mod progress;
mod properties;
mod scan;
mod selection;
mod sourced;
mod survey;
mod table;
mod times;
mod topic_configs;
mod topic_names;
mod usage;
mod version;

use ottla_client::text::{durations, escape, quantities, timestamps};
pub use program::run;
