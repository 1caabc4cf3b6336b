//! `ottla link`.
//!
//! - `run`: the subcommands;
//! - `handle`: the options that they share, and how they open a link;
//! - `define`: create, alter, pause, resume and delete;
//! - `show`: list and describe;
//! - `verify`: compare both sides;
//! - `promote`: promote and failover;
//! - `reverse`: switchover and rejoin.
//!
//! The steps of the last two are in `ottla_links::operator`.

mod define;
mod handle;
mod promote;
mod reverse;
mod run;
mod show;
mod verify;

pub(crate) use run::LinkCommand;
