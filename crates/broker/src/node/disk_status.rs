//! Tells the other brokers which replicas are offline here, and the readiness probe whether a stalled disk holds up
//! the whole broker.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::metadata_runner::METADATA_GROUP_ID;
use ottla_broker_state::partitions::ReplicaManager;
use ottla_network::http_port::Health;
use ottla_replication::cluster::{Cluster, ReplicaCondition};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::cluster_components::ClusterComponents;
use super::subsystems::Subsystems;

/// Changes of the replicas within this time are handled together.
const REPORT_INTERVAL: Duration = Duration::from_millis(100);
/// Each report visits all replicas, so the interval grows by its own length for each multiple of this number of replicas.
const REPLICAS_PER_INTERVAL: usize = 5_000;

pub(super) fn start(health: &Health, cluster: &ClusterComponents, subsystems: &mut Subsystems) {
    let peers = Arc::downgrade(&cluster.peers);
    // The metadata log is stalled with the first directory, and with any other that blocks the main runtime.
    health.add_readiness_check(move || {
        let peers = peers.upgrade()?;
        let condition = peers.replica_condition(peers.me(), METADATA_GROUP_ID)?;
        let reason = "a disk is stalled: a write or sync has not returned for several seconds; the broker's log \
                      names the directory";
        (condition == ReplicaCondition::Stalled).then(|| reason.to_owned())
    });
    let peers = Arc::downgrade(&cluster.peers);
    health.add_readiness_check(move || {
        let reason = "the broker gets no metadata from the controller, although other brokers do; check the network";
        peers.upgrade()?.is_out_of_touch().then(|| reason.to_owned())
    });
    let mut task = JoinSet::new();
    task.spawn(report_offline_replicas(
        Arc::clone(&cluster.partitions),
        Arc::clone(&cluster.peers),
    ));
    subsystems.started("reports of offline replicas", async move {
        task.shutdown().await;
        Ok(())
    });
}

async fn report_offline_replicas(partitions: Arc<ReplicaManager>, peers: Arc<Cluster>) {
    let mut changes = partitions.changes();
    loop {
        peers.set_offline_replicas(partitions.offline_groups());
        let factor = u32::try_from(peers.replica_count() / REPLICAS_PER_INTERVAL + 1);
        sleep(REPORT_INTERVAL * factor.unwrap_or(1)).await;
        if changes.changed().await.is_err() {
            return;
        }
    }
}
