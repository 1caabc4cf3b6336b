//! A deterministic simulator of a whole cluster in one process: three real broker nodes, of which
//! only the I/O abstractions for the operating system are replaced, on a simulated network and
//! simulated disks that fail, with clients that record every response.
//!
//! Everything follows from one seed. In reading order:
//!
//! - [`history`]: what clients observed, in order, and what the disks held at the end;
//! - [`queue_history`]: the same for a share group;
//! - [`oracle`]: the invariants that a history must satisfy, one file for each;
//! - `world`, only with `--cfg ottla_sim`: the nodes, the clients, the faults, a run.
//!
//! `cargo xtask sim` builds and runs it; a build without that flag has only the oracle and its
//! tests.

pub mod history;
pub mod oracle;
pub mod queue_history;
pub mod tiering_history;
#[cfg(ottla_sim)]
pub mod world;
