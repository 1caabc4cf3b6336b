//! Replaces a mirror by a clone of the records that it shares with its source.
//!
//! The link first sets the whole mirror aside as a clone. The new mirror is a clone of that one, and takes the place of the
//! old mirror in the same batch, with its name, configs and brokers. It keeps the topic ID too, unless the object store knows
//! other records by that ID.

use ottla_protocol::ErrorCode;

use super::topic_plan::TopicPlan;
use super::{CreatedTopicDescription, CreationDefaults, MetadataError, TopicSpec};
use crate::config::MirrorConfig;
use crate::image::{MetadataImage, TopicImage};
use crate::record::{MetadataRecord, RemoveTopicRecord};

/// Whether a topic was set aside from this very mirror, and not from an earlier one with its name or ID.
pub fn is_set_aside_from(aside: &TopicImage, mirror: &TopicImage) -> bool {
    let first_group = |it: &TopicImage| it.partitions.first().map(|it| it.group_id);
    let source = aside.origin.as_ref().and_then(|it| it.sources.first());
    aside.is_set_aside()
        && source == Some(&mirror.id)
        && first_group(aside) > first_group(mirror)
        && aside.partitions.len() == mirror.partitions.len()
}

pub(super) fn replace_mirror(
    image: &MetadataImage,
    defaults: &CreationDefaults,
    spec: &TopicSpec,
    fits: impl Fn(&[MetadataRecord]) -> bool,
) -> Result<(Vec<MetadataRecord>, CreatedTopicDescription), MetadataError> {
    let aside = spec.clone_of.as_ref().and_then(|it| image.topic(&it.topic));
    let is_mirror = |it: &TopicImage| MirrorConfig::of(&it.configs).is_some_and(|it| it.is_mirror);
    let mirror = image
        .topic(&spec.name)
        .filter(|it| is_mirror(it) && aside.is_some_and(|aside| is_set_aside_from(aside, it)))
        .ok_or_else(|| {
            let text = format!(
                "topic {} is not a mirror whose records have been set aside",
                spec.name
            );
            MetadataError::new(ErrorCode::InvalidRequest, text)
        })?;
    let removal = MetadataRecord::RemoveTopic(RemoveTopicRecord {
        topic_id: mirror.id,
    });
    let mut without = image.clone();
    without.apply(&removal);
    let configs = mirror.configs.iter();
    let configs = configs.map(|(name, value)| (name.clone(), Some(value.clone())));
    let spec = TopicSpec {
        configs: configs.collect(),
        ..spec.clone()
    };
    let mut plan = TopicPlan::for_replacement(&without, defaults, mirror);
    let created = plan.create(&spec)?;
    let records = plan.into_records(fits)?;
    Ok(([vec![removal], records].concat(), created))
}
