//! The tasks of this broker in the cluster: its heartbeats to the others, and the group monitor. Both run apart
//! from the work on data, so that load delays neither.

use std::future::Future;
use std::sync::Arc;

use ottla_platform::net::Listener;
use ottla_protocol::types::NodeId;
use tokio::time::{Instant, sleep_until, timeout};
use uuid::Uuid;

use super::group_monitor::monitor_groups;
use super::handle::{Cluster, ClusterOptions};
use super::heartbeat;
use super::replica_conditions::REPORT_GROUP;
use crate::transport::{Channel, PeerBroker, PeerConnection, PeerConnectionError, PeerRequestKind};

impl Cluster {
    /// Starts without peers, and monitors its groups from now on.
    pub fn start(options: ClusterOptions) -> Arc<Cluster> {
        let cluster = Arc::new(Cluster::new(options));
        let monitor = cluster
            .control_runtime
            .spawn(monitor_groups(Arc::clone(&cluster)));
        cluster.tasks.lock().monitor = Some(monitor);
        cluster
    }

    /// Serves the other brokers on `listener` until `stop`.
    pub async fn serve(self: Arc<Self>, listener: Listener, stop: impl Future<Output = ()>) {
        let endpoint = Arc::clone(&self.endpoint);
        endpoint.serve(listener, self, stop).await;
    }

    /// Ends all tasks and connections. Groups that are still open are not monitored any more.
    pub fn stop(&self) {
        let mut tasks = self.tasks.lock();
        for (_, task) in tasks.heartbeats.drain() {
            task.abort();
        }
        if let Some(task) = tasks.monitor.take() {
            task.abort();
        }
        self.endpoint.set_peers([]);
    }

    /// Replaces the list of the other brokers.
    pub fn set_peers(self: &Arc<Self>, peers: impl IntoIterator<Item = PeerBroker>) {
        self.endpoint.set_peers(peers);
        let peers = self.endpoint.peers();
        let mut tasks = self.tasks.lock();
        tasks.heartbeats.retain(|node, task| {
            let stays = peers.contains_key(node);
            if !stays {
                task.abort();
            }
            stays
        });
        for node in peers.into_keys() {
            tasks.heartbeats.entry(node).or_insert_with(|| {
                self.control_runtime
                    .spawn(send_heartbeats(Arc::clone(self), node))
            });
        }
    }
}

/// The state of the heartbeats to one peer.
struct HeartbeatState {
    /// The incarnation of the peer that `told` refers to.
    incarnation: Uuid,
    /// The version of our announcements that the peer has.
    acked_version: u64,
    /// The same for the conditions of our replicas.
    reported_version: u64,
    /// When it last responded, or when the heartbeats began.
    acked_at: Instant,
}

/// Sends heartbeats to a peer as long as it is one.
async fn send_heartbeats(cluster: Arc<Cluster>, node: NodeId) {
    let mut heartbeats = HeartbeatState {
        incarnation: Uuid::nil(),
        acked_version: 0,
        reported_version: 0,
        acked_at: Instant::now(),
    };
    let mut news = cluster.announcement_changes.subscribe();
    while let Some(link) = cluster.endpoint.connection(node, Channel::Control) {
        cluster.send_heartbeat(&link, node, &mut heartbeats).await;
        let mut stands = link.watch();
        tokio::select! {
            () = sleep_until(cluster.next_tick(cluster.timing.heartbeat_interval)) => {}
            _ = news.changed() => {}
            _ = stands.changed() => {}
        }
    }
}

impl Cluster {
    /// There is no connection for heartbeats to the peer. The groups that it led need new leaders at once.
    /// A data connection, established while heartbeats could not be sent, may still seem to work: nobody
    /// would ever notice that it does not.
    fn connection_lost(&self, node: NodeId, heartbeats: &HeartbeatState) {
        if self.liveness.lock().connection_lost(node) {
            self.active_groups.request_pass();
        }
        if heartbeats.acked_at.elapsed() > self.timing.peer_timeout {
            self.endpoint.reset(node);
        }
    }

    async fn send_heartbeat(
        &self,
        link: &PeerConnection,
        node: NodeId,
        heartbeats: &mut HeartbeatState,
    ) {
        let Some(remote) = link.remote() else {
            self.connection_lost(node, heartbeats);
            return;
        };
        if heartbeats.incarnation != remote.incarnation {
            (heartbeats.incarnation, heartbeats.acked_version) = (remote.incarnation, 0);
            heartbeats.reported_version = 0;
            self.liveness.lock().peer_restarted(node);
        }
        let sent = self.clock.boottime();
        let body = heartbeat::encode(
            &self
                .announcements
                .lock()
                .updates_since(heartbeats.acked_version),
        );
        let asked = link.request(PeerRequestKind::Heartbeat, 0, vec![body]);
        match timeout(self.timing.peer_timeout, asked).await {
            Ok(Ok(echo)) => {
                self.endpoint
                    .reset_older_incarnations(node, remote.incarnation);
                let now = self.clock.boottime();
                self.liveness.lock().heartbeat_answered(node, sent, now);
                heartbeats.acked_version = heartbeat::decode_response(echo).unwrap_or(0);
                heartbeats.acked_at = Instant::now();
                self.send_report(link, heartbeats).await;
            }
            Ok(Err(PeerConnectionError::Disconnected)) => self.connection_lost(node, heartbeats),
            Ok(Err(PeerConnectionError::Rejected(_))) => {}
            // Requests on these connections fail now instead of running into their own timeouts.
            Err(_late) => self.endpoint.reset(node),
        }
    }

    /// Sends the conditions of this broker's replicas, if they have changed.
    async fn send_report(&self, link: &PeerConnection, heartbeats: &mut HeartbeatState) {
        let report = self
            .conditions
            .read()
            .report_since(heartbeats.reported_version);
        let Some((version, body)) = report else {
            return;
        };
        let asked = link.request(PeerRequestKind::Heartbeat, REPORT_GROUP, vec![body]);
        // An older broker rejects the report, and would do so again.
        if let Ok(Ok(_) | Err(PeerConnectionError::Rejected(_))) =
            timeout(self.timing.peer_timeout, asked).await
        {
            heartbeats.reported_version = version;
        }
    }
}
