//! Disks that flip bits, are full, or fail.

use bytes::Bytes;
use ottla_platform::disk::Disk;
use ottla_platform::seed::Random;
use ottla_protocol::Offset;
use ottla_protocol::records::BatchHeader;
use ottla_storage::{
    CheckedFrame, Corruption, FlushPolicy, Log, LogConfig, LogIndex, LogOpenError, NoRoom,
    OnCorruption, RaftOnly, RecoveryReport,
};

use crate::support::*;

/// A log of 40 committed frames in several segments, with its durable index in the journal, after
/// kill -9.
pub(crate) fn killed(seed: u64, config: &LogConfig) -> StorageHarness {
    let harness = StorageHarness::new(seed);
    let log = harness.log(config);
    (0..40).for_each(|_| _ = accepted(append(&log, batch(2, 60, NOW))));
    commit(&harness, &log);
    harness.dir.maintain().unwrap();
    drop((log, harness.dir));
    harness.disk.restart_process();
    StorageHarness::open(harness.disk).unwrap()
}

pub(crate) fn logs_of(harness: &StorageHarness) -> Vec<String> {
    let files = harness.files().into_iter();
    files.filter(|name| name.ends_with(".log")).collect()
}

pub(crate) fn open(
    harness: &StorageHarness,
    on_damage: OnCorruption,
) -> Result<(Log, RecoveryReport), LogOpenError> {
    Log::open(
        &harness.dir,
        "topic-0",
        identity(0),
        small_segments(),
        on_damage,
    )
}

#[test]
fn a_flipped_bit_in_acknowledged_frames_is_reported_and_nothing_is_changed() {
    let mut random = Random::new(4);
    for seed in 0..40 {
        let harness = killed(seed, &small_segments());
        // a start does not read segments before the newest one below the durable index
        let last = logs_of(&harness).pop().unwrap();
        let before = harness.disk.contents(&harness.path(&last)).unwrap();
        let frame_len = BatchHeader::parse(&before).unwrap().size_bytes() as u64;
        let (byte, bit) = (random.below(before.len() as u64), random.below(8) as u32);
        harness
            .disk
            .flip_bit(&harness.path(&last), byte, bit)
            .unwrap();
        let before = harness.disk.contents(&harness.path(&last)).unwrap();
        let damage = match open(&harness, OnCorruption::Reject) {
            Err(LogOpenError::Corrupt(damage)) => damage,
            Err(other) => panic!("byte {byte} bit {bit} of {last}: {other}"),
            Ok(_) => panic!("byte {byte} bit {bit} of {last} went unnoticed"),
        };
        assert!(
            damage.file.ends_with(&last) && damage.position == byte / frame_len * frame_len,
            "{damage}"
        );
        assert_eq!(harness.disk.contents(&harness.path(&last)).unwrap(), before);
        let (log, recovered) = open(&harness, OnCorruption::Truncate).unwrap();
        assert_eq!(recovered.corruption, Some(damage.clone()));
        assert_eq!(log.state().next_index, damage.index);
        assert_eq!(log.state().log_end_offset, damage.offset);
        accepted(append(&log, batch(1, 1, NOW)));
        commit(&harness, &log);
        drop(log);
        // the corruption was handled: the next start does not report it again
        assert_eq!(
            open(&harness, OnCorruption::Reject).unwrap().1.corruption,
            None
        );
    }
}

/// Frames from an index on, as another replica with the same log has them.
pub(crate) fn frames_from(harness: &StorageHarness, index: LogIndex) -> Vec<CheckedFrame> {
    let log = harness.log(&small_segments());
    let end = log.state().next_index;
    let frames = log.frames(index, end, 4_000).unwrap().into_iter();
    let checked = frames
        .zip((index.0..).map(LogIndex))
        .map(|((_, frame), at)| CheckedFrame::check(at, frame));
    checked.map(Result::unwrap).collect()
}

#[test]
fn corrupt_frames_are_repaired_with_those_of_another_replica() {
    let mut random = Random::new(8);
    for seed in 0..30 {
        let (harness, other) = (
            killed(seed, &small_segments()),
            killed(seed, &small_segments()),
        );
        let last = logs_of(&harness).pop().unwrap();
        let whole = harness.disk.contents(&harness.path(&last)).unwrap();
        for _ in 0..1 + random.below(4) {
            let (byte, bit) = (random.below(whole.len() as u64), random.below(8) as u32);
            harness
                .disk
                .flip_bit(&harness.path(&last), byte, bit)
                .unwrap();
        }
        let mut before = None;
        let recovered = loop {
            let damage = match open(&harness, OnCorruption::Reject) {
                Ok((_, recovered)) => break recovered,
                Err(LogOpenError::Corrupt(damage)) => damage,
                Err(other) => panic!("{other}"),
            };
            assert!(before < Some(damage.index), "{damage}");
            before = Some(damage.index);
            let frames = frames_from(&other, damage.index);
            let count = Log::repair_frames(&harness.dir, identity(0), &damage, frames).unwrap();
            assert!(count > 0);
        };
        assert_eq!((recovered.corruption, recovered.torn_bytes), (None, 0));
        assert_eq!(harness.disk.contents(&harness.path(&last)).unwrap(), whole);
    }
}

#[test]
fn frames_that_do_not_follow_or_fit_are_not_written() {
    let (harness, other) = (killed(1, &small_segments()), killed(1, &small_segments()));
    let log = harness.path(&logs_of(&harness).pop().unwrap());
    harness.disk.flip_bit(&log, 70, 1).unwrap();
    let before = harness.disk.contents(&log).unwrap();
    let Err(LogOpenError::Corrupt(damage)) = open(&harness, OnCorruption::Reject) else {
        panic!("a flipped bit went unnoticed");
    };
    let later = frames_from(&other, damage.index + 1);
    let repaired_frames = |damage: &Corruption, frames| {
        Log::repair_frames(&harness.dir, identity(0), damage, frames).unwrap()
    };
    assert_eq!(repaired_frames(&damage, later), 0);
    let narrow = Corruption {
        segment_end: damage.position + 10,
        ..damage.clone()
    };
    assert_eq!(
        repaired_frames(&narrow, frames_from(&other, damage.index)),
        0
    );
    assert_eq!(harness.disk.contents(&log).unwrap(), before);
}

#[test]
fn garbage_after_the_last_frame_is_truncated() {
    for (seed, tail) in [(1, vec![0; 5_000]), (2, vec![0xa5; 40]), (3, vec![0; 61])] {
        let harness = killed(seed, &small_segments());
        let last = harness.path(&logs_of(&harness).pop().unwrap());
        let len = harness.disk.contents(&last).unwrap().len();
        let file = harness
            .disk
            .open(&last, ottla_platform::disk::OpenMode::Write)
            .unwrap();
        file.write_all_at(&tail, len as u64).unwrap();
        let (log, recovered) = open(&harness, OnCorruption::Reject).unwrap();
        assert_eq!(recovered.torn_bytes, tail.len() as u64);
        assert_eq!(log.state().log_end_offset, Offset(80));
        assert_eq!(harness.disk.contents(&last).unwrap().len(), len);
    }
}

#[test]
fn a_missing_file_of_acknowledged_frames_is_corruption() {
    // a segment header can be rebuilt from the segment's snapshot, but not if both are missing
    for endings in [&[".log"][..], &[".raftindex", ".boundary"]] {
        let harness = killed(1, &small_segments());
        for ending in endings {
            let last = logs_of(&harness).pop().unwrap().replace(".log", ending);
            harness.disk.remove_file(&harness.path(&last)).unwrap();
        }
        let opened = open(&harness, OnCorruption::Reject);
        assert!(
            matches!(opened, Err(LogOpenError::Corrupt(_))),
            "{endings:?}: {:?}",
            opened.err()
        );
    }
    let harness = killed(1, &small_segments());
    harness.disk.remove_dir_all(&harness.path("")).unwrap();
    open(&harness, OnCorruption::Reject).err().unwrap();
}

#[test]
fn missing_indexes_and_segment_snapshots_are_rebuilt() {
    let reference = killed(1, &small_segments());
    let log = reference.log(&small_segments());
    let expected = (
        read_all(&log, 0, 500),
        log.frames(LogIndex(0), LogIndex(40), usize::MAX).unwrap(),
    );
    for ending in [".index", ".timeindex", ".boundary", ".raftindex"] {
        let harness = killed(1, &small_segments());
        for name in harness
            .files()
            .into_iter()
            .filter(|name| name.ends_with(ending))
        {
            harness.disk.remove_file(&harness.path(&name)).unwrap();
        }
        // all frames are read, because all files are rebuilt
        let (log, recovered) = open(&harness, OnCorruption::Reject).unwrap();
        assert!(recovered.scanned_bytes > 3_000, "{ending}");
        assert_eq!(
            log.max_timestamp(Offset(80)).unwrap().unwrap().timestamp,
            NOW + 1
        );
        assert_eq!(
            (
                read_all(&log, 0, 500),
                log.frames(LogIndex(0), LogIndex(40), usize::MAX).unwrap()
            ),
            expected
        );
        assert_eq!(
            log.read(Offset(33), 1, true, Offset(80))
                .unwrap()
                .first_offset,
            Offset(32)
        );
    }
}

#[test]
fn a_full_disk_rejects_proposals_until_space_is_freed() {
    let harness = StorageHarness::new(1);
    let harness = {
        let disk = harness.disk.clone();
        drop(harness);
        disk.restart_process();
        StorageHarness::open_with(disk, |options| options.reserve_bytes = 200_000).unwrap()
    };
    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = Some(2_100_000));
    let config = LogConfig {
        segment_bytes: 100_000,
        file_delete_delay_ms: 0,
        ..LogConfig::default()
    };
    let log = harness.log(&config);
    let mut appended = 0;
    while log.check_room(10_000) == Ok(()) {
        accepted(append(&log, batch(1, 10_000, NOW)));
        commit(&harness, &log);
        appended += 1;
        assert!(appended < 200, "never full");
    }
    assert!(appended > 50 && harness.dir.is_full());
    // An internal topic may use most of the reserve.
    log.set_config(LogConfig {
        may_use_reserve: true,
        ..config.clone()
    });
    assert_eq!(log.check_room(10_000), Ok(()));
    log.set_config(config);
    // operations that free space can still be written, within the reserve
    let end = log.state().log_end_offset;
    log.append_raft_only(next_id(&log, 1), &RaftOnly::LogStart { offset: end });
    commit(&harness, &log);
    log.advance_log_start(end);
    harness.run_until_idle();
    let snapshot = log.snapshot_for_purge(LogIndex::MAX - 1).unwrap().unwrap();
    log.purge_through(snapshot.last.unwrap()).unwrap();
    harness.dir.maintain().unwrap();
    assert_eq!(log.check_room(10_000), Ok(()));
    accepted(append(&log, batch(1, 10_000, NOW)));
    commit(&harness, &log);
    assert!(harness.failures.lock().is_empty());
}

#[test]
fn accepted_proposals_wait_for_space_on_a_full_disk() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    accepted(append(&log, batch(1, 100, NOW)));
    commit(&harness, &log);
    let used = 1_000_000 - {
        harness
            .disk
            .set_faults(|faults| faults.capacity_bytes = Some(1_000_000));
        harness.disk.free_bytes(&harness.path("")).unwrap()
    };
    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = Some(used + 1_000));
    let answers: Vec<SubmissionResult> = (0..3)
        .map(|_| {
            accepted(append(&log, batch(1, 100_000, NOW)));
            let answer = SubmissionResult::default();
            log.submit(answer.callback());
            harness.dir.run_pending();
            answer
        })
        .collect();
    assert!(answers.iter().all(|answer| answer.get().is_none()));
    assert_eq!(log.check_room(1), Err(NoRoom::DiskFull));
    assert_eq!(
        log.frames(LogIndex(1), LogIndex(4), usize::MAX)
            .unwrap()
            .len(),
        3
    );
    harness.dir.maintain().unwrap();
    // calls that would have to wait for space fail instead
    assert_eq!(
        log.close().unwrap_err().kind(),
        std::io::ErrorKind::StorageFull
    );
    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = None);
    harness.run_until_idle();
    assert!(answers.iter().all(SubmissionResult::is_ok));
    harness.dir.maintain().unwrap();
    assert_eq!(log.check_room(1), Ok(()));
}

#[test]
fn the_first_failed_sync_fails_the_directory() {
    for flush in [FlushPolicy::Fsync, FlushPolicy::Async] {
        let harness = StorageHarness::new(1);
        let config = LogConfig {
            flush,
            ..small_segments()
        };
        let logs = [
            harness.log(&config),
            harness.open_log(1, &config).unwrap().0,
        ];
        harness
            .disk
            .set_faults(|faults| faults.sync_fails_after = Some(0));
        let answers = logs.each_ref().map(|log| {
            accepted(append(log, batch(1, 1, NOW)));
            let answer = SubmissionResult::default();
            log.save_vote(Bytes::from_static(b"v"), answer.callback());
            answer
        });
        harness.run_until_idle();
        assert!(
            answers.iter().all(|answer| answer.get().unwrap().is_err()),
            "{flush:?}"
        );
        // a later successful sync does not prove that the data was written
        harness
            .disk
            .set_faults(|faults| faults.sync_fails_after = None);
        let later = SubmissionResult::default();
        logs[0].submit(later.callback());
        assert!(later.get().unwrap().is_err());
        logs[0].truncate_after(None).unwrap_err();
        logs[1].close().unwrap_err();
        assert!(harness.open_log(2, &config).is_err());
        assert_eq!(harness.failures.lock().len(), 1);
        assert!(harness.dir.failure().unwrap().contains("sync"));
        harness.dir.close().unwrap_err();
    }
}

#[test]
fn a_failed_write_fails_the_directory() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    harness
        .disk
        .set_faults(|faults| faults.write_fails_after = Some(0));
    accepted(append(&log, batch(1, 1, NOW)));
    let answer = SubmissionResult::default();
    log.submit(answer.callback());
    harness.run_until_idle();
    assert!(answer.get().unwrap().is_err());
    assert!(harness.dir.failure().is_some());
}

#[test]
fn a_vote_that_may_be_lost_is_reported_after_each_start_until_it_is_confirmed() {
    let harness = StorageHarness::new(1);
    let logs = [
        harness.log(&small_segments()),
        harness.open_log(1, &small_segments()).unwrap().0,
    ];
    for log in &logs {
        let answer = SubmissionResult::default();
        log.save_vote(Bytes::from_static(b"vote"), answer.callback());
        harness.run_until_idle();
        assert!(answer.is_ok());
    }
    drop((logs, harness.dir));
    harness.disk.restart_process();
    let journal = std::path::Path::new(DATA).join("state.journal");
    harness.disk.flip_bit(&journal, 30, 0).unwrap();
    let harness = StorageHarness::open(harness.disk).unwrap().after_kill();
    let log = harness.open_log(1, &small_segments()).unwrap().0;
    assert!(log.vote_may_be_stale());
    log.confirm_vote();
    harness.dir.maintain().unwrap();
    drop(log);
    let harness = harness.after_kill();
    let [first, second] = [0, 1].map(|n| harness.open_log(n, &small_segments()).unwrap().0);
    assert!(first.vote_may_be_stale() && !second.vote_may_be_stale());
}

/// Meanwhile writes to space that is already allocated succeed.
#[test]
fn a_vote_on_a_full_disk_waits_for_space_without_failing_the_directory() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    accepted(append(&log, batch(1, 100, NOW)));
    commit(&harness, &log);
    harness.dir.maintain().unwrap();
    let used = harness.disk.used_bytes();
    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = Some(used));
    let mut votes = 0_u32..100_000;
    let (vote, voted) = loop {
        let (vote, voted) = (
            votes.next().unwrap().to_be_bytes(),
            SubmissionResult::default(),
        );
        log.save_vote(Bytes::copy_from_slice(&vote), voted.callback());
        harness.dir.run_pending();
        if voted.get().is_none() {
            break (vote, voted);
        }
    };
    let written = SubmissionResult::default();
    accepted(append(&log, batch(1, 100, NOW)));
    log.submit(written.callback());
    (0..3).for_each(|_| _ = harness.dir.run_pending());
    assert!(voted.get().is_none() && written.get().is_none());
    assert!(harness.dir.is_full() && harness.failures.lock().is_empty());
    assert_eq!(
        log.truncate_after(Some(LogIndex(0))).unwrap_err().kind(),
        std::io::ErrorKind::StorageFull
    );

    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = None);
    harness.run_until_idle();
    assert!(voted.is_ok() && written.is_ok());
    harness.dir.maintain().unwrap();
    assert!(!harness.dir.is_full());
    drop((log, harness.dir));
    harness.disk.cut_power();
    harness.disk.power_on();
    let harness = StorageHarness::open(harness.disk).unwrap();
    let log = harness.log(&LogConfig::default());
    assert_eq!(log.read_vote(), Some(Bytes::copy_from_slice(&vote)));
    assert_eq!(log.state().log_end_offset, Offset(2));
}

/// A node that starts on a full disk may become leader before its log maintenance begins.
#[test]
fn a_log_opened_on_a_full_disk_accepts_records_as_soon_as_there_is_space() {
    const RESERVE: u64 = 1 << 30;
    let disk = StorageHarness::new(1).disk;
    disk.restart_process();
    disk.set_faults(|faults| faults.capacity_bytes = Some(RESERVE / 2));
    let harness =
        StorageHarness::open_with(disk, |options| options.reserve_bytes = RESERVE).unwrap();
    let log = harness.log(&small_segments());
    assert!(log.check_room(100).is_err());
    harness
        .disk
        .set_faults(|faults| faults.capacity_bytes = None);
    assert!(log.check_room(100).is_ok());
}

/// All frames, as sent to a follower.
fn frames(log: &Log) -> Vec<(LogIndex, Vec<u8>)> {
    let end = log.state().next_index;
    let frame = |index| {
        let (meta, frame) = log.frames(index, end, 1).unwrap().remove(0);
        (
            meta.id.index,
            [&frame.header.encode()[..], &frame.payload].concat(),
        )
    };
    (0..end.0).map(LogIndex).map(frame).collect()
}

#[test]
fn a_truncation_on_a_full_disk_can_be_retried_when_there_is_space() {
    let build = || {
        let harness = StorageHarness::new(1);
        let log = harness.log(&small_segments());
        log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank);
        (0..20).for_each(|_| _ = accepted(append(&log, batch(2, 60, NOW))));
        commit(&harness, &log);
        (harness, log)
    };
    // a cut in the last segment, in one before it, and one that leaves no record
    for end in [20, 12, 1] {
        let (_harness, other) = build();
        other.truncate_after(Some(LogIndex(end - 1))).unwrap();
        let expected = frames(&other);
        for room in (0..).step_by(16) {
            let (harness, log) = build();
            let used = harness.disk.used_bytes();
            let set = |capacity| {
                harness
                    .disk
                    .set_faults(|faults| faults.capacity_bytes = capacity)
            };
            set(Some(used + room));
            let was_full = match log.truncate_after(Some(LogIndex(end - 1))) {
                Ok(()) => false,
                Err(error) => {
                    assert_eq!(error.kind(), std::io::ErrorKind::StorageFull);
                    assert!(!log.is_closed());
                    set(None);
                    log.truncate_after(Some(LogIndex(end - 1))).unwrap();
                    true
                }
            };
            set(None);
            assert!(frames(&log) == expected, "{end} {room}");
            accepted(append(&log, batch(2, 60, NOW)));
            commit(&harness, &log);
            let after = frames(&log);
            drop((log, harness.dir));
            harness.disk.cut_power();
            harness.disk.power_on();
            let harness = StorageHarness::open(harness.disk).unwrap();
            assert!(
                frames(&harness.log(&small_segments())) == after,
                "{end} {room}"
            );
            if !was_full {
                break;
            }
        }
    }
}

#[test]
fn creating_a_log_is_atomic() {
    for cut_at in 1..40 {
        for seed in 0..20 {
            let harness = StorageHarness::new(seed);
            let disk = harness.disk.clone();
            disk.set_faults(|faults| faults.file_system_sync = seed.is_multiple_of(2));
            drop(harness);
            let harness = StorageHarness::open(disk).unwrap();
            harness.disk.cut_power_in(cut_at);
            let created = harness.open_log(0, &small_segments()).is_ok();
            let disk = harness.disk.clone();
            drop(harness);
            disk.power_on();
            let harness = StorageHarness::open(disk).unwrap();
            let (log, recovered) = harness.open_log(0, &small_segments()).unwrap();
            assert!(created || recovered.created || log.state().next_index == LogIndex(0));
            accepted(append(&log, batch(1, 1, NOW)));
            commit(&harness, &log);
        }
    }
}
