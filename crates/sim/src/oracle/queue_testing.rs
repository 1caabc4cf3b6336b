//! Handmade histories of a share group: one partition, one key, and a session for each member.

use std::time::Duration;

use super::testing::{PARTITION, entry};
use crate::history::{ClientNumber, RecordValue, ReplicaSnapshot, RunHistory};
use crate::queue_history::{KEYS, QueueEvent, QueueRecord, QueueVerdict, WorkOutcome};

/// The first offset of the records that show who has led.
const WITNESSES: i64 = 100;

#[derive(Default)]
pub(super) struct QueueScript {
    events: Vec<(Duration, QueueEvent)>,
    now: Duration,
    term: i32,
    replica: ReplicaSnapshot,
}

fn value_at(offset: i64) -> RecordValue {
    offset.unsigned_abs() * KEYS + 1
}

impl QueueScript {
    pub(super) fn new() -> Self {
        Self::configured(false)
    }

    pub(super) fn ordered() -> Self {
        Self::configured(true)
    }

    fn configured(is_ordered_by_key: bool) -> Self {
        let event = QueueEvent::Configured {
            lock_duration: Duration::from_secs(1),
            is_ordered_by_key,
        };
        Self::default().add(event).witness()
    }

    pub(super) fn end(self) -> RunHistory {
        let script = self.witness().add(QueueEvent::Drained { is_pruned: false });
        RunHistory {
            queue_events: script.events,
            replicas: [(PARTITION.to_owned(), vec![script.replica])].into(),
            ..RunHistory::default()
        }
    }

    pub(super) fn wait(mut self, ms: u64) -> Self {
        self.now += Duration::from_millis(ms);
        self
    }

    pub(super) fn new_leader(mut self) -> Self {
        self.term += 1;
        self.witness()
    }

    pub(super) fn produced(self, offset: i64) -> Self {
        self.produced_with(offset, value_at(offset))
    }

    pub(super) fn delivered(self, member: ClientNumber, offset: i64) -> Self {
        self.exchange(member, None, vec![((0, offset), value_at(offset))])
    }

    /// Shows that the member's session has lasted.
    pub(super) fn polled(self, member: ClientNumber) -> Self {
        self.exchange(member, None, Vec::new())
    }

    pub(super) fn acknowledged(
        self,
        member: ClientNumber,
        offset: i64,
        outcome: WorkOutcome,
        verdict: QueueVerdict,
    ) -> Self {
        self.exchange(member, Some((offset, outcome, verdict)), Vec::new())
    }

    pub(super) fn letter(self, offset: i64, is_rejected: bool) -> Self {
        self.add(QueueEvent::DeadLetter {
            record: (0, offset),
            is_rejected,
            value: None,
        })
    }

    /// A record of the present term, without a key.
    fn witness(mut self) -> Self {
        let index = self.replica.entries.len() as u64;
        let offset = WITNESSES + index.cast_signed();
        let entry = entry(self.term, offset, &[0]);
        self.replica.entries.insert(index, entry);
        self.produced_with(offset, 0).letter(offset, false)
    }

    fn produced_with(self, offset: i64, value: RecordValue) -> Self {
        let (record, sent) = ((0, offset), self.now);
        self.add(QueueEvent::Produced {
            record,
            value,
            sent,
        })
    }

    fn exchange(
        self,
        member: ClientNumber,
        said: Option<(i64, WorkOutcome, QueueVerdict)>,
        deliveries: Vec<(QueueRecord, RecordValue)>,
    ) -> Self {
        let request = self.events.len() as u64;
        self.add(QueueEvent::Requested {
            request,
            member,
            session: member.into(),
            acknowledgements: said.iter().map(|it| ((0, it.0), it.1)).collect(),
        })
        .add(QueueEvent::Answered {
            request,
            verdicts: said.iter().map(|it| (0, it.2)).collect(),
            deliveries,
        })
    }

    fn add(mut self, event: QueueEvent) -> Self {
        self.events.push((self.now, event));
        self.wait(1)
    }
}
