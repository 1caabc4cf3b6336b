//! Benchmarks of the log, on a real disk with the log directory's own threads.

use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc;

use criterion::{Criterion, Throughput};
use ottla_platform::clock::SystemClock;
use ottla_platform::disk::RealDisk;
use ottla_protocol::records::{CheckedBatch, Compression};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{
    DirectoryMeta, FlushPolicy, IoDriver, Log, LogConfig, LogDir, LogDirOptions, LogId,
    OnCorruption, PartitionIdentity, WalOptions,
};
use uuid::Uuid;

use crate::records::batch;

/// The number of batches that are appended before the benchmark waits for them.
const BATCHES_PER_APPEND: u64 = 16;

struct BenchLog {
    dir: LogDir,
    log: Log,
    _directory: tempfile::TempDir,
}

impl BenchLog {
    fn new(flush: FlushPolicy) -> BenchLog {
        let directory = tempfile::tempdir().expect("there is room for a folder");
        format(directory.path());
        let options = LogDirOptions {
            clock: Arc::new(SystemClock::default()),
            io_driver: IoDriver::Workers,
            writers: 1,
            open_files_max: 100,
            mapped_files_max: 100,
            reserve_bytes: 0,
            memory: Default::default(),
            wal: WalOptions::default(),
            on_failure: Box::new(|text| panic!("{text}")),
        };
        let dir = LogDir::open(Arc::new(RealDisk), directory.path(), options);
        let dir = dir.expect("it was formatted just now");
        let identity = PartitionIdentity {
            topic_id: Uuid::from_u128(1),
            partition: 0,
            group_id: 1,
        };
        let config = LogConfig {
            flush,
            ..LogConfig::default()
        };
        let opened = Log::open(&dir, "topic-0", identity, config, OnCorruption::Reject);
        BenchLog {
            dir,
            log: opened.expect("it is new").0,
            _directory: directory,
        }
    }

    /// Appends the batches, and waits until they are as durable as the flush policy requires.
    fn append(&self, batch: &CheckedBatch) {
        for _ in 0..BATCHES_PER_APPEND {
            let index = self.log.state().next_index;
            self.log.append_leader(
                LogId {
                    term: LeaderEpoch(1),
                    index,
                },
                batch.clone(),
                None,
                0,
            );
        }
        let (done, answer) = mpsc::channel();
        self.log
            .submit(Box::new(move |result| drop(done.send(result))));
        let safe = answer.recv().expect("it is always answered");
        safe.expect("the disk does not fail");
    }
}

impl Drop for BenchLog {
    fn drop(&mut self) {
        self.log.close().expect("the disk does not fail");
        self.dir.close().expect("the disk does not fail");
    }
}

fn format(path: &Path) {
    let meta = DirectoryMeta {
        format: DirectoryMeta::FIRST_FORMAT,
        starts: 1,
        directory_id: Uuid::from_u128(1),
        cluster_id: "bench".into(),
        node_id: 1,
        bootstrap: None,
    };
    meta.write(&RealDisk, path).expect("there is room");
}

pub(crate) fn measure(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("log");
    let checked = CheckedBatch::trusted(batch(1_024, Compression::None));
    for (name, flush) in [
        ("append 16 batches of 64 KiB, async", FlushPolicy::Async),
        ("append 16 batches of 64 KiB, fsync", FlushPolicy::Fsync),
    ] {
        let bench_log = BenchLog::new(flush);
        group.throughput(Throughput::Bytes(BATCHES_PER_APPEND * (64 << 10)));
        group.bench_function(name, |bencher| bencher.iter(|| bench_log.append(&checked)));
    }
    let bench_log = BenchLog::new(FlushPolicy::Async);
    bench_log.append(&checked);
    let end = bench_log.log.state().log_end_offset;
    group.throughput(Throughput::Elements(1));
    group.bench_function("read 1 MiB at the end of the log", |bencher| {
        bencher.iter(|| bench_log.log.read(Offset(0), 1 << 20, true, end));
    });
    group.finish();
}
