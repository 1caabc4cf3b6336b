//! Every replica builds the runs of its own log, so that a new leader has them at once.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::work::blocking;
use ottla_protocol::TopicId;
use ottla_replication::Partition;
use tokio::time::{Instant, sleep};

use crate::metadata_cache::MetadataCache;
use crate::partitions::ReplicaManager;

const CUT_INTERVAL: Duration = Duration::from_millis(500);
const MERGE_INTERVAL: Duration = Duration::from_secs(1);
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Runs until it is dropped. It sleeps while no topic needs runs.
pub async fn maintain_runs(metadata: Arc<MetadataCache>, partitions: Arc<ReplicaManager>) {
    let cut = |it: &Partition| it.log().cut_runs(it.watermarks().last_stable_offset);
    let merge = |it: &Partition| it.log().merge_runs().map(|()| false);
    // A large merge takes seconds, which must not delay the cuts.
    tokio::join!(
        repeat(&metadata, &partitions, CUT_INTERVAL, cut),
        repeat(&metadata, &partitions, MERGE_INTERVAL, merge)
    );
}

/// `step` blocks, and returns whether there may be more to do at once.
async fn repeat(
    metadata: &MetadataCache,
    partitions: &ReplicaManager,
    interval: Duration,
    step: fn(&Partition) -> io::Result<bool>,
) {
    let (mut changes, mut before) = (metadata.subscribe(), BTreeSet::<TopicId>::new());
    let mut warned_at: Option<Instant> = None;
    loop {
        changes.mark_unchanged();
        let image = metadata.current();
        let topics = BTreeSet::from_iter(image.job_topics().map(|it| it.id));
        let mut replicas = Vec::new();
        for topic in topics
            .union(&before)
            .filter_map(|id| image.topic_by_id(*id))
        {
            let open = (0..)
                .take(topic.partitions.len())
                .filter_map(|it| partitions.find_hosted(topic.id, it).ok());
            replicas.extend(open.map(|it| (it.partition, topics.contains(&topic.id))));
        }
        drop(image);
        let is_idle = topics.is_empty();
        before = topics;
        let mut has_more = false;
        if !replicas.is_empty() {
            let results = blocking(move || {
                let each = replicas.into_iter().map(|(it, is_used)| {
                    let result = if is_used {
                        step(&it)
                    } else {
                        it.log().remove_unused_runs().map(|()| false)
                    };
                    (it, result)
                });
                Vec::from_iter(each.filter(|it| !matches!(it.1, Ok(false))))
            });
            for (partition, result) in results.await.unwrap_or_default() {
                has_more |= result.is_ok();
                if let Err(error) = result
                    && !partition.log().is_closed()
                    && warned_at.is_none_or(|it| it.elapsed() >= WARNING_INTERVAL)
                {
                    warned_at = Some(Instant::now());
                    tracing::warn!(partition = %partition.log().name(), %error, "Could not write an index file of the partition; retrying");
                }
            }
        }
        if is_idle && changes.changed().await.is_err() {
            return;
        } else if !has_more {
            sleep(interval).await;
        }
    }
}
