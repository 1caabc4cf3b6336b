//! Retention by time and size, and the rules for rolling segments.

use ottla_protocol::Offset;
use ottla_storage::{HoldWait, Log, LogConfig, LogIndex, RaftOnly};

use crate::support::*;

const HOUR: i64 = 3_600_000;

/// Base offsets of the segments, from their file names.
fn base_offsets(harness: &StorageHarness) -> Vec<i64> {
    let files = harness.files().into_iter();
    let logs = files.filter_map(|name| name.strip_suffix(".log")?.parse().ok());
    logs.collect()
}

fn append_at(log: &Log, timestamp: i64, bytes: usize) {
    accepted(append(log, batch(1, bytes, timestamp)));
}

/// Deletes records like a leader: by a replicated frame, its apply, and a purge.
fn delete_records_before(harness: &StorageHarness, log: &Log, offset: i64) {
    log.append_raft_only(
        next_id(log, 1),
        &RaftOnly::LogStart {
            offset: Offset(offset),
        },
    );
    commit(harness, log);
    log.advance_log_start(Offset(offset));
    harness.run_until_idle();
    if let Some(snapshot) = log.snapshot_for_purge(log.state().next_index - 1).unwrap() {
        log.purge_through(snapshot.last.unwrap()).unwrap();
    }
}

#[test]
fn retention_stays_behind_a_hold_and_remembers_since_when() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        retention_ms: Some(HOUR),
        segment_ms: HOUR / 2,
        ..LogConfig::default()
    });
    (0..3).for_each(|n| append_at(&log, NOW + n * HOUR, 10));
    commit(&harness, &log);
    log.set_hold(Offset(1));
    let late = NOW + 1000 * HOUR;
    assert_eq!(
        log.retention_target(late, Offset(3)).unwrap(),
        Some(Offset(1))
    );
    let wait = |from, hours: i64| {
        let now_ms = NOW + hours * HOUR + 1;
        let overdue = log
            .overdue_records(Offset(from), now_ms, Offset(3))
            .unwrap();
        let wait = log.note_hold_wait(overdue.map(|it| it.offsets).as_ref(), now_ms);
        wait.unwrap()
            .map(|HoldWait { since_ms, below }| ((since_ms - NOW) / HOUR, below.0))
    };
    assert_eq!(wait(1, 1), None);
    assert_eq!([wait(1, 2), wait(1, 9)], [Some((2, 2)); 2]);
    assert_eq!(wait(2, 10), Some((10, 3)));
    assert_eq!([wait(3, 11), wait(2, 12)], [None, Some((12, 3))]);
    let one = log.size_of_segments(&(Offset(1)..Offset(2))).local_bytes;
    assert!(0 < one && one < log.size_of_segments(&(Offset(1)..Offset(3))).local_bytes);
}

#[test]
fn a_segment_expires_when_its_newest_record_does() {
    let harness = StorageHarness::new(1);
    let config = LogConfig {
        retention_ms: Some(HOUR),
        segment_ms: HOUR / 2,
        ..LogConfig::default()
    };
    let log = harness.log(&config);
    // segments of two records each, slightly more than 30 minutes apart
    for n in 0..8 {
        append_at(&log, NOW + n * (HOUR / 4 + 1), 10);
    }
    commit(&harness, &log);
    assert_eq!(base_offsets(&harness), [0, 2, 4, 6]);
    let newest_of_second = NOW + 3 * (HOUR / 4 + 1);
    let target = |now| log.retention_target(now, Offset(8)).unwrap();
    assert_eq!(target(NOW + HOUR), None);
    assert_eq!(target(newest_of_second + HOUR), Some(Offset(2)));
    assert_eq!(target(newest_of_second + HOUR + 1), Some(Offset(4)));
    // uncommitted segments do not expire; finally all segments do
    assert_eq!(
        log.retention_target(NOW + 100 * HOUR, Offset(5)).unwrap(),
        Some(Offset(4))
    );
    assert_eq!(target(NOW + 100 * HOUR), Some(Offset(8)));
    delete_records_before(&harness, &log, 4);
    assert_eq!(base_offsets(&harness), [4, 6]);
    assert_eq!(target(newest_of_second + HOUR + 1), None);
    delete_records_before(&harness, &log, 8);
    assert_eq!(base_offsets(&harness), [8]);
    assert_eq!(log.state().log_start_offset, Offset(8));
    assert_eq!(target(NOW + 100 * HOUR), None);
}

#[test]
fn retention_by_time_uses_the_time_index_after_a_restart() {
    let harness = StorageHarness::new(1);
    let config = LogConfig {
        retention_ms: Some(HOUR),
        segment_ms: HOUR / 2,
        ..LogConfig::default()
    };
    let log = harness.log(&config);
    for n in 0..8 {
        append_at(&log, NOW + n * (HOUR / 4 + 1), 10);
    }
    commit(&harness, &log);
    let harness = harness.restart(vec![log]);
    let log = harness.log(&config);
    let newest_of_second = NOW + 3 * (HOUR / 4 + 1);
    let target = |now| log.retention_target(now, Offset(8)).unwrap();
    assert_eq!(target(newest_of_second + HOUR), Some(Offset(2)));
    assert_eq!(target(newest_of_second + HOUR + 1), Some(Offset(4)));
}

#[test]
fn records_without_timestamps_have_the_age_of_the_next_segment() {
    let harness = StorageHarness::new(1);
    let config = LogConfig {
        retention_ms: Some(HOUR),
        segment_bytes: 300,
        ..LogConfig::default()
    };
    let log = harness.log(&config);
    for n in 0..4 {
        harness.clock.set_wall(NOW + n * HOUR);
        let id = next_id(&log, 1);
        let batch = ottla_protocol::records::CheckedBatch::trusted(batch(1, 200, -1));
        accepted(log.append_leader(id, batch, None, NOW + n * HOUR));
    }
    commit(&harness, &log);
    assert_eq!(
        log.retention_target(NOW + 2 * HOUR, Offset(4)).unwrap(),
        None
    );
    assert_eq!(
        log.retention_target(NOW + 2 * HOUR + 1, Offset(4)).unwrap(),
        Some(Offset(1))
    );
}

#[test]
fn retention_by_size_deletes_whole_segments_and_keeps_at_least_the_limit() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        retention_ms: None,
        segment_bytes: 1_000,
        ..LogConfig::default()
    });
    (0..20).for_each(|_| append_at(&log, NOW, 250)); // three to a segment
    commit(&harness, &log);
    let size = log.size_bytes();
    let segment = size / 20 * 3;
    let target = |bytes| {
        log.set_config(LogConfig {
            retention_ms: None,
            retention_bytes: Some(bytes),
            ..LogConfig::default()
        });
        log.retention_target(NOW, Offset(20)).unwrap()
    };
    assert_eq!(target(size), None);
    assert_eq!(target(size - segment + 1), None);
    assert_eq!(target(size - segment), Some(Offset(3)));
    assert_eq!(target(size - 2 * segment), Some(Offset(6)));
    assert_eq!(target(0), Some(Offset(20)));
    assert_eq!(
        log.retention_target(NOW, Offset(7)).unwrap(),
        Some(Offset(6))
    );
}

#[test]
fn deleted_files_are_removed_after_the_delay() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        file_delete_delay_ms: 60_000,
        ..small_segments()
    });
    (0..40).for_each(|_| append_at(&log, NOW, 200));
    commit(&harness, &log);
    delete_records_before(&harness, &log, 30);
    let deleted = || {
        harness
            .files()
            .iter()
            .filter(|name| name.ends_with(".deleted"))
            .count()
    };
    let waiting = deleted();
    assert!(waiting > 0);
    harness.dir.maintain().unwrap();
    assert_eq!(deleted(), waiting);
    harness
        .clock
        .advance(std::time::Duration::from_millis(60_000));
    harness.dir.maintain().unwrap();
    assert_eq!(deleted(), 0);
}

#[test]
fn segments_roll_by_size_time_and_full_index() {
    let rolled = |change: &dyn Fn(&mut LogConfig), appends: &dyn Fn(&Log)| {
        let harness = StorageHarness::new(1);
        let mut config = LogConfig::default();
        change(&mut config);
        let log = harness.log(&config);
        appends(&log);
        commit(&harness, &log);
        base_offsets(&harness)
    };
    let sizes = |log: &Log| (0..6).for_each(|_| append_at(log, NOW, 400));
    assert_eq!(rolled(&|c| c.segment_bytes = 1_000, &sizes), [0, 2, 4]);
    let times = |log: &Log| (0..6).for_each(|n| append_at(log, NOW + n * 100, 10));
    assert_eq!(rolled(&|c| c.segment_ms = 200, &times), [0, 3]);
    // records older than the first do not roll a segment
    let back = |log: &Log| (0..6).for_each(|n| append_at(log, NOW - n * 100, 10));
    assert_eq!(rolled(&|c| c.segment_ms = 200, &back), [0]);
    let full = |c: &mut LogConfig| (c.segment_index_bytes, c.index_interval_bytes) = (24, 0);
    assert_eq!(rolled(&full, &times), [0, 2, 4]);
    // a batch larger than a segment gets a segment of its own
    let large = |log: &Log| {
        [10, 5_000, 10]
            .iter()
            .for_each(|bytes| append_at(log, NOW, *bytes))
    };
    assert_eq!(rolled(&|c| c.segment_bytes = 1_000, &large), [0, 1, 2]);
}

#[test]
fn jitter_rolls_segments_of_different_logs_at_different_times() {
    let harness = StorageHarness::new(1);
    let config = LogConfig {
        segment_ms: 1_000_000,
        segment_jitter_ms: 900_000,
        ..LogConfig::default()
    };
    let first_rolls: std::collections::BTreeSet<i64> = (0..5)
        .map(|n| {
            let log = harness.open_log(n, &config).unwrap().0;
            let rolled = (0..200).find(|step| {
                append_at(&log, NOW + step * 10_000, 1);
                commit(&harness, &log);
                log.snapshot_below(LogIndex::MAX - 1).unwrap().is_some()
            });
            rolled.unwrap()
        })
        .collect();
    assert!(first_rolls.len() > 2, "{first_rolls:?}");
    assert!(
        first_rolls.iter().all(|step| (10..=101).contains(step)),
        "{first_rolls:?}"
    );
}

#[test]
fn a_segment_without_records_is_not_rolled() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    (0..100).for_each(|_| log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank));
    commit(&harness, &log);
    assert_eq!(base_offsets(&harness), [0]);
    assert!(log.size_bytes() > u64::from(small_segments().segment_bytes));
    append_at(&log, NOW, 1);
    append_at(&log, NOW, 1);
    commit(&harness, &log);
    assert_eq!(base_offsets(&harness), [0, 1]);
}

#[test]
fn purged_frames_whose_segment_remains_can_be_read_after_a_restart() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    for term in 1..=3 {
        log.append_raft_only(next_id(&log, term), &RaftOnly::Blank);
    }
    commit(&harness, &log);
    log.purge_through(log.state().last.unwrap()).unwrap();
    (0..60).for_each(|_| _ = accepted(append(&log, batch(2, 80, NOW))));
    commit(&harness, &log);
    let harness = harness.restart(vec![log]);
    let log = harness.log(&small_segments());
    let entries = log.entries(LogIndex(0)..LogIndex(3)).unwrap();
    let terms: Vec<_> = entries.iter().map(|it| it.id.term.0).collect();
    assert_eq!(terms, [1, 2, 3]);
}

#[test]
fn the_last_records_are_purged_only_when_the_segment_after_them_is_durable() {
    for seed in 0..10 {
        let harness = StorageHarness::new(seed);
        let log = harness.log(&small_segments());
        append_at(&log, NOW, 100);
        commit(&harness, &log);
        log.advance_log_start(Offset(1));
        log.purge_through(log.state().last.unwrap()).unwrap();
        assert_eq!(base_offsets(&harness), [1]);
        harness.disk.cut_power();
        drop(log);
        let log = harness.after_power_cut().log(&small_segments());
        assert_eq!(log.state().log_end_offset, Offset(1));
    }
}

#[test]
fn deleted_records_do_not_count_although_their_segment_is_kept() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    append_at(&log, NOW, 90_000);
    accepted(append(&log, batch(10, 1000, NOW)));
    commit(&harness, &log);
    assert!(log.size_bytes_with_remote() > 100_000);
    for (start, expected) in [(1, 10_000..11_000), (6, 5000..5500), (11, 0..1)] {
        delete_records_before(&harness, &log, start);
        let size = log.size_bytes_with_remote();
        assert!(expected.contains(&size), "{size} from {start}");
    }
}

#[test]
fn records_with_old_timestamps_can_be_kept_from_their_append_on() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        retention_ms: Some(HOUR),
        segment_ms: HOUR,
        retains_from_append: true,
        ..LogConfig::default()
    });
    (0..2).for_each(|n| append_at(&log, NOW - (100 - 10 * n) * HOUR, 10));
    commit(&harness, &log);
    assert_eq!(base_offsets(&harness), [0, 1]);
    let target = |now_ms| log.retention_target(now_ms, Offset(2)).unwrap();
    assert_eq!(target(NOW + HOUR / 2), None);
    assert_eq!(target(NOW + 2 * HOUR), Some(Offset(1)));
}
