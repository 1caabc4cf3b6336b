//! Whether a job follows the partitions that producers have chosen, or places keys by their hash.
//!
//! The rule follows from the partition counts of the job's topics, until one of those topics changes. The controller then
//! stores the rule in the config [`PLACEMENT`] of the job's group, so that no key moves.

use std::collections::BTreeMap;

use ottla_protocol::extensions::growth::PARTITIONS_MAX;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_PARTITIONER, FUNCTION_TO, PLACEMENT, job_source, job_targets,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::forwarding_group;

use super::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use crate::config::{forwarding_targets, key_index_config};

/// A function, or a job that forwards records.
#[derive(Debug)]
pub(crate) struct WritingJob<'a> {
    pub(crate) group: String,
    pub(crate) source: &'a str,
    /// They include the dead-letter topic.
    pub(crate) targets: Vec<&'a str>,
}

impl MetadataImage {
    /// The functions and the jobs that forward records.
    pub(crate) fn writing_jobs(&self) -> impl Iterator<Item = WritingJob<'_>> {
        let is_function = |configs| JobKind::of_group(configs) == Some(JobKind::Function);
        let functions = self.defined_jobs().filter(move |it| is_function(it.1));
        let functions = functions.map(|(group, configs)| WritingJob {
            group: group.to_owned(),
            source: job_source(configs).unwrap_or_default(),
            targets: job_targets(configs).collect(),
        });
        let forwarding = self.job_topics().map(|topic| WritingJob {
            group: forwarding_group(&topic.name),
            source: &topic.name,
            targets: forwarding_targets(&topic.configs).collect(),
        });
        functions.chain(forwarding.filter(|it| !it.targets.is_empty()))
    }

    /// The topics to which the jobs that read a topic write, including their dead-letter topics.
    pub fn job_targets_of(&self, source: &str) -> Vec<&str> {
        let readers = self.writing_jobs().filter(|it| it.source == source);
        readers.flat_map(|it| it.targets).collect()
    }

    /// The number of partitions modulo which a job keeps the partition of a key. Returns `None` if murmur2 places the keys.
    pub fn placement_base(&self, group: &str, source: &str, target: &str) -> Option<usize> {
        let (from, to) = (self.topic(source)?, self.topic(target)?);
        let none = Configs::new();
        let configs = self.group_configs(group).unwrap_or(&none);
        let asks_for_hash =
            configs.get(FUNCTION_PARTITIONER).map(|it| it.trim()) == Some("murmur2");
        if asks_for_hash || key_index_config(&to.configs).is_some() {
            return None;
        }
        let counts = [from.partitions.len(), to.partitions.len()];
        let base = match stored_bases(configs).get(target) {
            Some(stored) => *stored,
            None if counts[0] == counts[1] && !self.function_can_grow(configs) => counts[0],
            None => 0,
        };
        (base > 0 && counts.iter().all(|it| it % base == 0)).then_some(base)
    }

    /// The configs that are set for a group.
    pub fn group_configs(&self, group: &str) -> Option<&Configs> {
        let resource = ConfigResourceId {
            kind: ResourceType::Group,
            name: group.to_owned(),
        };
        self.config(&resource).map(|it| &**it)
    }

    fn function_can_grow(&self, configs: &Configs) -> bool {
        let targets = configs
            .get(FUNCTION_TO)
            .into_iter()
            .flat_map(|it| it.split(','));
        let mut topics = targets
            .chain(job_source(configs))
            .filter_map(|it| self.topic(it.trim()));
        topics.any(|it| it.configs.contains_key(PARTITIONS_MAX))
    }
}

/// By target. The value 0 stands for murmur2.
pub(crate) fn stored_bases(configs: &Configs) -> BTreeMap<&str, usize> {
    let items = configs
        .get(PLACEMENT)
        .into_iter()
        .flat_map(|it| it.split(','));
    let pairs = items.filter_map(|it| it.trim().split_once(':'));
    pairs
        .filter_map(|(topic, base)| Some((topic, base.parse().ok()?)))
        .collect()
}
