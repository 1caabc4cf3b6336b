//! A share partition on a made-up log, with a store that merges what it saves as the coordinator does.

mod deliveries;
mod extensions;
mod random_runs;

use std::ops::Range;

use ottla_protocol::Offset;
use ottla_statemachine::Timestamp;

use super::*;
use crate::batches::{FailureKind, StateBatches};

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

const SETTINGS: ShareSettings = ShareSettings {
    lock_ms: 1_000,
    allows_renewal: true,
    delivery_limit: 5,
    locks_max: 2_000,
    waiting_max: 10_000,
    backoff_ms: 0,
    backoff_max_ms: 60_000,
    is_ordered_by_key: false,
    breaker_percent: 0,
    breaker_open_ms: 5_000,
    has_dead_letters: false,
    #[cfg(ottla_sim)]
    ignores_holders: false,
};

struct QueueHarness {
    partition: SharePartition,
    log: Vec<LogBatch>,
    now: Timestamp,
    saved_start: Offset,
    saved: StateBatches,
}

impl QueueHarness {
    fn new(settings: ShareSettings) -> Self {
        let now = Timestamp(1_000_000);
        Self {
            partition: SharePartition::load(Offset::ZERO, &[], settings, now),
            log: Vec::new(),
            now,
            saved_start: Offset::ZERO,
            saved: StateBatches::default(),
        }
    }

    /// With one batch of records without keys.
    fn with_records(settings: ShareSettings, count: usize) -> Self {
        let mut harness = Self::new(settings);
        harness.append(&"-".repeat(count));
        harness
    }

    fn log_end(&self) -> Offset {
        self.log.last().map_or(Offset::ZERO, |it| it.offsets.end)
    }

    /// Appends a batch with a record for each letter, which is its key; `-` has none.
    fn append(&mut self, keys: &str) {
        let first = self.log_end();
        let key = |letter| (letter != b'-').then_some(KeyHash(u64::from(letter)));
        let records = keys.bytes().enumerate();
        self.log.push(LogBatch {
            offsets: first..first.plus(keys.len()),
            is_skipped: false,
            keys: records.map(|(at, it)| (first.plus(at), key(it))).collect(),
        });
    }

    fn acquire(&mut self, member: &str, wanted: i64, mode: AcquireMode) -> Vec<(Range<i64>, i16)> {
        let mut acquisition = Acquisition::new(LockHolder::new(member, member), mode);
        acquisition.begin_pass(wanted);
        while let Some(from) = self.partition.next_read(&mut acquisition, self.log_end()) {
            // A read returns two batches at most.
            for batch in self.log.iter().filter(|it| it.offsets.end > from).take(2) {
                if self
                    .partition
                    .offer(&mut acquisition, batch, self.now)
                    .is_none()
                {
                    break;
                }
            }
        }
        let ranges = acquisition.ranges.into_iter();
        ranges
            .map(|it| (it.offsets.start.0..it.offsets.end.0, it.delivery_count))
            .collect()
    }

    fn fetch(&mut self, member: &str, wanted: i64) -> Vec<(Range<i64>, i16)> {
        self.acquire(member, wanted, AcquireMode::RecordLimit)
    }

    fn offsets(&mut self, member: &str) -> Vec<i64> {
        let ranges = self.fetch(member, 500).into_iter();
        ranges.flat_map(|(offsets, _)| offsets).collect()
    }

    fn try_answer(
        &mut self,
        member: &str,
        batches: &[(i64, i64, &[i8])],
    ) -> Result<(), AcknowledgeError> {
        let parsed = Acknowledgements::parse(batches.iter().copied(), true)?;
        let holder = LockHolder::new(member, member);
        self.partition.acknowledge(&holder, &parsed, self.now)
    }

    #[track_caller]
    fn answer(&mut self, member: &str, offsets: Range<i64>, code: i8) {
        let batches = [(offsets.start, offsets.end - 1, &[code][..])];
        self.try_answer(member, &batches).unwrap();
    }

    fn disconnect(&mut self, member: &str) {
        let holder = LockHolder::new(member, member);
        self.partition
            .release_all(&holder, FailureKind::Disconnected, self.now);
    }

    fn advance_ms(&mut self, ms: i64) {
        self.now = self.now.plus_ms(ms);
        self.partition.expire(self.now);
    }

    /// Returns the number of finished records behind the start offset.
    fn save(&mut self) -> i32 {
        let (version, progress) = self.partition.take_changes();
        self.saved_start = progress.start_offset;
        progress.batches.iter().for_each(|it| self.saved.merge(*it));
        self.partition.confirm_saved(version, self.now);
        progress.finished_count
    }

    fn fail_over(&mut self) {
        let batches: Vec<_> = self.saved.iter().copied().collect();
        let settings = self.partition.settings;
        self.partition = SharePartition::load(self.saved_start, &batches, settings, self.now);
    }

    fn start(&self) -> i64 {
        self.partition.start_offset().0
    }
}
