//! A topology applied to the cluster's topics: its tasks, and the topics that it lacks.
//!
//! Invariant: there are subtopologies unless the problem is missing source topics or wrong
//! partition counts; there are topics to create only if the problem is that they are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::declared::{InternalTopic, Subtopology, Topology};
use super::partition_counts::InternalPartitionCounts;
use super::problems::{InvalidTopology, TopologyObstacle, TopologyProblem};
use crate::common::topics::TopicCatalog;

/// Of all subtopologies together, because each task costs the assignor time and memory. It is as
/// many as a cluster has partitions at most by default.
const TASKS_MAX: i64 = 200_000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfiguredTopology {
    /// Sorted by id.
    pub subtopologies: Option<Vec<ConfiguredSubtopology>>,
    /// The missing internal topics, sorted by name, with their partition counts.
    pub topics_to_create: Vec<InternalTopic>,
    pub problem: Option<TopologyProblem>,
}

/// Its lists are sorted by name, and its internal topics have their partition counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfiguredSubtopology {
    pub id: Arc<str>,
    pub task_count: i32,
    pub source_topics: Vec<String>,
    pub repartition_sink_topics: Vec<String>,
    pub repartition_source_topics: Vec<InternalTopic>,
    pub state_changelog_topics: Vec<InternalTopic>,
}

impl ConfiguredTopology {
    pub fn subtopology(&self, id: &str) -> Option<&ConfiguredSubtopology> {
        let all = self.subtopologies.as_ref()?;
        all.get(all.binary_search_by(|it| (*it.id).cmp(id)).ok()?)
    }
}

impl Topology {
    /// Missing source topics hide some faults: a topology that passed can be invalid later.
    pub fn configure(&self, catalog: &TopicCatalog) -> Result<ConfiguredTopology, InvalidTopology> {
        match configure(self, catalog) {
            Ok(configured) => Ok(configured),
            Err(TopologyObstacle::Invalid(invalid)) => Err(invalid),
            Err(TopologyObstacle::Problem(problem)) => Ok(ConfiguredTopology {
                problem: Some(problem),
                ..ConfiguredTopology::default()
            }),
        }
    }
}

fn configure(
    topology: &Topology,
    catalog: &TopicCatalog,
) -> Result<ConfiguredTopology, TopologyObstacle> {
    topology.check()?;
    let declared = topology.in_order();
    let sources = declared.iter().flat_map(|it| &it.source_topics);
    let missing = sources.filter(|name| catalog.by_name(name).is_none());
    let missing: BTreeSet<_> = missing.map(String::as_str).collect();
    if !missing.is_empty() {
        return Err(TopologyProblem::missing_sources(missing.into_iter()).into());
    }

    let counts = InternalPartitionCounts::decide(&declared, catalog)?;
    let subtopologies = declared.iter().map(|it| with_counts(it, &counts));
    let mut subtopologies = subtopologies.collect::<Result<Vec<_>, _>>()?;
    subtopologies.sort_by(|a, b| a.id.cmp(&b.id));
    let task_count: i64 = subtopologies
        .iter()
        .map(|it| i64::from(it.task_count))
        .sum();
    if task_count > TASKS_MAX {
        let message = format!("The topology has {task_count} tasks; the limit is {TASKS_MAX}.");
        return Err(InvalidTopology::new(message).into());
    }

    let topics_to_create = missing_internal_topics(&subtopologies, catalog)?;
    let names = topics_to_create.iter().map(|it| &*it.name);
    Ok(ConfiguredTopology {
        subtopologies: Some(subtopologies),
        problem: (names.len() > 0).then(|| TopologyProblem::missing_internal(names)),
        topics_to_create,
    })
}

fn with_counts(
    subtopology: &Subtopology,
    counts: &InternalPartitionCounts<'_>,
) -> Result<ConfiguredSubtopology, InvalidTopology> {
    let sorted = |names: &[String]| BTreeSet::from_iter(names).into_iter().cloned().collect();
    let counted = |topics: &[InternalTopic]| {
        let mut topics = topics.to_vec();
        for topic in topics.iter_mut().filter(|it| it.partitions == 0) {
            topic.partitions = counts.needed(&topic.name);
        }
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        topics
    };
    Ok(ConfiguredSubtopology {
        id: Arc::clone(&subtopology.id),
        task_count: counts.task_count(subtopology)?,
        source_topics: sorted(&subtopology.source_topics),
        repartition_sink_topics: sorted(&subtopology.repartition_sink_topics),
        repartition_source_topics: counted(&subtopology.repartition_source_topics),
        state_changelog_topics: counted(&subtopology.state_changelog_topics),
    })
}

/// Of two definitions of a topic, the later one counts.
fn missing_internal_topics(
    subtopologies: &[ConfiguredSubtopology],
    catalog: &TopicCatalog,
) -> Result<Vec<InternalTopic>, TopologyProblem> {
    let lists = subtopologies
        .iter()
        .flat_map(|it| [&it.repartition_source_topics, &it.state_changelog_topics]);
    let by_name: BTreeMap<_, _> = lists.flatten().map(|it| (&it.name, it)).collect();
    let mut missing = Vec::new();
    for (name, topic) in by_name {
        match catalog.by_name(name) {
            None => missing.push(topic.clone()),
            Some(existing) if existing.partition_count == topic.partitions => {}
            Some(existing) => {
                return Err(TopologyProblem::wrong_partition_counts(format!(
                    "Existing topic {name} has different number of partitions: expected {}, found {}",
                    topic.partitions, existing.partition_count
                )));
            }
        }
    }
    Ok(missing)
}
