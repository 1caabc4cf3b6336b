//! Finds the configs that a mirror has to get from its source topic.

use std::collections::BTreeSet;

use ottla_client::admin::{AlterConfigOp, ConfigEntry, ConfigSource};
use ottla_metadata::config::{JOB_PRINCIPAL, topic_key};
use ottla_metadata::image::{Configs, TopicImage};
use ottla_protocol::CleanupPolicy;
use ottla_protocol::extensions::jobs::{FORWARD_DEAD_TO, FORWARD_TO, NO_USER, is_job_config};
use ottla_protocol::extensions::links::Remedy;
use ottla_protocol::extensions::state::StateKind::Jobs;

use super::round::Round;
use crate::rules::ownership::Relation;
use crate::rules::topics::{ConfigCopy, config_copy, is_initial_tiering_config};

const TIERING_SWITCH: &str = "remote.storage.enable";
/// The first copy of a compacted topic can take longer than a `delete.retention.ms` below this.
const SHORT_TOMBSTONE_LIFE_MS: i64 = 600_000;

/// The changes of one round, and what it has to say about them.
#[derive(Default)]
pub(super) struct ConfigChanges {
    pub(super) altered: Vec<(String, Vec<AlterConfigOp>)>,
    /// The topics that get a job, which must not run on both sides.
    pub(super) paused: Vec<String>,
    /// The source does not serve the request for configs.
    pub(super) are_unknown: bool,
    unknown_configs: BTreeSet<String>,
    untiered: Vec<String>,
    short_lived: Vec<String>,
}

pub(super) fn value_of<'a>(configs: &'a [ConfigEntry], name: &str) -> &'a str {
    configs
        .iter()
        .find(|it| it.name == name)
        .and_then(|it| it.value.as_deref())
        .unwrap_or_default()
}

impl ConfigChanges {
    /// Those of a new mirror. It gets its job later, because the targets may not exist yet.
    pub(super) fn initial_configs(
        &mut self,
        round: &mut Round<'_>,
        name: &str,
        source: &[ConfigEntry],
    ) -> Configs {
        let mut wanted = self.wanted_configs(round, source);
        if wanted.contains_key(FORWARD_TO) {
            let text = format!("the job of topic {name} is copied in the next round");
            round.add_difference(Jobs, Some(name), Remedy::Wait, text);
        }
        wanted.retain(|name, _| !is_job_config(name));
        wanted.extend(self.tiering_configs(round, name, source));
        // After a promotion, this cluster's default could delete records that the source would have kept.
        if self.are_unknown && !round.link.has_own_retention {
            wanted.insert("retention.ms".to_owned(), "-1".to_owned());
        }
        wanted
    }

    pub(super) fn check_tombstones(
        &mut self,
        round: &Round<'_>,
        name: &str,
        source: &[ConfigEntry],
    ) {
        let life_ms = value_of(source, "delete.retention.ms").parse::<i64>();
        if life_ms.is_ok_and(|it| it < SHORT_TOMBSTONE_LIFE_MS)
            && CleanupPolicy::parse(value_of(source, "cleanup.policy")).compact
            && !round.link.accepts_missed_tombstones
        {
            self.short_lived.push(name.to_owned());
        }
    }

    pub(super) fn add_notes(&self, round: &mut Round<'_>) {
        let note = "the source does not describe the configs of its topics, so set the retention and the cleanup policy of each \
                    mirror when you promote it";
        round
            .report
            .notes
            .extend(self.are_unknown.then(|| note.to_owned()));
        let unknown = Vec::from_iter(self.unknown_configs.iter().cloned());
        for (text, names) in [
            (
                "these topic configs are skipped, because Ottla does not have them",
                &unknown,
            ),
            (
                "these topics are tiered in the source, but this cluster has no object store and keeps all their records on its disks",
                &self.untiered,
            ),
            (
                "these compacted mirrors stop if they fall behind by more than their short delete.retention.ms; raise it in the source, or use --accept-missed-tombstones",
                &self.short_lived,
            ),
        ] {
            round
                .report
                .notes
                .extend((!names.is_empty()).then(|| format!("{text}: {}", names.join(", "))));
        }
    }

    /// The configs that make a mirror tiered if its source is.
    fn tiering_configs(
        &mut self,
        round: &Round<'_>,
        name: &str,
        source: &[ConfigEntry],
    ) -> Configs {
        if !value_of(source, TIERING_SWITCH).eq_ignore_ascii_case("true") {
            return Configs::new();
        } else if round.runner.broker.storage.tiering.is_none() {
            self.untiered.push(name.to_owned());
            return Configs::new();
        }
        let is_copied = |it: &&ConfigEntry| {
            // A local retention must not be longer than the whole one, which such a link does not copy.
            it.source == ConfigSource::Topic
                && is_initial_tiering_config(&it.name)
                && (!round.link.has_own_retention || it.name == TIERING_SWITCH)
        };
        source
            .iter()
            .filter(is_copied)
            .filter_map(|it| Some((it.name.clone(), it.value.clone()?)))
            .collect()
    }

    fn wanted_configs(&mut self, round: &Round<'_>, source: &[ConfigEntry]) -> Configs {
        let defaults = round
            .runner
            .broker
            .dynamic_config
            .topic_defaults()
            .configs
            .describe(&Configs::new());
        let mut wanted = Configs::new();
        for (entry, value) in source
            .iter()
            .filter(|it| is_copied(round, &it.name))
            .filter_map(|it| Some((it, it.value.as_ref()?)))
        {
            let differs = || {
                defaults
                    .iter()
                    .any(|it| it.name == entry.name && it.value.as_ref() != Some(value))
            };
            if entry.source == ConfigSource::Topic && topic_key(&entry.name).is_none() {
                self.unknown_configs.insert(entry.name.clone());
            } else if entry.source == ConfigSource::Topic
                || (config_copy(&entry.name, round.link.has_own_retention)
                    == ConfigCopy::ValueOrDefault
                    && differs())
            {
                wanted.insert(entry.name.clone(), value.clone());
            }
        }
        wanted
    }

    pub(super) fn update(&mut self, round: &Round<'_>, here: &TopicImage, source: &[ConfigEntry]) {
        if self.are_unknown {
            return;
        }
        let wanted = self.wanted_configs(round, source);
        // The source describes values in their normal form.
        let described = round
            .runner
            .broker
            .dynamic_config
            .topic_defaults()
            .configs
            .describe(&here.configs);
        let is_set = |name: &String, value| {
            here.configs.contains_key(name)
                && described
                    .iter()
                    .any(|it| it.name == name && it.value.as_ref() == Some(value))
        };
        let set = wanted
            .iter()
            .filter(|(name, value)| !is_set(name, value))
            .map(|(name, value)| AlterConfigOp::new(name, Some(value)));
        let removed = here
            .configs
            .keys()
            .filter(|it| is_copied(round, it) && !wanted.contains_key(*it));
        let mut changes = Vec::from_iter(set.chain(removed.map(|it| AlterConfigOp::new(it, None))));
        if !here.configs.contains_key(TIERING_SWITCH) {
            let tiering = self.tiering_configs(round, &here.name, source);
            changes.extend(
                tiering
                    .iter()
                    .map(|(name, value)| AlterConfigOp::new(name, Some(value))),
            );
        }
        // The job gets the source's user later in the round. It must not run as the link, nor write to new targets as a former user.
        let is_target =
            |it: &AlterConfigOp| [FORWARD_TO, FORWARD_DEAD_TO].contains(&it.name.as_str());
        if wanted.contains_key(FORWARD_TO) && changes.iter().any(is_target) {
            changes.push(AlterConfigOp::new(JOB_PRINCIPAL, Some(NO_USER)));
        }
        if wanted.contains_key(FORWARD_TO) && !here.configs.contains_key(FORWARD_TO) {
            // On a standby, the job starts by itself after a promotion.
            self.paused
                .extend((round.relation() == Relation::Independent).then(|| here.name.to_string()));
        }
        self.altered
            .extend((!changes.is_empty()).then(|| (here.name.to_string(), changes)));
    }
}

/// With a prefix, the targets of a job would have other names.
fn is_copied(round: &Round<'_>, name: &str) -> bool {
    config_copy(name, round.link.has_own_retention) != ConfigCopy::Nothing
        && name != JOB_PRINCIPAL
        && (round.link.prefix.is_empty() || !is_job_config(name))
}
