//! A handmade history that satisfies all invariants, for tests to modify.

use crate::faults::chaos::history::{
    ChaosEvent, ChaosHistory, FINAL_READER, PartitionIndex, ReaderId, RecordId, RecoveryTimes,
};

/// The only partition with records.
pub(super) const PARTITION: PartitionIndex = PartitionIndex(0);
/// The only reader except the final one.
pub(super) const READER: ReaderId = ReaderId(0);
/// The producers and sequence numbers of the records at the offsets 0 to 3.
pub(super) const RECORDS: [(u16, u64); 4] = [(0, 0), (1, 0), (0, 1), (1, 1)];

/// The record at this offset.
pub(super) fn record(offset: usize) -> RecordId {
    let (producer, sequence) = RECORDS[offset];
    RecordId::new(producer, sequence)
}

pub(super) fn acknowledged(offset: i64, record: RecordId) -> ChaosEvent {
    ChaosEvent::Acknowledged {
        partition: PARTITION,
        record,
        offset,
    }
}

pub(super) fn read(reader: ReaderId, offset: i64, record: RecordId) -> ChaosEvent {
    ChaosEvent::Read {
        reader,
        session: 0,
        partition: PARTITION,
        offset,
        record,
    }
}

/// All records are acknowledged and read by both readers; each producer has sent one more record,
/// whose outcome is unknown.
pub(super) fn good_run() -> ChaosHistory {
    let numbered = || (0..).zip(0..RECORDS.len());
    let mut events = Vec::new();
    events.extend(numbered().map(|(offset, at)| acknowledged(offset, record(at))));
    for reader in [READER, FINAL_READER] {
        events.extend(numbered().map(|(offset, at)| read(reader, offset, record(at))));
    }
    ChaosHistory {
        events,
        sent: vec![3, 3],
        readers: 1,
        is_completely_read: true,
        ends: vec![4],
        recoveries: vec![RecoveryTimes {
            after: "a kill".to_owned(),
            writes: vec![Some(10)],
            reads: vec![vec![Some(20)]],
        }],
        ..ChaosHistory::default()
    }
}

/// Replaces the record that the final reader received at an offset; `None` removes it.
pub(super) fn replace_last_read(history: &mut ChaosHistory, at: i64, with: Option<RecordId>) {
    let position = history.events.iter().position(
        |event| matches!(event, ChaosEvent::Read { reader: FINAL_READER, offset, .. } if *offset == at),
    );
    let position = position.expect("the last reader has read that");
    match with {
        Some(record) => history.events[position] = read(FINAL_READER, at, record),
        None => drop(history.events.remove(position)),
    }
}
