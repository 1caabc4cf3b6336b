//! The disks and the network that a load needs. Pure.
//!
//! A partition grows at its rate until retention holds it: by time or by size, plus the segment that waits to be
//! deleted. It is never expected to shrink, as the sample may be from a quiet hour. A compacted topic is taken to
//! keep its size: how many keys it will have cannot be measured.

use std::collections::BTreeMap;

use ottla_client::TopicPartition;
use ottla_client::admin::LogDirDescription;
use ottla_client::health::{ClusterSurvey, TopicLimits};
use ottla_protocol::NodeId;
use serde::Serialize;

use super::load::PartitionLoad;

/// The share of a disk that is planned with.
const FILL_MAX: f64 = 0.8;

#[derive(Debug, Serialize)]
pub(super) struct CapacityForecast {
    /// Those that will take the most space first.
    pub(super) topics: Vec<TopicForecast>,
    pub(super) brokers: Vec<BrokerForecast>,
    /// Brokers with the present average disk that hold everything while one is away; `None` if the data grows
    /// without end, or the disks are unknown.
    pub(super) brokers_needed: Option<u64>,
}

/// Sizes count all replicas. Where they grow without end they are infinite, which is null in JSON.
#[derive(Debug, Default, Serialize)]
pub(super) struct TopicForecast {
    pub(super) topic: String,
    pub(super) records_per_second: f64,
    pub(super) bytes_per_second: f64,
    pub(super) bytes: f64,
    pub(super) bytes_at_retention: f64,
}

#[derive(Debug, Default, Serialize)]
pub(super) struct BrokerForecast {
    pub(super) id: i32,
    /// From producers and from leaders.
    pub(super) in_bytes_per_second: f64,
    /// To followers; consumers add to it.
    pub(super) replication_out_bytes_per_second: f64,
    pub(super) bytes: f64,
    pub(super) bytes_at_retention: f64,
    pub(super) free_bytes: Option<u64>,
    /// When the first of its disks is full; `None` if none fills up.
    pub(super) full_in_seconds: Option<f64>,
    pub(super) disks: Vec<DiskForecast>,
}

/// A log directory with the logs that it has now.
#[derive(Debug, Serialize)]
pub(super) struct DiskForecast {
    pub(super) path: String,
    pub(super) bytes: f64,
    pub(super) bytes_at_retention: f64,
    pub(super) free_bytes: Option<u64>,
    pub(super) full_in_seconds: Option<f64>,
}

/// A replica that grows at a rate until it has gained `bytes`.
#[derive(Clone, Copy, Debug)]
struct ReplicaGrowth {
    bytes_per_second: f64,
    bytes: f64,
}

pub(super) fn forecast(
    survey: &ClusterSurvey,
    loads: &BTreeMap<TopicPartition, PartitionLoad>,
) -> CapacityForecast {
    let mut topics: BTreeMap<String, TopicForecast> = BTreeMap::new();
    let mut brokers: BTreeMap<NodeId, BrokerForecast> = survey
        .cluster
        .brokers
        .iter()
        .map(|it| (it.broker.id, Default::default()))
        .collect();
    let mut growths = BTreeMap::new();
    for (name, partition) in survey.partitions() {
        let bytes = survey.size_bytes(&name) as f64;
        let records_per_second = loads.get(&name).map_or(0.0, |it| it.records_per_second);
        // The average is the second choice, because the size includes records before the log start.
        let rate = loads.get(&name).map_or(0.0, |it| {
            let estimate = records_per_second * bytes / it.records.max(1.0);
            it.bytes_per_second.map_or(estimate, |it| it.min(estimate))
        });
        let at_retention = size_at_retention(bytes, rate, &survey.limits_of(&name.topic));
        let replicas = partition.replicas.len() as f64;
        let topic = topics.entry(name.topic.to_string()).or_default();
        topic.records_per_second += records_per_second;
        topic.bytes_per_second += rate;
        topic.bytes += bytes * replicas;
        topic.bytes_at_retention += at_retention * replicas;
        for &node in &partition.replicas {
            let broker = brokers.entry(node).or_default();
            broker.in_bytes_per_second += rate;
            if partition.leader == Some(node) {
                broker.replication_out_bytes_per_second += rate * (replicas - 1.0);
            }
            broker.bytes += bytes;
            broker.bytes_at_retention += at_retention;
        }
        let growth = ReplicaGrowth {
            bytes_per_second: rate,
            bytes: at_retention - bytes,
        };
        growths.insert(name, growth);
    }
    let named = |(topic, forecast)| TopicForecast { topic, ..forecast };
    let mut topics: Vec<TopicForecast> = topics.into_iter().map(named).collect();
    topics.sort_by(|one, other| other.bytes_at_retention.total_cmp(&one.bytes_at_retention));
    let finished = |(node, broker): (NodeId, BrokerForecast)| {
        let disks = Vec::from_iter(survey.log_dirs_of(node).iter().map(|it| disk(it, &growths)));
        BrokerForecast {
            id: node.0,
            free_bytes: survey.free_bytes(node),
            full_in_seconds: disks
                .iter()
                .filter_map(|it| it.full_in_seconds)
                .reduce(f64::min),
            disks,
            ..broker
        }
    };
    let brokers: Vec<BrokerForecast> = brokers.into_iter().map(finished).collect();
    let replicas_max = survey.partitions().map(|(_, it)| it.replicas.len()).max();
    CapacityForecast {
        brokers_needed: brokers_needed(&brokers, replicas_max.unwrap_or(1)),
        topics,
        brokers,
    }
}

fn disk(
    directory: &LogDirDescription,
    growths: &BTreeMap<TopicPartition, ReplicaGrowth>,
) -> DiskForecast {
    let growths = Vec::from_iter(
        directory
            .replica_bytes
            .keys()
            .filter_map(|it| growths.get(it).copied()),
    );
    let bytes = directory.replica_bytes.values().sum::<u64>() as f64;
    DiskForecast {
        path: directory.path.clone(),
        bytes,
        bytes_at_retention: bytes + growths.iter().map(|it| it.bytes).sum::<f64>(),
        free_bytes: directory.usable_bytes,
        full_in_seconds: directory
            .usable_bytes
            .and_then(|free| time_to_fill(free as f64, growths)),
    }
}

fn size_at_retention(bytes: f64, rate: f64, limits: &TopicLimits) -> f64 {
    if rate == 0.0 || limits.is_compacted {
        return bytes;
    }
    let by_time = limits
        .retention_ms
        .map_or(f64::INFINITY, |ms| rate * ms as f64 / 1000.0);
    let by_size = limits
        .retention_bytes
        .map_or(f64::INFINITY, |bytes| bytes as f64);
    // A segment ends when all of it has expired at the latest.
    let by_age = limits
        .segment_ms
        .map_or(f64::INFINITY, |ms| rate * ms as f64 / 1000.0);
    let waiting = by_time.min(by_age).min(limits.segment_bytes as f64);
    (by_time.min(by_size) + waiting).max(bytes)
}

/// Replicas stop growing one after the other.
fn time_to_fill(mut free: f64, mut growths: Vec<ReplicaGrowth>) -> Option<f64> {
    growths.retain(|it| it.bytes > 0.0);
    let seconds = |it: &ReplicaGrowth| it.bytes / it.bytes_per_second;
    growths.sort_by(|one, other| seconds(one).total_cmp(&seconds(other)));
    let mut rate: f64 = growths.iter().map(|it| it.bytes_per_second).sum();
    for growth in &growths {
        if rate * seconds(growth) >= free {
            return Some(free / rate);
        }
        free -= growth.bytes;
        rate -= growth.bytes_per_second;
    }
    None
}

fn brokers_needed(brokers: &[BrokerForecast], replicas_max: usize) -> Option<u64> {
    let disks: Vec<f64> = brokers
        .iter()
        .filter_map(|it| Some(it.bytes + it.free_bytes? as f64))
        .collect();
    let usable = disks.iter().sum::<f64>() / disks.len() as f64 * FILL_MAX;
    let full = brokers.iter().map(|it| it.bytes_at_retention).sum::<f64>() / usable;
    // With one for each replica nothing can be moved, so none has to be spare.
    full.is_finite().then(|| match full.ceil() as u64 {
        full if full <= replicas_max as u64 => replicas_max as u64,
        full => full + 1,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_client::health::testing::{GIB, three_brokers};

    const MIB: f64 = 1024.0 * 1024.0;

    /// One partition of 1 GiB on all brokers, which gets 1 MiB a second.
    fn with_limits(change: impl FnOnce(&mut TopicLimits)) -> CapacityForecast {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        change(survey.limits_mut());
        let load = PartitionLoad {
            records_per_second: 1024.0,
            records: MIB,
            bytes_per_second: None,
        };
        forecast(
            &survey,
            &BTreeMap::from([(TopicPartition::new("t", 0), load)]),
        )
    }

    #[test]
    fn retention_by_time_or_size_limits_the_growth() {
        let by_time =
            with_limits(|it| (it.retention_ms, it.segment_bytes) = (Some(10_240_000), GIB));
        let leader = &by_time.brokers[0];
        assert_eq!(
            (
                leader.in_bytes_per_second,
                leader.replication_out_bytes_per_second
            ),
            (MIB, 2.0 * MIB)
        );
        assert_eq!(
            (leader.bytes_at_retention, leader.full_in_seconds),
            (11.0 * GIB as f64, None)
        );
        assert_eq!(
            (by_time.topics[0].bytes_at_retention, by_time.brokers_needed),
            (33.0 * GIB as f64, Some(3))
        );
        let by_size = with_limits(|it| it.retention_bytes = Some(100 * GIB));
        assert_eq!(by_size.brokers[1].full_in_seconds, Some(50.0 * 1024.0));
        // 300 GiB on disks of which 40.8 are used.
        assert_eq!(by_size.brokers_needed, Some(9));
    }

    #[test]
    fn an_empty_disk_does_not_delay_the_forecast_of_a_filling_one() {
        let mut survey = three_brokers(&[&[1]]);
        let empty = LogDirDescription {
            usable_bytes: Some(900 * GIB),
            ..LogDirDescription::default()
        };
        survey
            .log_dirs
            .get_mut(&NodeId(1))
            .unwrap()
            .as_mut()
            .unwrap()
            .push(empty);
        let load = PartitionLoad {
            records_per_second: 1024.0,
            records: MIB,
            bytes_per_second: None,
        };
        let broker = forecast(&survey, &[(TopicPartition::new("t", 0), load)].into())
            .brokers
            .remove(0);
        assert_eq!(broker.full_in_seconds, Some(50.0 * 1024.0));
        assert_eq!(broker.disks[1].full_in_seconds, None);
    }

    #[test]
    fn a_segment_that_is_closed_by_time_is_smaller() {
        let limits = TopicLimits {
            retention_ms: Some(100_000),
            segment_bytes: GIB,
            segment_ms: Some(10_000),
            ..TopicLimits::default()
        };
        assert_eq!(size_at_retention(0.0, MIB, &limits), 110.0 * MIB);
    }

    #[test]
    fn without_retention_no_number_of_brokers_is_enough_unless_the_topic_is_compacted() {
        let endless = with_limits(|_| {});
        assert_eq!(
            (endless.brokers_needed, endless.brokers[0].full_in_seconds),
            (None, Some(50.0 * 1024.0))
        );
        assert_eq!(
            with_limits(|it| it.is_compacted = true).brokers[0].bytes_at_retention,
            GIB as f64
        );
    }

    #[test]
    fn a_replica_that_has_reached_its_retention_fills_the_disk_no_further() {
        let growth = |bytes_per_second, bytes| ReplicaGrowth {
            bytes_per_second,
            bytes,
        };
        assert_eq!(
            time_to_fill(100.0, vec![growth(1.0, f64::INFINITY), growth(10.0, 20.0)]),
            Some(80.0)
        );
        assert_eq!(
            time_to_fill(
                100.0,
                vec![growth(1.0, 79.0), growth(10.0, 20.0), growth(0.0, 0.0)]
            ),
            None
        );
    }
}
