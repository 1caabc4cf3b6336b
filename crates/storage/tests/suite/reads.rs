//! Reads by offset and by timestamp compared with a list of batches, for random logs and requests.

use ottla_protocol::records::{Batch, BatchBuilder, Compression};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_storage::{FlushPolicy, Log, LogConfig, RaftOnly, ReadError};
use proptest::prelude::*;

use crate::support::*;

/// A step in the creation of a log.
#[derive(Debug, Clone)]
enum AppendStep {
    Batch {
        records: i32,
        bytes: usize,
        timestamp: i64,
        codec: i16,
    },
    Private,
}

fn append_step() -> impl Strategy<Value = AppendStep> {
    prop_oneof![
        6 => (1..5i32, 0..200usize, 0..100i64, 0..2i16).prop_map(|(records, bytes, timestamp, codec)| {
            AppendStep::Batch { records, bytes, timestamp: NOW + timestamp, codec }
        }),
        1 => Just(AppendStep::Private),
    ]
}

/// A log created from random steps; its expected batches, and the timestamps of all records.
struct Sample {
    harness: StorageHarness,
    log: Log,
    batches: Vec<Batch>,
    timestamps: Vec<i64>,
}

fn sample(steps: &[AppendStep], segment_bytes: u32, restart: bool, mapped: bool) -> Sample {
    let harness = StorageHarness::new(1);
    let disk = harness.disk.clone();
    drop(harness);
    disk.restart_process();
    let maps = if mapped { 100 } else { 0 };
    let open =
        |disk| StorageHarness::open_with(disk, |options| options.mapped_files_max = maps).unwrap();
    let mut harness = open(disk);
    let config = LogConfig {
        segment_bytes,
        flush: FlushPolicy::Async,
        ..small_segments()
    };
    let mut log = harness.log(&config);
    let mut batches = Vec::new();
    let mut timestamps = Vec::new();
    for append_step in steps {
        match append_step {
            AppendStep::Private => log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank),
            AppendStep::Batch {
                records,
                bytes,
                timestamp,
                codec,
            } => {
                let mut builder = BatchBuilder::new(Compression::from_id(*codec).unwrap());
                for n in 0..*records {
                    // the second record has a smaller timestamp than the first
                    let at = if n == 1 {
                        timestamp - 20
                    } else {
                        timestamp + i64::from(n)
                    };
                    builder.push(at, None, Some(&vec![7; *bytes]), &[]);
                    timestamps.push(at);
                }
                let mut batch = builder.build().unwrap();
                let placed = accepted(append(&log, batch.clone()));
                batch.header.base_offset = placed.base_offset;
                batch.header.partition_leader_epoch = LeaderEpoch(1);
                batches.push(batch);
            }
        }
    }
    commit(&harness, &log);
    if restart {
        log.close().unwrap();
        drop(log);
        harness.dir.close().unwrap();
        let disk = harness.disk.clone();
        drop(harness);
        harness = open(disk);
        log = harness.log(&config);
    }
    Sample {
        harness,
        log,
        batches,
        timestamps,
    }
}

impl Sample {
    /// What a read must give, but for the end of a segment.
    fn expected(&self, offset: i64, max_bytes: usize, min_one: bool, below: i64) -> Vec<&Batch> {
        let mut size = 0;
        let from = self
            .batches
            .iter()
            .skip_while(|b| b.header.next_offset() <= Offset(offset));
        let fits = |batch: &&Batch| {
            let first = size == 0;
            size += batch.size_bytes();
            batch.header.next_offset() <= Offset(below) && (size <= max_bytes || min_one && first)
        };
        if offset >= below {
            Vec::new()
        } else {
            from.take_while(fits).collect()
        }
    }
}

#[test]
fn large_reads_of_recent_batches_are_as_long_as_their_limits_allow() {
    let step = |n: usize| match n {
        0 | 90 | 400 => AppendStep::Private,
        n => AppendStep::Batch {
            records: 2,
            bytes: n * 37 % 300,
            timestamp: NOW,
            codec: 0,
        },
    };
    // More than the tail keeps.
    let steps: Vec<AppendStep> = (0..2_500).map(step).collect();
    let sample = sample(&steps, 1 << 30, false, true);
    for offset in (0..5_000).step_by(97) {
        for (max_bytes, below) in [
            (33_000, i64::MAX),
            (200_000, offset + 301),
            (usize::MAX, offset + 3),
            (usize::MAX, i64::MAX),
        ] {
            let read = sample
                .log
                .read_cached(Offset(offset), max_bytes, true, Offset(below))
                .unwrap();
            let expected = sample.expected(offset, max_bytes, true, below);
            let bytes: Vec<_> = expected.iter().map(|batch| batch.to_bytes()).collect();
            assert!(
                read.slices.concat() == bytes.concat(),
                "{offset} {max_bytes} {below}"
            );
            assert_eq!(
                read.next_offset,
                expected.last().unwrap().header.next_offset()
            );
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn a_read_returns_whole_batches_from_the_requested_offset_on(
        steps in proptest::collection::vec(append_step(), 1..60),
        segment_bytes in 300..5_000u32,
        restart in any::<bool>(),
        mapped in any::<bool>(),
        requests in proptest::collection::vec((0..200i64, 0..3_000usize, any::<bool>(), 0..200i64), 20),
    ) {
        let sample = sample(&steps, segment_bytes, restart, mapped);
        let end = sample.log.state().log_end_offset;
        for (offset, max_bytes, min_one, below) in requests {
            let read = match sample.log.read(Offset(offset), max_bytes, min_one, Offset(below)) {
                Ok(read) => read,
                Err(ReadError::OffsetOutOfRange { log_end_offset, .. }) => {
                    prop_assert!(offset > log_end_offset.0 && log_end_offset == end);
                    continue;
                }
                Err(other) => panic!("{other}"),
            };
            let expected = sample.expected(offset, max_bytes, min_one, below);
            let bytes: Vec<u8> = read.slices.concat();
            prop_assert_eq!(bytes.len(), read.size_bytes);
            let count = expected.iter().take_while(|b| b.header.next_offset() <= read.next_offset).count();
            let taken: Vec<u8> = expected[..count].iter().flat_map(|b| b.to_bytes()).collect();
            prop_assert!(bytes == taken, "other bytes at {offset}");
            // a read may end early only at the end of a segment, and is never empty
            prop_assert_eq!(count == 0, expected.is_empty());
            if let Some(first) = expected.first() {
                prop_assert_eq!(read.first_offset, first.header.base_offset);
            }
        }
        let all: Vec<u8> = sample.batches.iter().flat_map(|b| b.to_bytes()).collect();
        prop_assert!(read_all(&sample.log, 0, 700) == all);
        drop(sample.harness);
    }

    #[test]
    fn a_lookup_by_timestamp_returns_the_first_record_at_or_after_it(
        steps in proptest::collection::vec(append_step(), 1..60),
        segment_bytes in 300..5_000u32,
        restart in any::<bool>(),
        requests in proptest::collection::vec((-30..130i64, 0..200i64), 20),
        log_start in 0..30i64,
    ) {
        let sample = sample(&steps, segment_bytes, restart, true);
        sample.log.advance_log_start(Offset(log_start));
        let start = sample.log.state().log_start_offset;
        for (after, below) in requests {
            let timestamp = NOW + after;
            let records = || (0i64..).zip(&sample.timestamps).filter(|(offset, _)| *offset >= start.0);
            let first = records().find(|(_, at)| **at >= timestamp);
            // batches are skipped by their largest timestamp, so that the first record is exact
            let expected = first.filter(|(offset, _)| *offset < below).map(|(offset, at)| (offset, *at));
            let found = sample.log.offset_for_timestamp(timestamp, Offset(below)).unwrap();
            prop_assert_eq!(found.map(|f| (f.offset.0, f.timestamp)), expected);

            // the largest timestamp is that of whole batches below the limit
            let whole = |b: &&Batch| b.header.next_offset() <= Offset(below) && b.header.last_offset() >= start;
            let newest = sample.batches.iter().filter(whole).map(|b| b.header.max_timestamp).max();
            let found = sample.log.max_timestamp(Offset(below)).unwrap();
            prop_assert_eq!(found.map(|f| f.timestamp), newest);
            if let Some(found) = found {
                prop_assert_eq!(sample.timestamps[found.offset.0 as usize], found.timestamp);
            }
        }
    }
}

#[test]
fn unwritten_batches_can_be_read() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&LogConfig {
        segment_bytes: 1000,
        ..small_segments()
    });
    let mut end = Offset(0);
    for round in 0..8 {
        // Some rounds end in the middle of a segment, some begin a new one.
        let first = end;
        accepted(append(&log, batch(2, 70, NOW)));
        log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank);
        end = accepted(append(&log, batch(3, 50 + round, NOW))).next_offset;
        let unwritten = read_all(&log, 0, 300);
        let from_here = log.read(first, usize::MAX, true, end).unwrap();
        assert_eq!(
            (from_here.first_offset, from_here.next_offset),
            (first, end)
        );
        let some = log.read(first, 1, true, end).unwrap();
        assert_eq!(some.next_offset, first + 2);
        assert_eq!(log.read(first, 1, false, end).unwrap().size_bytes, 0);
        assert_eq!(log.read(first, 300, true, first + 1).unwrap().size_bytes, 0);
        commit(&harness, &log);
        assert_eq!(read_all(&log, 0, 300), unwritten);
    }
}

#[test]
fn the_offset_after_an_index_is_known_until_the_log_is_idle() {
    let harness = StorageHarness::new(1);
    let log = harness.log(&small_segments());
    let first = log.state().next_index;
    for records in [2, 3] {
        accepted(append(&log, batch(records, 10, NOW)));
    }
    log.append_raft_only(next_id(&log, 1), &RaftOnly::Blank);
    let offsets_after =
        || [1, 2, 3, 4].map(|entries| log.offset_after(first + entries).map(|offset| offset.0));
    assert_eq!(offsets_after(), [Some(2), Some(5), Some(5), None]);
    commit(&harness, &log);
    for _ in 0..3 {
        harness.dir.maintain().unwrap();
        harness.run_until_idle();
    }
    assert_eq!(offsets_after(), [None, None, Some(5), None]);
}
