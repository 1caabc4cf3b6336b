//! The topics in which the controller may have to change replicas or witnesses, so that a pass costs what has changed and not
//! what exists.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_protocol::types::TopicId;

use crate::image::{MetadataDelta, MetadataImage, ResourceType, TopicChange, TopicImage};

/// What a topic needs depends only on the topic itself, on the brokers and on their configs.
#[derive(Debug, Default)]
pub struct UnsettledTopics {
    image: Arc<MetadataImage>,
    topics: BTreeSet<TopicId>,
    /// Whether nothing has changed since the last check.
    is_checked: bool,
}

impl UnsettledTopics {
    /// Adds the topics that have changed since the last call. Returns whether they have to be checked.
    pub fn follow(&mut self, image: &Arc<MetadataImage>) -> bool {
        if !Arc::ptr_eq(&self.image, image) {
            let delta = MetadataDelta::between(&self.image, image);
            let changes_brokers = delta
                .configs
                .iter()
                .any(|it| it.kind == ResourceType::Broker);
            if changes_brokers || !image.has_same_brokers(&self.image) {
                self.topics
                    .extend(image.topics_in_any_order().map(|it| it.id));
            }
            for change in delta.topics {
                match change {
                    TopicChange::Created(new) | TopicChange::Changed { new, .. } => {
                        self.topics.insert(new.id)
                    }
                    TopicChange::Deleted(old) => self.topics.remove(&old.id),
                };
            }
            (self.image, self.is_checked) = (Arc::clone(image), false);
        }
        !self.is_checked && !self.topics.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topics
            .iter()
            .filter_map(|id| self.image.topic_by_id(*id))
    }

    /// Notes that nothing can be done now. The topics that wait for other topics are checked again at the next change.
    pub fn settle(&mut self, is_waiting: impl Fn(&TopicImage) -> bool) {
        let image = &self.image;
        self.topics
            .retain(|id| image.topic_by_id(*id).is_some_and(|it| is_waiting(it)));
        self.is_checked = true;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::MetadataInput;
    use crate::testing::*;

    #[test]
    fn only_changed_and_waiting_topics_are_checked_unless_a_broker_has_changed() {
        let (mut harness, mut unsettled) = (cluster(1), UnsettledTopics::default());
        let mut check = |image: &MetadataImage| {
            let image = Arc::new(image.clone());
            assert!(unsettled.follow(&image));
            let names = BTreeSet::from_iter(unsettled.iter().map(|it| it.name.to_string()));
            unsettled.settle(|it| &*it.name == "waits");
            assert!(!unsettled.follow(&image));
            Vec::from_iter(names)
        };
        for name in ["a", "waits"] {
            create_one(&mut harness, new_topic(name, 1, 1)).unwrap();
        }
        assert_eq!(check(harness.state()), ["a", "waits"]);
        create_one(&mut harness, new_topic("b", 1, 1)).unwrap();
        assert_eq!(check(harness.state()), ["b", "waits"]);
        harness.execute(MetadataInput::RegisterBroker(registration(2)));
        assert_eq!(check(harness.state()), ["a", "b", "waits"]);
    }
}
