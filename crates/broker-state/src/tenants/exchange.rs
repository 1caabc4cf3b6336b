//! Reports what tenants use on this broker to the controller, and applies the shares and the totals that it returns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use ottla_metadata::acl::ResourceType;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::tenant::{RateClaim, inflate_shares, is_storage_full};
use ottla_network::server::TenantMeter;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::tenants::TenantLimit;
use ottla_replication::transport::PeerError;
use tokio::time::{sleep, timeout};

use super::ledger::{BrokerUse, TenantTotals, UseAnswer, UseReport};
use crate::client_quotas::milliseconds;
use crate::context::BrokerContext;
use crate::metadata_runner::{ControllerRequest, METADATA_GROUP_ID, ask_peer};

const ROUND_INTERVAL: Duration = Duration::from_millis(500);
/// Sizes take a visit to every partition, so only one of this many rounds reports them.
const ROUNDS_PER_SIZES: u32 = 6;
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs forever. It sleeps until the cluster has its first tenant.
pub async fn exchange_tenant_use(broker: Arc<BrokerContext>) {
    let mut changes = broker.metadata_cache.subscribe();
    while !broker.has_tenants() {
        if changes.changed().await.is_err() {
            return;
        }
    }
    let mut reported_at = broker.clock.monotonic();
    let mut checked_version = 0;
    for round in (0..ROUNDS_PER_SIZES).cycle() {
        sleep(ROUND_INTERVAL).await;
        // The version is read before the image, so that no change is missed.
        let version = broker.metadata_cache.tenants_version();
        let (image, now) = (broker.metadata_cache.current(), broker.clock.monotonic());
        let times_ms = (
            milliseconds(now.saturating_sub(reported_at)),
            milliseconds(now),
        );
        reported_at = now;
        let others = take_use(&broker.clients.tenants.others, times_ms);
        let active = broker.take_tenant_use(&image, times_ms);
        let sizes = if round == 0 {
            Some(broker.led_sizes(&image).await)
        } else {
            None
        };
        let report = UseReport {
            broker: broker.node_id,
            active: active.clone(),
            sizes,
        };
        let answer = if image.tenants().is_empty() {
            None
        } else {
            broker.send_use(report).await
        };
        let has_sizes = answer.as_ref().is_some_and(|it| it.storage_bytes.is_some());
        if let Some(answer) = answer {
            broker.apply_shares(&image, &answer.active, &active, others);
            let mut totals = broker.clients.tenants.totals.lock();
            totals.active = Some(answer.active);
            totals.storage_bytes = answer.storage_bytes.or(totals.storage_bytes.take());
        }
        if has_sizes || version != checked_version {
            broker.update_full_tenants(&image);
            checked_version = version;
        }
    }
}

fn take_use(meter: &TenantMeter, (elapsed_ms, now_ms): (f64, f64)) -> BrokerUse {
    BrokerUse {
        rates: meter
            .rates
            .each_ref()
            .map(|it| it.lock().report(elapsed_ms, now_ms)),
        connections: meter.connections(),
    }
}

impl BrokerContext {
    /// Answers the report of another broker.
    pub(crate) fn answer_tenant_use(&self, report: UseReport) -> Result<Bytes, PeerError> {
        let answer = self.record_use(report).ok_or(PeerError::Unavailable)?;
        serde_json::to_vec(&answer)
            .map(Bytes::from)
            .map_err(|_| PeerError::Malformed)
    }

    fn record_use(&self, report: UseReport) -> Option<UseAnswer> {
        if !self.metadata.is_controller() {
            return None;
        }
        self.clients.tenants.ledger.lock().answer(
            report,
            &self.metadata_cache.current(),
            self.clock.monotonic(),
        )
    }

    async fn send_use(&self, report: UseReport) -> Option<UseAnswer> {
        let controller = self.peers.leader(METADATA_GROUP_ID)?.node;
        if controller == self.node_id {
            return self.record_use(report);
        }
        ask_peer(
            &self.peers,
            controller,
            &ControllerRequest::ReportTenantUse(report),
            CONTROLLER_TIMEOUT,
        )
        .await
    }

    /// The use since the last round. It also forgets the tenants that were deleted.
    fn take_tenant_use(
        &self,
        image: &MetadataImage,
        times_ms: (f64, f64),
    ) -> BTreeMap<String, BrokerUse> {
        let mut meters = self.clients.tenants.meters.lock();
        // A connection may have found its tenant in an image that is newer than this one.
        meters.retain(|name, meter| {
            image.tenants().get(name).is_some() || Arc::strong_count(meter) > 1
        });
        let mut tenants = meters.keys().filter_map(|it| image.tenants().get(it));
        let limits_request_time = tenants.any(|it| it.limit(TenantLimit::RequestTime).is_some());
        self.clients
            .tenants
            .limits_request_time
            .store(limits_request_time, Ordering::Relaxed);
        let uses = meters
            .iter()
            .map(|(name, meter)| (name, take_use(meter, times_ms)));
        uses.filter(|it| it.1 != BrokerUse::default())
            .map(|(name, it)| (name.to_string(), it))
            .collect()
    }

    /// The size of one copy of each partition, whether its records are local or in the object store.
    async fn led_sizes(&self, image: &MetadataImage) -> BTreeMap<u64, u64> {
        let is_owned = |id| {
            image.topic_by_id(id).is_some_and(|it| {
                image
                    .tenants()
                    .owners(ResourceType::Topic, &it.name)
                    .next()
                    .is_some()
            })
        };
        let replicas = self.partitions.open_replicas_by_id().into_iter();
        let led = replicas.filter(|(id, replica)| replica.partition.is_leader() && is_owned(id.0));
        let logs = Vec::from_iter(led.map(|(_, replica)| replica.partition.log().clone()));
        let measuring = blocking(move || {
            BTreeMap::from_iter(
                logs.iter()
                    .map(|it| (it.identity().group_id, it.size_bytes_with_remote())),
            )
        });
        // A disk that does not respond must not hold up the rates. The controller then keeps the earlier sizes.
        timeout(CONTROLLER_TIMEOUT, measuring)
            .await
            .ok()
            .and_then(Result::ok)
            .unwrap_or_default()
    }

    fn apply_shares(
        &self,
        image: &MetadataImage,
        totals: &BTreeMap<String, TenantTotals>,
        used: &BTreeMap<String, BrokerUse>,
        others: BrokerUse,
    ) {
        let capacities = self.dynamic_config.capacities();
        let (meters, now_ms) = (
            self.clients.tenants.meters.lock(),
            milliseconds(self.clock.monotonic()),
        );
        let brokers = image.surviving_brokers().count().max(1) as f64;
        for (rate, limit) in TenantLimit::RATES.into_iter().enumerate() {
            let (mut unlimited, mut claiming, mut claims) =
                (others.rates[rate].per_second, Vec::new(), Vec::new());
            for (tenant, meter) in meters
                .iter()
                .filter_map(|(name, it)| Some((image.tenants().get(name)?, &it.rates[rate])))
            {
                let used = used
                    .get(&*tenant.name)
                    .map(|it| it.rates[rate])
                    .unwrap_or_default();
                let is_namespace = tenant.parent().is_some();
                let Some(reserved) = tenant.limit(limit).map(|it| it.reserved as f64) else {
                    meter.lock().remove_limit();
                    unlimited += if is_namespace { 0.0 } else { used.per_second };
                    continue;
                };
                let shares = totals.get(&*tenant.name).and_then(|it| it.shares[rate]);
                let (share, share_max) = shares.unwrap_or((reserved / brokers, reserved / brokers));
                // The traffic of a namespace is already counted for its tenant.
                if is_namespace {
                    meter.lock().set_share(share, reserved, now_ms);
                } else {
                    claiming.push(meter);
                    claims.push(RateClaim {
                        share,
                        share_max,
                        reserved,
                        used,
                    });
                }
            }
            let shares = inflate_shares(capacities[rate].unwrap_or(0) as f64, unlimited, &claims);
            for ((meter, claim), share) in claiming.into_iter().zip(&claims).zip(shares) {
                meter.lock().set_share(share, claim.reserved, now_ms);
            }
        }
    }

    fn update_full_tenants(&self, image: &MetadataImage) {
        let (before, mut full) = (self.clients.tenants.full.load_full(), BTreeSet::new());
        let totals = self.clients.tenants.totals.lock();
        let Some(storage_bytes) = &totals.storage_bytes else {
            return;
        };
        for tenant in image.tenants().iter() {
            let Some(limit) = tenant.limit(TenantLimit::Storage) else {
                continue;
            };
            let (was_full, used_bytes) = (
                before.contains(&tenant.name),
                storage_bytes.get(&*tenant.name).copied().unwrap_or(0),
            );
            let is_full = is_storage_full(was_full, used_bytes, limit.ceiling);
            full.extend(is_full.then(|| Arc::clone(&tenant.name)));
            match (was_full, is_full) {
                (false, true) => tracing::warn!(
                    tenant = &*tenant.name,
                    used_bytes,
                    "A tenant has reached its storage limit, so its topics reject new records"
                ),
                (true, false) => tracing::info!(
                    tenant = &*tenant.name,
                    used_bytes,
                    "The topics of a tenant accept records again"
                ),
                _ => {}
            }
        }
        self.clients
            .tenants
            .is_any_full
            .store(!full.is_empty(), Ordering::Relaxed);
        self.clients.tenants.full.store(Arc::new(full));
    }
}
