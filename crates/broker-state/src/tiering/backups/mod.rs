//! Backups of topics. What concerns one partition's objects is in `ottla_tiering::backup`.
//!
//! The controller runs *rounds*. It first reads the offsets of groups, then has every leader back up its partitions, and
//! then saves those offsets. A restored group may therefore repeat work, but it skips no input whose results are lost.
//!
//! The modules, in reading order:
//!
//! - `rounds` is the controller's task, and `leaders` has the tasks of each broker. They talk through the `board`.
//! - `saved_round` is what a complete round leaves in the store, and `history` keeps the earlier rounds.
//! - `repartition` delays the deletion of records that a restored application would need again.
//! - `cleanup` deletes the backups of topics that no longer need one.
//! - `stored_backup` finds the backup of a topic for a restore, and `restored_offsets` moves groups back to the last round.

mod board;
mod cleanup;
mod history;
mod leaders;
mod repartition;
mod restored_offsets;
mod rounds;
mod saved_round;
mod stored_backup;

pub(super) use board::{BackupBoard, request_round};
pub(crate) use board::{BackupQuestion, answer};
pub(super) use cleanup::sweep_backups;
pub use history::PastRound;
pub(super) use history::RoundOfTopic;
pub(super) use leaders::lead_partitions;
pub(super) use restored_offsets::align_offsets;
pub(super) use rounds::run_rounds;
pub(super) use saved_round::GroupOffsets;
pub use saved_round::SavedRound;
pub(super) use stored_backup::{
    BackupSelection, PartitionBackup, StoredBackups, TopicBackup, UNKNOWN_END,
};
