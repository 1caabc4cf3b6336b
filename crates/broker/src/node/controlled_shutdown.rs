//! Controlled shutdown: before a broker stops, it transfers leadership to other replicas, so that clients only see a
//! leader change. Then it has itself fenced, so that it gets no new partitions and no clients.

use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_metadata::operations::FenceBroker;
use tokio::time::{Instant, sleep, timeout};

/// How long to wait for the next transfer; the remaining partitions lose their leader when this broker stops.
pub(super) const LEADERSHIP_TRANSFER_TIMEOUT: Duration = Duration::from_secs(4);
/// How often the remaining partitions are counted.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for the controller. Otherwise it fences this broker after the session timeout.
const FENCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Has the leadership of all partitions transferred that have another replica in sync, and waits for that.
pub(super) async fn transfer_leadership(broker: &BrokerContext) {
    let led = broker.peers.leaderships_to_hand_over();
    broker.peers.begin_shutdown();
    let mut left = led;
    let mut deadline = Instant::now() + LEADERSHIP_TRANSFER_TIMEOUT;
    while left > 0 && Instant::now() < deadline {
        sleep(CHECK_INTERVAL).await;
        let count = broker.peers.leaderships_to_hand_over();
        if count < left {
            left = count;
            deadline = Instant::now() + LEADERSHIP_TRANSFER_TIMEOUT;
        }
    }
    if led > 0 {
        tracing::info!(
            handed_over = led - left,
            left,
            "Transferred leadership to other brokers before the shutdown"
        );
    }
}

/// Tells the controller that this broker stops, unless no other broker stays to make use of that.
pub(super) async fn leave_service(broker: &BrokerContext) {
    let peers = &broker.peers;
    let stays = |node| peers.is_alive(node) && !peers.is_stopping(node);
    if !peers.connected_peers().into_iter().any(stays) {
        return;
    }
    let fence = FenceBroker {
        broker: broker.node_id,
        broker_epoch: broker.metadata.broker_epoch(),
        fenced: true,
    };
    let time_limit = peers.delays().at_least(FENCE_TIMEOUT);
    let _ = timeout(time_limit, broker.metadata.set_fenced(fence)).await;
}
