//! Chooses the offsets that a backup covers. A partition can be read only up to its first open transaction, and not at
//! all while it is held because its topic grows, so the backup waits for both.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use tokio::time::{Instant, sleep};

use super::manifest::{BackedUpTopic, BackupManifest};
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::scan::{self, OffsetRanges};

/// This is enough for the transactions of stream processors, which are open nearly all the time.
const SILENT_WAIT: Duration = Duration::from_secs(2);
const TOPICS_AT_ONCE: usize = 16;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// How long a backup waits for records that it cannot read yet.
#[derive(Clone, Copy)]
pub(super) struct RecordWait {
    pub(super) timeout: Duration,
    /// Whether it then continues without them.
    pub(super) accepts_loss: bool,
}

/// Waits for the holds and for the transactions that are open now, but not for later ones. Notes in each topic its offsets
/// and what it still lacks.
pub(super) async fn choose(
    client: &Client,
    manifest: &mut BackupManifest,
    wait: RecordWait,
) -> Result<OffsetRanges, CommandError> {
    let partitions: Vec<TopicPartition> = manifest
        .topics
        .iter()
        .flat_map(|it| scan::partitions_of(&it.name, it.partitions))
        .collect();
    // Before the offsets are read, because a held partition looks empty.
    note_holds(client, &mut manifest.topics, |it| it.partitions % 2 == 0).await?;
    let mut written = scan::ranges(client, &partitions, IsolationLevel::ReadUncommitted).await?;
    let (began, mut is_announced) = (Instant::now(), false);
    loop {
        let ranges = note_ranges(client, &mut manifest.topics, &written).await?;
        let Some(obstacle) = obstacle(manifest) else {
            return Ok(ranges);
        };
        if began.elapsed() >= wait.timeout {
            return wait.accepts_loss.then_some(ranges).ok_or_else(|| {
                CommandError::failed(format!(
                    "no backup was written, because {obstacle}; wait longer with --timeout, or leave out the \
                     records that cannot be read with --accept-loss"
                ))
            });
        } else if !is_announced && began.elapsed() >= SILENT_WAIT {
            message!("ottla: waiting, because {obstacle}");
            is_announced = true;
        }
        sleep(CHECK_INTERVAL.max(began.elapsed() / 16)).await;
        let is_held = |it: &BackedUpTopic| !it.held_partitions.is_empty();
        let held = manifest.topics.iter().flat_map(|topic| {
            let numbers = topic.held_partitions.iter();
            numbers.map(|it| TopicPartition::new(topic.name.as_str(), *it))
        });
        let held = Vec::from_iter(held.filter(|it| written.contains_key(it)));
        if manifest.topics.iter().any(is_held) {
            note_holds(client, &mut manifest.topics, is_held).await?;
            written.extend(scan::ranges(client, &held, IsolationLevel::ReadUncommitted).await?);
        }
    }
}

async fn note_holds(
    client: &Client,
    topics: &mut [BackedUpTopic],
    may_be_held: impl Fn(&BackedUpTopic) -> bool,
) -> Result<(), ClientError> {
    let doubled = topics.iter_mut().filter(|it| may_be_held(it));
    let asked = doubled.map(|topic| async move {
        topic.held_partitions = client.admin().held_partitions(&topic.name).await?;
        Ok::<(), ClientError>(())
    });
    stream::iter(Vec::from_iter(asked))
        .buffered(TOPICS_AT_ONCE)
        .try_collect()
        .await
}

/// The ranges begin where the `written` ones do, so that the backup notices what is deleted while it waits.
async fn note_ranges(
    client: &Client,
    topics: &mut [BackedUpTopic],
    written: &OffsetRanges,
) -> Result<OffsetRanges, ClientError> {
    let (partitions, isolation) = (
        Vec::from_iter(written.keys().cloned()),
        IsolationLevel::ReadCommitted,
    );
    let ends = scan::offsets(client, &partitions, OffsetSpec::Latest, isolation).await?;
    let mut ranges = OffsetRanges::new();
    for topic in topics {
        (topic.offsets, topic.omitted_offsets) = (Vec::new(), BTreeMap::new());
        for partition in scan::partitions_of(&topic.name, topic.partitions) {
            let (all, end) = (&written[&partition], ends[&partition]);
            if end < all.end {
                let omitted = scan::span(&(end..all.end));
                topic.omitted_offsets.insert(partition.partition, omitted);
            }
            topic.offsets.push((all.start.0, end.0));
            ranges.insert(partition, all.start..end);
        }
    }
    Ok(ranges)
}

fn obstacle(manifest: &BackupManifest) -> Option<String> {
    let (held, omitted) = (manifest.held_partitions(), manifest.omitted_partitions());
    if !held.is_empty() {
        return Some(format!(
            "these partitions are held while their topic grows (see `ottla topic describe`): {}",
            some_of(&held)
        ));
    }
    (!omitted.is_empty()).then(|| {
        format!(
            "these partitions have an open transaction (see `ottla transaction list --open`): {}",
            some_of(&omitted)
        )
    })
}
