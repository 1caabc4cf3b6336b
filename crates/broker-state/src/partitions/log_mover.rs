//! Moves logs between this broker's directories (AlterReplicaLogDirs), one at a time. A log is copied while it is in use,
//! and closed only for the last bytes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::config::{DynamicBrokerConfigs, LOG_DIR_MOVE_RATE};
use ottla_platform::work::blocking;
use ottla_protocol::NodeId;
use ottla_replication::Partition;
use ottla_storage::{LogCopy, LogDirSet};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::replica_manager::{PartitionId, ReplicaManager};
use crate::dynamic_config::DynamicConfig;
use crate::metadata_cache::MetadataCache;

/// The most that is copied and synced in one step.
const STEP_BYTES_MAX: u64 = 16 << 20;
/// The longest pause between two steps: the rate can be changed, and the move called off.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A move that waits or is under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogMove {
    /// The position of the directory that the log goes to.
    pub target: usize,
    pub copied_bytes: u64,
}

pub struct LogMover {
    node_id: NodeId,
    pub(super) directories: LogDirSet,
    pub(super) partitions: Arc<ReplicaManager>,
    pub(super) metadata_cache: Arc<MetadataCache>,
    pub(super) config: Arc<DynamicConfig>,
    /// The logs that are not moved automatically: an administrator has chosen their directory, or their move has failed.
    pub(super) pinned: Mutex<BTreeSet<PartitionId>>,
    /// At most one for each replica.
    moves: Mutex<BTreeMap<PartitionId, LogMove>>,
    requested: Notify,
}

impl LogMover {
    pub fn new(
        node_id: NodeId,
        directories: LogDirSet,
        partitions: Arc<ReplicaManager>,
        metadata_cache: Arc<MetadataCache>,
        config: Arc<DynamicConfig>,
    ) -> LogMover {
        LogMover {
            node_id,
            directories,
            partitions,
            metadata_cache,
            config,
            pinned: Mutex::default(),
            moves: Mutex::default(),
            requested: Notify::new(),
        }
    }

    /// Has a replica's log moved to a directory. Naming the one that it is in calls a move off.
    pub fn request(&self, id: PartitionId, replica: &Partition, target: usize) {
        self.pinned.lock().insert(id);
        self.queue(id, replica, target);
    }

    pub(super) fn queue(&self, id: PartitionId, replica: &Partition, target: usize) {
        let mut moves = self.moves.lock();
        if self.directories.position_of(replica.log().directory()) == Some(target) {
            moves.remove(&id);
        } else if moves.get(&id).is_none_or(|it| it.target != target) {
            moves.insert(
                id,
                LogMove {
                    target,
                    copied_bytes: 0,
                },
            );
            self.requested.notify_one();
        }
    }

    pub fn moves(&self) -> BTreeMap<PartitionId, LogMove> {
        self.moves.lock().clone()
    }

    /// Runs forever.
    pub fn run(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(self.run_loop())
    }

    async fn run_loop(self: Arc<Self>) {
        loop {
            let next = self
                .moves
                .lock()
                .first_key_value()
                .map(|(id, it)| (*id, it.target));
            let Some((id, target)) = next else {
                self.requested.notified().await;
                continue;
            };
            if let Ok(replica) = self.partitions.find_hosted(id.0, id.1) {
                let name = replica.partition.log().name().into_owned();
                let directory = self.directories[target].path().display().to_string();
                match self.move_log(id, replica.partition, target).await {
                    Ok(true) => tracing::info!(
                        partition = name,
                        directory,
                        "Moved the log to another directory"
                    ),
                    Ok(false) => tracing::info!(
                        partition = name,
                        directory,
                        "Stopped moving the log to another directory, because the move was cancelled or the \
                         replica was closed"
                    ),
                    Err(error) => {
                        self.pinned.lock().insert(id);
                        tracing::error!(partition = name, directory, %error, "The log could not be moved; fix the cause and request the move again")
                    }
                }
            }
            self.moves
                .lock()
                .retain(|other, it| (*other, it.target) != (id, target));
        }
    }

    /// Returns `false` if the move is not wanted any more.
    async fn move_log(
        &self,
        id: PartitionId,
        replica: Partition,
        target: usize,
    ) -> io::Result<bool> {
        let (log, directory) = (replica.log().clone(), self.directories[target].clone());
        if self.directories.position_of(log.directory()) == Some(target) {
            return Ok(false);
        }
        let mut copy = blocking(move || LogCopy::begin(log, directory)).await??;
        // What is copied and has not been waited for.
        let mut owed_bytes = 0_u64;
        loop {
            let (copied_bytes, remaining_bytes) = copy.copied_and_remaining_bytes();
            if !self.report(
                id,
                LogMove {
                    target,
                    copied_bytes,
                },
            ) || replica.log().is_closed()
            {
                return blocking(move || copy.discard()).await?.map(|()| false);
            }
            let rate = self.rate(id);
            let step_bytes = rate.min(STEP_BYTES_MAX);
            if owed_bytes > 0 || rate == 0 {
                let pause = Duration::try_from_secs_f64(owed_bytes as f64 / rate as f64);
                sleep(pause.unwrap_or(PAUSE_MAX).min(PAUSE_MAX)).await;
                owed_bytes = owed_bytes.saturating_sub(rate);
            } else if remaining_bytes <= step_bytes {
                return self.switch(id, replica, copy).await;
            } else {
                let advanced;
                (advanced, copy) = blocking(move || (copy.advance(step_bytes), copy)).await?;
                match advanced {
                    Ok(bytes) => owed_bytes = bytes,
                    Err(error) => return blocking(move || copy.discard()).await?.and(Err(error)),
                }
            }
        }
    }

    /// Returns whether the move is still wanted.
    fn report(&self, id: PartitionId, progress: LogMove) -> bool {
        let mut moves = self.moves.lock();
        let wanted = moves.get_mut(&id).filter(|it| it.target == progress.target);
        wanted.map(|it| *it = progress).is_some()
    }

    fn rate(&self, id: PartitionId) -> u64 {
        let image = self.metadata_cache.current();
        let configs = DynamicBrokerConfigs::for_broker(&image, self.node_id);
        let rate = configs
            .throttled_rate(LOG_DIR_MOVE_RATE)
            .unwrap_or(u64::MAX);
        if self.pinned.lock().contains(&id) {
            return rate;
        }
        rate.min(
            self.config
                .watch_broker_config()
                .borrow()
                .balance
                .bytes_per_second,
        )
    }

    async fn switch(&self, id: PartitionId, replica: Partition, copy: LogCopy) -> io::Result<bool> {
        let (copy, outcome) = (
            Arc::new(Mutex::new(Some(copy))),
            Arc::new(Mutex::new(Ok(false))),
        );
        let (taken, reported) = (Arc::clone(&copy), Arc::clone(&outcome));
        let change = move |closed: io::Result<()>| {
            let Some(copy) = taken.lock().take() else {
                return true;
            };
            let (result, is_certain) = match closed.and_then(|()| copy.complete()) {
                Ok(()) => {
                    let switched = copy.switch();
                    let is_certain = switched.is_ok();
                    (switched.map(|()| true), is_certain)
                }
                Err(error) => (Err(error), copy.discard().is_ok()),
            };
            *reported.lock() = result;
            is_certain
        };
        // In a task of its own, so that a shutdown waits for it.
        let partitions = Arc::clone(&self.partitions);
        tokio::spawn(async move { partitions.while_closed(id, replica, change).await }).await?;
        let unused = copy.lock().take();
        if let Some(unused) = unused {
            blocking(move || unused.discard()).await??;
        }
        std::mem::replace(&mut *outcome.lock(), Ok(false))
    }
}
