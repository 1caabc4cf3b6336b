//! Options, errors and counters of a log directory.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ottla_platform::clock::Clock;
use ottla_platform::memory::MemoryBudget;

use crate::wal::{WalOptions, WalStats};

/// Which threads write and sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum IoDriver {
    /// The directory's own threads: writers, a flusher, syncers, and those of the write-ahead log.
    #[default]
    Workers,
    /// The caller, with [`LogDir::turn`](crate::LogDir::run_pending): for simulations, where the order of
    /// all operations is controlled.
    Manual,
}

/// Called once, with the first error that makes a directory unusable. For a broker's further directories, it is called
/// only if the failure cannot be recorded in the first one.
pub type OnFailure = Box<dyn Fn(&str) + Send + Sync>;

/// How to open a log directory.
pub struct LogDirOptions {
    /// Clock for creation times, delayed deletion and timers.
    pub clock: Arc<dyn Clock>,
    pub io_driver: IoDriver,
    /// The number of threads over which the writes of the logs are spread.
    pub writers: usize,
    /// Maximum number of open segment and index files, apart from those that are in use or wait for a sync.
    pub open_files_max: usize,
    /// Maximum number of mapped segments; beyond it the least recently used are unmapped. 0: never
    /// map.
    pub mapped_files_max: usize,
    /// Records from clients are rejected while the file system has less free space than this.
    pub reserve_bytes: u64,
    pub memory: MemoryBudget,
    pub wal: WalOptions,
    pub on_failure: OnFailure,
}

#[derive(Debug, thiserror::Error)]
pub enum LogDirError {
    /// The directory has no identity: it was not formatted, see
    /// [`DirectoryMeta::write`](crate::DirectoryMeta::write).
    #[error("the log directory has no meta.properties")]
    NotFormatted,
    #[error("the log directory is in use by another process")]
    Locked,
    #[error("the log directory cannot be read: {0}")]
    Io(#[from] io::Error),
}

/// Flush rounds are counted by the power of two of their duration in microseconds; the last bucket
/// counts all longer ones.
const FLUSH_BUCKETS: usize = 24;

/// Counters of a directory since it was opened.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogDirStats {
    /// Bytes written to segments.
    pub written_bytes: u64,
    pub written_frames: u64,
    /// Number of write calls.
    pub writes: u64,
    pub flush_rounds: u64,
    pub synced_files: u64,
    /// Flush rounds by duration: entry n counts rounds of less than 2ⁿ microseconds that no lower
    /// entry counts; the last counts all longer ones.
    pub flush_micros_log2: [u64; FLUSH_BUCKETS],
    /// Total duration of all flush rounds.
    pub flush_micros_total: u64,
    /// Bytes of open logs that were read again to check them.
    pub checked_bytes: u64,
    /// Corrupt frames, and frames after them, that were replaced by those of other replicas.
    pub repaired_frames: u64,
    pub open_logs: u64,
    /// Largest number of idempotent producers in a single log.
    pub max_producers: u64,
    /// Producers evicted before they expired, because a log had too many.
    pub evicted_producers: u64,
    /// Segment and index files that were closed because too many were open.
    pub evicted_files: u64,
    /// How long uploads and compaction have waited for producers.
    pub background_delay: Duration,
    pub wal: WalStats,
}

impl LogDirStats {
    /// The counters of two directories together.
    #[must_use]
    pub fn plus(self, other: LogDirStats) -> LogDirStats {
        LogDirStats {
            written_bytes: self.written_bytes + other.written_bytes,
            written_frames: self.written_frames + other.written_frames,
            writes: self.writes + other.writes,
            flush_rounds: self.flush_rounds + other.flush_rounds,
            synced_files: self.synced_files + other.synced_files,
            flush_micros_log2: std::array::from_fn(|n| {
                self.flush_micros_log2[n] + other.flush_micros_log2[n]
            }),
            flush_micros_total: self.flush_micros_total + other.flush_micros_total,
            checked_bytes: self.checked_bytes + other.checked_bytes,
            repaired_frames: self.repaired_frames + other.repaired_frames,
            open_logs: self.open_logs + other.open_logs,
            max_producers: self.max_producers.max(other.max_producers),
            evicted_producers: self.evicted_producers + other.evicted_producers,
            evicted_files: self.evicted_files + other.evicted_files,
            background_delay: self.background_delay + other.background_delay,
            wal: self.wal.plus(other.wal),
        }
    }
}

/// The counters behind [`LogDirStats`].
#[derive(Debug, Default)]
pub(crate) struct LogDirCounters {
    /// Bytes of the batches that were appended to logs other than the metadata.
    produced_bytes: AtomicU64,
    written_bytes: AtomicU64,
    written_frames: AtomicU64,
    writes: AtomicU64,
    flush_rounds: AtomicU64,
    synced_files: AtomicU64,
    flush_micros_log2: [AtomicU64; FLUSH_BUCKETS],
    flush_micros_total: AtomicU64,
    checked_bytes: AtomicU64,
    repaired_frames: AtomicU64,
    evicted_producers: AtomicU64,
}

impl LogDirCounters {
    pub(crate) fn record_produced(&self, bytes: u32) {
        self.produced_bytes
            .fetch_add(bytes.into(), Ordering::Relaxed);
    }

    pub(super) fn produced_bytes(&self) -> u64 {
        self.produced_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn record_write(&self, frames: usize, bytes: u64) {
        self.writes.fetch_add(1, Ordering::Relaxed);
        self.written_frames
            .fetch_add(frames as u64, Ordering::Relaxed);
        self.written_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn record_flush(&self, files: usize, took: Duration) {
        let micros = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = (u64::BITS - micros.leading_zeros()) as usize;
        self.flush_rounds.fetch_add(1, Ordering::Relaxed);
        self.synced_files.fetch_add(files as u64, Ordering::Relaxed);
        self.flush_micros_total.fetch_add(micros, Ordering::Relaxed);
        self.flush_micros_log2[bucket.min(FLUSH_BUCKETS - 1)].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn record_checked(&self, bytes: u64) {
        self.checked_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn record_repaired(&self, frames: usize) {
        self.repaired_frames
            .fetch_add(frames as u64, Ordering::Relaxed);
    }

    pub(crate) fn record_evicted_producers(&self, count: usize) {
        self.evicted_producers
            .fetch_add(count as u64, Ordering::Relaxed);
    }

    pub(crate) fn read(
        &self,
        open_logs: usize,
        most_producers: usize,
        evicted_files: u64,
        background_delay: Duration,
        wal: WalStats,
    ) -> LogDirStats {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        LogDirStats {
            written_bytes: get(&self.written_bytes),
            written_frames: get(&self.written_frames),
            writes: get(&self.writes),
            flush_rounds: get(&self.flush_rounds),
            synced_files: get(&self.synced_files),
            flush_micros_log2: self.flush_micros_log2.each_ref().map(get),
            flush_micros_total: get(&self.flush_micros_total),
            checked_bytes: get(&self.checked_bytes),
            repaired_frames: get(&self.repaired_frames),
            open_logs: open_logs as u64,
            max_producers: most_producers as u64,
            evicted_producers: get(&self.evicted_producers),
            evicted_files,
            background_delay,
            wal,
        }
    }
}
