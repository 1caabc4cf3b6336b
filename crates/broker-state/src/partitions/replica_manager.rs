//! The table of replicas, and the changes to each.

mod repair;

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::join_all;
use ottla_metadata::config::backup_source;
use ottla_metadata::doubling::PartitionHold;
use ottla_metadata::image::{Configs, TopicImage};
use ottla_metadata::reconcile::{self, ReconcileAction, ReplicaId};
use ottla_platform::seed::HashMap;
use ottla_platform::work::{ReadMostly, blocking};
use ottla_protocol::{NodeId, Offset, TopicId};
use ottla_replication::{
    AssignmentValidity, OpenPartitionError, Partition, PartitionSpec, RaftGroups, ReplicaKey,
    ReplicaStart,
};
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use crate::limits::{FOUNDATION_RETRY_TIMEOUT, FOUNDATION_TIMEOUT, OPENING_AT_ONCE_MAX};
use crate::tiering::Foundations;
use crate::topic_settings::TopicSettings;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::partitions::replica_manager";

/// Identifies a partition, even after the deletion of its topic.
pub type PartitionId = (TopicId, i32);

/// An open replica with its topic's settings.
#[derive(Clone)]
pub struct OpenReplica {
    pub partition: Partition,
    /// The topic's configuration, resolved for this broker.
    pub settings: Arc<TopicSettings>,
}

impl OpenReplica {
    /// If so, the replica is offline at once, and is closed by the next repair.
    fn has_failed_directory(&self) -> bool {
        self.partition.log().directory().has_failed()
    }
}

/// Lets periodic work visit only the replicas that have been used since its last round.
#[derive(Default)]
pub struct UsageCursor(Option<(u64, Duration)>);

pub struct UsedReplicas {
    pub replicas: Vec<(PartitionId, OpenReplica)>,
    /// The table of replicas has changed, so these are all that are open.
    pub are_all: bool,
}

/// Why there is no usable replica.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ReplicaUnavailable {
    /// Not hosted here, or not open yet.
    NotHosted,
    /// Its log cannot be used.
    Offline,
}

/// A replica that the metadata assigns to this node.
struct AssignedReplica {
    /// Its description in the metadata.
    described: reconcile::LocalReplica,
    state: HostedState,
}

enum HostedState {
    Open(OpenReplica),
    /// Until the next start of the broker.
    Offline,
    /// Until the disk has free space.
    AwaitingSpace,
    /// Until its log is in another directory.
    Moving,
}

impl AssignedReplica {
    fn open(&self) -> Option<&OpenReplica> {
        match &self.state {
            HostedState::Open(replica) => Some(replica).filter(|it| !it.has_failed_directory()),
            HostedState::Offline | HostedState::AwaitingSpace | HostedState::Moving => None,
        }
    }

    /// Whether only its opening is missing: it could not be opened yet, or its group stopped.
    fn needs_opening(&self) -> bool {
        match &self.state {
            HostedState::Open(replica) => {
                replica.partition.stop_reason().is_some() && !replica.has_failed_directory()
            }
            HostedState::Offline | HostedState::Moving => false,
            HostedState::AwaitingSpace => true,
        }
    }
}

/// Resolves a topic's settings from its overrides.
pub type ResolveSettings = Box<dyn Fn(&Configs) -> TopicSettings + Send + Sync>;

/// The replicas of this node.
pub struct ReplicaManager {
    groups: RaftGroups,
    resolve: ResolveSettings,
    /// The settings that were resolved last. Most replicas have equal ones, and share them.
    last_settings: Mutex<Weak<TopicSettings>>,
    /// `None` for witnesses.
    foundations: Option<Foundations>,
    /// Held for a lookup or a change, never while a log is opened.
    hosted: ReadMostly<HashMap<PartitionId, AssignedReplica>>,
    /// Counts the changes of the table.
    changes: watch::Sender<u64>,
    /// The counts of changes and of stopped groups when no replica needed opening.
    sound_at: Mutex<Option<(u64, u64)>>,
    opening: Semaphore,
    /// The replicas whose retention was lowered, until the retention task takes them.
    shortened: Mutex<BTreeSet<PartitionId>>,
    /// Held while replicas are opened, closed or deleted.
    pub(super) changing: tokio::sync::Mutex<()>,
}

impl ReplicaManager {
    pub fn new(
        groups: RaftGroups,
        resolve: ResolveSettings,
        foundations: Option<Foundations>,
    ) -> Self {
        ReplicaManager {
            groups,
            resolve,
            last_settings: Mutex::default(),
            foundations,
            hosted: ReadMostly::default(),
            sound_at: Mutex::default(),
            changes: watch::Sender::default(),
            opening: Semaphore::new(OPENING_AT_ONCE_MAX),
            shortened: Mutex::default(),
            changing: tokio::sync::Mutex::default(),
        }
    }

    /// A replica that is half restored from a backup counts as not open yet, so that clients retry and jobs wait.
    pub fn find(
        &self,
        topic_id: TopicId,
        partition: i32,
    ) -> Result<OpenReplica, ReplicaUnavailable> {
        let replica = self.find_hosted(topic_id, partition)?;
        if replica.partition.is_half_restored() {
            return Err(ReplicaUnavailable::NotHosted);
        }
        Ok(replica)
    }

    /// Like [`find`](Self::find), for callers that look after the replica and do not use its records.
    pub fn find_hosted(
        &self,
        topic_id: TopicId,
        partition: i32,
    ) -> Result<OpenReplica, ReplicaUnavailable> {
        let hosted = self.hosted.read();
        let found = hosted
            .get(&(topic_id, partition))
            .filter(|it| !matches!(it.state, HostedState::Moving))
            .ok_or(ReplicaUnavailable::NotHosted)?;
        found.open().cloned().ok_or(ReplicaUnavailable::Offline)
    }

    /// All open replicas.
    pub fn open_replicas(&self) -> Vec<OpenReplica> {
        let hosted = self.hosted.read();
        hosted
            .values()
            .filter_map(AssignedReplica::open)
            .cloned()
            .collect()
    }

    /// The open replicas whose topics have certain settings.
    pub fn open_replicas_with(
        &self,
        is_wanted: impl Fn(&TopicSettings) -> bool,
    ) -> Vec<OpenReplica> {
        let hosted = self.hosted.read();
        let wanted = hosted
            .values()
            .filter(|it| matches!(&it.state, HostedState::Open(it) if is_wanted(&it.settings)));
        wanted.filter_map(AssignedReplica::open).cloned().collect()
    }

    /// The replicas that may have changed or been read since the last call with this cursor.
    pub fn used_replicas(&self, cursor: &mut UsageCursor) -> UsedReplicas {
        let changes = *self.changes.borrow();
        let last = cursor.0.replace((changes, self.groups.now()));
        let Some((_, time)) = last.filter(|it| it.0 == changes) else {
            let replicas = self.open_replicas_by_id();
            return UsedReplicas {
                replicas,
                are_all: true,
            };
        };
        let logs = self
            .groups
            .dirs()
            .iter()
            .flat_map(|it| it.logs_used_since(time));
        let ids = logs.map(|it| (TopicId(it.topic_id), it.partition));
        let replicas = ids.filter_map(|id| Some((id, self.find_hosted(id.0, id.1).ok()?)));
        UsedReplicas {
            replicas: replicas.collect(),
            are_all: false,
        }
    }

    /// The open replicas of a topic.
    pub fn open_partitions_of(
        &self,
        topic: &TopicImage,
    ) -> impl Iterator<Item = (PartitionId, Partition)> {
        let ids = (0..).take(topic.partitions.len()).map(|it| (topic.id, it));
        ids.filter_map(|id| Some((id, self.find_hosted(id.0, id.1).ok()?.partition)))
    }

    /// The replicas whose retention was lowered since the last call.
    pub fn take_shortened(&self) -> BTreeSet<PartitionId> {
        std::mem::take(&mut self.shortened.lock())
    }

    /// Notifies of each change of the table.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// All open replicas with their ids.
    pub fn open_replicas_by_id(&self) -> Vec<(PartitionId, OpenReplica)> {
        let hosted = self.hosted.read();
        let open = hosted
            .iter()
            .filter_map(|(id, hosted)| Some((*id, hosted.open()?.clone())));
        open.collect()
    }

    /// How many replicas are open, and how many offline.
    pub fn count(&self) -> (usize, usize) {
        let hosted = self.hosted.read();
        let open = hosted.values().filter_map(AssignedReplica::open).count();
        (open, hosted.len() - open)
    }

    /// The groups of the replicas that are offline.
    pub fn offline_groups(&self) -> BTreeSet<u64> {
        let hosted = self.hosted.read();
        let has_failure = self.groups.dirs().iter().any(|it| it.has_failed());
        let is_offline = |it: &&AssignedReplica| match &it.state {
            HostedState::Open(replica) => has_failure && replica.has_failed_directory(),
            HostedState::Offline | HostedState::AwaitingSpace => true,
            HostedState::Moving => false,
        };
        let offline = hosted.values().filter(is_offline);
        offline.map(|it| it.described.group_id).collect()
    }

    /// How many partitions are led by this broker.
    pub fn leader_count(&self) -> usize {
        let hosted = self.hosted.read();
        let open = hosted.values().filter_map(AssignedReplica::open);
        open.filter(|replica| replica.partition.is_leader()).count()
    }

    /// How many partitions wait for their turn to renew a leader lease.
    pub fn waiting_lease_renewals(&self) -> usize {
        self.groups.waiting_lease_renewals()
    }

    pub fn append_counters(&self) -> &Arc<ottla_replication::AppendCounters> {
        self.groups.append_counters()
    }

    /// Waits until each of these is open or known to be offline. Returns whether that was before the deadline.
    pub async fn wait_for(&self, mut wanted: &[PartitionId], deadline: Instant) -> bool {
        let mut changes = self.changes.subscribe();
        loop {
            changes.mark_unchanged();
            {
                let hosted = self.hosted.read();
                // Each replica that opens is a change, so those that were found are not looked up again.
                let found = wanted.iter().take_while(|id| hosted.contains_key(id));
                wanted = &wanted[found.count()..];
                if wanted.is_empty() {
                    return true;
                }
            }
            if !matches!(timeout_at(deadline, changes.changed()).await, Ok(Ok(()))) {
                return false;
            }
        }
    }

    /// Like [`ReplicaManager::wait_for`], for the partitions that the newest published image has: one may be deleted before
    /// it was ever open.
    pub async fn wait_for_current(
        &self,
        wanted: impl Fn() -> Vec<PartitionId>,
        mut published: watch::Receiver<Offset>,
        deadline: Instant,
    ) -> bool {
        loop {
            published.mark_unchanged();
            let wanted = wanted();
            tokio::select! {
                are_there = self.wait_for(&wanted, deadline) => return are_there,
                Ok(()) = published.changed() => {}
            }
        }
    }

    /// Closes all logs cleanly. Nothing is served afterwards.
    pub async fn close(&self) {
        let _changing = self.changing.lock().await;
        let all = std::mem::take(&mut *self.hosted.write());
        let closing = all
            .into_iter()
            .filter_map(|(id, hosted)| match hosted.state {
                HostedState::Open(replica) => Some(self.close_one(id, replica.partition)),
                HostedState::Offline | HostedState::AwaitingSpace | HostedState::Moving => None,
            });
        join_all(closing).await;
    }

    async fn close_one(&self, (topic_id, partition): PartitionId, replica: Partition) {
        let _permit = self.opening_permit().await;
        let is_expected = replica.log().directory().has_failed();
        if let Err(error) = Box::pin(self.groups.close(replica)).await
            && !is_expected
        {
            tracing::error!(target: LOGGER, topic = %topic_id, partition, %error,
                "Could not close the log cleanly; it will be checked when it is next opened, which can \
                 make startup slower");
        }
    }

    async fn opening_permit(&self) -> tokio::sync::SemaphorePermit<'_> {
        self.opening
            .acquire()
            .await
            .expect("nobody closes this semaphore")
    }

    fn insert(&self, described: reconcile::LocalReplica, state: HostedState) {
        let id = (described.id.topic_id, described.id.partition);
        self.hosted
            .write()
            .insert(id, AssignedReplica { described, state });
        self.changes.send_modify(|moves| *moves += 1);
    }

    pub(super) async fn apply(&self, change: ReconcileAction) {
        if let (ReconcileAction::Open(replica), Some(foundations)) = (&change, &self.foundations) {
            // Without a permit, since brokers wait for each other. The opening tries once more, and reports what fails.
            let _ = foundations.prepare(replica, self, FOUNDATION_TIMEOUT).await;
        }
        let _permit = self.opening_permit().await;
        match change {
            // Boxed, because thousands of these changes can wait for a permit.
            ReconcileAction::Open(replica) => Box::pin(self.open_one(replica)).await,
            ReconcileAction::Delete(id) => Box::pin(self.delete_one(id)).await,
            ReconcileAction::Offline(replica) => {
                let (topic, partition) = (&replica.id.topic, replica.id.partition);
                let directory = replica.directory;
                tracing::error!(
                    target: LOGGER,
                    %topic, partition, %directory,
                    "The partition is offline: its log directory is not on this broker",
                );
                self.insert(replica, HostedState::Offline);
            }
            ReconcileAction::UpdateConfigs {
                topic_id,
                partitions,
                configs,
                ..
            } => self.configure(topic_id, partitions, &configs),
            ReconcileAction::ChangeMembers { id, wanted, paced } => self.resize(&id, wanted, paced),
        }
    }

    async fn open_one(&self, described: reconcile::LocalReplica) {
        let opened = self.try_to_open(&described).await;
        let state = opened.unwrap_or_else(|error| {
            let (topic, partition) = (&described.id.topic, described.id.partition);
            if error.is_retriable() {
                tracing::error!(
                    target: LOGGER, %topic, partition, %error,
                    "The partition is offline: its log could not be opened; retrying"
                );
                HostedState::AwaitingSpace
            } else {
                tracing::error!(target: LOGGER, %topic, partition, %error, "The partition is offline: its log could not be opened; fix the cause and restart the broker");
                HostedState::Offline
            }
        });
        self.insert(described, state);
    }

    fn settings_of(&self, topic: &str, configs: &Configs) -> Arc<TopicSettings> {
        let settings = (self.resolve)(configs).of_topic(topic);
        let mut last = self.last_settings.lock();
        let equal = last.upgrade().filter(|it| **it == settings);
        let shared = equal.unwrap_or_else(|| Arc::new(settings));
        *last = Arc::downgrade(&shared);
        shared
    }

    async fn try_to_open(
        &self,
        described: &reconcile::LocalReplica,
    ) -> Result<HostedState, OpenPartitionError> {
        let foundations = self.foundations.as_ref();
        if let Some(foundations) = foundations {
            let prepared = foundations
                .prepare(described, self, FOUNDATION_RETRY_TIMEOUT)
                .await;
            prepared.map_err(|error| OpenPartitionError::Foundation(error.to_string()))?;
        }
        let settings = self.settings_of(&described.id.topic, &described.configs);
        let spec = PartitionSpec {
            topic: Arc::clone(&described.id.topic),
            partition: described.id.partition,
            topic_id: described.id.topic_id,
            group_id: described.group_id,
            replicas: replica_keys(described.target_members.iter().copied()),
            start: match &described.origin {
                _ if foundations.is_some_and(|it| it.follows_founder(described)) => {
                    ReplicaStart::Added
                }
                reconcile::ReplicaOrigin::Created(founders) => {
                    ReplicaStart::Created(replica_keys(founders.iter().copied()))
                }
                reconcile::ReplicaOrigin::Added => ReplicaStart::Added,
                reconcile::ReplicaOrigin::Existing => ReplicaStart::Existing,
            },
            config: settings.log_config().clone(),
        };
        let partition = self.groups.open(spec).await?;
        partition.set_restored_end(self.restored_end(described));
        let hold = PartitionHold::of(&described.configs);
        partition.set_held(hold.is_some_and(|it| it.holds(described.id.partition)));
        partition
            .set_throttle(settings.throttled_replicas(described.id.partition, &described.paced));
        Ok(HostedState::Open(OpenReplica {
            partition,
            settings,
        }))
    }

    /// Closes a replica, has `change` move its log on a blocking thread, and opens it again unless that leaves it in
    /// doubt, which it tells by returning `false`. Does nothing if this is no longer the open replica.
    pub(super) async fn while_closed(
        &self,
        id: PartitionId,
        replica: Partition,
        change: impl FnOnce(io::Result<()>) -> bool + Send + 'static,
    ) {
        let _changing = self.changing.lock().await;
        let described = {
            let mut all = self.hosted.write();
            let is_it = |it: &&mut AssignedReplica| {
                it.open()
                    .is_some_and(|it| it.partition.is_same_instance(&replica))
            };
            let Some(hosted) = all.get_mut(&id).filter(is_it) else {
                return;
            };
            hosted.state = HostedState::Moving;
            hosted.described.clone()
        };
        self.changes.send_modify(|moves| *moves += 1);
        let closed = self.groups.close(replica).await;
        match blocking(move || change(closed)).await {
            Ok(true) => self.open_one(described).await,
            Ok(false) | Err(_) => self.insert(described, HostedState::Offline),
        }
    }

    async fn delete_one(&self, id: ReplicaId) {
        let hosted = self.hosted.write().remove(&(id.topic_id, id.partition));
        self.changes.send_modify(|moves| *moves += 1);
        let Some(HostedState::Open(replica)) = hosted.map(|hosted| hosted.state) else {
            return;
        };
        if let Err(error) = self.groups.delete(replica.partition).await {
            let (topic, partition) = (&id.topic, id.partition);
            tracing::error!(target: LOGGER, %topic, partition, %error, "Could not delete the log of a deleted partition: its files are still on the disk");
        }
    }

    fn resize(&self, id: &ReplicaId, wanted: Vec<(NodeId, Uuid)>, paced: Vec<NodeId>) {
        let mut all = self.hosted.write();
        let Some(hosted) = all.get_mut(&(id.topic_id, id.partition)) else {
            return;
        };
        if let HostedState::Open(replica) = &hosted.state {
            let voters = replica_keys(wanted.iter().copied());
            replica
                .partition
                .set_throttle(replica.settings.throttled_replicas(id.partition, &paced));
            let replica = &replica.partition;
            self.groups
                .set_members(replica, voters, Vec::new(), AssignmentValidity::Always);
        }
        hosted.described.target_members = wanted;
        hosted.described.paced = paced;
    }

    /// The offset at which the replica's restore from a backup is complete. A witness has no records to restore.
    fn restored_end(&self, described: &reconcile::LocalReplica) -> Option<Offset> {
        self.foundations.as_ref()?;
        backup_source(&described.configs)?;
        described
            .topic_origin
            .as_ref()?
            .end_offset(described.id.partition)
    }

    fn configure(&self, topic_id: TopicId, partitions: i32, configs: &Arc<Configs>) {
        let mut settings = None;
        let hold = PartitionHold::of(configs);
        let mut all = self.hosted.write();
        for number in 0..partitions {
            let Some(hosted) = all.get_mut(&(topic_id, number)) else {
                continue;
            };
            hosted.described.configs = Arc::clone(configs);
            if let HostedState::Open(replica) = &mut hosted.state {
                let resolve = || self.settings_of(&hosted.described.id.topic, configs);
                let settings = Arc::clone(settings.get_or_insert_with(resolve));
                if settings.retains_less_than(&replica.settings) {
                    self.shortened.lock().insert((topic_id, number));
                }
                replica.partition.set_config(settings.log_config().clone());
                replica
                    .partition
                    .set_restored_end(self.restored_end(&hosted.described));
                replica
                    .partition
                    .set_held(hold.as_ref().is_some_and(|it| it.holds(number)));
                replica
                    .partition
                    .set_throttle(settings.throttled_replicas(number, &hosted.described.paced));
                replica.settings = Arc::clone(&settings);
            }
        }
    }
}

/// Converts to the keys that Raft groups use.
pub fn replica_keys(members: impl IntoIterator<Item = (NodeId, Uuid)>) -> Vec<ReplicaKey> {
    let key = |(node, directory)| ReplicaKey { node, directory };
    members.into_iter().map(key).collect()
}
