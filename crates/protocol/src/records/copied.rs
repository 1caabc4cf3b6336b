//! Batches that keep the offsets that they had in another cluster.
//!
//! Unlike those of producers, they can be empty, be transaction markers, or have holes that compaction has left. Nothing in
//! them is changed. A hole between two batches is filled with an empty batch, like those that Kafka's log cleaner leaves.

use bytes::Bytes;

use super::{Attributes, Batch, BatchError, BatchHeader, MAGIC, NO_PRODUCER_ID, NO_SEQUENCE};
use crate::{LeaderEpoch, Offset, ProducerEpoch};

/// One batch can span 2³¹ offsets, and needs a segment of its own if it does.
const FILLERS_MAX: i64 = 4096;
const SPAN_MAX: i64 = i32::MAX as i64;
pub(super) const HOLE_MAX: i64 = FILLERS_MAX * SPAN_MAX;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CopyError {
    #[error("the batch at offset {0} cannot be copied: {1}")]
    Unreadable(Offset, BatchError),
    #[error("the batch at offset {0} cannot be copied: its header is invalid")]
    InvalidHeader(Offset),
    #[error("offset {0} is too far beyond the end of this partition")]
    TooFar(Offset),
    #[error("the batch at offset {0} begins before the end of this partition, and ends after it")]
    Overlap(Offset),
}

/// Adds the batches that continue a log which ends at `end`, and advances `end`. Batches below it are left out, and so is an
/// incomplete last one.
///
/// # Errors
/// A batch cannot be copied. Those before it have been added.
pub fn continue_log(
    mut records: Bytes,
    end: &mut Offset,
    to: &mut Vec<Batch>,
) -> Result<(), CopyError> {
    loop {
        let batch = match Batch::split_from(&mut records) {
            Ok(batch) => batch,
            Err(BatchError::Truncated { .. }) => return Ok(()),
            Err(error) => return Err(CopyError::Unreadable(*end, error)),
        };
        let header = batch.header;
        batch
            .verify_crc()
            .map_err(|it| CopyError::Unreadable(header.base_offset, it))?;
        if !is_valid(&header) {
            return Err(CopyError::InvalidHeader(header.base_offset));
        } else if header.record_count == 0 && !header.has_producer() {
            // Two clusters may have filled the same hole in different ways.
            fill_hole(end, header.next_offset(), to)?;
        } else if header.base_offset >= *end {
            fill_hole(end, header.base_offset, to)?;
            *end = header.next_offset();
            to.push(batch);
        } else if header.next_offset() > *end {
            return Err(CopyError::Overlap(header.base_offset));
        }
    }
}

/// Adds empty batches from `end` up to `next`, and advances `end`.
///
/// # Errors
/// The hole is too large.
pub fn fill_hole(end: &mut Offset, next: Offset, to: &mut Vec<Batch>) -> Result<(), CopyError> {
    if next.0.saturating_sub(end.0) > HOLE_MAX {
        return Err(CopyError::TooFar(next));
    }
    while *end < next {
        let header = BatchHeader {
            base_offset: *end,
            batch_length: 0,
            partition_leader_epoch: LeaderEpoch::UNKNOWN,
            magic: MAGIC,
            crc: 0,
            attributes: Attributes::default(),
            last_offset_delta: ((next.0 - end.0).min(SPAN_MAX) - 1) as i32,
            base_timestamp: -1,
            max_timestamp: -1,
            producer_id: NO_PRODUCER_ID,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: NO_SEQUENCE,
            record_count: 0,
        };
        *end = header.next_offset();
        to.push(
            Batch {
                header,
                payload: Bytes::new(),
            }
            .with_length_and_crc(),
        );
    }
    Ok(())
}

/// A control batch without a producer would be taken for one of the log's own entries.
pub(super) fn is_valid(header: &BatchHeader) -> bool {
    let needs_producer = header.attributes.is_control() || header.attributes.is_transactional();
    (0..i64::MAX / 2).contains(&header.base_offset.0)
        && header.last_offset_delta >= 0
        && (0..=i64::from(header.last_offset_delta) + 1).contains(&header.record_count.into())
        && (header.has_producer() || !needs_producer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::{BatchBuilder, Compression};

    /// With two records.
    fn batch(base_offset: i64) -> Batch {
        let mut builder = BatchBuilder::new(Compression::None);
        (0..2).for_each(|_| builder.push(7, None, Some(b"v"), &[]));
        let mut batch = builder.build().unwrap();
        batch.header.base_offset = Offset(base_offset);
        batch
    }

    fn continued(end: i64, batches: &[Batch]) -> (Vec<(i64, i32)>, Result<i64, CopyError>) {
        let (mut end, mut all) = (Offset(end), Vec::new());
        let bytes = Vec::from_iter(batches.iter().flat_map(Batch::to_bytes));
        let result = continue_log(bytes.into(), &mut end, &mut all).map(|()| end.0);
        (
            all.iter()
                .map(|it| (it.header.base_offset.0, it.header.record_count))
                .collect(),
            result,
        )
    }

    #[test]
    fn holes_are_filled_and_known_batches_are_left_out() {
        assert_eq!(
            continued(2, &[batch(0), batch(2), batch(9)]),
            (vec![(2, 2), (4, 0), (9, 2)], Ok(11))
        );
        let (batches, end) = continued(0, &[batch(5_000_000_000)]);
        assert_eq!((batches.len(), end), (4, Ok(5_000_000_002)));
        let mut filler = Vec::new();
        fill_hole(&mut Offset(0), Offset(9), &mut filler).unwrap();
        assert_eq!(continued(4, &filler), (vec![(4, 0)], Ok(9)));
    }

    #[test]
    fn the_copy_ends_before_a_bad_batch() {
        let mut damaged = batch(2);
        damaged.header.crc ^= 1;
        assert!(
            matches!(continued(0, &[batch(0), damaged]), (copied, Err(CopyError::Unreadable(Offset(2), _))) if copied.len() == 1)
        );
        let mut forged = batch(0);
        (forged.header.record_count, forged.header.attributes) =
            (0, Attributes::default().with_control(true));
        assert_eq!(
            continued(0, &[forged.with_length_and_crc()]).1,
            Err(CopyError::InvalidHeader(Offset(0)))
        );
        assert_eq!(
            continued(1, &[batch(0)]).1,
            Err(CopyError::Overlap(Offset(0)))
        );
        assert_eq!(
            continued(0, &[batch(1 << 60)]).1,
            Err(CopyError::TooFar(Offset(1 << 60)))
        );
        assert_eq!(
            continued(0, &[batch(i64::MAX)]).1,
            Err(CopyError::InvalidHeader(Offset(i64::MAX)))
        );
    }
}
