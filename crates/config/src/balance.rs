//! The settings of automatic balancing. Those of the broker that is the controller apply.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_metadata::config::LEAVING_BROKERS;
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
        leaving: leaving(settings).unwrap_or_default(),
    }
}

pub(super) fn check(settings: &MergedSettings, report: &mut ConfigReport) {
    if leaving(settings).is_none() {
        settings.reject(
            LEAVING_BROKERS,
            InvalidValueReason::OutOfRange(BROKER_IDS_RULE),
            report,
        );
    }
}

fn leaving(settings: &MergedSettings) -> Option<BTreeSet<NodeId>> {
    broker_ids(&settings.items(LEAVING_BROKERS).join(","))
}

pub(super) fn broker_ids(text: &str) -> Option<BTreeSet<NodeId>> {
    let items = text.split(',').map(str::trim).filter(|it| !it.is_empty());
    items
        .map(|it| it.parse().ok().filter(|id| *id >= 0).map(NodeId))
        .collect()
}
