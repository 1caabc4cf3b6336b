//! A deterministic simulator that runs a whole cluster in one process.
//!
//! Three brokers run the real code, and only the abstractions of the operating system are replaced. The simulated
//! network and disks inject faults, and the clients record every response. One seed determines the whole run. The
//! modules, in reading order:
//!
//! - [`history`] records what the clients observed, in order, and what the disks contained at the end.
//! - [`queue_history`], [`tiering_history`], [`recovery_history`] and [`job_history`] do the same for share groups,
//!   tiered storage, recoveries, jobs and links, [`growth_history`] for a topic that grows,
//!   [`backup_history`] for backups in the object store, [`lookup_history`] for lookups of keys, and
//!   [`everything_history`] for a run with all features.
//! - [`oracle`] checks the invariants that a history must satisfy, with one file for each.
//! - `world` runs the brokers, clients and faults. It is compiled only with `--cfg ottla_sim`.
//!
//! `cargo xtask sim` builds and runs the simulator. A build without that flag contains only the oracle and its
//! tests.

pub mod backup_history;
pub mod everything_history;
pub mod growth_history;
pub mod history;
pub mod job_history;
pub mod link_history;
pub mod lookup_history;
pub mod oracle;
pub mod queue_history;
pub mod recovery_history;
pub mod tiering_history;
#[cfg(ottla_sim)]
pub mod world;
