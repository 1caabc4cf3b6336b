//! Tiered storage and clones on a broker. What concerns one partition's objects is in `ottla-tiering`.
//!
//! The modules, in reading order:
//!
//! - `service` is what handlers read through, and `task` writes to the store. Both report their `status`.
//! - `access` decides whether this broker may write to the store, from the `ownership` of the store and its `proof`.
//! - `checkpoint` saves the metadata and the committed offsets, and `share_offsets` the progress of share groups.
//! - `backups` keeps copies of topics. `dependents` finds the groups that need topics without any copy.
//! - `restore` brings a cluster back, with each `stored_topic` and its `restored_configs`.
//! - `commands` carries out `ottla store`. `topic_restore` brings back one `source_topic`, from its `topic_definition` or as it
//!   was in a `restored_round`.
//! - `stored_cluster` reads a store for `ottla restore URL`, and `restorable` lists its topics.
//! - `abandoned_restore` opens a partition whose backup has lost an object.
//! - `foundations` creates the logs that do not begin empty.

mod abandoned_restore;
mod access;
mod backups;
mod checkpoint;
mod commands;
mod dependents;
mod foundations;
mod founders;
mod ownership;
mod proof;
mod restorable;
mod restore;
mod restored_configs;
mod restored_round;
mod service;
mod share_offsets;
mod source_topic;
mod status;
mod stored_cluster;
mod stored_topic;
mod task;
mod topic_definition;
mod topic_restore;

pub(crate) use backups::{BackupQuestion, answer as answer_backup_question};
pub use backups::{PastRound, SavedRound};
pub use checkpoint::read_metadata;
pub use commands::run_command;
pub use foundations::Foundations;
pub use ownership::check_at_start;
pub use restorable::list_restorable;
pub use restore::restore;
pub use service::{ByTime, TieredStorage};
pub use stored_cluster::{ReadableTopic, StoredCluster};
pub use stored_topic::{stored_partition, topics_in_store};
pub use task::{TieringTasks, start};
pub use topic_definition::stored_name;

/// By which users set the level of these log lines.
const LOGGER: &str = "ottla_broker::tiering";
