//! What the controller decides from the reports of the brokers: whether a doubling begins, and which children it releases.
//!
//! The reports travel between brokers as JSON.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::Offset;
use ottla_protocol::extensions::growth::{GrowthState, GrowthStatus};
use serde::{Deserialize, Serialize};

use super::{GrowthObstacle, KeySample, PartitionHold};
use crate::config::GrowthConfig;

/// What group coordinators know of the groups that read a topic.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct ReaderReport {
    /// The partitions of `__consumer_offsets` that the report covers.
    pub coordinators: BTreeSet<i32>,
    /// One of the groups that belong to Kafka Streams.
    pub streams_group: Option<String>,
    /// By parent, the active group that is furthest behind.
    pub slowest: BTreeMap<i32, GroupPosition>,
    /// The same for the groups for which a doubling does not wait.
    #[serde(default)]
    pub stopped: BTreeMap<i32, GroupPosition>,
}

#[derive(Clone, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct GroupPosition {
    pub offset: Offset,
    pub group: String,
}

impl ReaderReport {
    pub fn add_position(&mut self, partition: i32, position: GroupPosition) {
        keep_lowest(&mut self.slowest, partition, position);
    }

    pub fn add_stopped(&mut self, partition: i32, position: GroupPosition) {
        keep_lowest(&mut self.stopped, partition, position);
    }

    /// A stopped group that has not read a parent up to its cut.
    pub fn passed_over(&self, parent: i32, report: &ParentReport) -> Option<&str> {
        let position = self.stopped.get(&parent)?;
        (position.offset < report.cut?).then_some(&position.group)
    }

    pub fn merge(&mut self, other: ReaderReport) {
        self.coordinators.extend(other.coordinators);
        self.streams_group = self.streams_group.take().or(other.streams_group);
        for (partition, position) in other.slowest {
            self.add_position(partition, position);
        }
        for (partition, position) in other.stopped {
            self.add_stopped(partition, position);
        }
    }
}

fn keep_lowest(
    positions: &mut BTreeMap<i32, GroupPosition>,
    partition: i32,
    position: GroupPosition,
) {
    if positions.get(&partition).is_none_or(|it| position < *it) {
        positions.insert(partition, position);
    }
}

/// What the leader of a parent knows.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct ParentReport {
    /// What the slowest group has not read, if there is an active group.
    pub unread: Option<UnreadRecords>,
    /// It is taken only before a doubling.
    pub sample: KeySample,
    pub cut: Option<Offset>,
    pub stale_producer: Option<i64>,
}

/// Markers and aborted records do not count.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct UnreadRecords {
    /// The offset of the first record, or the last stable offset if there is none.
    pub offset: Offset,
    /// It is `None` if there is no record.
    pub timestamp_ms: Option<i64>,
    /// An estimate.
    pub size_bytes: u64,
}

/// Decides whether a topic with these rates of its partitions can double. Returns whether it has keys to keep in order.
/// `readers` is `None` unless all coordinators have reported.
pub fn plan_doubling(
    config: &GrowthConfig,
    bytes_per_second: &[u64],
    (readers, parents): (Option<&ReaderReport>, &BTreeMap<i32, ParentReport>),
    now_ms: i64,
) -> Result<bool, GrowthObstacle> {
    let readers = readers.ok_or(GrowthObstacle::NoResponse)?;
    if let Some(group) = readers.streams_group.clone() {
        return Err(GrowthObstacle::Streams { group });
    } else if parents.len() < bytes_per_second.len() {
        return Err(GrowthObstacle::NoResponse);
    }
    match parents
        .iter()
        .map(|(number, it)| (it.sample, *number))
        .max()
    {
        Some((KeySample::UnknownPartitioner, partition)) => {
            return Err(GrowthObstacle::UnknownPartitioner(partition));
        }
        Some((KeySample::NoKeys, _)) => return Ok(false),
        _ => {}
    }
    for ((partition, parent), rate) in parents.iter().zip(bytes_per_second) {
        // Producers can set old timestamps, so the amount must show the lag too.
        let lags = |unread: UnreadRecords| {
            let age_ms = unread
                .timestamp_ms
                .map_or(0, |it| now_ms.saturating_sub(it));
            let written_bytes = rate.saturating_mul(config.lag_ms_max.unsigned_abs()) / 1_000;
            age_ms > config.lag_ms_max && unread.size_bytes > written_bytes
        };
        if let Some(slowest) = readers.slowest.get(partition)
            && parent.unread.is_some_and(lags)
        {
            return Err(GrowthObstacle::Lag {
                group: slowest.group.clone(),
                partition: *partition,
            });
        }
    }
    Ok(true)
}

/// Why a child stays held. Each number is that of its parent.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum HoldReason {
    #[error("a group coordinator has not responded yet")]
    NoCoordinator,
    #[error("the leader of partition {0} has not responded yet")]
    NoLeader(i32),
    #[error("producers may not have moved their keys out of partition {0} yet")]
    NotQuiet(i32),
    #[error(
        "{} has recently written keys to partition {parent} that have moved",
        producer_name(*producer_id)
    )]
    StaleProducer { parent: i32, producer_id: i64 },
    #[error("an open transaction keeps consumers from reading partition {0} to its cut")]
    OpenTransaction(i32),
    #[error("a group has not committed partition {parent} up to offset {cut} yet")]
    Unread {
        parent: i32,
        cut: Offset,
        group: String,
    },
}

fn producer_name(id: i64) -> String {
    match id {
        0.. => format!("producer {id}"),
        _ => "a producer without an ID".to_owned(),
    }
}

impl HoldReason {
    pub fn status(&self) -> GrowthStatus {
        let (cause, group) = match self {
            HoldReason::NoCoordinator | HoldReason::NoLeader(_) => ("no_response", None),
            HoldReason::NotQuiet(_) | HoldReason::StaleProducer { .. } => ("producers", None),
            HoldReason::OpenTransaction(_) => ("transaction", None),
            HoldReason::Unread { group, .. } => ("group", Some(group.clone())),
        };
        GrowthStatus {
            state: GrowthState::Holding,
            cause: Some(cause.to_owned()),
            reason: Some(self.to_string()),
            group,
            ..GrowthStatus::default()
        }
    }
}

#[derive(Debug, Default, Eq, PartialEq)]
pub struct ReleasePlan {
    pub released: Vec<i32>,
    /// The children that are not safe to release.
    pub unsafe_children: Vec<(i32, HoldReason)>,
    /// If so, they are among the released ones nevertheless.
    pub is_overdue: bool,
}

/// `readers` is `None` unless all coordinators have reported, and have given their groups offsets in the new partitions.
pub fn plan_release(
    config: &GrowthConfig,
    hold: &PartitionHold,
    (readers, parents): (Option<&ReaderReport>, &BTreeMap<i32, ParentReport>),
    now_ms: i64,
) -> ReleasePlan {
    let held_ms = now_ms.saturating_sub(hold.started_ms);
    let mut plan = ReleasePlan {
        is_overdue: config.hold_ms_max.is_some_and(|it| held_ms >= it),
        ..ReleasePlan::default()
    };
    for child in hold.held_partitions() {
        let parent = hold.parent_of(child);
        let reason = match readers {
            None => Some(HoldReason::NoCoordinator),
            Some(_) if !hold.keeps_order => None,
            Some(readers) => {
                hold_reason(parent, parents.get(&parent), readers.slowest.get(&parent))
            }
        };
        if reason.is_none() || plan.is_overdue {
            plan.released.push(child);
        }
        plan.unsafe_children.extend(reason.map(|it| (child, it)));
    }
    plan
}

fn hold_reason(
    parent: i32,
    report: Option<&ParentReport>,
    slowest: Option<&GroupPosition>,
) -> Option<HoldReason> {
    let Some(report) = report else {
        return Some(HoldReason::NoLeader(parent));
    };
    let Some(cut) = report.cut else {
        return Some(match report.stale_producer {
            Some(producer_id) => HoldReason::StaleProducer {
                parent,
                producer_id,
            },
            None => HoldReason::NotQuiet(parent),
        });
    };
    let group = slowest?.group.clone();
    match report.unread {
        Some(unread) if unread.offset >= cut => None,
        Some(UnreadRecords { size_bytes: 0, .. }) => Some(HoldReason::OpenTransaction(parent)),
        _ => Some(HoldReason::Unread { parent, cut, group }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::Configs;

    fn config() -> GrowthConfig {
        GrowthConfig::of(&Configs::new())
    }

    /// The slower of two groups is `g`.
    fn readers() -> ReaderReport {
        let mut readers = ReaderReport::default();
        for (offset, group) in [(9, "fast"), (4, "g"), (6, "other")] {
            let mut one = ReaderReport::default();
            one.add_position(
                0,
                GroupPosition {
                    offset: Offset(offset),
                    group: group.into(),
                },
            );
            readers.merge(one);
        }
        readers
    }

    fn unread(offset: i64, size_bytes: u64) -> Option<UnreadRecords> {
        Some(UnreadRecords {
            offset: Offset(offset),
            timestamp_ms: (size_bytes > 0).then_some(0),
            size_bytes,
        })
    }

    #[test]
    fn a_doubling_needs_all_reports_known_keys_and_groups_that_keep_up() {
        let plan = |readers: Option<&ReaderReport>, sample, size_bytes, now_ms| {
            let parent = ParentReport {
                sample,
                unread: unread(4, size_bytes),
                ..ParentReport::default()
            };
            plan_doubling(&config(), &[10], (readers, &[(0, parent)].into()), now_ms)
        };
        let (readers, keys) = (readers(), KeySample::KnownPartitioners);
        let lag = GrowthObstacle::Lag {
            group: "g".into(),
            partition: 0,
        };
        assert_eq!(plan(Some(&readers), keys, 1_501, 150_001), Err(lag));
        assert_eq!(plan(Some(&readers), keys, 1_500, 150_001), Ok(true));
        assert_eq!(plan(Some(&readers), keys, 1_501, 150_000), Ok(true));
        assert_eq!(
            plan(Some(&readers), KeySample::NoRecords, 0, 150_001),
            Ok(true)
        );
        assert_eq!(
            plan(Some(&readers), KeySample::NoKeys, 1_501, 150_001),
            Ok(false)
        );
        let unknown = plan(Some(&readers), KeySample::UnknownPartitioner, 0, 0);
        assert_eq!(unknown, Err(GrowthObstacle::UnknownPartitioner(0)));
        assert_eq!(plan(None, keys, 0, 0), Err(GrowthObstacle::NoResponse));
        let no_leader = plan_doubling(&config(), &[10], (Some(&readers), &BTreeMap::new()), 0);
        assert_eq!(no_leader, Err(GrowthObstacle::NoResponse));
        let streams = ReaderReport {
            streams_group: Some("s".into()),
            ..readers
        };
        assert_eq!(
            plan(Some(&streams), keys, 0, 0),
            Err(GrowthObstacle::Streams { group: "s".into() })
        );
    }

    #[test]
    fn a_child_is_released_when_the_slowest_group_has_no_record_left_before_the_cut() {
        let (hold, cut) = (PartitionHold::new(1, 2, 0, true), Offset(7));
        let behind = HoldReason::Unread {
            parent: 0,
            cut,
            group: "g".into(),
        };
        let stale = HoldReason::StaleProducer {
            parent: 0,
            producer_id: 3,
        };
        for (cut, stale_producer, unread, expected) in [
            (None, None, unread(9, 0), Some(HoldReason::NotQuiet(0))),
            (None, Some(3), unread(9, 0), Some(stale)),
            (Some(cut), None, unread(6, 50), Some(behind)),
            (
                Some(cut),
                None,
                unread(6, 0),
                Some(HoldReason::OpenTransaction(0)),
            ),
            (Some(cut), Some(3), unread(7, 50), None),
        ] {
            let parents = [(
                0,
                ParentReport {
                    cut,
                    stale_producer,
                    unread,
                    ..ParentReport::default()
                },
            )]
            .into();
            let plan = plan_release(&config(), &hold, (Some(&readers()), &parents), 0);
            assert_eq!(plan.released.is_empty(), expected.is_some());
            assert_eq!(
                plan.unsafe_children,
                Vec::from_iter(expected.map(|it| (1, it)))
            );
        }
    }

    #[test]
    fn a_hold_without_reports_ends_only_by_its_time_limit() {
        let (none, readers) = (BTreeMap::new(), readers());
        let released = |config, keeps_order, readers, now_ms| {
            let hold = PartitionHold::new(1, 2, 1_000, keeps_order);
            plan_release(&config, &hold, (readers, &none), now_ms).released == [1]
        };
        assert!(!released(config(), true, Some(&readers), 300_999));
        assert!(released(config(), true, None, 301_000));
        assert!(!released(
            GrowthConfig {
                hold_ms_max: None,
                ..config()
            },
            true,
            None,
            i64::MAX
        ));
        // Without an order to keep, it waits only for the offsets of the groups.
        assert!(!released(config(), false, None, 1_000));
        assert!(released(config(), false, Some(&readers), 1_000));
    }
}
