//! The rules for the configs of links and mirrors.

use std::collections::BTreeMap;

use ottla_protocol::extensions::links::{
    CLUSTER_ID, LinkSettings, MADE_PREFIX, MIRROR, MIRROR_SOURCE_ID, PREFIX, REGISTRY_URL, SERVERS,
    WAS_PRIMARY, check_link_name, is_client_setting, is_mirror_config, is_secret,
};
use ottla_protocol::{BrokerEpoch, ErrorCode, NodeId, TopicId};

use super::{ConfigAlteration, MetadataError};
use crate::config::{MIRROR_HISTORY, MirrorConfig};
use crate::image::{Configs, MetadataImage};
use crate::record::{MetadataRecord, ProducerIdsRecord, SchemaContextRecord};
use crate::registry::{DEFAULT_CONTEXT, RegistryState};
use crate::topic_name::is_internal;

const LINKS_MAX: usize = 64;
/// A cluster with a link hands out no producer IDs below this one.
pub const LINKED_PRODUCER_IDS_MIN: i64 = 1 << 32;
/// Such clusters begin at one of this many multiples of 2²⁸, all of which leave room for the mark of jobs.
const PRODUCER_ID_STARTS: u64 = 500_000;
/// Two linked clusters hand out schema IDs from alternating blocks of this size.
const SCHEMA_ID_BLOCK: i32 = 10_000;

fn invalid(text: impl Into<String>) -> MetadataError {
    MetadataError::new(ErrorCode::InvalidConfig, text)
}

/// Checks the next configs of a link, and completes them. A link is deleted by removing its servers.
pub(super) fn settle_link(
    image: &MetadataImage,
    name: &str,
    change: &ConfigAlteration,
    (current, next): (&Configs, &mut Configs),
) -> Result<(), MetadataError> {
    check_link_name(name).map_err(invalid)?;
    let mirror = image.mirrors_of(name).next().map(|it| it.0.name.clone());
    if !next.contains_key(SERVERS) {
        if current.is_empty() && !next.is_empty() {
            return Err(invalid(format!("link {name} does not exist")));
        }
        next.clear();
        return mirror.map_or(Ok(()), |it| {
            Err(invalid(format!(
                "link {name} still has mirrors, such as {it}: promote or delete them first"
            )))
        });
    }
    let differs = |key: &str| current.get(key) != next.get(key);
    if let Some(key) = [CLUSTER_ID, PREFIX]
        .into_iter()
        .find(|it| differs(it) && mirror.is_some())
    {
        return Err(invalid(format!(
            "{key} cannot be changed while the link has mirrors"
        )));
    }
    // What the link has noted about one source would be wrong for another.
    let has_other_source = differs(CLUSTER_ID);
    // Whoever can change a link must not be able to have its password sent elsewhere.
    let is_destination = |key: &str| {
        [SERVERS, REGISTRY_URL].contains(&key) || (is_client_setting(key) && !is_secret(key))
    };
    if let ConfigAlteration::Update(changes) = change
        && changes.keys().any(|it| is_destination(it) && differs(it))
    {
        next.retain(|key, _| !is_secret(key) || changes.contains_key(key));
    }
    next.retain(|key, _| !has_other_source || !key.starts_with(MADE_PREFIX));
    if Some(
        LinkSettings::parse(next)
            .map_err(invalid)?
            .cluster_id
            .as_str(),
    ) == image.cluster_id()
    {
        return Err(invalid("the source of a link must be another cluster"));
    } else if current.is_empty() && image.link_configs().count() >= LINKS_MAX {
        return Err(invalid(format!(
            "the limit of {LINKS_MAX} links has been reached: delete one first"
        )));
    }
    if [current, next]
        .iter()
        .any(|it| LinkSettings::parse(it).is_ok_and(|it| it.is_primary))
    {
        next.insert(WAS_PRIMARY.to_owned(), String::new());
    }
    Ok(())
}

/// The source of a link may have given out schema IDs that were not copied, and may go on. So this cluster continues with IDs that
/// the source will not reach, and that it does not choose at its own promotion.
pub(super) fn skip_schema_ids(
    image: &MetadataImage,
    registry: &RegistryState,
    link: &LinkSettings,
) -> Vec<MetadataRecord> {
    let is_odd = image.cluster_id() < Some(&link.cluster_id);
    let mut highest = BTreeMap::from([(DEFAULT_CONTEXT, 0)]);
    for subject in registry.subjects() {
        let known = highest.entry(subject.context()).or_default();
        *known = registry
            .versions(subject)
            .map(|it| it.id)
            .fold(*known, i32::max);
    }
    let record = |(context, highest): (&str, i32)| {
        let last_id =
            own_block_after(highest, is_odd).filter(|it| *it > registry.last_id(context))?;
        Some(MetadataRecord::SchemaContext(SchemaContextRecord {
            context: context.to_owned(),
            last_id,
            is_deleted: false,
        }))
    };
    highest.into_iter().filter_map(record).collect()
}

/// The start of the first block of this cluster that lies a whole block beyond an ID.
fn own_block_after(id: i32, is_odd: bool) -> Option<i32> {
    let block = id / SCHEMA_ID_BLOCK + 2;
    (block + i32::from((block % 2 == 1) != is_odd)).checked_mul(SCHEMA_ID_BLOCK)
}

/// Producers that move between clusters keep their IDs, and two producers with one ID would lose records as duplicates. So
/// the first link moves the IDs to a place that follows from the cluster's random ID.
pub(super) fn move_producer_ids(image: &MetadataImage) -> Option<MetadataRecord> {
    let hash = image.cluster_id()?.bytes().fold(0, |hash, it| {
        (hash * 257 + u64::from(it)) % PRODUCER_ID_STARTS
    });
    let record = ProducerIdsRecord {
        broker_id: NodeId::NONE,
        broker_epoch: BrokerEpoch::NONE,
        next_producer_id: LINKED_PRODUCER_IDS_MIN + ((hash as i64) << 28),
    };
    (image.next_producer_id() < LINKED_PRODUCER_IDS_MIN)
        .then_some(MetadataRecord::ProducerIds(record))
}

/// A request that replaces all configs of a topic neither makes it a mirror nor promotes it.
pub(super) fn keep_mirror(current: &Configs, next: &mut Configs) {
    next.retain(|name, _| !is_mirror_config(name));
    next.extend(
        current
            .iter()
            .filter(|it| is_mirror_config(it.0))
            .map(|(name, value)| (name.clone(), value.clone())),
    );
}

/// Checks the next configs of a topic, and begins a generation if it becomes a mirror.
pub(super) fn settle_mirror(
    image: &MetadataImage,
    topic: &str,
    current: &Configs,
    next: &mut Configs,
) -> Result<(), MetadataError> {
    let link_of = |configs: &Configs| configs.get(MIRROR).map(|it| it.trim().to_owned());
    let keep = |name: &str, next: &mut Configs| match current.get(name) {
        Some(value) => next.insert(name.to_owned(), value.clone()),
        None => next.remove(name),
    };
    keep(MIRROR_HISTORY, next);
    keep(crate::config::BACKUP_SOURCE, next);
    let Some(link) = link_of(next).filter(|it| Some(it) != link_of(current).as_ref()) else {
        keep(MIRROR_SOURCE_ID, next);
        return Ok(());
    };
    if let Some(other) = link_of(current) {
        return Err(invalid(format!(
            "topic {topic} is already a mirror of link {other}"
        )));
    } else if is_internal(topic) {
        return Err(invalid("an internal topic cannot be a mirror"));
    } else if image.link(&link).is_none() {
        return Err(invalid(format!(
            "{MIRROR} must name a link: run `ottla link list` to see all links"
        )));
    }
    let first = if image.topic(topic).is_some() { 2 } else { 1 };
    let generation = MirrorConfig::of(current).map_or(first, |it| it.generation.saturating_add(1));
    next.insert(MIRROR_HISTORY.to_owned(), format!("{generation} {link}"));
    Ok(())
}

/// The ID of a new topic if it is that of its source, which some clients need in order to move without a restart.
pub(super) fn mirrored_id(image: &MetadataImage, configs: &Configs) -> Option<TopicId> {
    let mirror = MirrorConfig::of(configs)?;
    let has_same_name = image.link(&mirror.link)?.prefix.is_empty();
    mirror
        .source_id
        .filter(|it| has_same_name && image.is_free_topic_id(*it))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::ResourceType;
    use crate::operations::KeyChange;
    use crate::record::{ConfigRecord, TopicRecord};
    use crate::testing::{cluster, topic_id};

    fn configs(text: &str) -> Configs {
        text.split_whitespace()
            .filter_map(|it| it.split_once('='))
            .map(|(name, value)| (name.into(), value.into()))
            .collect()
    }

    const LINK: &str = "bootstrap.servers=a:1 source.cluster.id=c sasl.password=p";

    fn with_link() -> MetadataImage {
        let mut image = MetadataImage::default();
        for (name, value) in configs(LINK) {
            let resource_type = ResourceType::Link.code();
            image.apply(&MetadataRecord::Config(ConfigRecord {
                resource_type,
                resource_name: "dr".into(),
                name,
                value: Some(value),
            }));
        }
        image
    }

    #[test]
    fn a_password_is_removed_when_its_destination_changes() {
        for (text, is_kept) in [
            ("topics=a", true),
            ("bootstrap.servers=a:1", true),
            ("bootstrap.servers=b:1 sasl.password=p", true),
            ("bootstrap.servers=b:1", false),
            ("security.protocol=SASL_PLAINTEXT", false),
            ("schemas=true schema.registry.url=http://b", false),
        ] {
            let change = ConfigAlteration::Update(
                configs(text)
                    .into_iter()
                    .map(|(name, it)| (name, KeyChange::Set(it)))
                    .collect(),
            );
            let mut next = change
                .applied_to(&configs(LINK), ResourceType::Link)
                .unwrap();
            settle_link(&with_link(), "dr", &change, (&configs(LINK), &mut next)).unwrap();
            assert_eq!(next.contains_key("sasl.password"), is_kept, "{text}");
        }
    }

    #[test]
    fn a_job_that_writes_to_a_mirror_is_held_by_its_link() {
        let mut image = cluster(1).state().clone();
        image.apply(&MetadataRecord::Topic(TopicRecord {
            name: "out".into(),
            topic_id: topic_id(1),
        }));
        let (topic, job) = (
            (ResourceType::Topic, "out"),
            (ResourceType::Group, "ottla.job.f"),
        );
        for ((kind, resource), name, value) in [
            (topic, "ottla.mirror", "dr"),
            (job, "ottla.function.topic", "in"),
            (job, "ottla.function.to", "out"),
        ] {
            image.apply(&MetadataRecord::Config(ConfigRecord {
                resource_type: kind.code(),
                resource_name: resource.into(),
                name: name.into(),
                value: Some(value.into()),
            }));
        }
        assert_eq!(image.link_holding_job(job.1), Some("dr"));
    }

    #[test]
    fn two_clusters_never_continue_in_the_same_block_of_schema_ids() {
        for id in [0, 3, 9_999, 20_001, 35_000] {
            let [odd, even] = [true, false].map(|it| own_block_after(id, it).unwrap());
            assert!(odd.min(even) > id + SCHEMA_ID_BLOCK);
            assert_eq!([odd, even].map(|it| it / SCHEMA_ID_BLOCK % 2), [1, 0]);
        }
        assert_eq!(own_block_after(i32::MAX - 5, true), None);
    }

    #[test]
    fn each_conversion_begins_a_generation_that_clients_cannot_choose() {
        let (image, mut current) = (with_link(), Configs::new());
        for (text, expected) in [
            ("ottla.mirror.history=7", None),
            ("ottla.mirror=dr", Some((1, true))),
            ("ottla.mirror=dr ottla.mirror.history=7", Some((1, true))),
            ("", Some((1, false))),
            ("ottla.mirror=dr", Some((2, true))),
        ] {
            let mut next = configs(text);
            settle_mirror(&image, "t", &current, &mut next).unwrap();
            assert_eq!(
                MirrorConfig::of(&next).map(|it| (it.generation, it.is_mirror)),
                expected,
                "{text}"
            );
            current = next;
        }
        assert!(settle_mirror(&image, "t", &current, &mut configs("ottla.mirror=")).is_err());
        assert!(
            settle_mirror(
                &image,
                "t",
                &Configs::new(),
                &mut configs("ottla.mirror=other")
            )
            .is_err()
        );
        let mut replaced = configs("retention.ms=1");
        keep_mirror(&current, &mut replaced);
        assert_eq!(MirrorConfig::of(&replaced), MirrorConfig::of(&current));
    }
}
