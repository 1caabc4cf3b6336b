//! Turns an image into the records of a snapshot, and back.

use std::sync::Arc;

use ottla_protocol::Offset;

use crate::image::MetadataImage;
use crate::record::{
    self, MetadataDecodeError, MetadataRecord, SchemaRecord, SnapshotPart, SnapshotRecord,
    SnapshotSummary,
};

/// The size of a part, unless it has a single record that is larger. Other changes wait for at most one part.
const PART_BYTES_MAX: usize = 512 << 10;

/// The records of a snapshot do not recreate its image, which is a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the snapshot would not contain all of the cluster metadata; please report this as a bug")]
pub struct IncorrectSnapshot;

/// The parts and the end of the snapshot that began at this offset and time. Brokers will start from them and the log
/// before them will be deleted, so they are read back and compared with the image first.
///
/// A part is encoded only when it is needed, because the image can take most of the broker's memory.
///
/// # Errors
/// See [`IncorrectSnapshot`].
pub fn snapshot_records(
    image: &MetadataImage,
    begin_offset: Offset,
    time_ms: i64,
) -> Result<impl Iterator<Item = SnapshotRecord> + Send + use<>, IncorrectSnapshot> {
    let records = Vec::from_iter(image.to_snapshot());
    let mut read_back = MetadataImage::default();
    for encoded in records.iter().map(record::encode) {
        apply_encoded(&mut read_back, &encoded, image).map_err(|_| IncorrectSnapshot)?;
    }
    if read_back != *image {
        return Err(IncorrectSnapshot);
    }
    let mut encoded = records.into_iter().map(|it| record::encode(&it)).peekable();
    let mut summary = Some(SnapshotSummary {
        begin_offset,
        time_ms,
        parts: 0,
        size_bytes: 0,
    });
    Ok(std::iter::from_fn(move || {
        let (mut records, mut part_bytes) = (Vec::new(), 0);
        while let Some(next) =
            encoded.next_if(|it| records.is_empty() || part_bytes + it.len() <= PART_BYTES_MAX)
        {
            part_bytes += next.len();
            records.push(next);
        }
        if records.is_empty() {
            return summary.take().map(SnapshotRecord::End);
        }
        let summary = summary.as_mut()?;
        summary.parts += 1;
        summary.size_bytes += part_bytes as u64;
        Some(SnapshotRecord::Part(SnapshotPart {
            begin_offset,
            records,
        }))
    }))
}

/// Reads one snapshot from the snapshot records after its begin.
pub struct SnapshotReader {
    begin_offset: Offset,
    parts: u32,
    /// What the parts so far have resulted in. An error counts only if the snapshot turns out to be complete.
    image: Result<MetadataImage, MetadataDecodeError>,
    known: MetadataImage,
}

/// What is known of a snapshot after one more record.
#[derive(Debug, PartialEq, Eq)]
pub enum SnapshotProgress {
    Incomplete,
    /// The image at the offset of its begin.
    Complete(Box<MetadataImage>),
    /// It will never be complete.
    Abandoned,
}

impl SnapshotReader {
    /// The result shares the schemas that it has in common with `known`, so that they are not in memory twice.
    pub fn new(begin_offset: Offset, known: MetadataImage) -> SnapshotReader {
        SnapshotReader {
            begin_offset,
            parts: 0,
            image: Ok(MetadataImage::default()),
            known,
        }
    }

    /// # Errors
    /// The snapshot is complete, but has a record that this program does not know.
    pub fn read(
        &mut self,
        record: SnapshotRecord,
    ) -> Result<SnapshotProgress, MetadataDecodeError> {
        Ok(match record {
            SnapshotRecord::Begin { .. } => SnapshotProgress::Abandoned,
            SnapshotRecord::Part(part) if part.begin_offset == self.begin_offset => {
                self.parts = self.parts.saturating_add(1);
                if let Ok(image) = &mut self.image {
                    let mut records = part.records.iter();
                    if let Err(error) =
                        records.try_for_each(|it| apply_encoded(image, it, &self.known))
                    {
                        self.image = Err(error);
                    }
                }
                SnapshotProgress::Incomplete
            }
            SnapshotRecord::End(end) if end.begin_offset == self.begin_offset => {
                if end.parts == self.parts {
                    let image = std::mem::replace(&mut self.image, Ok(MetadataImage::default()));
                    SnapshotProgress::Complete(Box::new(image?))
                } else {
                    SnapshotProgress::Abandoned
                }
            }
            SnapshotRecord::Part(_) | SnapshotRecord::End(_) => SnapshotProgress::Incomplete,
        })
    }
}

fn apply_encoded(
    image: &mut MetadataImage,
    encoded: &[u8],
    known: &MetadataImage,
) -> Result<(), MetadataDecodeError> {
    let mut decoded = record::decode(encoded)?;
    if let MetadataRecord::Schema(SchemaRecord { key, schema }) = &mut decoded
        && let Some(same) = known.registry().schema(key).filter(|it| *it == schema)
    {
        *schema = Arc::clone(same);
    }
    image.apply(&decoded);
    Ok(())
}

#[cfg(test)]
mod tests {
    use ottla_protocol::NodeId;
    use ottla_statemachine::RunnerLimits;

    use super::*;
    use crate::image::PartitionRegistration;
    use crate::record::{PartitionRecord, TopicRecord};
    use crate::testing::{directory, topic_id};

    const BEGIN: Offset = Offset(70);

    fn image_with(partitions: i32) -> MetadataImage {
        let (mut image, topic_id) = (MetadataImage::default(), topic_id(1));
        let name = "orders".to_owned();
        image.apply(&MetadataRecord::Topic(TopicRecord { name, topic_id }));
        for (partition, group_id) in (0..partitions).zip(1..) {
            let (replicas, directories) = ([1, 2, 3].map(NodeId), [1, 2, 3].map(directory));
            image.apply(&MetadataRecord::Partition(PartitionRecord {
                partition,
                topic_id,
                state: PartitionRegistration::new(replicas.into(), directories.into(), group_id),
            }));
        }
        image
    }

    fn read(records: impl IntoIterator<Item = SnapshotRecord>) -> SnapshotProgress {
        let mut reader = SnapshotReader::new(BEGIN, MetadataImage::default());
        let mut progress = records.into_iter().map(|it| reader.read(it).unwrap());
        let decided = progress.find(|it| *it != SnapshotProgress::Incomplete);
        decided.unwrap_or(SnapshotProgress::Incomplete)
    }

    #[test]
    fn a_large_image_is_split_into_parts_that_are_all_needed() {
        let image = image_with(20_000);
        let records = Vec::from_iter(snapshot_records(&image, BEGIN, 5).unwrap());
        assert!(records.len() > 4, "{}", records.len());
        for record in &records {
            let size_bytes = MetadataRecord::Snapshot(record.clone()).size_bytes_max();
            assert!(size_bytes < RunnerLimits::default().batch.size_bytes_max / 8);
        }
        assert_eq!(read(records[1..].to_vec()), SnapshotProgress::Abandoned);
        assert!(read(records) == SnapshotProgress::Complete(Box::new(image)));
    }

    #[test]
    fn a_snapshot_is_complete_only_if_it_ends_before_the_next_begins() {
        let image = image_with(1);
        let records =
            |begin| Vec::from_iter(snapshot_records(&image, begin, 5).unwrap()).try_into();
        let [part, end]: [SnapshotRecord; 2] = records(BEGIN).unwrap();
        let [other_part, other_end]: [SnapshotRecord; 2] = records(Offset(3)).unwrap();
        assert_eq!(read([part.clone()]), SnapshotProgress::Incomplete);
        let next = SnapshotRecord::Begin { time_ms: 6 };
        assert_eq!(
            read([part.clone(), next, end.clone()]),
            SnapshotProgress::Abandoned
        );
        assert_eq!(
            read([other_part, part, other_end, end]),
            SnapshotProgress::Complete(Box::new(image))
        );
    }
}
