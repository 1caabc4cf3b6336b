//! The capacity of a broker, and the check of the rules for topics that it is started with.

use ottla_metadata::policy::{CLUSTER_POLICY_PREFIX, TopicRules};
use ottla_protocol::extensions::tenants::POLICY_CONFIGS;

use super::error::InvalidValueReason;
use super::report::ConfigReport;
use super::settings::MergedSettings;

/// For producing and for consuming.
pub const CAPACITY_SETTINGS: [&str; 2] = [
    "ottla.capacity.produce.bytes.per.second",
    "ottla.capacity.consume.bytes.per.second",
];

/// `ottla.capacity.*`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct BrokerCapacity([Option<u64>; 2]);

impl BrokerCapacity {
    /// Bytes per second where they are known, in the order of `TenantLimit::RATES`.
    pub fn by_rate(self) -> [Option<u64>; 3] {
        [self.0[0], self.0[1], None]
    }
}

pub(super) fn capacity(settings: &MergedSettings) -> BrokerCapacity {
    BrokerCapacity(
        CAPACITY_SETTINGS
            .map(|name| Some(settings.number(name).unsigned_abs()).filter(|it| *it > 0)),
    )
}

pub(super) fn check_policy(settings: &MergedSettings, report: &mut ConfigReport) {
    let setting = |config: &str| format!("{CLUSTER_POLICY_PREFIX}{config}");
    let configs = POLICY_CONFIGS
        .iter()
        .filter_map(|it| Some(((*it).to_owned(), settings.text(&setting(it))?)));
    if let Err(invalid) = TopicRules::parse(&configs.collect()) {
        settings.reject(
            &setting(invalid.config),
            InvalidValueReason::TopicRule(invalid.reason),
            report,
        );
    }
}
