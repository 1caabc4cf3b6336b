//! The state of a whole cluster, as far as its brokers have told it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::extensions::backlog_report::BacklogReport;
use ottla_protocol::extensions::delay_report::DelayReport;
use ottla_protocol::extensions::network_report::NetworkReport;
use ottla_protocol::extensions::placement::PlacementReport;
use ottla_protocol::extensions::recovery::RecoveryReport;
use ottla_protocol::extensions::store_report::{BACKUP, StoreReport};
use ottla_protocol::{CleanupPolicy, NodeId};

use crate::TopicPartition;
use crate::admin::{
    ClusterDescription, ConfigEntry, LogDirDescription, QuorumDescription, QuorumMember,
};
use crate::cluster::{PartitionMetadata, TopicMetadata};

/// A voter counts as missing when the leader has not heard from it for this long.
const VOTER_SILENCE_MAX_MS: i64 = 10_000;

#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Unanswered {
    /// The user lacks a right, or the broker the API. It says nothing about the cluster's health.
    Rejected(String),
    /// The broker is running, but has rejected the credentials, or the TLS handshake has failed.
    Unauthenticated(String),
    Failed(String),
}

impl Unanswered {
    pub fn reason(&self) -> &str {
        let (Self::Rejected(reason) | Self::Unauthenticated(reason) | Self::Failed(reason)) = self;
        reason
    }
}

#[derive(Clone, Debug)]
pub struct ClusterSurvey {
    pub cluster: ClusterDescription,
    pub topics: Vec<Arc<TopicMetadata>>,
    /// Of the topics whose configs could be read.
    pub limits: BTreeMap<Arc<str>, TopicLimits>,
    pub quorum: Result<QuorumDescription, Unanswered>,
    /// Of the brokers that are not fenced.
    pub log_dirs: BTreeMap<NodeId, Result<Vec<LogDirDescription>, Unanswered>>,
    pub reassigning: BTreeSet<TopicPartition>,
    /// The moves and the groups that are behind, as each broker reports them.
    pub backlogs: Vec<BacklogReport>,
    pub placement: PlacementReport,
    /// The reports of the brokers that have an object store.
    pub stores: BTreeMap<NodeId, StoreReport>,
    /// The delays that the brokers have measured.
    pub delays: BTreeMap<NodeId, DelayReport>,
    /// Which connections between the brokers do not work.
    pub networks: BTreeMap<NodeId, NetworkReport>,
    /// What the brokers know about copies, lost records and recoveries.
    pub recoveries: BTreeMap<NodeId, RecoveryReport>,
}

/// What a topic's configs say about its replicas and its size.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct TopicLimits {
    pub min_in_sync: usize,
    /// Ottla needs a majority of the replicas; Apache Kafka needs one that is in sync.
    pub needs_majority: bool,
    pub retention_ms: Option<u64>,
    pub retention_bytes: Option<u64>,
    pub segment_bytes: u64,
    pub segment_ms: Option<u64>,
    pub is_compacted: bool,
    /// Whether the topic is tiered or backed up.
    pub is_in_store: bool,
}

impl TopicLimits {
    pub(super) fn new(entries: &[ConfigEntry]) -> Self {
        let value = |name: &str| entries.iter().find(|it| it.name == name)?.value.as_deref();
        // −1 means no limit.
        let number = |name: &str| value(name)?.parse::<u64>().ok();
        let policy = CleanupPolicy::parse(value("cleanup.policy").unwrap_or_default());
        let deletes = policy.delete;
        TopicLimits {
            min_in_sync: number("min.insync.replicas").unwrap_or(1) as usize,
            needs_majority: value("ottla.flush").is_some(),
            retention_ms: number("retention.ms").filter(|_| deletes),
            retention_bytes: number("retention.bytes").filter(|_| deletes),
            segment_bytes: number("segment.bytes").unwrap_or(0),
            segment_ms: number("segment.ms"),
            is_compacted: policy.compact,
            is_in_store: ["remote.storage.enable", BACKUP]
                .map(value)
                .contains(&Some("true")),
        }
    }

    /// The replicas in sync that a partition needs to have a leader.
    pub fn needed_to_lead(&self, replicas: usize) -> usize {
        if self.needs_majority {
            replicas / 2 + 1
        } else {
            1
        }
    }

    /// Those that it needs for writes with `acks=all`.
    pub fn needed_to_write(&self, replicas: usize) -> usize {
        self.min_in_sync
            .min(replicas)
            .max(self.needed_to_lead(replicas))
    }
}

impl ClusterSurvey {
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &PartitionMetadata)> {
        self.topics.iter().flat_map(|topic| {
            let name = |number| TopicPartition::new(topic.name.clone(), number);
            (0..).map(name).zip(&topic.partitions)
        })
    }

    /// The limits of a partition's topic. With a witness that is up and not among `away`, one replica can lead.
    pub fn limits_with_witness(
        &self,
        name: &TopicPartition,
        away: &BTreeSet<NodeId>,
    ) -> TopicLimits {
        let is_up = |node: NodeId| {
            self.cluster
                .brokers
                .iter()
                .any(|it| it.broker.id == node && !it.is_fenced)
        };
        let witness = self.placement.witness(&name.topic, name.partition);
        let mut limits = self.limits_of(&name.topic);
        limits.needs_majority &= !witness.is_some_and(|node| is_up(node) && !away.contains(&node));
        limits
    }

    /// The partitions that run without their usual majority since an unclean election.
    pub fn forced(&self) -> BTreeSet<TopicPartition> {
        let forced = self.recoveries.values().flat_map(|it| &it.forced);
        forced
            .map(|(topic, number)| TopicPartition::new(topic.as_str(), *number))
            .collect()
    }

    /// Without its configs, a topic is taken to need a majority.
    pub fn limits_of(&self, topic: &str) -> TopicLimits {
        self.limits.get(topic).copied().unwrap_or(TopicLimits {
            needs_majority: self
                .limits
                .values()
                .next()
                .is_none_or(|it| it.needs_majority),
            ..TopicLimits::default()
        })
    }

    /// The brokers that are fenced, or do not answer.
    pub fn down(&self) -> BTreeSet<NodeId> {
        let is_silent = |node| matches!(self.log_dirs.get(&node), Some(Err(Unanswered::Failed(_))));
        let brokers = self.cluster.brokers.iter();
        let down = brokers.filter(|it| it.is_fenced || is_silent(it.broker.id));
        down.map(|it| it.broker.id).collect()
    }

    /// The nodes that have responded, or that one of those hears.
    pub fn running(&self) -> BTreeSet<NodeId> {
        let responds =
            |(_, it): &(&NodeId, &Result<_, _>)| !matches!(it, Err(Unanswered::Failed(_)));
        let responding = self.log_dirs.iter().filter(responds).map(|(node, _)| node);
        let heard = self.networks.values().flat_map(|it| &it.heard);
        responding
            .chain(self.networks.keys())
            .chain(heard)
            .copied()
            .collect()
    }

    /// The brokers that `node` could not connect to without those that are `away`, not even through a relay. It includes the latter.
    pub fn unreachable_from(&self, node: NodeId, away: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
        let broken = || self.networks.values().flat_map(|it| &it.broken);
        let is_direct = |a, b| !broken().any(|it| [(a, b), (b, a)].contains(&(it.from, it.to)));
        let all = || self.cluster.brokers.iter().map(|it| it.broker.id);
        let voters = self
            .quorum
            .iter()
            .flat_map(|it| &it.voters)
            .map(|it| it.node);
        let relays = all()
            .chain(voters)
            .filter(|it| !away.contains(it) && is_direct(node, *it));
        let relays = Vec::from_iter(relays);
        let cut_off = all().filter(|it| !relays.iter().any(|relay| is_direct(*relay, *it)));
        cut_off.chain(away.iter().copied()).collect()
    }

    /// The voters of the metadata that do not count toward its majority now.
    pub fn missing_voters(&self) -> BTreeSet<NodeId> {
        let Ok(quorum) = &self.quorum else {
            return BTreeSet::new();
        };
        let (mut down, running) = (self.down(), self.running());
        // A voter that other brokers hear counts, even if this client cannot reach it.
        let is_fenced = |node: NodeId| {
            self.cluster
                .brokers
                .iter()
                .any(|it| it.broker.id == node && it.is_fenced)
        };
        down.retain(|it| is_fenced(*it) || !running.contains(it));
        let newest = quorum.voters.iter().map(|it| it.last_fetch_ms).max();
        let is_missing = |voter: &&QuorumMember| {
            let silence_ms = newest.unwrap_or(0).saturating_sub(voter.last_fetch_ms);
            let is_silent = voter.node != quorum.leader && silence_ms > VOTER_SILENCE_MAX_MS;
            is_silent || down.contains(&voter.node) || quorum.voter(voter.node).is_none()
        };
        let missing = quorum.voters.iter().filter(is_missing);
        missing.map(|voter| voter.node).collect()
    }

    pub fn log_dirs_of(&self, node: NodeId) -> &[LogDirDescription] {
        match self.log_dirs.get(&node) {
            Some(Ok(directories)) => directories,
            _ => &[],
        }
    }

    /// The free space of a broker, if it reports that.
    pub fn free_bytes(&self, node: NodeId) -> Option<u64> {
        let free = self
            .log_dirs_of(node)
            .iter()
            .filter_map(|it| it.usable_bytes);
        free.reduce(u64::saturating_add)
    }

    /// The size of the largest replica.
    pub fn size_bytes(&self, partition: &TopicPartition) -> u64 {
        let directories = self.log_dirs.values().flatten().flatten();
        let sizes = directories.filter_map(|it| it.replica_bytes.get(partition));
        sizes.copied().max().unwrap_or(0)
    }
}
