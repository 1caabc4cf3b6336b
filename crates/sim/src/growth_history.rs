//! What a run with a growing topic has observed. Times are those of the simulation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// `ottla.partitions.quiet.ms` of the topic.
pub const QUIET_TIME: Duration = Duration::from_secs(4);

/// The limit of the tenant.
pub const TENANT_PARTITIONS_MAX: usize = 6;

/// A key, which only one producer writes, and the number of the record among those of that producer.
pub type NumberedRecord = (u64, u64);

#[derive(Debug, Clone, Copy)]
pub struct WrittenRecord {
    /// The number of partitions by which its producer has placed it.
    pub partitions: usize,
    pub acknowledged_at: Duration,
}

#[derive(Debug, Clone, Default)]
pub struct GrowthHistory {
    pub written: BTreeMap<NumberedRecord, WrittenRecord>,
    /// What the group has received, in order.
    pub read: Vec<NumberedRecord>,
    /// For a number of partitions, the last time at which the topic certainly had no more.
    pub not_grown_at: BTreeMap<usize, Duration>,
    /// The numbers of partitions that brokers have shown for all topics of the tenant together.
    pub tenant_partitions: BTreeSet<usize>,
}
