//! The state of a whole cluster, for the commands that judge it.
//!
//! A cluster in trouble does not answer everything. So each question has a time limit, and only the brokers and the
//! topics are required.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use futures::future::join_all;
use ottla_client::admin::{
    ClusterDescription, ConfigEntry, ConfigResource, DescribedBroker, LogDirDescription,
    QuorumDescription, QuorumMember,
};
use ottla_client::cluster::{ClusterView, PartitionMetadata, TopicMetadata};
use ottla_client::{Client, ClientConfig, ClientError, TopicPartition};
use ottla_protocol::CleanupPolicy;
use ottla_protocol::extensions::backlog_report::BacklogReport;
use ottla_protocol::extensions::delay_report::DelayReport;
use ottla_protocol::extensions::network_report::NetworkReport;
use ottla_protocol::extensions::placement::PlacementReport;
use ottla_protocol::extensions::recovery::RecoveryReport;
use ottla_protocol::extensions::store_report::{BACKUP, StoreReport};
use ottla_protocol::{ErrorCode, NodeId};
use tokio::time::timeout;

use crate::connect::{ConnectArgs, open_client};
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::layout::ClusterLayout;

/// A voter counts as missing when the leader has not heard from it for this long.
const VOTER_SILENCE_MAX_MS: i64 = 10_000;

/// Most fenced brokers are not running, so they get little time to respond.
const FENCED_WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub(crate) struct SurveyArgs {
    /// How long to wait for each response
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    pub(crate) timeout: Duration,

    #[command(flatten)]
    connect: ConnectArgs,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum Unanswered {
    /// The user lacks a right, or the broker the API. It says nothing about the cluster's health.
    Rejected(String),
    /// The broker is running, but has rejected the credentials, or the TLS handshake has failed.
    Unauthenticated(String),
    Failed(String),
}

impl Unanswered {
    pub(crate) fn reason(&self) -> &str {
        let (Self::Rejected(reason) | Self::Unauthenticated(reason) | Self::Failed(reason)) = self;
        reason
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ClusterSurvey {
    pub(crate) cluster: ClusterDescription,
    pub(crate) topics: Vec<Arc<TopicMetadata>>,
    /// Of the topics whose configs could be read.
    pub(crate) limits: BTreeMap<Arc<str>, TopicLimits>,
    pub(crate) quorum: Result<QuorumDescription, Unanswered>,
    /// Of the brokers that are not fenced.
    pub(crate) log_dirs: BTreeMap<NodeId, Result<Vec<LogDirDescription>, Unanswered>>,
    pub(crate) reassigning: BTreeSet<TopicPartition>,
    /// The moves and the groups that are behind, as each broker reports them.
    pub(crate) backlogs: Vec<BacklogReport>,
    pub(crate) placement: PlacementReport,
    /// The reports of the brokers that have an object store.
    pub(crate) stores: BTreeMap<NodeId, StoreReport>,
    /// The delays that the brokers have measured.
    pub(crate) delays: BTreeMap<NodeId, DelayReport>,
    /// Which connections between the brokers do not work.
    pub(crate) networks: BTreeMap<NodeId, NetworkReport>,
    /// What the brokers know about copies, lost records and recoveries.
    pub(crate) recoveries: BTreeMap<NodeId, RecoveryReport>,
}

/// What a topic's configs say about its replicas and its size.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct TopicLimits {
    pub(crate) min_in_sync: usize,
    /// Ottla needs a majority of the replicas; Apache Kafka needs one that is in sync.
    pub(crate) needs_majority: bool,
    pub(crate) retention_ms: Option<u64>,
    pub(crate) retention_bytes: Option<u64>,
    pub(crate) segment_bytes: u64,
    pub(crate) segment_ms: Option<u64>,
    pub(crate) is_compacted: bool,
    /// Whether the topic is tiered or backed up.
    pub(crate) is_in_store: bool,
}

impl SurveyArgs {
    pub(crate) async fn take(&self) -> Result<(Client, ClusterSurvey), CommandError> {
        let client = timeout(self.timeout, self.connect.client_of_quickest()).await;
        let client = client.map_err(|_| CommandError::Failed(self.silence()))??;
        let survey = self.take_from(&client).await?;
        // A broker that is cut off may have given some of the answers, and it knows less than one that has a controller.
        let knows_more = |it: &&DescribedBroker| {
            let network = survey.networks.get(&it.broker.id);
            !it.is_fenced && network.is_some_and(|it| it.has_controller)
        };
        // It may also have closed the connection before its own report, so those of the others count too.
        let lacks_leaders = survey.partitions().any(|(_, it)| it.leader.is_none());
        let mut networks = survey.networks.values();
        let is_cut_off =
            networks.any(|it| !it.has_controller || lacks_leaders && !it.broken.is_empty());
        if let Some(other) = survey
            .cluster
            .brokers
            .iter()
            .find(knows_more)
            .filter(|_| is_cut_off)
        {
            let config = ClientConfig {
                bootstrap: vec![other.broker.address.clone()],
                ..self.connect.settings()?
            };
            let client = open_client(config).await?;
            let survey = self.take_from(&client).await?;
            return Ok((client, survey));
        }
        Ok((client, survey))
    }

    pub(crate) async fn take_from(&self, client: &Client) -> Result<ClusterSurvey, CommandError> {
        let admin = client.admin();
        let required = |error: Unanswered| CommandError::Failed(error.reason().to_owned());
        let cluster = self.ask(admin.describe_cluster()).await.map_err(required)?;
        let topics = self.ask(admin.list_topics()).await.map_err(required)?;
        // Before anything that may wait: a broker answers the requests of a connection in order.
        let limits = self.limits(client, &topics).await;
        let serving = cluster.brokers.iter().filter(|it| !it.is_fenced);
        let log_dirs = join_all(serving.map(|it| async move {
            let node = it.broker.id;
            (node, self.ask(admin.describe_log_dirs(node)).await)
        }));
        let log_dirs: BTreeMap<_, _> = log_dirs.await.into_iter().collect();
        let responding = log_dirs.iter().filter(|(_, described)| described.is_ok());
        let stores = join_all(responding.clone().map(|(&node, _)| async move {
            Some((node, self.ask(admin.describe_store(node)).await.ok()??))
        }));
        let stores = stores.await.into_iter().flatten().collect();
        let delays = join_all(responding.clone().map(|(&node, _)| async move {
            Some((node, self.ask(admin.describe_delays(node)).await.ok()??))
        }));
        let delays = delays.await.into_iter().flatten().collect();
        let backlogs =
            join_all(responding.clone().map(|(&node, _)| async move {
                self.ask(admin.describe_backlog(node)).await.ok()?
            }));
        let backlogs = backlogs.await.into_iter().flatten().collect();
        // A fenced broker may be running, but cut off from the others.
        let fenced = cluster.brokers.iter().filter(|it| it.is_fenced);
        let asked = responding.clone().map(|(&node, _)| (node, self.timeout));
        let asked = asked.chain(fenced.map(|it| (it.broker.id, FENCED_WAIT_MAX)));
        let all = cluster
            .brokers
            .iter()
            .map(|it| (it.broker.id, it.broker.clone()));
        let mut view = ClusterView::clone(&client.view());
        view.brokers.extend(all);
        let with_fenced = &client.with_view(view);
        let networks = join_all(asked.map(|(node, wait)| async move {
            Some((
                node,
                timeout(wait, with_fenced.admin().describe_network(node))
                    .await
                    .ok()?
                    .ok()??,
            ))
        }));
        let networks = networks.await.into_iter().flatten().collect();
        let recoveries = join_all(responding.map(|(&node, _)| async move {
            Some((node, self.ask(admin.describe_recovery(node)).await.ok()??))
        }));
        let recoveries = recoveries.await.into_iter().flatten().collect();
        let (quorum, placement, reassigning) = tokio::join!(
            self.ask(admin.describe_quorum()),
            self.ask(admin.describe_placement()),
            self.ask(admin.list_reassignments())
        );
        let reassigning = reassigning.unwrap_or_default().into_iter();
        Ok(ClusterSurvey {
            cluster,
            topics,
            limits,
            quorum,
            log_dirs,
            stores,
            backlogs,
            delays,
            networks,
            recoveries,
            placement: placement.ok().flatten().unwrap_or_default(),
            reassigning: reassigning
                .map(|it| TopicPartition::new(it.topic, it.partition))
                .collect(),
        })
    }

    async fn limits(
        &self,
        client: &Client,
        topics: &[Arc<TopicMetadata>],
    ) -> BTreeMap<Arc<str>, TopicLimits> {
        let resource = |topic: &Arc<TopicMetadata>| ConfigResource::Topic(topic.name.to_string());
        let resources: Vec<ConfigResource> = topics.iter().map(resource).collect();
        let (mut names, mut limits) = (topics.iter(), BTreeMap::new());
        let visit = |_: &ConfigResource, entries: Result<Vec<ConfigEntry>, ClientError>| {
            if let (Some(topic), Ok(entries)) = (names.next(), entries) {
                limits.insert(topic.name.clone(), TopicLimits::new(&entries));
            }
        };
        let admin = client.admin();
        // What has come until then is used.
        let _ = timeout(self.timeout, admin.describe_each_configs(&resources, visit)).await;
        limits
    }

    pub(crate) async fn ask<T>(
        &self,
        question: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, Unanswered> {
        match timeout(self.timeout, question).await {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(error)) if is_rejection(&error) => Err(Unanswered::Rejected(error.to_string())),
            Ok(Err(error)) if error.is_authentication() => {
                Err(Unanswered::Unauthenticated(error.to_string()))
            }
            Ok(Err(error)) => Err(Unanswered::Failed(error.to_string())),
            Err(_) => Err(Unanswered::Failed(self.silence())),
        }
    }

    fn silence(&self) -> String {
        format!("no response within {} ms", self.timeout.as_millis())
    }
}

fn is_rejection(error: &ClientError) -> bool {
    error.is_unsupported() || error.code() == Some(ErrorCode::ClusterAuthorizationFailed)
}

impl TopicLimits {
    fn new(entries: &[ConfigEntry]) -> Self {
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
    pub(crate) fn needed_to_lead(&self, replicas: usize) -> usize {
        if self.needs_majority {
            replicas / 2 + 1
        } else {
            1
        }
    }

    /// Those that it needs for writes with `acks=all`.
    pub(crate) fn needed_to_write(&self, replicas: usize) -> usize {
        self.min_in_sync
            .min(replicas)
            .max(self.needed_to_lead(replicas))
    }
}

impl ClusterSurvey {
    pub(crate) fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &PartitionMetadata)> {
        self.topics.iter().flat_map(|topic| {
            let name = |number| TopicPartition::new(topic.name.clone(), number);
            (0..).map(name).zip(&topic.partitions)
        })
    }

    /// The limits of a partition's topic. With a witness that is up and not among `away`, one replica can lead.
    pub(crate) fn limits_with_witness(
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
    pub(crate) fn forced(&self) -> BTreeSet<TopicPartition> {
        let forced = self.recoveries.values().flat_map(|it| &it.forced);
        forced
            .map(|(topic, number)| TopicPartition::new(topic.as_str(), *number))
            .collect()
    }

    /// Without its configs, a topic is taken to need a majority.
    pub(crate) fn limits_of(&self, topic: &str) -> TopicLimits {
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
    pub(crate) fn down(&self) -> BTreeSet<NodeId> {
        let is_silent = |node| matches!(self.log_dirs.get(&node), Some(Err(Unanswered::Failed(_))));
        let brokers = self.cluster.brokers.iter();
        let down = brokers.filter(|it| it.is_fenced || is_silent(it.broker.id));
        down.map(|it| it.broker.id).collect()
    }

    /// The nodes that have responded, or that one of those hears.
    pub(crate) fn running(&self) -> BTreeSet<NodeId> {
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
    pub(crate) fn unreachable_from(
        &self,
        node: NodeId,
        away: &BTreeSet<NodeId>,
    ) -> BTreeSet<NodeId> {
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
    pub(crate) fn missing_voters(&self) -> BTreeSet<NodeId> {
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

    pub(crate) fn log_dirs_of(&self, node: NodeId) -> &[LogDirDescription] {
        match self.log_dirs.get(&node) {
            Some(Ok(directories)) => directories,
            _ => &[],
        }
    }

    /// For plans with brokers that have failed. It leaves out the moves in progress.
    pub(crate) fn layout(&self) -> ClusterLayout {
        let log_dirs = self
            .log_dirs
            .keys()
            .map(|it| (*it, self.log_dirs_of(*it).to_vec()));
        ClusterLayout {
            brokers: self.cluster.brokers.clone(),
            topics: self.topics.clone(),
            moves: Vec::new(),
            log_dirs: log_dirs.collect(),
            leaving: self.down(),
        }
    }

    /// The free space of a broker, if it reports that.
    pub(crate) fn free_bytes(&self, node: NodeId) -> Option<u64> {
        let free = self
            .log_dirs_of(node)
            .iter()
            .filter_map(|it| it.usable_bytes);
        free.reduce(u64::saturating_add)
    }

    /// The size of the largest replica.
    pub(crate) fn size_bytes(&self, partition: &TopicPartition) -> u64 {
        let directories = self.log_dirs.values().flatten().flatten();
        let sizes = directories.filter_map(|it| it.replica_bytes.get(partition));
        sizes.copied().max().unwrap_or(0)
    }
}

#[cfg(test)]
pub(crate) mod testing {
    use ottla_client::Address;
    use ottla_client::cluster::BrokerNode;
    use ottla_protocol::{LeaderEpoch, Offset, TopicId};

    use super::*;

    pub(crate) const GIB: u64 = 1 << 30;

    pub(crate) fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    /// Three sound brokers that vote, each with 50 of 100 GiB free. Topic `t` has partitions of 1 GiB with these
    /// replicas.
    pub(crate) fn three_brokers(replicas: &[&[i32]]) -> ClusterSurvey {
        let all = nodes(&[1, 2, 3]);
        let broker = |&id: &NodeId| DescribedBroker {
            broker: BrokerNode {
                id,
                address: Address::new("host", 9092),
                rack: None,
            },
            is_fenced: false,
        };
        let voter = |&node: &NodeId| QuorumMember {
            node,
            directory: Default::default(),
            log_end_offset: Offset(9),
            last_fetch_ms: 60_000,
            last_caught_up_ms: 60_000,
        };
        let partition = |ids: &&[i32]| PartitionMetadata {
            leader: Some(NodeId(ids[0])),
            leader_epoch: LeaderEpoch(1),
            replicas: nodes(ids),
            in_sync: nodes(ids),
            offline: Vec::new(),
        };
        let directory = |&node: &NodeId| {
            let hosted = (0..).zip(replicas).filter(|(_, ids)| ids.contains(&node.0));
            let directory = LogDirDescription {
                path: "/data".to_owned(),
                total_bytes: Some(100 * GIB),
                usable_bytes: Some(50 * GIB),
                replica_bytes: hosted
                    .map(|(number, _)| (TopicPartition::new("t", number), GIB))
                    .collect(),
                ..LogDirDescription::default()
            };
            (node, Ok(vec![directory]))
        };
        let limits = TopicLimits {
            min_in_sync: 1,
            needs_majority: true,
            ..TopicLimits::default()
        };
        ClusterSurvey {
            placement: PlacementReport::default(),
            stores: BTreeMap::new(),
            backlogs: Vec::new(),
            delays: BTreeMap::new(),
            networks: BTreeMap::new(),
            recoveries: BTreeMap::new(),
            cluster: ClusterDescription {
                cluster_id: "c".to_owned(),
                controller: Some(NodeId(1)),
                brokers: all.iter().map(broker).collect(),
            },
            topics: vec![Arc::new(TopicMetadata {
                name: "t".into(),
                id: TopicId(Default::default()),
                is_internal: false,
                partitions: replicas.iter().map(partition).collect(),
            })],
            limits: BTreeMap::from([("t".into(), limits)]),
            quorum: Ok(QuorumDescription {
                leader: NodeId(1),
                leader_epoch: LeaderEpoch(1),
                high_watermark: Offset(9),
                voters: all.iter().map(voter).collect(),
                observers: Vec::new(),
            }),
            log_dirs: all.iter().map(directory).collect(),
            reassigning: BTreeSet::new(),
        }
    }

    impl ClusterSurvey {
        pub(crate) fn partition_mut(&mut self, number: usize) -> &mut PartitionMetadata {
            &mut Arc::make_mut(&mut self.topics[0]).partitions[number]
        }

        pub(crate) fn limits_mut(&mut self) -> &mut TopicLimits {
            self.limits.get_mut("t").unwrap()
        }

        pub(crate) fn log_dir_mut(&mut self, node: i32) -> &mut LogDirDescription {
            &mut self
                .log_dirs
                .get_mut(&NodeId(node))
                .unwrap()
                .as_mut()
                .unwrap()[0]
        }
    }
}
