//! Appends the records of a backup to the log of a partition that is being restored, at their offsets.
//!
//! Aborted batches and transaction markers are left out, and empty batches fill the holes. The records are replicated like
//! any others, so a new leader continues at the end of its log. A replica that has survived a disaster gets the markers too,
//! because they end the transactions that are open in its log.

use std::collections::{BTreeMap, VecDeque};
use std::io::{self, ErrorKind};
use std::ops::Range;

use bytes::Bytes;
use futures::{StreamExt, stream};
use ottla_protocol::records::copied::fill_hole;
use ottla_protocol::records::restored::for_restore;
use ottla_protocol::records::{Batch, BatchHeader, Batches, CheckedBatch};
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_replication::{AppendError, AppendTicket, Partition};
use ottla_storage::{AppendCondition, CompletedTransaction, RemoteSegment};
use tokio::sync::Semaphore;

use super::directory::{BackupDirectory, read_again};
use super::manifest::BackupManifest;
use super::restore_plan::read_index;
use crate::layout::backup_segment_key;
use crate::object::{CHUNK_BYTES, ObjectIndex};
use crate::store::Store;
use crate::throttle::Throttle;

/// Together, these limit the memory of a broker's restores to about 32 MiB. A partition takes a turn for each chunk that it
/// can have in memory, so many small partitions are loaded at once.
const TURNS: usize = 32;
const TURNS_PER_PARTITION_MAX: u64 = 8;
const DOWNLOADS_AT_ONCE: usize = 4;
const UNCOMMITTED_BYTES_MAX: usize = 4 * CHUNK_BYTES;
const UNCOMMITTED_BATCHES_MAX: usize = 4_096;

/// Shared by all partitions that a broker leads.
pub struct BackupLoader {
    store: Store,
    throttle: Throttle,
    turns: Semaphore,
}

impl BackupLoader {
    pub fn new(store: Store, bytes_per_second: u64) -> BackupLoader {
        BackupLoader {
            store,
            throttle: Throttle::new(bytes_per_second),
            turns: Semaphore::new(TURNS),
        }
    }

    /// Returns when the log is complete up to `end`. Only one call for a partition may run at a time.
    ///
    /// # Errors
    /// `Interrupted` if the broker no longer leads the partition. Any other error names what has to be repaired.
    pub async fn load(&self, partition: &Partition, end: Offset) -> io::Result<()> {
        let epoch = partition.leading_epoch().ok_or(ErrorKind::Interrupted)?;
        let turn = self.turns.acquire().await.map_err(io::Error::other)?;
        let directory = BackupDirectory::of(partition.log());
        let Some(plan) = self.read_plan(partition, end).await? else {
            return Ok(());
        };
        drop(turn);
        let chunks = plan.size_bytes().div_ceil(CHUNK_BYTES as u64);
        let _turns = self
            .turns
            .acquire_many(chunks.clamp(1, TURNS_PER_PARTITION_MAX) as u32)
            .await;
        let mut appender = Appender {
            partition,
            epoch,
            start: plan.log_start(),
            end: partition.watermarks().log_end_offset,
            uncommitted: VecDeque::new(),
            uncommitted_bytes: 0,
        };
        self.load_objects(&plan, directory.partition, &mut appender)
            .await?;
        let mut fillers = Vec::new();
        fill_hole(&mut { appender.end }, plan.end, &mut fillers).map_err(io::Error::other)?;
        appender.append(fillers).await?;
        appender.raise_start().await
    }

    /// `None` if nothing is left to load.
    async fn read_plan(
        &self,
        partition: &Partition,
        end: Offset,
    ) -> io::Result<Option<BackupManifest>> {
        let directory = BackupDirectory::of(partition.log());
        match partition.continuation() {
            Some(_) if !partition.is_half_restored() => return Ok(None),
            Some(decided) => {
                return directory
                    .read_earlier(&self.store, decided.manifest)
                    .await
                    .map(Some);
            }
            None => {}
        }
        match directory.read_newest(&self.store).await {
            Ok(Some(plan)) if plan.is_restore_plan && plan.end == end => Ok(Some(plan)),
            Err(error)
                if error.kind() != ErrorKind::InvalidData || partition.is_half_restored() =>
            {
                Err(error)
            }
            // The partition has a newer backup already, or was restored from tiered segments.
            _ if !partition.is_half_restored() => Ok(None),
            _ => Err(io::Error::other(format!(
                "the manifest of the backup in {} was missing or damaged when the restore began, or has been \
                 removed since; restore the topic again with `ottla restore --topic TOPIC --accept-loss --as NAME`, and \
                 only then delete this one",
                directory.path()
            ))),
        }
    }

    async fn load_objects(
        &self,
        plan: &BackupManifest,
        number: i32,
        appender: &mut Appender<'_>,
    ) -> io::Result<()> {
        let is_wanted = |it: &&RemoteSegment| it.next_offset > appender.end;
        for segment in Vec::from_iter(plan.objects.iter().filter(is_wanted)) {
            let key = &backup_segment_key(segment.object, number);
            let index = read_index(&self.store, key, segment).await?;
            let reader = ObjectBatches {
                keeps_markers: appender.partition.continuation().is_some(),
                ..ObjectBatches::new(&index, segment, plan.start)
            };
            let chunks = index.chunks_from(appender.end.max(plan.start)).to_vec();
            let downloads = stream::iter(chunks).map(|chunk| async move {
                self.throttle.take(chunk.size_bytes as usize).await;
                read_again(|| chunk.download(&self.store, key)).await
            });
            let mut downloads = downloads.buffered(DOWNLOADS_AT_ONCE);
            while let Some(bytes) = downloads.next().await {
                let batches = reader.to_append(bytes?, appender.end);
                appender
                    .append(batches.ok_or_else(|| self.store.corrupt(key))?)
                    .await?;
            }
        }
        Ok(())
    }
}

/// What a restore makes of the batches of one object. Whatever says that a backup can be restored asks it too.
pub struct ObjectBatches {
    /// By producer and first offset.
    aborted: BTreeMap<(i64, Offset), CompletedTransaction>,
    /// The offsets that the manifest gives the object.
    offsets: Range<Offset>,
    /// The start of the backup.
    start: Offset,
    keeps_markers: bool,
}

impl ObjectBatches {
    pub fn new(index: &ObjectIndex, segment: &RemoteSegment, start: Offset) -> ObjectBatches {
        let aborted = index.aborted.iter();
        ObjectBatches {
            aborted: aborted
                .map(|it| ((it.producer_id, it.first_offset), *it))
                .collect(),
            offsets: segment.object.base_offset..segment.next_offset,
            start,
            keeps_markers: false,
        }
    }

    /// Whether a restore accepts a chunk of the object.
    pub fn accepts(&self, chunk: Bytes) -> bool {
        self.to_append(chunk, self.offsets.start).is_some()
    }

    /// The batches of a chunk that continue a log which ends at `end`. `None` if they do not fit it, or the manifest.
    fn to_append(&self, chunk: Bytes, mut end: Offset) -> Option<Vec<Batch>> {
        let mut batches = Vec::new();
        for batch in self.committed(chunk)? {
            let header = batch.header;
            if header.next_offset() <= end {
                continue;
            } else if header.base_offset < end.max(self.offsets.start)
                || header.next_offset() > self.offsets.end
            {
                return None;
            }
            fill_hole(&mut end, header.base_offset, &mut batches).ok()?;
            end = header.next_offset();
            batches.push(
                if header.has_producer() && !header.attributes.is_control() {
                    for_restore(batch)
                } else {
                    batch
                },
            );
        }
        Some(batches)
    }

    /// The batches of a chunk that have committed records from the start on. `None` if one is malformed.
    pub(super) fn committed(&self, chunk: Bytes) -> Option<Vec<Batch>> {
        let mut batches: Vec<Batch> = Batches(chunk).collect::<Result<_, _>>().ok()?;
        batches.retain(|Batch { header, .. }| {
            let is_wanted = if header.attributes.is_control() {
                self.keeps_markers && header.has_producer()
            } else {
                !self.is_aborted(header)
            };
            is_wanted && header.record_count > 0 && header.next_offset() > self.start
        });
        Some(batches)
    }

    fn is_aborted(&self, header: &BatchHeader) -> bool {
        let mut begun = self
            .aborted
            .range(..=(header.producer_id, header.base_offset));
        header.attributes.is_transactional()
            && begun.next_back().is_some_and(|(_, it)| it.contains(header))
    }
}

struct Appender<'a> {
    partition: &'a Partition,
    epoch: LeaderEpoch,
    /// The log start offset that the partition had.
    start: Offset,
    /// The end of the log, with the batches that are not committed yet.
    end: Offset,
    /// Each with the size of its batch.
    uncommitted: VecDeque<(AppendTicket, usize)>,
    uncommitted_bytes: usize,
}

impl Appender<'_> {
    async fn append(&mut self, batches: Vec<Batch>) -> io::Result<()> {
        for batch in batches {
            let (header, bytes) = (batch.header, batch.size_bytes());
            let condition = AppendCondition {
                term: Some(self.epoch),
                base_offset: Some(header.base_offset),
                keeps_timestamps: true,
                ..AppendCondition::default()
            };
            let ticket = self
                .partition
                .propose(CheckedBatch::trusted(batch), Some(condition));
            self.uncommitted.push_back((ticket, bytes));
            self.uncommitted_bytes += bytes;
            let previous_end = std::mem::replace(&mut self.end, header.next_offset());
            if previous_end < self.start && self.start <= self.end {
                self.raise_start().await?;
            }
            while self.uncommitted_bytes > UNCOMMITTED_BYTES_MAX
                || self.uncommitted.len() > UNCOMMITTED_BATCHES_MAX
            {
                self.wait_for_oldest().await?;
            }
        }
        Ok(())
    }

    async fn wait_for_oldest(&mut self) -> io::Result<()> {
        let Some((ticket, bytes)) = self.uncommitted.pop_front() else {
            return Ok(());
        };
        self.uncommitted_bytes -= bytes;
        match ticket.await {
            Ok(_) => Ok(()),
            Err(_) if self.partition.leading_epoch() != Some(self.epoch) => {
                Err(ErrorKind::Interrupted.into())
            }
            Err(AppendError::NotLeader | AppendError::Busy) => Err(ErrorKind::Interrupted.into()),
            Err(error) => Err(io::Error::other(error)),
        }
    }

    /// Waits for all batches, and hides the records that had been deleted from the first one.
    async fn raise_start(&mut self) -> io::Result<()> {
        while !self.uncommitted.is_empty() {
            self.wait_for_oldest().await?;
        }
        // An earlier attempt may have left batches that are not committed yet.
        let raised = self.partition.delete_records(self.start).await;
        let is_complete = self.partition.watermarks().high_watermark >= self.end;
        if raised.is_ok() && is_complete {
            Ok(())
        } else {
            Err(ErrorKind::Interrupted.into())
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ProducerEpoch;
    use ottla_protocol::records::{BatchBuilder, Compression, EndTransactionMarker, ProducerStamp};

    use super::*;

    /// A batch of two records in a transaction of this producer.
    fn batch(base_offset: i64, producer_id: i64) -> Batch {
        let mut builder = BatchBuilder::new(Compression::None).with_producer(ProducerStamp {
            producer_id,
            producer_epoch: ProducerEpoch(0),
            base_sequence: 0,
            transactional: true,
        });
        (0..2).for_each(|_| builder.push(7, Some(b"k"), Some(b"v"), &[]));
        let mut batch = builder.build().unwrap();
        batch.header.base_offset = Offset(base_offset);
        batch
    }

    /// Returns the base offset and the number of records of each batch.
    fn appended(start: i64, end: i64) -> Option<Vec<(i64, i32)>> {
        appended_of(0..11, start, end)
    }

    fn appended_of(offsets: Range<i64>, start: i64, end: i64) -> Option<Vec<(i64, i32)>> {
        let mut marker = EndTransactionMarker {
            commits: false,
            coordinator_epoch: LeaderEpoch(0),
        }
        .batch(1, ProducerEpoch(0), 7);
        marker.header.base_offset = Offset(6);
        let batches = [batch(0, 2), batch(2, 1), batch(4, 2), marker, batch(9, 1)];
        let aborted = CompletedTransaction {
            producer_id: 1,
            first_offset: Offset(2),
            marker_offset: Offset(6),
        };
        let chunk = Bytes::from_iter(batches.iter().flat_map(Batch::to_bytes));
        let object = ObjectBatches {
            aborted: [((1, Offset(2)), aborted)].into(),
            offsets: Offset(offsets.start)..Offset(offsets.end),
            start: Offset(start),
            keeps_markers: false,
        };
        let appended = object.to_append(chunk, Offset(end))?;
        assert!(
            appended
                .iter()
                .all(|it| !it.header.has_producer() && it.verify_crc().is_ok())
        );
        Some(
            appended
                .iter()
                .map(|it| (it.header.base_offset.0, it.header.record_count))
                .collect(),
        )
    }

    #[test]
    fn empty_batches_replace_aborted_batches_markers_and_holes() {
        assert_eq!(
            appended(0, 0),
            Some(vec![(0, 2), (2, 0), (4, 2), (6, 0), (9, 2)])
        );
    }

    #[test]
    fn batches_that_were_deleted_or_are_in_the_log_are_left_out() {
        assert_eq!(appended(5, 0), Some(vec![(0, 0), (4, 2), (6, 0), (9, 2)]));
        assert_eq!(appended(0, 6), Some(vec![(6, 0), (9, 2)]));
        assert_eq!(appended(0, 5), None);
    }

    #[test]
    fn a_batch_must_lie_within_the_offsets_of_its_object() {
        assert_eq!(
            [appended_of(1..11, 0, 0), appended_of(0..10, 0, 0)],
            [None, None]
        );
    }
}
