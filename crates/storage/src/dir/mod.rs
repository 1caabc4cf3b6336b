//! Log directories: the directory that contains the partitions, the state kept for all of them, and
//! the threads that write and sync.
//!
//! In reading order: identity, options and counters, the directory, names of its directories, its
//! shared state, its free space, the logs that are in use, the memory of producers, the state journal, queues, writer, flusher, how several files are synced, syncs
//! shared by blocking calls, delayed deletion, stray partition directories; the directories of a
//! broker, the list of them that it keeps, and the copies of logs that move between them; the
//! condition of a disk, the record of a failure, opening the further directories, and offline ones.

mod activity;
mod background_pace;
mod condition;
mod failure_record;
mod folders;
mod further;
mod futures;
mod generation;
mod group_sync;
mod journal;
mod log_dir;
mod lookup;
mod meta;
mod offline;
mod options;
mod producer_memory;
mod roster;
mod set;
mod shared;
mod space;
mod strays;
mod sync_strategy;
mod trash;

pub use condition::{DiskCondition, DiskProbe};
pub use folders::is_part_of_log_directory;
pub(crate) use folders::{
    DELETED_DIRECTORY, STRAY_DIRECTORY, marked_directory_name, partition_of_directory,
};
pub(crate) use futures::FutureDirectory;
pub use generation::{lock_log_directory, read_generation_file, write_generation_file};
pub(crate) use journal::{JournalUpdate, JournaledState};
pub use log_dir::{LogDir, VolumeSpace};
pub use meta::DirectoryMeta;
pub use options::{IoDriver, LogDirError, LogDirOptions, LogDirStats, OnFailure};
pub use set::{LogDirSet, LogDirSetError};
pub(crate) use shared::{DirShared, LogSlot};
pub use space::DiskSpace;
pub(crate) use space::SpaceUse;
pub use strays::PartitionDirectory;
pub(crate) use strays::partition_directories;
pub(crate) use trash::{DELETED_FILE, remove_directory};
