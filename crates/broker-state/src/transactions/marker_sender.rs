//! Sends transaction markers: takes the transactions that the coordinators on this broker have decided to commit or
//! abort, has the leaders of all their partitions write markers, and notifies the coordinator when all have been
//! written.
//!
//! A transaction is retried until it is complete, or until another broker coordinates it, which then does the same:
//! leaders recognize a repeated marker.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId};
use ottla_replication::PartitionWaiter;
use ottla_replication::cluster::GroupLeader;
use ottla_transactions::machine::{TransactionInput, TransactionReply, TransactionStateMachine};
use ottla_transactions::operations::{MarkersWritten, PreparedTransaction};
use tokio::sync::oneshot;
use tokio::task::{AbortHandle, JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::coordinator::transaction_version;
use super::markers::{self, MarkerPartition, TransactionMarkers};
use super::rpc::{self, TransactionRequest};
use crate::context::BrokerContext;
use crate::leader;
use crate::limits::{TRANSACTION_RETRY_BACKOFF, TRANSACTIONS_COMPLETED_AT_ONCE_MAX};
use crate::partitions::PartitionId;
use crate::shard::{LoadedShard, ShardUnavailable};

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::transactions::marker_sender";

/// The task that completes transactions. It has to be stopped before the state machines.
pub struct TransactionMarkerSender {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl TransactionMarkerSender {
    pub fn start(broker: &Arc<BrokerContext>) -> TransactionMarkerSender {
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(follow(Arc::clone(broker), stopped));
        TransactionMarkerSender { stop, task }
    }

    /// Stops the task. Incomplete transactions are left to the next coordinator, or to the next start.
    pub async fn stop(self) {
        // It may have ended by itself.
        let _ = self.stop.send(());
        let _ = self.task.await;
    }
}

/// Runs one task for each coordinator state machine on this broker.
async fn follow(broker: Arc<BrokerContext>, mut stopped: oneshot::Receiver<()>) {
    let mut moves = broker.transactions.coordinators.changes();
    let mut running: BTreeMap<PartitionId, CoordinatorTask> = BTreeMap::new();
    loop {
        moves.mark_unchanged();
        let (machines, _) = broker.transactions.coordinators.loaded_shards();
        let machines: BTreeMap<PartitionId, LoadedShard<TransactionStateMachine>> =
            machines.into_iter().collect();
        running.retain(|id, one| {
            let now = machines.get(id);
            now.is_some_and(|now| now.partition.is_same_instance(&one.hosts.partition))
        });
        for (id, hosts) in machines {
            running
                .entry(id)
                .or_insert_with(|| CoordinatorTask::start(&broker, hosts));
        }
        tokio::select! {
            _ = &mut stopped => return,
            moved = moves.changed() => if moved.is_err() { return },
        }
    }
}

/// The task of one state machine; dropping this aborts it.
struct CoordinatorTask {
    hosts: LoadedShard<TransactionStateMachine>,
    task: JoinHandle<()>,
}

impl CoordinatorTask {
    fn start(
        broker: &Arc<BrokerContext>,
        hosts: LoadedShard<TransactionStateMachine>,
    ) -> CoordinatorTask {
        let coordinator = CoordinatorShard {
            broker: Arc::clone(broker),
            hosts: hosts.clone(),
        };
        let task = tokio::spawn(coordinator.serve());
        CoordinatorTask { hosts, task }
    }
}

impl Drop for CoordinatorTask {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[derive(Clone)]
struct CoordinatorShard {
    broker: Arc<BrokerContext>,
    hosts: LoadedShard<TransactionStateMachine>,
}

impl CoordinatorShard {
    async fn serve(self) {
        let waiter = PartitionWaiter::new();
        let _registration = self.hosts.partition.register_waiter(&waiter);
        let mut pending = PendingCompletions::default();
        loop {
            let Some(epoch) = self.hosts.partition.leading_epoch() else {
                waiter.wait_for_progress().await;
                continue;
            };
            pending.remove_finished();
            match self
                .hosts
                .handle
                .submit(TransactionInput::TakePrepared)
                .await
            {
                Ok(TransactionReply::TakePrepared(decided)) => {
                    for one in decided {
                        pending.wait_for_capacity().await;
                        pending.begin(&self, epoch, one);
                    }
                }
                // It does not lead yet, or not any more.
                Ok(_) | Err(ShardUnavailable) => sleep(TRANSACTION_RETRY_BACKOFF).await,
            }
        }
    }

    fn leads_in(&self, epoch: LeaderEpoch) -> bool {
        self.hosts.partition.leading_epoch() == Some(epoch)
    }

    async fn complete(self, epoch: LeaderEpoch, decided: PreparedTransaction) {
        let mut moves = self.broker.peers.leaders().watch();
        let partitions = decided.partitions.iter();
        let mut left: Vec<(String, i32)> = partitions
            .flat_map(|(topic, numbers)| numbers.iter().map(|number| (topic.clone(), *number)))
            .collect();
        loop {
            if !self.leads_in(epoch) {
                return;
            }
            moves.mark_unchanged();
            left = match self.write(epoch, &decided, left).await {
                Ok(left) => left,
                Err(Fenced) => return,
            };
            if left.is_empty() {
                return self.report_complete(epoch, decided).await;
            }
            // A new leader is a reason to retry at once; without one, retry after a while.
            let _ = timeout(TRANSACTION_RETRY_BACKOFF, moves.changed()).await;
        }
    }

    /// Tries each partition once. Returns those that still need a marker.
    async fn write(
        &self,
        epoch: LeaderEpoch,
        decided: &PreparedTransaction,
        left: Vec<(String, i32)>,
    ) -> Result<Vec<(String, i32)>, Fenced> {
        let image = self.image_with(&left).await;
        let mut by_leader: BTreeMap<NodeId, Vec<MarkerPartition>> = BTreeMap::new();
        let mut still_left = Vec::new();
        for (topic, partition) in left {
            match self.leader_of(&image, &topic, partition) {
                MarkerTarget::Leader(leader) => {
                    by_leader
                        .entry(leader.node)
                        .or_default()
                        .push(MarkerPartition {
                            topic,
                            partition,
                            leader_epoch: Some(leader.epoch),
                        })
                }
                MarkerTarget::Deleted => {
                    let transactional_id = &decided.transactional_id;
                    tracing::info!(target: LOGGER, %transactional_id, %topic, partition, "The partition was deleted: the transaction is completed without a marker on it");
                }
                MarkerTarget::Unknown => still_left.push((topic, partition)),
            }
        }
        let writing = by_leader.into_iter().map(|(node, partitions)| {
            let marker = TransactionMarkers {
                producer_id: decided.producer.id,
                producer_epoch: decided.producer.epoch,
                commits: decided.commits,
                coordinator_epoch: epoch,
                version: decided.client_version,
                as_of: Some(decided.as_of),
                partitions,
            };
            self.write_at(node, marker)
        });
        for (places, codes) in join_all(writing).await {
            for (place, code) in places.into_iter().zip(codes) {
                let (topic, partition) = (place.topic, place.partition);
                match code {
                    ErrorCode::None => {}
                    ErrorCode::TransactionCoordinatorFenced => return Err(Fenced),
                    // A newer transaction of the producer is open there: this one ended earlier.
                    ErrorCode::InvalidProducerEpoch => {
                        let transactional_id = &decided.transactional_id;
                        tracing::warn!(target: LOGGER, %transactional_id, %topic, partition,
                            "Ignored a late transaction marker: the producer's next transaction has \
                             already begun on this partition; no action is needed");
                    }
                    _ => still_left.push((topic, partition)),
                }
            }
        }
        Ok(still_left)
    }

    async fn write_at(
        &self,
        node: NodeId,
        marker: TransactionMarkers,
    ) -> (Vec<MarkerPartition>, Vec<ErrorCode>) {
        let places = marker.partitions.clone();
        if node == self.broker.node_id {
            let codes = markers::write_markers(&self.broker, &marker).await;
            return (places, codes);
        }
        let request = TransactionRequest::Write(marker);
        let codes = match rpc::send_request(&self.broker.peers, node, &request).await {
            Ok(answers) if answers.codes.len() == places.len() => answers.codes,
            Ok(_) | Err(_) => vec![ErrorCode::NetworkException; places.len()],
        };
        (places, codes)
    }

    /// The image of this broker. If it lacks one of the partitions, an image that is as new as the cluster's at this
    /// moment, if possible: a partition that is missing there too is deleted.
    async fn image_with(&self, left: &[(String, i32)]) -> MetadataView {
        let metadata_cache = &self.broker.metadata_cache;
        let image = metadata_cache.current();
        if left
            .iter()
            .all(|(topic, number)| exists(&image, topic, *number))
        {
            return MetadataView {
                image,
                is_newest: false,
            };
        }
        let newest = self.broker.metadata.describe_quorum().await;
        let is_newest =
            newest.is_ok_and(|quorum| metadata_cache.end_offset() >= quorum.high_watermark);
        MetadataView {
            image: metadata_cache.current(),
            is_newest,
        }
    }

    fn leader_of(&self, metadata: &MetadataView, topic: &str, partition: i32) -> MarkerTarget {
        if metadata.is_newest && !exists(&metadata.image, topic, partition) {
            return MarkerTarget::Deleted;
        }
        let topic = metadata.image.topic(topic);
        match topic.and_then(|topic| leader::find_leader(&self.broker, topic, partition)) {
            Some(leader) => MarkerTarget::Leader(leader),
            None => MarkerTarget::Unknown,
        }
    }

    /// Reports to the coordinator that all partitions have their marker.
    async fn report_complete(&self, epoch: LeaderEpoch, decided: PreparedTransaction) {
        let completed = MarkersWritten {
            transactional_id: decided.transactional_id,
            producer: decided.producer,
            server_version: transaction_version(&self.broker),
        };
        while self.leads_in(epoch) {
            let told = self
                .hosts
                .handle
                .submit(TransactionInput::MarkersWritten(completed.clone()));
            match told.await {
                Ok(_) => return,
                Err(ShardUnavailable) => sleep(TRANSACTION_RETRY_BACKOFF).await,
            }
        }
    }
}

fn exists(image: &MetadataImage, topic: &str, partition: i32) -> bool {
    let topic = image.topic(topic);
    topic.is_some_and(|topic| topic.partition(partition).is_some())
}

/// The transactions that are being completed, each by one task. A state machine that had to reload its log hands out
/// transactions again; with two tasks for one, the first could write markers of a transaction that the other has
/// completed into the next one.
#[derive(Default)]
struct PendingCompletions {
    tasks: JoinSet<()>,
    by_id: BTreeMap<String, CompletionTask>,
}

struct CompletionTask {
    epoch: LeaderEpoch,
    decided: PreparedTransaction,
    handle: AbortHandle,
}

impl PendingCompletions {
    fn begin(
        &mut self,
        coordinator: &CoordinatorShard,
        epoch: LeaderEpoch,
        decided: PreparedTransaction,
    ) {
        let id = decided.transactional_id.clone();
        if let Some(task) = self.by_id.get(&id) {
            let is_same = task.epoch == epoch && task.decided == decided;
            if is_same && !task.handle.is_finished() {
                return;
            }
            task.handle.abort();
        }
        let completing = coordinator.clone().complete(epoch, decided.clone());
        let task = CompletionTask {
            epoch,
            decided,
            handle: self.tasks.spawn(completing),
        };
        self.by_id.insert(id, task);
    }

    async fn wait_for_capacity(&mut self) {
        self.remove_finished();
        if self.tasks.len() >= TRANSACTIONS_COMPLETED_AT_ONCE_MAX {
            self.tasks.join_next().await;
        }
    }

    fn remove_finished(&mut self) {
        while self.tasks.try_join_next().is_some() {}
        if self.by_id.len() >= 2 * TRANSACTIONS_COMPLETED_AT_ONCE_MAX || self.tasks.is_empty() {
            self.by_id.retain(|_, task| !task.handle.is_finished());
        }
    }
}

/// Another coordinator has taken over.
struct Fenced;

/// The metadata, as far as this broker has it.
struct MetadataView {
    image: Arc<MetadataImage>,
    /// Whether it was the newest image a moment ago.
    is_newest: bool,
}

/// Where a partition's marker goes.
enum MarkerTarget {
    Leader(GroupLeader),
    /// Its topic is deleted.
    Deleted,
    /// No leader is known.
    Unknown,
}
