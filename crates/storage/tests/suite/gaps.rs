//! Reads of frames by Raft index, in a log with long gaps.

use ottla_protocol::Offset;
use ottla_storage::{Log, LogConfig, LogIndex, RaftOnly};

use crate::support::*;

const GAP: u64 = 1_000_000;

/// A blank frame, and then gaps that are each followed by a batch.
fn append_gaps(log: &Log, count: usize) {
    log.append_raft_only(next_id(log, 1), &RaftOnly::Blank);
    for _ in 0..count {
        let start = log.state().log_end_offset;
        let offsets = start..Offset(start.0 + GAP as i64);
        log.append_gap(next_id(log, 1), GAP as u32, offsets, NOW)
            .unwrap();
        accepted(append(log, batch(1, 100, NOW)));
    }
}

/// The first index and the number of indexes of each frame.
fn read(log: &Log, start: u64, end: u64, max_count: usize) -> Vec<(u64, u64)> {
    let frames = log.frames_with_whole_gaps(LogIndex(start), LogIndex(end), 1 << 20, max_count);
    let frames = frames.unwrap().into_iter();
    frames
        .map(|(meta, frame)| (meta.id.index.0, frame.index_count().into()))
        .collect()
}

#[test]
fn a_read_is_limited_by_frames_and_does_not_clip_the_end_of_a_gap() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig::default());
    append_gaps(&log, 5);
    // First from memory, and then from the file.
    for _ in 0..2 {
        assert_eq!(read(&log, 0, u64::MAX, 3), [(0, 1), (1, GAP), (GAP + 1, 1)]);
        assert_eq!(read(&log, 11, 19, 3), [(11, GAP - 10)]);
        let clipped = log.frames(LogIndex(11), LogIndex(19), 1 << 20).unwrap();
        assert_eq!(clipped[0].1.index_count(), 8);
        commit(&harness, &log);
    }
}

#[test]
fn limited_reads_return_all_frames_of_several_segments_in_order() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    append_gaps(&log, 30);
    commit(&harness, &log);
    append_gaps(&log, 10);
    let end = log.state().next_index.0;
    let all = read(&log, 0, end, usize::MAX);
    assert_eq!(all.len(), 2 + 2 * 40);
    for max_count in [1, 7, 300] {
        let (mut found, mut next) = (Vec::new(), 0);
        while next < end {
            let frames = read(&log, next, end, max_count);
            assert!(frames.len() <= max_count);
            next = frames.last().map(|(index, count)| index + count).unwrap();
            found.extend(frames);
        }
        assert_eq!(found, all);
    }
}
