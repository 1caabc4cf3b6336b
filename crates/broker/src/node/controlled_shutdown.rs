//! Controlled shutdown: before a broker stops, it transfers leadership to other replicas, so that clients only see a
//! leader change.

use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_protocol::NodeId;
use ottla_replication::Partition;
use ottla_replication::cluster::GroupLeader;
use tokio::time::{Instant, sleep};

/// How long the transfers may take; the remaining partitions lose their leader when this broker stops.
pub(super) const LEADERSHIP_TRANSFER_TIMEOUT: Duration = Duration::from_secs(4);
/// How often the remaining partitions are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for a successor before another one is tried. A slow network adds two round trips.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_millis(500);

/// Transfers leadership of all partitions that have another replica in sync, and waits until the transfers are done.
pub(super) async fn transfer_leadership(broker: &BrokerContext) {
    let deadline = Instant::now() + LEADERSHIP_TRANSFER_TIMEOUT;
    let mut requested_at: Option<Instant> = None;
    let mut round = 0;
    let mut handed = 0;
    while Instant::now() < deadline {
        let left = led_here(broker);
        if left.is_empty() {
            break;
        }
        let patience = SUCCESSOR_TIMEOUT + broker.peers.delays().excess() * 2;
        if requested_at.is_none_or(|at| at.elapsed() > patience) {
            handed = handed.max(left.len());
            for (partition, successors) in &left {
                let successor = successors[round % successors.len()];
                partition.transfer_leadership(successor).await;
            }
            requested_at = Some(Instant::now());
            round += 1;
        }
        sleep(CHECK_INTERVAL).await;
    }
    let left = led_here(broker).len();
    if handed > 0 {
        tracing::info!(
            handed_over = handed - left,
            left,
            "Transferred leadership to other brokers before the shutdown"
        );
    }
}

/// The partitions that this broker leads and others could, with the possible successors.
fn led_here(broker: &BrokerContext) -> Vec<(Partition, Vec<NodeId>)> {
    let replicas = broker.partitions.open_replicas();
    let led = replicas.into_iter().filter(|it| it.partition.is_leader());
    let with_successors = led.filter_map(|replica| {
        let group = replica.partition.log().identity().group_id;
        let GroupLeader { in_sync, .. } = broker.peers.leader(group)?;
        let others = in_sync.iter().copied();
        let others: Vec<_> = others.filter(|node| *node != broker.node_id).collect();
        (!others.is_empty()).then_some((replica.partition, others))
    });
    with_successors.collect()
}
