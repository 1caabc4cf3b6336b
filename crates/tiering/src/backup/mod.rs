//! Backups of partitions. All their records stay on the disks, and only a restore reads a backup. The backup of a tiered
//! partition names its segments in the store, and has only the records that follow them.
//!
//! A backup is one full copy of the log, followed by increments. A numbered manifest lists their objects, and the highest
//! number counts. Every manifest describes a state that the partition really had. Backups are not part of the Raft log.
//!
//! The modules, in reading order:
//!
//! - `manifest` defines a manifest, and `directory` reads and writes them.
//! - `next_step` decides what a leader uploads, and `writer` uploads it.
//! - `cleanup` deletes the objects that are no longer needed, and `kept` looks after the backups that a log did not continue.
//! - `restore_plan` checks a backup and prepares its restore, and `loader` appends its records to the new log.
//! - `continuation` decides whether the loader can append them to a replica that has survived a disaster.
//! - `reading` reads the records for a restore by the command line.
//! - `salvage` finds the objects of a backup whose manifest is lost.

mod cleanup;
mod continuation;
mod directory;
mod kept;
mod loader;
mod manifest;
mod next_step;
mod reading;
mod restore_plan;
mod salvage;
mod writer;

pub use cleanup::{StoredBackupTopic, list_topics};
pub use directory::BackupDirectory;
pub use kept::KeptManifest;
pub use loader::{BackupLoader, ObjectBatches};
pub use manifest::{BackupManifest, LogHistory};
pub use reading::{StoredBatches, read_backups};
pub use restore_plan::DamagedObject;
pub use writer::{BackupProgress, BackupRules};
