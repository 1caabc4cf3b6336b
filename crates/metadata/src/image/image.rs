//! The image and its queries. Only `apply` changes it.
//!
//! Invariants: names and topics map one to one; every topic with '.' or '_' in its name is indexed
//! under its collision form; `partition_count` is the sum over all topics; `next_group_id` is above
//! every group id that any partition ever had.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use ottla_protocol::extensions::links::LINK_RESOURCE;
use ottla_protocol::extensions::tenants::TENANT_RESOURCE;
use ottla_protocol::types::{NodeId, TopicId};
use serde::{Deserialize, Serialize};

use uuid::Uuid;

use super::{
    BrokerRegistration, DelegationToken, PartitionRegistration, ScramCredential, ScramCredentials,
    TopicImage,
};
use crate::acl::AclEntry;
use crate::quota::QuotaTable;
use crate::record::{
    ClusterSecret, RECORD_LEVEL, RECORD_LEVEL_MIN, RecoveryRecord, SnapshotSummary,
    StoreOwnershipRecord, StoreState,
};
use crate::registry::RegistryState;
use crate::tenant::Tenants;
use crate::topic_name::collision_form;

/// The ACLs by their ids.
pub type AclsById = OrdMap<Uuid, Arc<AclEntry>>;

/// The configurations of one resource, unparsed, by key.
pub type Configs = BTreeMap<String, String>;

/// The Raft group of the metadata partition; other partitions get higher ids.
const METADATA_GROUP_ID: u64 = 0;

/// The number of deleted tiered topics that are remembered. The objects of a topic that is forgotten stay in the
/// object store.
pub(super) const DELETED_TOPICS_MAX: usize = 1 << 14;

/// The cluster state at one offset of the metadata log. Clones share their data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetadataImage {
    pub(super) cluster_id: Option<Arc<str>>,
    pub(super) features: OrdMap<Arc<str>, i16>,
    pub(super) brokers: OrdMap<NodeId, Arc<BrokerRegistration>>,
    /// Brokers that were registered once and have been unregistered.
    pub(super) unregistered_brokers: OrdSet<NodeId>,
    pub(super) topics: OrdMap<TopicId, Arc<TopicImage>>,
    pub(super) names: OrdMap<Arc<str>, TopicId>,
    /// (collision form, name) of every topic that has such a form.
    pub(super) collisions: OrdSet<(String, Arc<str>)>,
    pub(super) configs: OrdMap<ConfigResourceId, Arc<Configs>>,
    pub(super) partition_count: usize,
    /// Partitions whose replicas differ from their target: a reassignment is in progress, or a
    /// replica is being rebuilt.
    pub(super) changing_replicas: OrdSet<(TopicId, i32)>,
    /// The partitions that continue from their backups.
    pub(super) continuing: OrdSet<(TopicId, i32)>,
    /// The topics with a job, expected offsets or a key index.
    pub(super) job_topics: OrdSet<TopicId>,
    /// The target and the group of each stateful function.
    pub(super) state_owners: OrdMap<String, String>,
    /// The topics that are or were mirrors.
    pub(super) linked_topics: OrdSet<TopicId>,
    /// The topics that a restore writes to. Its batches can have the same gaps as those of a mirror.
    pub(super) restoring_topics: OrdSet<TopicId>,
    /// The topics with a config of growth.
    pub(super) growing_topics: OrdSet<TopicId>,
    /// The topics whose configs say how they have got their partitions.
    pub(super) grown_topics: OrdSet<TopicId>,
    pub(super) next_group_id: u64,
    pub(super) next_producer_id: i64,
    pub(super) cluster_secret: Option<ClusterSecret>,
    pub(super) scram_users: OrdMap<Arc<str>, Arc<ScramCredentials>>,
    pub(super) delegation_tokens: OrdMap<Arc<str>, Arc<DelegationToken>>,
    pub(super) acls: AclsById,
    pub(super) acl_ids: OrdMap<Arc<AclEntry>, Uuid>,
    pub(super) client_quotas: QuotaTable,
    /// It follows from `configs`.
    pub(super) tenants: Tenants,
    /// The sum of all recovery records, if there are any.
    pub(super) recovery: Option<Arc<RecoveryRecord>>,
    pub(super) registry: RegistryState,
    /// `None` until the log has a record of the object store or of a clone.
    pub(super) store_state: Option<StoreState>,
    pub(super) store_ownership: Option<StoreOwnershipRecord>,
    pub(super) has_used_backups: bool,
    /// The deleted topics that may have objects in the object store, oldest first.
    pub(super) deleted_topics: Arc<VecDeque<TopicId>>,
    /// The newest complete snapshot in the log.
    pub(super) last_snapshot: Option<SnapshotSummary>,
    /// Whether the records before a snapshot may be deleted.
    pub(super) allows_shortening: bool,
}

/// The resource of a configuration. Configurations of topics are kept with the topic instead.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConfigResourceId {
    pub kind: ResourceType,
    /// The resource's name; empty for the default of all resources of its kind.
    pub name: String,
}

/// Resource types that have configurations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ResourceType {
    Topic,
    /// A broker, by id, or all brokers.
    Broker,
    /// A client metrics subscription.
    ClientMetrics,
    Group,
    Link,
    /// A tenant or a namespace.
    Tenant,
}

impl ResourceType {
    pub fn code(self) -> i8 {
        match self {
            ResourceType::Topic => 2,
            ResourceType::Broker => 4,
            ResourceType::ClientMetrics => 16,
            ResourceType::Group => 32,
            ResourceType::Link => LINK_RESOURCE,
            ResourceType::Tenant => TENANT_RESOURCE,
        }
    }

    /// The type with this Kafka code, if its configurations are in the metadata log.
    pub fn from_code(code: i8) -> Option<Self> {
        match code {
            2 => Some(ResourceType::Topic),
            4 => Some(ResourceType::Broker),
            16 => Some(ResourceType::ClientMetrics),
            32 => Some(ResourceType::Group),
            LINK_RESOURCE => Some(ResourceType::Link),
            TENANT_RESOURCE => Some(ResourceType::Tenant),
            _ => None,
        }
    }
}

impl Default for MetadataImage {
    /// The state before the first record.
    fn default() -> Self {
        Self {
            cluster_id: None,
            features: OrdMap::new(),
            brokers: OrdMap::new(),
            unregistered_brokers: OrdSet::new(),
            topics: OrdMap::new(),
            names: OrdMap::new(),
            collisions: OrdSet::new(),
            configs: OrdMap::new(),
            partition_count: 0,
            job_topics: OrdSet::new(),
            state_owners: OrdMap::new(),
            linked_topics: OrdSet::new(),
            restoring_topics: OrdSet::new(),
            growing_topics: OrdSet::new(),
            grown_topics: OrdSet::new(),
            changing_replicas: OrdSet::new(),
            continuing: OrdSet::new(),
            next_group_id: METADATA_GROUP_ID + 1,
            next_producer_id: 0,
            cluster_secret: None,
            scram_users: OrdMap::new(),
            delegation_tokens: OrdMap::new(),
            acls: OrdMap::new(),
            acl_ids: OrdMap::new(),
            client_quotas: QuotaTable::default(),
            tenants: Tenants::default(),
            recovery: None,
            registry: RegistryState::default(),
            store_state: None,
            store_ownership: None,
            has_used_backups: false,
            deleted_topics: Arc::default(),
            last_snapshot: None,
            allows_shortening: false,
        }
    }
}

impl MetadataImage {
    /// The delegation tokens by their ids, including those that have expired lately.
    pub fn delegation_tokens(&self) -> impl Iterator<Item = (&str, &Arc<DelegationToken>)> {
        self.delegation_tokens
            .iter()
            .map(|(id, token)| (&**id, token))
    }

    pub fn delegation_token(&self, id: &str) -> Option<&Arc<DelegationToken>> {
        self.delegation_tokens.get(id)
    }

    /// The cluster id, once the cluster is bootstrapped.
    pub fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    /// The finalized feature levels, ordered by feature name.
    pub fn features(&self) -> impl Iterator<Item = (&str, i16)> {
        self.features.iter().map(|(name, level)| (&**name, *level))
    }

    /// The finalized level of a feature; 0 if it is disabled.
    pub fn feature_level(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Ordered by id.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<BrokerRegistration>> {
        self.brokers.values()
    }

    /// Whether the same brokers are registered, in the same state.
    pub fn has_same_brokers(&self, other: &MetadataImage) -> bool {
        self.brokers == other.brokers && self.recovery == other.recovery
    }

    pub fn broker(&self, id: NodeId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// Whether a broker with this id is or was registered.
    pub fn was_ever_registered(&self, id: NodeId) -> bool {
        self.brokers.contains_key(&id) || self.unregistered_brokers.contains(&id)
    }

    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(self.names.get(name)?)
    }

    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics.get(&id)
    }

    /// Ordered by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.names.values().filter_map(|id| self.topics.get(id))
    }

    /// This takes less time than [`topics`](Self::topics).
    pub fn topics_in_any_order(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics.values()
    }

    /// The topics from this name on, ordered by name.
    pub fn topics_from<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Arc<TopicImage>> {
        let from_name = (Bound::Included(name), Bound::Unbounded);
        self.names
            .range::<_, str>(from_name)
            .filter_map(|(_, id)| self.topics.get(id))
    }

    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }

    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    /// Partitions whose replicas differ from their target: a reassignment is in progress, or a
    /// replica is being rebuilt.
    pub fn moving(&self) -> impl Iterator<Item = (&Arc<TopicImage>, i32, &PartitionRegistration)> {
        self.changing_replicas.iter().filter_map(|(id, number)| {
            let topic = self.topics.get(id)?;
            Some((topic, *number, topic.partition(*number)?))
        })
    }

    pub fn partition(&self, id: TopicId, number: i32) -> Option<&PartitionRegistration> {
        self.topics.get(&id)?.partition(number)
    }

    /// Another topic whose name collides with this one in metrics, where '.' and '_' are the same.
    pub fn colliding_topic(&self, name: &str) -> Option<&str> {
        let form = collision_form(name)?;
        let first = (form.clone(), Arc::from(""));
        let same_form = self
            .collisions
            .range(first..)
            .take_while(|entry| entry.0 == form);
        same_form
            .map(|(_, other)| &**other)
            .find(|other| *other != name)
    }

    /// Whether `ottla.balance.leaving.brokers` of the whole cluster names a broker.
    pub fn is_leaving(&self, id: NodeId) -> bool {
        let all = ConfigResourceId {
            kind: ResourceType::Broker,
            name: String::new(),
        };
        let leaving = self
            .configs
            .get(&all)
            .and_then(|it| it.get(crate::config::LEAVING_BROKERS));
        leaving.is_some_and(|ids| ids.split(',').any(|it| it.trim().parse() == Ok(id.0)))
    }

    /// Whether a broker is to get no new replicas: it is leaving, or all its directories are cordoned (KIP-1066). It has
    /// checked the paths itself.
    pub fn is_cordoned(&self, id: NodeId) -> bool {
        if self.is_leaving(id) {
            return true;
        }
        let resource = ConfigResourceId {
            kind: ResourceType::Broker,
            name: id.to_string(),
        };
        match self
            .configs
            .get(&resource)
            .and_then(|it| it.get(crate::config::CORDONED_LOG_DIRS))
        {
            Some(directories) => {
                let named: std::collections::BTreeSet<_> = directories
                    .split(',')
                    .map(str::trim)
                    .filter(|it| !it.is_empty())
                    .collect();
                let others = self.broker(id).map_or(0, |it| it.other_log_dirs);
                named.contains("*") || named.len() > others.into()
            }
            None => self.broker(id).is_some_and(|it| it.is_statically_cordoned),
        }
    }

    /// The configurations of a resource, unparsed.
    pub fn config(&self, resource: &ConfigResourceId) -> Option<&Arc<Configs>> {
        match resource.kind {
            ResourceType::Topic => self.topic(&resource.name).map(|topic| &topic.configs),
            ResourceType::Broker
            | ResourceType::ClientMetrics
            | ResourceType::Group
            | ResourceType::Link
            | ResourceType::Tenant => self.configs.get(resource),
        }
    }

    /// The resources other than topics that have configurations, in order.
    pub fn resources_with_configs(&self) -> impl Iterator<Item = &ConfigResourceId> {
        self.configs.keys()
    }

    /// The configurations of all resources of one type other than topics.
    pub fn configs_of(&self, kind: ResourceType) -> impl Iterator<Item = &Arc<Configs>> {
        let first = ConfigResourceId {
            kind,
            name: String::new(),
        };
        let from_first = self.configs.range(first..);
        from_first.map_while(move |(resource, configs)| (resource.kind == kind).then_some(configs))
    }

    /// The Raft group id of the next partition.
    pub fn next_group_id(&self) -> u64 {
        self.next_group_id
    }

    /// The first producer id that was never allocated.
    pub fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }

    /// Random bytes to derive keys from; `None` until the cluster needs them.
    pub fn cluster_secret(&self) -> Option<&ClusterSecret> {
        self.cluster_secret.as_ref()
    }

    /// Whether the cluster has ever backed up a topic to the object store, or restored one from such a backup.
    pub fn has_used_backups(&self) -> bool {
        self.has_used_backups
    }

    /// The topics that are being restored from a backup in the object store, each with the topic that has written it.
    pub fn backup_restores(&self) -> impl Iterator<Item = (&Arc<TopicImage>, TopicId)> {
        let topics = self
            .restoring_topics
            .iter()
            .filter_map(|id| self.topics.get(id));
        topics.filter_map(|it| Some((it, crate::config::backup_source(&it.configs)?)))
    }

    /// The partitions that continue from their backups after a recovery.
    pub fn continuing(
        &self,
    ) -> impl Iterator<Item = (&Arc<TopicImage>, i32, &PartitionRegistration)> {
        self.continuing.iter().filter_map(|(id, number)| {
            let topic = self.topics.get(id)?;
            Some((topic, *number, topic.partition(*number)?))
        })
    }

    /// Whether a partition may still read the backup of this topic, so that none of its objects may be deleted.
    pub fn loads_backup_of(&self, id: TopicId) -> bool {
        let mut own = self.continuing.range((id, 0)..=(id, i32::MAX));
        own.next().is_some() || self.backup_restores().any(|(_, source)| source == id)
    }

    /// The topics with a job, expected offsets or a key index.
    pub fn job_topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.job_topics.iter().filter_map(|id| self.topics.get(id))
    }

    /// A registered broker that cannot read records of this level, unless it can never return.
    pub fn broker_below(&self, record_level: i16) -> Option<&BrokerRegistration> {
        let mut brokers = self.brokers.values().map(|broker| &**broker);
        brokers.find(|broker| {
            broker.record_level.max(RECORD_LEVEL_MIN) < record_level && !self.is_revoked(broker)
        })
    }

    /// The record level that a broker needs to join. It stays low for as long as it can, so that an upgrade can be undone.
    pub fn record_level(&self) -> i16 {
        let is_needed = !self.state_owners.is_empty()
            || !self.grown_topics.is_empty()
            || !self.continuing.is_empty();
        if is_needed && self.broker_below(RECORD_LEVEL).is_none() {
            RECORD_LEVEL
        } else {
            RECORD_LEVEL_MIN
        }
    }

    /// The users with passwords, ordered by name.
    pub fn scram_users(&self) -> impl Iterator<Item = (&str, &ScramCredentials)> {
        let users = self.scram_users.iter();
        users.map(|(name, user)| (&**name, &**user))
    }

    /// The credentials of a user.
    pub fn scram_user(&self, name: &str) -> Option<&ScramCredentials> {
        self.scram_users.get(name).map(|user| &**user)
    }

    pub fn acls(&self) -> impl Iterator<Item = (Uuid, &AclEntry)> {
        self.acls.iter().map(|(id, acl)| (*id, &**acl))
    }

    /// All ACLs. A clone is cheap, and `ptr_eq` tells whether they have changed since.
    pub fn acls_by_id(&self) -> &AclsById {
        &self.acls
    }

    pub fn acl_id(&self, acl: &AclEntry) -> Option<Uuid> {
        self.acl_ids.get(acl).copied()
    }

    pub fn client_quotas(&self) -> &QuotaTable {
        &self.client_quotas
    }

    pub fn tenants(&self) -> &Tenants {
        &self.tenants
    }

    pub fn store_state(&self) -> StoreState {
        self.store_state.unwrap_or(StoreState::Unclaimed)
    }

    pub fn store_ownership(&self) -> StoreOwnershipRecord {
        self.store_ownership.unwrap_or_default()
    }

    /// Whether the log records the deletion of this topic, which allows its objects to be deleted from the
    /// object store. A topic that is merely unknown may belong to a newer state of the cluster.
    pub fn has_recorded_deletion(&self, id: TopicId) -> bool {
        // A clone's source has existed, even if its deletion is not remembered.
        let mut origins = self
            .topics
            .values()
            .filter_map(|topic| topic.origin.as_ref());
        !self.topics.contains_key(&id)
            && (self.deleted_topics.contains(&id)
                || origins.any(|origin| origin.sources.contains(&id)))
    }

    /// Whether the cluster has ever been through a disaster recovery, or is a copy of another.
    pub fn has_been_recovered(&self) -> bool {
        self.recovery.is_some()
    }

    /// The schema registry.
    pub fn registry(&self) -> &RegistryState {
        &self.registry
    }

    pub fn scram_credential(&self, name: &str, mechanism: i8) -> Option<&ScramCredential> {
        self.scram_user(name)?.get(&mechanism)
    }
}
