//! Applies records of the metadata log, which is the only way to change an image.
//!
//! Applying never fails: a record that refers to something unknown changes nothing. The state
//! machine never writes one, and a corrupt log is detected by checksums in the storage layer.

use ottla_protocol::extensions::function_state::state_target;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::partition_counts::{EARLIER_PARTITION_COUNTS, GROWN_AT};
use ottla_protocol::records::restored::RESTORING;
use std::sync::Arc;

use super::image::DELETED_TOPICS_MAX;
use super::{
    BrokerRegistration, ConfigResourceId, Configs, MetadataImage, ResourceType, TopicImage,
};
use crate::config::BACKUP_SOURCE;
use crate::config::{MIRROR_HISTORY, is_job_topic, uses_growth};
use crate::record::{
    BrokerRegistrationChangeRecord, ClusterRecord, ConfigRecord, FeatureLevelRecord,
    MetadataRecord, PartitionRecord, RegisterBrokerRecord, RemoveTopicRecord,
    RemoveUserScramCredentialRecord, SnapshotRecord, TopicRecord, UnregisterBrokerRecord,
    UserScramCredentialRecord,
};
use crate::topic_name::collision_form;

impl MetadataImage {
    pub fn apply(&mut self, record: &MetadataRecord) {
        match record {
            MetadataRecord::Cluster(record) => self.apply_cluster(record),
            MetadataRecord::FeatureLevel(record) => self.apply_feature_level(record),
            MetadataRecord::RegisterBroker(record) => self.apply_register_broker(record),
            MetadataRecord::BrokerRegistrationChange(record) => self.apply_broker_change(record),
            MetadataRecord::UnregisterBroker(record) => self.apply_unregister_broker(record),
            MetadataRecord::Topic(record) => self.apply_topic(record),
            MetadataRecord::Partition(record) => self.apply_partition(record),
            MetadataRecord::Config(record) => self.apply_config(record),
            MetadataRecord::RemoveTopic(record) => self.apply_remove_topic(record),
            MetadataRecord::ProducerIds(record) => {
                self.next_producer_id = self.next_producer_id.max(record.next_producer_id);
            }
            MetadataRecord::ClusterSecret(record) => {
                self.cluster_secret = Some(record.secret.clone());
            }
            MetadataRecord::UserScramCredential(record) => self.apply_scram_credential(record),
            MetadataRecord::RemoveUserScramCredential(record) => {
                self.apply_remove_scram_credential(record);
            }
            MetadataRecord::DelegationToken(record) => {
                let id = record.id.as_str().into();
                self.delegation_tokens
                    .insert(id, Arc::new(record.token.clone()));
            }
            MetadataRecord::RemoveDelegationToken(record) => {
                self.delegation_tokens.remove(record.id.as_str());
            }
            MetadataRecord::AccessControlEntry(record) => {
                let acl = Arc::new(record.acl.clone());
                self.acl_ids.insert(Arc::clone(&acl), record.id);
                self.acls.insert(record.id, acl);
            }
            MetadataRecord::RemoveAccessControlEntry(record) => {
                if let Some(acl) = self.acls.remove(&record.id) {
                    self.acl_ids.remove(&acl);
                }
            }
            MetadataRecord::Recovery(record) => self.apply_recovery(record),
            MetadataRecord::ClientQuota(record) => {
                self.client_quotas
                    .set(&record.entity, record.key, record.rate);
            }
            MetadataRecord::StoreState(record) => self.store_state = Some(record.state),
            MetadataRecord::StoreOwnership(record) => self.store_ownership = Some(*record),
            MetadataRecord::TopicOrigin(record) => {
                self.store_state = Some(self.store_state());
                if let Some(topic) = self.topics.get_mut(&record.topic_id) {
                    Arc::make_mut(topic).origin = Some(Arc::new(record.origin.clone()));
                }
            }
            MetadataRecord::Schema(_)
            | MetadataRecord::SubjectVersion(_)
            | MetadataRecord::RegistrySetting(_)
            | MetadataRecord::SchemaContext(_) => self.registry.apply(record),
            MetadataRecord::Snapshot(SnapshotRecord::End(end)) => self.last_snapshot = Some(*end),
            MetadataRecord::Snapshot(SnapshotRecord::Begin { .. } | SnapshotRecord::Part(_)) => {}
            MetadataRecord::LogShortening(_) => self.allows_shortening = true,
            MetadataRecord::StoreBackups(_) => self.has_used_backups = true,
        }
    }

    fn apply_cluster(&mut self, record: &ClusterRecord) {
        if let Some(id) = &record.cluster_id {
            self.cluster_id = Some(id.as_str().into());
        }
        if let Some(next) = record.next_group_id {
            self.next_group_id = self.next_group_id.max(next);
        }
    }

    fn apply_feature_level(&mut self, record: &FeatureLevelRecord) {
        if record.level == 0 {
            self.features.remove(record.name.as_str());
        } else {
            self.features
                .insert(record.name.as_str().into(), record.level);
        }
    }

    fn apply_register_broker(&mut self, record: &RegisterBrokerRecord) {
        let broker = BrokerRegistration {
            id: record.broker_id,
            epoch: record.broker_epoch,
            incarnation_id: record.incarnation_id,
            start_count: record.start_count,
            endpoints: record.endpoints.clone(),
            features: record.features.clone(),
            rack: record.rack.clone(),
            directories: record.log_dirs.clone(),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            voter_policy: record.voter_policy,
            record_level: record.record_level,
            is_statically_cordoned: record.is_statically_cordoned,
            other_log_dirs: record.other_log_dirs,
            replicas_max: record.replicas_max,
            generation: record.generation,
        };
        self.unregistered_brokers.remove(&record.broker_id);
        self.brokers.insert(record.broker_id, Arc::new(broker));
    }

    fn apply_broker_change(&mut self, record: &BrokerRegistrationChangeRecord) {
        let Some(broker) = self.brokers.get_mut(&record.broker_id) else {
            return;
        };
        if broker.epoch != record.broker_epoch {
            return;
        }
        let broker = Arc::make_mut(broker);
        broker.fenced = record.fenced.unwrap_or(broker.fenced);
        broker.in_controlled_shutdown = record
            .in_controlled_shutdown
            .unwrap_or(broker.in_controlled_shutdown);
        if let Some(directories) = &record.log_dirs {
            broker.directories.clone_from(directories);
        }
        broker.voter_policy = record.voter_policy.unwrap_or(broker.voter_policy);
        broker.generation = record.generation.or(broker.generation);
    }

    fn apply_unregister_broker(&mut self, record: &UnregisterBrokerRecord) {
        let registered = self.brokers.get(&record.broker_id);
        if registered.is_some_and(|broker| broker.epoch == record.broker_epoch) {
            self.brokers.remove(&record.broker_id);
        }
        if !self.brokers.contains_key(&record.broker_id) {
            self.unregistered_brokers.insert(record.broker_id);
        }
    }

    fn apply_topic(&mut self, record: &TopicRecord) {
        if self.names.contains_key(record.name.as_str())
            || self.topics.contains_key(&record.topic_id)
        {
            return;
        }
        let name: Arc<str> = record.name.as_str().into();
        if let Some(form) = collision_form(&name) {
            self.collisions.insert((form, name.clone()));
        }
        self.names.insert(name.clone(), record.topic_id);
        let topic = TopicImage {
            id: record.topic_id,
            name,
            partitions: Default::default(),
            configs: Arc::new(Configs::new()),
            origin: None,
        };
        self.topics.insert(record.topic_id, Arc::new(topic));
    }

    fn apply_partition(&mut self, record: &PartitionRecord) {
        let next_group_id = record.state.group_id.saturating_add(1);
        self.next_group_id = self.next_group_id.max(next_group_id);
        let Some(topic) = self.topics.get_mut(&record.topic_id) else {
            return;
        };
        let Ok(number) = usize::try_from(record.partition) else {
            return;
        };
        if number > topic.partitions.len() {
            return;
        }
        let partition = record.state.clone();
        let id = (record.topic_id, record.partition);
        if partition.is_changing_members() {
            self.changing_replicas.insert(id)
        } else {
            self.changing_replicas.remove(&id)
        };
        if partition.continuation.is_some() {
            self.continuing.insert(id)
        } else {
            self.continuing.remove(&id)
        };
        let is_new = Arc::make_mut(topic).partitions.put(number, partition);
        self.partition_count += usize::from(is_new);
    }

    fn apply_config(&mut self, record: &ConfigRecord) {
        let Some(kind) = ResourceType::from_code(record.resource_type) else {
            return;
        };
        if kind == ResourceType::Topic {
            let id = self.names.get(record.resource_name.as_str());
            if let Some(topic) = id.and_then(|id| self.topics.get_mut(id)) {
                set(Arc::make_mut(&mut Arc::make_mut(topic).configs), record);
                if topic.configs.contains_key(MIRROR_HISTORY) {
                    self.linked_topics.insert(topic.id);
                } else {
                    self.linked_topics.remove(&topic.id);
                }
                if topic.configs.contains_key(RESTORING)
                    || topic.configs.contains_key(BACKUP_SOURCE)
                {
                    self.restoring_topics.insert(topic.id);
                } else {
                    self.restoring_topics.remove(&topic.id);
                }
                if uses_growth(&topic.configs) {
                    self.growing_topics.insert(topic.id);
                } else {
                    self.growing_topics.remove(&topic.id);
                }
                let has = |name| topic.configs.contains_key(name);
                if has(GROWN_AT) || has(EARLIER_PARTITION_COUNTS) {
                    self.grown_topics.insert(topic.id);
                } else {
                    self.grown_topics.remove(&topic.id);
                }
                if is_job_topic(&topic.configs) {
                    self.job_topics.insert(topic.id);
                } else {
                    self.job_topics.remove(&topic.id);
                }
            }
            return;
        }
        let resource = ConfigResourceId {
            kind,
            name: record.resource_name.clone(),
        };
        let configs = self.configs.entry(resource.clone()).or_default();
        // Other resources can have configs with any name.
        let is_job = kind == ResourceType::Group && resource.name.starts_with(ID_PREFIX);
        if let Some(target) = state_target(configs).filter(|_| is_job) {
            self.state_owners.remove(target);
        }
        set(Arc::make_mut(configs), record);
        if let Some(target) = state_target(configs).filter(|_| is_job) {
            self.state_owners
                .insert(target.to_owned(), resource.name.clone());
        }
        if configs.is_empty() {
            self.configs.remove(&resource);
        }
        if kind == ResourceType::Tenant {
            self.tenants
                .set(&resource.name, self.configs.get(&resource));
        }
    }

    fn apply_remove_topic(&mut self, record: &RemoveTopicRecord) {
        let topic = self.topics.remove(&record.topic_id);
        // A snapshot has only this record of a deleted topic.
        let may_have_objects = topic.as_deref().is_none_or(TopicImage::may_have_objects);
        // A broker's own settings can switch backups on, so the topic's configs do not tell whether it has one.
        if self.store_state.is_some() && (may_have_objects || self.has_used_backups) {
            let deleted = Arc::make_mut(&mut self.deleted_topics);
            if deleted.len() == DELETED_TOPICS_MAX {
                deleted.pop_front();
            }
            deleted.push_back(record.topic_id);
        }
        let Some(topic) = topic else {
            return;
        };
        self.names.remove(&topic.name);
        self.job_topics.remove(&topic.id);
        self.linked_topics.remove(&topic.id);
        self.restoring_topics.remove(&topic.id);
        self.growing_topics.remove(&topic.id);
        self.grown_topics.remove(&topic.id);
        for (partition, number) in topic.partitions.iter().zip(0..) {
            if partition.is_changing_members() {
                self.changing_replicas.remove(&(topic.id, number));
            }
            if partition.continuation.is_some() {
                self.continuing.remove(&(topic.id, number));
            }
        }
        self.partition_count -= topic.partitions.len();
        if let Some(form) = collision_form(&topic.name) {
            self.collisions.remove(&(form, topic.name.clone()));
        }
    }

    fn apply_scram_credential(&mut self, record: &UserScramCredentialRecord) {
        let name: Arc<str> = record.name.as_str().into();
        let user = Arc::make_mut(self.scram_users.entry(name).or_default());
        user.insert(record.mechanism, record.credential.clone());
    }

    fn apply_remove_scram_credential(&mut self, record: &RemoveUserScramCredentialRecord) {
        let Some(user) = self.scram_users.get_mut(record.name.as_str()) else {
            return;
        };
        let credentials = Arc::make_mut(user);
        credentials.remove(&record.mechanism);
        if credentials.is_empty() {
            self.scram_users.remove(record.name.as_str());
        }
    }
}

fn set(configs: &mut Configs, record: &ConfigRecord) {
    match &record.value {
        Some(value) => configs.insert(record.name.clone(), value.clone()),
        None => configs.remove(&record.name),
    };
}
