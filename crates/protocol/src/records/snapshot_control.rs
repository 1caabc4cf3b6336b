//! The control batches that hold a snapshot in the metadata log. Each has one record, whose value is a metadata record.
//! Every release skips control batches that are not transaction markers.
//!
//! | at | bytes | key |
//! |---|---|---|
//! | 0 | 2 | version, 0 |
//! | 2 | 2 | type: 10000 begins a snapshot, 10001 continues it |

use super::Batch;

/// The maximum decompressed size of the record. Brokers do not compress it.
const RECORD_BYTES_MAX: usize = 16 << 20;

/// The type of such a control batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotControl {
    /// Every replica begins a new segment with this batch.
    Begin = 10_000,
    Continuation = 10_001,
}

impl SnapshotControl {
    /// `None` for any other batch.
    pub fn of(batch: &Batch) -> Option<SnapshotControl> {
        if !batch.header.attributes.is_control() || batch.header.has_producer() {
            return None;
        }
        let key = batch.records(RECORD_BYTES_MAX).ok()?.next()?.ok()?.key?;
        [SnapshotControl::Begin, SnapshotControl::Continuation]
            .into_iter()
            .find(|control| *key == control.key())
    }

    /// The key of the batch's record.
    pub fn key(self) -> [u8; 4] {
        (self as u32).to_be_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchBuilder, Compression, EndTransactionMarker};

    fn batch(mut builder: BatchBuilder, key: [u8; 4]) -> Batch {
        builder.push(0, Some(&key), Some(&[0; 8]), &[]);
        builder.build().unwrap()
    }

    #[test]
    fn only_a_control_batch_with_the_key_belongs_to_a_snapshot() {
        let plain = || BatchBuilder::new(Compression::None);
        for control in [SnapshotControl::Begin, SnapshotControl::Continuation] {
            let of_snapshot = batch(plain().with_control(), control.key());
            assert_eq!(SnapshotControl::of(&of_snapshot), Some(control));
            assert_eq!(EndTransactionMarker::read(&of_snapshot), None);
            assert_eq!(SnapshotControl::of(&batch(plain(), control.key())), None);
        }
        let commit = batch(plain().with_control(), [0, 0, 0, 1]);
        assert_eq!(SnapshotControl::of(&commit), None);
    }
}
