//! An image as a snapshot: the records that recreate it.

use std::sync::Arc;

use ottla_protocol::BrokerEpoch;
use ottla_protocol::types::NodeId;

use super::{BrokerRegistration, Configs, DelegationToken, MetadataImage, TopicImage};
use crate::image::ResourceType;
use crate::record::{
    AccessControlEntryRecord, ClientQuotaRecord, ClusterRecord, ClusterSecretRecord, ConfigRecord,
    DelegationTokenRecord, FeatureLevelRecord, MetadataRecord, PartitionRecord, ProducerIdsRecord,
    RegisterBrokerRecord, RemoveTopicRecord, StoreStateRecord, TopicOriginRecord, TopicRecord,
    UnregisterBrokerRecord, UserScramCredentialRecord,
};

impl MetadataImage {
    /// Records that recreate this image when they are applied. Only history is lost: which broker
    /// got the last block of producer ids.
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
            .chain(deleted_topics)
            .chain(features)
            .chain(self.brokers().map(|broker| broker_record(broker)))
            .chain(unregistered)
            .chain(configs)
            .chain(self.topics().flat_map(topic_records))
    }
}

fn broker_record(broker: &BrokerRegistration) -> MetadataRecord {
    MetadataRecord::RegisterBroker(RegisterBrokerRecord {
        broker_id: broker.id,
        incarnation_id: broker.incarnation_id,
        start_count: broker.start_count,
        broker_epoch: broker.epoch,
        endpoints: broker.endpoints.clone(),
        features: broker.features.clone(),
        rack: broker.rack.clone(),
        fenced: broker.fenced,
        in_controlled_shutdown: broker.in_controlled_shutdown,
        log_dirs: broker.directories.clone(),
        voter_policy: broker.voter_policy,
        record_level: broker.record_level,
        is_statically_cordoned: broker.is_statically_cordoned,
        other_log_dirs: broker.other_log_dirs,
        generation: broker.generation,
    })
}

fn topic_records(topic: &Arc<TopicImage>) -> impl Iterator<Item = MetadataRecord> {
    let created = MetadataRecord::Topic(TopicRecord {
        name: topic.name.to_string(),
        topic_id: topic.id,
    });
    let configs = config_records(ResourceType::Topic, topic.name.clone(), &topic.configs);
    let partitions = topic.partitions.iter().zip(0..).map(|(partition, number)| {
        MetadataRecord::Partition(PartitionRecord {
            partition: number,
            topic_id: topic.id,
            state: partition.clone(),
        })
    });
    let origin = topic.origin.as_deref().cloned().map(|origin| {
        MetadataRecord::TopicOrigin(TopicOriginRecord {
            topic_id: topic.id,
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
