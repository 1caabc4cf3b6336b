//! The open client connections and their traffic, for `ottla cluster connections`.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};

use ottla_protocol::TopicId;
use ottla_protocol::api::ApiKey;
use ottla_protocol::extensions::connection_report::{
    ConnectionReport, REPORTED_CONNECTIONS_MAX, ReportedConnection,
};
use ottla_protocol::request::RequestHeader;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::client_traffic::{ClientCounters, ClientTraffic};
use crate::server::{ClientPeer, ClientSoftware, TopicUse};

const CLIENT_ID_CHARACTERS_MAX: usize = 200;

/// It has one entry for each open connection, so the limits on connections bound it.
#[derive(Clone, Default)]
pub struct ClientConnections {
    open: Arc<Mutex<BTreeMap<u64, Arc<ConnectionTraffic>>>>,
    /// New connections are not served before this time.
    delayed_until: Arc<Mutex<Option<Instant>>>,
}

struct ConnectionTraffic {
    peer: Arc<ClientPeer>,
    opened: Instant,
    client_id: OnceLock<Option<String>>,
    /// The time of the last response, counted from `opened`.
    answered_ms: AtomicU64,
    requests: AtomicU64,
    request_bytes: AtomicU64,
    response_bytes: AtomicU64,
    throttled_ms: AtomicU64,
}

/// A connection's entry, which is removed when this is dropped.
pub(crate) struct ListedConnection {
    all: ClientConnections,
    traffic: Arc<ConnectionTraffic>,
    clients: Arc<ClientTraffic>,
    /// The counters of its user and client ID, once it has needed them.
    client: OnceLock<Arc<ClientCounters>>,
}

impl ClientConnections {
    pub(crate) fn add(
        &self,
        peer: &Arc<ClientPeer>,
        clients: &Arc<ClientTraffic>,
    ) -> ListedConnection {
        let traffic = Arc::new(ConnectionTraffic {
            peer: Arc::clone(peer),
            opened: Instant::now(),
            client_id: OnceLock::new(),
            answered_ms: AtomicU64::new(0),
            requests: AtomicU64::new(0),
            request_bytes: AtomicU64::new(0),
            response_bytes: AtomicU64::new(0),
            throttled_ms: AtomicU64::new(0),
        });
        self.open
            .lock()
            .insert(peer.connection_id, Arc::clone(&traffic));
        ListedConnection {
            all: self.clone(),
            traffic,
            clients: Arc::clone(clients),
            client: OnceLock::new(),
        }
    }

    /// Closes the connections that have used a topic, each between two requests. Jobs read the metadata of their broker.
    pub fn close_users_of(&self, topic: TopicId, used: TopicUse) {
        for connection in self.open.lock().values().filter(|it| !it.peer.is_job) {
            connection.peer.used_topics.close_if_used(topic, used);
        }
    }

    /// Closes the connections of such clients that were opened since a time, and have not used any topic.
    pub fn close_unused(&self, since: Instant, is_meant: impl Fn(&ClientSoftware) -> bool) {
        for connection in self.open.lock().values() {
            if connection.opened >= since && is_meant(&connection.peer.software) {
                connection.peer.used_topics.close_if_unused();
            }
        }
    }

    pub fn delay_new_connections(&self, until: Instant) {
        *self.delayed_until.lock() = Some(until);
    }

    /// Returns when a new connection may be served.
    pub(crate) async fn wait_for_delay(&self) {
        let until = self.delayed_until.lock().filter(|it| Instant::now() < *it);
        if let Some(until) = until {
            tokio::time::sleep_until(until).await;
        }
    }

    pub fn report(&self) -> ConnectionReport {
        let (listed, count) = {
            let all = self.open.lock();
            let listed = all.values().take(REPORTED_CONNECTIONS_MAX).cloned();
            (Vec::from_iter(listed), all.len())
        };
        ConnectionReport {
            omitted: count - listed.len(),
            connections: listed.iter().map(|it| it.report()).collect(),
        }
    }
}

impl ConnectionTraffic {
    fn report(&self) -> ReportedConnection {
        let age_ms = self.opened.elapsed().as_millis() as u64;
        let (software_name, software_version) = self.peer.software.get();
        ReportedConnection {
            address: self.peer.address.to_string(),
            listener: self.peer.listener.to_string(),
            principal: self.peer.principal.to_string(),
            client_id: self.client_id.get().cloned().flatten(),
            software_name: software_name.to_owned(),
            software_version: software_version.to_owned(),
            age_ms,
            idle_ms: age_ms.saturating_sub(self.answered_ms.load(Relaxed)),
            requests: self.requests.load(Relaxed),
            request_bytes: self.request_bytes.load(Relaxed),
            response_bytes: self.response_bytes.load(Relaxed),
            throttled_ms: self.throttled_ms.load(Relaxed),
        }
    }
}

impl ListedConnection {
    /// Counts a request that was completed at `now`, with the sizes of the request and of its response.
    pub(crate) fn count(&self, header: &RequestHeader, now: Instant, sizes_bytes: [usize; 2]) {
        let traffic = &*self.traffic;
        traffic
            .client_id
            .get_or_init(|| header.client_id.as_deref().map(shortened));
        let answered_ms = now.duration_since(traffic.opened).as_millis() as u64;
        traffic.answered_ms.store(answered_ms, Relaxed);
        // Only the connection's task writes, so no atomic addition is needed.
        let add = |to: &AtomicU64, more: usize| to.store(to.load(Relaxed) + more as u64, Relaxed);
        add(&traffic.requests, 1);
        add(&traffic.request_bytes, sizes_bytes[0]);
        add(&traffic.response_bytes, sizes_bytes[1]);
        match header.api.key {
            ApiKey::Produce => self
                .client(header)
                .produced_bytes
                .add(sizes_bytes[0] as u64),
            ApiKey::Fetch | ApiKey::ShareFetch => {
                self.client(header).fetched_bytes.add(sizes_bytes[1] as u64);
            }
            _ => {}
        }
    }

    /// Counts that the connection is throttled from `from` on, which is now or the end of its present throttle.
    pub(crate) fn count_throttle(&self, header: &RequestHeader, from: Instant, until: Instant) {
        let time_ms = until.saturating_duration_since(from).as_millis() as u64;
        self.traffic.throttled_ms.fetch_add(time_ms, Relaxed);
        self.client(header).throttle(Instant::now(), until);
    }

    fn client(&self, header: &RequestHeader) -> &ClientCounters {
        self.client.get_or_init(|| {
            let client_id = shortened(header.client_id.as_deref().unwrap_or_default());
            self.clients
                .counters((shortened(&self.traffic.peer.principal.name), client_id))
        })
    }
}

fn shortened(name: &str) -> String {
    name.chars().take(CLIENT_ID_CHARACTERS_MAX).collect()
}

impl Drop for ListedConnection {
    fn drop(&mut self) {
        self.all
            .open
            .lock()
            .remove(&self.traffic.peer.connection_id);
    }
}
