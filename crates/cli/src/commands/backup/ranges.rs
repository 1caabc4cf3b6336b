//! Chooses the offsets that a backup covers. A partition can be read only up to its first open transaction, and not at
//! all while it is held because its topic grows.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use tokio::time::{Instant, sleep};

use super::manifest::BackedUpTopic;
use crate::scan::{self, OffsetRanges};

/// This is enough for the transactions of stream processors, which are open nearly all the time.
const TRANSACTION_WAIT_MAX: Duration = Duration::from_secs(2);
const TOPICS_AT_ONCE: usize = 16;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Waits briefly for the transactions that are open now, and notes in each topic its offsets and what they still hold back.
pub(super) async fn choose(
    client: &Client,
    topics: &mut [BackedUpTopic],
) -> Result<OffsetRanges, ClientError> {
    let partitions: Vec<TopicPartition> = topics
        .iter()
        .flat_map(|it| scan::partitions_of(&it.name, it.partitions))
        .collect();
    // Before the offsets are read, so that a partition that is released meanwhile is named too.
    let doubled = topics.iter_mut().filter(|it| it.partitions % 2 == 0);
    let asked = doubled.map(|topic| async move {
        topic.held_partitions = client.admin().held_partitions(&topic.name).await?;
        Ok::<(), ClientError>(())
    });
    stream::iter(Vec::from_iter(asked))
        .buffered(TOPICS_AT_ONCE)
        .try_collect::<()>()
        .await?;
    let isolation = IsolationLevel::ReadUncommitted;
    let ends = scan::offsets(client, &partitions, OffsetSpec::Latest, isolation).await?;
    let deadline = Instant::now() + TRANSACTION_WAIT_MAX;
    loop {
        let ranges = scan::ranges(client, &partitions, IsolationLevel::ReadCommitted).await?;
        let mut omitted: BTreeMap<&str, BTreeMap<i32, u64>> = BTreeMap::new();
        for ((partition, end), range) in ends.iter().zip(ranges.values()) {
            if range.end < *end {
                let of_topic = omitted.entry(&*partition.topic).or_default();
                of_topic.insert(partition.partition, scan::span(&(range.end..*end)));
            }
        }
        if omitted.is_empty() || Instant::now() >= deadline {
            for topic in topics.iter_mut() {
                topic.omitted_offsets = omitted.remove(topic.name.as_str()).unwrap_or_default();
                let own = scan::partitions_of(&topic.name, topic.partitions).map(|it| &ranges[&it]);
                topic.offsets = own.map(|it| (it.start.0, it.end.0)).collect();
            }
            return Ok(ranges);
        }
        sleep(CHECK_INTERVAL).await;
    }
}
