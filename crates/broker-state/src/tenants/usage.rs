//! Enforces this broker's part of the limits of tenants: connections, rates and storage.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use ottla_config::HTTP_LISTENER;
use ottla_job_rules::hold::Room;
use ottla_metadata::acl::ResourceType;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::tenant::Tenant;
use ottla_network::server::{ClientPeer, HandledRequest, TenantMembership, TenantMeter};
use ottla_protocol::extensions::tenants::TenantLimit;
use ottla_protocol::response::Response;
use parking_lot::Mutex;

use super::ledger::{TenantTotals, UseLedger};
use crate::client_quotas::{THROTTLE_MIN_MS, WORK_DEBT_MAX_MS, consumed_bytes, milliseconds};
use crate::context::BrokerContext;

/// Positions in [`TenantLimit::RATES`].
pub(super) const PRODUCE: usize = 0;
pub(super) const CONSUME: usize = 1;
const REQUEST_TIME: usize = 2;

/// Each table has at most one entry for each tenant and namespace.
#[derive(Default)]
pub struct TenantUsage {
    /// Those whose members have connected to this broker. The lock is taken after that of a membership.
    pub(super) meters: Mutex<BTreeMap<Arc<str>, Arc<TenantMeter>>>,
    /// What clients without a tenant use is no spare capacity.
    pub(super) others: Arc<TenantMeter>,
    /// The latest figures from the controller.
    pub(super) totals: Mutex<ClusterTotals>,
    pub(super) full: ArcSwap<BTreeSet<Arc<str>>>,
    pub(super) is_any_full: AtomicBool,
    pub(super) limits_request_time: AtomicBool,
    /// Only the controller uses it.
    pub(super) ledger: Mutex<UseLedger>,
}

/// Each is `None` until the controller has reported it.
#[derive(Default)]
pub(super) struct ClusterTotals {
    pub(super) storage_bytes: Option<BTreeMap<String, u64>>,
    pub(super) active: Option<BTreeMap<String, TenantTotals>>,
}

impl TenantUsage {
    /// Whether the time that requests take has to be measured.
    pub fn limits_request_time(&self) -> bool {
        self.limits_request_time.load(Ordering::Relaxed)
    }

    /// What is left of the storage limit of each tenant that has one.
    pub fn storage_rooms(&self, image: &MetadataImage) -> Vec<(Arc<str>, Room)> {
        let totals = self.totals.lock();
        let rooms = image.tenants().iter().filter_map(|tenant| {
            let total_bytes = tenant.limit(TenantLimit::Storage)?.ceiling;
            let used_bytes = totals.storage_bytes.as_ref()?.get(&*tenant.name)?;
            let room = Room {
                left_bytes: total_bytes.saturating_sub(*used_bytes),
                total_bytes,
            };
            Some((Arc::clone(&tenant.name), room))
        });
        rooms.collect()
    }

    /// Why a topic accepts no records, if one of its owners has reached the storage limit.
    pub fn storage_rejection(&self, image: &MetadataImage, topic: &str) -> Option<String> {
        if !self.is_any_full.load(Ordering::Relaxed) {
            return None;
        }
        let full = self.full.load();
        let owner = image
            .tenants()
            .owners(ResourceType::Topic, topic)
            .find(|it| full.contains(&it.name))?;
        let limit = owner.limit(TenantLimit::Storage)?.ceiling;
        Some(format!(
            "{owner} has reached its limit storage={limit}: delete topics or records until it uses at most 95% of that, or ask for a \
             higher limit"
        ))
    }
}

impl BrokerContext {
    /// Whether the cluster has had tenants since this broker started. Otherwise, the methods below need not be called.
    pub fn has_tenants(&self) -> bool {
        self.metadata_cache.tenants_version() != 0
    }

    /// Why an authenticated client is not served: its tenant is suspended, or has too many connections.
    pub fn tenant_rejection(&self, peer: &ClientPeer) -> Option<String> {
        self.with_membership(peer, |it| it.rejection.clone())
    }

    /// Counts the bytes of a Produce request, and returns for how long its client is throttled.
    pub fn count_for_tenant(&self, peer: &ClientPeer, request_bytes: usize) -> Duration {
        self.take_from_tenant(peer, PRODUCE, request_bytes as f64)
    }

    /// Counts the records of a response and the work for it, and returns for how long its client is throttled.
    pub fn count_response_for_tenant(
        &self,
        request: HandledRequest<'_>,
        response: &Response,
    ) -> Duration {
        let consumed = |bytes| self.take_from_tenant(request.peer, CONSUME, bytes as f64);
        let for_bytes = consumed_bytes(response).map_or(Duration::ZERO, consumed);
        if !self.clients.tenants.limits_request_time() {
            return for_bytes;
        }
        for_bytes.max(self.take_from_tenant(
            request.peer,
            REQUEST_TIME,
            request.work_time.as_secs_f64() * 100.0,
        ))
    }

    /// How many bytes of records one Fetch of a member may return.
    pub fn tenant_fetch_bytes_max(&self, peer: &ClientPeer) -> Option<usize> {
        if !self.has_tenants() {
            return None;
        }
        self.with_membership(peer, |membership| {
            let bursts = membership
                .meters()
                .iter()
                .filter_map(|it| it.rates[CONSUME].lock().burst_max());
            // Several consumers share the rate, so that of one second would be a long wait for all of them.
            bursts.map(|it| (it / 4.0).ceil() as usize).min()
        })
    }

    fn take_from_tenant(&self, peer: &ClientPeer, rate: usize, amount: f64) -> Duration {
        let now_ms = milliseconds(self.clock.monotonic());
        self.with_membership(peer, |membership| {
            let mut longest = Duration::ZERO;
            for meter in membership.meters() {
                let mut of_rate = meter.rates[rate].lock();
                let mut wait_ms = of_rate.take(amount, now_ms).min(f64::from(i32::MAX));
                // As with Kafka's quotas, clients that keep the broker busy are slowed down, but never stopped.
                if rate == REQUEST_TIME {
                    of_rate.limit_debt(WORK_DEBT_MAX_MS);
                    wait_ms = wait_ms.min(WORK_DEBT_MAX_MS);
                }
                if wait_ms >= THROTTLE_MIN_MS {
                    meter.throttled_ms[rate].add(wait_ms as u64);
                    longest = longest.max(Duration::from_millis(wait_ms as u64));
                }
            }
            longest
        })
    }

    fn with_membership<T>(
        &self,
        peer: &ClientPeer,
        read: impl FnOnce(&TenantMembership) -> T,
    ) -> T {
        // The version is read before the image, so a membership is never newer than its version says.
        let version = self.metadata_cache.tenants_version();
        let mut slot = peer.tenant.lock();
        match &*slot {
            Some(known) if known.version == version || known.rejection.is_some() => read(known),
            _ => {
                let is_new = slot.take().is_none();
                read(slot.insert(self.find_membership(peer, version, is_new)))
            }
        }
    }

    /// A lowered limit rejects only new connections.
    #[cold]
    fn find_membership(&self, peer: &ClientPeer, version: u64, is_new: bool) -> TenantMembership {
        let tenants = self.security.authorizer.memberships(peer);
        if tenants.is_empty() {
            return TenantMembership::new(version, vec![Arc::clone(&self.clients.tenants.others)]);
        }
        let mut membership = TenantMembership::new(
            version,
            tenants.iter().map(|it| self.meter_of(it)).collect(),
        );
        // The HTTP port and the jobs have limits of their own for the connections that they open. Their requests for a
        // suspended member fail for lack of permissions.
        if *peer.listener == *HTTP_LISTENER {
            return membership;
        }
        let before = membership.count_connection();
        let exceeded = tenants.iter().zip(before).find_map(|(tenant, before)| {
            let limit = tenant.limit(TenantLimit::Connections).filter(|it| is_new && before >= it.ceiling)?;
            Some(format!("{tenant} has reached its limit connections={} on broker {}: close other clients, or ask for a higher limit", limit.ceiling, self.node_id))
        });
        let suspended = tenants
            .iter()
            .find(|it| it.is_suspended)
            .map(|it| format!("{it} is suspended"));
        if let Some(reason) = suspended.or(exceeded) {
            tracing::info!(peer = %peer.address, reason, "Rejected a connection of a tenant");
            membership.reject(reason);
        }
        membership
    }

    /// Until the controller has answered, a tenant has an equal part of its rates on this broker.
    fn meter_of(&self, tenant: &Tenant) -> Arc<TenantMeter> {
        let mut meters = self.clients.tenants.meters.lock();
        let meter = meters.entry(Arc::clone(&tenant.name)).or_default();
        let brokers = self
            .metadata_cache
            .current()
            .surviving_brokers()
            .count()
            .max(1) as f64;
        for (rate, limit) in meter.rates.iter().zip(TenantLimit::RATES) {
            let mut rate = rate.lock();
            if let (None, Some(range)) = (rate.share(), tenant.limit(limit)) {
                let reserved = range.reserved as f64;
                rate.set_share(
                    reserved / brokers,
                    reserved,
                    milliseconds(self.clock.monotonic()),
                );
            }
        }
        Arc::clone(meter)
    }
}
