//! Whether a replica that has survived a disaster can get its missing records from the partition's backup.

use std::io::{self, ErrorKind};

use ottla_protocol::Offset;
use ottla_protocol::records::{BatchHeader, Batches};
use ottla_replication::ReplicaSummary;

use super::directory::read_again;
use super::manifest::BackupManifest;
use super::restore_plan::read_index;
use crate::layout::backup_segment_key;
use crate::store::Store;

impl BackupManifest {
    /// Why this backup cannot continue a log that ends before it. `is_loading` says that the log is known to be a part of it.
    ///
    /// # Errors
    /// The store cannot be read.
    pub async fn obstacle_to_continuing(
        &self,
        store: &Store,
        partition: i32,
        log: &ReplicaSummary,
        is_loading: bool,
    ) -> io::Result<Option<String>> {
        if self.tiered.is_some() && log.end_offset < self.start {
            return Ok(Some(
                "the records in between are only in tiered segments".to_owned(),
            ));
        }
        let mut needed = self.clone();
        needed.objects.retain(|it| it.next_offset > log.end_offset);
        if let Some(damaged) = needed
            .damaged_objects(store, partition, false)
            .await?
            .first()
        {
            return Ok(Some(format!("{} is missing or damaged", damaged.key)));
        }
        match self.batch_before(store, partition, log.end_offset).await {
            Ok(Some(batch)) if !is_loading && !is_last_batch(&batch, log) => Ok(Some(format!(
                "it has another record at offset {} than the surviving replica",
                log.end_offset - 1
            ))),
            Ok(_) => Ok(None),
            Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::NotFound) => {
                Ok(Some(error.to_string()))
            }
            Err(error) => Err(error),
        }
    }

    /// The batch that has the offset before `end`, unless retention or compaction has removed it.
    async fn batch_before(
        &self,
        store: &Store,
        partition: i32,
        end: Offset,
    ) -> io::Result<Option<BatchHeader>> {
        let mut objects = self.objects.iter();
        let Some(segment) = objects.find(|it| it.object.base_offset < end && end <= it.next_offset)
        else {
            return Ok(None);
        };
        let key = &backup_segment_key(segment.object, partition);
        let index = read_index(store, key, segment).await?;
        let Some(chunk) = index.chunks_from(end - 1).first() else {
            return Ok(None);
        };
        let bytes = read_again(|| chunk.download(store, key)).await?;
        let mut headers = Batches(bytes).flatten().map(|it| it.header);
        Ok(headers.find(|it| it.base_offset < end && end <= it.next_offset()))
    }
}

/// Equal epochs prove nothing, so the checksums must be equal too, unless compaction has changed the batch.
fn is_last_batch(batch: &BatchHeader, log: &ReplicaSummary) -> bool {
    batch.next_offset() == log.end_offset
        && log
            .last_record_epoch
            .is_none_or(|it| it == batch.partition_leader_epoch)
        && (log.last_batch_crc.is_none_or(|it| it == batch.crc) || !is_original(batch))
}

/// Whether a batch is still as it was written.
pub(super) fn is_original(batch: &BatchHeader) -> bool {
    batch.record_count == batch.last_offset_delta + 1 && !batch.attributes.has_delete_horizon()
}

#[cfg(test)]
mod tests {
    use ottla_protocol::LeaderEpoch;
    use ottla_protocol::records::{BatchBuilder, Compression};

    use super::*;

    #[test]
    fn a_log_continues_only_a_batch_with_its_end_its_epoch_and_its_checksum() {
        let mut builder = BatchBuilder::new(Compression::None);
        (0..2).for_each(|_| builder.push(7, Some(b"k"), Some(b"v"), &[]));
        let mut batch = builder.build().unwrap().header;
        (batch.base_offset, batch.partition_leader_epoch) = (Offset(8), LeaderEpoch(3));
        let log = |end, epoch, crc| ReplicaSummary {
            end_offset: Offset(end),
            last_record_epoch: Some(LeaderEpoch(epoch)),
            last_batch_crc: Some(crc),
            ..ReplicaSummary::default()
        };
        let crc = batch.crc;
        assert!(is_last_batch(&batch, &log(10, 3, crc)));
        for other in [log(9, 3, crc), log(10, 2, crc), log(10, 3, !crc)] {
            assert!(!is_last_batch(&batch, &other), "{other:?}");
        }
        batch.record_count = 1;
        assert!(is_last_batch(&batch, &log(10, 3, !crc)));
    }
}
