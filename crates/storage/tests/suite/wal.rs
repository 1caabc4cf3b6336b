//! The write-ahead log: which appends use it, its checkpoints, and its replay after a crash.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ottla_platform::disk::Disk;
use ottla_protocol::Offset;
use ottla_storage::inspect::{Frames, LoggedFrames};
use ottla_storage::{Log, LogConfig, LogIndex, LogOpenError, WalOptions};

use crate::support::*;

const WAL: WalOptions = WalOptions {
    bytes: 2 << 20,
    start_after_syncs: 1,
};
const FIRST_SEGMENT: &str = "00000000000000000000.log";

/// A directory with a WAL, and logs that have one batch in their files.
fn with_logs(seed: u64, wal: WalOptions, count: u64) -> (StorageHarness, Vec<Log>) {
    let disk = StorageHarness::new(seed).disk;
    disk.set_faults(|faults| faults.file_system_sync = seed.is_multiple_of(2));
    let harness = StorageHarness::open_with_wal(disk, wal).unwrap();
    let logs = open_logs(&harness, count);
    write_to_all(&harness, &logs, NOW);
    (harness, logs)
}

fn open_logs(harness: &StorageHarness, count: u64) -> Vec<Log> {
    let open = |n| harness.open_log(n, &LogConfig::default()).unwrap().0;
    (0..count).map(open).collect()
}

/// Appends a batch to each log. Returns the submissions, after everything has run.
fn submit_to_all(harness: &StorageHarness, logs: &[Log], timestamp: i64) -> Vec<SubmissionResult> {
    let submit = |log: &Log| {
        accepted(append(log, batch(1, 100, timestamp)));
        let result = SubmissionResult::default();
        log.submit(result.callback());
        result
    };
    let results = logs.iter().map(submit).collect();
    harness.run_until_idle();
    results
}

fn write_to_all(harness: &StorageHarness, logs: &[Log], timestamp: i64) {
    let results = submit_to_all(harness, logs, timestamp);
    assert!(results.iter().all(SubmissionResult::is_ok));
}

fn checkpoint(harness: &StorageHarness) {
    harness.clock.advance(Duration::from_secs(10));
    harness.run_until_idle();
}

fn contents(logs: &[Log]) -> Vec<Vec<u8>> {
    logs.iter().map(|log| read_all(log, 0, 1 << 20)).collect()
}

fn wal_path(n: u32) -> PathBuf {
    Path::new(DATA).join(format!("wal.{n}"))
}

fn has_wal(harness: &StorageHarness) -> bool {
    let meta = harness
        .disk
        .contents(&Path::new(DATA).join("meta.properties"));
    let is_recorded = String::from_utf8(meta.unwrap())
        .unwrap()
        .contains("ottla.format.without.wal=");
    assert_eq!(harness.disk.exists(&wal_path(0)).unwrap(), is_recorded);
    is_recorded
}

#[test]
fn small_appends_to_many_logs_share_one_sync_and_survive_a_power_cut() {
    for seed in 0..10 {
        let (harness, logs) = with_logs(seed, WAL, 20);
        let before = harness.dir.stats();
        write_to_all(&harness, &logs, NOW + 1);
        let after = harness.dir.stats();
        assert_eq!(after.synced_files, before.synced_files + 1);
        assert_eq!(
            after.writes, before.writes,
            "the segments are written later"
        );
        let expected = contents(&logs);
        drop(logs);
        let harness = harness.after_power_cut();
        assert!(!has_wal(&harness));
        assert_eq!(contents(&open_logs(&harness, 20)), expected);
    }
}

#[test]
fn a_checkpoint_syncs_one_log_at_a_time_until_it_is_late() {
    let (harness, logs) = with_logs(1, WAL, 20);
    write_to_all(&harness, &logs, NOW + 1);
    let before = harness.dir.stats().writes;
    let written = || harness.dir.stats().writes - before;
    harness.clock.advance(Duration::from_secs(10));
    while written() == 0 {
        assert!(harness.dir.run_pending());
    }
    harness.dir.run_pending();
    assert_eq!(written(), 2);
    harness.clock.advance(Duration::from_secs(5));
    harness.dir.run_pending();
    assert_eq!(written(), 20);
}

#[test]
fn it_is_created_when_it_is_missed_and_removed_at_a_clean_shutdown() {
    let later = WalOptions {
        start_after_syncs: 7,
        ..WAL
    };
    let (harness, logs) = with_logs(1, later, 3);
    write_to_all(&harness, &logs, NOW);
    assert!(!has_wal(&harness));
    write_to_all(&harness, &logs, NOW);
    assert!(has_wal(&harness));
    assert_eq!(harness.dir.stats().wal.size_bytes, WAL.bytes);
    write_to_all(&harness, &logs, NOW);
    let expected = contents(&logs);
    logs.into_iter().for_each(|log| log.close().unwrap());
    harness.dir.close().unwrap();
    assert!(!has_wal(&harness));
    let harness = harness.after_power_cut();
    assert!(harness.dir.was_clean_shutdown());
    assert_eq!(contents(&open_logs(&harness, 3)), expected);
}

#[test]
fn it_is_not_created_on_a_disk_with_little_space() {
    let disk = StorageHarness::new(1).disk;
    disk.set_faults(|faults| faults.capacity_bytes = Some(3 * WAL.bytes));
    let harness = StorageHarness::open_with_wal(disk, WAL).unwrap();
    write_to_all(&harness, &open_logs(&harness, 3), NOW);
    assert!(!has_wal(&harness));
}

#[test]
fn a_large_append_is_written_only_to_its_segment() {
    let (harness, logs) = with_logs(1, WAL, 1);
    write_to_all(&harness, &logs, NOW);
    let before = harness.dir.stats().wal.written_bytes;
    accepted(append(&logs[0], batch(1, 200_000, NOW)));
    commit(&harness, &logs[0]);
    assert_eq!(harness.dir.stats().wal.written_bytes, before);
    let expected = contents(&logs);
    drop(logs);
    assert_eq!(
        contents(&open_logs(&harness.after_power_cut(), 1)),
        expected
    );
}

#[test]
fn lookups_by_timestamp_find_frames_that_are_only_in_memory() {
    let (harness, logs) = with_logs(1, WAL, 1);
    for timestamp in [NOW + 10, NOW + 30, NOW + 20] {
        write_to_all(&harness, &logs, timestamp);
    }
    let at = |timestamp| {
        logs[0]
            .offset_for_timestamp(timestamp, Offset::MAX)
            .unwrap()
    };
    let found = [NOW, NOW + 1, NOW + 11, NOW + 31].map(|it| at(it).map(|it| it.offset.0));
    assert_eq!(found, [Some(0), Some(1), Some(2), None]);
    let newest = |below| {
        logs[0]
            .max_timestamp(Offset(below))
            .unwrap()
            .unwrap()
            .offset
    };
    assert_eq!([newest(4), newest(2)], [Offset(2), Offset(1)]);
}

#[test]
fn inspection_shows_frames_that_are_only_in_the_wal() {
    let (harness, logs) = with_logs(1, WAL, 2);
    write_to_all(&harness, &logs, NOW);
    let count = |logged: &LoggedFrames| {
        let frames = Frames::open(&harness.disk, &harness.path(FIRST_SEGMENT), None, logged);
        frames.unwrap().map(|it| it.unwrap().crc.unwrap()).count()
    };
    assert_eq!(count(&LoggedFrames::default()), 1);
    assert_eq!(
        count(&LoggedFrames::read(&harness.disk, Path::new(DATA)).unwrap()),
        2
    );
}

#[test]
fn a_power_cut_at_any_point_of_a_round_a_checkpoint_or_a_replay_loses_nothing() {
    let small = WalOptions {
        bytes: 32 << 10,
        ..WAL
    };
    let mut checkpoints = 0;
    for cut_at in 1..150 {
        let (harness, logs) = with_logs(cut_at, small, 3);
        harness.disk.cut_power_in(cut_at);
        let mut acknowledged = vec![1; logs.len()];
        while !harness.disk.is_off() {
            let results = submit_to_all(&harness, &logs, NOW);
            for (count, result) in acknowledged.iter_mut().zip(results) {
                *count += u64::from(result.is_ok());
            }
        }
        checkpoints = harness.dir.stats().wal.checkpoints;
        let disk = harness.disk.clone();
        drop((logs, harness));
        disk.power_on();
        disk.cut_power_in(1 + cut_at % 29);
        drop(StorageHarness::open(disk.clone()));
        disk.set_faults(|faults| faults.power_cut_at = None);
        disk.power_on();
        let harness = StorageHarness::open(disk).unwrap();
        for (log, count) in open_logs(&harness, 3).iter().zip(acknowledged) {
            assert!(log.state().next_index >= LogIndex(count), "cut at {cut_at}");
            assert!(!log.has_lost_frames().unwrap(), "cut at {cut_at}");
        }
    }
    assert!(checkpoints >= 3, "both files were reused");
}

#[test]
fn a_replay_does_not_bring_back_truncated_frames() {
    let (harness, logs) = with_logs(1, WAL, 1);
    write_to_all(&harness, &logs, NOW);
    logs[0].truncate_after(None).unwrap();
    drop(logs);
    let logs = open_logs(&harness.after_power_cut(), 1);
    assert_eq!(logs[0].state().next_index, LogIndex(0));
}

#[test]
fn a_replay_does_not_write_to_a_new_log_with_the_same_identity() {
    let (harness, logs) = with_logs(1, WAL, 1);
    write_to_all(&harness, &logs, NOW);
    logs[0].delete().unwrap();
    drop(logs);
    let logs = open_logs(&harness, 1);
    accepted(append(&logs[0], batch(1, 200_000, NOW)));
    commit(&harness, &logs[0]);
    let expected = contents(&logs);
    drop(logs);
    assert_eq!(
        contents(&open_logs(&harness.after_power_cut(), 1)),
        expected
    );
}

#[test]
fn a_log_that_was_dropped_without_closing_keeps_its_frames() {
    let (harness, logs) = with_logs(1, WAL, 2);
    write_to_all(&harness, &logs, NOW);
    let expected = contents(&logs);
    drop(logs);
    assert_eq!(contents(&open_logs(&harness, 2)), expected);
}

#[test]
fn a_checkpoint_lets_a_start_recognize_corruption_in_the_segment() {
    let (harness, logs) = with_logs(1, WAL, 1);
    write_to_all(&harness, &logs, NOW);
    checkpoint(&harness);
    assert_eq!(harness.dir.stats().wal.checkpoints, 1);
    drop(logs);
    harness
        .disk
        .flip_bit(&harness.path(FIRST_SEGMENT), 300, 1)
        .unwrap();
    let opened = harness.after_power_cut().open_log(0, &LogConfig::default());
    assert!(matches!(opened, Err(LogOpenError::Corrupt(_))));
}

#[test]
fn damage_marks_all_logs_and_a_hole_counts_as_corruption() {
    let (harness, logs) = with_logs(1, WAL, 3);
    harness.dir.maintain().unwrap();
    // One round for each batch, and one page for each round.
    for n in [0, 1, 1] {
        write_to_all(&harness, &logs[n..=n], NOW);
    }
    write_to_all(&harness, &logs[2..], NOW);
    drop(logs);
    for round in [0, 1] {
        harness
            .disk
            .flip_bit(&wal_path(0), 8192 + round * 4096 + 100, 1)
            .unwrap();
    }
    let harness = harness.after_power_cut();
    let open = |n| harness.open_log(n, &LogConfig::default()).map(|it| it.0);
    let (shortened, whole) = (open(0).unwrap(), open(2).unwrap());
    assert_eq!(shortened.state().next_index, LogIndex(1));
    assert_eq!(whole.state().next_index, LogIndex(2));
    for log in [shortened, whole] {
        assert!(log.has_lost_frames().unwrap() && log.has_lost_frames_only_in_wal().unwrap());
    }
    assert!(matches!(open(1), Err(LogOpenError::Corrupt(it)) if it.index == LogIndex(1)));
}

#[test]
fn a_copy_of_the_directory_without_the_wal_counts_as_damaged() {
    let (harness, logs) = with_logs(1, WAL, 1);
    write_to_all(&harness, &logs, NOW);
    drop(logs);
    harness.disk.remove_file(&wal_path(0)).unwrap();
    let logs = open_logs(&harness.after_kill(), 1);
    assert!(logs[0].has_lost_frames().unwrap());
}

#[test]
fn a_full_disk_delays_appends_and_loses_none() {
    let (harness, logs) = with_logs(1, WAL, 2);
    let used = harness.disk.used_bytes();
    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = Some(used));
    let submit = || {
        accepted(append(&logs[0], batch(1, 10_000, NOW)));
        let result = SubmissionResult::default();
        logs[0].submit(result.callback());
        harness.clock.advance(Duration::from_secs(3));
        (0..10).for_each(|_| _ = harness.dir.run_pending());
        result
    };
    let waiting = std::iter::repeat_with(submit)
        .take(50)
        .find(|it| !it.is_ok());
    let waiting = waiting.expect("the segment's reserved space is used up");
    assert!(harness.dir.is_full() && waiting.get().is_none());
    logs[1].delete().unwrap();
    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = None);
    checkpoint(&harness);
    assert!(waiting.is_ok());
    let expected = contents(&logs[..1]);
    drop(logs);
    assert_eq!(
        contents(&open_logs(&harness.after_power_cut(), 1)),
        expected
    );
}

#[test]
fn a_checkpoint_needs_fewer_open_files_than_it_has_logs() {
    let (harness, logs) = with_logs(1, WAL, 60);
    harness.dir.close_files();
    harness
        .disk
        .set_faults(|faults| faults.open_files_max = Some(20));
    write_to_all(&harness, &logs, NOW);
    checkpoint(&harness);
    let stats = harness.dir.stats();
    assert_eq!((stats.wal.checkpoints, stats.written_frames), (1, 120));
}

#[test]
fn a_shutdown_that_cannot_write_the_segments_keeps_the_wal() {
    let (harness, logs) = with_logs(1, WAL, 1);
    write_to_all(&harness, &logs, NOW);
    let expected = contents(&logs);
    harness.dir.close_files();
    harness
        .disk
        .set_faults(|faults| faults.open_files_max = Some(0));
    harness.dir.close().unwrap_err();
    harness
        .disk
        .set_faults(|faults| faults.open_files_max = None);
    harness.dir.close().unwrap_err();
    assert!(has_wal(&harness));
    drop(logs);
    assert_eq!(contents(&open_logs(&harness.after_kill(), 1)), expected);
}

#[test]
fn records_leave_the_files_within_a_minute_with_or_without_further_writes() {
    for has_further_writes in [false, true] {
        let (harness, logs) = with_logs(1, WAL, 2);
        let is_in_wal = || {
            let files = [0, 1].map(|n| harness.disk.contents(&wal_path(n)).unwrap());
            files.concat().windows(100).any(|it| it == [77; 100])
        };
        // The timestamp decides the bytes of the value.
        for _ in 0..50 {
            write_to_all(&harness, &logs[..1], 77);
        }
        assert!(is_in_wal());
        for _ in 0..12 {
            write_to_all(&harness, &logs[1..][..usize::from(has_further_writes)], 1);
            harness.clock.advance(Duration::from_secs(5));
            harness.run_until_idle();
        }
        assert!(!is_in_wal());
        let before = harness.dir.stats().wal.checkpoints;
        checkpoint(&harness);
        assert!(
            has_further_writes || harness.dir.stats().wal.checkpoints == before,
            "an empty WAL rests"
        );
    }
}

#[test]
fn a_damaged_last_round_is_noticed_once_it_is_half_a_second_old() {
    let (harness, logs) = with_logs(1, WAL, 1);
    for _ in 0..13 {
        write_to_all(&harness, &logs, NOW);
    }
    let last_page = 4096 + harness.dir.stats().wal.used_bytes;
    harness.clock.advance(Duration::from_millis(500));
    harness.run_until_idle();
    // The end mark has a round of its own, without records.
    for page in [last_page, last_page + 4096] {
        harness.disk.flip_bit(&wal_path(0), page + 100, 0).unwrap();
    }
    drop(logs);
    let logs = open_logs(&harness.after_power_cut(), 1);
    assert_eq!(
        logs[0].state().next_index,
        LogIndex(13),
        "each round has its own page"
    );
    assert!(logs[0].has_lost_frames_only_in_wal().unwrap());
}

#[test]
fn logs_with_a_backlog_write_only_once_and_return_when_it_is_gone() {
    let (harness, logs) = with_logs(2, WAL, 12);
    let logged_by = |batches: usize| {
        let before = harness.dir.stats().wal.written_bytes;
        for log in std::iter::repeat_n(&logs, batches).flatten() {
            accepted(append(log, batch(1, 15_000, NOW)));
            log.submit(Box::new(|written| written.unwrap()));
        }
        harness.run_until_idle();
        harness.dir.stats().wal.written_bytes - before
    };
    assert!(logged_by(5) > 0);
    assert_eq!([logged_by(5), logged_by(1)], [0, 0]);
    harness.clock.advance(Duration::from_millis(200));
    assert!(logged_by(1) > 0);
    let expected = contents(&logs);
    drop(logs);
    assert_eq!(
        contents(&open_logs(&harness.after_power_cut(), 12)),
        expected
    );
}
