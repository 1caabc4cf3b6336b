//! Shared by all suites: a log directory on a simulated disk whose writes and syncs the test
//! drives, and batches.

use std::io;
use std::path::Path;
use std::sync::Arc;

use ottla_platform::clock::ManualClock;
use ottla_platform::sim::SimDisk;
use ottla_protocol::records::{Batch, BatchBuilder, CheckedBatch, Compression, ProducerStamp};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{
    AppendInfo, AppendOutcome, DirectoryMeta, IoDriver, Log, LogConfig, LogDir, LogDirOptions,
    LogId, LogOpenError, OnCorruption, PartitionIdentity, RecoveryReport, WalOptions,
};
use parking_lot::Mutex;
use uuid::Uuid;

pub(crate) const DATA: &str = "data";
pub(crate) const NOW: i64 = 1_700_000_000_000;

/// A log directory on a simulated disk.
pub(crate) struct StorageHarness {
    pub(crate) disk: SimDisk,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) dir: LogDir,
    pub(crate) failures: Arc<Mutex<Vec<String>>>,
    /// Also used after a restart.
    pub(crate) wal: WalOptions,
}

impl StorageHarness {
    /// A new, formatted directory.
    pub(crate) fn new(seed: u64) -> StorageHarness {
        let disk = SimDisk::new(seed);
        let meta = DirectoryMeta {
            format: DirectoryMeta::FIRST_FORMAT,
            starts: 1,
            directory_id: Uuid::from_u128(9),
            cluster_id: "cluster".into(),
            node_id: 1,
            bootstrap: None,
        };
        meta.write(&disk, Path::new(DATA)).unwrap();
        StorageHarness::open(disk).unwrap()
    }

    /// Opens the directory on a disk.
    pub(crate) fn open(disk: SimDisk) -> io::Result<StorageHarness> {
        StorageHarness::open_with(disk, |_| {})
    }

    pub(crate) fn open_with_wal(disk: SimDisk, wal: WalOptions) -> io::Result<StorageHarness> {
        StorageHarness::open_with(disk, |options| options.wal = wal)
    }

    pub(crate) fn open_with(
        disk: SimDisk,
        change: impl FnOnce(&mut LogDirOptions),
    ) -> io::Result<StorageHarness> {
        let clock = Arc::new(ManualClock::at(NOW));
        let failures = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&failures);
        let mut options = LogDirOptions {
            clock: clock.clone(),
            io_driver: IoDriver::Manual,
            writers: 1,
            open_files_max: 3,
            mapped_files_max: 100,
            reserve_bytes: 0,
            memory: Default::default(),
            wal: WalOptions::default(),
            on_failure: Box::new(move |text| seen.lock().push(text.to_owned())),
        };
        change(&mut options);
        let wal = options.wal;
        let dir = LogDir::open(Arc::new(disk.clone()), Path::new(DATA), options);
        let dir = dir.map_err(io::Error::other)?;
        Ok(StorageHarness {
            disk,
            clock,
            dir,
            failures,
            wal,
        })
    }

    pub(crate) fn open_log(
        &self,
        n: u64,
        config: &LogConfig,
    ) -> Result<(Log, RecoveryReport), LogOpenError> {
        let name = format!("topic-{n}");
        Log::open(
            &self.dir,
            &name,
            identity(n),
            config.clone(),
            OnCorruption::Reject,
        )
    }

    pub(crate) fn log(&self, config: &LogConfig) -> Log {
        self.open_log(0, config).unwrap().0
    }

    /// Runs until nothing is left to do.
    pub(crate) fn run_until_idle(&self) {
        while self.dir.run_pending() {}
    }

    /// Closes logs and directory cleanly and opens the directory again.
    pub(crate) fn restart(self, logs: Vec<Log>) -> StorageHarness {
        logs.iter().for_each(|log| log.close().unwrap());
        drop(logs);
        self.dir.close().unwrap();
        let (disk, wal) = (self.disk.clone(), self.wal);
        drop(self);
        StorageHarness::open_with_wal(disk, wal).unwrap()
    }

    /// Opens the directory after kill -9.
    pub(crate) fn after_kill(self) -> StorageHarness {
        let (disk, wal) = (self.disk.clone(), self.wal);
        drop(self);
        disk.restart_process();
        StorageHarness::open_with_wal(disk, wal).unwrap()
    }

    /// Opens the directory after a power failure.
    pub(crate) fn after_power_cut(self) -> StorageHarness {
        let (disk, wal) = (self.disk.clone(), self.wal);
        drop(self);
        disk.power_on();
        StorageHarness::open_with_wal(disk, wal).unwrap()
    }

    /// The path of a file of partition 0.
    pub(crate) fn path(&self, file: &str) -> std::path::PathBuf {
        Path::new(DATA).join("topic-0").join(file)
    }

    pub(crate) fn files(&self) -> Vec<String> {
        use ottla_platform::disk::Disk;
        let entries = self
            .disk
            .read_dir(&Path::new(DATA).join("topic-0"))
            .unwrap();
        entries.into_iter().map(|entry| entry.name).collect()
    }
}

pub(crate) fn identity(n: u64) -> PartitionIdentity {
    PartitionIdentity {
        topic_id: Uuid::from_u128(77),
        partition: n as i32,
        group_id: 1_000 + n,
    }
}

/// Small segments and dense indexes, so that little data covers all code paths.
pub(crate) fn small_segments() -> LogConfig {
    LogConfig {
        segment_bytes: 1_500,
        index_interval_bytes: 100,
        file_delete_delay_ms: 0,
        ..LogConfig::default()
    }
}

/// A batch of `records` records of `bytes` bytes each.
pub(crate) fn batch(records: i32, bytes: usize, timestamp: i64) -> Batch {
    build(records, bytes, timestamp, None)
}

pub(crate) fn build(
    records: i32,
    bytes: usize,
    timestamp: i64,
    stamp: Option<ProducerStamp>,
) -> Batch {
    let mut builder = BatchBuilder::new(Compression::None);
    if let Some(stamp) = stamp {
        builder = builder.with_producer(stamp);
    }
    let value = vec![timestamp as u8; bytes];
    for n in 0..records {
        builder.push(timestamp + i64::from(n), None, Some(&value), &[]);
    }
    builder.build().unwrap()
}

pub(crate) fn next_id(log: &Log, term: i32) -> LogId {
    LogId {
        term: LeaderEpoch(term),
        index: log.state().next_index,
    }
}

/// Appends as leader of the newest term (or 1).
pub(crate) fn append(log: &Log, batch: Batch) -> AppendOutcome {
    let term = log.state().last.map_or(1, |last| last.term.0);
    log.append_leader(next_id(log, term), CheckedBatch::trusted(batch), None, NOW)
}

pub(crate) fn accepted(outcome: AppendOutcome) -> AppendInfo {
    match outcome {
        AppendOutcome::Appended(placed) => placed,
        other => panic!("{other:?}"),
    }
}

/// Result of a submission: `None` until its callback was called.
#[derive(Clone, Default)]
pub(crate) struct SubmissionResult(Arc<Mutex<Option<Result<(), String>>>>);

impl SubmissionResult {
    pub(crate) fn callback(&self) -> ottla_storage::CompletionCallback {
        let answer = Arc::clone(&self.0);
        Box::new(move |result| {
            let before = answer
                .lock()
                .replace(result.map_err(|error| error.to_string()));
            assert!(before.is_none(), "called twice");
        })
    }

    pub(crate) fn is_ok(&self) -> bool {
        matches!(&*self.0.lock(), Some(Ok(())))
    }

    pub(crate) fn get(&self) -> Option<Result<(), String>> {
        self.0.lock().clone()
    }
}

/// Submits and runs until the callback was called.
pub(crate) fn commit(harness: &StorageHarness, log: &Log) {
    let answer = SubmissionResult::default();
    log.submit(answer.callback());
    harness.run_until_idle();
    assert!(answer.is_ok(), "{:?}", answer.get());
}

/// All batches from `offset` on, read with `max_bytes` at a time.
pub(crate) fn read_all(log: &Log, mut offset: i64, max_bytes: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    loop {
        let slices = log
            .read(Offset(offset), max_bytes, true, Offset::MAX)
            .unwrap();
        if slices.next_offset == Offset(offset) {
            return bytes;
        }
        bytes.extend(slices.slices.concat());
        offset = slices.next_offset.0;
    }
}

pub(crate) fn is_caught_up(log: &Log) -> bool {
    log.caught_up_index()
        .unwrap()
        .is_some_and(|index| index <= log.state().next_index)
}
