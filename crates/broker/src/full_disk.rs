//! Frees space in the log directories that are full, without waiting for the next retention check or for
//! `file.delete.delay.ms`.
//!
//! A leader first tries to commit the deletion as usual. Then each replica on the full disk deletes its own expired
//! records, and those that its leader has deleted, because it may have no space to receive the frame that says so.

use std::sync::Weak;

use futures::StreamExt;
use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::limits::{
    FULL_DISK_CHECK_INTERVAL, FULL_DISK_CONCURRENCY_MAX, RETENTION_TIMEOUT,
};
use ottla_platform::work::blocking;
use ottla_replication::{Partition, RetentionError};
use ottla_storage::LogDir;
use tokio::time::{sleep, timeout};

use crate::log_maintenance::apply_retention;

pub(crate) async fn free_space(broker: Weak<BrokerContext>) {
    loop {
        sleep(FULL_DISK_CHECK_INTERVAL).await;
        let Some(broker) = broker.upgrade() else {
            return;
        };
        let directories = broker.storage.directories.iter();
        let full: Vec<LogDir> = directories.filter(|it| it.is_full()).cloned().collect();
        if full.is_empty() {
            continue;
        }
        // The directories free what they can by themselves first, because a deletion needs some space too.
        maintain(full.clone()).await;
        let mut replicas = broker.replicas_to_clean();
        replicas.retain(|it| it.partition.log().directory().is_full());
        let broker = &*broker;
        let free = |partition: Partition| async move {
            if let Ok(Err(error)) =
                timeout(RETENTION_TIMEOUT, free_replica(broker, &partition)).await
            {
                tracing::warn!(partition = %partition.log().name(), %error, "Could not free space on the full disk; retrying");
            }
        };
        futures::stream::iter(replicas)
            .for_each_concurrent(FULL_DISK_CONCURRENCY_MAX, |it| free(it.partition))
            .await;
        maintain(full).await;
    }
}

async fn maintain(directories: Vec<LogDir>) {
    // The regular maintenance reports errors.
    let _ = blocking(move || directories.iter().for_each(|it| drop(it.free_space()))).await;
}

async fn free_replica(broker: &BrokerContext, partition: &Partition) -> Result<(), RetentionError> {
    let (now_ms, group) = (broker.clock.now_ms(), partition.log().identity().group_id);
    let mut leader_start = None;
    if partition.is_leader() {
        let _ = timeout(FULL_DISK_CHECK_INTERVAL, apply_retention(partition, now_ms)).await;
    } else if let Some(leader) = broker.peers.leader(group) {
        let outline = broker.peers.outline_of_replica(leader.node, group).await;
        leader_start = outline.map(|it| it.log_start_offset);
    }
    if let Some(log_start_offset) = partition.free_space(now_ms, leader_start).await? {
        tracing::info!(
            partition = %partition.log().name(), log_start_offset = log_start_offset.0,
            "Deleted expired or deleted records from this replica alone, because its disk is full"
        );
    }
    partition.purge().await.map(drop)
}
