//! `ottla link`.
//!
//! - `run`: the subcommands;
//! - `handle`: one link of a cluster: reading it, changing it, and waiting for its brokers;
//! - `define`: create, alter, pause, resume and delete;
//! - `show`: list and describe;
//! - `verify`: compare the records of both sides;
//! - `promote`: promote and failover;
//! - `reverse`: switchover and rejoin.

mod define;
mod handle;
mod promote;
mod reverse;
mod run;
mod show;
mod verify;

pub(crate) use run::LinkCommand;
