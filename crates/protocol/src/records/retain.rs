//! Removes records from a batch, for compaction (KIP-534).
//!
//! Retained records are copied without decoding them, except for their timestamps, which are relative to the
//! first retained record or to the delete horizon, as in Kafka.

use std::io::{self, BufWriter, Write};
use std::ops::ControlFlow;

use bytes::Bytes;

use super::compression::{Compression, Encoder};
use super::record::codec_of;
use super::varint::{varlong_len, write_varlong};
use super::{Batch, BatchHeader, RecordView};

impl Batch {
    /// The batch without its records: the header with offsets and producer state remains.
    #[must_use]
    pub fn without_records(&self) -> Batch {
        let attributes = self.header.attributes.with_delete_horizon(false);
        let header = BatchHeader {
            attributes: attributes.with_compression(Compression::None),
            base_timestamp: -1,
            record_count: 0,
            ..self.header
        };
        let payload = Bytes::new();
        Batch { header, payload }.with_length_and_crc()
    }

    /// The batch with only the records for which `keeps` is true. It gets each record and its index. `horizon_ms` sets the
    /// delete horizon; `None` keeps the existing one.
    ///
    /// # Errors
    /// The data is corrupt, a record exceeds `limit_bytes`, or compression fails.
    pub fn retain(
        &self,
        limit_bytes: usize,
        horizon_ms: Option<i64>,
        mut keeps: impl FnMut(i32, &RecordView<'_>) -> bool,
    ) -> io::Result<Batch> {
        let mut header = self.header;
        let has_horizon = header.attributes.has_delete_horizon();
        let mut base_ms = horizon_ms.or(has_horizon.then_some(header.base_timestamp));
        let (mut newest_ms, mut count, mut head) = (None, 0, Vec::new());
        let mut payload = BufWriter::new(Encoder::new(codec_of(header.attributes)?, None)?);
        let written = self.visit_records(limit_bytes, |index, record| {
            if !keeps(index, &record) {
                return ControlFlow::Continue(());
            }
            (newest_ms, count) = (newest_ms.max(Some(record.timestamp)), count + 1);
            let base_ms = *base_ms.get_or_insert(record.timestamp);
            let (delta, rest) = (
                record.timestamp.wrapping_sub(base_ms),
                record.after_timestamp,
            );
            head.clear();
            write_varlong(&mut head, (1 + varlong_len(delta) + rest.len()) as i64);
            head.push(0); // record attributes: unused
            write_varlong(&mut head, delta);
            let written = payload
                .write_all(&head)
                .and_then(|()| payload.write_all(rest));
            written.map_or_else(ControlFlow::Break, ControlFlow::Continue)
        });
        if let ControlFlow::Break(error) = written? {
            return Err(error);
        }
        header.attributes = header
            .attributes
            .with_delete_horizon(has_horizon || horizon_ms.is_some());
        header.base_timestamp = base_ms.unwrap_or(-1);
        (header.max_timestamp, header.record_count) = (newest_ms.unwrap_or(-1), count);
        let payload = payload
            .into_inner()
            .map_err(io::Error::from)?
            .finish()?
            .into();
        Ok(Batch { header, payload }.with_length_and_crc())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::records::{BatchBuilder, Record};
    use crate::types::{Offset, ProducerEpoch};

    const LIMIT: usize = 1 << 20;

    type RecordFields = (i64, Vec<u8>, Option<Vec<u8>>);

    fn batch(records: &[RecordFields], codec: Compression) -> Batch {
        let mut builder = BatchBuilder::new(codec);
        for (timestamp, key, value) in records {
            let headers: &[(&str, Option<&[u8]>)] = &[("h", Some(b"v"))];
            builder.push(*timestamp, Some(key), value.as_deref(), headers);
        }
        let mut batch = builder.build().unwrap();
        batch.header.base_offset = Offset(100);
        batch
    }

    fn all(batch: &Batch) -> Vec<Record> {
        batch.verify_crc().unwrap();
        let records = batch.records(LIMIT).unwrap();
        records.collect::<Result<_, _>>().unwrap()
    }

    fn record() -> impl Strategy<Value = (RecordFields, bool)> {
        let bytes = || proptest::collection::vec(any::<u8>(), 0..40);
        let fields = (0i64..1 << 40, bytes(), proptest::option::of(bytes()));
        (fields, any::<bool>())
    }

    proptest! {
        #[test]
        fn retained_records_are_unchanged(
            records in proptest::collection::vec(record(), 1..20),
            codec in 0i16..5,
            horizon_ms in proptest::option::of(0i64..1 << 41),
        ) {
            let all_fields: Vec<RecordFields> = records.iter().map(|(fields, _)| fields.clone()).collect();
            let original = batch(&all_fields, Compression::from_id(codec).unwrap());
            let keeps = |n: usize| records[n].1;
            let left = original.retain(LIMIT, horizon_ms, |n, _| keeps(n as usize)).unwrap();
            let expected = all(&original).into_iter().enumerate().filter(|(n, _)| keeps(*n));
            let expected: Vec<Record> = expected.map(|(_, record)| record).collect();
            prop_assert_eq!(&all(&left), &expected);
            prop_assert_eq!(left.header.base_offset, Offset(100));
            prop_assert_eq!(left.header.last_offset(), original.header.last_offset());
            let newest = expected.iter().map(|record| record.timestamp).max();
            prop_assert_eq!(left.header.max_timestamp, newest.unwrap_or(-1));
            prop_assert_eq!(left.header.attributes.has_delete_horizon(), horizon_ms.is_some());
            if let Some(horizon_ms) = horizon_ms {
                prop_assert_eq!(left.header.base_timestamp, horizon_ms);
            }
        }

        #[test]
        fn invalid_data_never_panics(count in 0i32..5, bytes in proptest::collection::vec(any::<u8>(), 0..60)) {
            let mut batch = batch(&[(0, vec![1], None)], Compression::None);
            batch.header.record_count = count;
            batch.payload = bytes.into();
            let left = batch.retain(LIMIT, None, |_, _| true);
            prop_assert!(left.is_err() || left.is_ok_and(|it| it.header.record_count == count));
        }
    }

    #[test]
    fn a_batch_without_records_keeps_its_offsets_and_its_producer() {
        let stamp = crate::records::ProducerStamp {
            producer_id: 7,
            producer_epoch: ProducerEpoch(2),
            base_sequence: 5,
            transactional: true,
        };
        let mut builder = BatchBuilder::new(Compression::Gzip).with_producer(stamp);
        builder.push(9, Some(b"k"), None, &[]);
        builder.push(8, Some(b"k"), None, &[]);
        let full = builder.build().unwrap();
        let emptied = full.without_records();
        assert!(all(&emptied).is_empty());
        let (before, after) = (full.header, emptied.header);
        assert_eq!(after.last_offset(), before.last_offset());
        assert_eq!(after.last_sequence(), before.last_sequence());
        assert_eq!(after.max_timestamp, before.max_timestamp);
        assert_eq!(after.producer_id, before.producer_id);
        assert!(after.attributes.is_transactional());
        assert_eq!(emptied.size_bytes(), super::super::HEADER_LEN);
    }
}
