//! Tells an orchestrator when it may restart the next broker: whether the replicas here have caught up since the start, and whether
//! a partition would miss this broker if it stopped.
//!
//! Both follow from the in-sync replicas that the leaders announce. The metadata quorum counts as a partition.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::context::BrokerContext;
use ottla_broker_state::metadata_runner::{METADATA_GROUP_ID, METADATA_TOPIC, plan_voters};
use ottla_protocol::NodeId;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::start::Node;

/// After this time since the start, a partition without a leader is no longer expected to get one soon.
const ELECTION_WAIT_MAX: Duration = Duration::from_secs(60);
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// A partition that has a replica on this broker.
#[derive(Clone, Debug)]
struct HostedPartition {
    topic: Arc<str>,
    number: usize,
    group: u64,
    /// Without those that a reassignment is adding or removing.
    replicas: Vec<NodeId>,
    /// `None` without a leader.
    in_sync: Option<Arc<[NodeId]>>,
    /// The broker of another replica is out of service.
    has_fenced_replica: bool,
    /// The replica here cannot catch up, because its log is offline or its disk is full.
    is_stuck: bool,
}

/// The partitions that something waits for.
#[derive(Debug, Eq, PartialEq)]
struct Awaited {
    count: usize,
    first: String,
}

impl Awaited {
    fn of<'a>(mut partitions: impl Iterator<Item = &'a HostedPartition>) -> Option<Awaited> {
        let first = partitions.next()?;
        Some(Awaited {
            count: 1 + partitions.count(),
            first: format!("{}-{}", first.topic, first.number),
        })
    }
}

impl fmt::Display for Awaited {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            1 => write!(formatter, "partition {}", self.first),
            count => write!(formatter, "{count} partitions, such as {}", self.first),
        }
    }
}

/// A replica that has been in sync once stays counted, so that a later delay does not take the broker out of its Service.
#[derive(Debug, Default)]
struct CatchUp {
    finished_groups: BTreeSet<u64>,
    is_complete: bool,
}

impl CatchUp {
    /// The partitions whose replicas are behind. Those that cannot advance without a repair or another broker are left out.
    fn update(
        &mut self,
        me: NodeId,
        partitions: &[HostedPartition],
        since_start: Duration,
    ) -> Option<Awaited> {
        let is_in_sync =
            |it: &&HostedPartition| it.in_sync.as_ref().is_some_and(|it| it.contains(&me));
        self.finished_groups
            .extend(partitions.iter().filter(is_in_sync).map(|it| it.group));
        let unfinished = partitions
            .iter()
            .filter(|it| !self.finished_groups.contains(&it.group));
        if unfinished.clone().next().is_none() {
            *self = CatchUp {
                finished_groups: BTreeSet::new(),
                is_complete: true,
            };
            return None;
        }
        let expects_leader =
            |it: &HostedPartition| !it.has_fenced_replica && since_start < ELECTION_WAIT_MAX;
        Awaited::of(
            unfinished.filter(|it| !it.is_stuck && (it.in_sync.is_some() || expects_leader(it))),
        )
    }
}

/// The partitions in which this broker is in sync while another replica is not.
fn depending_on(me: NodeId, partitions: &[HostedPartition]) -> Option<Awaited> {
    Awaited::of(partitions.iter().filter(|partition| {
        partition.in_sync.as_ref().is_some_and(|in_sync| {
            in_sync.contains(&me) && partition.replicas.iter().any(|it| !in_sync.contains(it))
        })
    }))
}

fn hosted_partitions(broker: &BrokerContext) -> Vec<HostedPartition> {
    let (image, me) = (broker.metadata_cache.current(), broker.node_id);
    let is_fenced = |node: &NodeId| image.broker(*node).is_none_or(|it| !it.is_active());
    let hosted = |topic: &Arc<str>, number, group, replicas: Vec<NodeId>| {
        replicas.contains(&me).then(|| HostedPartition {
            topic: Arc::clone(topic),
            number,
            group,
            in_sync: broker.peers.leader(group).map(|it| it.in_sync),
            has_fenced_replica: replicas.iter().any(|it| *it != me && is_fenced(it)),
            is_stuck: (broker.peers.replica_condition(me, group))
                .is_some_and(|it| it.is_unusable() || it.is_full()),
            replicas,
        })
    };
    let voters = broker.peers.voters_of(METADATA_GROUP_ID);
    let (voters, _) = plan_voters(&voters, &image, |it| is_fenced(&it));
    let mut all = Vec::from_iter(hosted(&METADATA_TOPIC.into(), 0, METADATA_GROUP_ID, voters));
    for topic in image.topics() {
        let partitions = topic.partitions.iter().enumerate();
        for (number, partition) in partitions.filter(|it| it.1.replicas.contains(&me)) {
            let replicas = partition.target_members().map(|it| it.0);
            let replicas = replicas.filter(|it| !partition.adding.contains(it));
            all.extend(hosted(
                &topic.name,
                number,
                partition.group_id,
                replicas.collect(),
            ));
        }
    }
    all
}

impl Node {
    /// Lets `/readyz/replicas` wait for the replicas of this broker.
    pub(super) fn report_catch_up(&self) {
        let (broker, started) = (Arc::downgrade(&self.broker), Instant::now());
        let catch_up = Mutex::new(CatchUp::default());
        self.health.set_replica_check(move || {
            let (broker, mut catch_up) = (broker.upgrade()?, catch_up.lock());
            if broker.peers.leader(METADATA_GROUP_ID).is_none() {
                return Some(
                    "the broker cannot reach a majority of the metadata quorum".to_owned(),
                );
            } else if catch_up.is_complete {
                return None;
            }
            let partitions = hosted_partitions(&broker);
            let behind = catch_up.update(broker.node_id, &partitions, started.elapsed())?;
            // The probe needs no authentication, so it names no topic.
            Some(format!(
                "the broker is catching up; replicas that are not in sync yet: {}",
                behind.count
            ))
        });
    }

    /// Waits until no partition and no relayed link depends on this broker, for at most `ottla.shutdown.wait.ms`. The broker keeps serving meanwhile.
    pub async fn wait_until_dispensable(&self) {
        let (began, limit) = (Instant::now(), self.broker.config.shutdown_wait);
        let mut next_report = began;
        while !limit.is_zero() && self.health.is_ready() {
            let partitions = hosted_partitions(&self.broker);
            let lagging = depending_on(self.broker.node_id, &partitions);
            let lagging = lagging.map(|it| format!("another replica is not in sync in {it}"));
            let relayed = self.broker.peers.depending_on_relay();
            let relayed = relayed.map(|(a, b)| {
                format!("broker {a} can connect to broker {b} only through this one")
            });
            let Some(reason) = lagging.or(relayed) else {
                return;
            };
            let Some(left) = limit.checked_sub(began.elapsed()) else {
                tracing::warn!(
                    "Stopping because ottla.shutdown.wait.ms has passed, although {reason}"
                );
                return;
            };
            if next_report <= Instant::now() {
                next_report += PROGRESS_INTERVAL;
                tracing::info!(
                    seconds_left = left.as_secs(),
                    "The shutdown is waiting, because {reason}"
                );
            }
            sleep(CHECK_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: NodeId = NodeId(1);

    fn partition(group: u64, in_sync: Option<&[i32]>) -> HostedPartition {
        HostedPartition {
            topic: "t".into(),
            number: group as usize,
            group,
            replicas: [1, 2, 3].map(NodeId).into(),
            in_sync: in_sync.map(|it| it.iter().copied().map(NodeId).collect()),
            has_fenced_replica: false,
            is_stuck: false,
        }
    }

    fn behind(catch_up: &mut CatchUp, partitions: &[HostedPartition], seconds: u64) -> usize {
        let awaited = catch_up.update(ME, partitions, Duration::from_secs(seconds));
        awaited.map_or(0, |it| it.count)
    }

    #[test]
    fn each_replica_has_to_be_in_sync_once() {
        let mut catch_up = CatchUp::default();
        let [with, without] = [Some(&[1, 2][..]), Some(&[2, 3])];
        let both = |first, second| [partition(0, first), partition(1, second)];
        assert_eq!(behind(&mut catch_up, &both(without, without), 999), 2);
        assert_eq!(behind(&mut catch_up, &both(with, without), 999), 1);
        assert!(!catch_up.is_complete);
        assert_eq!(behind(&mut catch_up, &both(without, with), 999), 0);
        assert!(catch_up.is_complete);
    }

    #[test]
    fn a_replica_that_cannot_advance_is_left_out_until_it_can() {
        let mut catch_up = CatchUp::default();
        let leaderless = partition(0, None);
        let waits_for_broker = HostedPartition {
            has_fenced_replica: true,
            ..leaderless.clone()
        };
        let stuck = HostedPartition {
            is_stuck: true,
            ..partition(0, Some(&[2, 3]))
        };
        assert_eq!(
            behind(&mut catch_up, std::slice::from_ref(&leaderless), 1),
            1
        );
        assert_eq!(behind(&mut catch_up, &[leaderless], 60), 0);
        assert_eq!(behind(&mut catch_up, &[waits_for_broker], 1), 0);
        assert_eq!(behind(&mut catch_up, &[stuck], 1), 0);
        assert_eq!(behind(&mut catch_up, &[partition(0, Some(&[2, 3]))], 1), 1);
    }

    #[test]
    fn a_partition_depends_on_an_in_sync_replica_while_another_is_missing() {
        let depends = |in_sync| depending_on(ME, &[partition(7, in_sync)]).map(|it| it.to_string());
        assert_eq!(depends(Some(&[1, 2])).as_deref(), Some("partition t-7"));
        for in_sync in [Some(&[1, 2, 3][..]), Some(&[2, 3]), None] {
            assert_eq!(depends(in_sync), None);
        }
    }
}
