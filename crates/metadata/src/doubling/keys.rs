//! Whether the keys in a partition belong there by one of the partitioners that common clients use.

use std::ops::ControlFlow;

use ottla_protocol::partitioner::key_hashes;
use ottla_protocol::records::Batch;
use serde::{Deserialize, Serialize};

/// A set of the partitioners of [`key_hashes`], with one bit for each.
pub(super) type Partitioners = u8;
pub(super) const ALL_PARTITIONERS: Partitioners = 0b111;

/// The partitioners that put a key with these hashes into `partition` of `count`.
pub(super) fn partitioners(hashes: [u32; 3], partition: usize, count: usize) -> Partitioners {
    let fitting = hashes.into_iter().enumerate();
    let fitting = fitting.filter(|(_, hash)| *hash as usize % count == partition);
    fitting.fold(0, |all, (bit, _)| all | 1 << bit)
}

/// Calls `visit` with the hashes of each record's key, or with `None` for a record without one. An empty key counts as none,
/// because librdkafka places it at random.
pub(super) fn visit_keys(batch: &Batch, mut visit: impl FnMut(Option<[u32; 3]>)) {
    if !batch.header.attributes.is_control() {
        // Records that cannot be read say nothing about their keys.
        let _ = batch.visit_keys(|record| {
            visit(record.key.filter(|it| !it.is_empty()).map(key_hashes));
            ControlFlow::<()>::Continue(())
        });
    }
}

/// What the newest records of a partition say about its keys. The larger of two values describes both samples.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum KeySample {
    #[default]
    NoRecords,
    NoKeys,
    KnownPartitioners,
    UnknownPartitioner,
}

impl KeySample {
    /// Judges a batch in `partition` of a topic that has `count` partitions now.
    pub fn of(batch: &Batch, partition: usize, mut count: usize) -> KeySample {
        // The batch may be older than earlier doublings. A key that fits a later count also fits the partition's first.
        while count.is_multiple_of(2) && count / 2 > partition {
            count /= 2;
        }
        let mut sample = KeySample::NoRecords;
        visit_keys(batch, |hashes| {
            sample = sample.max(match hashes.map(|it| partitioners(it, partition, count)) {
                None => KeySample::NoKeys,
                Some(0) => KeySample::UnknownPartitioner,
                Some(_) => KeySample::KnownPartitioners,
            });
        });
        sample
    }
}

#[cfg(test)]
pub(super) mod tests {
    use ottla_protocol::ProducerEpoch;
    use ottla_protocol::records::{BatchBuilder, Compression, ProducerStamp};

    use super::*;

    /// Some keys whose hashes have a property.
    pub(in crate::doubling) fn keys(
        count: usize,
        is_wanted: impl Fn([u32; 3]) -> bool,
    ) -> Vec<String> {
        let all = (0..).map(|it: u32| it.to_string());
        all.filter(|it| is_wanted(key_hashes(it.as_bytes())))
            .take(count)
            .collect()
    }

    pub(in crate::doubling) fn batch(producer_id: i64, keys: &[String]) -> Batch {
        let mut builder = BatchBuilder::new(Compression::Lz4).with_producer(ProducerStamp {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence: 0,
            transactional: false,
        });
        for key in keys {
            builder.push(0, Some(key.as_bytes()), None, &[]);
        }
        builder.build().unwrap()
    }

    #[test]
    fn a_sample_accepts_each_known_partitioner_and_earlier_counts() {
        for partitioner in 0..3 {
            for count in [6, 12, 24] {
                let placed = batch(1, &keys(50, |it| it[partitioner] % count == 4));
                assert_eq!(KeySample::of(&placed, 4, 24), KeySample::KnownPartitioners);
            }
        }
        let any = batch(1, &keys(50, |_| true));
        assert_eq!(KeySample::of(&any, 1, 2), KeySample::UnknownPartitioner);
        assert_eq!(
            KeySample::of(&batch(1, &[String::new()]), 1, 2),
            KeySample::NoKeys
        );
    }
}
