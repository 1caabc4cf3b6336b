//! A log directory on a simulated disk, for this crate's tests.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::clock::{Clock, ManualClock, SystemClock};
use ottla_platform::disk::Disk;
use ottla_platform::sim::SimDisk;
use ottla_storage::{DirectoryMeta, IoDriver, LogDir, LogDirOptions, WalOptions};
use parking_lot::Mutex;
use uuid::Uuid;

pub(crate) const NOW_MS: i64 = 1_700_000_000_000;
pub(crate) const RESERVE_BYTES: u64 = 256 << 10;

pub(crate) fn manual_clock() -> Arc<dyn Clock> {
    Arc::new(ManualClock::at(NOW_MS))
}

/// The system clock of a machine that can be suspended.
#[derive(Debug, Default)]
pub(crate) struct SuspendableClock {
    clock: SystemClock,
    suspended: Mutex<Duration>,
    stopped_at: Mutex<Option<Duration>>,
}

impl SuspendableClock {
    /// Acts as if the machine had been suspended for this time.
    pub(crate) fn suspend(&self, time: Duration) {
        *self.suspended.lock() += time;
    }

    /// From now on, the clock that leases use moves only when the machine is suspended.
    pub(crate) fn freeze(&self) {
        *self.stopped_at.lock() = Some(self.clock.boottime());
    }
}

impl Clock for SuspendableClock {
    fn now_ms(&self) -> i64 {
        self.clock.now_ms()
    }

    fn monotonic(&self) -> Duration {
        self.clock.monotonic()
    }

    fn boottime(&self) -> Duration {
        let running = self
            .stopped_at
            .lock()
            .unwrap_or_else(|| self.clock.boottime());
        running + *self.suspended.lock()
    }
}

/// A fresh directory on a disk of its own.
pub(crate) fn new_log_dir(path: &Path) -> LogDir {
    let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
    format_log_dir(disk.as_ref(), path, Uuid::from_u128(7));
    open_log_dir(disk, path)
}

pub(crate) fn format_log_dir(disk: &dyn Disk, path: &Path, directory_id: Uuid) {
    let meta = DirectoryMeta {
        format: DirectoryMeta::FIRST_FORMAT,
        starts: 1,
        directory_id,
        cluster_id: "test".to_owned(),
        node_id: 1,
        bootstrap: None,
    };
    meta.write(disk, path).unwrap();
}

pub(crate) fn open_log_dir(disk: Arc<dyn Disk>, path: &Path) -> LogDir {
    let options = LogDirOptions {
        clock: manual_clock(),
        io_driver: IoDriver::Workers,
        writers: 1,
        open_files_max: 100,
        mapped_files_max: 100,
        reserve_bytes: RESERVE_BYTES,
        memory: Default::default(),
        wal: WalOptions::default(),
        on_failure: Box::new(|error| panic!("{error}")),
    };
    LogDir::open(disk, path, options).unwrap()
}
