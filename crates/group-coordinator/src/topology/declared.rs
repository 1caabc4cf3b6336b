//! A topology as members send it and the log stores it. Nothing in it has been checked.

use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    pub epoch: i32,
    pub subtopologies: Vec<Subtopology>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    pub id: Arc<str>,
    pub source_topics: Vec<String>,
    /// Stored and compared, but never resolved: heartbeats that have any are rejected.
    pub source_topic_regex: Vec<String>,
    pub state_changelog_topics: Vec<InternalTopic>,
    pub repartition_sink_topics: Vec<String>,
    pub repartition_source_topics: Vec<InternalTopic>,
    pub copartition_groups: Vec<CopartitionGroup>,
}

/// A topic that the broker creates for the application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InternalTopic {
    pub name: String,
    /// 0 leaves it to the broker.
    pub partitions: i32,
    /// 0 leaves it to the broker, where CreateTopics has -1.
    pub replication_factor: i16,
    pub configs: Vec<(String, String)>,
}

/// Topics that need equal partition counts, as indexes into the lists of their subtopology.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopartitionGroup {
    pub source_topics: Vec<i16>,
    pub source_topic_regex: Vec<i16>,
    pub repartition_source_topics: Vec<i16>,
}

impl Topology {
    /// The order of the subtopologies does not count; that of all lists in them does.
    pub fn is_same_as(&self, other: &Topology) -> bool {
        self.epoch == other.epoch && self.in_order() == other.in_order()
    }

    /// The topics that the metadata hash covers.
    pub fn required_topics(&self) -> BTreeSet<&str> {
        let mut topics = BTreeSet::new();
        for subtopology in &self.subtopologies {
            topics.extend(subtopology.inputs());
            topics.extend(
                subtopology
                    .state_changelog_topics
                    .iter()
                    .map(|it| &*it.name),
            );
        }
        topics
    }

    /// The subtopologies by id; clients number them, and "10" comes after "9".
    pub(super) fn in_order(&self) -> Vec<&Subtopology> {
        let mut sorted: Vec<_> = self.subtopologies.iter().collect();
        sorted.sort_by_key(|it| (it.id.len(), &it.id));
        sorted
    }
}

impl Subtopology {
    /// The topics that its tasks read.
    pub(super) fn inputs(&self) -> impl Iterator<Item = &str> {
        let repartitioned = self.repartition_source_topics.iter().map(|it| &it.name);
        let names = self.source_topics.iter().chain(repartitioned);
        names.map(String::as_str)
    }

    /// None for an index that is out of range.
    pub(super) fn topics_of(&self, group: &CopartitionGroup) -> impl Iterator<Item = Option<&str>> {
        let source = |&at| Some(&**self.source_topics.get(usize::try_from(at).ok()?)?);
        let repartitioned = |&at| {
            let topics = &self.repartition_source_topics;
            Some(&*topics.get(usize::try_from(at).ok()?)?.name)
        };
        let sources = group.source_topics.iter().map(source);
        sources.chain(group.repartition_source_topics.iter().map(repartitioned))
    }
}
