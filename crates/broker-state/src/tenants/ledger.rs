//! What the controller knows about the use of tenants, and the shares that it gives to a broker. It does no I/O, and is
//! rebuilt from the next reports when the controller changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_metadata::acl::ResourceType;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::tenant::{RateUse, divide_rate};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::tenants::TenantLimit;
use serde::{Deserialize, Serialize};

/// A broker that has not reported for this long gets no share. A new controller waits as long for the first reports.
const REPORT_AGE_MAX: Duration = Duration::from_secs(4);

/// It travels as JSON.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct UseReport {
    pub(super) broker: NodeId,
    /// The tenants that have connections or traffic on the broker.
    pub(super) active: BTreeMap<String, BrokerUse>,
    /// By Raft group ID, the sizes of the partitions of tenants that the broker leads. Only some reports have them.
    pub(super) sizes: Option<BTreeMap<u64, u64>>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(super) struct BrokerUse {
    pub(super) rates: [RateUse; 3],
    pub(super) connections: u64,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(super) struct UseAnswer {
    /// The tenants that are active on some broker.
    pub(super) active: BTreeMap<String, TenantTotals>,
    /// It answers a report with sizes.
    pub(super) storage_bytes: Option<BTreeMap<String, u64>>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(super) struct TenantTotals {
    /// In the whole cluster.
    pub(super) rates: [f64; 3],
    /// On the broker with the most.
    pub(super) connections: u64,
    /// For each limited rate, the asking broker's share of the reserved rate and of the ceiling.
    pub(super) shares: [Option<(f64, f64)>; 3],
}

#[derive(Default)]
pub(super) struct UseLedger {
    first_report_at: Duration,
    reports: BTreeMap<NodeId, (Duration, BTreeMap<String, BrokerUse>)>,
    /// A partition has one entry whichever broker leads it, so a change of its leader does not count it twice.
    sizes: BTreeMap<u64, u64>,
    sizes_from: BTreeSet<NodeId>,
}

impl UseLedger {
    /// Records a report. There is no answer while a new controller lacks the reports of other brokers.
    pub(super) fn answer(
        &mut self,
        report: UseReport,
        image: &MetadataImage,
        now: Duration,
    ) -> Option<UseAnswer> {
        self.reports
            .retain(|_, (at, _)| now.saturating_sub(*at) < REPORT_AGE_MAX);
        if self.reports.is_empty() {
            *self = UseLedger {
                first_report_at: now,
                ..UseLedger::default()
            };
        }
        self.reports.insert(report.broker, (now, report.active));
        let has_sizes = report.sizes.is_some();
        if let Some(sizes) = report.sizes {
            self.sizes.extend(sizes);
            self.sizes_from.insert(report.broker);
        }
        let has_waited = now.saturating_sub(self.first_report_at) >= REPORT_AGE_MAX;
        let in_service = || image.brokers().filter(|it| !it.fenced).map(|it| it.id);
        if !has_waited && !in_service().all(|it| self.reports.contains_key(&it)) {
            return None;
        }
        let knows_sizes = has_waited || in_service().all(|it| self.sizes_from.contains(&it));
        Some(UseAnswer {
            active: self.totals(report.broker, image),
            storage_bytes: (has_sizes && knows_sizes).then(|| self.storage_bytes(image)),
        })
    }

    fn totals(&self, asking: NodeId, image: &MetadataImage) -> BTreeMap<String, TenantTotals> {
        let position = self
            .reports
            .keys()
            .position(|it| *it == asking)
            .expect("its report was just added");
        let names = BTreeSet::from_iter(self.reports.values().flat_map(|(_, it)| it.keys()));
        let totals = names.into_iter().filter_map(|name| {
            let tenant = image.tenants().get(name)?;
            let uses = Vec::from_iter(
                self.reports
                    .values()
                    .map(|(_, it)| it.get(name).copied().unwrap_or_default()),
            );
            let mut totals = TenantTotals {
                connections: uses.iter().map(|it| it.connections).max()?,
                ..TenantTotals::default()
            };
            for (rate, limit) in TenantLimit::RATES.into_iter().enumerate() {
                let brokers = Vec::from_iter(uses.iter().map(|it| it.rates[rate]));
                let share = |whole: u64| divide_rate(whole as f64, &brokers)[position];
                totals.rates[rate] = brokers.iter().map(|it| it.per_second).sum();
                totals.shares[rate] = tenant
                    .limit(limit)
                    .map(|it| (share(it.reserved), share(it.ceiling)));
            }
            Some((name.clone(), totals))
        });
        totals.collect()
    }

    /// It also forgets the partitions that no tenant owns any more.
    fn storage_bytes(&mut self, image: &MetadataImage) -> BTreeMap<String, u64> {
        let (known, mut totals) = (
            std::mem::take(&mut self.sizes),
            BTreeMap::<String, u64>::new(),
        );
        for topic in image.topics().filter(|it| !it.is_set_aside()) {
            for owner in image.tenants().owners(ResourceType::Topic, &topic.name) {
                let total = totals.entry(owner.name.to_string()).or_default();
                for (group, size) in topic
                    .partitions
                    .iter()
                    .filter_map(|it| known.get_key_value(&it.group_id))
                {
                    *total += size;
                    self.sizes.insert(*group, *size);
                }
            }
        }
        totals
    }
}
