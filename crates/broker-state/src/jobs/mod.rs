//! What the broker itself knows of jobs. The crate `ottla-job-runner` runs them.
//!
//! - [`board`] has the cluster's time and the status of each job, for the request handlers.
//! - [`holds`] says which records retention and compaction must leave alone.
//! - [`principal`] records whose permissions a job has, and keeps clients from using the IDs of jobs.
//! - [`ownership`] decides who may change a job, and who its user is afterwards.
//! - [`runs`] keeps the index files of waiting topics and the key indexes up to date.

mod board;
mod holds;
mod ownership;
mod principal;
mod runs;

pub use board::{DefinitionCheck, JobBoard, PublishedStatus, TableLoader};
pub use holds::{Hold, HoldBoard, HoldKind, HoldPositions, missed_reason};
pub use ownership::{JobClient, JobResource};
pub(crate) use principal::reserved_verdict;
pub use principal::{JobPrincipal, is_paused, job_configs, secret_fingerprint};
pub use runs::maintain_runs;
