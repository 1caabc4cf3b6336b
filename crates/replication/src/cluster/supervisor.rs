//! The tasks of this broker in the cluster: its heartbeats to the others, and the group monitor. Both run apart
//! from the work on data, so that load delays neither.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::net::Listener;
use ottla_protocol::types::NodeId;
use tokio::time::{Instant, sleep_until, timeout_at};
use uuid::Uuid;

use super::group_monitor::monitor_groups;
use super::handle::{Cluster, ClusterOptions};
use super::heartbeat;
use super::replica_conditions::REPORT_GROUP;
use super::status::{BrokerStatus, STATUS_GROUP, STATUS_INTERVAL};
use crate::transport::{
    Channel, PeerBroker, PeerConnection, PeerConnectionError, PeerRequestKind, RemoteBroker,
};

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
        self.outboxes().stop();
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
    /// When the first heartbeat since then was sent to this incarnation.
    waiting_since: Option<Duration>,
    /// The status that the peer has.
    sent_status: Option<BrokerStatus>,
    /// When the link may be examined next, if there is a reason to.
    next_examination: Duration,
}

/// Sends heartbeats to a peer as long as it is one.
async fn send_heartbeats(cluster: Arc<Cluster>, node: NodeId) {
    let mut heartbeats = HeartbeatState {
        incarnation: Uuid::nil(),
        acked_version: 0,
        reported_version: 0,
        acked_at: Instant::now(),
        waiting_since: None,
        sent_status: None,
        next_examination: Duration::ZERO,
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
        if self.liveness.write().connection_lost(node) {
            self.active_groups.request_pass();
        }
        if heartbeats.acked_at.elapsed() > self.delays.timeout_of(node) {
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
            (heartbeats.reported_version, heartbeats.waiting_since) = (0, None);
            heartbeats.sent_status = None;
            self.liveness.write().peer_restarted(node);
        }
        let sent = self.clock.boottime();
        let waiting_since = *heartbeats.waiting_since.get_or_insert(sent);
        let body = heartbeat::encode(
            &self
                .announcements
                .lock()
                .updates_since(heartbeats.acked_version),
        );
        let asked = link.request(PeerRequestKind::Heartbeat, 0, vec![body]);
        match self.wait_for_peer(node, asked).await {
            Some(Ok(echo)) => {
                self.endpoint
                    .reset_older_incarnations(node, remote.incarnation);
                self.endpoint.check_relay(node);
                let now = self.clock.boottime();
                heartbeats.waiting_since = None;
                self.delays
                    .record_response(node, now.saturating_sub(waiting_since));
                self.liveness.write().heartbeat_answered(node, sent, now);
                heartbeats.acked_version = heartbeat::decode_response(echo).unwrap_or(0);
                heartbeats.acked_at = Instant::now();
                self.send_report(link, node, heartbeats).await;
                if self.send_status(link, &remote, heartbeats).await.is_none() {
                    self.endpoint.reset(node);
                }
            }
            Some(Err(PeerConnectionError::Disconnected)) => self.connection_lost(node, heartbeats),
            Some(Err(_)) => heartbeats.waiting_since = None,
            // Requests on these connections fail now instead of running into their own timeouts.
            None => self.endpoint.reset(node),
        }
    }

    /// Sends the conditions of this broker's replicas, if they have changed.
    async fn send_report(
        &self,
        link: &PeerConnection,
        node: NodeId,
        heartbeats: &mut HeartbeatState,
    ) {
        let report = self
            .conditions
            .read()
            .report_since(heartbeats.reported_version);
        let Some((version, body)) = report else {
            return;
        };
        let asked = link.request(PeerRequestKind::Heartbeat, REPORT_GROUP, vec![body]);
        if let Some(Ok(_)) = self.wait_for_peer(node, asked).await {
            heartbeats.reported_version = version;
        }
    }

    /// Sends this broker's status if it has changed, or to get that of a peer that cannot send its own. Also tests whether
    /// large packets pass, if requests wait or another link of either broker has broken. Returns `None` if the peer has not responded in time.
    async fn send_status(
        &self,
        link: &PeerConnection,
        remote: &RemoteBroker,
        heartbeats: &mut HeartbeatState,
    ) -> Option<()> {
        let now = self.clock.boottime();
        let examines = now >= heartbeats.next_examination;
        if examines {
            heartbeats.next_examination = now + STATUS_INTERVAL;
        }
        let sent_version = heartbeats.sent_status.as_ref().map(|it| it.version);
        let is_due = sent_version != Some(self.statuses.lock().own().version)
            || examines && !self.is_alive(remote.node);
        let data = |channel| self.endpoint.connection(remote.node, channel);
        let may_be_stuck = || {
            self.endpoint
                .data_channels()
                .filter_map(data)
                .any(|it| it.may_be_stuck())
        };
        let is_unreached = || self.statuses.lock().is_unreached(remote.node);
        let mut probes = examines && (may_be_stuck() || is_unreached());
        if is_due {
            let status = self.statuses.lock().own().clone();
            let asked = link.request(
                PeerRequestKind::Heartbeat,
                STATUS_GROUP,
                vec![status.encode()],
            );
            match self.wait_for_peer(remote.node, asked).await? {
                Ok(response) => BrokerStatus::decode(&response)
                    .into_iter()
                    .for_each(|it| self.set_status(remote, it)),
                Err(PeerConnectionError::Disconnected) => return Some(()),
                Err(_is_too_old) => {}
            }
            let count = status.reaches.len();
            let before = heartbeats.sent_status.replace(status);
            probes |= before.is_some_and(|it| it.reaches.len() > count);
        }
        if probes {
            self.wait_for_peer(remote.node, link.probe()).await?;
        }
        Some(())
    }

    /// Waits for a response until the peer's timeout, which may grow meanwhile.
    async fn wait_for_peer<T>(&self, node: NodeId, response: impl Future<Output = T>) -> Option<T> {
        let (began, mut response) = (Instant::now(), std::pin::pin!(response));
        loop {
            let deadline = began + self.delays.timeout_of(node);
            match timeout_at(deadline, &mut response).await {
                Ok(response) => return Some(response),
                Err(_late) if began + self.delays.timeout_of(node) <= deadline => return None,
                Err(_late) => {}
            }
        }
    }
}
