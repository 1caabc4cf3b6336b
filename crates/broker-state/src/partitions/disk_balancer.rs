//! Balances the disks of this broker: carries out what [`plan_log_move`] decides, one log at a time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ottla_metadata::balance::{
    BrokerModel, ClusterModel, DiskModel, PartitionLoad, PartitionModel, plan_log_move,
};
use ottla_metadata::record::RECORD_LEVEL;
use ottla_platform::work::blocking;
use ottla_protocol::NodeId;
use ottla_storage::{DiskCondition, LogDir};
use tokio::time::sleep;

use super::log_mover::LogMover;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// `None` if the disk has failed or does not respond. Blocks.
pub(crate) fn measure_disk(directory: &LogDir) -> Option<DiskModel> {
    if matches!(directory.condition(), DiskCondition::Stalled { .. }) {
        return None;
    }
    // Logs that have just moved away would otherwise still count.
    if directory.room_to_copy().ok()? < 0 {
        directory.free_space().ok()?;
    }
    Some(DiskModel {
        path: directory.path().display().to_string(),
        total_bytes: directory.volume().ok()?.total_bytes,
        room_bytes: directory.room_to_copy().ok()?,
    })
}

impl LogMover {
    /// Runs forever, unless the broker has only one directory.
    pub fn balance_disks(self: Arc<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            while self.directories.len() > 1 {
                sleep(CHECK_INTERVAL).await;
                let is_enabled = self
                    .config
                    .watch_broker_config()
                    .borrow()
                    .balance
                    .is_enabled;
                let image = self.metadata_cache.current();
                if is_enabled
                    && self.moves().is_empty()
                    && image.broker_below(RECORD_LEVEL).is_none()
                {
                    self.start_next_move().await;
                }
            }
        })
    }

    async fn start_next_move(&self) -> Option<()> {
        let directories = self.directories.clone();
        let disks = blocking(move || Vec::from_iter(directories.iter().map(measure_disk)));
        let disks = (0..).zip(disks.await.ok()?).enumerate();
        let disks = disks.filter_map(|(at, (number, disk))| {
            let is_open = !self.directories.is_cordoned(at);
            Some((NodeId(number), BrokerModel::new(None, is_open, vec![disk?])))
        });
        let mut model = ClusterModel::new(disks.collect());
        let replicas = BTreeMap::from_iter(self.partitions.open_replicas_by_id());
        self.pinned.lock().retain(|it| replicas.contains_key(it));
        for (id, replica) in &replicas {
            let log = replica.partition.log();
            let disk = self.directories.position_of(log.directory())?;
            model.add(PartitionModel {
                replicas: vec![NodeId(disk.try_into().ok()?)],
                load: PartitionLoad {
                    size_bytes: log.size_bytes(),
                    ..PartitionLoad::default()
                },
                can_move: true,
                is_free: !self.pinned.lock().contains(id),
                ..PartitionModel::default()
            });
        }
        let (at, NodeId(disk), reason) = plan_log_move(&model)?;
        let ((id, replica), disk) = (replicas.iter().nth(at)?, usize::try_from(disk).ok()?);
        tracing::info!(
            partition = %replica.partition.log().name(),
            directory = %self.directories[disk].path().display(),
            "Balancing: moving the log to another directory, because {reason}"
        );
        self.queue(*id, &replica.partition, disk);
        Some(())
    }
}
