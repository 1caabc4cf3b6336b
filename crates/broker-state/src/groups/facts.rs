//! The topics and settings that consumer, share and streams groups depend on, from the cluster metadata.
//!
//! They are brought up to date when a coordinator needs them, once for all coordinators of this broker. The cost is that
//! of the changes since, unless a broker has come or gone or moved to another rack.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ottla_group_coordinator::common::cluster::ClusterFacts;
use ottla_group_coordinator::common::topics::{Racks, TopicCatalog, TopicFacts};
use ottla_group_coordinator::config::{GroupSettings, GroupTiming};
use ottla_group_coordinator::machine::{GroupInput, GroupStateMachine};
use ottla_metadata::config::GroupConfigDefaults;
use ottla_metadata::image::{
    Configs, MetadataDelta, MetadataImage, ResourceType, TopicChange, TopicImage,
};
use ottla_protocol::NodeId;
use parking_lot::Mutex;

use crate::dynamic_config::DynamicConfig;
use crate::metadata_cache::MetadataCache;
use crate::shard::MetadataFeed;

/// The facts, and the image that they are from.
#[derive(Default)]
struct BuiltFacts {
    image: Arc<MetadataImage>,
    facts: Arc<ClusterFacts>,
}

pub(super) fn facts_feed(
    metadata_cache: Arc<MetadataCache>,
    dynamic_config: Arc<DynamicConfig>,
) -> MetadataFeed<GroupStateMachine> {
    // Held while the facts are built: other coordinators wait for the same ones.
    let built = Mutex::new(BuiltFacts::default());
    Arc::new(move |fed| {
        let end = Some(metadata_cache.end_offset());
        if std::mem::replace(fed, end) == end {
            return None;
        }
        let mut built = built.lock();
        let image = metadata_cache.current();
        if !Arc::ptr_eq(&image, &built.image) {
            let facts = built.updated(&image, &dynamic_config.topic_defaults().groups);
            let facts = Arc::new(facts);
            *built = BuiltFacts { image, facts };
        }
        Some(GroupInput::Cluster(Arc::clone(&built.facts)))
    })
}

impl BuiltFacts {
    fn updated(&self, image: &MetadataImage, defaults: &GroupConfigDefaults) -> ClusterFacts {
        let groups = image.resources_with_configs();
        let groups = groups.filter(|resource| resource.kind == ResourceType::Group);
        let group_settings = groups.filter_map(|resource| {
            Some((
                resource.name.clone(),
                settings(defaults, image.config(resource)?),
            ))
        });
        ClusterFacts {
            topics: self.catalog(image),
            default_settings: settings(defaults, &Configs::new()),
            group_settings: group_settings.collect(),
            #[cfg(ottla_sim)]
            is_free_while_revoking: ottla_platform::planted::PlantedBug::FreeWhileRevoking
                .is_active(),
        }
    }

    fn catalog(&self, image: &MetadataImage) -> TopicCatalog {
        let mut catalog = self.facts.topics.clone();
        let mut racks = RackSets::of(image);
        for change in MetadataDelta::between(&self.image, image).topics {
            match change {
                TopicChange::Deleted(topic) => catalog.remove(topic.id),
                TopicChange::Created(new) | TopicChange::Changed { new, .. } => {
                    catalog.insert(racks.facts(&new));
                }
            }
        }
        if racks.by_broker != RackSets::of(&self.image).by_broker {
            image
                .topics()
                .for_each(|it| catalog.insert(racks.facts(it)));
        }
        catalog
    }
}

/// The racks of brokers, and of sets of replicas: there are few different ones.
struct RackSets {
    by_broker: BTreeMap<NodeId, Arc<str>>,
    by_replicas: BTreeMap<Vec<NodeId>, Racks>,
}

impl RackSets {
    fn of(image: &MetadataImage) -> Self {
        let brokers = image.brokers();
        let in_racks = brokers.filter_map(|it| Some((it.id, it.rack.as_deref()?.into())));
        Self {
            by_broker: in_racks.collect(),
            by_replicas: BTreeMap::new(),
        }
    }

    fn facts(&mut self, topic: &TopicImage) -> TopicFacts {
        let mut racks = Vec::new();
        if !self.by_broker.is_empty() {
            racks.extend(topic.partitions.iter().map(|it| self.racks(&it.replicas)));
        }
        if racks.iter().all(|it| it.is_empty()) {
            racks = Vec::new();
        }
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        TopicFacts::with_racks(topic.id, Arc::clone(&topic.name), count, racks)
    }

    fn racks(&mut self, replicas: &[NodeId]) -> Racks {
        let racks = self
            .by_replicas
            .entry(replicas.to_vec())
            .or_insert_with(|| {
                let racks = replicas.iter().filter_map(|it| self.by_broker.get(it));
                racks
                    .cloned()
                    .collect::<BTreeSet<_>>()
                    .into_iter()
                    .collect()
            });
        Arc::clone(racks)
    }
}

fn settings(defaults: &GroupConfigDefaults, configs: &Configs) -> GroupSettings {
    let number = |name: &str| defaults.number(configs, name);
    let int = |name: &str| i32::try_from(number(name)).unwrap_or(i32::MAX);
    let timing = |group_type| GroupTiming {
        session_timeout_ms: int(&format!("{group_type}.session.timeout.ms")),
        heartbeat_interval_ms: int(&format!("{group_type}.heartbeat.interval.ms")),
        assignment_interval_ms: int(&format!("{group_type}.assignment.interval.ms")),
    };
    GroupSettings {
        consumer: timing("consumer"),
        share: timing("share"),
        streams: timing("streams"),
        initial_rebalance_delay_ms: int("streams.initial.rebalance.delay.ms"),
        standby_replicas: usize::try_from(number("streams.num.standby.replicas")).unwrap_or(0),
        rack_aware_tags: defaults
            .list(configs, "streams.rack.aware.assignment.tags")
            .into(),
        task_offset_interval_ms: int("streams.task.offset.interval.ms"),
        acceptable_recovery_lag: number("streams.acceptable.recovery.lag"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_of_group_configs_are_the_coordinators() {
        let defaults = GroupConfigDefaults::default();
        assert_eq!(
            settings(&defaults, &Configs::new()),
            GroupSettings::default()
        );
    }
}
