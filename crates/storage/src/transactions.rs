//! Open and recently completed transactions, which determine the last stable offset.
//!
//! A transaction holds back the last stable offset at its first record until its marker is
//! *committed*, not only appended. Also here: Kafka's `.txnindex` format, which lists the aborted
//! transactions whose marker is in the segment.
//!
//! | at | bytes | field |
//! |---|---|---|
//! | 0 | 2 | version, 0 |
//! | 2 | 8 | producer id |
//! | 10 | 8 | offset of the transaction's first record |
//! | 18 | 8 | offset of its marker |
//! | 26 | 8 | last stable offset once the marker is committed |

use std::collections::BTreeMap;

use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::is_job_producer;
use ottla_protocol::records::BatchHeader;

use crate::producer_states::ProducerStateEntry;

/// A transaction whose marker is in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompletedTransaction {
    pub producer_id: i64,
    pub first_offset: Offset,
    pub marker_offset: Offset,
}

impl CompletedTransaction {
    /// Whether a batch is one of its batches of records.
    pub fn contains(&self, header: &BatchHeader) -> bool {
        header.producer_id == self.producer_id
            && (self.first_offset..self.marker_offset).contains(&header.base_offset)
    }
}

/// Bytes of one entry of the transaction index.
pub(crate) const ABORTED_TXN_LEN: usize = 34;
const ABORTED_VERSION: i16 = 0;

/// An entry of the transaction index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AbortedTxn {
    pub(crate) transaction: CompletedTransaction,
    pub(crate) last_stable_offset: Offset,
}

impl AbortedTxn {
    pub(crate) fn encode(&self) -> [u8; ABORTED_TXN_LEN] {
        let mut bytes = [0; ABORTED_TXN_LEN];
        bytes[..2].copy_from_slice(&ABORTED_VERSION.to_be_bytes());
        let fields = [
            self.transaction.producer_id,
            self.transaction.first_offset.0,
            self.transaction.marker_offset.0,
            self.last_stable_offset.0,
        ];
        for (slot, field) in bytes[2..].as_chunks_mut().0.iter_mut().zip(fields) {
            *slot = field.to_be_bytes();
        }
        bytes
    }

    /// `None` for another version.
    pub(crate) fn decode(bytes: &[u8; ABORTED_TXN_LEN]) -> Option<AbortedTxn> {
        let (version, fields) = bytes.split_first_chunk::<2>()?;
        if i16::from_be_bytes(*version) != ABORTED_VERSION {
            return None;
        }
        let (fields, _) = fields.as_chunks::<8>();
        let field = |n: usize| i64::from_be_bytes(fields[n]);
        Some(AbortedTxn {
            transaction: CompletedTransaction {
                producer_id: field(0),
                first_offset: Offset(field(1)),
                marker_offset: Offset(field(2)),
            },
            last_stable_offset: Offset(field(3)),
        })
    }

    /// Whether the transaction has records in `from..to`.
    pub(crate) fn overlaps(&self, from: Offset, to: Offset) -> bool {
        self.transaction.marker_offset >= from && self.transaction.first_offset < to
    }
}

/// Transactions that hold back the last stable offset.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UnstableTransactions {
    /// First offset → producer id. Two transactions never begin at the same offset.
    open: BTreeMap<Offset, i64>,
    /// In the order of their markers.
    completed: Vec<CompletedTransaction>,
}

impl UnstableTransactions {
    pub(crate) fn from_entries(
        producers: &[ProducerStateEntry],
        completed: &[CompletedTransaction],
    ) -> UnstableTransactions {
        let open = producers.iter();
        let open = open.filter_map(|p| Some((p.transaction_start?, p.producer_id)));
        UnstableTransactions {
            open: open.collect(),
            completed: completed.to_vec(),
        }
    }

    pub(crate) fn completed(&self) -> &[CompletedTransaction] {
        &self.completed
    }

    pub(crate) fn begin(&mut self, producer_id: i64, first_offset: Offset) {
        self.open.insert(first_offset, producer_id);
    }

    /// Records a marker. Returns the entry for the transaction index, which is needed only if the
    /// marker aborts.
    pub(crate) fn end(&mut self, transaction: CompletedTransaction) -> AbortedTxn {
        self.open.remove(&transaction.first_offset);
        self.completed.push(transaction);
        let next_open = self.open.first_key_value().map(|(first, _)| *first);
        AbortedTxn {
            transaction,
            last_stable_offset: next_open.unwrap_or(transaction.marker_offset.next()),
        }
    }

    /// Where the first unstable transaction of a job begins, or else the high watermark. Call
    /// [`last_stable_offset`](Self::last_stable_offset) first.
    pub(crate) fn visible_end(&self, high_watermark: Offset) -> Offset {
        let open = self
            .open
            .iter()
            .map(|(first, producer_id)| (*first, *producer_id));
        let unstable = open.chain(
            self.completed
                .iter()
                .map(|it| (it.first_offset, it.producer_id)),
        );
        unstable
            .filter(|it| is_job_producer(it.1))
            .fold(high_watermark, |end, it| end.min(it.0))
    }

    /// Forgets the transactions whose markers are committed.
    pub(crate) fn forget_below(&mut self, high_watermark: Offset) {
        let is_stable = |it: &CompletedTransaction| it.marker_offset < high_watermark;
        let count = self.completed.partition_point(is_stable);
        self.completed.drain(..count);
    }

    /// The last stable offset if everything below `high_watermark` is committed.
    pub(crate) fn last_stable_offset(&mut self, high_watermark: Offset) -> Offset {
        self.forget_below(high_watermark);
        let open = self.open.first_key_value().map(|(first, _)| *first);
        let completed = self.completed.iter().map(|t| t.first_offset).min();
        let unstable = open.into_iter().chain(completed).min();
        unstable.map_or(high_watermark, |first| first.min(high_watermark))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transaction(
        producer_id: i64,
        first_offset: i64,
        marker_offset: i64,
    ) -> CompletedTransaction {
        CompletedTransaction {
            producer_id,
            first_offset: Offset(first_offset),
            marker_offset: Offset(marker_offset),
        }
    }

    #[test]
    fn a_transaction_holds_back_the_last_stable_offset_until_its_marker_is_committed() {
        let mut transactions = UnstableTransactions::default();
        assert_eq!(transactions.last_stable_offset(Offset(10)), Offset(10));
        transactions.begin(1, Offset(10));
        transactions.begin(2, Offset(20));
        assert_eq!(transactions.last_stable_offset(Offset(5)), Offset(5));
        assert_eq!(transactions.last_stable_offset(Offset(30)), Offset(10));
        let entry = transactions.end(transaction(1, 10, 30));
        assert_eq!(entry.last_stable_offset, Offset(20));
        assert_eq!(transactions.last_stable_offset(Offset(30)), Offset(10));
        assert_eq!(transactions.last_stable_offset(Offset(31)), Offset(20));
        let entry = transactions.end(transaction(2, 20, 31));
        assert_eq!(entry.last_stable_offset, Offset(32));
        assert_eq!(transactions.last_stable_offset(Offset(32)), Offset(32));
    }

    #[test]
    fn a_transaction_index_entry_has_kafkas_encoding() {
        let entry = AbortedTxn {
            transaction: transaction(1, 2, 3),
            last_stable_offset: Offset(4),
        };
        let bytes = entry.encode();
        let expected = [[0; 2].as_slice(), &[0, 0, 0, 0, 0, 0, 0, 1]].concat();
        assert_eq!(bytes[..10], expected);
        assert_eq!((bytes[17], bytes[25], bytes[33]), (2, 3, 4));
        assert_eq!(AbortedTxn::decode(&bytes), Some(entry));
        let mut newer = bytes;
        newer[1] = 1;
        assert_eq!(AbortedTxn::decode(&newer), None);
    }

    #[test]
    fn a_transaction_overlaps_offsets_from_its_first_record_to_its_marker() {
        let entry = AbortedTxn {
            transaction: transaction(1, 10, 20),
            last_stable_offset: Offset(21),
        };
        assert!(
            entry.overlaps(Offset(20), Offset(30))
                && entry.overlaps(Offset::ZERO, Offset(11))
                && entry.overlaps(Offset(12), Offset(13))
        );
        assert!(
            !entry.overlaps(Offset(21), Offset(30)) && !entry.overlaps(Offset::ZERO, Offset(10))
        );
    }
}
