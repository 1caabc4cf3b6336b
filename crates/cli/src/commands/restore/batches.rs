//! Writes the batches of a backup at the offsets that they had. Empty batches fill the holes between them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::records::copied::fill_hole;
use ottla_protocol::records::restored::{BATCHES_MAX, for_restore};
use ottla_protocol::records::{Batch, RECORD_BYTES_ANY};
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::{Instant, sleep};

use super::contents::BackupContents;
use super::source::RestoreSource;
use super::target::RestoreProgress;
use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::scan::{self, ScannedBatch};

/// Of one request, unless its first batch is larger.
const REQUEST_BYTES_MAX: usize = 1 << 20;
/// This much is read from the file before it is written.
const BUFFER_BYTES_MAX: usize = 16 << 20;
const REQUESTS_IN_FLIGHT_MAX: usize = 32;
/// How long a leader can take to learn the topic's configs, or to commit an earlier attempt.
const SETTLE_MAX: Duration = Duration::from_secs(10);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The batches of a partition that have been read, and not yet written.
struct PendingBatches {
    batches: Vec<Batch>,
    /// The end of the partition after them.
    end: Offset,
}

pub(super) async fn append(
    client: &Client,
    source: RestoreSource<'_>,
    contents: &BackupContents,
    progress: &RestoreProgress,
) -> Result<(), CommandError> {
    let mut countdown = Countdown::start("restoring", progress.records_left(contents));
    let mut pending = BTreeMap::new();
    for partition in contents
        .partitions
        .keys()
        .filter(|it| progress.end_of(it) < contents.end_of(it))
    {
        pending.insert(
            partition.clone(),
            PendingBatches {
                batches: Vec::new(),
                end: Offset(progress.end_of(partition)),
            },
        );
    }
    let (mut reader, mut flushed_at) = (source.batches()?, 0);
    while let Some(scanned) = reader.next_batch()? {
        let partition = scanned.partition.clone();
        if let Some(of_partition) = pending.get_mut(&partition) {
            of_partition
                .add(scanned)
                .map_err(|why| cannot_keep(&partition, why))?;
        }
        if reader.position - flushed_at >= BUFFER_BYTES_MAX as u64 {
            countdown.add(write_all(client, &mut pending).await?);
            flushed_at = reader.position;
            // Lets an interruption be noticed also while nothing has to be written.
            tokio::task::yield_now().await;
        }
    }
    for (partition, PendingBatches { batches, end }) in &mut pending {
        fill_hole(end, Offset(contents.end_of(partition)), batches)
            .map_err(|why| cannot_keep(partition, why))?;
    }
    countdown.add(write_all(client, &mut pending).await?);
    move_starts(client, contents, progress).await
}

impl PendingBatches {
    fn add(
        &mut self,
        ScannedBatch {
            from, mut batch, ..
        }: ScannedBatch,
    ) -> Result<(), Box<dyn std::error::Error>> {
        let header = batch.header;
        if header.next_offset() <= self.end {
            return Ok(());
        } else if header.base_offset < self.end {
            return Err(format!(
                "it ends at offset {}, which is inside a batch of the backup",
                self.end
            )
            .into());
        } else if header.base_offset < from {
            // The old cluster had deleted the first records of this batch.
            batch = batch.retain(RECORD_BYTES_ANY, None, |_, it| it.offset >= from)?;
            if batch.header.record_count == 0 {
                return Ok(());
            }
        }
        fill_hole(&mut self.end, header.base_offset, &mut self.batches)?;
        self.batches.push(batch);
        self.end = header.next_offset();
        Ok(())
    }
}

fn cannot_keep(partition: &TopicPartition, why: impl std::fmt::Display) -> CommandError {
    CommandError::failed(format!(
        "cannot keep the offsets of {partition}: {why}; to give the records new offsets, use --renumber"
    ))
}

/// Returns the number of records.
async fn write_all(
    client: &Client,
    pending: &mut BTreeMap<TopicPartition, PendingBatches>,
) -> Result<u64, CommandError> {
    let writes = pending
        .iter_mut()
        .filter(|it| !it.1.batches.is_empty())
        .map(|(partition, it)| async move {
            let batches =
                Vec::from_iter(std::mem::take(&mut it.batches).into_iter().map(for_restore));
            write(client, partition, &batches).await?;
            Ok(batches
                .iter()
                .map(|it| it.header.record_count as u64)
                .sum::<u64>())
        });
    let written = futures::stream::iter(writes).buffer_unordered(REQUESTS_IN_FLIGHT_MAX);
    written
        .try_fold(0, |sum, count| async move { Ok(sum + count) })
        .await
}

async fn write(
    client: &Client,
    partition: &TopicPartition,
    mut batches: &[Batch],
) -> Result<(), CommandError> {
    let (mut may_be_written, mut failing_since) = (false, None);
    while !batches.is_empty() {
        let mut bytes = 0;
        let fitting = batches.iter().take(BATCHES_MAX).take_while(|it| {
            bytes += it.size_bytes();
            bytes <= REQUEST_BYTES_MAX
        });
        let (sent, rest) = batches.split_at(fitting.count().max(1));
        let Err(failure) = client.admin().append_restored(partition, sent).await else {
            (batches, may_be_written, failing_since) = (rest, false, None);
            continue;
        };
        may_be_written |= failure.may_be_written;
        let is_late = failing_since.get_or_insert_with(Instant::now).elapsed() > SETTLE_MAX;
        match failure.error.code() {
            Some(ErrorCode::OffsetOutOfRange) if may_be_written && !is_late => {
                let (asked, isolation) = (
                    std::slice::from_ref(partition),
                    IsolationLevel::ReadUncommitted,
                );
                let end =
                    scan::offsets(client, asked, OffsetSpec::Latest, isolation).await?[partition];
                if let Some(last) = sent.iter().position(|it| it.header.next_offset() == end) {
                    (batches, failing_since) = (&batches[last + 1..], None);
                }
            }
            Some(ErrorCode::OffsetOutOfRange) => {
                return Err(CommandError::failed(format!(
                    "{partition} no longer ends at offset {}, because another client has written to it",
                    sent[0].header.base_offset
                )));
            }
            Some(ErrorCode::InvalidRecord) if !is_late => {}
            Some(ErrorCode::InvalidRecord) => return Err(cannot_keep(partition, failure.error)),
            _ => return Err(failure.error.into()),
        }
        sleep(CHECK_INTERVAL).await;
    }
    Ok(())
}

/// Without the permission for this, a partition begins with offsets that have no records, which consumers skip. A topic that
/// an earlier run has finished may be compacted.
async fn move_starts(
    client: &Client,
    contents: &BackupContents,
    progress: &RestoreProgress,
) -> Result<(), CommandError> {
    let is_behind = |partition: &TopicPartition, start| {
        progress.ranges.get(partition).map_or(0, |it| it.start.0) < start
    };
    let starts = contents
        .partitions
        .iter()
        .filter(|(partition, it)| is_behind(partition, it.start));
    let starts = starts
        .map(|(partition, it)| (partition.clone(), Offset(it.start)))
        .collect();
    for error in client
        .admin()
        .delete_records(starts)
        .await
        .into_values()
        .filter_map(Result::err)
    {
        if !matches!(
            error.code(),
            Some(ErrorCode::TopicAuthorizationFailed | ErrorCode::PolicyViolation)
        ) {
            return Err(error.into());
        }
    }
    Ok(())
}
