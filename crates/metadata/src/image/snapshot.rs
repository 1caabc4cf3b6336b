//! An image as a snapshot: the records that recreate it.
//!
//! The patterns here name every field, so that a new field does not compile until it is part of a snapshot.

use std::sync::Arc;

use ottla_protocol::BrokerEpoch;
use ottla_protocol::types::NodeId;

use super::{BrokerRegistration, Configs, DelegationToken, MetadataImage, TopicImage};
use crate::image::ResourceType;
use crate::record::{
    AccessControlEntryRecord, ClientQuotaRecord, ClusterRecord, ClusterSecretRecord, ConfigRecord,
    DelegationTokenRecord, FeatureLevelRecord, LogShorteningRecord, MetadataRecord,
    PartitionRecord, ProducerIdsRecord, RegisterBrokerRecord, RemoveTopicRecord, SnapshotRecord,
    SnapshotSummary, StoreBackupsRecord, StoreStateRecord, TopicOriginRecord, TopicRecord,
    UnregisterBrokerRecord, UserScramCredentialRecord,
};

impl MetadataImage {
    /// The newest complete snapshot in the log.
    pub fn last_snapshot(&self) -> Option<SnapshotSummary> {
        self.last_snapshot
    }

    /// Whether the records before a snapshot may be deleted from the log.
    pub fn allows_shortening(&self) -> bool {
        self.allows_shortening
    }

    /// Records that recreate exactly this image when they are applied.
    pub(crate) fn to_snapshot(&self) -> impl Iterator<Item = MetadataRecord> {
        let MetadataImage {
            // `to_records` has these.
            cluster_id: _,
            features: _,
            brokers: _,
            unregistered_brokers: _,
            topics: _,
            configs: _,
            next_group_id: _,
            next_producer_id: _,
            cluster_secret: _,
            scram_users: _,
            delegation_tokens: _,
            acls: _,
            client_quotas: _,
            recovery: _,
            registry: _,
            store_state: _,
            store_ownership: _,
            has_used_backups: _,
            deleted_topics: _,
            // `apply` derives these.
            names: _,
            collisions: _,
            partition_count: _,
            changing_replicas: _,
            continuing: _,
            job_topics: _,
            state_owners: _,
            linked_topics: _,
            restoring_topics: _,
            growing_topics: _,
            grown_topics: _,
            acl_ids: _,
            tenants: _,
            // These describe the log.
            last_snapshot,
            allows_shortening,
        } = self;
        let end = last_snapshot.map(|it| MetadataRecord::Snapshot(SnapshotRecord::End(it)));
        let shortening =
            allows_shortening.then_some(MetadataRecord::LogShortening(LogShorteningRecord));
        self.to_records().chain(end).chain(shortening)
    }

    /// Records that recreate the state of the cluster when they are applied, also in another log.
    pub fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        let cluster = MetadataRecord::Cluster(ClusterRecord {
            cluster_id: self.cluster_id().map(str::to_owned),
            next_group_id: Some(self.next_group_id),
        });
        let producer_ids = MetadataRecord::ProducerIds(ProducerIdsRecord {
            broker_id: NodeId::NONE,
            broker_epoch: BrokerEpoch::NONE,
            next_producer_id: self.next_producer_id,
        });
        let features = self.features().map(|(name, level)| {
            MetadataRecord::FeatureLevel(FeatureLevelRecord {
                name: name.to_owned(),
                level,
            })
        });
        let unregistered = self.unregistered_brokers.iter().map(|broker_id| {
            MetadataRecord::UnregisterBroker(UnregisterBrokerRecord {
                broker_id: *broker_id,
                broker_epoch: BrokerEpoch::NONE,
            })
        });
        let configs = self.configs.iter().flat_map(|(resource, configs)| {
            config_records(resource.kind, resource.name.as_str().into(), configs)
        });
        let secret = self.cluster_secret().map(|secret| {
            MetadataRecord::ClusterSecret(ClusterSecretRecord {
                secret: secret.clone(),
            })
        });
        let credentials = self.scram_users().flat_map(|(name, user)| {
            user.iter().map(|(mechanism, credential)| {
                MetadataRecord::UserScramCredential(UserScramCredentialRecord {
                    name: name.to_owned(),
                    mechanism: *mechanism,
                    credential: credential.clone(),
                })
            })
        });
        let tokens = self.delegation_tokens().map(|(id, token)| {
            MetadataRecord::DelegationToken(DelegationTokenRecord {
                id: id.to_owned(),
                token: DelegationToken::clone(token),
            })
        });
        let acls = self.acls().map(|(id, acl)| {
            let acl = acl.clone();
            MetadataRecord::AccessControlEntry(AccessControlEntryRecord { id, acl })
        });
        let quotas = self.client_quotas.iter().flat_map(|(entity, quotas)| {
            quotas.iter().map(move |(key, rate)| {
                MetadataRecord::ClientQuota(ClientQuotaRecord {
                    entity: entity.clone(),
                    key: *key,
                    rate: Some(*rate),
                })
            })
        });
        let deleted_topics = self
            .deleted_topics
            .iter()
            .map(|&topic_id| MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id }));
        [cluster, producer_ids]
            .into_iter()
            .chain(
                self.recovery
                    .as_deref()
                    .cloned()
                    .map(MetadataRecord::Recovery),
            )
            .chain(secret)
            .chain(credentials)
            .chain(tokens)
            .chain(acls)
            .chain(quotas)
            .chain(self.registry.to_records())
            .chain(
                self.store_state
                    .map(|state| MetadataRecord::StoreState(StoreStateRecord { state })),
            )
            .chain(self.store_ownership.map(MetadataRecord::StoreOwnership))
            .chain(
                self.has_used_backups
                    .then_some(MetadataRecord::StoreBackups(StoreBackupsRecord)),
            )
            .chain(deleted_topics)
            .chain(features)
            .chain(self.brokers().map(|broker| broker_record(broker)))
            .chain(unregistered)
            .chain(configs)
            .chain(self.topics().flat_map(topic_records))
    }
}

fn broker_record(broker: &BrokerRegistration) -> MetadataRecord {
    let BrokerRegistration {
        id,
        epoch,
        incarnation_id,
        endpoints,
        features,
        rack,
        directories,
        fenced,
        in_controlled_shutdown,
        voter_policy,
        start_count,
        record_level,
        is_statically_cordoned,
        other_log_dirs,
        replicas_max,
        generation,
    } = broker.clone();
    MetadataRecord::RegisterBroker(RegisterBrokerRecord {
        broker_id: id,
        incarnation_id,
        start_count,
        broker_epoch: epoch,
        endpoints,
        features,
        rack,
        fenced,
        in_controlled_shutdown,
        log_dirs: directories,
        voter_policy,
        record_level,
        is_statically_cordoned,
        other_log_dirs,
        replicas_max,
        generation,
    })
}

fn topic_records(topic: &Arc<TopicImage>) -> impl Iterator<Item = MetadataRecord> {
    let TopicImage {
        id,
        name,
        partitions,
        configs,
        origin,
    } = &**topic;
    let created = MetadataRecord::Topic(TopicRecord {
        name: name.to_string(),
        topic_id: *id,
    });
    let configs = config_records(ResourceType::Topic, name.clone(), configs);
    let partitions = partitions.iter().zip(0..).map(|(partition, number)| {
        MetadataRecord::Partition(PartitionRecord {
            partition: number,
            topic_id: *id,
            state: partition.clone(),
        })
    });
    let origin = origin.as_deref().cloned().map(|origin| {
        MetadataRecord::TopicOrigin(TopicOriginRecord {
            topic_id: *id,
            origin,
        })
    });
    std::iter::once(created)
        .chain(configs)
        .chain(origin)
        .chain(partitions)
}

fn config_records(
    kind: ResourceType,
    resource: Arc<str>,
    configs: &Configs,
) -> impl Iterator<Item = MetadataRecord> {
    configs.iter().map(move |(name, value)| {
        MetadataRecord::Config(ConfigRecord {
            resource_type: kind.code(),
            resource_name: resource.to_string(),
            name: name.clone(),
            value: Some(value.clone()),
        })
    })
}
