//! The batches with which `ottla restore` keeps the offsets of a backup.
//!
//! A topic with [`RESTORING`] takes several batches in one produce request, and appends each only at its own base offset. They
//! have no producer, and they can be empty or have holes, like those of a [mirror](super::copied).

use bytes::Bytes;

use super::check::{check_records, too_large};
use super::copied::{HOLE_MAX, is_valid};
use super::record::codec_of;
use super::{Batch, Batches, CheckError, CheckRules, CheckedBatch, NO_PRODUCER_ID, NO_SEQUENCE};
use crate::{LeaderEpoch, ProducerEpoch};

/// The topic config.
pub const RESTORING: &str = "ottla.restoring";
/// Of one partition in one request.
pub const BATCHES_MAX: usize = 1000;
/// No producer sends this leader epoch. The log replaces it.
const MARK: LeaderEpoch = LeaderEpoch(-2);

/// Returns the batch as a restore sends it. A backup has no transaction markers, so no batch can stay transactional.
pub fn for_restore(mut batch: Batch) -> Batch {
    let header = &mut batch.header;
    header.partition_leader_epoch = MARK;
    header.attributes = header.attributes.with_transactional(false);
    (
        header.producer_id,
        header.producer_epoch,
        header.base_sequence,
    ) = (NO_PRODUCER_ID, ProducerEpoch::NONE, NO_SEQUENCE);
    batch.with_length_and_crc()
}

/// Whether the records of a produce request come from a restore.
pub fn is_of_restore(records: &[u8]) -> bool {
    super::BatchHeader::parse(records).is_some_and(|it| it.partition_leader_epoch == MARK)
}

/// Validates the `records` field of a restore's request for one partition. It changes nothing.
///
/// # Errors
/// The first problem.
pub fn check(records: Bytes, rules: &CheckRules) -> Result<Vec<CheckedBatch>, CheckError> {
    let (mut all, mut end) = (Vec::new(), None);
    for batch in Batches(records) {
        let batch = batch.map_err(CheckError::Corrupt)?;
        let header = batch.header;
        if all.len() == BATCHES_MAX {
            return Err(CheckError::InvalidRecord(
                "the request has too many batches for one partition",
            ));
        } else if batch.size_bytes() > rules.max_message_bytes {
            return Err(too_large(&batch, rules));
        }
        batch.verify_crc().map_err(CheckError::Corrupt)?;
        if !is_valid(&header) || header.has_producer() || header.base_offset.0 > HOLE_MAX {
            return Err(CheckError::InvalidRecord(
                "the header of a restored batch is invalid",
            ));
        } else if end
            .replace(header.next_offset())
            .is_some_and(|it| it != header.base_offset)
        {
            return Err(CheckError::InvalidRecord(
                "each restored batch must begin where the one before ends",
            ));
        }
        let codec = codec_of(header.attributes)
            .map_err(|it| CheckError::UnsupportedCompression(it.to_string()))?;
        if check_records(&batch, codec, rules)?
            .ascends_to
            .is_none_or(|it| it > header.last_offset_delta)
        {
            return Err(CheckError::InvalidRecord(
                "the offsets in a restored batch are out of order",
            ));
        }
        all.push(CheckedBatch::trusted(batch));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Offset;
    use crate::records::commands::CommandKinds;
    use crate::records::copied::fill_hole;
    use crate::records::{BatchBuilder, Compression, TimestampType};

    /// Of three records, it has those with these indexes.
    fn batch(base_offset: i64, indexes: &[usize]) -> Batch {
        let mut builder = BatchBuilder::new(Compression::Gzip);
        (0..3).for_each(|_| builder.push(7, None, Some(b"v"), &[]));
        let mut batch = builder.build().unwrap();
        // Each record becomes a gzip member of its own.
        let members = indexes.iter().flat_map(|index| {
            let alone = batch.retain(1000, None, |it, _| it as usize == *index);
            alone.unwrap().payload
        });
        batch.payload = members.collect();
        batch.header.record_count = indexes.len() as i32;
        batch.header.base_offset = Offset(base_offset);
        for_restore(batch)
    }

    fn checked(batches: &[Batch]) -> Result<usize, String> {
        let rules = CheckRules {
            max_message_bytes: 1000,
            max_decompressed_bytes: 1000,
            decompressed_batch_bytes_max: 1 << 20,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: i64::MAX,
            now_ms: 0,
            compacted: false,
            recompress: None,
            zstd_allowed: true,
            commands: CommandKinds::default(),
        };
        let bytes = Vec::from_iter(batches.iter().flat_map(Batch::to_bytes));
        check(bytes.into(), &rules)
            .map(|it| it.len())
            .map_err(|it| it.to_string())
    }

    #[test]
    fn batches_can_be_empty_or_have_holes() {
        let mut batches = Vec::new();
        fill_hole(&mut Offset(0), Offset(9), &mut batches).unwrap();
        batches.extend([batch(9, &[1]), batch(12, &[0, 2])]);
        assert_eq!(checked(&batches), Ok(3));
        assert!(is_of_restore(&batches[1].to_bytes()) && !is_of_restore(&batches[0].to_bytes()));
    }

    #[test]
    fn batches_that_would_damage_the_log_are_rejected() {
        let changed = |change: fn(&mut crate::records::BatchHeader)| {
            let mut batch = batch(0, &[0, 2]);
            change(&mut batch.header);
            vec![batch.with_length_and_crc()]
        };
        let many = Vec::from_iter((0..=BATCHES_MAX as i64).map(|it| batch(it * 3, &[0])));
        for (batches, text) in [
            (
                vec![batch(0, &[0]), batch(4, &[0])],
                "where the one before ends",
            ),
            (vec![batch(0, &[2, 1])], "out of order"),
            (vec![batch(0, &[1, 1])], "out of order"),
            (changed(|it| it.last_offset_delta = 1), "out of order"),
            (changed(|it| it.record_count = 1), "extra bytes"),
            (changed(|it| it.producer_id = 5), "header"),
            (
                changed(|it| it.attributes = it.attributes.with_control(true)),
                "header",
            ),
            (vec![batch(HOLE_MAX + 1, &[0])], "header"),
            (many, "too many"),
        ] {
            let error = checked(&batches).unwrap_err();
            assert!(error.contains(text), "{error}");
        }
    }
}
