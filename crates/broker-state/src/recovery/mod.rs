//! Keeps copies of log directories out of the cluster, and recovers the cluster after the loss of a majority.
//!
//! - [`directory_state`] stores what the first log directory knows about its place in the cluster.
//! - [`copy`] turns a stopped copy of a broker into a member of a separate cluster.
//! - [`service`] holds what the following modules share, and handles the requests of other brokers and of commands.
//! - [`generations`] advances this broker's generation, which makes earlier copies of its directory outdated.
//! - [`choice`] decides whether the surviving replicas can elect a leader, and otherwise chooses one. It is pure.
//! - [`elections`] surveys the replicas of leaderless partitions, and carries out unclean elections.
//! - [`consequences`] compares the planned ends with the object store and with the offsets of consumer groups.
//! - [`backups`] lets a partition continue from its backup.
//! - [`readers`] lowers the offsets of groups before a partition continues without its last records.
//! - [`majority`] implements `ottla recover majority`.
//! - [`monitor`] acts on what handshakes reveal, and reports it.

mod backups;
mod choice;
mod consequences;
mod copy;
mod directory_state;
mod elections;
mod generations;
mod majority;
mod monitor;
mod readers;
mod service;

pub use copy::{CopiedDirectory, CopyError};
pub use directory_state::{DirectoryState, Retirement, SavedDirectoryState};
pub use elections::UncleanElection;
pub use majority::{MajorityPlan, MajorityRequest, MajorityResponse};
pub(crate) use service::SurvivorRequest;
pub use service::{Recovery, RecoveryParts, RecoveryService};

/// The logger of this module, by which users set its level.
const LOGGER: &str = "ottla_broker::recovery";
