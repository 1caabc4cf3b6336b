//! The history of a run, from which the invariants are checked: what clients observed, in order.
//! Pure.
//!
//! An event is small (24 bytes), because half an hour has millions of them.

use std::fmt;

use crate::faults::chaos::topics;

/// A record, identified by its producer and its sequence number there. Unique within a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RecordId(u64);

const SEQUENCE_BITS: u32 = 48;

impl RecordId {
    /// The record that this producer sends with this sequence number, from 0.
    pub(crate) fn new(producer: u16, sequence: u64) -> RecordId {
        assert!(sequence >> SEQUENCE_BITS == 0, "no run has so many records");
        RecordId(u64::from(producer) << SEQUENCE_BITS | sequence)
    }

    pub(crate) fn from_bits(bits: u64) -> RecordId {
        RecordId(bits)
    }

    pub(crate) fn bits(self) -> u64 {
        self.0
    }

    pub(crate) fn producer(self) -> usize {
        usize::try_from(self.0 >> SEQUENCE_BITS).expect("16 bits fit")
    }

    pub(crate) fn sequence(self) -> u64 {
        self.0 & ((1 << SEQUENCE_BITS) - 1)
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "record {} of producer {}",
            self.sequence(),
            self.producer()
        )
    }
}

/// A partition of any topic, by its index in [`topics::all`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PartitionIndex(pub(crate) u16);

impl PartitionIndex {
    pub(crate) fn index(self) -> usize {
        usize::from(self.0)
    }
}

impl fmt::Display for PartitionIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match topics::all().get(self.index()) {
            Some(partition) => partition.fmt(f),
            None => write!(f, "partition {}", self.0),
        }
    }
}

/// A reader. It may have several sessions, one after the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ReaderId(pub(crate) u8);

/// The reader that reads everything once more at the end.
pub(crate) const FINAL_READER: ReaderId = ReaderId(u8::MAX);

impl fmt::Display for ReaderId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            FINAL_READER => f.write_str("the final reader"),
            ReaderId(number) => write!(f, "reader {number}"),
        }
    }
}

/// Something that a client observed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChaosEvent {
    /// A record was acknowledged at this offset.
    Acknowledged {
        partition: PartitionIndex,
        record: RecordId,
        offset: i64,
    },
    /// A record was acknowledged, but the response with its offset was lost: the broker later
    /// recognised a duplicate.
    AcknowledgedWithoutOffset {
        partition: PartitionIndex,
        record: RecordId,
    },
    Read {
        reader: ReaderId,
        session: u16,
        partition: PartitionIndex,
        offset: i64,
        record: RecordId,
    },
    /// A client requests the latest offset from the broker that the id of the request encodes.
    ListOffsetsStarted {
        partition: PartitionIndex,
        question: u64,
    },
    /// The latest offset was returned.
    ListOffsetsCompleted {
        partition: PartitionIndex,
        question: u64,
        offset: i64,
    },
}

/// The id of a request, which also encodes the index of the broker that it is sent to.
pub(crate) fn request_id(number: u64, broker: usize, brokers: usize) -> u64 {
    number * brokers as u64 + broker as u64
}

/// The index of the broker that a request was sent to.
pub(crate) fn broker_of_request(question: u64, brokers: usize) -> usize {
    usize::try_from(question % brokers as u64).expect("there are few brokers")
}

/// How long after the end of faults each partition accepted records again, and each reader received
/// them. `None`: not within the time limit.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecoveryTimes {
    /// The faults that ended, in words.
    pub(crate) after: String,
    /// By partition: milliseconds until a record was acknowledged.
    pub(crate) writes: Vec<Option<u64>>,
    /// By reader, then by partition: milliseconds until it had received the acknowledged record.
    pub(crate) reads: Vec<Vec<Option<u64>>>,
}

/// A transaction, as far as its producer knows its outcome.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChaosTransaction {
    /// The indexes of the partitions that it writes its number to.
    pub(crate) partitions: Vec<usize>,
    pub(crate) is_committed: bool,
    pub(crate) is_aborted: bool,
}

#[derive(Debug, Default)]
pub(crate) struct ChaosHistory {
    pub(crate) events: Vec<ChaosEvent>,
    /// By producer: the number of records that it has sent.
    pub(crate) sent: Vec<u64>,
    /// The number of readers, without the last one.
    pub(crate) readers: u8,
    /// Whether the last readers have read everything; if not, there is another finding with the
    /// reason.
    pub(crate) is_completely_read: bool,
    /// By partition: the end offset at the end of the run.
    pub(crate) ends: Vec<i64>,
    /// One for each time that all faults had ended.
    pub(crate) recoveries: Vec<RecoveryTimes>,
    /// Corrupt or unexpected records, and read errors, in words.
    pub(crate) read_failures: Vec<String>,
    /// Brokers that ended by themselves or did not restart, in words.
    pub(crate) broker_failures: Vec<String>,
    /// Notes on the run, with the number of events before each.
    pub(crate) notes: Vec<(usize, String)>,
    /// The transactions, by number.
    pub(crate) transactions: Vec<ChaosTransaction>,
    /// The numbers of the transactions that a read_committed reader received during the faults.
    pub(crate) committed_reads: Vec<usize>,
    /// By partition: the transactions that a read_committed reader received at the end. Empty if
    /// that failed.
    pub(crate) final_transactions: Vec<Vec<usize>>,
    /// Samples of the time: the number of events so far, and the milliseconds since the start.
    pub(crate) time_samples: Vec<(usize, u64)>,
}

impl ChaosHistory {
    /// The time of an event, and the last two notes before it.
    pub(crate) fn circumstances(&self, event: usize) -> String {
        let until = self.notes.partition_point(|(at, _)| *at <= event);
        let last = &self.notes[until.saturating_sub(2)..until];
        let words: Vec<&str> = last.iter().map(|(_, what)| what.as_str()).collect();
        format!("{}; {}", self.time_of(event), words.join(", "))
    }

    /// The approximate time of an event.
    pub(crate) fn time_of(&self, event: usize) -> String {
        let until = self.time_samples.partition_point(|(at, _)| *at <= event);
        let known = until
            .checked_sub(1)
            .map_or(0, |last| self.time_samples[last].1);
        format!("at {}.{:03} s", known / 1_000, known % 1_000)
    }

    /// By partition: the longest time between two acknowledgements, in milliseconds.
    pub(crate) fn longest_gaps_ms(&self) -> Vec<u64> {
        let mut gaps = vec![0; self.ends.len()];
        let mut last: Vec<Option<u64>> = vec![None; self.ends.len()];
        let mut times = self.time_samples.iter().peekable();
        let mut now_ms = 0;
        for (index, event) in self.events.iter().enumerate() {
            while let Some((_, at_ms)) = times.next_if(|(from, _)| *from <= index) {
                now_ms = *at_ms;
            }
            if let ChaosEvent::Acknowledged { partition, .. }
            | ChaosEvent::AcknowledgedWithoutOffset { partition, .. } = *event
            {
                let place = partition.index();
                let before = last[place].replace(now_ms).unwrap_or(now_ms);
                gaps[place] = gaps[place].max(now_ms - before);
            }
        }
        gaps
    }

    /// By partition: the records that the last reader received, with their offsets.
    pub(crate) fn final_logs(&self) -> Vec<Vec<(i64, RecordId)>> {
        let mut logs = vec![Vec::new(); self.ends.len()];
        for event in &self.events {
            if let ChaosEvent::Read {
                reader: FINAL_READER,
                partition,
                offset,
                record,
                ..
            } = *event
            {
                logs[partition.index()].push((offset, record));
            }
        }
        for log in &mut logs {
            log.sort_by_key(|(offset, _)| *offset);
        }
        logs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_gap_is_between_two_acknowledgements_of_one_partition() {
        let acknowledged = |partition, offset| ChaosEvent::Acknowledged {
            partition: PartitionIndex(partition),
            record: RecordId::new(0, 0),
            offset,
        };
        let history = ChaosHistory {
            events: vec![acknowledged(0, 0), acknowledged(1, 0), acknowledged(0, 1)],
            time_samples: vec![(0, 100), (1, 300), (2, 450)],
            ends: vec![2, 1],
            ..ChaosHistory::default()
        };
        assert_eq!(history.longest_gaps_ms(), [350, 0]);
        assert_eq!(history.time_of(1), "at 0.300 s");
    }
}
