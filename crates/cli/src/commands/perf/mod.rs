//! `ottla perf`: puts load on a cluster and measures it.
//!
//! - `run`: the subcommands;
//! - `load`: the records that are sent, and their topic;
//! - `pace`: when each record is due;
//! - `measure`: counts and latencies;
//! - `produce`, `consume`, `e2e`: one file a subcommand.

mod consume;
mod e2e;
mod load;
mod measure;
mod pace;
mod produce;
mod run;

pub(crate) use pace::parse_rate;
pub(crate) use run::PerfCommand;
