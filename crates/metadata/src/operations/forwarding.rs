//! The checks of a topic's forwarding that concern other topics and the brokers.

use std::collections::{BTreeMap, BTreeSet};

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{job_source, job_targets, redrive_topic};

use super::MetadataError;
use super::function_state::objection_to_writer;
use crate::config::{forwarding_targets, is_job_topic, key_index_config};
use crate::image::{Configs, MetadataImage, TopicImage};
use crate::topic_name::is_internal;

/// The topics that forward to each other, as they will be after a request.
pub(super) struct ForwardingPlan<'a> {
    image: &'a MetadataImage,
    /// The targets of the topics that the request creates or changes.
    planned: BTreeMap<String, Vec<String>>,
    /// The source and a target of each function or push subscription that the request creates or changes.
    planned_jobs: Vec<(String, String)>,
    needs_targets: bool,
}

/// A key would move to a partition that knows nothing of its earlier records.
pub(super) fn check_may_grow(topic: &TopicImage) -> Result<(), MetadataError> {
    key_index_config(&topic.configs).map_or(Ok(()), |key| {
        let value = topic.configs[key].trim();
        let text = format!("partitions cannot be added to a topic with {key}={value}, because its keys would change their partitions");
        Err(MetadataError::new(ErrorCode::InvalidPartitions, text))
    })
}

impl<'a> ForwardingPlan<'a> {
    pub(super) fn new(image: &'a MetadataImage) -> ForwardingPlan<'a> {
        ForwardingPlan {
            image,
            planned: BTreeMap::new(),
            planned_jobs: Vec::new(),
            needs_targets: true,
        }
    }

    /// The target of a restored topic may be restored after it, or may have been deleted.
    pub(super) fn for_restore(image: &'a MetadataImage) -> ForwardingPlan<'a> {
        ForwardingPlan {
            needs_targets: false,
            ..ForwardingPlan::new(image)
        }
    }

    /// The request creates this topic, so others may name it as a target.
    pub(super) fn expect(&mut self, topic: &str) {
        if self.image.topic(topic).is_none() {
            self.planned.entry(topic.to_owned()).or_default();
        }
    }

    /// Adds a topic's next configs to the plan; on an error the plan is unchanged.
    pub(super) fn add(&mut self, topic: &str, next: &Configs) -> Result<(), MetadataError> {
        let invalid = |text: String| Err(MetadataError::new(ErrorCode::InvalidConfig, text));
        if is_job_topic(next) && is_internal(topic) {
            return invalid(
                "an internal topic cannot forward its records, or have expected offsets or a key index".to_owned(),
            );
        }
        // A target that was deleted does not prevent other changes.
        let before = self.targets_of(topic);
        for target in forwarding_targets(next).filter(|it| !before.contains(it)) {
            if is_internal(target) {
                return invalid(format!(
                    "records cannot be forwarded to the internal topic {target}"
                ));
            } else if let Some(text) = objection_to_writer(self.image, target) {
                return invalid(text);
            } else if self.leads_to(target, topic) {
                return invalid(format!(
                    "records cannot be forwarded to {target}, because they would come back to {topic}"
                ));
            } else if self.needs_targets
                && self.image.topic(target).is_none()
                && !self.planned.contains_key(target)
            {
                return invalid(format!(
                    "records cannot be forwarded to {target}, because that topic does not exist: create it first"
                ));
            }
        }
        self.planned.insert(
            topic.to_owned(),
            forwarding_targets(next).map(str::to_owned).collect(),
        );
        Ok(())
    }

    /// Adds a function or a push subscription to the plan.
    pub(super) fn add_job<'t>(
        &mut self,
        source: &str,
        targets: impl Iterator<Item = &'t str>,
    ) -> Result<(), MetadataError> {
        let targets = Vec::from_iter(targets);
        if let Some(target) = targets.iter().find(|it| self.leads_to(it, source)) {
            let text = format!(
                "the job cannot write to {target}, because its records would come back to {source}"
            );
            return Err(MetadataError::new(ErrorCode::InvalidConfig, text));
        }
        self.planned_jobs.extend(
            targets
                .iter()
                .map(|it| (source.to_owned(), (*it).to_owned())),
        );
        Ok(())
    }

    fn targets_of(&self, topic: &str) -> Vec<&str> {
        match (self.planned.get(topic), self.image.topic(topic)) {
            (Some(targets), _) => targets.iter().map(String::as_str).collect(),
            (None, Some(topic)) => forwarding_targets(&topic.configs).collect(),
            (None, None) => Vec::new(),
        }
    }

    fn leads_to(&self, from: &str, to: &str) -> bool {
        let (mut pending, mut seen) = (vec![from], BTreeSet::new());
        let mut of_jobs = BTreeMap::<&str, Vec<&str>>::new();
        for (_, configs) in self.image.defined_jobs() {
            for source in job_source(configs)
                .into_iter()
                .chain(redrive_topic(configs))
            {
                of_jobs
                    .entry(source)
                    .or_default()
                    .extend(job_targets(configs));
            }
        }
        for (source, target) in &self.planned_jobs {
            of_jobs.entry(source).or_default().push(target);
        }
        while let Some(topic) = pending.pop() {
            if seen.insert(topic) {
                pending.extend(self.targets_of(topic));
                pending.extend(of_jobs.remove(topic).unwrap_or_default());
            }
        }
        seen.contains(to)
    }
}
