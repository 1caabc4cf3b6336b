//! What is known about a log directory without access to its disk.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use ottla_platform::memory::MemoryBudget;

use super::journal::StateJournal;
use super::{
    DirShared, DirectoryMeta, IoDriver, LogDir, LogDirOptions, PartitionDirectory, failure_record,
};
use crate::{PartitionIdentity, base64};

/// The logs that a directory had, or may have had, when the broker started.
#[derive(Debug, Default)]
pub(crate) struct LogsAtStart {
    identities: BTreeSet<PartitionIdentity>,
    /// The partition directories whose identity could not be read.
    names: BTreeSet<String>,
}

impl LogsAtStart {
    pub(super) fn of(identities: BTreeSet<PartitionIdentity>) -> LogsAtStart {
        LogsAtStart {
            identities,
            names: BTreeSet::new(),
        }
    }
}

impl LogDir {
    /// A directory beside `first` that failed before the broker started. It has no threads and no open files.
    pub(super) fn offline(first: &LogDir, path: &Path, meta: DirectoryMeta, error: &str) -> LogDir {
        let disk = Arc::clone(&first.shared.disk);
        let options = LogDirOptions {
            clock: Arc::clone(&first.shared.clock),
            io_driver: IoDriver::Manual,
            writers: 1,
            open_files_max: 100,
            mapped_files_max: 0,
            reserve_bytes: 0,
            memory: MemoryBudget::new(0),
            wal: crate::WalOptions::default(),
            on_failure: Box::new(|_| ()),
        };
        let journal = StateJournal::without_file(Arc::clone(&disk), path);
        let shared = DirShared::new(disk, path, meta, options, journal);
        shared.failure.get_or_init(|| error.to_owned());
        LogDir::from_shared(shared, None)
    }

    pub(super) fn set_logs_at_start(&self, found: Vec<PartitionDirectory>) {
        let mut logs = LogsAtStart::of(self.shared.journal.lock().identities().collect());
        for directory in found {
            match directory.identity {
                Some(identity) => logs.identities.insert(identity),
                None => logs.names.insert(directory.name),
            };
        }
        self.shared.logs_at_start.get_or_init(|| logs);
    }

    /// Returns `false` only if the directory certainly does not have this log. Never waits for the disk.
    pub(super) fn may_hold(&self, name: &str, identity: PartitionIdentity) -> bool {
        let had_it =
            |it: &LogsAtStart| it.identities.contains(&identity) || it.names.contains(name);
        self.shared.logs_at_start.get().is_none_or(had_it)
            || self.shared.logs.lock().contains_key(&identity)
    }

    /// The directory's ID, as `meta.properties` has it.
    pub fn id(&self) -> String {
        base64::encode(&self.meta().directory_id)
    }

    /// Tells an operator how to get this directory back after it has failed. `first` is the broker's first directory.
    pub fn recovery_advice(&self, first: &LogDir) -> String {
        let record = failure_record::file_of(first.path(), self.meta().directory_id);
        format!(
            "to keep the disk, repair it and reboot the machine (or stop the broker, remount the disk and delete \
             {}); to replace the disk, mount an empty one and restart the broker with ottla.lost.log.dirs={}",
            record.display(),
            self.id()
        )
    }
}
