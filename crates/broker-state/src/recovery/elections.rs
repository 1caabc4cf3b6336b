//! Unclean elections: surveys the replicas of partitions without a leader, and has the controller record a leader for
//! those that cannot elect one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use ottla_metadata::image::{MetadataImage, PartitionRegistration, TopicImage};
use ottla_metadata::operations::{
    ChosenLeader, FORCED_LEADERS_PER_REQUEST_MAX, ForceLeaders, MetadataError,
};
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::extensions::recovery::{ForcedLeader, PartitionPlan, PlannedAction};
use ottla_protocol::{ErrorCode, NodeId};
use ottla_replication::ReplicaSummary;
use ottla_storage::PartitionIdentity;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::choice::{Survivor, Survivors};
use super::consequences::{lossy_ends, restore_advice};
use super::service::{DescribedLog, LogName};
use super::{LOGGER, Recovery, SurvivorRequest};

/// The number of logs that one request describes.
const LOGS_PER_REQUEST_MAX: usize = 200;
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A partition of a topic.
pub(super) type NumberedPartition = (Arc<TopicImage>, i32);
type Member = (NodeId, Uuid);

/// What would be done with a partition that cannot elect a leader.
#[derive(Clone, Debug)]
pub struct UncleanElection {
    pub plan: PartitionPlan,
    pub group_id: u64,
    /// Whether a broker could not describe its replica, which it may be opening.
    pub(super) is_incomplete: bool,
    pub(super) topic: Arc<TopicImage>,
    /// The log of the chosen replica.
    pub(super) log: ReplicaSummary,
    /// `None` if the partition stays offline.
    pub(super) chosen: Option<ChosenLeader>,
}

/// What the decisions about all partitions of a survey have in common.
struct ClusterState<'a> {
    image: &'a MetadataImage,
    /// Brokers that an operator is declaring lost.
    lost: &'a [NodeId],
    /// The brokers that are asked for their logs, each with its log directory.
    present: BTreeMap<NodeId, Uuid>,
}

impl Recovery {
    /// Plans the elections of those among `partitions` that cannot elect a leader. Changes nothing.
    pub fn plan_elections<'a>(
        &'a self,
        image: &'a MetadataImage,
        lost: &'a [NodeId],
        mut partitions: Vec<NumberedPartition>,
    ) -> BoxFuture<'a, Vec<UncleanElection>> {
        let peers = &self.parts.peers;
        let present = image.brokers().filter(|it| {
            let responds = it.id == self.me || peers.is_alive(it.id);
            !lost.contains(&it.id) && (responds || !it.fenced)
        });
        let present = present.filter_map(|it| Some((it.id, *it.directories.first()?)));
        let cluster = ClusterState {
            image,
            lost,
            present: present.collect(),
        };
        let is_leaderless = move |(topic, number): &NumberedPartition| {
            let partition = topic.partition(*number);
            partition.is_some_and(|it| peers.leader(it.group_id).is_none())
        };
        partitions.retain(is_leaderless);
        Box::pin(async move {
            let mut elections = Vec::new();
            for some in partitions.chunks(LOGS_PER_REQUEST_MAX) {
                let surveyed = some.iter().zip(self.survey(&cluster, some).await);
                let surveyed = surveyed.filter(|(partition, _)| is_leaderless(partition));
                elections.extend(surveyed.filter_map(|(it, logs)| cluster.decide(it, logs)));
            }
            self.protect_stored_records(&mut elections).await;
            self.continue_from_backups(image, &mut elections).await;
            for election in elections.iter_mut().filter(|it| it.would_lose_origin()) {
                election.stay_offline("no replica of this clone or restored topic survives; delete the topic and create it again".to_owned());
            }
            elections
        })
    }

    /// The logs of each partition on the brokers that are present.
    async fn survey(
        &self,
        cluster: &ClusterState<'_>,
        partitions: &[NumberedPartition],
    ) -> Vec<Vec<(Member, DescribedLog)>> {
        let mut by_broker: BTreeMap<NodeId, Vec<(usize, Member, LogName)>> = BTreeMap::new();
        for (at, (topic, number)) in partitions.iter().enumerate() {
            let partition = registration(topic, *number);
            for member in members(partition).filter(|it| cluster.has(*it)) {
                let is_witness = member.0.is_witness();
                let name = LogName {
                    topic: topic.name.to_string(),
                    topic_id: topic.id.0,
                    partition: *number,
                    group_id: partition.group_id
                        | (PartitionIdentity::WITNESS_BIT * u64::from(is_witness)),
                };
                by_broker
                    .entry(member.0.host())
                    .or_default()
                    .push((at, member, name));
            }
        }
        let requests = by_broker.iter().map(|(node, logs)| {
            let names = logs.iter().map(|(.., name)| name.clone()).collect();
            self.ask::<Vec<DescribedLog>>(*node, SurvivorRequest::DescribeLogs(names))
        });
        let responses = join_all(requests.collect::<Vec<_>>()).await;
        let mut surveyed = vec![Vec::new(); partitions.len()];
        for (logs, response) in by_broker.values().zip(responses) {
            let described = response.unwrap_or_else(|reason| vec![Err(reason); logs.len()]);
            for ((at, member, _), log) in logs.iter().zip(described) {
                surveyed[*at].push((*member, log));
            }
        }
        surveyed
    }

    /// Carries out the elections. Returns the outcome of each, in the same order.
    ///
    /// A partition that may lose records gets its leader only after the offsets of its groups have been lowered. The others
    /// come first, because the coordinators of those groups can be among them.
    pub fn force_leaders<'a>(
        &'a self,
        elections: &'a [UncleanElection],
    ) -> BoxFuture<'a, Vec<Result<(), MetadataError>>> {
        Box::pin(async move {
            let (later, first): (Vec<_>, Vec<_>) =
                elections.iter().partition(|it| it.affects_groups());
            let mut first = self.record_leaders(&first).await.into_iter();
            let lowered = match &later[..] {
                [] => Ok(()),
                later => {
                    let ends = lossy_ends(later.iter().map(|it| &it.plan));
                    self.lower_offsets(&ends).await
                }
            };
            let mut later = match lowered {
                Ok(()) => self.record_leaders(&later).await,
                Err(reason) => {
                    let error = MetadataError::new(ErrorCode::EligibleLeadersNotAvailable, reason);
                    vec![Err(error); later.len()]
                }
            }
            .into_iter();
            let outcomes = elections.iter().filter_map(|it| {
                if it.affects_groups() {
                    later.next()
                } else {
                    first.next()
                }
            });
            outcomes.collect()
        })
    }

    /// Has the controller record the chosen leaders.
    async fn record_leaders(
        &self,
        elections: &[&UncleanElection],
    ) -> Vec<Result<(), MetadataError>> {
        let mut outcomes = Vec::with_capacity(elections.len());
        for some in elections.chunks(FORCED_LEADERS_PER_REQUEST_MAX) {
            let partitions: Vec<_> = some.iter().filter_map(|it| it.chosen.clone()).collect();
            let count = partitions.len();
            let decided = self
                .parts
                .metadata
                .force_leaders(ForceLeaders { partitions });
            let unavailable = |code| vec![Err(MetadataError::from_code(code)); count];
            let mut decided = decided.await.unwrap_or_else(unavailable).into_iter();
            outcomes.extend(some.iter().map(|election| election.report(&mut decided)));
        }
        outcomes
    }

    /// Waits until all these groups have a leader. Returns whether that was before the deadline.
    pub async fn wait_for_leaders(&self, mut groups: Vec<u64>, deadline: Instant) -> bool {
        loop {
            groups.retain(|group| self.parts.peers.leader(*group).is_none());
            if groups.is_empty() || Instant::now() >= deadline {
                return groups.is_empty();
            }
            sleep(LEADER_POLL_INTERVAL).await;
        }
    }
}

impl UncleanElection {
    /// Whether the surviving voters prove that no committed record is lost.
    pub(super) fn is_lossless(&self) -> bool {
        matches!(
            self.plan.action,
            PlannedAction::Continue {
                is_lossless: true,
                ..
            }
        )
    }

    pub(super) fn stay_offline(&mut self, reason: String) {
        self.plan.action = PlannedAction::StayOffline { reason };
        self.plan.backup = None;
        self.chosen = None;
    }

    /// Whether an empty log would reuse the offsets of the records with which the topic began.
    fn would_lose_origin(&self) -> bool {
        matches!(self.plan.action, PlannedAction::StartEmpty { .. })
            && self.topic.origin.is_some()
            && self.plan.loaded_backup().is_none()
    }

    fn affects_groups(&self) -> bool {
        self.plan.lossy_end().is_some() && !is_internal(&self.plan.topic)
    }

    /// Takes this election's outcome from those of the controller, and logs it.
    fn report(
        &self,
        decided: &mut impl Iterator<Item = Result<(), MetadataError>>,
    ) -> Result<(), MetadataError> {
        let ineligible =
            |reason| MetadataError::new(ErrorCode::EligibleLeadersNotAvailable, reason);
        let (broker, end_offset) = match &self.plan.action {
            PlannedAction::StayOffline { reason } => return Err(ineligible(reason.clone())),
            PlannedAction::Continue {
                broker, end_offset, ..
            } => (broker, end_offset.0),
            PlannedAction::StartEmpty { broker } => (broker, 0),
        };
        let end_offset = self.plan.lossy_end().map_or(end_offset, |it| it.0);
        let missing = || Err(ineligible("the controller did not decide".to_owned()));
        decided.next().unwrap_or_else(missing)?;
        tracing::warn!(
            target: LOGGER, topic = self.plan.topic, partition = self.plan.partition, %broker, end_offset,
            may_lose_records = !self.is_lossless(),
            "Chose a leader for a partition that could not elect one; the partition continues at this end offset"
        );
        Ok(())
    }
}

impl ClusterState<'_> {
    fn has(&self, (member, directory): Member) -> bool {
        self.present.get(&member.host()) == Some(&directory)
    }

    /// `None` if the partition will get a leader without help.
    fn decide(
        &self,
        (topic, number): &NumberedPartition,
        logs: Vec<(Member, DescribedLog)>,
    ) -> Option<UncleanElection> {
        let partition = registration(topic, *number);
        let surveyed: Vec<Member> = logs.iter().map(|(member, _)| *member).collect();
        let survivors = survivors(partition, logs);
        let decision = match &survivors {
            Ok(survivors) if self.needs_no_help(partition, survivors) => return None,
            Ok(survivors) => self.choose(topic, partition, survivors),
            Err(reason) => Err(format!(
                "{reason}; repair or stop that broker, and try again"
            )),
        };
        let (action, leader) = match decision {
            Ok((action, leader)) => (action, Some(leader)),
            Err(reason) => (PlannedAction::StayOffline { reason }, None),
        };
        Some(UncleanElection {
            plan: PartitionPlan {
                topic: topic.name.to_string(),
                partition: *number,
                action,
                backup: None,
            },
            group_id: partition.group_id,
            is_incomplete: survivors.is_err(),
            topic: Arc::clone(topic),
            log: survivors
                .iter()
                .find_map(Survivors::best)
                .map(|it| it.log.clone())
                .unwrap_or_default(),
            chosen: leader.map(|leader| ChosenLeader {
                topic_id: topic.id,
                partition: *number,
                leader,
                surveyed,
                continuation: partition.continuation.as_deref().copied(),
            }),
        })
    }

    fn needs_no_help(&self, partition: &PartitionRegistration, survivors: &Survivors) -> bool {
        let is_underway = match partition.forced_leader.as_deref() {
            Some(forced) => {
                let chosen = survivors.all.iter().find(|it| it.member == forced.node);
                let last = chosen.and_then(|it| it.log.last_entry);
                let directory = partition.directory(forced.node);
                directory.is_some_and(|it| self.has((forced.node, it)))
                    && last >= forced.last_entry
                    && last.is_none_or(|(term, _)| term < forced.term)
            }
            // A new partition is bootstrapped as soon as a majority of its first members has opened it.
            None => {
                let initial = &partition.initial_members;
                let present = initial.iter().filter(|it| self.has(**it)).count();
                present * 2 > initial.len()
                    && partition.target_voters() == *initial
                    && !partition.is_being_reassigned()
                    && survivors.all.iter().all(|it| it.log.term.0 == 0)
            }
        };
        is_underway || survivors.can_elect()
    }

    /// An error says why the partition stays offline.
    fn choose(
        &self,
        topic: &TopicImage,
        partition: &PartitionRegistration,
        survivors: &Survivors,
    ) -> Result<(PlannedAction, ForcedLeader), String> {
        let best = survivors.best();
        if let Some(best) = best.filter(|it| it.log.last_entry.is_some()) {
            return Ok((
                survivors.describe(best),
                survivors.force(best.member, Some(best)),
            ));
        }
        // An empty log would reuse the offsets of the stored records.
        if topic.is_tiered() {
            return Err(format!(
                "no replica survives; {}",
                restore_advice(&topic.name)
            ));
        }
        let broker = best
            .map(|it| it.member)
            .or_else(|| self.empty_host(partition));
        let broker =
            broker.ok_or("no replica is available; start its brokers, or replace their disks")?;
        Ok((
            PlannedAction::StartEmpty { broker },
            survivors.force(broker, None),
        ))
    }

    /// The broker on which a partition without replicas starts again: one of its own whose disk has been replaced, or
    /// any if they are all lost.
    fn empty_host(&self, partition: &PartitionRegistration) -> Option<NodeId> {
        let is_replaced =
            |member: &Member| self.present.contains_key(&member.0) && !self.has(*member);
        if let Some((node, _)) = partition.members().find(is_replaced) {
            return Some(node);
        }
        let is_lost = |node: &NodeId| {
            let broker = self.image.broker(*node);
            self.lost.contains(node) || broker.is_none_or(|it| self.image.is_revoked(it))
        };
        let at = partition.group_id.checked_rem(self.present.len() as u64)?;
        let any = self.present.keys().nth(usize::try_from(at).ok()?).copied();
        any.filter(|_| partition.replicas.iter().all(is_lost))
    }
}

/// An error if a broker that is present could not describe its log.
fn survivors(
    partition: &PartitionRegistration,
    logs: Vec<(Member, DescribedLog)>,
) -> Result<Survivors, String> {
    let forced = partition.forced_leader.as_ref();
    let mut survivors = Survivors {
        all: Vec::new(),
        forced_term: forced.map(|it| it.term).unwrap_or_default(),
    };
    for ((member, directory), log) in logs {
        survivors.all.extend(log?.map(|log| Survivor {
            member,
            directory,
            is_new: partition.may_begin_empty(member),
            log,
        }));
    }
    Ok(survivors)
}

/// The replicas and witnesses of a partition, each with its log directory.
fn members(partition: &PartitionRegistration) -> impl Iterator<Item = Member> {
    let witnesses = partition.witnesses.iter();
    let witnesses = witnesses.map(|it| (it.broker.witness(), it.directory));
    partition.members().chain(witnesses)
}

fn registration(topic: &TopicImage, number: i32) -> &PartitionRegistration {
    topic
        .partition(number)
        .expect("it was found to have no leader")
}

/// All partitions of an image.
pub(super) fn all_partitions(image: &MetadataImage) -> Vec<NumberedPartition> {
    let numbered = image.topics().flat_map(|topic| {
        let numbers = (0..).take(topic.partitions.len());
        numbers.map(move |number| (Arc::clone(topic), number))
    });
    numbered.collect()
}
