//! The share sessions and share partitions of this broker, and their tasks.
//!
//! Locks are taken in this order: sessions, a partition of a session, groups, a share partition.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use ottla_platform::seed::Hashing;
use ottla_protocol::ErrorCode;
use ottla_share::batches::FailureKind;
use ottla_share::key::SharePartitionKey;
use ottla_share::partition::{DeliveryCounts, StateVersion};
use parking_lot::{Mutex, RwLock};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::coordinator::{ShareFailure, led_here};
use super::hosted::HostedSharePartition;
use super::sessions::{SessionUpdate, ShareSessionKey, ShareSessionView, ShareSessions};
use super::{shards, task};
use crate::context::BrokerContext;
use crate::limits::{
    DEAD_LETTER_WRITES_AT_ONCE_MAX, SHARE_PARTITIONS_MAX, SHARE_PEER_REQUESTS_MAX,
};
use crate::partitions::PartitionId;

pub struct ShareManager {
    pub(super) sessions: Mutex<ShareSessions>,
    pub(super) hosted: RwLock<HostedGroups>,
    /// `None` while the broker does not run.
    tasks: Mutex<Option<JoinSet<()>>>,
    pub(super) peer_requests: Semaphore,
    pub(super) dead_letter_writes: Semaphore,
    pub(super) dead_letter_failures: AtomicU64,
    /// For the keys of records.
    pub(super) hashing: Hashing,
}

#[derive(Default)]
pub(super) struct HostedGroups {
    pub(super) by_id: BTreeMap<String, HostedGroup>,
    pub(super) partition_count: usize,
}

#[derive(Default)]
pub(super) struct HostedGroup {
    pub(super) partitions: BTreeMap<PartitionId, Arc<HostedSharePartition>>,
    /// Of those that were unloaded, so that the group's counters do not fall.
    pub(super) earlier_counts: DeliveryCounts,
}

/// Ends all tasks of the manager when it is dropped.
pub struct ShareTasks(Arc<BrokerContext>);

impl Default for ShareManager {
    fn default() -> Self {
        Self {
            sessions: Mutex::default(),
            hosted: RwLock::default(),
            tasks: Mutex::default(),
            peer_requests: Semaphore::new(SHARE_PEER_REQUESTS_MAX),
            dead_letter_writes: Semaphore::new(DEAD_LETTER_WRITES_AT_ONCE_MAX),
            dead_letter_failures: AtomicU64::new(0),
            hashing: Hashing::default(),
        }
    }
}

impl ShareTasks {
    pub fn start(broker: &Arc<BrokerContext>) -> Self {
        *broker.share.manager.tasks.lock() = Some(JoinSet::new());
        let coordinators = Arc::clone(&broker.share.coordinators);
        broker.share.manager.spawn(shards::prune(
            coordinators,
            broker.config.share_groups.prune_interval,
        ));
        Self(Arc::clone(broker))
    }

    pub async fn stop(self) {
        let tasks = self.0.share.manager.tasks.lock().take();
        tasks.unwrap_or_default().shutdown().await;
    }
}

impl Drop for ShareTasks {
    fn drop(&mut self) {
        let tasks = self.0.share.manager.tasks.lock().take();
        drop(tasks);
    }
}

impl ShareManager {
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(tasks) = &mut *self.tasks.lock() {
            while tasks.try_join_next().is_some() {}
            tasks.spawn(task);
        }
    }

    /// # Errors
    /// The session is unknown, has another epoch, or would be one too many.
    pub fn update_session(
        &self,
        update: SessionUpdate<'_>,
        sessions_max: usize,
    ) -> Result<ShareSessionView, ErrorCode> {
        self.sessions.lock().update(update, sessions_max)
    }

    /// Releases the member's locks. Returns what is to be saved for that.
    pub fn close_session(
        &self,
        key: &ShareSessionKey,
    ) -> Vec<(Arc<HostedSharePartition>, StateVersion)> {
        let Some(session) = self.sessions.lock().remove(key) else {
            return Vec::new();
        };
        let released = session.with_locks().into_iter().filter_map(|hosted| {
            let version = hosted.release_all(&session.holder, FailureKind::Closed)?;
            Some((hosted, version))
        });
        released.collect()
    }

    /// Ends the sessions of a connection that was closed.
    pub fn disconnect(&self, connection_id: u64) {
        let sessions = self.sessions.lock().remove_connection(connection_id);
        for session in sessions {
            for hosted in session.with_locks() {
                hosted.release_all(&session.holder, FailureKind::Disconnected);
            }
        }
    }

    /// The share partition, for acknowledgements.
    ///
    /// # Errors
    /// It is not loaded, so that nobody has locks.
    pub fn find(
        broker: &BrokerContext,
        group_id: &str,
        id: PartitionId,
    ) -> Result<Arc<HostedSharePartition>, ErrorCode> {
        led_here(broker, id)?;
        let hosted = broker.share.manager.hosted.read().get(group_id, id);
        hosted.ok_or(ErrorCode::UnknownTopicOrPartition)
    }

    /// The share partition, which begins to load if it is not there.
    pub(super) fn host(
        broker: &Arc<BrokerContext>,
        group_id: &str,
        id: PartitionId,
    ) -> Result<Arc<HostedSharePartition>, ErrorCode> {
        let log = led_here(broker, id)?.partition;
        let leader_epoch = log.leading_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let mut groups = broker.share.manager.hosted.write();
        // One of an earlier epoch is about to end, and wakes its fetches then.
        if let Some(hosted) = groups.get(group_id, id) {
            return Ok(hosted);
        }
        if groups.partition_count >= SHARE_PARTITIONS_MAX {
            return Err(ErrorCode::ReplicaNotAvailable);
        }
        let key = SharePartitionKey {
            group_id: group_id.to_owned(),
            topic_id: id.0,
            partition: id.1,
        };
        let hosted = Arc::new(HostedSharePartition::new(
            key,
            log,
            leader_epoch,
            Arc::clone(&broker.clock),
        ));
        let group = groups.by_id.entry(group_id.to_owned()).or_default();
        group.partitions.insert(id, Arc::clone(&hosted));
        groups.partition_count += 1;
        drop(groups);
        broker
            .share
            .manager
            .spawn(task::run(Arc::clone(broker), Arc::clone(&hosted)));
        Ok(hosted)
    }

    pub(super) fn remove(&self, hosted: &HostedSharePartition, failure: ShareFailure) {
        let (key, groups) = (&hosted.key, &mut *self.hosted.write());
        let last = hosted.end(failure);
        groups.partition_count -= 1;
        if let Some(group) = groups.by_id.get_mut(&key.group_id) {
            group.partitions.remove(&(key.topic_id, key.partition));
            group.earlier_counts += last.map(|it| it.statistics().counts).unwrap_or_default();
            if group.partitions.is_empty() {
                groups.by_id.remove(&key.group_id);
            }
        }
    }
}

impl HostedGroups {
    fn get(&self, group_id: &str, id: PartitionId) -> Option<Arc<HostedSharePartition>> {
        self.by_id.get(group_id)?.partitions.get(&id).cloned()
    }
}
