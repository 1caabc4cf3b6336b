//! Bit rot in an open log: corrupt frames are not returned to readers, are found by a check, and
//! repaired in place.

use std::io::ErrorKind;

use ottla_platform::seed::Random;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{CheckProgress, CheckedFrame, Log, LogId, LogIndex, RaftOnly, ReadError};

use crate::support::*;

/// Length of the header of a `.raftindex` file, which has a checksum.
const HEAD_BYTES: u64 = 56;

/// A log with several segments and two terms, reopened after a clean shutdown.
pub(crate) fn reopened() -> (StorageHarness, Log) {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    for n in 0..60 {
        if n % 25 == 0 {
            log.append_raft_only(next_id(&log, 3 + n / 25), &RaftOnly::Blank);
        }
        accepted(append(&log, batch(1 + n % 3, 60, NOW)));
    }
    commit(&harness, &log);
    let harness = harness.restart(vec![log]);
    let log = harness.log(&small_segments());
    (harness, log)
}

pub(crate) fn contents(harness: &StorageHarness) -> Vec<Vec<u8>> {
    let logs = harness
        .files()
        .into_iter()
        .filter(|it| it.ends_with(".log"));
    logs.map(|it| harness.disk.contents(&harness.path(&it)).unwrap())
        .collect()
}

/// Flips a bit in a random segment.
fn flip(harness: &StorageHarness, random: &mut Random) {
    let logs = harness
        .files()
        .into_iter()
        .filter(|it| it.ends_with(".log"));
    let logs: Vec<String> = logs.collect();
    assert!(logs.len() > 3);
    let path = harness.path(&logs[random.below(logs.len() as u64) as usize]);
    let len = harness.disk.contents(&path).unwrap().len() as u64;
    let (byte, bit) = (random.below(len), random.below(8) as u32);
    harness.disk.flip_bit(&path, byte, bit).unwrap();
}

pub(crate) fn frames_of(log: &Log, index: LogIndex, max_bytes: usize) -> Vec<CheckedFrame> {
    let end = log.state().next_index;
    let frames = log.frames(index, end, max_bytes).unwrap().into_iter();
    let checked = frames
        .zip((index.0..).map(LogIndex))
        .map(|((_, frame), at)| CheckedFrame::check(at, frame));
    checked.map(Result::unwrap).collect()
}

/// Checks a log and repairs it with the committed frames of another one. Returns the number of
/// corrupt positions.
fn repair_all(log: &Log, committed: LogId, other: &Log) -> usize {
    let mut places = 0;
    for first_index in log.segment_first_indexes() {
        let mut check = log.check_segment(first_index).unwrap().unwrap();
        loop {
            match check.advance(250).unwrap() {
                CheckProgress::InProgress => {}
                CheckProgress::Complete => break,
                CheckProgress::Corrupt(damage) => {
                    places += 1;
                    let frames = frames_of(other, damage.index, 900);
                    if check.repair_frames(committed, frames).unwrap() == 0 {
                        break;
                    }
                }
            }
        }
    }
    places
}

pub(crate) fn is_damage(error: ReadError) -> bool {
    matches!(error, ReadError::Io(error) if error.kind() == ErrorKind::InvalidData)
}

#[test]
fn any_flipped_bit_is_detected_and_repaired() {
    let mut random = Random::new(6);
    let (_other_harness, other) = reopened();
    let last = other.state().last.unwrap();
    for _ in 0..60 {
        let (harness, log) = reopened();
        assert_eq!(repair_all(&log, last, &other), 0);
        let whole = contents(&harness);
        (0..1 + random.below(3)).for_each(|_| flip(&harness, &mut random));
        if contents(&harness) != whole {
            assert!(repair_all(&log, last, &other) > 0);
        }
        assert_eq!(contents(&harness), whole);
        assert_eq!(repair_all(&log, last, &other), 0);
    }
}

#[test]
fn corrupt_frames_are_never_returned() {
    let mut random = Random::new(7);
    for _ in 0..60 {
        let (harness, log) = reopened();
        let state = log.state();
        let (end, next_index) = (state.log_end_offset, state.next_index);
        let whole = log.frames(LogIndex(0), next_index, usize::MAX).unwrap();
        let records: Vec<_> = (0..end.0)
            .map(|at| log.read(Offset(at), 1, true, end).unwrap())
            .collect();
        flip(&harness, &mut random);
        let mut rejected = 0;
        for index in (0..next_index.0).map(LogIndex) {
            match log.frames(index, index + 1, 1) {
                Ok(frames) => assert_eq!(frames[0], whole[index.0 as usize]),
                Err(error) => {
                    assert_eq!(error.kind(), ErrorKind::InvalidData, "{error}");
                    rejected += 1;
                }
            }
        }
        assert!(rejected > 0);
        for (at, before) in (0..end.0).zip(records) {
            match log.read(Offset(at), 1, true, end) {
                // leader epochs are only checked in reads for followers
                Ok(after) if after.slices.is_empty() => {
                    panic!("{at} of {end}: {after:?} {before:?}")
                }
                Ok(after) => assert_eq!(without_epoch(after), without_epoch(before)),
                Err(error) => assert!(is_damage(error)),
            }
        }
    }
}

#[test]
fn the_contents_of_a_corrupt_raft_only_frame_are_not_returned() {
    let contents_of_frames = [
        RaftOnly::Membership(vec![1, 2, 3].into()),
        RaftOnly::LogStart { offset: Offset(0) },
    ];
    for content in contents_of_frames {
        let harness = StorageHarness::new(1);
        let log = harness.log(&small_segments());
        log.append_raft_only(next_id(&log, 3), &content);
        commit(&harness, &log);
        let harness = harness.restart(vec![log]);
        let log = harness.log(&small_segments());
        let last_byte = u64::from(log.entry(LogIndex(0)).unwrap().size_bytes) - 1;
        let path = harness.path("00000000000000000000.log");
        harness.disk.flip_bit(&path, last_byte, 6).unwrap();
        let error = log.entries(LogIndex(0)..LogIndex(1)).unwrap_err();
        assert!(ottla_storage::is_corruption(&error), "{error}");
    }
}

fn without_epoch(slices: ottla_storage::ReadSlices) -> Vec<u8> {
    let mut bytes = slices.slices.concat();
    bytes[12..16].fill(0);
    bytes
}

#[test]
fn uncommitted_frames_are_not_overwritten() {
    let (_other_harness, other) = reopened();
    let (harness, log) = reopened();
    let path = harness.path("00000000000000000000.log");
    harness.disk.flip_bit(&path, 80, 1).unwrap();
    let before = contents(&harness);
    let corrupt_index = match log
        .check_segment(LogIndex(0))
        .unwrap()
        .unwrap()
        .advance(u64::MAX)
        .unwrap()
    {
        CheckProgress::Corrupt(damage) => damage.index,
        other => panic!("{other:?}"),
    };
    let committed = |index| LogId {
        term: LeaderEpoch(3),
        index,
    };
    assert_eq!(repair_all(&log, committed(corrupt_index - 1), &other), 1);
    assert_eq!(contents(&harness), before);
    assert_eq!(repair_all(&log, committed(corrupt_index), &other), 1);
    assert_ne!(contents(&harness), before);
    assert_eq!(harness.dir.stats().repaired_frames, 1);
    assert!(harness.dir.stats().checked_bytes > 1_000);
}

#[test]
fn a_removed_segment_is_not_checked() {
    let (_harness, log) = reopened();
    let second = log.segment_first_indexes()[1];
    assert!(log.check_segment(second + 1).unwrap().is_none());
    let mut check = log.check_segment(second).unwrap().unwrap();
    let last = log.state().last.unwrap();
    log.advance_log_start(log.state().log_end_offset);
    log.purge_through(LogId {
        index: last.index + 5,
        ..last
    })
    .unwrap();
    assert!(log.check_segment(second).unwrap().is_none());
    assert_eq!(check.advance(u64::MAX).unwrap(), CheckProgress::Complete);
}

/// All reads of a log, by offset and by Raft index.
fn read_everything(log: &Log) -> Vec<(Offset, Vec<u8>)> {
    let state = log.state();
    let by_offset = (0..state.log_end_offset.0).map(|offset| {
        let read = log.read(Offset(offset), 1, true, Offset::MAX).unwrap();
        (read.first_offset, read.slices.concat())
    });
    let by_index = (0..state.next_index.0).map(LogIndex).map(|index| {
        let (meta, frame) = log.frames(index, index + 1, 1).unwrap().remove(0);
        assert_eq!(meta.id.index, index);
        (meta.base_offset, frame.payload.to_vec())
    });
    by_offset.chain(by_index).collect()
}

#[test]
fn a_corrupt_index_does_not_affect_reads() {
    let mut random = Random::new(26);
    let mut config = small_segments();
    config.index_interval_bytes = 1;
    for _ in 0..40 {
        let harness = StorageHarness::new(1);
        let log = harness.log(&config);
        (0..60).for_each(|n| _ = accepted(append(&log, batch(1 + n % 3, 60, NOW))));
        commit(&harness, &log);
        let harness = harness.restart(vec![log]);
        let log = harness.log(&config);
        let whole = read_everything(&log);
        let indexes = harness
            .files()
            .into_iter()
            .filter(|it| it.ends_with("index"));
        let indexes: Vec<String> = indexes.filter(|it| !it.ends_with("timeindex")).collect();
        for _ in 0..1 + random.below(3) {
            let path = harness.path(&indexes[random.below(indexes.len() as u64) as usize]);
            let head = if path.extension().is_some_and(|it| it == "raftindex") {
                HEAD_BYTES
            } else {
                0
            };
            let len = harness.disk.contents(&path).unwrap().len() as u64;
            if len > head {
                let byte = head + random.below(len - head);
                if random.chance(1, 4) {
                    harness.disk.lose_sector(&path, byte).unwrap()
                } else {
                    harness
                        .disk
                        .flip_bit(&path, byte, random.below(8) as u32)
                        .unwrap()
                }
            }
        }
        assert!(read_everything(&log) == whole);
    }
}
