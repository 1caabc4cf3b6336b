//! How many partitions the internal topics of a topology need, in three steps:
//!
//! 1. a repartition topic gets the count that the topology fixes, or else that of the largest input
//!    of a subtopology that writes it;
//! 2. the repartition topics of a copartition group get the count of the group;
//! 3. a changelog gets one partition for each task of its subtopology.
//!
//! The results must be Kafka's even where they are odd: its topics may exist already.

use std::collections::{BTreeMap, BTreeSet};

use super::declared::Subtopology;
use super::problems::{InvalidTopology, TopologyObstacle, TopologyProblem};
use crate::common::topics::TopicCatalog;

pub(super) struct InternalPartitionCounts<'a> {
    catalog: &'a TopicCatalog,
    decided: BTreeMap<&'a str, i32>,
}

impl<'a> InternalPartitionCounts<'a> {
    /// The subtopologies have been checked, and their source topics exist.
    pub(super) fn decide(
        subtopologies: &[&'a Subtopology],
        catalog: &'a TopicCatalog,
    ) -> Result<Self, TopologyObstacle> {
        let topics = subtopologies
            .iter()
            .flat_map(|it| &it.repartition_source_topics);
        let repartitioned: BTreeSet<_> = topics.clone().map(|it| &*it.name).collect();
        let fixed = topics.filter(|it| it.partitions != 0);
        let fixed: BTreeMap<_, _> = fixed.map(|it| (&*it.name, it.partitions)).collect();
        let decided = fixed.clone();
        let mut counts = Self { catalog, decided };

        counts.pass_downstream(subtopologies);
        let mut sinks = subtopologies
            .iter()
            .flat_map(|it| &it.repartition_sink_topics);
        if !sinks.all(|name| counts.decided.contains_key(&**name)) {
            return Err(undecided(
                ". There may be loops in the topology that cannot be resolved.",
            ));
        }
        if !repartitioned
            .iter()
            .all(|it| counts.decided.contains_key(it))
        {
            return Err(undecided(
                ", because a repartition source topic is never used as a sink topic.",
            ));
        }

        let fixed_counts = fixed.keys().map(|name| counts.actual(name)).collect();
        for subtopology in subtopologies {
            for group in &subtopology.copartition_groups {
                let topics = subtopology.topics_of(group).flatten();
                let (internal, external): (BTreeMap<_, _>, _) = topics
                    .map(|name| (name, counts.actual(name)))
                    .partition(|(name, _)| repartitioned.contains(name));
                let count = copartitioned_count(&internal, &external, &fixed_counts)?;
                for (name, own) in internal {
                    if own != count && fixed.contains_key(name) {
                        return Err(fixed_differently(name, own, count).into());
                    }
                    counts.decided.insert(name, count);
                }
            }
        }

        let mut changelogs = Vec::new();
        for subtopology in subtopologies {
            let count = counts.task_count(subtopology)?;
            let topics = subtopology.state_changelog_topics.iter();
            changelogs.extend(topics.map(|it| (&*it.name, count)));
        }
        counts.decided.extend(changelogs);
        Ok(counts)
    }

    /// What an internal topic should have.
    pub(super) fn needed(&self, topic: &str) -> i32 {
        self.decided.get(topic).copied().unwrap_or(0)
    }

    pub(super) fn task_count(&self, subtopology: &Subtopology) -> Result<i32, InvalidTopology> {
        let largest = subtopology.inputs().map(|name| self.actual(name)).max();
        let message = || format!("No source topics found for subtopology {}", subtopology.id);
        largest
            .filter(|&it| it > 0)
            .ok_or_else(|| InvalidTopology::new(message()))
    }

    /// What a topic has, or will have when it is created.
    fn actual(&self, topic: &str) -> i32 {
        let existing = self.catalog.by_name(topic);
        existing.map_or_else(|| self.needed(topic), |it| it.partition_count)
    }

    /// Kafka sweeps over the subtopologies again and again, and decides the sinks of one as soon as
    /// any of its inputs is known. This visits each only in the first sweep and in those in which
    /// it has news.
    fn pass_downstream(&mut self, subtopologies: &[&'a Subtopology]) {
        let mut readers = BTreeMap::<&str, Vec<usize>>::new();
        for (at, subtopology) in subtopologies.iter().enumerate() {
            for topic in &subtopology.repartition_source_topics {
                readers.entry(&topic.name).or_default().push(at);
            }
        }
        let mut is_done = vec![false; subtopologies.len()];
        let mut visits: BTreeSet<_> = (0..subtopologies.len()).map(|at| (0, at)).collect();
        while let Some((sweep, at)) = visits.pop_first() {
            if is_done[at] {
                continue;
            }
            let subtopology = subtopologies[at];
            let sources = subtopology.source_topics.iter().map(|it| self.actual(it));
            let repartitioned = subtopology.repartition_source_topics.iter();
            let known = repartitioned.filter_map(|it| self.decided.get(&*it.name).copied());
            let Some(count) = sources.chain(known).max() else {
                continue;
            };
            is_done[at] = true;
            for sink in &subtopology.repartition_sink_topics {
                self.decided.entry(sink).or_insert(count);
                let readers = readers.remove(&**sink).into_iter().flatten();
                visits.extend(readers.map(|reader| (sweep + usize::from(reader <= at), reader)));
            }
        }
    }
}

/// Source topics decide. A group without any takes, as in Kafka, the count of the fixed repartition
/// topics of the *whole* topology; if there are none, that of its largest topic.
fn copartitioned_count(
    internal: &BTreeMap<&str, i32>,
    external: &BTreeMap<&str, i32>,
    fixed_counts: &BTreeSet<i32>,
) -> Result<i32, TopologyProblem> {
    if let Some(&count) = external.values().next() {
        let all_agree = external.values().all(|&it| it == count);
        return all_agree.then_some(count).ok_or_else(|| unequal(external));
    }
    if fixed_counts.len() > 1 && !internal.is_empty() {
        return Err(unequal(internal));
    }
    Ok(*fixed_counts
        .first()
        .or(internal.values().max())
        .unwrap_or(&0))
}

fn undecided(reason: &str) -> TopologyObstacle {
    let message =
        format!("Failed to compute number of partitions for all repartition topics{reason}");
    InvalidTopology::new(message).into()
}

fn unequal(counts: &BTreeMap<&str, i32>) -> TopologyProblem {
    let counts: Vec<_> = counts
        .iter()
        .map(|(name, it)| format!("{name}={it}"))
        .collect();
    TopologyProblem::wrong_partition_counts(format!(
        "Following topics do not have the same number of partitions: [{{{}}}]",
        counts.join(", ")
    ))
}

fn fixed_differently(topic: &str, own: i32, count: i32) -> TopologyProblem {
    TopologyProblem::wrong_partition_counts(format!(
        "Number of partitions [{own}] of repartition topic [{topic}] doesn't match number of \
         partitions [{count}] of the source topic."
    ))
}
