//! Altering configurations: each resource is changed completely or rejected, all in one batch.
//!
//! `config` validates the values; this module decides which keys change and which records that
//! takes. Unchanged keys write nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_protocol::error::ErrorCode;
use ottla_protocol::extensions::growth::PARTITIONS_MAX;
use ottla_protocol::extensions::job_definition::job_source;
use ottla_protocol::extensions::links::{LinkSettings, MIRROR};
use ottla_protocol::extensions::tenants::TenantLimit;
use ottla_protocol::types::NodeId;
use serde::{Deserialize, Serialize};

use super::defined_jobs::settle_job;
use super::doubling::settle_growth;
use super::forwarding::ForwardingPlan;
use super::function_state;
use super::internal_topics::check_fixed_configs;
use super::job_topics::keep_placements;
use super::limits::UNKNOWN_SETTINGS_MAX;
use super::links::{keep_mirror, move_producer_ids, settle_link, settle_mirror, skip_schema_ids};
use super::partition_plan::too_large;
use super::switchover::{leave_switchover, settle_link_claim, settle_mirror_claim};
use super::tenants::TenantPlan;
use super::tiering::check_tiering;
use super::{CreationDefaults, MetadataError};
use crate::config::{
    BrokerSettingStatus, CORDONED_LOG_DIRS, ConfigType, DynamicBrokerConfigs, GroupConfigDefaults,
    LEAVING_BROKERS, MAINTENANCE_BROKERS, MetricsSubscription, is_group_list, list_setting_default,
    topic_default_setting, topic_key,
};
use crate::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use crate::policy::{
    CLUSTER_POLICY_PREFIX, TopicFacts, TopicPolicies, TopicRules, cluster_rules, is_cluster_policy,
};
use crate::record::{ConfigRecord, MetadataRecord};
use crate::tenant::TenantBudget;
use crate::topic_name::TopicName;

/// Alters configurations, or only validates the changes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AlterConfigs {
    /// One change per resource.
    pub resources: Vec<ResourceChange>,
    /// Validates without writing anything.
    pub validate_only: bool,
    /// The broker that received the request. Changes of cluster-wide broker settings are validated
    /// together with its own settings.
    pub broker: NodeId,
    /// The defaults of that broker.
    #[serde(skip)] // the broker that applies the request uses its own
    pub defaults: Arc<CreationDefaults>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceChange {
    pub resource: ConfigResourceId,
    pub change: ConfigAlteration,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConfigAlteration {
    /// Replaces the whole configuration; keys that are not given are removed.
    Replace(Configs),
    /// Changes these keys and keeps the others.
    Update(BTreeMap<String, KeyChange>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyChange {
    Set(String),
    /// Removes the key, so that its default applies.
    Delete,
    /// Appends items to a list, except those that it already contains.
    Append(String),
    /// Removes items from a list.
    Subtract(String),
}

/// What the earlier resources of a request mean for the later ones.
struct ConfigPlan<'a> {
    forwarding: ForwardingPlan<'a>,
    tenants: TenantPlan<'a>,
    policies: TopicPolicies<'a>,
    jobs: TenantBudget<'a>,
    promoting_links: BTreeSet<String>,
    /// The targets of the stateful functions that the request creates.
    state_targets: Vec<String>,
}

impl ConfigPlan<'_> {
    /// Checks the next configs of a topic against the rules for topics.
    fn check_policies(
        &mut self,
        image: &MetadataImage,
        topic: &str,
        configs: &Configs,
    ) -> Result<(), MetadataError> {
        if let Some(before) = image.topic(topic).map(|it| TopicFacts::of(it)) {
            self.policies
                .check(Some(before), TopicFacts { configs, ..before })?;
        }
        Ok(())
    }
}

impl AlterConfigs {
    /// The records and the outcome for each resource, in the order of the request. `fits` returns
    /// whether the records fit in one batch.
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        fits: impl Fn(&[MetadataRecord]) -> bool,
    ) -> (Vec<MetadataRecord>, Vec<Result<(), MetadataError>>) {
        let mut records = Vec::new();
        let mut outcomes = Vec::new();
        let mut plan = ConfigPlan {
            forwarding: ForwardingPlan::new(image),
            tenants: TenantPlan::new(image),
            policies: TopicPolicies::new(image, &self.defaults),
            jobs: TenantBudget::new(image, TenantLimit::Jobs),
            promoting_links: BTreeSet::new(),
            state_targets: Vec::new(),
        };
        for ResourceChange { resource, change } in &self.resources {
            outcomes.push(
                self.decide_one(image, resource, change, &mut plan)
                    .map(|written| {
                        records.extend(written);
                    }),
            );
        }
        if records.len() > self.defaults.limits.records_per_request_max || !fits(&records) {
            let rejected = || {
                Err(too_large(
                    "the request is too large: split it into smaller ones",
                ))
            };
            return (Vec::new(), outcomes.iter().map(|_| rejected()).collect());
        }
        if self.validate_only {
            records.clear();
        }
        (records, outcomes)
    }

    fn decide_one(
        &self,
        image: &MetadataImage,
        resource: &ConfigResourceId,
        change: &ConfigAlteration,
        plan: &mut ConfigPlan<'_>,
    ) -> Result<Vec<MetadataRecord>, MetadataError> {
        let current = image.config(resource).cloned().unwrap_or_default();
        let mut next = change.applied_to(&current, resource.kind)?;
        let (mut has_claim, mut of_target) = (false, Vec::new());
        match resource.kind {
            ResourceType::Topic => {
                if let ConfigAlteration::Replace(_) = change {
                    keep_mirror(&current, &mut next);
                }
                settle_mirror(image, &resource.name, &current, &mut next)?;
                has_claim = settle_mirror_claim(image, &current, &mut next)?;
                settle_growth(image, &resource.name, &mut next)?;
                self.check_topic(image, &resource.name, &next)?;
                check_fixed_configs(&resource.name, &current, &next)?;
                function_state::check_topic(image, &resource.name, &next)?;
                plan.check_policies(image, &resource.name, &next)?;
                plan.forwarding.add(&resource.name, &next)?;
            }
            ResourceType::Broker => self.check_broker(image, &resource.name, &current, &next)?,
            ResourceType::Group => {
                check_group(&self.defaults.groups, &resource.name, &next)?;
                settle_job(
                    image,
                    (&resource.name, change),
                    (&current, &mut next),
                    &mut plan.forwarding,
                )?;
                let configs = (&*current, &next);
                if let Some(ResourceChange { resource, change }) =
                    function_state::settle_function(image, configs, &mut plan.state_targets)?
                {
                    let before = image.config(&resource).cloned().unwrap_or_default();
                    let after = change.applied_to(&before, resource.kind)?;
                    self.check_topic(image, &resource.name, &after)?;
                    plan.check_policies(image, &resource.name, &after)?;
                    of_target = difference(&resource, &before, &after);
                }
                if job_source(&current).is_none() && job_source(&next).is_some() {
                    plan.jobs
                        .take(crate::acl::ResourceType::Group, &resource.name, 1)?;
                }
            }
            ResourceType::ClientMetrics => check_subscription(image, resource, &next)?,
            ResourceType::Tenant => plan.tenants.settle(&resource.name, &mut next)?,
            ResourceType::Link => {
                settle_link_claim(image, &resource.name, change, (&current, &mut next))?;
                settle_link(image, &resource.name, change, (&current, &mut next))?
            }
        }
        let mut records = difference(resource, &current, &next);
        records.extend(of_target);
        if resource.kind == ResourceType::Topic
            && current.contains_key(PARTITIONS_MAX) != next.contains_key(PARTITIONS_MAX)
        {
            records.extend(keep_placements(image, &resource.name));
        }
        if resource.kind == ResourceType::Topic
            && let (Some(link), None) = (current.get(MIRROR), next.get(MIRROR))
            && plan.promoting_links.insert(link.clone())
            && let Some(settings) = image.link(link.trim())
        {
            records.extend(skip_schema_ids(image, image.registry(), &settings));
            records.extend(leave_switchover(image, link.trim()).filter(|_| !has_claim));
        }
        if resource.kind == ResourceType::Link && !next.is_empty() {
            records.extend(move_producer_ids(image));
            // Clients can register schemas beside those that a new link is going to copy.
            if current.is_empty()
                && let Ok(link) = LinkSettings::parse(&next)
                && !link.is_primary
            {
                records.extend(skip_schema_ids(image, image.registry(), &link));
            }
        }
        Ok(records)
    }

    fn check_topic(
        &self,
        image: &MetadataImage,
        name: &str,
        next: &Configs,
    ) -> Result<(), MetadataError> {
        if name.is_empty() {
            return Err(invalid(
                "a topic name is required, because topic configs have no cluster-wide default",
            ));
        }
        TopicName::parse(name)?;
        let config = self.defaults.configs.validate(next)?;
        check_tiering(name, image.topic(name).map(|it| &**it), &config)?;
        if image.topic(name).is_none() {
            return Err(MetadataError::new(
                ErrorCode::UnknownTopicOrPartition,
                format!("topic '{name}' does not exist"),
            ));
        }
        Ok(())
    }

    fn check_broker(
        &self,
        image: &MetadataImage,
        name: &str,
        current: &Configs,
        next: &Configs,
    ) -> Result<(), MetadataError> {
        let configs = if name.is_empty() {
            DynamicBrokerConfigs {
                cluster_wide: Some(next),
                ..DynamicBrokerConfigs::for_broker(image, self.broker)
            }
        } else {
            DynamicBrokerConfigs {
                per_broker: Some(next),
                ..DynamicBrokerConfigs::for_broker(image, registered(image, name)?)
            }
        };
        let changed = next
            .iter()
            .filter(|(key, value)| current.get(*key) != Some(value));
        let changed = changed.map(|(key, value)| (key.as_str(), value.as_str()));
        let other = self.defaults.broker_setting_status;
        let checked = self
            .defaults
            .configs
            .validate_broker(configs, changed, other);
        checked.map_err(|error| invalid(error.to_string()))?;
        self.check_policy(name, current, next)?;
        let is_foreign = |(name, value): &(&String, &String)| {
            topic_default_setting(name).is_none()
                && other(name, value) == BrokerSettingStatus::Unknown
        };
        if next.iter().filter(is_foreign).count() > UNKNOWN_SETTINGS_MAX {
            return Err(invalid(format!(
                "too many unknown broker settings: at most {UNKNOWN_SETTINGS_MAX} can be stored"
            )));
        }
        Ok(())
    }

    /// The rules for topics must not depend on which broker is the controller.
    fn check_policy(
        &self,
        broker: &str,
        current: &Configs,
        next: &Configs,
    ) -> Result<(), MetadataError> {
        let is_changed =
            |name: &&String| is_cluster_policy(name) && current.get(*name) != next.get(*name);
        let Some(setting) = current.keys().chain(next.keys()).find(is_changed) else {
            return Ok(());
        };
        if !broker.is_empty() && next.contains_key(setting) {
            return Err(invalid(format!(
                "{setting} can only be set for the whole cluster, not for one broker"
            )));
        }
        let rules = TopicRules::parse(&cluster_rules(&self.defaults.policy, Some(next)));
        rules
            .map(drop)
            .map_err(|error| invalid(format!("{CLUSTER_POLICY_PREFIX}{error}")))
    }
}

/// Parses the id of a registered broker.
fn registered(image: &MetadataImage, name: &str) -> Result<NodeId, MetadataError> {
    let id = match name.parse() {
        Ok(id @ 0..) => NodeId(id),
        _ => {
            return Err(invalid(format!(
                "the broker ID must be a number, not '{name}'"
            )));
        }
    };
    if image.broker(id).is_none() {
        return Err(MetadataError::new(
            ErrorCode::BrokerIdNotRegistered,
            format!("broker {id} is not registered"),
        ));
    }
    Ok(id)
}

fn check_group(
    defaults: &GroupConfigDefaults,
    name: &str,
    next: &Configs,
) -> Result<(), MetadataError> {
    if name.is_empty() {
        return Err(invalid(
            "a group ID is required, because group configs have no cluster-wide default",
        ));
    }
    defaults
        .validate(next)
        .map_err(|error| MetadataError::new(ErrorCode::InvalidConfig, error.to_string()))
}

/// Each request about the metrics of a client is matched against all.
const SUBSCRIPTIONS_MAX: usize = 100;

fn check_subscription(
    image: &MetadataImage,
    resource: &ConfigResourceId,
    next: &Configs,
) -> Result<(), MetadataError> {
    if resource.name.is_empty() {
        return Err(invalid("a client metrics subscription must have a name"));
    }
    if image.config(resource).is_none()
        && image.configs_of(resource.kind).count() >= SUBSCRIPTIONS_MAX
    {
        return Err(invalid(format!(
            "the limit of {SUBSCRIPTIONS_MAX} client metrics subscriptions has been reached: \
             delete one first"
        )));
    }
    MetricsSubscription::parse(next).map(drop)
}

fn invalid(message: impl Into<String>) -> MetadataError {
    MetadataError::new(ErrorCode::InvalidRequest, message)
}

impl ConfigAlteration {
    pub fn applied_to(
        &self,
        current: &Configs,
        kind: ResourceType,
    ) -> Result<Configs, MetadataError> {
        let changes = match self {
            ConfigAlteration::Replace(next) => return Ok(next.clone()),
            ConfigAlteration::Update(changes) => changes,
        };
        let mut next = current.clone();
        for (key, change) in changes {
            let value = match change {
                KeyChange::Set(value) => value.clone(),
                KeyChange::Delete => {
                    next.remove(key);
                    continue;
                }
                KeyChange::Append(items) => {
                    let mut list = list_of(current, kind, key)?;
                    for item in split(items) {
                        if !list.contains(&item) {
                            list.push(item);
                        }
                    }
                    list.join(",")
                }
                KeyChange::Subtract(items) => {
                    let mut list = list_of(current, kind, key)?;
                    for item in split(items) {
                        if let Some(at) = list.iter().position(|one| *one == item) {
                            list.remove(at);
                        }
                    }
                    list.join(",")
                }
            };
            next.insert(key.clone(), value);
        }
        Ok(next)
    }
}

/// The current items of a list key: its own, or else the key's default. As in Kafka, the static
/// settings of brokers are ignored.
fn list_of<'a>(
    current: &'a Configs,
    kind: ResourceType,
    key: &str,
) -> Result<Vec<&'a str>, MetadataError> {
    let default = match kind {
        ResourceType::Topic => topic_key(key)
            .filter(|key| key.kind == ConfigType::List)
            .and_then(|key| key.default),
        ResourceType::Broker
            if [CORDONED_LOG_DIRS, LEAVING_BROKERS, MAINTENANCE_BROKERS].contains(&key) =>
        {
            Some("")
        }
        ResourceType::Broker => list_setting_default(key),
        ResourceType::Group => is_group_list(key).then_some(""),
        ResourceType::ClientMetrics => MetricsSubscription::is_list(key).then_some(""),
        ResourceType::Link | ResourceType::Tenant => None,
    };
    let default = default.ok_or_else(|| {
        MetadataError::new(
            ErrorCode::InvalidConfig,
            format!("cannot append to or subtract from {key}, because it is not a list"),
        )
    })?;
    let text = current.get(key).map_or(default, String::as_str);
    Ok(split(text).filter(|item| !item.is_empty()).collect())
}

fn split(items: &str) -> impl Iterator<Item = &str> {
    // Like Java's `split`, which drops trailing empty items.
    items.trim_end_matches(',').split(',')
}

fn difference(
    resource: &ConfigResourceId,
    current: &Configs,
    next: &Configs,
) -> Vec<MetadataRecord> {
    let record = |name: &String, value: Option<&String>| {
        MetadataRecord::Config(ConfigRecord {
            resource_type: resource.kind.code(),
            resource_name: resource.name.clone(),
            name: name.clone(),
            value: value.cloned(),
        })
    };
    let set = next
        .iter()
        .filter(|(key, value)| current.get(*key) != Some(value));
    let set = set.map(|(key, value)| record(key, Some(value)));
    let removed = current.keys().filter(|key| !next.contains_key(*key));
    set.chain(removed.map(|key| record(key, None))).collect()
}

#[cfg(test)]
mod tests;
