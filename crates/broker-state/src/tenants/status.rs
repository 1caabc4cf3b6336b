//! The use of tenants, for `ottla tenant describe`, the console and the metrics.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_metadata::acl::ResourceType;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::policy::TopicPolicies;
use ottla_metadata::tenant::{COUNTED_LIMITS, Tenant, counts};
use ottla_network::metrics::{MetricsPage, SeriesFilter};
use ottla_network::server::ClientPeer;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::tenants::{TenantLimit, TenantStatus, parent_of};
use ottla_protocol::principals::check_principal_type;

use super::usage::{CONSUME, PRODUCE};
use crate::authorizer::{AclResource, Operation};
use crate::context::BrokerContext;

/// The warnings of a status have to fit in one string of the protocol.
const WARNINGS_MAX: usize = 10;
const WARNING_CHARACTERS_MAX: usize = 1500;
const NEARLY_FULL_PERCENT: u128 = 80;

impl BrokerContext {
    /// The status of each of these tenants. It has no warnings about topics.
    pub fn tenant_statuses<'a>(
        &self,
        image: &MetadataImage,
        tenants: impl IntoIterator<Item = &'a Tenant>,
    ) -> Vec<(&'a Tenant, TenantStatus)> {
        let counted = COUNTED_LIMITS.map(|limit| (limit, counts(image, limit)));
        let (totals, full) = (
            self.clients.tenants.totals.lock(),
            self.clients.tenants.full.load(),
        );
        let status_of = |tenant: &Tenant| {
            let name = &*tenant.name;
            let mut used = BTreeMap::from_iter(
                counted
                    .iter()
                    .map(|(limit, all)| (*limit, all.get(name).copied().unwrap_or(0))),
            );
            used.extend(
                totals
                    .storage_bytes
                    .as_ref()
                    .map(|all| (TenantLimit::Storage, all.get(name).copied().unwrap_or(0))),
            );
            if let Some(active) = &totals.active {
                let own = active.get(name).copied().unwrap_or_default();
                used.extend(
                    TenantLimit::RATES
                        .into_iter()
                        .zip(own.rates.map(|it| it.round() as u64)),
                );
                used.insert(TenantLimit::Connections, own.connections);
            }
            // The time of requests is measured only while it is limited.
            if tenant.limit(TenantLimit::RequestTime).is_none() {
                used.remove(&TenantLimit::RequestTime);
            }
            let is_full = full.contains(name);
            TenantStatus {
                warnings: storage_warning(
                    tenant,
                    used.get(&TenantLimit::Storage).copied(),
                    is_full,
                )
                .into_iter()
                .collect(),
                used: used
                    .into_iter()
                    .map(|(limit, it)| (limit.name().to_owned(), it))
                    .collect(),
                is_full,
            }
        };
        tenants.into_iter().map(|it| (it, status_of(it))).collect()
    }

    /// The status of one tenant, with the topics of it that break a rule.
    pub fn tenant_status(&self, image: &MetadataImage, tenant: &Tenant) -> TenantStatus {
        let mut status = self.tenant_statuses(image, [tenant]).remove(0).1;
        let is_owned = |topic: &str| {
            image
                .tenants()
                .owners(ResourceType::Topic, topic)
                .any(|it| it.name == tenant.name)
        };
        status.warnings = shortened(
            status
                .warnings
                .into_iter()
                .chain(self.definition_warnings(image, [tenant]))
                .chain(self.broken_rules(image, is_owned)),
        );
        status
    }

    /// What needs attention in the whole cluster.
    pub fn cluster_tenant_status(&self, image: &MetadataImage) -> TenantStatus {
        let of_tenants = self.tenant_statuses(image, image.tenants().iter().map(|it| &**it));
        let of_tenants = of_tenants.into_iter().flat_map(|it| it.1.warnings);
        let warnings = self
            .capacity_warnings(image)
            .into_iter()
            .chain(of_tenants)
            .chain(self.definition_warnings(image, image.tenants().iter().map(|it| &**it)))
            .chain(self.broken_rules(image, |_| true));
        TenantStatus {
            warnings: shortened(warnings),
            ..TenantStatus::default()
        }
    }

    /// What is valid in the definitions of these tenants, but can hardly be meant.
    fn definition_warnings<'a>(
        &self,
        image: &MetadataImage,
        tenants: impl IntoIterator<Item = &'a Tenant>,
    ) -> Vec<String> {
        let defaults = self.dynamic_config.topic_defaults();
        let (mut policies, mut warnings) = (TopicPolicies::new(image, &defaults), Vec::new());
        for tenant in tenants {
            let principals = tenant.admins.iter().chain(&tenant.members);
            let problems = principals.filter_map(|it| check_principal_type(it).err());
            warnings.extend(problems.map(|it| format!("in {tenant}, {it}")));
            warnings.extend(policies.broken_by_defaults(tenant));
        }
        warnings
    }

    fn broken_rules(&self, image: &MetadataImage, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
        let defaults = self.dynamic_config.topic_defaults();
        let mut policies = TopicPolicies::new(image, &defaults);
        let topics = image.topics().filter(|it| is_wanted(&it.name));
        topics
            .flat_map(|it| policies.violations_of(it))
            .map(|it| it.message)
            .collect()
    }

    fn capacity_warnings(&self, image: &MetadataImage) -> Vec<String> {
        let capacities = self.dynamic_config.capacities();
        let brokers = image.surviving_brokers().count() as u128;
        let warnings = TenantLimit::RATES.into_iter().zip(capacities).filter_map(|(limit, capacity)| {
            let tenants = image.tenants().iter().filter(|it| it.parent().is_none());
            let reserved: u128 = tenants.filter_map(|it| Some(u128::from(it.limit(limit)?.reserved))).sum();
            let capacity = u128::from(capacity?) * brokers;
            let name = limit.name();
            (reserved > capacity).then(|| format!("the tenants have reserved a {name} of {reserved} bytes per second, but the capacity of the brokers is {capacity}"))
        });
        warnings.collect()
    }

    pub fn write_tenant_metrics(&self, page: &mut MetricsPage) {
        let image = self.metadata_cache.current();
        page.sample("ottla_tenants", image.tenants().iter().len());
        let mut statuses = Vec::new();
        if self.has_tenants() && self.metadata.is_controller() && page.includes("ottla_tenant_used")
        {
            statuses = self.tenant_statuses(&image, image.tenants().iter().map(|it| &**it));
        }
        let mut by_limit =
            |metric, figure: fn(&Tenant, &TenantStatus, TenantLimit) -> Option<u64>| {
                let mut family = page.family(metric);
                for (tenant, status) in &statuses {
                    for (limit, value) in TenantLimit::ALL
                        .into_iter()
                        .filter_map(|it| Some((it, figure(tenant, status, it)?)))
                    {
                        family.sample(&[("tenant", &tenant.name), ("limit", limit.name())], value);
                    }
                }
            };
        by_limit("ottla_tenant_used", |_, status, limit| {
            status.used.get(limit.name()).copied()
        });
        by_limit("ottla_tenant_limit", |tenant, _, limit| {
            Some(tenant.limit(limit)?.ceiling)
        });
        let mut family = page.family("ottla_tenant_full");
        for (tenant, status) in &statuses {
            family.sample(&[("tenant", &tenant.name)], u64::from(status.is_full));
        }
        self.write_meters(page);
    }

    /// A member of a tenant sees the series of the topics, groups and jobs that it may describe, and those of its tenant.
    pub fn series_of_member(self: Arc<Self>, peer: &ClientPeer) -> Option<SeriesFilter> {
        let authorizer = &self.security.authorizer;
        let (scope, memberships, peer) = (
            authorizer.tenant_scope(peer),
            authorizer.memberships(peer),
            peer.clone(),
        );
        // The admin of a namespace need not be a member of its tenant.
        if memberships.is_empty() && scope.is_empty()
            || memberships.iter().any(|it| it.is_suspended)
        {
            return None;
        }
        Some(SeriesFilter(Box::new(move |label, name| {
            let may_describe = |it: AclResource<'_>| {
                self.security
                    .authorizer
                    .allows(&peer, Operation::Describe, it)
            };
            match label {
                "topic" => may_describe(AclResource::Topic(name)),
                "group" => may_describe(AclResource::Group(name)),
                "job_name" => may_describe(AclResource::Group(&[ID_PREFIX, name].concat())),
                _ => {
                    scope.includes(name)
                        || memberships.last().is_some_and(|it| {
                            *it.name == *name
                                || it.parent().is_none() && parent_of(name) == Some(&it.name)
                        })
                }
            }
        })))
    }

    fn write_meters(&self, page: &mut MetricsPage) {
        let meters = self.clients.tenants.meters.lock().clone();
        for (metric, rate) in [
            ("ottla_tenant_produced_bytes_total", PRODUCE),
            ("ottla_tenant_consumed_bytes_total", CONSUME),
        ] {
            let mut family = page.family(metric);
            for (name, meter) in &meters {
                family.sample(&[("tenant", name)], meter.rates[rate].lock().total as u64);
            }
        }
        let mut family = page.family("ottla_tenant_throttle_seconds_total");
        for (name, meter) in &meters {
            for (limit, time_ms) in TenantLimit::RATES.into_iter().zip(&meter.throttled_ms) {
                family.sample(
                    &[("tenant", name), ("limit", limit.name())],
                    time_ms.get() as f64 / 1000.0,
                );
            }
        }
        let mut family = page.family("ottla_tenant_connections");
        for (name, meter) in &meters {
            family.sample(&[("tenant", name)], meter.connections());
        }
    }
}

fn storage_warning(tenant: &Tenant, used_bytes: Option<u64>, is_full: bool) -> Option<String> {
    let limit = u128::from(tenant.limit(TenantLimit::Storage)?.ceiling);
    let percent = u128::from(used_bytes?) * 100 / limit.max(1);
    if is_full {
        Some(format!(
            "{tenant} has reached its storage limit, so its topics reject new records"
        ))
    } else {
        (percent >= NEARLY_FULL_PERCENT)
            .then(|| format!("{tenant} uses {percent}% of its storage limit"))
    }
}

fn shortened(mut warnings: impl Iterator<Item = String>) -> Vec<String> {
    let first = warnings.by_ref().take(WARNINGS_MAX);
    let mut shown =
        Vec::from_iter(first.map(|it| it.chars().take(WARNING_CHARACTERS_MAX).collect()));
    let more = warnings.count();
    shown.extend((more > 0).then(|| format!("further warnings are not shown ({more})")));
    shown
}
