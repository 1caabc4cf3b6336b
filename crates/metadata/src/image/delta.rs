//! The changes between two images. The cost depends on the number of changes, not on the size of
//! the images.

use std::sync::Arc;

use imbl::ordmap::DiffItem;

use super::{ConfigResourceId, MetadataImage, TopicImage};

/// The differences between an older and a newer image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataDelta {
    /// Ordered by topic id.
    pub topics: Vec<TopicChange>,
    /// Other resources whose configurations changed, in order.
    pub configs: Vec<ConfigResourceId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicChange {
    Created(Arc<TopicImage>),
    Deleted(Arc<TopicImage>),
    /// Partitions or configurations changed.
    Changed {
        old: Arc<TopicImage>,
        new: Arc<TopicImage>,
    },
}

impl MetadataDelta {
    /// The changes from `old` to `new`. From the empty image, that is everything.
    pub fn between(old: &MetadataImage, new: &MetadataImage) -> Self {
        let mut topics = Vec::new();
        for item in old.topics.diff(&new.topics) {
            match item {
                DiffItem::Add(_, topic) => topics.push(TopicChange::Created(topic.clone())),
                DiffItem::Remove(_, topic) => topics.push(TopicChange::Deleted(topic.clone())),
                DiffItem::Update {
                    old: (_, old),
                    new: (_, new),
                } => {
                    let (old, new) = (old.clone(), new.clone());
                    // A mirror that is deleted and created again has the same ID.
                    if old
                        .partitions
                        .first()
                        .zip(new.partitions.first())
                        .is_some_and(|(old, new)| old.group_id != new.group_id)
                    {
                        topics.extend([TopicChange::Deleted(old), TopicChange::Created(new)]);
                    } else {
                        topics.push(TopicChange::Changed { old, new });
                    }
                }
            }
        }
        let configs = old.configs.diff(&new.configs).map(|item| match item {
            DiffItem::Add(resource, _) | DiffItem::Remove(resource, _) => resource.clone(),
            DiffItem::Update {
                new: (resource, _), ..
            } => resource.clone(),
        });
        Self {
            topics,
            configs: configs.collect(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.topics.is_empty() && self.configs.is_empty()
    }
}
