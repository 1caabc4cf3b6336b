//! How the rest of the node changes the metadata. A call returns when the change is committed and
//! this node's image shows it, whichever broker decided.

use std::future::Future;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use bytes::Bytes;
use ottla_metadata::acl::AclEntry;
use ottla_metadata::machine::{MetadataInput, MetadataReply, MetadataStateMachine};
use ottla_metadata::operations::{
    AllocateProducerIds, AlterClientQuotas, AlterConfigs, AlterReassignments, AlterRegistry,
    AlterScramUsers, AlterStore, BootstrapCluster, CompleteReassignment, CreateAcls,
    CreateClusterSecret, CreateDelegationToken, CreatePartitions, CreatePartitionsOutcome,
    CreateTopicOutcome, CreateTopics, DeleteAcls, DeleteExpiredTokens, DeleteTopicOutcome,
    DeleteTopics, DescribeObjectUse, ExpireDelegationToken, FenceBroker, MetadataError,
    MutationGrant, ObjectUse, ProducerIdBlock, QuotaOutcome, RegisterBroker, RegistryOutcome,
    ReplaceLogDirectory, ReportLostReplicas, ScramUserOutcome, SetRaftVoter, SetWitnesses,
    TakeMutations, UnregisterBroker, UpdateFeatures,
};
use ottla_metadata::registry::RegistryError;
use ottla_protocol::{BrokerEpoch, ErrorCode, NodeId};
use ottla_replication::Partition;
use ottla_replication::cluster::Cluster;
use ottla_replication::transport::{PeerConnectionError, PeerError, PeerRequestKind};
use tokio::time::{Instant, timeout};

use super::METADATA_GROUP_ID;
use super::controller_service::{ControllerRequest, ControllerResponse, encode_request};
use super::quorum::{QuorumState, QuorumTracker};
use crate::limits::{LEADER_POLL_INTERVAL, METADATA_CATCH_UP_TIMEOUT, METADATA_LEADER_TIMEOUT};
use crate::metadata_cache::MetadataCache;
use crate::shard::{ShardHandle, ShardUnavailable};

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::metadata_runner::handle";

/// Changes the metadata. Cheap to clone.
#[derive(Clone)]
pub struct MetadataHandle {
    pub(super) node_id: NodeId,
    pub(super) route: Arc<ControllerRoute>,
    /// Epoch of this broker's registration; −1 before the first.
    pub(super) broker_epoch: Arc<AtomicI64>,
    /// Until when a change is tried again if no controller decides on it.
    pub(super) deadline: Option<Instant>,
}

/// How to reach the leader of the metadata partition.
pub struct ControllerRoute {
    pub partition: Partition,
    /// The state machine on this broker.
    pub shard: ShardHandle<MetadataStateMachine>,
    pub peers: Arc<Cluster>,
    pub metadata_cache: Arc<MetadataCache>,
    /// Who replicates the metadata, if this broker leads it.
    pub quorum: Arc<QuorumTracker>,
}

/// Where the leader of the metadata partition is.
enum LeaderLocation {
    /// This broker: it has not processed the request yet.
    Local,
    /// Another broker, with its response.
    Remote(Bytes),
}

/// The error code is for the client: nobody could decide, and it has to retry.
pub type MetadataResult<T> = Result<T, ErrorCode>;

/// There is no controller: clients retry, perhaps on another broker.
const UNAVAILABLE: ErrorCode = ErrorCode::NotController;

impl MetadataHandle {
    pub fn new(node_id: NodeId, route: ControllerRoute) -> Self {
        MetadataHandle {
            node_id,
            route: Arc::new(route),
            broker_epoch: Arc::new(AtomicI64::new(-1)),
            deadline: None,
        }
    }

    /// Bootstraps a new cluster. Does not wait for the image.
    pub fn bootstrap_cluster(
        &self,
        found: BootstrapCluster,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(
            MetadataInput::BootstrapCluster(found),
            |reply| match reply {
                MetadataReply::BootstrapCluster(result) => Some(result),
                _ => None,
            },
        )
    }

    /// Registers this broker. Later requests carry the epoch of that registration.
    pub async fn register(
        &self,
        broker: RegisterBroker,
    ) -> MetadataResult<Result<BrokerEpoch, MetadataError>> {
        let registered = self.ask(MetadataInput::RegisterBroker(broker), |reply| match reply {
            MetadataReply::RegisterBroker(result) => Some(result),
            _ => None,
        });
        let result = registered.await?;
        if let Ok(epoch) = result {
            self.broker_epoch.store(epoch.0, Ordering::Release);
        }
        Ok(result)
    }

    pub fn create_topics(
        &self,
        topics: CreateTopics,
    ) -> impl Future<Output = MetadataResult<Vec<CreateTopicOutcome>>> + use<> {
        self.ask(MetadataInput::CreateTopics(topics), |reply| match reply {
            MetadataReply::CreateTopics(outcomes) => Some(outcomes),
            _ => None,
        })
    }

    pub fn delete_topics(
        &self,
        topics: DeleteTopics,
    ) -> impl Future<Output = MetadataResult<Vec<DeleteTopicOutcome>>> + use<> {
        self.ask(MetadataInput::DeleteTopics(topics), |reply| match reply {
            MetadataReply::DeleteTopics(outcomes) => Some(outcomes),
            _ => None,
        })
    }

    /// Adds partitions to topics.
    pub fn create_partitions(
        &self,
        topics: CreatePartitions,
    ) -> impl Future<Output = MetadataResult<Vec<CreatePartitionsOutcome>>> + use<> {
        self.ask(
            MetadataInput::CreatePartitions(topics),
            |reply| match reply {
                MetadataReply::CreatePartitions(outcomes) => Some(outcomes),
                _ => None,
            },
        )
    }

    pub fn alter_configs(
        &self,
        configs: AlterConfigs,
    ) -> impl Future<Output = MetadataResult<Vec<Result<(), MetadataError>>>> + use<> {
        self.ask(MetadataInput::AlterConfigs(configs), |reply| match reply {
            MetadataReply::AlterConfigs(outcomes) => Some(outcomes),
            _ => None,
        })
    }

    /// Sets which brokers are to host replicas.
    pub fn alter_reassignments(
        &self,
        replicas: AlterReassignments,
    ) -> impl Future<Output = MetadataResult<Vec<Result<(), MetadataError>>>> + use<> {
        self.ask(
            MetadataInput::AlterReassignments(replicas),
            |reply| match reply {
                MetadataReply::AlterReassignments(outcomes) => Some(outcomes),
                _ => None,
            },
        )
    }

    /// Reports reassignments as completed.
    pub fn complete_reassignment(
        &self,
        settle: CompleteReassignment,
    ) -> impl Future<Output = MetadataResult<()>> + use<> {
        self.ask(
            MetadataInput::CompleteReassignment(settle),
            |reply| match reply {
                MetadataReply::CompleteReassignment => Some(()),
                _ => None,
            },
        )
    }

    /// Has replicas of a broker start empty in the log directory that it has now.
    pub fn replace_log_directory(
        &self,
        renew: ReplaceLogDirectory,
    ) -> impl Future<Output = MetadataResult<Result<usize, MetadataError>>> + use<> {
        self.ask(
            MetadataInput::ReplaceLogDirectory(renew),
            |reply| match reply {
                MetadataReply::ReplaceLogDirectory(result) => Some(result),
                _ => None,
            },
        )
    }

    pub fn report_lost_replicas(
        &self,
        lost: ReportLostReplicas,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(
            MetadataInput::ReportLostReplicas(lost),
            |reply| match reply {
                MetadataReply::ReportLostReplicas(result) => Some(result),
                _ => None,
            },
        )
    }

    pub fn set_witnesses(
        &self,
        witnesses: SetWitnesses,
    ) -> impl Future<Output = MetadataResult<()>> + use<> {
        self.ask(MetadataInput::SetWitnesses(witnesses), |reply| {
            (reply == MetadataReply::SetWitnesses).then_some(())
        })
    }

    /// Allocates a block of producer ids.
    pub async fn allocate_producer_ids(&self) -> MetadataResult<Range<i64>> {
        let broker_epoch = BrokerEpoch(self.broker_epoch.load(Ordering::Acquire));
        let ask = AllocateProducerIds {
            broker: self.node_id,
            broker_epoch,
        };
        let allocated = self.ask(
            MetadataInput::AllocateProducerIds(ask),
            |reply| match reply {
                MetadataReply::AllocateProducerIds(result) => Some(result),
                _ => None,
            },
        );
        match allocated.await? {
            Ok(ProducerIdBlock { first, count }) => Ok(first..first.saturating_add(count)),
            Err(rejected) => {
                tracing::error!(
                    target: LOGGER, refused = %rejected,
                    "The controller rejected a request for a block of producer IDs, so new idempotent and \
                     transactional producers cannot start on this broker; restart the broker if this \
                     recurs"
                );
                Err(rejected.code)
            }
        }
    }

    /// Fences a broker or unfences it.
    pub fn set_fenced(
        &self,
        fence: FenceBroker,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(MetadataInput::FenceBroker(fence), |reply| match reply {
            MetadataReply::FenceBroker(result) => Some(result),
            _ => None,
        })
    }

    pub fn unregister(
        &self,
        broker: UnregisterBroker,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(
            MetadataInput::UnregisterBroker(broker),
            |reply| match reply {
                MetadataReply::UnregisterBroker(result) => Some(result),
                _ => None,
            },
        )
    }

    /// Changes the levels of features.
    pub fn update_features(
        &self,
        update: UpdateFeatures,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(MetadataInput::UpdateFeatures(update), |reply| match reply {
            MetadataReply::UpdateFeatures(result) => Some(result),
            _ => None,
        })
    }

    /// Sets whether a broker is to be a voter of the metadata quorum.
    pub fn set_raft_voter(
        &self,
        choice: SetRaftVoter,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(MetadataInput::SetRaftVoter(choice), |reply| match reply {
            MetadataReply::SetRaftVoter(result) => Some(result),
            _ => None,
        })
    }

    /// Gives the cluster its secret, unless it has one.
    pub fn create_cluster_secret(
        &self,
        create: CreateClusterSecret,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(
            MetadataInput::CreateClusterSecret(create),
            |reply| match reply {
                MetadataReply::CreateClusterSecret(result) => Some(result),
                _ => None,
            },
        )
    }

    /// Sets and deletes passwords of users.
    pub fn alter_scram_users(
        &self,
        users: AlterScramUsers,
    ) -> impl Future<Output = MetadataResult<Vec<ScramUserOutcome>>> + use<> {
        self.ask(MetadataInput::AlterScramUsers(users), |reply| match reply {
            MetadataReply::AlterScramUsers(outcomes) => Some(outcomes),
            _ => None,
        })
    }

    pub fn create_delegation_token(
        &self,
        create: CreateDelegationToken,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(
            MetadataInput::CreateDelegationToken(create),
            |reply| match reply {
                MetadataReply::CreateDelegationToken(result) => Some(result),
                _ => None,
            },
        )
    }

    /// Returns when the token expires, or `None` if it was deleted.
    pub fn expire_delegation_token(
        &self,
        expire: ExpireDelegationToken,
    ) -> impl Future<Output = MetadataResult<Result<Option<i64>, MetadataError>>> + use<> {
        self.ask(
            MetadataInput::ExpireDelegationToken(expire),
            |reply| match reply {
                MetadataReply::ExpireDelegationToken(result) => Some(result),
                _ => None,
            },
        )
    }

    pub fn delete_expired_tokens(
        &self,
        delete: DeleteExpiredTokens,
    ) -> impl Future<Output = MetadataResult<()>> + use<> {
        self.ask(
            MetadataInput::DeleteExpiredTokens(delete),
            |reply| match reply {
                MetadataReply::DeleteExpiredTokens => Some(()),
                _ => None,
            },
        )
    }

    /// Creates ACLs; returns the outcome of each.
    pub fn create_acls(
        &self,
        create: CreateAcls,
    ) -> impl Future<Output = MetadataResult<Vec<Result<(), MetadataError>>>> + use<> {
        self.ask(MetadataInput::CreateAcls(create), |reply| match reply {
            MetadataReply::CreateAcls(outcomes) => Some(outcomes),
            _ => None,
        })
    }

    /// Deletes ACLs; returns those that fitted each filter.
    pub fn delete_acls(
        &self,
        delete: DeleteAcls,
    ) -> impl Future<Output = MetadataResult<Result<Vec<Vec<AclEntry>>, MetadataError>>> + use<>
    {
        self.ask(MetadataInput::DeleteAcls(delete), |reply| match reply {
            MetadataReply::DeleteAcls(deleted) => Some(deleted),
            _ => None,
        })
    }

    /// Sets and removes quotas; returns the outcome for each entity.
    pub fn alter_client_quotas(
        &self,
        alter: AlterClientQuotas,
    ) -> impl Future<Output = MetadataResult<Vec<QuotaOutcome>>> + use<> {
        self.ask(
            MetadataInput::AlterClientQuotas(alter),
            |reply| match reply {
                MetadataReply::AlterClientQuotas(outcomes) => Some(outcomes),
                _ => None,
            },
        )
    }

    /// Asks whether a client's quota allows it to create or delete partitions.
    pub fn take_mutations(
        &self,
        take: TakeMutations,
    ) -> impl Future<Output = MetadataResult<MutationGrant>> + use<> {
        self.ask(MetadataInput::TakeMutations(take), |reply| match reply {
            MetadataReply::TakeMutations(grant) => Some(grant),
            _ => None,
        })
    }

    pub fn alter_registry(
        &self,
        alter: AlterRegistry,
    ) -> impl Future<Output = MetadataResult<Result<RegistryOutcome, RegistryError>>> + use<> {
        self.ask(MetadataInput::AlterRegistry(alter), |reply| match reply {
            MetadataReply::AlterRegistry(outcome) => Some(outcome),
            _ => None,
        })
    }

    pub fn alter_store(
        &self,
        alter: AlterStore,
    ) -> impl Future<Output = MetadataResult<Result<(), MetadataError>>> + use<> {
        self.ask(MetadataInput::AlterStore(alter), |reply| match reply {
            MetadataReply::AlterStore(result) => Some(result),
            _ => None,
        })
    }

    pub fn describe_object_use(
        &self,
        request: DescribeObjectUse,
    ) -> impl Future<Output = MetadataResult<ObjectUse>> + use<> {
        self.ask(
            MetadataInput::DescribeObjectUse(request),
            |reply| match reply {
                MetadataReply::DescribeObjectUse(answer) => Some(answer),
                _ => None,
            },
        )
    }

    /// The epoch of this process's registration.
    pub fn broker_epoch(&self) -> BrokerEpoch {
        BrokerEpoch(self.broker_epoch.load(Ordering::Acquire))
    }

    pub fn is_controller(&self) -> bool {
        self.route.partition.can_serve_as_leader()
    }

    /// The voters of the metadata quorum, as far as this broker knows.
    pub fn voters(&self) -> Arc<[NodeId]> {
        self.route.partition.voters()
    }

    /// Describes the metadata quorum, as its leader sees it.
    pub fn describe_quorum(&self) -> impl Future<Output = MetadataResult<QuorumState>> + use<> {
        let route = Arc::clone(&self.route);
        async move {
            let view = match route.ask_leader(&ControllerRequest::DescribeQuorum).await {
                Ok(LeaderLocation::Local) => route.quorum.state(),
                Ok(LeaderLocation::Remote(answer)) => serde_json::from_slice(&answer).ok(),
                Err(ShardUnavailable) => None,
            };
            view.ok_or(ErrorCode::NotLeaderOrFollower)
        }
    }

    /// If this broker leads, the request is queued now and the future only waits.
    pub(super) fn ask<T>(
        &self,
        input: MetadataInput,
        of: fn(MetadataReply) -> Option<T>,
    ) -> impl Future<Output = MetadataResult<T>> + use<T> {
        let (route, deadline) = (Arc::clone(&self.route), self.deadline);
        let here = route
            .partition
            .is_leader()
            .then(|| route.shard.submit(input.clone()));
        async move {
            let reply = match here {
                Some(answer) => answer.await.ok(),
                None if deadline.is_none() => route.change(&input).await.ok(),
                None => None,
            };
            let reply = match reply {
                Some(reply) => reply,
                None => {
                    route
                        .change_until(input, deadline.ok_or(UNAVAILABLE)?)
                        .await?
                }
            };
            Ok(of(reply).expect("an input is answered by the reply of its name"))
        }
    }
}

impl ControllerRoute {
    /// Has the leader of the metadata partition decide.
    pub(super) async fn change(
        &self,
        input: &MetadataInput,
    ) -> Result<MetadataReply, ShardUnavailable> {
        let request = ControllerRequest::Change(input.clone());
        match self.ask_leader(&request).await? {
            LeaderLocation::Local => self.shard.submit(input.clone()).await,
            LeaderLocation::Remote(answer) => self.await_image(&answer).await,
        }
    }

    /// Sends the request to the leader of the metadata partition, waiting for one if there is none.
    async fn ask_leader(
        &self,
        request: &ControllerRequest,
    ) -> Result<LeaderLocation, ShardUnavailable> {
        let deadline = Instant::now() + self.peers.delays().at_least(METADATA_LEADER_TIMEOUT);
        let mut leader_changes = self.peers.leaders().watch();
        loop {
            leader_changes.mark_unchanged();
            if self.partition.is_leader() {
                return Ok(LeaderLocation::Local);
            }
            for node in self.leader_candidates() {
                let asked = self.peers.request(
                    node,
                    PeerRequestKind::Metadata,
                    METADATA_GROUP_ID,
                    encode_request(request),
                );
                match asked.await {
                    Ok(answer) => return Ok(LeaderLocation::Remote(answer)),
                    // It was not committed: another broker may be asked.
                    Err(PeerConnectionError::Rejected(PeerError::Unavailable)) => {}
                    Err(_) => return Err(ShardUnavailable),
                }
            }
            let moved = timeout(LEADER_POLL_INTERVAL, leader_changes.changed());
            if Instant::now() >= deadline {
                return Err(ShardUnavailable);
            }
            // Either is a reason to check again.
            let _ = moved.await;
        }
    }

    /// The leader, if it is known; otherwise all connected brokers: a broker that has just joined
    /// gets no leadership announcements, because the others do not know it yet.
    fn leader_candidates(&self) -> Vec<NodeId> {
        match self.peers.leader(METADATA_GROUP_ID) {
            Some(leader) => vec![leader.node],
            None => self.peers.connected_peers(),
        }
    }

    /// The reply, once this broker's image shows its effect.
    async fn await_image(&self, answer: &[u8]) -> Result<MetadataReply, ShardUnavailable> {
        let told = decode_response(answer)?;
        // A broker asks this before it registers, and gets no metadata until it has.
        if matches!(told.reply, MetadataReply::BootstrapCluster(_)) {
            return Ok(told.reply);
        }
        let mut published = self.metadata_cache.subscribe();
        let caught_up = published.wait_for(|end| *end >= told.end_offset);
        // The change is committed all the same; the image will show it later.
        let wait_max = self.peers.delays().at_least(METADATA_CATCH_UP_TIMEOUT);
        let _ = timeout(wait_max, caught_up).await;
        Ok(told.reply)
    }
}

/// This is not async, so that the large decoder is not compiled again in each crate that sends a request.
fn decode_response(json: &[u8]) -> Result<ControllerResponse, ShardUnavailable> {
    serde_json::from_slice(json).map_err(|_| ShardUnavailable)
}
