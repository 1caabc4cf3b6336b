//! Turns an image into the records of a snapshot, and back.

use ottla_protocol::Offset;

use crate::image::MetadataImage;
use crate::record::{self, MetadataDecodeError, SnapshotPart, SnapshotRecord, SnapshotSummary};

/// The size of a part, unless it has a single record that is larger. Other changes wait for at most one part.
const PART_BYTES_MAX: usize = 512 << 10;

/// The records of a snapshot do not recreate its image, which is a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the snapshot would not contain all of the cluster metadata; please report this as a bug")]
pub struct IncorrectSnapshot;

/// The parts and the end of the snapshot that began at this offset and time. Brokers will start from them and the log
/// before them will be deleted, so they are read back and compared with the image first.
///
/// # Errors
/// See [`IncorrectSnapshot`].
pub fn snapshot_records(
    image: &MetadataImage,
    begin_offset: Offset,
    time_ms: i64,
) -> Result<Vec<SnapshotRecord>, IncorrectSnapshot> {
    let mut parts: Vec<SnapshotPart> = Vec::new();
    let (mut part_bytes, mut size_bytes) = (0, 0);
    for encoded in image.to_snapshot().map(|it| record::encode(&it)) {
        size_bytes += encoded.len() as u64;
        part_bytes += encoded.len();
        match parts.last_mut() {
            Some(part) if part_bytes <= PART_BYTES_MAX => part.records.push(encoded),
            _ => {
                part_bytes = encoded.len();
                parts.push(SnapshotPart {
                    begin_offset,
                    records: vec![encoded],
                });
            }
        }
    }
    if image_of(&parts).ok().as_ref() != Some(image) {
        return Err(IncorrectSnapshot);
    }
    let end = SnapshotRecord::End(SnapshotSummary {
        begin_offset,
        time_ms,
        parts: u32::try_from(parts.len()).expect("the image fits in memory"),
        size_bytes,
    });
    let parts = parts.into_iter().map(SnapshotRecord::Part);
    Ok(parts.chain([end]).collect())
}

/// Reads one snapshot from the snapshot records after its begin.
pub struct SnapshotReader {
    begin_offset: Offset,
    parts: Vec<SnapshotPart>,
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
    pub fn new(begin_offset: Offset) -> SnapshotReader {
        SnapshotReader {
            begin_offset,
            parts: Vec::new(),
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
                self.parts.push(part);
                SnapshotProgress::Incomplete
            }
            SnapshotRecord::End(end) if end.begin_offset == self.begin_offset => {
                if usize::try_from(end.parts) == Ok(self.parts.len()) {
                    SnapshotProgress::Complete(Box::new(image_of(&self.parts)?))
                } else {
                    SnapshotProgress::Abandoned
                }
            }
            SnapshotRecord::Part(_) | SnapshotRecord::End(_) => SnapshotProgress::Incomplete,
        })
    }
}

fn image_of(parts: &[SnapshotPart]) -> Result<MetadataImage, MetadataDecodeError> {
    let mut image = MetadataImage::default();
    for encoded in parts.iter().flat_map(|part| &part.records) {
        image.apply(&record::decode(encoded)?);
    }
    Ok(image)
}

#[cfg(test)]
mod tests {
    use ottla_protocol::NodeId;
    use ottla_statemachine::RunnerLimits;

    use super::*;
    use crate::image::PartitionRegistration;
    use crate::record::{MetadataRecord, PartitionRecord, TopicRecord};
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
        let mut reader = SnapshotReader::new(BEGIN);
        let mut progress = records.into_iter().map(|it| reader.read(it).unwrap());
        let decided = progress.find(|it| *it != SnapshotProgress::Incomplete);
        decided.unwrap_or(SnapshotProgress::Incomplete)
    }

    #[test]
    fn a_large_image_is_split_into_parts_that_are_all_needed() {
        let image = image_with(20_000);
        let records = snapshot_records(&image, BEGIN, 5).unwrap();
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
        let records = |begin| snapshot_records(&image, begin, 5).unwrap().try_into();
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
