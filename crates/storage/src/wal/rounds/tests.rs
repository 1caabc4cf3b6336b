//! Rounds whose writes and syncs end in any order, with failures and power cuts between the steps.

use std::io;
use std::path::Path;

use ottla_platform::clock::ManualClock;
use ottla_platform::seed::Random;
use ottla_platform::sim::SimDisk;
use ottla_protocol::LeaderEpoch;
use parking_lot::Mutex;
use uuid::Uuid;

use super::*;
use crate::tail::UnwrittenFrame;
use crate::testing::batch;
use crate::{
    Frame, IoDriver, Log, LogConfig, LogDir, LogDirOptions, LogIndex, OnCorruption,
    PartitionIdentity, WalOptions,
};

/// One log on a disk that is so slow that rounds overlap.
struct SlowDisk {
    clock: Arc<ManualClock>,
    dir: LogDir,
    log: Log,
    /// The end of each submission that was called back, and whether it has succeeded.
    results: Arc<Mutex<Vec<(LogIndex, bool)>>>,
}

impl SlowDisk {
    fn open(disk: &SimDisk) -> SlowDisk {
        let clock = Arc::new(ManualClock::at(1_000));
        let options = LogDirOptions {
            clock: clock.clone(),
            io_driver: IoDriver::Manual,
            writers: 1,
            open_files_max: 100,
            mapped_files_max: 0,
            reserve_bytes: 0,
            memory: Default::default(),
            wal: WalOptions {
                bytes: 128 << 10,
                start_after_syncs: 1,
            },
            on_failure: Box::new(|_| {}),
        };
        let dir = LogDir::open(Arc::new(disk.clone()), Path::new("data"), options).unwrap();
        let identity = PartitionIdentity {
            topic_id: Uuid::from_u128(1),
            partition: 0,
            group_id: 1,
        };
        let opened = Log::open(
            &dir,
            "t-0",
            identity,
            LogConfig::default(),
            OnCorruption::Reject,
        );
        SlowDisk {
            clock,
            log: opened.unwrap().0,
            dir,
            results: Arc::default(),
        }
    }

    fn create(disk: &SimDisk) -> SlowDisk {
        crate::testing::format_directory(disk);
        let slow = SlowDisk::open(disk);
        slow.submit();
        while slow.dir.run_pending() {}
        for _ in 0..8 {
            slow.submit();
            while slow.step(0) {}
        }
        slow
    }

    fn submit(&self) {
        let mut frame = Frame::from(batch(1, 1_000, None));
        frame.header.partition_leader_epoch = LeaderEpoch(1);
        frame.header.base_offset = self.log.state().log_end_offset;
        let (shared, unwritten) = (
            &self.log.shared,
            UnwrittenFrame {
                frame,
                crc_pending: true,
            },
        );
        shared
            .append(&mut shared.inner.lock(), unwritten, 1_000)
            .unwrap();
        let (results, end) = (Arc::clone(&self.results), self.log.state().next_index);
        self.log.submit(Box::new(move |it: io::Result<()>| {
            results.lock().push((end, it.is_ok()))
        }));
    }

    fn step(&self, thread: usize) -> bool {
        self.clock.advance(Duration::from_millis(1));
        step(&self.dir.shared, thread)
    }

    fn acknowledged(&self) -> LogIndex {
        let results = self.results.lock();
        assert!(
            results.is_sorted_by_key(|it| it.0),
            "callbacks keep their order"
        );
        results.iter().rfind(|it| it.1).unwrap().0
    }

    /// Two rounds with one record each, of which only the second is written.
    fn overtake(&self) {
        for thread in [0, 1] {
            self.submit();
            assert!(self.step(thread));
        }
        assert!(self.step(1));
    }
}

#[test]
fn a_round_is_acknowledged_only_after_the_earlier_ones() {
    let slow = SlowDisk::create(&SimDisk::new(1));
    let before = slow.acknowledged();
    slow.overtake();
    while slow.step(1) {}
    assert_eq!(slow.acknowledged(), before);
    while slow.step(0) {}
    assert_eq!(slow.acknowledged(), before + 2);
}

#[test]
fn a_failed_sync_is_not_hidden_by_one_that_succeeds() {
    let disk = SimDisk::new(1);
    let slow = SlowDisk::create(&disk);
    let before = slow.acknowledged();
    slow.overtake();
    assert!(slow.step(0));
    // The second thread gets the error for both rounds, but is paused before it can report it.
    let second = match &slow.dir.shared.wal.state.lock().threads.0[1] {
        Task::Sync(round) => Arc::clone(&round.file),
        _ => panic!("the second round is written"),
    };
    disk.set_faults(|faults| faults.sync_fails_once = true);
    second.sync_data().unwrap_err();
    slow.step(0);
    assert!(slow.dir.has_failed());
    assert_eq!(slow.acknowledged(), before);
    assert_eq!(slow.results.lock().last(), Some(&(before + 2, false)));
}

#[test]
fn a_power_cut_among_overlapping_rounds_loses_nothing_and_is_not_taken_for_damage() {
    let mut checkpoints = 0;
    for seed in 0..300 {
        let (disk, mut random) = (SimDisk::new(seed), Random::new(seed));
        let slow = SlowDisk::create(&disk);
        for _ in 0..random.below(400) {
            match random.below(8) as usize {
                thread @ 0..WAL_ROUNDS_MAX => _ = slow.step(thread),
                WAL_ROUNDS_MAX => _ = crate::wal::checkpoint::run_pending(&slow.dir.shared),
                _ => slow.submit(),
            }
            crate::write_path::writer::write_pending(&slow.dir.shared);
            crate::write_path::flusher::flush_pending(&slow.dir.shared);
        }
        let acknowledged = slow.acknowledged();
        checkpoints += slow.dir.stats().wal.checkpoints;
        drop(slow);
        disk.power_on();
        let log = SlowDisk::open(&disk).log;
        assert!(log.state().next_index >= acknowledged, "seed {seed}");
        assert!(!log.has_lost_frames().unwrap(), "seed {seed}");
    }
    assert!(checkpoints > 100, "the files were reused: {checkpoints}");
}
