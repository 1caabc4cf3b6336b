//! The topics in an image that can grow, or are growing.

use std::sync::Arc;

use ottla_protocol::TopicId;

use super::{MetadataImage, TopicImage};

impl MetadataImage {
    /// The topics with a config of growth, ordered by ID.
    pub fn growing_topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.growing_topics
            .iter()
            .filter_map(|id| self.topics.get(id))
    }

    pub fn is_growing(&self, id: TopicId) -> bool {
        self.growing_topics.contains(&id)
    }
}
