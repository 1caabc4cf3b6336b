//! `ottla plan`: one file per subcommand, and their pure calculations.
//!
//! - `capacity`, `forecast`: what the present load needs;
//! - `failure`, `impact`: what happens when brokers go;
//! - `partitions`: how many a topic needs;
//! - `load`: measuring what is written.

mod capacity;
mod failure;
mod forecast;
mod impact;
mod load;
mod partitions;
mod run;

pub(crate) use run::PlanCommand;
