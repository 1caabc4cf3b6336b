//! The context of request handlers: the broker's components and the request's metadata.
//!
//! Handlers own no state: whatever outlives a request is in one of these components.

use std::sync::Arc;

use ottla_config::Config;
use ottla_metadata::image::MetadataImage;
use ottla_network::metrics::Metrics;
use ottla_network::server::ClientPeer;
use ottla_platform::clock::Clock;
use ottla_platform::seed::Random;
use ottla_protocol::NodeId;
use ottla_protocol::extensions::memory_report::MemoryShortage;
use ottla_protocol::request::RequestHeader;
use ottla_protocol::types::uuid_from_random_bytes;
use ottla_replication::cluster::Cluster;
use ottla_storage::LogDirSet;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::audit::{AuditLog, Rejection};
use crate::authorizer::{AclResource, Authorizer, Operation};
use crate::client_quotas::{ClientQuotas, QuotaClient};
use crate::dynamic_config::DynamicConfig;
use crate::fetch_session::FetchSessions;
use crate::groups::TopologyDescriptions;
use crate::groups::{GroupShards, LagMeter, PatternResolver};
use crate::growth::GrowthBoard;
use crate::jobs::{JobBoard, reserved_verdict};
use crate::links::LinkStatuses;
use crate::loggers::Loggers;
use crate::metadata_cache::MetadataCache;
use crate::metadata_runner::MetadataHandle;
use crate::partitions::{CopyMeter, LogMover, ReplicaManager};
use crate::producer_ids::ProducerIds;
use crate::purgatory::Purgatory;
use crate::recovery::Recovery;
use crate::schemas::SchemaService;
use crate::share::{ShareManager, ShareShards};
use crate::stored_users::ClusterUsers;
use crate::telemetry::ClientTelemetry;
use crate::tenants::TenantUsage;
use crate::tiering::TieredStorage;
use crate::transactions::{ProducerConnections, TransactionShards, TransactionVerifier};

/// The components of a running broker. Those that serve one subject are in a struct for that subject.
pub struct BrokerContext {
    pub node_id: NodeId,
    pub config: Arc<Config>,
    /// The dynamic broker configuration and the defaults for topics.
    pub dynamic_config: Arc<DynamicConfig>,
    pub metrics: Arc<Metrics>,
    /// The levels of the broker's own logging.
    pub loggers: Loggers,
    /// Wall clock.
    pub clock: Arc<dyn Clock>,
    /// Random numbers for ids. The lock is held for a single draw.
    pub random: Mutex<Random>,

    /// The cluster metadata.
    pub metadata_cache: Arc<MetadataCache>,
    /// Sends changes of the metadata to the controller.
    pub metadata: MetadataHandle,
    /// The schemas in the metadata that were parsed.
    pub schemas: SchemaService,
    /// The producer IDs that this broker hands out.
    pub producer_ids: ProducerIds,
    /// The other brokers, and the leaders of all partitions.
    pub peers: Arc<Cluster>,
    /// The replicas that this broker hosts.
    pub partitions: Arc<ReplicaManager>,

    pub security: SecurityComponents,
    pub clients: ClientComponents,
    pub storage: StorageComponents,
    pub fetches: FetchComponents,
    pub groups: GroupComponents,
    pub share: ShareComponents,
    pub transactions: TransactionComponents,
    pub statuses: Statuses,
}

/// Who the users are, what they may do, and the log of what they have done.
pub struct SecurityComponents {
    /// The users in the cluster metadata.
    pub stored_users: Arc<ClusterUsers>,
    pub authorizer: Authorizer,
    pub audit: AuditLog,
}

/// What the broker measures of its clients, and what they report.
pub struct ClientComponents {
    /// What clients use of their quotas.
    pub quotas: ClientQuotas,
    /// What tenants use of their limits.
    pub tenants: TenantUsage,
    /// The metrics that clients push.
    pub telemetry: ClientTelemetry,
    /// The metadata of all topics of a large cluster.
    pub all_metadata: crate::shared_responses::SharedResponses<MetadataView>,
}

/// What a client gets to see in a Metadata response.
#[derive(PartialEq)]
pub struct MetadataView {
    pub version: i16,
    pub listener: Arc<str>,
    pub controller: i32,
    pub topics: Vec<ListedTopic>,
    /// Set if the response is only for this connection.
    pub connection: Option<u64>,
}

/// A topic in a Metadata response.
#[derive(PartialEq)]
pub enum ListedTopic {
    Existing(Arc<ottla_metadata::image::TopicImage>),
    Failed {
        error: ottla_protocol::ErrorCode,
        name: Option<String>,
        id: ottla_protocol::TopicId,
    },
}

/// The places in which the broker keeps logs, and what moves or recovers them.
pub struct StorageComponents {
    pub directories: LogDirSet,
    /// Moves logs between the directories.
    pub log_mover: Arc<LogMover>,
    /// The witnesses that this broker hosts.
    pub witnesses: Arc<ReplicaManager>,
    /// `None` without an object store.
    pub tiering: Option<Arc<TieredStorage>>,
    pub recovery: Arc<Recovery>,
}

/// The state that fetches share.
pub struct FetchComponents {
    /// Incremental fetch sessions. The lock is held for a single lookup.
    pub sessions: FetchSessions,
    /// Fetches that are waiting for records.
    pub purgatory: Purgatory,
    pub lookups: crate::key_lookup::KeyLookups,
    /// For the features that read records inside the broker.
    pub readers: ottla_protocol::records::RecordReaders,
}

/// The members and offsets of groups.
pub struct GroupComponents {
    /// The group coordinators on this broker.
    pub coordinators: Arc<GroupShards>,
    /// The lag of their consumer groups.
    pub lag_meter: Arc<LagMeter>,
    /// Matches their regular expressions.
    pub pattern_resolver: Arc<PatternResolver>,
    /// How the members of streams groups describe their topologies.
    pub topology_descriptions: TopologyDescriptions,
}

/// The delivery of records to share groups.
pub struct ShareComponents {
    /// The share coordinators on this broker.
    pub coordinators: Arc<ShareShards>,
    /// The sessions and locks of share groups.
    pub manager: ShareManager,
}

/// Transactions and their producers.
pub struct TransactionComponents {
    /// The transaction coordinators on this broker.
    pub coordinators: Arc<TransactionShards>,
    /// The connections of transactional producers.
    pub producer_connections: ProducerConnections,
    /// Verifies that a transaction may write to a partition led here (KIP-890).
    pub verifier: TransactionVerifier,
}

/// What services and background tasks publish for the request handlers and the metrics. None of it is stored.
#[derive(Default)]
pub struct Statuses {
    /// The cluster's time, and the status of the jobs on this broker.
    pub jobs: JobBoard,
    /// The status of the links on this broker.
    pub links: LinkStatuses,
    /// The status of the topics that grow.
    pub growth: GrowthBoard,
    /// The progress of the moves of the partitions that this broker leads.
    pub copies: CopyMeter,
    /// The parts of the memory budget that are short.
    pub memory: Mutex<Vec<MemoryShortage>>,
    /// The previews that the console of this broker has shown.
    pub previews: Arc<crate::previews::OpenPreviews>,
}

impl BrokerContext {
    /// Whether heartbeats of a broker arrive; this broker itself is always alive.
    pub fn is_alive(&self, node: NodeId) -> bool {
        node == self.node_id || self.peers.is_alive(node)
    }

    /// Whether this broker was unregistered from the cluster. It gets no metadata any more, so its responses
    /// would become stale; clients switch to other brokers when it closes their connections.
    pub fn was_unregistered(&self) -> bool {
        let image = self.metadata_cache.current();
        image.broker(self.node_id).is_none() && image.was_ever_registered(self.node_id)
    }

    /// Whether a list has this for the client. What it lacks is only audited while ACLs are tried out.
    pub(crate) fn shows(
        &self,
        peer: &ClientPeer,
        api: &str,
        operation: Operation,
        resource: AclResource<'_>,
    ) -> bool {
        if self.security.authorizer.allows(peer, operation, resource) {
            return true;
        }
        let is_trial = self.security.authorizer.is_trial();
        if is_trial {
            let rejection = Rejection {
                api,
                operation,
                resource,
                is_trial,
            };
            self.security.audit.rejected(peer, &rejection);
        }
        is_trial
    }

    /// A new random UUID.
    pub fn random_uuid(&self) -> Uuid {
        uuid_from_random_bytes(self.random.lock().bytes16())
    }
}

/// What a handler gets besides the request itself.
#[derive(Clone, Copy)]
pub struct RequestContext<'a> {
    pub broker: &'a Arc<BrokerContext>,
    pub peer: &'a Arc<ClientPeer>,
    /// The API key and version, the correlation id and the client id.
    pub header: &'a RequestHeader,
}

impl RequestContext<'_> {
    /// The version of the request and of its response.
    pub fn version(&self) -> i16 {
        self.header.version
    }

    /// How many bytes of records a response may have, by the broker's setting, the client's quota and its tenant's rate.
    pub fn fetch_bytes_max(&self) -> usize {
        let broker = self.broker;
        let by_quota = broker
            .clients
            .quotas
            .fetch_bytes_max(QuotaClient::new(self.peer, self.header));
        let limits = by_quota
            .into_iter()
            .chain(broker.tenant_fetch_bytes_max(self.peer));
        limits.fold(broker.config.fetch.response_bytes_max, usize::min)
    }

    /// The current cluster metadata.
    pub fn metadata_image(&self) -> Arc<MetadataImage> {
        self.broker.metadata_cache.current()
    }

    /// Whether the client may perform the operation on the resource. A rejection is audited.
    pub fn is_authorized(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        reserved_verdict(self, operation, resource)
            .unwrap_or_else(|| self.is_authorized_by_any(&[(operation, resource)]))
    }

    /// Whether the client may do one of these, any of which is enough. A rejection is audited, with the last one.
    pub fn is_authorized_by_any(&self, asked: &[(Operation, AclResource<'_>)]) -> bool {
        let mut allowed = asked
            .iter()
            .map(|(operation, resource)| self.has_right(*operation, *resource));
        allowed.any(|allowed| allowed) || self.reject(asked)
    }

    /// Whether the client may do something that it has not asked for: for lists and details, which only become shorter.
    pub fn may(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        let api = self.header.api.name;
        self.broker.shows(self.peer, api, operation, resource)
    }

    /// What the ACLs say, also while they are only tried out. For questions whose answer is not the last word.
    pub fn has_right(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        self.broker
            .security
            .authorizer
            .allows(self.peer, operation, resource)
    }

    /// Returns whether it is done nevertheless.
    fn reject(&self, asked: &[(Operation, AclResource<'_>)]) -> bool {
        let is_trial = self.broker.security.authorizer.is_trial();
        if let Some((operation, resource)) = asked.last() {
            let rejection = Rejection {
                api: self.header.api.name,
                operation: *operation,
                resource: *resource,
                is_trial,
            };
            self.broker.security.audit.rejected(self.peer, &rejection);
        }
        is_trial
    }

    /// All operations that the client may perform on a resource, as a bit field.
    pub fn allowed_operations(&self, resource: AclResource<'_>) -> i32 {
        self.broker
            .security
            .authorizer
            .allowed_operations(self.peer, resource)
    }
}
