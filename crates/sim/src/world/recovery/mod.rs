//! Runs in which an operator copies, moves and recovers brokers while a client writes. The seed chooses the incident, the
//! brokers and the times.
//!
//! - `incidents`: what happens, step by step;
//! - `power_cuts`: the incidents of the workload `power`, which tests the write-ahead log;
//! - `lasting` and `newcomers`: the faults and the clients of the workload `lasting`;
//! - `placement`: the workload of that name;
//! - `site`: the hosts, and what the operator can do with them;
//! - `clients`: the writer, the reader and the operator's commands.

mod clients;
mod incidents;
mod lasting;
mod newcomers;
mod placement;
mod power_cuts;
mod site;

pub(super) use incidents::run;
pub(super) use lasting::run as run_lasting_fault;
pub(super) use placement::run as run_placement;
pub(super) use power_cuts::run as run_power_cuts;
