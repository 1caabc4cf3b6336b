//! Power failures at every operation: acknowledged frames survive, and the log matches a model of
//! its frames.
//!
//! A run carries out random steps against a log and its model. The same run is repeated with a
//! power failure at operation 1, 2, 3 …; after each failure the log is opened, compared and used
//! again, with another failure some operations later.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ottla_platform::seed::Random;
use ottla_protocol::records::{CheckedBatch, ProducerStamp, Record};
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};
use ottla_storage::{
    AppendInfo, AppendOutcome, BATCHES_KEPT, EntryKind, EntryMeta, FlushPolicy, Frame, Log,
    LogConfig, LogId, LogIndex, RaftOnly, SegmentSnapshot, WalOptions,
};

use crate::support::*;

const FIRST_SEED_WITH_WAL: u64 = 5_000;

/// The expected content of a log.
#[derive(Default)]
struct LogModel {
    /// All frames that were appended and not truncated, including purged ones.
    frames: Vec<(EntryMeta, Frame)>,
    /// Raft index of the first of them.
    base: LogIndex,
    /// Raft index of the first one that must exist.
    start: LogIndex,
    /// Frames below this index were acknowledged.
    acknowledged: LogIndex,
    log_start: i64,
    /// The log may have been replaced by this snapshot instead, because a reset had begun.
    instead: Option<SegmentSnapshot>,
    /// The acknowledged vote, and those saved since.
    votes: Vec<Option<Bytes>>,
    /// Next sequence of each producer.
    sequences: BTreeMap<i64, i32>,
}

/// Submissions whose callback was not called yet.
#[derive(Default)]
struct PendingSubmissions {
    submitted: Vec<(LogIndex, SubmissionResult)>,
    votes: Vec<(Bytes, SubmissionResult)>,
}

struct CrashRun {
    harness: StorageHarness,
    log: Log,
    model: LogModel,
    pending: PendingSubmissions,
    random: Random,
    term: i32,
    config: LogConfig,
}

fn config(flush: FlushPolicy) -> LogConfig {
    LogConfig {
        flush,
        flush_messages: 20,
        segment_bytes: 900,
        ..small_segments()
    }
}

impl CrashRun {
    fn step(&mut self) -> std::io::Result<()> {
        // so that the durable index is written to the journal from time to time and not everything
        // is scanned
        self.harness.clock.advance(Duration::from_millis(30));
        match self.random.below(100) {
            0..50 => self.append_batch(),
            50..56 => self.append_private(),
            56..70 => self.submit(),
            70..78 => _ = self.harness.dir.run_pending(),
            78..82 => self.vote(),
            82..87 => self.truncate()?,
            87..91 => self.delete_records(),
            91..95 => self.purge()?,
            95..96 => self.reset()?,
            96..98 => self.harness.dir.maintain()?,
            _ => self.term += 1,
        }
        self.check_callbacks();
        Ok(())
    }

    /// Id of the next frame; appends the blank frame of its term if needed.
    fn id(&mut self) -> LogId {
        let id = next_id(&self.log, self.term);
        if self
            .log
            .state()
            .last
            .is_none_or(|last| last.term == id.term)
        {
            return id;
        }
        self.log.append_raft_only(id, &RaftOnly::Blank);
        self.add_to_model(id);
        next_id(&self.log, self.term)
    }

    fn append_batch(&mut self) {
        let producer_id = self.random.below(3) as i64;
        let records = 1 + self.random.below(3) as i32;
        let bytes = self.random.below(120) as usize;
        let next = self.model.sequences.get(&producer_id).copied().unwrap_or(0);
        // sometimes a wrong sequence, which leaves a rejected entry
        let base_sequence = if self.random.chance(1, 20) {
            next + 7
        } else {
            next
        };
        let stamp = ProducerStamp {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence,
            transactional: false,
        };
        let batch = build(records, bytes, NOW + base_sequence as i64, Some(stamp));
        let id = self.id();
        let outcome = self
            .log
            .append_leader(id, CheckedBatch::trusted(batch), None, NOW);
        match outcome {
            AppendOutcome::Appended(_) => {
                let next = base_sequence + records;
                self.model.sequences.insert(producer_id, next);
            }
            AppendOutcome::Rejected(why) => assert_ne!(base_sequence, next, "{why}"),
            AppendOutcome::Duplicate(_) => panic!("nothing was sent twice"),
        }
        self.add_to_model(id);
    }

    fn append_private(&mut self) {
        let id = self.id();
        let members = Bytes::from(id.index.0.to_be_bytes().to_vec());
        let private = match self.random.below(3) {
            0 => RaftOnly::Blank,
            1 => RaftOnly::Membership(members),
            _ => RaftOnly::LogStart { offset: Offset(0) },
        };
        self.log.append_raft_only(id, &private);
        self.add_to_model(id);
    }

    fn add_to_model(&mut self, id: LogId) {
        let mut frames = self.log.frames(id.index, id.index + 1, 1).unwrap();
        self.model.frames.append(&mut frames);
    }

    fn submit(&mut self) {
        let answer = SubmissionResult::default();
        let end = self.log.state().next_index;
        self.log.submit(answer.callback());
        self.pending.submitted.push((end, answer));
    }

    fn vote(&mut self) {
        let answer = SubmissionResult::default();
        let vote = Bytes::from(self.random.next_u64().to_be_bytes().to_vec());
        self.model.votes.push(Some(vote.clone()));
        self.log.save_vote(vote.clone(), answer.callback());
        self.pending.votes.push((vote, answer));
    }

    fn truncate(&mut self) -> std::io::Result<()> {
        // committed frames, and so the log start, are never truncated
        let committed =
            |(meta, _): &&(EntryMeta, Frame)| meta.next_offset <= Offset(self.model.log_start);
        let committed = self.model.frames.iter().take_while(committed).count() as u64;
        let first = self.model.start.max(self.model.base + committed);
        let end = self.log.state().next_index;
        let cut = end - self.random.below(30).min(end.0.saturating_sub(first.0));
        self.stop_expecting_from(cut);
        self.log.truncate_after(cut.previous())?;
        self.model.truncate(cut);
        self.resequence();
        Ok(())
    }

    /// Frames from this index on are no longer expected, acknowledged or not.
    fn stop_expecting_from(&mut self, index: LogIndex) {
        self.model.acknowledged = self.model.acknowledged.min(index);
        for (end, _) in &mut self.pending.submitted {
            *end = (*end).min(index);
        }
    }

    fn resequence(&mut self) {
        self.model.sequences.clear();
        for (_, frame) in &self.model.frames {
            let header = &frame.header;
            if header.has_producer() {
                let next = header.base_sequence + header.record_count;
                self.model.sequences.insert(header.producer_id, next);
            }
        }
    }

    fn delete_records(&mut self) {
        let end = self.log.state().log_end_offset;
        let offset = self.model.log_start + self.random.below(20) as i64;
        let offset = offset.min(end.0);
        self.log.advance_log_start(Offset(offset));
        self.model.log_start = self.model.log_start.max(offset);
        if let Some(last) = self.log.state().last {
            self.log.save_committed(last);
        }
    }

    fn purge(&mut self) -> std::io::Result<()> {
        let Some(snapshot) = self.log.snapshot_for_purge(self.model.acknowledged)? else {
            return Ok(());
        };
        let last = snapshot.last.unwrap();
        if last.index + 1 > self.model.start {
            self.model.start = last.index + 1;
            self.log.purge_through(last)?;
        }
        Ok(())
    }

    fn reset(&mut self) -> std::io::Result<()> {
        let state = self.log.state();
        // a snapshot may begin before frames that the leader does not have
        let back = self
            .random
            .below(10)
            .min(state.next_index - self.model.start);
        let index = state.next_index - back + self.random.below(20);
        let snapshot = SegmentSnapshot {
            last: Some(LogId {
                term: LeaderEpoch(self.term),
                index,
            }),
            next_offset: state.log_end_offset + self.random.below(50) as i64,
            terms: vec![LogId {
                term: LeaderEpoch(self.term),
                index,
            }],
            membership: Some((
                LogId {
                    term: LeaderEpoch(1),
                    index: LogIndex(0),
                },
                Bytes::from_static(b"reset"),
            )),
            ..SegmentSnapshot::default()
        };
        self.stop_expecting_from(LogIndex(0));
        self.model.instead = Some(snapshot.clone());
        self.log.reset_to(&snapshot)?;
        self.model.become_empty(&snapshot);
        self.resequence();
        Ok(())
    }

    fn check_callbacks(&mut self) {
        for (end, answer) in &self.pending.submitted {
            if answer.is_ok() && self.config.flush == FlushPolicy::Fsync {
                let end = (*end).min(self.model.end());
                self.model.acknowledged = self.model.acknowledged.max(end);
            }
        }
        self.pending
            .submitted
            .retain(|(_, answer)| answer.get().is_none());
        for (vote, answer) in &self.pending.votes {
            if answer.is_ok() {
                let at = self
                    .model
                    .votes
                    .iter()
                    .position(|known| known.as_ref() == Some(vote));
                self.model.votes.drain(..at.unwrap());
            }
        }
        self.pending
            .votes
            .retain(|(_, answer)| answer.get().is_none());
    }

    /// After a power failure: opens the log and compares it. Returns false if the power failed
    /// again meanwhile.
    fn recover(&mut self, cut_after: Option<u64>) -> bool {
        let disk = self.harness.disk.clone();
        disk.power_on();
        if let Some(operations) = cut_after {
            disk.cut_power_in(operations);
        }
        let opened =
            StorageHarness::open_with_wal(disk.clone(), self.harness.wal).and_then(|harness| {
                let opened = harness.open_log(0, &self.config);
                let (log, _) = opened.map_err(std::io::Error::other)?;
                Ok((harness, log))
            });
        let (harness, log) = match opened {
            Ok(opened) => opened,
            Err(_) if disk.is_off() => return false,
            Err(error) => panic!("cannot be opened: {error}"),
        };
        (self.harness, self.log) = (harness, log);
        self.pending = PendingSubmissions::default();
        if !self.compare() {
            return false;
        }
        self.resequence();
        true
    }

    /// Compares the log with the model, and updates the model where a crash allows several results.
    fn compare(&mut self) -> bool {
        let state = self.log.state();
        let model = &mut self.model;
        if let Some(snapshot) = model.instead.take()
            && state.purged == snapshot.last
        {
            model.become_empty(&snapshot);
        }
        let first = state.purged.map_or(LogIndex(0), |purged| purged.index + 1);
        assert!(
            first <= model.start,
            "{first} is purged, {} is not",
            model.start
        );
        assert!(
            state.next_index >= model.acknowledged,
            "acknowledged frames are gone"
        );
        assert!(
            state.next_index <= model.end(),
            "frames that were never appended"
        );
        let Ok(frames) = self.log.frames_or_none(first, state.next_index) else {
            return false;
        };
        model.truncate(state.next_index);
        let known = &model.frames[(first - model.base) as usize..];
        assert!(
            frames == known,
            "other frames: {frames:?} instead of {known:?}"
        );
        let mut next_offset = None;
        for (meta, frame) in &frames {
            assert_eq!(
                meta.base_offset,
                next_offset.unwrap_or(meta.base_offset),
                "a gap"
            );
            frame.verify_crc().unwrap();
            next_offset = Some(meta.next_offset);
        }
        assert!(state.log_start_offset <= Offset(model.log_start));
        let vote = self.log.read_vote();
        assert!(
            model.votes.contains(&vote),
            "{vote:?} is not among {:?}",
            model.votes
        );
        model.votes = vec![vote];
        self.log.advance_log_start(Offset(model.log_start));
        self.compare_producers();
        self.compare_reads();
        self.compare_searches(first);
        true
    }

    fn compare_producers(&self) {
        let mut newest: BTreeMap<i64, Vec<(&Frame, AppendInfo)>> = BTreeMap::new();
        for (meta, frame) in &self.model.frames {
            if frame.header.has_producer() {
                let placed = AppendInfo {
                    base_offset: meta.base_offset,
                    next_offset: meta.next_offset,
                    log_append_time_ms: frame.header.max_timestamp,
                };
                newest
                    .entry(frame.header.producer_id)
                    .or_default()
                    .push((frame, placed));
            }
        }
        for batches in newest.values() {
            for (back, (frame, placed)) in batches.iter().rev().enumerate() {
                let expected = (back < BATCHES_KEPT).then_some(*placed);
                assert_eq!(
                    self.log.find_duplicate(&frame.header),
                    expected,
                    "{back} back"
                );
            }
        }
    }

    /// Each frame is found by its index, and each batch by its last offset.
    fn compare_searches(&self, first: LogIndex) {
        let start = self.log.state().log_start_offset;
        for (meta, frame) in &self.model.frames[(first - self.model.base) as usize..] {
            let found = self
                .log
                .frames(meta.id.index, meta.id.index + 1, 1)
                .unwrap();
            assert!(
                found == [(meta.clone(), frame.clone())],
                "not found: {meta:?}"
            );
            let last_offset = meta.next_offset - 1;
            if last_offset >= start && meta.next_offset > meta.base_offset {
                let read = self.log.read(last_offset, 1, true, Offset::MAX).unwrap();
                assert_eq!(read.first_offset, meta.base_offset, "{meta:?}");
            }
        }
        let below = self.log.state().log_end_offset;
        let late = self.log.offset_for_timestamp(NOW + 3, below).unwrap();
        let found = late.map(|late| late.offset);
        assert_eq!(found, self.first_at(NOW + 3, start));
    }

    fn first_at(&self, timestamp: i64, from: Offset) -> Option<Offset> {
        let frames = self.model.frames.iter().map(|(_, frame)| frame.clone());
        let batches = frames.map(ottla_protocol::records::Batch::from);
        let records = batches.filter(|batch| batch.header.record_count > 0);
        let mut records = records.flat_map(|batch| batch.records(1 << 20).unwrap());
        let wanted = |record: &Record| record.timestamp >= timestamp && record.offset >= from;
        records.find_map(|record| record.ok().filter(wanted).map(|record| record.offset))
    }

    fn compare_reads(&self) {
        let start = self.log.state().log_start_offset;
        let wanted = self.model.frames.iter().filter(|(meta, _)| {
            !matches!(meta.kind, EntryKind::RaftOnly(_)) && meta.next_offset > start
        });
        let expected: Vec<u8> = wanted
            .flat_map(|(_, frame)| ottla_protocol::records::Batch::from(frame.clone()).to_bytes())
            .collect();
        let read = read_all(&self.log, start.0, 500);
        assert_eq!(read, expected, "reads differ from the model");
    }
}

trait FramesOrNone {
    fn frames_or_none(
        &self,
        start: LogIndex,
        end: LogIndex,
    ) -> std::io::Result<Vec<(EntryMeta, Frame)>>;
}

impl FramesOrNone for Log {
    fn frames_or_none(
        &self,
        start: LogIndex,
        end: LogIndex,
    ) -> std::io::Result<Vec<(EntryMeta, Frame)>> {
        if start == end {
            return Ok(Vec::new());
        }
        self.frames(start, end, usize::MAX)
    }
}

impl LogModel {
    fn end(&self) -> LogIndex {
        self.base + self.frames.len() as u64
    }

    fn truncate(&mut self, end: LogIndex) {
        self.frames.truncate((end - self.base) as usize);
        self.acknowledged = self.acknowledged.min(end);
    }

    fn become_empty(&mut self, snapshot: &SegmentSnapshot) {
        self.frames.clear();
        self.base = snapshot.next_index();
        self.start = self.base;
        self.acknowledged = self.start;
        self.log_start = snapshot.next_offset.0;
        self.instead = None;
    }
}

/// Runs `steps` steps with a power failure at operation `cut_at`, and another one during recovery.
/// Returns the number of operations. The same seed results in the same steps.
fn run(seed: u64, steps: usize, flush: FlushPolicy, cut_at: Option<u64>) -> u64 {
    let disk = StorageHarness::new(seed).disk;
    disk.set_faults(|faults| faults.file_system_sync = seed.is_multiple_of(2));
    let wal = WalOptions {
        bytes: if seed >= FIRST_SEED_WITH_WAL {
            32 << 10
        } else {
            0
        },
        start_after_syncs: 1,
    };
    let harness = StorageHarness::open_with_wal(disk, wal).unwrap();
    let before = harness.disk.operations();
    let mut config = config(flush);
    // Appends to a new segment do not use the WAL.
    config.segment_bytes *= if wal.bytes > 0 { 5 } else { 1 };
    let log = harness.log(&config);
    if let Some(operation) = cut_at {
        harness.disk.cut_power_in(operation);
    }
    let mut run = CrashRun {
        harness,
        log,
        model: LogModel {
            votes: vec![None],
            ..LogModel::default()
        },
        pending: PendingSubmissions::default(),
        random: Random::new(seed ^ 0xabcd),
        term: 1,
        config,
    };
    for _ in 0..steps {
        let result = run.step();
        if run.harness.disk.is_off() {
            run.check_callbacks();
            // once during recovery, then recover completely
            let again = run.random.below(30) + 1;
            if !run.recover(Some(again)) || run.harness.disk.is_off() {
                assert!(run.recover(None));
            }
            run.harness
                .disk
                .set_faults(|faults| faults.power_cut_at = None);
        } else {
            result.unwrap();
        }
    }
    assert!(run.harness.failures.lock().is_empty());
    // and a final crash at the end
    run.harness.run_until_idle();
    run.check_callbacks();
    assert!(run.recover(None));
    run.harness.disk.operations() - before
}

fn cut_everywhere(seeds: std::ops::Range<u64>, steps: usize, flush: FlushPolicy) {
    for seed in seeds {
        let operations = run(seed, steps, flush, None);
        for cut_at in 1..=operations {
            let outcome = std::panic::catch_unwind(|| run(seed, steps, flush, Some(cut_at)));
            assert!(
                outcome.is_ok(),
                "seed {seed}, power cut at operation {cut_at}"
            );
        }
    }
}

#[test]
fn no_acknowledged_frame_is_lost_by_a_power_failure_at_any_operation() {
    cut_everywhere(0..4, 100, FlushPolicy::Fsync);
}

#[test]
fn the_same_holds_with_a_write_ahead_log() {
    cut_everywhere(
        FIRST_SEED_WITH_WAL..FIRST_SEED_WITH_WAL + 4,
        150,
        FlushPolicy::Fsync,
    );
}

#[test]
fn asynchronous_flush_may_lose_the_newest_frames_but_never_a_vote() {
    cut_everywhere(100..102, 100, FlushPolicy::Async);
}

#[test]
fn long_runs_survive_a_power_failure_at_a_random_operation() {
    for seed in (1_000..1_060).chain(6_000..6_200) {
        let operations = run(seed, 400, FlushPolicy::Fsync, None);
        let cut_at = Random::new(seed).below(operations) + 1;
        run(seed, 400, FlushPolicy::Fsync, Some(cut_at));
    }
}
