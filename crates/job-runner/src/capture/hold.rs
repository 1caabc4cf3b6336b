//! Tells the replicas of captured topics which records retention should keep for longer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_protocol::extensions::job_definition::{CAPTURE_TOPIC, JobDefinition};
use ottla_protocol::{Offset, TopicId};
use ottla_storage::RetentionHold;
use tokio::time::{Instant, sleep};

use crate::service::JobRunner;

/// How soon a new replica gets its hold.
const INTERVAL_MAX: Duration = Duration::from_secs(1);

/// By group and topic, the captured offsets as of the last time that they could be read.
type KnownOffsets = BTreeMap<(String, TopicId), BTreeMap<i32, Offset>>;

/// Runs until it is dropped. It sleeps while the cluster has no capture.
pub(crate) async fn hold_retention(runner: Arc<JobRunner>) {
    let (mut changes, interval) = (
        runner.broker.metadata_cache.subscribe(),
        runner.broker.config.log.retention_check_interval / 2,
    );
    let (mut known, mut held, mut read_at) = (KnownOffsets::new(), BTreeMap::new(), Instant::now());
    loop {
        changes.mark_unchanged();
        let holds = holds(&runner, &mut known);
        for &(topic_id, number) in holds.keys().chain(held.keys()) {
            if let Some(replica) = runner.open_replica(topic_id, number) {
                replica
                    .partition
                    .log()
                    .set_retention_hold(holds.get(&(topic_id, number)).copied());
            }
        }
        held = holds;
        if known.is_empty() {
            if changes.changed().await.is_err() {
                return;
            }
            continue;
        }
        sleep(interval.min(INTERVAL_MAX)).await;
        if read_at.elapsed() >= interval {
            read_at = Instant::now();
            Box::pin(read_offsets(&runner, &mut known)).await;
        }
    }
}

/// A capture whose offsets are not known holds all records. `known` gets an entry for each capture, and loses the others.
fn holds(runner: &JobRunner, known: &mut KnownOffsets) -> BTreeMap<(TopicId, i32), RetentionHold> {
    let (image, mut earlier, mut holds) = (
        runner.broker.metadata_cache.current(),
        std::mem::take(known),
        BTreeMap::new(),
    );
    for (group, configs) in image.defined_jobs() {
        let Some(topic) = configs
            .get(CAPTURE_TOPIC)
            .and_then(|it| image.topic(it.trim()))
        else {
            continue;
        };
        let Ok(Some(JobDefinition::Capture(definition))) = JobDefinition::parse(configs) else {
            continue;
        };
        let key = (group.to_owned(), topic.id);
        let offsets = earlier.remove(&key).unwrap_or_default();
        for number in (0..).take(topic.partitions.len()) {
            let own = RetentionHold {
                from: offsets.get(&number).copied().unwrap_or(Offset::ZERO),
                extra_ms: definition.hold_ms,
            };
            let hold: &mut RetentionHold = holds.entry((topic.id, number)).or_insert(own);
            *hold = RetentionHold {
                from: hold.from.min(own.from),
                extra_ms: hold.extra_ms.max(own.extra_ms),
            };
        }
        known.insert(key, offsets);
    }
    holds
}

/// After a failure, the others are left for the next time, so that new replicas do not wait long for their holds.
async fn read_offsets(runner: &JobRunner, known: &mut KnownOffsets) {
    let principal = JobPrincipal::administrator();
    for ((group, _), offsets) in known {
        let Ok(read) = runner
            .clients
            .with(&principal, async |client| {
                client.admin().group_offsets(group).await
            })
            .await
        else {
            return;
        };
        *offsets = read
            .into_iter()
            .filter_map(|(partition, it)| Some((partition.partition, it.ok()?.offset)))
            .collect();
    }
}
