//! Compares a compacted log with an identical one that is not compacted.
//!
//! A run appends random batches to both, compacts one of them from time to time, and compares:
//! readers of both logs get the same state, and all retained records are unchanged.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_platform::seed::Random;
use ottla_protocol::records::{
    Batch, BatchBuilder, Batches, CheckedBatch, Compression, EndTransactionMarker, ProducerStamp,
};
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};
use ottla_storage::{
    AppendOutcome, CheckedFrame, CleaningOptions, CleaningStats, EntryKind, Log, LogConfig, LogId,
    LogIndex, RaftOnly,
};

use crate::support::*;

mod faults;
mod lookups;

const HOUR: i64 = 3_600_000;
const KEYS: u64 = 12;
const TRANSACTIONAL: std::ops::Range<i64> = 10..13;

fn config() -> LogConfig {
    LogConfig {
        compact: true,
        segment_bytes: 900,
        delete_retention_ms: HOUR,
        min_cleanable_dirty_ratio: 0.01,
        ..small_segments()
    }
}

/// A record as read with `read_committed`.
#[derive(Debug, Clone, PartialEq, Eq)]
struct VisibleRecord {
    key: Vec<u8>,
    value: Option<Vec<u8>>,
    timestamp: i64,
}

/// Both logs, and the state of their producers.
struct CompactionRun {
    harness: StorageHarness,
    /// The compacted log and the other one.
    logs: [Log; 2],
    random: Random,
    term: i32,
    now_ms: i64,
    sequences: BTreeMap<i64, i32>,
    open: BTreeMap<i64, bool>,
}

impl CompactionRun {
    fn new(seed: u64) -> CompactionRun {
        let harness = StorageHarness::new(seed);
        let plain = LogConfig {
            compact: false,
            ..config()
        };
        let logs = [
            harness.open_log(0, &config()).unwrap().0,
            harness.open_log(1, &plain).unwrap().0,
        ];
        CompactionRun {
            harness,
            logs,
            random: Random::new(seed),
            term: 1,
            now_ms: NOW,
            sequences: BTreeMap::new(),
            open: BTreeMap::new(),
        }
    }

    fn step(&mut self) {
        self.now_ms += self.random.below(60_000) as i64;
        self.harness.clock.advance(Duration::from_millis(30));
        match self.random.below(100) {
            0..40 => self.write(None),
            40..55 => self.write(Some(self.random_of(0..3))),
            55..85 => self.write(Some(self.random_of(TRANSACTIONAL))),
            85..93 => self.end(),
            93..96 => self.write_out_of_order(),
            _ => self.open_term(),
        }
    }

    fn random_of(&self, range: std::ops::Range<i64>) -> i64 {
        let mut random = self.random.clone();
        range.start + random.below((range.end - range.start) as u64) as i64
    }

    fn id(&self) -> LogId {
        next_id(&self.logs[0], self.term)
    }

    fn open_term(&mut self) {
        self.term += 1;
        let id = self.id();
        self.logs
            .iter()
            .for_each(|log| log.append_raft_only(id, &RaftOnly::Blank));
    }

    fn append(&mut self, batch: &Batch) -> AppendOutcome {
        let id = self.id();
        let [first, second] = self.logs.each_ref().map(|log| {
            log.append_leader(id, CheckedBatch::trusted(batch.clone()), None, self.now_ms)
        });
        assert_eq!(first, second);
        first
    }

    fn write(&mut self, producer_id: Option<i64>) {
        let stamp = producer_id.map(|producer_id| ProducerStamp {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence: self.sequences.get(&producer_id).copied().unwrap_or(0),
            transactional: TRANSACTIONAL.contains(&producer_id),
        });
        let batch = self.batch(stamp);
        accepted(self.append(&batch));
        if let Some(stamp) = stamp {
            let next = stamp.base_sequence + batch.header.record_count;
            self.sequences.insert(stamp.producer_id, next);
            if stamp.transactional {
                self.open.insert(stamp.producer_id, true);
            }
        }
    }

    fn batch(&mut self, stamp: Option<ProducerStamp>) -> Batch {
        let codec = Compression::from_id(self.random.below(5) as i16).unwrap();
        let mut builder = BatchBuilder::new(codec);
        if let Some(stamp) = stamp {
            builder = builder.with_producer(stamp);
        }
        for _ in 0..=self.random.below(3) {
            let key = [b'k', self.random.below(KEYS) as u8];
            let value = self.random.next_u64().to_be_bytes();
            let is_tombstone = self.random.chance(1, 5);
            let timestamp = self.now_ms - self.random.below(1_000) as i64;
            let value = (!is_tombstone).then_some(&value[..]);
            builder.push(timestamp, Some(&key), value, &[("h", Some(b"x"))]);
        }
        builder.build().unwrap()
    }

    /// Appends a batch with a wrong sequence, which leaves a rejected entry.
    fn write_out_of_order(&mut self) {
        let producer_id = 0;
        let next = self.sequences.get(&producer_id).copied().unwrap_or(0);
        if next == 0 {
            return;
        }
        let stamp = ProducerStamp {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence: next + 7,
            transactional: false,
        };
        let batch = self.batch(Some(stamp));
        assert!(matches!(self.append(&batch), AppendOutcome::Rejected(_)));
    }

    fn end(&mut self) {
        let Some((&producer_id, _)) = self.open.first_key_value() else {
            return;
        };
        self.open.remove(&producer_id);
        let marker = EndTransactionMarker {
            commits: self.random.chance(1, 2),
            coordinator_epoch: LeaderEpoch(1),
        };
        let batch = marker.batch(producer_id, ProducerEpoch(0), self.now_ms);
        accepted(self.append(&batch));
    }

    fn commit(&self) {
        self.logs.iter().for_each(|log| commit(&self.harness, log));
    }

    /// A complete pass, in small steps.
    fn clean(&self, memory_bytes: usize, settled: i64) -> std::io::Result<Option<CleaningStats>> {
        clean(&self.logs[0], self.now_ms, memory_bytes, settled)
    }

    fn reopen(self, how: impl FnOnce(StorageHarness, Vec<Log>) -> StorageHarness) -> CompactionRun {
        let CompactionRun { harness, logs, .. } = self;
        let harness = how(harness, logs.into());
        let logs = [0, 1].map(|n| harness.open_log(n, &config()).unwrap().0);
        CompactionRun {
            harness,
            logs,
            ..self
        }
    }

    fn check(&self) {
        let [compacted, plain] = &self.logs;
        let (left, all) = (visible(compacted), visible(plain));
        for (offset, seen) in &left {
            assert_eq!(all.get(offset), Some(seen), "at {offset}");
        }
        assert_eq!(state(&left), state(&all));
        let (left, all) = (compacted.state(), plain.state());
        assert_eq!(left.last, all.last);
        assert_eq!(left.log_end_offset, all.log_end_offset);
        assert_eq!(compacted.producers(), plain.producers());
        assert_eq!(compacted.terms(), plain.terms());
        let end = all.log_end_offset;
        let stable = |log: &Log| log.last_stable_offset(end);
        assert_eq!(stable(compacted), stable(plain));
        for epoch in 0..=self.term {
            assert_eq!(
                compacted.epoch_end(LeaderEpoch(epoch)),
                plain.epoch_end(LeaderEpoch(epoch))
            );
        }
        self.check_entries();
        self.check_indexes();
        self.check_reads(end.0);
    }

    /// Checks that all indexes are correct: the disk is full, so that repairing one would fail.
    fn check_indexes(&self) {
        self.harness
            .disk
            .set_faults(|faults| faults.capacity_bytes = Some(1));
        self.logs
            .iter()
            .for_each(crate::small_files::check_all_segments);
        self.harness
            .disk
            .set_faults(|faults| faults.capacity_bytes = None);
    }

    /// Each Raft index is covered exactly once, in its original term.
    fn check_entries(&self) {
        let [compacted, plain] = &self.logs;
        let next_index = plain.state().next_index.0;
        let terms: Vec<i32> = terms(plain, 0..next_index);
        assert_eq!(self::terms(compacted, 0..next_index), terms);
        for from in (0..next_index).step_by(7) {
            let to = (from + 5).min(next_index);
            let expected = &terms[from as usize..to as usize];
            assert_eq!(self::terms(compacted, from..to), expected);
            assert_eq!(
                compacted.entry(LogIndex(from)).map(|meta| meta.id.index),
                Some(LogIndex(from))
            );
        }
    }

    /// Reads from any offset return all retained batches from there on, even if the batch at the
    /// offset was removed.
    fn check_reads(&self, end: i64) {
        let log = &self.logs[0];
        let bytes = |from| read_all(log, from, 1 << 20);
        let whole = bytes(0);
        for from in (0..=end).step_by(3) {
            let batches = Batches(whole.clone().into());
            let kept = batches
                .map(Result::unwrap)
                .filter(|it| it.header.next_offset() > Offset(from));
            let expected: Vec<u8> = kept.flat_map(|batch| batch.to_bytes()).collect();
            assert_eq!(bytes(from), expected, "from {from}");
        }
    }
}

fn clean(
    log: &Log,
    now_ms: i64,
    memory_bytes: usize,
    settled: i64,
) -> std::io::Result<Option<CleaningStats>> {
    let stable_end = log.last_stable_offset(log.state().log_end_offset);
    let Some(need) = log.compaction_need(now_ms, stable_end)? else {
        return Ok(None);
    };
    let options = CleaningOptions {
        now_ms,
        memory_bytes,
        load_factor: 0.9,
        record_bytes_max: 1 << 20,
        deletable_below: Offset(settled),
    };
    let mut cleaning = log.start_cleaning(need, options)?;
    while cleaning.advance(300)?.is_some() {}
    Ok(Some(cleaning.cleaned()))
}

fn terms(log: &Log, range: std::ops::Range<u64>) -> Vec<i32> {
    let range = LogIndex(range.start)..LogIndex(range.end);
    let entries = log.entries(range).unwrap().into_iter();
    let each = entries.flat_map(|meta| vec![meta.id.term.0; meta.index_count as usize]);
    each.collect()
}

/// All records that are read with `read_committed`, by offset.
fn visible(log: &Log) -> BTreeMap<i64, VisibleRecord> {
    let end = log.last_stable_offset(log.state().log_end_offset);
    let bytes = read_below(log, end.0);
    let mut aborted = log.aborted_transactions(Offset(0), end).unwrap();
    aborted.sort_by_key(|it| it.first_offset);
    let (mut dropped, mut seen) = (Vec::new(), BTreeMap::new());
    for batch in Batches(bytes.into()) {
        let batch = batch.unwrap();
        batch.verify_crc().unwrap();
        let header = batch.header;
        while let Some(next) = aborted.first()
            && next.first_offset <= header.last_offset()
        {
            dropped.push(aborted.remove(0).producer_id);
        }
        if header.attributes.is_control() {
            if EndTransactionMarker::read(&batch).is_some_and(|marker| !marker.commits) {
                dropped.retain(|producer_id| *producer_id != header.producer_id);
            }
            continue;
        }
        if header.attributes.is_transactional() && dropped.contains(&header.producer_id) {
            continue;
        }
        for record in batch.records(1 << 20).unwrap() {
            let record = record.unwrap();
            let record_seen = VisibleRecord {
                key: record.key.unwrap().to_vec(),
                value: record.value.map(|value| value.to_vec()),
                timestamp: record.timestamp,
            };
            seen.insert(record.offset.0, record_seen);
        }
    }
    seen
}

fn read_below(log: &Log, end: i64) -> Vec<u8> {
    let (mut bytes, mut offset) = (Vec::new(), 0);
    loop {
        let slices = log
            .read(Offset(offset), 1 << 20, true, Offset(end))
            .unwrap();
        if slices.next_offset == Offset(offset) {
            return bytes;
        }
        bytes.extend(slices.slices.concat());
        offset = slices.next_offset.0;
    }
}

/// The resulting state: key → value.
fn state(seen: &BTreeMap<i64, VisibleRecord>) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let mut state = BTreeMap::new();
    for seen in seen.values() {
        match &seen.value {
            Some(value) => _ = state.insert(seen.key.clone(), value.clone()),
            None => _ = state.remove(&seen.key),
        }
    }
    state
}

/// Replicates a log to another one.
fn follow(from: &Log, to: &Log) {
    let end = from.state().next_index;
    loop {
        let next = to.state().next_index;
        if next == end {
            return;
        }
        for (meta, frame) in from.frames(next, end, 500).unwrap() {
            if meta.kind == EntryKind::RaftOnly(RaftOnly::Gap) {
                let offsets = meta.base_offset..meta.next_offset;
                to.append_gap(meta.id, meta.index_count, offsets, NOW)
                    .unwrap();
            } else {
                let frame = CheckedFrame::check(meta.id.index, frame).unwrap();
                to.append_follower(frame, NOW).unwrap();
            }
        }
    }
}

#[test]
fn a_compacted_log_results_in_the_same_state() {
    for seed in 0..8 {
        let mut run = CompactionRun::new(seed);
        let mut saved = 0;
        for round in 0..6 {
            (0..50).for_each(|_| run.step());
            run.commit();
            let room = if round % 2 == 0 { 1 << 20 } else { 150 };
            let settled = if round % 3 == 0 { 0 } else { i64::MAX };
            if let Some(cleaned) = run.clean(room, settled).unwrap() {
                assert!(cleaned.cleaned_to > Offset(0));
                saved += cleaned.read_bytes as i64 - cleaned.written_bytes as i64;
            }
            run.check();
            run.now_ms += HOUR / 3;
            run = match round % 3 {
                0 => run.reopen(StorageHarness::restart),
                1 => run.reopen(|harness, logs| {
                    drop(logs);
                    harness.after_kill()
                }),
                _ => run.reopen(|harness, logs| {
                    drop(logs);
                    harness.after_power_cut()
                }),
            };
            run.check();
        }
        assert!(saved > 0, "seed {seed}: nothing was saved");
    }
}

#[test]
fn a_follower_of_a_compacted_log_has_the_same_state() {
    for seed in 100..103 {
        let mut run = CompactionRun::new(seed);
        let follower = run.harness.open_log(2, &config()).unwrap().0;
        for _ in 0..4 {
            (0..60).for_each(|_| run.step());
            run.commit();
            run.clean(1 << 20, 0).unwrap();
            follow(&run.logs[0], &follower);
            commit(&run.harness, &follower);
            let all = visible(&run.logs[1]);
            let left = visible(&follower);
            assert_eq!(state(&left), state(&all));
            assert_eq!(follower.state().last, run.logs[1].state().last);
            // its own compaction handles gaps as well
            clean(&follower, run.now_ms, 1 << 20, 0).unwrap();
            assert_eq!(state(&visible(&follower)), state(&all));
        }
        let behind = run.harness.open_log(3, &config()).unwrap().0;
        follow(&follower, &behind);
        commit(&run.harness, &behind);
        assert_eq!(visible(&behind), visible(&follower));
    }
}
