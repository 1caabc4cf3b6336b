//! The settings of automatic balancing. Those of the broker that is the controller apply.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_metadata::config::{LEAVING_BROKERS, MAINTENANCE_BROKERS};
use ottla_protocol::types::NodeId;

use super::error::InvalidValueReason;
use super::numbers::{size, time};
use super::report::ConfigReport;
use super::settings::MergedSettings;

pub(super) const BROKER_IDS_RULE: &str = "a comma-separated list of broker IDs";

/// `ottla.balance.*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalanceSettings {
    pub is_enabled: bool,
    pub interval: Duration,
    pub bytes_per_second: u64,
    pub moves_max: usize,
    pub moves_all_partitions: bool,
    pub leaving: BTreeSet<NodeId>,
    pub maintenance: BTreeSet<NodeId>,
    /// `None` if the replicas of a dead broker are never rebuilt.
    pub rebuild_after: Option<Duration>,
}

pub(super) fn balance(settings: &MergedSettings) -> BalanceSettings {
    BalanceSettings {
        is_enabled: settings.boolean("ottla.balance.enable"),
        interval: time(settings.number("ottla.balance.interval.ms")),
        bytes_per_second: settings
            .number("ottla.balance.bytes.per.second")
            .unsigned_abs(),
        moves_max: size(settings.number("ottla.balance.moves.max")),
        moves_all_partitions: settings.boolean("ottla.balance.all.partitions"),
        leaving: brokers(settings, LEAVING_BROKERS).unwrap_or_default(),
        maintenance: brokers(settings, MAINTENANCE_BROKERS).unwrap_or_default(),
        rebuild_after: u64::try_from(settings.number("ottla.balance.rebuild.after.ms"))
            .ok()
            .map(Duration::from_millis),
    }
}

pub(super) fn check(settings: &MergedSettings, report: &mut ConfigReport) {
    for name in [LEAVING_BROKERS, MAINTENANCE_BROKERS] {
        if brokers(settings, name).is_none() {
            let reason = InvalidValueReason::OutOfRange(BROKER_IDS_RULE);
            settings.reject(name, reason, report);
        }
    }
}

fn brokers(settings: &MergedSettings, name: &'static str) -> Option<BTreeSet<NodeId>> {
    broker_ids(&settings.items(name).join(","))
}

pub(super) fn broker_ids(text: &str) -> Option<BTreeSet<NodeId>> {
    let items = text.split(',').map(str::trim).filter(|it| !it.is_empty());
    items
        .map(|it| it.parse().ok().filter(|id| *id >= 0).map(NodeId))
        .collect()
}
