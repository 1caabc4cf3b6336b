//! Decides the configs of a restored topic. Pure.
//!
//! While its records are written, a topic has configs under which none is rejected, changed or deleted. Afterwards it
//! has its own configs, with two additions. A default of the old cluster that determines which records are kept is set
//! on the topic if the new cluster's default differs. A limit that would delete restored records at once is turned
//! off, unless the user declines that and the backup shows that the topic had this limit.

use ottla_client::admin::{ConfigEntry, ConfigSource};
use ottla_metadata::config::{
    Governs, TopicConfigDefaults, defaults_for, dynamic_topic_default_setting, is_true, topic_key,
};
use ottla_protocol::CleanupPolicy;
use ottla_protocol::extensions::jobs::FORWARD_TO;
use ottla_protocol::records::restored::RESTORING;

use super::contents::TopicContents;
use super::jobs::acts_on_records;
use super::records::request_bytes_max;
use crate::topic_configs::{ConfigValues, values_from};

const POLICY: &str = "cleanup.policy";
const MIN_REPLICAS: &str = "min.insync.replicas";
const RETENTION: [&str; 2] = ["retention.ms", "retention.bytes"];
const LOCAL_RETENTION: [&str; 2] = ["local.retention.ms", "local.retention.bytes"];
/// These have no broker default, so validation is off where they are not set.
const VALIDATION_OFF: [(&str, &str); 4] = [
    ("ottla.key.schema.validation", "none"),
    ("ottla.value.schema.validation", "none"),
    ("confluent.key.schema.validation", "false"),
    ("confluent.value.schema.validation", "false"),
];
const SIZE_LIMITS: [&str; 3] = [
    "segment.bytes",
    "internal.segment.bytes",
    "max.decompressed.message.bytes",
];

#[derive(Debug, Default)]
pub(super) struct SettingRules {
    /// The topic defaults of the old cluster, as far as they are known.
    pub(super) source: ConfigValues,
    /// The topic defaults that the new cluster will have, as far as they are known.
    pub(super) target: ConfigValues,
    pub(super) now_ms: i64,
    pub(super) keeps_expired: bool,
    pub(super) is_resumed: bool,
    pub(super) keeps_offsets: bool,
    /// Whether the cluster knows the config [`RESTORING`].
    pub(super) marks_topics: bool,
}

#[derive(Debug, Default)]
pub(super) struct TopicSettings {
    /// All configs of the topic while its records are written.
    pub(super) loading: ConfigValues,
    /// All configs of the topic after the restore.
    pub(super) finished: ConfigValues,
    /// The defaults of the old cluster that are set on the topic.
    pub(super) preserved: ConfigValues,
    /// The topic's own limits that will delete restored records at once, with their values.
    pub(super) exceeded: ConfigValues,
    /// The configs that would do so and are turned off, with the values that they would have had.
    pub(super) lifted: ConfigValues,
    /// Whether it has records, and its retention or cleanup policy in the old cluster is unknown.
    pub(super) lacks_retention: bool,
}

impl SettingRules {
    /// `own` are the topic's configs in the backup, and `existing` those that it has in the cluster.
    pub(super) fn decide(
        &self,
        own: &ConfigValues,
        existing: Option<&ConfigValues>,
        contents: Option<&TopicContents>,
    ) -> TopicSettings {
        let rules = SettingRules {
            source: defaults_for(own, &self.source),
            target: defaults_for(own, &self.target),
            ..*self
        };
        rules.decide_with_own_defaults(own, existing, contents)
    }

    fn decide_with_own_defaults(
        &self,
        own: &ConfigValues,
        existing: Option<&ConfigValues>,
        contents: Option<&TopicContents>,
    ) -> TopicSettings {
        let mut configs = existing.cloned().unwrap_or_default();
        if let Some(contents) = contents.filter(|_| self.is_resumed) {
            let temporary = self.loading_overrides(&configs, contents);
            configs.retain(|name, value| temporary.get(name) != Some(&*value));
        }
        configs.extend(own.clone());
        configs.remove(RESTORING);
        let is_tiered = is_true(configs.get("remote.storage.enable"));
        let mut preserved = self.source.clone();
        preserved.retain(|name, value| {
            is_preserved(name, is_tiered)
                && !configs.contains_key(name)
                && self.target.get(name) != Some(&*value)
        });
        configs.extend(preserved.clone());
        let mut settings = TopicSettings {
            loading: configs.clone(),
            finished: configs.clone(),
            preserved,
            ..TopicSettings::default()
        };
        settings.loading.retain(|name, _| !acts_on_records(name));
        if self.marks_topics && existing.is_none() {
            // With either value, this config lets an operator keep a name that breaks a naming rule.
            settings
                .loading
                .insert(RESTORING.to_owned(), false.to_string());
        }
        if let Some(contents) = contents {
            settings
                .loading
                .extend(self.loading_overrides(&configs, contents));
            for (name, value) in self.exceeded(&configs, contents) {
                if self.keeps_expired || !self.is_known(&configs, &name) {
                    settings.finished.extend(turned_off(&configs, &name));
                    settings.lifted.insert(name, value);
                } else {
                    settings.exceeded.insert(name, value);
                }
            }
            settings.lacks_retention =
                !self.is_known(&configs, POLICY) || !self.is_known(&configs, RETENTION[0]);
        }
        settings
    }

    /// Also keeps the old default of `min.insync.replicas` if the new one is lower, as far as the topic's replicas can meet it.
    pub(super) fn preserve_durability(&self, settings: &mut TopicSettings, replicas: i16) {
        let old = self.source.get(MIN_REPLICAS);
        let old = old.and_then(|it| it.trim().parse::<i64>().ok());
        let wanted = old.unwrap_or(1).min(replicas.into());
        if !settings.finished.contains_key(MIN_REPLICAS)
            && wanted > self.number(&settings.finished, MIN_REPLICAS).unwrap_or(1)
        {
            for configs in [
                &mut settings.loading,
                &mut settings.finished,
                &mut settings.preserved,
            ] {
                configs.insert(MIN_REPLICAS.to_owned(), wanted.to_string());
            }
        }
    }

    /// The defaults of the old cluster that the new one replaces, such as `segment.ms=1000 (here 2000)`.
    pub(super) fn replaced_defaults(&self) -> Vec<String> {
        let differing = self.source.iter().filter_map(|(name, old)| {
            let new = self.target.get(name)?;
            let is_replaced = new != old
                && !is_preserved(name, true)
                && (name != MIN_REPLICAS || old.parse::<i64>().ok() < new.parse().ok());
            is_replaced.then(|| format!("{name}={old} (here {new})"))
        });
        differing.collect()
    }

    fn loading_overrides(&self, configs: &ConfigValues, contents: &TopicContents) -> ConfigValues {
        let mut overrides = turned_off(configs, POLICY);
        let mut set = |name: &str, value: &str| {
            overrides.insert(name.to_owned(), value.to_owned());
        };
        let batch_bytes = request_bytes_max(contents) as i64;
        if self.keeps_offsets {
            set(RESTORING, "true");
        }
        set("message.timestamp.type", "CreateTime");
        set("message.timestamp.before.max.ms", &i64::MAX.to_string());
        set("message.timestamp.after.max.ms", &i64::MAX.to_string());
        set("max.message.bytes", &batch_bytes.to_string());
        for name in SIZE_LIMITS {
            if self
                .number(configs, name)
                .is_some_and(|it| it <= batch_bytes)
            {
                set(name, &batch_bytes.to_string());
            }
        }
        for (name, off) in VALIDATION_OFF {
            if configs.contains_key(name) {
                set(name, off);
            }
        }
        overrides
    }

    /// A value that is unknown counts as one that deletes records. A waiting topic deletes only what it has delivered.
    fn exceeded(&self, configs: &ConfigValues, contents: &TopicContents) -> ConfigValues {
        let policy = self.effective(configs, POLICY);
        let mut names = Vec::new();
        if !self.is_known(configs, POLICY)
            && policy.is_none_or(|it| CleanupPolicy::parse(it).compact)
        {
            names.push(POLICY);
        } else if policy.is_none_or(|it| CleanupPolicy::parse(it).delete)
            && !configs.contains_key(FORWARD_TO)
        {
            let age_ms = contents
                .oldest_ms
                .map_or(0, |it| self.now_ms.saturating_sub(it));
            for (name, used) in RETENTION
                .into_iter()
                .zip([age_ms, contents.partition_bytes_max])
            {
                if self
                    .number(configs, name)
                    .is_none_or(|it| (0..used).contains(&it))
                {
                    names.push(name);
                }
            }
        }
        let with_value = |name: &str| {
            let value = self.effective(configs, name).unwrap_or("unknown");
            (name.to_owned(), value.to_owned())
        };
        names.into_iter().map(with_value).collect()
    }

    fn is_known(&self, configs: &ConfigValues, name: &str) -> bool {
        configs.contains_key(name) || self.source.contains_key(name)
    }

    fn effective<'a>(&'a self, configs: &'a ConfigValues, name: &str) -> Option<&'a str> {
        let value = configs.get(name).or_else(|| self.target.get(name));
        value.map(|it| it.trim())
    }

    fn number(&self, configs: &ConfigValues, name: &str) -> Option<i64> {
        self.effective(configs, name)?.parse().ok()
    }
}

/// The configs that turn off one retention limit, or all cleanup if `name` is the policy.
fn turned_off(configs: &ConfigValues, name: &str) -> ConfigValues {
    let mut overrides = ConfigValues::new();
    if name == POLICY {
        overrides.insert(POLICY.to_owned(), "delete".to_owned());
    }
    for (total, local) in RETENTION.into_iter().zip(LOCAL_RETENTION) {
        if name == POLICY || name == total {
            overrides.insert(total.to_owned(), "-1".to_owned());
            // Other tiered topics keep their local limits, because they may not fit on the disks.
            if is_true(configs.get("remote.log.copy.disable")) {
                overrides.insert(local.to_owned(), "-2".to_owned());
            }
        }
    }
    overrides
}

/// Whether a topic takes the default of a config along. The others tune a cluster, and are for its operator to choose.
fn is_preserved(name: &str, is_tiered: bool) -> bool {
    topic_key(name).is_some_and(|key| match key.governs {
        Governs::Acceptance | Governs::Retention => true,
        Governs::LocalRetention => is_tiered,
        Governs::Uploads | Governs::Storage | Governs::Other => false,
    })
}

/// The preserved defaults among these dynamic broker configs, under the names of topic configs.
pub(super) fn dynamic_defaults(cluster_configs: &ConfigValues) -> ConfigValues {
    let renamed = cluster_configs.iter().filter_map(|(name, value)| {
        let (key, _) = dynamic_topic_default_setting(name)?;
        is_preserved(key.name, true).then(|| (key.name.to_owned(), value.clone()))
    });
    renamed.collect()
}

/// The topic defaults on which all brokers will agree once the cluster has these dynamic configs.
pub(super) fn target_defaults(
    brokers: &[(String, Vec<ConfigEntry>)],
    cluster_configs: &ConfigValues,
) -> ConfigValues {
    let of_brokers = brokers.iter().map(|(_, entries)| {
        let mut values = values_from(entries, ConfigSource::StaticBroker);
        values.extend(values_from(entries, ConfigSource::DynamicBrokerDefault));
        values.extend(cluster_configs.clone());
        values.extend(values_from(entries, ConfigSource::DynamicBroker));
        let defaults = TopicConfigDefaults::new(&values);
        let described = defaults.map(|it| it.describe(&ConfigValues::new()));
        let described = described.unwrap_or_default().into_iter();
        described
            .filter_map(|it| Some((it.name.to_owned(), it.value?)))
            .collect::<ConfigValues>()
    });
    let common = of_brokers.reduce(|mut common, next| {
        common.retain(|name, value| next.get(name) == Some(&*value));
        common
    });
    common.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use ottla_protocol::records::Compression;

    use super::*;

    const USUAL: &str = "cleanup.policy=delete retention.ms=500 retention.bytes=-1";
    const UNLIMITED: &str = "cleanup.policy=delete retention.ms=-1 retention.bytes=-1";
    /// Its oldest record is 100 ms old.
    const CONTENTS: TopicContents = TopicContents {
        compression: Compression::None,
        record_bytes_max: 0,
        oldest_ms: Some(900),
        partition_bytes_max: 100,
    };

    fn values(text: &str) -> ConfigValues {
        let pairs = text.split(' ').filter_map(|it| it.split_once('='));
        pairs
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    fn rules(source: &str, target: &str) -> SettingRules {
        SettingRules {
            source: values(source),
            target: values(target),
            now_ms: 1000,
            ..SettingRules::default()
        }
    }

    #[test]
    fn a_topic_keeps_its_old_defaults_and_its_records() {
        let compacted = "cleanup.policy=compact retention.ms=5";
        let short = "cleanup.policy=delete retention.ms=5 retention.bytes=-1";
        for (own, source, target, expected) in [
            ("", USUAL, USUAL, ""),
            ("", USUAL, short, "retention.ms=500"),
            ("", USUAL, "", USUAL),
            ("", compacted, USUAL, compacted),
            ("retention.ms=200", UNLIMITED, USUAL, "retention.ms=200"),
            ("retention.ms=99", USUAL, USUAL, "retention.ms=99"),
            ("retention.bytes=99", USUAL, USUAL, "retention.bytes=99"),
            ("", "", USUAL, ""),
            ("", "", short, "retention.ms=-1"),
            ("", "", compacted, UNLIMITED),
            ("", "", "", UNLIMITED),
        ] {
            let decided = rules(source, target).decide(&values(own), None, Some(&CONTENTS));
            assert_eq!(
                decided.finished,
                values(expected),
                "{own}; {source}; {target}"
            );
        }
    }

    #[test]
    fn an_exceeded_limit_is_reported_and_is_turned_off_on_request() {
        let (mut rules, own) = (
            rules(USUAL, USUAL),
            values("retention.ms=99 retention.bytes=99"),
        );
        assert_eq!(rules.decide(&own, None, Some(&CONTENTS)).exceeded, own);
        rules.keeps_expired = true;
        let decided = rules.decide(&own, None, Some(&CONTENTS));
        assert_eq!(decided.lifted, own);
        assert_eq!(
            decided.finished,
            values("retention.ms=-1 retention.bytes=-1")
        );
    }

    #[test]
    fn loading_configs_are_valid_and_do_not_outlast_a_resumed_restore() {
        let rules = SettingRules {
            is_resumed: true,
            ..rules(USUAL, USUAL)
        };
        let own = values(
            "remote.storage.enable=true remote.log.copy.disable=true retention.ms=200 \
             local.retention.ms=200 internal.segment.bytes=99 ottla.key.schema.validation=id",
        );
        let loading = rules.decide(&own, None, Some(&CONTENTS)).loading;
        let mut broker = TopicConfigDefaults::default();
        broker.has_store = true;
        assert_eq!(broker.validate(&loading).err(), None);
        assert_eq!(
            loading["internal.segment.bytes"],
            loading["max.message.bytes"]
        );
        assert_eq!(loading["ottla.key.schema.validation"], "none");
        assert_eq!(
            rules.decide(&own, Some(&loading), Some(&CONTENTS)).finished,
            own
        );
    }

    #[test]
    fn a_default_is_known_only_if_all_brokers_agree() {
        let broker = |hours: &str| {
            let entry = ConfigEntry {
                name: "log.retention.hours".to_owned(),
                value: Some(hours.to_owned()),
                source: ConfigSource::StaticBroker,
                is_read_only: true,
                is_sensitive: false,
                synonyms: Vec::new(),
                documentation: None,
            };
            (String::new(), vec![entry])
        };
        for (hours, restored, expected) in [
            (["1", "1"], "", Some("3600000")),
            (["1", "2"], "", None),
            (["1", "2"], "log.retention.ms=-1", Some("-1")),
        ] {
            let defaults = target_defaults(&hours.map(broker), &values(restored));
            assert_eq!(defaults.get("retention.ms").map(String::as_str), expected);
        }
    }
}
