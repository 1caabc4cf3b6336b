//! Checks new topics against the tenants of the same files, which the cluster does not know yet.

use std::collections::BTreeMap;

use ottla_client::admin::{ConfigSource, TenantConfigs};
use ottla_client::{Client, ClientError};
use ottla_metadata::acl;
use ottla_metadata::config::TopicConfigDefaults;
use ottla_metadata::image::{MetadataImage, ResourceType};
use ottla_metadata::operations::{CreationDefaults, TopicSpec};
use ottla_metadata::policy::TopicPolicies;
use ottla_metadata::record::{ConfigRecord, MetadataRecord};
use ottla_protocol::TopicId;
use ottla_protocol::extensions::tenants::TenantLimit;

use super::definitions::ClusterDefinitions;
use super::diff::PlannedChange;
use crate::commands::backup::brokers::ClusterBrokers;
use crate::topic_configs::ConfigValues;

/// Returns the rules and limits that the topics would break once the tenants have changed.
pub(super) async fn check(
    client: &Client,
    (present, wanted): (&ClusterDefinitions, &ClusterDefinitions),
    changes: &[PlannedChange],
) -> Result<Vec<String>, ClientError> {
    if !changes.iter().any(PlannedChange::defines_tenant) {
        return Ok(Vec::new());
    }
    let mut tenants = present.tenants.clone();
    tenants.extend(wanted.tenants.clone());
    let brokers = ClusterBrokers::read(client).await?;
    let entries = brokers.configs.iter().take(1).flat_map(|it| &it.1);
    let set = entries.filter(|it| it.source != ConfigSource::Default);
    let settings =
        ConfigValues::from_iter(set.filter_map(|it| Some((it.name.clone(), it.value.clone()?))));
    let known = (!brokers.configs.is_empty()).then_some((&settings, brokers.configs.len()));
    Ok(violations(&tenants, known, changes))
}

/// `brokers` has their settings and their number. The admin of a tenant cannot read those, so only stated values count then.
fn violations(
    tenants: &BTreeMap<String, TenantConfigs>,
    brokers: Option<(&ConfigValues, usize)>,
    changes: &[PlannedChange],
) -> Vec<String> {
    let (image, none) = (image_with(tenants), ConfigValues::new());
    let (settings, count) = brokers.unwrap_or((&none, 1));
    let number = |name: &str| settings.get(name)?.trim().parse::<i16>().ok();
    let defaults = CreationDefaults {
        partitions: number("num.partitions").unwrap_or(1).into(),
        replication_factor: number("default.replication.factor"),
        configs: TopicConfigDefaults::new(settings).unwrap_or_default(),
        policy: settings.clone(),
        ..CreationDefaults::default()
    };
    let (mut policies, mut rejections) = (TopicPolicies::new(&image, &defaults), Vec::new());
    let mut added = BTreeMap::<&str, u64>::new();
    for change in changes {
        let PlannedChange::CreateTopic(name, topic) = change else {
            continue;
        };
        let spec = TopicSpec {
            name: name.clone(),
            id: TopicId::ZERO,
            num_partitions: topic.partitions.unwrap_or(-1),
            replication_factor: topic.replication_factor.unwrap_or(-1),
            assignments: Vec::new(),
            auto_replication_factor: false,
            configs: Vec::from_iter(
                topic
                    .configs
                    .iter()
                    .map(|it| (it.0.clone(), Some(it.1.clone()))),
            ),
            clone_of: None,
        };
        let is_stated = |config: &str| match config {
            "partitions" => topic.partitions.is_some(),
            "replication.factor" => topic.replication_factor.is_some(),
            _ => topic.configs.contains_key(config),
        };
        let broken = policies.violations_of_new(&spec, count).into_iter();
        let certain = broken.filter(|it| {
            !it.is_trial && (brokers.is_some() || it.config.as_deref().is_none_or(is_stated))
        });
        rejections.extend(certain.map(|it| it.message));
        for owner in image.tenants().owners(acl::ResourceType::Topic, name) {
            *added.entry(&owner.name).or_default() +=
                u64::from(topic.partitions.unwrap_or(1).unsigned_abs());
        }
    }
    rejections.extend(added.into_iter().filter_map(|(name, count)| {
        let tenant = image.tenants().get(name)?;
        let most = tenant.limit(TenantLimit::Partitions)?.ceiling;
        (count > most).then(|| format!("{tenant} would exceed its limit partitions={most} with {count} new partitions: raise the limit"))
    }));
    rejections
}

fn image_with(tenants: &BTreeMap<String, TenantConfigs>) -> MetadataImage {
    let mut image = MetadataImage::default();
    for (tenant, configs) in tenants {
        for (name, value) in configs {
            image.apply(&MetadataRecord::Config(ConfigRecord {
                resource_type: ResourceType::Tenant.code(),
                resource_name: tenant.clone(),
                name: name.clone(),
                value: Some(value.clone()),
            }));
        }
    }
    image
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::apply::definitions::TopicDefinition;

    #[test]
    fn a_default_counts_only_if_it_is_known() {
        let configs = [
            ("prefixes", "acme."),
            ("topic.policy.bounds", "partitions<=4;retention.ms<=1000"),
        ];
        let tenants = BTreeMap::from([(
            "acme".to_owned(),
            configs.map(|it| (it.0.to_owned(), it.1.to_owned())).into(),
        )]);
        let topic = TopicDefinition {
            partitions: Some(8),
            ..TopicDefinition::default()
        };
        let changes = [PlannedChange::CreateTopic("acme.t".to_owned(), topic)];
        let short = ConfigValues::from([("log.retention.ms".to_owned(), "1000".to_owned())]);
        let counts = [None, Some((&short, 1)), Some((&ConfigValues::new(), 1))]
            .map(|it| violations(&tenants, it, &changes).len());
        assert_eq!(counts, [1, 1, 2]);
    }
}
