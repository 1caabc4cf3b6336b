//! What the records of a backup will be in the new cluster. Pure.
//!
//! In Ottla, records keep their offsets. In other clusters, a partition's records get 0, 1, 2 and so on. That changes
//! them where the log began later or had gaps, from transactions or compaction. A group's offset is then translated to
//! the number of records before it, which makes it point at the same record.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_client::TopicPartition;
use ottla_protocol::Offset;
use ottla_protocol::records::{BatchHeader, Compression, Record};

use super::jobs;
use crate::commands::backup::manifest::BackupManifest;
use crate::scan;

/// Binary keys and values can look as if they had a schema ID, so there can be any number of them.
const SCHEMA_IDS_MAX: usize = 1_000_000;
/// The usual size of a record's lengths, attributes, timestamp and offset.
const RECORD_OVERHEAD_BYTES: usize = 10;

#[derive(Debug, Default)]
pub(super) struct BackupContents {
    pub(super) keeps_offsets: bool,
    /// Those with records or offsets to restore.
    pub(super) topics: BTreeMap<Arc<str>, TopicContents>,
    pub(super) partitions: BTreeMap<TopicPartition, PartitionContents>,
    /// Producers cannot send such a name.
    pub(super) header_names_not_utf8: u64,
    /// The schema IDs with which keys and values begin.
    pub(super) schema_ids: BTreeSet<i32>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct TopicContents {
    /// That of its first batch.
    pub(super) compression: Compression,
    /// Of a record, or of a batch if those are written whole.
    pub(super) record_bytes_max: usize,
    /// The lowest timestamp, if any record has one.
    pub(super) oldest_ms: Option<i64>,
    /// The estimated size of its largest partition in the new cluster.
    pub(super) partition_bytes_max: i64,
}

#[derive(Debug, Default)]
pub(super) struct PartitionContents {
    pub(super) records: i64,
    pub(super) offsets_change: bool,
    /// Its first offset and its end in the new cluster.
    pub(super) start: i64,
    pub(super) end: i64,
    bytes: i64,
    /// Groups' offsets that are after all records so far, the highest first.
    ahead: Vec<i64>,
    translated: BTreeMap<i64, i64>,
}

impl TopicContents {
    fn new(compression: Compression) -> Self {
        TopicContents {
            compression,
            record_bytes_max: 0,
            oldest_ms: None,
            partition_bytes_max: 0,
        }
    }
}

impl BackupContents {
    pub(super) fn new(manifest: &BackupManifest, keeps_offsets: bool) -> Self {
        let mut contents = BackupContents {
            keeps_offsets,
            ..BackupContents::default()
        };
        for topic in manifest.topics.iter().filter(|_| keeps_offsets) {
            let all = scan::partitions_of(&topic.name, topic.partitions).zip(&topic.offsets);
            for (name, &(start, end)) in all.filter(|it| it.1.1 > 0) {
                contents
                    .topics
                    .insert(name.topic.clone(), TopicContents::new(Compression::None));
                let start = start.clamp(0, end);
                contents.partitions.insert(
                    name,
                    PartitionContents {
                        start,
                        end,
                        ..PartitionContents::default()
                    },
                );
            }
        }
        for group in &manifest.groups {
            for committed in &group.offsets {
                let partition = TopicPartition::new(committed.topic.as_str(), committed.partition);
                let ahead = &mut contents.partitions.entry(partition).or_default().ahead;
                ahead.push(committed.offset);
                // A job's position has further offsets.
                if let Some(position) = jobs::position_in(&group.id, committed) {
                    position.translated(|offset| {
                        ahead.push(offset.0);
                        offset
                    });
                }
            }
        }
        for partition in contents.partitions.values_mut() {
            partition.ahead.sort_by(|one, other| other.cmp(one));
        }
        contents
    }

    /// Takes the next records of a partition.
    pub(super) fn add<E>(
        &mut self,
        name: &TopicPartition,
        batch: &BatchHeader,
        records: impl Iterator<Item = Result<Record, E>>,
    ) -> Result<(), E> {
        let compression = batch.attributes.compression().unwrap_or(Compression::None);
        let batch_bytes = batch.size_bytes();
        let topic = self
            .topics
            .entry(name.topic.clone())
            .or_insert(TopicContents::new(compression));
        let partition = self.partitions.entry(name.clone()).or_default();
        let (mut first, mut count, mut plain_bytes) = (None, 0, 0);
        for record in records {
            let record = &record?;
            first.get_or_insert(record.offset);
            (count, plain_bytes) = (
                count + 1,
                plain_bytes + size_bytes(record) + RECORD_OVERHEAD_BYTES,
            );
            if record.timestamp >= 0 {
                topic.oldest_ms = topic.oldest_ms.into_iter().chain([record.timestamp]).min();
            }
            for field in [record.key.as_deref(), record.value.as_deref()] {
                if let Some(&[0, a, b, c, d, ..]) = field {
                    self.schema_ids
                        .insert(i32::from_be_bytes([a, b, c, d]).max(0));
                }
                // Real IDs are the low ones.
                if self.schema_ids.len() > SCHEMA_IDS_MAX {
                    self.schema_ids.pop_last();
                }
            }
            while let Some(offset) = partition.ahead.pop_if(|offset| *offset <= record.offset.0) {
                partition.translated.insert(offset, partition.records);
            }
            partition.offsets_change |= !self.keeps_offsets && record.offset.0 != partition.records;
            partition.records += 1;
            topic.record_bytes_max = topic.record_bytes_max.max(size_bytes(record));
            let odd = record
                .headers
                .iter()
                .filter(|it| !self.keeps_offsets && str::from_utf8(&it.key).is_err());
            self.header_names_not_utf8 += odd.count() as u64;
        }
        if self.keeps_offsets {
            // The manifest of an older backup has no offsets.
            if partition.end == 0 {
                partition.start = first.unwrap_or(batch.next_offset()).0.max(0);
            }
            partition.end = partition
                .end
                .max(partition.start)
                .max(batch.next_offset().0);
            topic.record_bytes_max = topic.record_bytes_max.max(batch_bytes);
        } else {
            partition.end += count;
        }
        // Another codec may not compress the records at all.
        let is_compressed_alike = self.keeps_offsets || compression == topic.compression;
        partition.bytes += if is_compressed_alike {
            batch_bytes
        } else {
            plain_bytes
        } as i64;
        topic.partition_bytes_max = topic.partition_bytes_max.max(partition.bytes);
        Ok(())
    }

    pub(super) fn records_of(&self, partition: &TopicPartition) -> i64 {
        self.partitions.get(partition).map_or(0, |it| it.records)
    }

    pub(super) fn end_of(&self, partition: &TopicPartition) -> i64 {
        self.partitions.get(partition).map_or(0, |it| it.end)
    }

    /// Translates the offsets of the manifest that this was made from. None is beyond the end of its partition afterwards.
    pub(super) fn translate(&self, manifest: &mut BackupManifest) {
        for group in &mut manifest.groups {
            for committed in &mut group.offsets {
                let partition = &self.partitions
                    [&TopicPartition::new(committed.topic.as_str(), committed.partition)];
                let next_at = |offset: i64| {
                    if self.keeps_offsets {
                        return offset.clamp(partition.start, partition.end);
                    }
                    *partition
                        .translated
                        .get(&offset)
                        .unwrap_or(&partition.records)
                };
                if let Some(position) = jobs::position_in(&group.id, committed) {
                    // The topic gets its ID later.
                    committed.metadata = jobs::metadata_of(
                        position.translated(|it| Offset(next_at(it.0))),
                        "-".to_owned(),
                    );
                }
                committed.offset = next_at(committed.offset);
            }
        }
    }
}

/// With room for the lengths of its headers, and for names that grow when they are made UTF-8.
fn size_bytes(record: &Record) -> usize {
    let length = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, |it| it.len());
    let headers = record
        .headers
        .iter()
        .map(|it| 3 * it.key.len() + length(&it.value) + 10);
    length(&record.key) + length(&record.value) + headers.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::backup::manifest::{BackedUpGroup, BackedUpOffset, BackedUpTopic};

    /// The translated offsets, and whether those of the records change.
    fn restored(batches: &[&[i64]], committed: &[i64]) -> (Vec<i64>, bool) {
        restored_with(None, batches, committed)
    }

    /// With `kept`, which the manifest has as the topic's offsets, the records keep theirs.
    fn restored_with(
        kept: Option<&[(i64, i64)]>,
        batches: &[&[i64]],
        committed: &[i64],
    ) -> (Vec<i64>, bool) {
        let offset = |&offset: &i64| BackedUpOffset {
            topic: "t".to_owned(),
            partition: 0,
            offset,
            metadata: String::new(),
        };
        let group = BackedUpGroup {
            id: "g".to_owned(),
            is_share: false,
            offsets: committed.iter().map(offset).collect(),
        };
        let mut manifest = BackupManifest {
            groups: vec![group],
            topics: vec![BackedUpTopic {
                name: "t".to_owned(),
                partitions: 1,
                offsets: kept.unwrap_or_default().into(),
                ..BackedUpTopic::default()
            }],
            ..BackupManifest::default()
        };
        let (mut contents, partition) = (
            BackupContents::new(&manifest, kept.is_some()),
            TopicPartition::new("t", 0),
        );
        let record = |&offset: &i64| Record {
            offset: Offset(offset),
            timestamp: 0,
            key: None,
            value: None,
            headers: Vec::new(),
        };
        for batch in batches {
            let mut builder = ottla_protocol::records::BatchBuilder::new(Compression::None);
            builder.push(0, None, None, &[]);
            let mut header = builder.build().unwrap().header;
            header.base_offset = Offset(batch.last().copied().unwrap_or(0));
            let records = batch.iter().map(record).map(Ok::<_, ()>);
            contents.add(&partition, &header, records).unwrap();
        }
        contents.translate(&mut manifest);
        let offsets = manifest.groups[0].offsets.iter().map(|it| it.offset);
        (
            offsets.collect(),
            contents.partitions[&partition].offsets_change,
        )
    }

    #[test]
    fn a_log_without_gaps_keeps_all_offsets() {
        assert_eq!(
            restored(&[&[0, 1], &[2]], &[2, 0, 3, 2, 1]),
            (vec![2, 0, 3, 2, 1], false)
        );
    }

    #[test]
    fn with_kept_offsets_a_group_only_moves_into_its_partition() {
        let (log, committed): ([&[i64]; 2], _) = ([&[10, 11], &[15, 18]], [3, 12, 20, 99]);
        assert_eq!(
            restored_with(Some(&[(8, 21)]), &log, &committed),
            (vec![8, 12, 20, 21], false)
        );
        assert_eq!(
            restored_with(Some(&[]), &log, &committed),
            (vec![10, 12, 19, 19], false)
        );
        assert_eq!(restored_with(Some(&[(7, 7)]), &[], &[7]), (vec![7], false));
    }

    #[test]
    fn with_gaps_a_group_goes_on_at_the_record_that_it_would_have_read_next() {
        let log: [&[i64]; 3] = [&[10, 11], &[], &[15, 18]];
        assert_eq!(
            restored(&log, &[3, 10, 11, 12, 15, 16, 19, 99]),
            (vec![0, 0, 1, 2, 2, 3, 4, 4], true)
        );
        assert_eq!(restored(&[], &[7]), (vec![0], false));
    }
}
