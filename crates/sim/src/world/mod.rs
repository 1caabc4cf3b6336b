//! A run: three brokers, their clients and the injected faults, in simulated time.
//!
//! - [`swarm`]: the configuration of a run, drawn from its seed;
//! - [`shared`]: the state that the clients of a run share;
//! - [`evidence`]: which observations are still valid;
//! - `sequences`: which records a log may duplicate or reorder;
//! - [`broker`]: a host with a node and its disk;
//! - `store`: the object store;
//! - `job_host`: the workers of functions, and the endpoint of a push subscription;
//! - [`workload`]: the clients, each on a host of its own;
//! - [`nemesis`]: the injected faults and their schedule;
//! - `recovery`: the runs with copies, moves and recoveries;
//! - `links`: the runs with two linked clusters;
//! - [`replicas`]: the logs as the disks have them at the end;
//! - `group_counts`: how much happened in the consumer or streams group;
//! - `queue_counts`: the same for the share group;
//! - [`trace`]: a checksum of everything that happened;
//! - [`run`](mod@run): from a seed to a result.

mod backup_watch;
mod broker;
mod evidence;
mod group_counts;
mod job_host;
mod links;
mod nemesis;
mod path_counts;
mod queue_counts;
mod recovery;
mod replicas;
mod run;
mod sequences;
mod shared;
mod store;
mod swarm;
mod trace;
mod workload;

pub use group_counts::GroupCounts;
pub use path_counts::PathCounts;
pub use queue_counts::QueueCounts;
pub use run::{RunFocus, RunReport, run};
pub use trace::{RunTrace, TraceScope, show};
