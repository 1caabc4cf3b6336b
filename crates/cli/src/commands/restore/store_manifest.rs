//! Describes a cluster in an object store with the manifest that `ottla backup` would have written. Pure.

use std::collections::BTreeMap;

use ottla_broker_state::tiering::{ReadableTopic, StoredCluster};
use ottla_http_api::schemas_topic::export;
use ottla_metadata::config::{
    BROKER_JOB_CONFIGS, ConfigValueSource, DescribedConfig, GroupConfigDefaults, JOB_PRINCIPAL,
    LEAVING_BROKERS, MAINTENANCE_BROKERS, TopicConfigDefaults,
};
use ottla_metadata::image::{Configs, MetadataImage, ResourceType};
use ottla_protocol::extensions::job_definition::DEFAULT_FORMAT;
use ottla_protocol::extensions::jobs::forwarding_group;
use ottla_security::sasl::ScramMechanism;

use crate::commands::backup::collect::with_stated_format;
use crate::commands::backup::manifest::{
    BackedUpAcl, BackedUpGroup, BackedUpQuotas, BackedUpTopic, BackupManifest,
};
use crate::topic_configs::{ConfigValues, THROTTLES};

/// The topics are in the same order.
pub(super) fn manifest_of(cluster: &StoredCluster, now_ms: i64) -> BackupManifest {
    let image = &cluster.image;
    let mut manifest = BackupManifest {
        cluster_id: image.cluster_id().unwrap_or_default().to_owned(),
        created_ms: cluster.round.map_or(now_ms, |it| it.began_ms),
        has_data: true,
        topics: cluster.topics.iter().map(topic).collect(),
        groups: groups(&cluster.topics),
        acls: acls(image),
        users: users(image),
        quotas: quotas(image),
        topic_defaults: cluster
            .topics
            .first()
            .map(|it| it.defaults.clone())
            .unwrap_or_default(),
        schemas: Some(export(image.registry(), &|_| true).collect()),
        ..BackupManifest::default()
    };
    add_configs(image, &mut manifest);
    for topic in &cluster.topics {
        let user = topic.configs.get(JOB_PRINCIPAL);
        manifest
            .job_users
            .extend(user.map(|it| (forwarding_group(&topic.name), it.clone())));
    }
    manifest
}

/// The configs that a resource has set, and that a client could have read.
fn own_configs(described: Vec<DescribedConfig>, source: ConfigValueSource) -> ConfigValues {
    let own = described.into_iter().filter(|it| {
        it.source == source
            && !THROTTLES.contains(&it.name)
            && !BROKER_JOB_CONFIGS.contains(&it.name)
    });
    own.filter_map(|it| Some((it.name.to_owned(), it.value?)))
        .collect()
}

fn topic(topic: &ReadableTopic) -> BackedUpTopic {
    let described = TopicConfigDefaults::default().describe(&topic.configs);
    BackedUpTopic {
        name: topic.name.clone(),
        partitions: topic.partitions.len().try_into().unwrap_or(i32::MAX),
        // With -1, the new cluster chooses it.
        replication_factor: topic
            .replication_factor
            .and_then(|it| it.try_into().ok())
            .unwrap_or(-1),
        configs: own_configs(described, ConfigValueSource::Topic),
        offsets: topic
            .partitions
            .iter()
            .map(|it| (it.log_start().0, it.end.0))
            .collect(),
        ..BackedUpTopic::default()
    }
}

fn groups(topics: &[ReadableTopic]) -> Vec<BackedUpGroup> {
    BackedUpGroup::of_positions(
        topics
            .iter()
            .flat_map(|topic| topic.positions.iter().map(|it| (&*topic.name, it))),
    )
}

fn acls(image: &MetadataImage) -> Vec<BackedUpAcl> {
    let acls = image.acls().map(|(_, acl)| BackedUpAcl {
        resource_type: acl.resource_type.code(),
        pattern_type: acl.pattern_type.code(),
        resource_name: acl.resource_name.clone(),
        principal: acl.principal.clone(),
        host: acl.host.as_str().to_owned(),
        operation: acl.operation.code(),
        permission: acl.permission.code(),
    });
    acls.collect()
}

fn users(image: &MetadataImage) -> BTreeMap<String, BTreeMap<String, i32>> {
    let users = image.scram_users().map(|(name, credentials)| {
        let mechanisms = credentials.iter().filter_map(|(code, it)| {
            Some((
                ScramMechanism::from_code(*code)?.name().to_owned(),
                it.iterations,
            ))
        });
        (name.to_owned(), mechanisms.collect())
    });
    users.collect()
}

fn quotas(image: &MetadataImage) -> Vec<BackedUpQuotas> {
    let quotas = image
        .client_quotas()
        .iter()
        .map(|(entity, quotas)| BackedUpQuotas {
            entity: entity
                .parts()
                .map(|(kind, name)| (kind.name().to_owned(), name.map(str::to_owned)))
                .collect(),
            values: quotas
                .iter()
                .map(|(key, rate)| (key.name().to_owned(), rate.0))
                .collect(),
        });
    quotas.collect()
}

fn add_configs(image: &MetadataImage, manifest: &mut BackupManifest) {
    for resource in image.resources_with_configs() {
        let name = resource.name.clone();
        let mut configs = image
            .config(resource)
            .map(|it| Configs::clone(it))
            .unwrap_or_default();
        match resource.kind {
            ResourceType::Broker if name.is_empty() => {
                configs.retain(|key, _| {
                    ![LEAVING_BROKERS, MAINTENANCE_BROKERS].contains(&key.as_str())
                });
                manifest.cluster_configs = configs;
            }
            ResourceType::Group => {
                let own = own_configs(
                    GroupConfigDefaults::default().describe(&configs),
                    ConfigValueSource::Group,
                );
                manifest
                    .job_users
                    .extend(configs.remove(JOB_PRINCIPAL).map(|it| (name.clone(), it)));
                manifest
                    .group_configs
                    .insert(name, with_stated_format(own, configs.get(DEFAULT_FORMAT)));
            }
            ResourceType::ClientMetrics => manifest.client_metrics.extend([(name, configs)]),
            ResourceType::Tenant => manifest.tenants.extend([(name, configs)]),
            ResourceType::Broker | ResourceType::Topic | ResourceType::Link => {}
        }
    }
}
