//! The state machines of an internal topic on this node: one for each of its partitions that is
//! open here.
//!
//! A task follows the table of partitions and the images: it starts a machine when its partition
//! opens, and stops it when the partition is closed.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use ottla_metadata::image::MetadataImage;
use ottla_platform::clock::Clock;
use ottla_platform::memory::MemoryAccount;
use ottla_protocol::{ErrorCode, LeaderEpoch};
use ottla_replication::Partition;
use ottla_statemachine::RunnerLimits;
use parking_lot::{Mutex, RwLock};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;

use super::handle::{ShardHandle, ShardUnavailable, request_queue};
use super::machine::{LoggedStateMachine, MetadataFeed};
use super::placement::partition_of;
use super::task::{Shard, ShardOptions};
use crate::limits::SHARD_REQUESTS_QUEUED_MAX;
use crate::metadata_cache::MetadataCache;
use crate::partitions::{PartitionId, ReplicaManager};

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::shard::manager";

/// What the state machines need, and the state of an empty log.
pub struct ShardManagerOptions<M: LoggedStateMachine> {
    /// The internal topic whose partitions are their logs.
    pub topic: &'static str,
    pub metadata_cache: Arc<MetadataCache>,
    pub partitions: Arc<ReplicaManager>,
    pub clock: Arc<dyn Clock>,
    /// The state of an empty log.
    pub initial_state: M::State,
    pub feed: Option<MetadataFeed<M>>,
    /// Counts [`LoggedStateMachine::charged_bytes`] of all machines.
    pub memory: MemoryAccount,
}

/// The state machines, and the way to send them requests.
pub struct ShardManager<M: LoggedStateMachine> {
    options: ShardManagerOptions<M>,
    /// Held for a lookup or a change only.
    hosted: RwLock<BTreeMap<PartitionId, ShardState<M>>>,
    /// Counts the changes of the table.
    changes: watch::Sender<u64>,
}

/// State of a partition's state machine.
enum ShardState<M: LoggedStateMachine> {
    /// Its log is being read.
    Loading,
    /// It accepts requests.
    Ready(LoadedShard<M>),
    /// Its log cannot be read.
    Failed,
}

/// A state machine that accepts requests, and the partition of its log.
pub struct LoadedShard<M: LoggedStateMachine> {
    pub handle: ShardHandle<M>,
    pub partition: Partition,
}

impl<M: LoggedStateMachine> Clone for LoadedShard<M> {
    fn clone(&self) -> Self {
        LoadedShard {
            handle: self.handle.clone(),
            partition: self.partition.clone(),
        }
    }
}

/// The task that starts and stops the machines. It has to be stopped before the partitions are
/// closed.
pub struct ShardManagerTask {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

struct RunningShard {
    partition: Partition,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl<M: LoggedStateMachine<State: Clone>> ShardManager<M> {
    /// Starts the task. `on_image` is called for each new image, with the previous one first.
    pub fn start(
        options: ShardManagerOptions<M>,
        on_image: impl Fn(&Self, &MetadataImage, &MetadataImage) + Send + 'static,
    ) -> (Arc<Self>, ShardManagerTask) {
        let hosting = Arc::new(ShardManager {
            options,
            hosted: RwLock::default(),
            changes: watch::Sender::default(),
        });
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(Arc::clone(&hosting).follow(on_image, stopped));
        (hosting, ShardManagerTask { stop, task })
    }

    /// Sends a request to the machine that is responsible for a key. It is queued now; the future
    /// only waits. `of` extracts the result from the reply to this kind of input.
    ///
    /// # Errors
    /// This broker cannot process it now: the client has to retry, perhaps on another broker.
    pub fn submit<T>(
        &self,
        key: &str,
        input: M::Input,
        of: fn(M::Reply) -> Option<T>,
    ) -> impl Future<Output = Result<T, ErrorCode>> + Send + use<M, T> {
        let machine = self.partition_of(key).and_then(|id| self.shard(id));
        let answer = machine.map(|hosts| hosts.handle.submit(input));
        async move {
            let reply = answer?
                .await
                .map_err(|ShardUnavailable| ErrorCode::NotCoordinator)?;
            Ok(of(reply).expect("an input is answered by the reply of its name"))
        }
    }

    /// The epoch in which this broker's machine is responsible for a key, if it is.
    pub fn leading_epoch(&self, key: &str) -> Option<LeaderEpoch> {
        let shard = self.partition_of(key).and_then(|id| self.shard(id));
        shard.ok()?.partition.leading_epoch()
    }

    /// The partition that a key belongs to.
    ///
    /// # Errors
    /// The topic does not exist yet.
    pub fn partition_of(&self, key: &str) -> Result<PartitionId, ErrorCode> {
        let image = self.options.metadata_cache.current();
        let topic = image.topic(self.options.topic);
        let topic = topic.ok_or(ErrorCode::NotCoordinator)?;
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        Ok((topic.id, partition_of(key, count)))
    }

    /// The machine of a partition.
    ///
    /// # Errors
    /// It does not accept requests here and now.
    pub fn shard(&self, id: PartitionId) -> Result<LoadedShard<M>, ErrorCode> {
        match self.hosted.read().get(&id) {
            Some(ShardState::Ready(hosts)) => Ok(hosts.clone()),
            Some(ShardState::Loading) => Err(ErrorCode::CoordinatorLoadInProgress),
            Some(ShardState::Failed) => Err(ErrorCode::CoordinatorNotAvailable),
            None => Err(ErrorCode::NotCoordinator),
        }
    }

    /// The machines that accept requests, and whether others are still loading.
    pub fn loaded_shards(&self) -> (Vec<(PartitionId, LoadedShard<M>)>, bool) {
        let hosted = self.hosted.read();
        let is_loading = hosted
            .values()
            .any(|one| matches!(one, ShardState::Loading));
        let following = hosted.iter().filter_map(|(id, one)| match one {
            ShardState::Ready(hosts) => Some((*id, hosts.clone())),
            ShardState::Loading | ShardState::Failed => None,
        });
        (following.collect(), is_loading)
    }

    /// Notifies of each machine that is started or stopped.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    /// Waits until the machines of all partitions that are open here accept requests, but no longer
    /// than this: requesters of a machine that is still loading then get an error that says so.
    pub async fn wait_until_loaded(&self, at_most: Duration) {
        let mut changes = self.changes.subscribe();
        let settled = async {
            while !self.is_loaded() {
                changed(&mut changes).await;
            }
        };
        // Both outcomes are fine.
        let _ = tokio::time::timeout(at_most, settled).await;
    }

    fn is_loaded(&self) -> bool {
        let image = self.options.metadata_cache.current();
        let Some(topic) = image.topic(self.options.topic) else {
            return true;
        };
        let hosted = self.hosted.read();
        let is_ready = |id: &PartitionId| {
            matches!(
                hosted.get(id),
                Some(ShardState::Ready(_) | ShardState::Failed)
            )
        };
        let mut open = self.options.partitions.open_partitions_of(topic);
        open.all(|(id, _)| is_ready(&id))
    }

    pub fn memory(&self) -> &MemoryAccount {
        &self.options.memory
    }

    /// Whether the states have used up their memory. A request that finds them so counts as a shortage.
    pub fn is_memory_full(&self) -> bool {
        let is_full = self.memory().is_used_up();
        if is_full {
            self.memory().note_shortage();
        }
        is_full
    }

    pub fn count(&self) -> usize {
        self.hosted.read().len()
    }

    async fn follow(
        self: Arc<Self>,
        on_image: impl Fn(&Self, &MetadataImage, &MetadataImage),
        mut stopped: oneshot::Receiver<()>,
    ) {
        let mut moves = self.options.partitions.changes();
        let mut published = self.options.metadata_cache.subscribe();
        let mut running = BTreeMap::new();
        let mut image = Arc::new(MetadataImage::default());
        loop {
            moves.mark_unchanged();
            published.mark_unchanged();
            let next = self.options.metadata_cache.current();
            self.reconcile(&next, &mut running).await;
            on_image(&self, &image, &next);
            image = next;
            tokio::select! {
                _ = &mut stopped => break,
                () = changed(&mut moves) => {}
                () = changed(&mut published) => {}
            }
        }
        for (_, machine) in running {
            machine.end().await;
        }
        self.hosted.write().clear();
        self.notify_change();
    }

    /// Starts and stops machines so that there is one for each open partition.
    async fn reconcile(
        self: &Arc<Self>,
        image: &MetadataImage,
        running: &mut BTreeMap<PartitionId, RunningShard>,
    ) {
        let open: BTreeMap<PartitionId, Partition> = match image.topic(self.options.topic) {
            Some(topic) => self.options.partitions.open_partitions_of(topic).collect(),
            None => BTreeMap::new(),
        };
        let is_gone = |id: &PartitionId, machine: &RunningShard| {
            let now = open.get(id);
            // It may have been reopened.
            now.is_none_or(|now| !now.is_same_instance(&machine.partition))
        };
        let gone = running.iter().filter(|(id, machine)| is_gone(id, machine));
        let gone: Vec<PartitionId> = gone.map(|(id, _)| *id).collect();
        for id in gone {
            self.hosted.write().remove(&id);
            self.notify_change();
            if let Some(machine) = running.remove(&id) {
                machine.end().await;
            }
        }
        for (id, partition) in open {
            running
                .entry(id)
                .or_insert_with(|| self.start_one(id, partition));
        }
    }

    fn start_one(self: &Arc<Self>, id: PartitionId, partition: Partition) -> RunningShard {
        self.hosted.write().insert(id, ShardState::Loading);
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(Arc::clone(self).run_one(id, partition.clone(), stopped));
        RunningShard {
            partition,
            stop,
            task,
        }
    }

    async fn run_one(
        self: Arc<Self>,
        id: PartitionId,
        partition: Partition,
        stopped: oneshot::Receiver<()>,
    ) {
        let (questions, requests) = request_queue(SHARD_REQUESTS_QUEUED_MAX);
        let options = ShardOptions {
            partition: partition.clone(),
            initial_state: self.options.initial_state.clone(),
            observer: Mutex::new(self.options.memory.charge(0)),
            feed: self.options.feed.clone(),
            clock: Arc::clone(&self.options.clock),
            limits: RunnerLimits::default(),
        };
        let shard = Shard::new(options, requests);
        let outcome = match shard.load().await {
            Ok(loaded) => {
                let hosts = LoadedShard {
                    handle: questions,
                    partition,
                };
                self.set_state(id, ShardState::Ready(hosts));
                shard.run(loaded, stopped).await
            }
            Err(error) => Err(error),
        };
        if let Err(error) = outcome {
            let (topic, partition) = (self.options.topic, id.1);
            tracing::error!(
                target: LOGGER, topic, partition, %error,
                "Could not load the coordinator state from this partition; the groups or transactions \
                 stored in it are unavailable. Start the partition's other replicas, and then restart this \
                 broker"
            );
            self.set_state(id, ShardState::Failed);
        }
    }

    /// Sets the state of a machine, unless its partition was closed meanwhile.
    fn set_state(&self, id: PartitionId, state: ShardState<M>) {
        if let Some(hosted) = self.hosted.write().get_mut(&id) {
            *hosted = state;
        }
        self.notify_change();
    }

    fn notify_change(&self) {
        self.changes.send_modify(|moves| *moves += 1);
    }
}

/// Waits for the next change; forever if there will be none.
async fn changed<T>(watched: &mut watch::Receiver<T>) {
    if watched.changed().await.is_err() {
        std::future::pending().await
    }
}

impl RunningShard {
    async fn end(self) {
        // It may have ended by itself.
        let _ = self.stop.send(());
        let _ = self.task.await;
    }
}

impl ShardManagerTask {
    pub async fn stop(self) {
        // It may have ended by itself.
        let _ = self.stop.send(());
        let _ = self.task.await;
    }
}
