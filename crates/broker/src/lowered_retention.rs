//! Frees the space of a topic whose retention was lowered, without waiting for the next retention check or for the default
//! `file.delete.delay.ms`. Whoever lowers a retention usually needs the space now.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use futures::StreamExt;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::limits::{FULL_DISK_CONCURRENCY_MAX, RETENTION_TIMEOUT};
use ottla_broker_state::partitions::{OpenReplica, PartitionId};
use ottla_platform::work::blocking;
use ottla_protocol::TopicId;
use ottla_storage::LogConfig;
use tokio::time::{sleep, timeout};

use crate::log_maintenance::apply_retention;

const PASS_INTERVAL: Duration = Duration::from_millis(500);
/// A follower can only free what its leader has deleted, so each replica is checked this many times.
const PASSES: u32 = 20;

pub(crate) async fn free_space(broker: Weak<BrokerContext>) {
    let mut passes_left = BTreeMap::<PartitionId, u32>::new();
    loop {
        sleep(PASS_INTERVAL).await;
        let Some(broker) = broker.upgrade() else {
            return;
        };
        let shortened = broker.partitions.take_shortened().into_iter();
        passes_left.extend(shortened.map(|it| (it, PASSES)));
        if passes_left.is_empty() {
            continue;
        }
        let (mut replicas, now_ms) = (broker.replicas_to_clean(), broker.clock.now_ms());
        replicas.retain(|it| {
            let identity = it.partition.log().identity();
            passes_left.contains_key(&(TopicId(identity.topic_id), identity.partition))
        });
        futures::stream::iter(replicas)
            .for_each_concurrent(FULL_DISK_CONCURRENCY_MAX, |it| free_replica(it, now_ms))
            .await;
        passes_left.retain(|_, left| {
            *left -= 1;
            *left > 0
        });
    }
}

async fn free_replica(replica: OpenReplica, now_ms: i64) {
    let _ = timeout(
        RETENTION_TIMEOUT,
        apply_retention(&replica.partition, now_ms),
    )
    .await;
    // A longer delay was chosen to be able to undo just such a change.
    let delay_ms = replica.settings.log_config().file_delete_delay_ms;
    if delay_ms <= LogConfig::default().file_delete_delay_ms {
        let log = replica.partition.log().clone();
        // The regular maintenance reports a disk that fails.
        let _ = blocking(move || log.remove_deleted_files()).await;
    }
}
