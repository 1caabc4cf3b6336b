//! What clients use of their quotas on this broker: bytes and work time.
//!
//! Each client that has a quota of its own has a token bucket. A response says for how long its client is throttled, and
//! the connection is not read meanwhile. Unlike Kafka's, a throttled Fetch response has records: they are counted, and the
//! client waits afterwards.

use std::hash::BuildHasher;
use std::sync::Arc;
use std::time::Duration;

use ottla_config::QuotaWindows;
use ottla_metadata::quota::{AppliedQuota, QuotaKey};
use ottla_network::metrics::Metrics;
use ottla_network::server::{ClientPeer, HandledRequest};
use ottla_platform::clock::Clock;
use ottla_platform::seed::{HashMap, Hashing};
use ottla_platform::work::lane_of;
use ottla_protocol::request::RequestHeader;
use ottla_protocol::response::Response;
use ottla_protocol::token_bucket::TokenBucket;
use parking_lot::Mutex;

use crate::limits::QUOTA_CLIENTS_MAX;
use crate::metadata_cache::MetadataCache;

const SHARDS: usize = 8;

pub struct ClientQuotas {
    metadata_cache: Arc<MetadataCache>,
    clock: Arc<dyn Clock>,
    metrics: Arc<Metrics>,
    saved_max_ms: f64,
    hashing: Hashing,
    /// By a hash of what the client shares its quota with. A lock is held for a single update.
    buckets: [Mutex<HashMap<u64, TokenBucket>>; SHARDS],
}

/// A client as quotas see it.
#[derive(Clone, Copy, Debug)]
pub struct QuotaClient<'a> {
    pub user: &'a str,
    pub client_id: &'a str,
}

impl<'a> QuotaClient<'a> {
    pub fn new(peer: &'a ClientPeer, header: &'a RequestHeader) -> QuotaClient<'a> {
        QuotaClient {
            user: &peer.principal.name,
            client_id: header.client_id.as_deref().unwrap_or_default(),
        }
    }
}

impl ClientQuotas {
    pub fn new(
        metadata_cache: Arc<MetadataCache>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
        windows: QuotaWindows,
    ) -> ClientQuotas {
        ClientQuotas {
            metadata_cache,
            clock,
            metrics,
            saved_max_ms: milliseconds(windows.clients),
            hashing: Hashing::default(),
            buckets: Default::default(),
        }
    }

    /// Whether there are any quotas.
    pub fn are_set(&self) -> bool {
        self.metadata_cache.has_client_quotas()
    }

    /// Clients whose use is remembered.
    pub fn clients(&self) -> usize {
        self.buckets.iter().map(|it| it.lock().len()).sum()
    }

    /// How many bytes of records a Fetch of this client may return: what it can have in a second.
    pub fn fetch_bytes_max(&self, client: QuotaClient<'_>) -> Option<usize> {
        let quota = self.find(QuotaKey::ConsumerByteRate, client)?;
        Some(quota.per_second as usize)
    }

    /// Counts the bytes of a Produce request; returns for how long its client is throttled.
    pub fn count_produced(&self, client: QuotaClient<'_>, request_bytes: usize) -> Duration {
        self.take(QuotaKey::ProducerByteRate, client, request_bytes as f64)
    }

    /// Counts the records of a response, and the work for it; returns for how long its client is throttled.
    pub fn count_response(&self, request: HandledRequest<'_>, response: &Response) -> Duration {
        let client = QuotaClient::new(request.peer, request.header);
        let consumed = |bytes| self.take(QuotaKey::ConsumerByteRate, client, bytes as f64);
        let for_bytes = consumed_bytes(response).map_or(Duration::ZERO, consumed);
        let percent_seconds = request.work_time.as_secs_f64() * 100.0;
        let for_work = self.take(QuotaKey::RequestPercentage, client, percent_seconds);
        for_bytes.max(for_work)
    }

    fn take(&self, key: QuotaKey, client: QuotaClient<'_>, amount: f64) -> Duration {
        let Some(quota) = self.find(key, client) else {
            return Duration::ZERO;
        };
        let user = quota.by_user.then_some(client.user);
        let client_id = quota.by_client_id.then_some(client.client_id);
        let sharing = self.hashing.hash_one((key, user, client_id));
        let (rate, now_ms) = (quota.per_second, milliseconds(self.clock.monotonic()));
        let buckets = &mut *self.buckets[lane_of(sharing, SHARDS)].lock();
        if buckets.len() >= QUOTA_CLIENTS_MAX / SHARDS && !buckets.contains_key(&sharing) {
            buckets.retain(|_, bucket| !bucket.is_idle(self.saved_max_ms, now_ms));
            if buckets.len() >= QUOTA_CLIENTS_MAX / SHARDS {
                buckets.clear();
            }
        }
        let bucket = buckets
            .entry(sharing)
            .or_insert_with(|| TokenBucket::new(rate, INITIAL_MS, now_ms));
        bucket.refill(rate, self.saved_max_ms, now_ms);
        bucket.take(amount);
        // Like Kafka's: a client that keeps the broker busy is slowed down, but never stopped.
        if key == QuotaKey::RequestPercentage {
            bucket.limit_debt(rate, WORK_DEBT_MAX_MS);
        }
        let debt_ms = bucket.debt_ms(rate).min(f64::from(i32::MAX));
        if debt_ms < THROTTLE_MIN_MS {
            return Duration::ZERO;
        }
        let throttled = Duration::from_millis(debt_ms.round() as u64);
        self.metrics.throttling.throttled(key, throttled);
        throttled
    }

    fn find(&self, key: QuotaKey, client: QuotaClient<'_>) -> Option<AppliedQuota> {
        if !self.are_set() {
            return None;
        }
        let image = self.metadata_cache.current();
        let quotas = image.client_quotas();
        quotas.find(key, client.user, client.client_id)
    }
}

/// What a client has that was not seen before, as a time at its rate.
const INITIAL_MS: f64 = 1000.0;
/// A shorter debt adds up first: clients log each time that they are throttled.
pub(crate) const THROTTLE_MIN_MS: f64 = 100.0;
/// Kafka's limit is a window.
pub(crate) const WORK_DEBT_MAX_MS: f64 = 1000.0;

pub(crate) fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

/// The size of the records in a response that counts as consuming.
pub(crate) fn consumed_bytes(response: &Response) -> Option<usize> {
    match response {
        Response::Fetch(response) => Some(response.records_bytes()),
        Response::ShareFetch(response) => Some(response.records_bytes()),
        _ => None,
    }
}
