//! What brokers tell the balancer of their load, and the rates that follow from two reports.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ottla_metadata::balance::{DiskModel, PartitionLoad};
use ottla_platform::work::blocking;
use ottla_protocol::NodeId;
use serde::{Deserialize, Serialize};

use crate::context::BrokerContext;
use crate::partitions::measure_disk;

/// It travels as JSON.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct LoadReport {
    /// The room of the disk with the most. A controller of release 0.3.0 needs it.
    pub(super) usable_bytes: u64,
    /// The directories that get new logs. Release 0.3.0 does not report them.
    #[serde(default)]
    pub(super) disks: Option<Vec<DiskModel>>,
    /// By Raft group id: bytes produced and fetched since the replica was opened, and its size.
    pub(super) replicas: BTreeMap<u64, (u64, u64, u64)>,
}

/// Reports the load of this broker, once it has started.
#[derive(Default)]
pub struct LoadReporter(OnceLock<Weak<BrokerContext>>);

impl LoadReporter {
    pub fn start(&self, broker: &Arc<BrokerContext>) {
        self.0.get_or_init(|| Arc::downgrade(broker));
    }

    /// `None` before the broker has started, and after it has stopped.
    pub(super) fn broker(&self) -> Option<Arc<BrokerContext>> {
        self.0.get()?.upgrade()
    }

    pub(super) async fn report(&self) -> Option<LoadReport> {
        let broker = self.broker()?;
        let replicas = broker
            .partitions
            .open_replicas()
            .into_iter()
            .map(|replica| {
                let (log, traffic) = (replica.partition.log(), replica.partition.traffic());
                (
                    log.identity().group_id,
                    (
                        traffic.produced_bytes,
                        traffic.fetched_bytes,
                        log.size_bytes(),
                    ),
                )
            });
        let (replicas, dirs) = (replicas.collect(), broker.storage.directories.clone());
        let measuring = blocking(move || {
            let open = (0..dirs.len()).filter(|at| !dirs.is_cordoned(*at));
            Vec::from_iter(open.filter_map(|at| measure_disk(&dirs[at])))
        });
        let disks = measuring.await.ok()?;
        let room_bytes = disks.iter().map(|it| it.room_bytes).max();
        Some(LoadReport {
            usable_bytes: room_bytes.unwrap_or(0).max(0).unsigned_abs(),
            disks: Some(disks),
            replicas,
        })
    }
}

impl LoadReport {
    /// A broker without a working disk gets one without room.
    pub(super) fn disks(&self) -> Vec<DiskModel> {
        let unnamed = || DiskModel {
            room_bytes: self.usable_bytes.try_into().unwrap_or(i64::MAX),
            ..DiskModel::default()
        };
        let named = self.disks.clone().filter(|it| !it.is_empty());
        named.unwrap_or_else(|| vec![unnamed()])
    }
}

/// The load of each partition between two rounds of reports, whichever brokers served it.
pub(super) fn loads_between(
    before: &BTreeMap<NodeId, LoadReport>,
    after: &BTreeMap<NodeId, LoadReport>,
    time: Duration,
) -> BTreeMap<u64, PartitionLoad> {
    // A counter that has gone back belongs to a replica that was opened again.
    let rate = |earlier: u64, later: u64| {
        (later.checked_sub(earlier).unwrap_or(later) as f64 / time.as_secs_f64()) as u64
    };
    let mut loads: BTreeMap<u64, PartitionLoad> = BTreeMap::new();
    for (node, report) in after {
        for (group, (produced, fetched, size_bytes)) in &report.replicas {
            let load = loads.entry(*group).or_default();
            load.size_bytes = load.size_bytes.max(*size_bytes);
            // Without an earlier report it is unknown since when the broker has counted.
            if let Some(earlier) = before.get(node) {
                let (produced_before, fetched_before, _) =
                    earlier.replicas.get(group).copied().unwrap_or_default();
                load.produced_bytes_per_second += rate(produced_before, *produced);
                load.fetched_bytes_per_second += rate(fetched_before, *fetched);
            }
        }
    }
    loads
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_adds_up_the_brokers_that_were_asked_twice() {
        let report = |(node, produced): (i32, u64)| {
            let replicas = [(7, (produced, 2 * produced, produced))].into();
            (
                NodeId(node),
                LoadReport {
                    replicas,
                    ..LoadReport::default()
                },
            )
        };
        let before = [(1, 1_000), (2, 900)].map(report).into();
        let after = [(1, 1_600), (2, 200), (3, 5_000)].map(report).into();
        let expected = PartitionLoad {
            produced_bytes_per_second: 400,
            fetched_bytes_per_second: 800,
            size_bytes: 5_000,
        };
        assert_eq!(
            loads_between(&before, &after, Duration::from_secs(2)),
            [(7, expected)].into()
        );
    }
}
