//! Reads the committed batches of partitions up to fixed ends.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ottla_client::consumer::{ConsumerError, FetchedRecordsIter, OffsetResetPolicy};
use ottla_client::{
    Client, ClientError, Consumer, ConsumerConfig, IsolationLevel, OffsetSpec, StartFrom,
    TopicPartition,
};
use ottla_protocol::Offset;
use ottla_protocol::records::{Batch, RecordReaders};
use tokio::time::{Instant, timeout_at};

use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::findings::some_of;

/// The consumer would wait for a leader for ever.
const STALL_MAX: Duration = Duration::from_secs(60);
const ISOLATION: IsolationLevel = IsolationLevel::ReadCommitted;

pub(crate) type OffsetRanges = BTreeMap<TopicPartition, Range<Offset>>;

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct ScannedBatch {
    pub(crate) partition: TopicPartition,
    /// Records before this offset are in the batch, but deleted or not asked for.
    pub(crate) from: Offset,
    pub(crate) batch: Batch,
}

impl ScannedBatch {
    pub(crate) fn records(&self) -> FetchedRecordsIter {
        let (batches, readers) = (vec![self.batch.clone()], RecordReaders::default());
        FetchedRecordsIter::new(self.partition.clone(), batches, self.from, &readers)
    }
}

pub(crate) fn partitions_of(topic: &str, count: i32) -> impl Iterator<Item = TopicPartition> {
    let first = TopicPartition::new(topic, 0);
    (0..count).map(move |partition| TopicPartition::new(first.topic.clone(), partition))
}

/// From the first offset of each partition to its end for this isolation level.
pub(crate) async fn ranges(
    client: &Client,
    partitions: &[TopicPartition],
    isolation: IsolationLevel,
) -> Result<OffsetRanges, ClientError> {
    let starts = offsets(client, partitions, OffsetSpec::Earliest, isolation).await?;
    let ends = offsets(client, partitions, OffsetSpec::Latest, isolation).await?;
    let both = starts.into_iter().zip(ends.into_values());
    Ok(both
        .map(|((partition, start), end)| (partition, start..end))
        .collect())
}

/// One offset of each partition, or the first error.
pub(crate) async fn offsets(
    client: &Client,
    partitions: &[TopicPartition],
    spec: OffsetSpec,
    isolation: IsolationLevel,
) -> Result<BTreeMap<TopicPartition, Offset>, ClientError> {
    let asked = partitions.iter().map(|it| (it.clone(), spec)).collect();
    let admin = client.admin();
    let listed = admin.list_offsets(asked, isolation);
    let listed = listed.await.into_iter();
    listed
        .map(|(partition, listed)| Ok((partition, listed?.offset)))
        .collect()
}

pub(crate) fn span(range: &Range<Offset>) -> u64 {
    (range.end - range.start).try_into().unwrap_or(0)
}

/// Visits the batches in the ranges, in order within each partition. `countdown` counts offsets. Records that
/// retention deletes before they are read are passed over with a message. Returns the offset at which each such partition
/// was continued.
pub(crate) async fn scan(
    client: &Client,
    mut left: OffsetRanges,
    countdown: &mut Countdown,
    mut visit: impl FnMut(ScannedBatch) -> Result<(), CommandError>,
) -> Result<BTreeMap<TopicPartition, Offset>, CommandError> {
    let mut deleted = BTreeMap::new();
    loop {
        left.retain(|_, range| !range.is_empty());
        if left.is_empty() {
            return Ok(deleted);
        }
        let Some(overtaken) = read(client, &mut left, countdown, &mut visit).await? else {
            return Ok(deleted);
        };
        let partitions: Vec<TopicPartition> = left.keys().cloned().collect();
        let starts = offsets(client, &partitions, OffsetSpec::Earliest, ISOLATION).await?;
        if starts[&overtaken] <= left[&overtaken].start {
            return Err(CommandError::failed(format!(
                "partition {overtaken} was truncated while it was being read"
            )));
        }
        for (partition, range) in &mut left {
            let start = starts[partition].min(range.end);
            if start > range.start {
                message!(
                    "ottla: {partition}: records before offset {start} were deleted before they could be read"
                );
                countdown.add(span(&(range.start..start)));
                range.start = start;
                deleted.insert(partition.clone(), start);
            }
        }
    }
}

/// Reads until nothing is left, or until a partition no longer has its next offset, which is returned.
async fn read(
    client: &Client,
    left: &mut OffsetRanges,
    countdown: &mut Countdown,
    visit: &mut impl FnMut(ScannedBatch) -> Result<(), CommandError>,
) -> Result<Option<TopicPartition>, CommandError> {
    let config = ConsumerConfig {
        isolation: ISOLATION,
        offset_reset: OffsetResetPolicy::Fail,
        ..ConsumerConfig::default()
    };
    let start = |(partition, range): (&TopicPartition, &Range<Offset>)| {
        (partition.clone(), StartFrom::Offset(range.start))
    };
    let mut consumer = Consumer::new(client, config, left.iter().map(start));
    let mut deadline = Instant::now() + STALL_MAX;
    while !left.is_empty() {
        let fetched = match timeout_at(deadline, consumer.next()).await {
            Ok(Ok(fetched)) if Instant::now() < deadline => fetched,
            Ok(Ok(_)) | Err(_) => return Err(stalled(left)),
            Ok(Err(error)) if error.partition().is_some_and(|it| !left.contains_key(it)) => {
                continue;
            }
            Ok(Err(ConsumerError::OutOfRange { partition, .. })) => return Ok(Some(partition)),
            Ok(Err(error)) => return Err(CommandError::failed(error)),
        };
        let Some(range) = left.get_mut(&fetched.partition) else {
            continue;
        };
        for batch in fetched.batches() {
            if batch.header.base_offset < range.end && batch.header.record_count > 0 {
                visit(ScannedBatch {
                    partition: fetched.partition.clone(),
                    from: range.start.max(batch.header.base_offset),
                    batch: batch.clone(),
                })?;
            }
        }
        let next = fetched.next_offset.min(range.end);
        if next > range.start {
            countdown.add(span(&(range.start..next)));
            deadline = Instant::now() + STALL_MAX;
            range.start = next;
        }
        if range.is_empty() {
            left.remove(&fetched.partition);
        }
    }
    Ok(None)
}

fn stalled(left: &OffsetRanges) -> CommandError {
    let names: Vec<String> = left.keys().map(ToString::to_string).collect();
    CommandError::failed(format!(
        "no records were received from {} for {} s: check `ottla cluster health`",
        some_of(&names),
        STALL_MAX.as_secs()
    ))
}
