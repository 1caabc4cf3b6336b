//! Topic configurations as DescribeConfigs and CreateTopics return them.
//!
//! The two APIs differ, as they do in Kafka. DescribeConfigs returns the parsed value and takes the
//! source from the list of synonyms, which begins with the broker setting of highest precedence:
//! where that one is not set (`log.retention.ms`, while `log.retention.hours` is), the list is
//! empty and the source is the default. CreateTopics returns the value as it was written and the
//! setting that it really comes from.

use std::collections::BTreeMap;

use ottla_protocol::extensions::store_report::BACKUP;

use super::{
    ConfigType, ConfigVisibility, TOPIC_KEYS, TopicConfigDefaults, TopicConfigKey, Unit,
    topic_default_setting,
};

/// A configuration entry of a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedConfig {
    pub name: &'static str,
    pub value: Option<String>,
    pub source: ConfigValueSource,
    pub kind: ConfigType,
    /// Whether it can only be set at startup; never true for a topic config.
    pub read_only: bool,
    /// Whether the value must not be returned; never true for a topic config.
    pub sensitive: bool,
    /// Everywhere the key is set, highest precedence first.
    pub synonyms: Vec<DescribedSynonym>,
    pub documentation: &'static str,
}

/// One place where a key is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedSynonym {
    /// The topic config or broker setting.
    pub name: &'static str,
    pub value: String,
    pub source: ConfigValueSource,
}

/// Where a value comes from, with Kafka's codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigValueSource {
    /// Set on the topic.
    Topic,
    /// Dynamic, of one broker.
    DynamicBroker,
    /// Dynamic, the default of all brokers.
    DynamicDefaultBroker,
    /// The broker's settings file, flags or environment.
    StaticBroker,
    /// Not set anywhere.
    Default,
    /// A log level of a broker.
    BrokerLogger,
    /// Set on a subscription to the metrics of clients.
    ClientMetrics,
    /// Set on the group.
    Group,
}

impl ConfigValueSource {
    /// Whether it can be changed at runtime.
    pub fn is_dynamic(self) -> bool {
        !matches!(
            self,
            ConfigValueSource::StaticBroker | ConfigValueSource::Default
        )
    }

    /// The code in DescribeConfigs responses.
    pub fn code(self) -> i8 {
        match self {
            ConfigValueSource::Topic => 1,
            ConfigValueSource::DynamicBroker => 2,
            ConfigValueSource::DynamicDefaultBroker => 3,
            ConfigValueSource::StaticBroker => 4,
            ConfigValueSource::Default => 5,
            ConfigValueSource::BrokerLogger => 6,
            ConfigValueSource::ClientMetrics => 7,
            ConfigValueSource::Group => 8,
        }
    }
}

impl TopicConfigDefaults {
    /// The DescribeConfigs entries of a topic with these overrides, ordered by name.
    pub fn describe(&self, overrides: &BTreeMap<String, String>) -> Vec<DescribedConfig> {
        let values = self.merged(overrides);
        let shown = TOPIC_KEYS
            .iter()
            .filter(|key| self.is_shown(key, overrides));
        shown
            .map(|key| {
                let value = values.get(key).map(ToString::to_string);
                let own = overrides.contains_key(key.name).then(|| DescribedSynonym {
                    name: key.name,
                    value: value.clone().unwrap_or_default(),
                    source: ConfigValueSource::Topic,
                });
                let synonyms: Vec<_> = own.into_iter().chain(self.broker_synonyms(key)).collect();
                let source = synonyms
                    .first()
                    .map_or(ConfigValueSource::Default, |first| first.source);
                entry(key, value, source, synonyms)
            })
            .collect()
    }

    /// The entries that CreateTopics returns for a topic created with these overrides, ordered by
    /// name.
    pub fn describe_created(&self, overrides: &BTreeMap<String, String>) -> Vec<DescribedConfig> {
        let shown = TOPIC_KEYS
            .iter()
            .filter(|key| self.is_shown(key, overrides));
        shown
            .map(|key| {
                let (value, source) = self.effective_value(key, overrides);
                entry(key, value, source, Vec::new())
            })
            .collect()
    }

    fn effective_value(
        &self,
        key: &TopicConfigKey,
        overrides: &BTreeMap<String, String>,
    ) -> (Option<String>, ConfigValueSource) {
        if let Some(text) = overrides.get(key.name) {
            return (Some(text.clone()), ConfigValueSource::Topic);
        }
        let default = self.values().get(key);
        if let Some(own) =
            default.and_then(|it| super::key_index::own_default(overrides, key.name, it))
        {
            return (Some(own.to_string()), ConfigValueSource::Default);
        }
        let parsed = || self.values().get(key).map(ToString::to_string);
        let setting = self
            .layers()
            .by_precedence()
            .into_iter()
            .find_map(|(source, layer)| {
                let mut synonyms = key.synonyms.iter();
                synonyms.find_map(|one| Some((source, one.unit, layer.get(one.name)?)))
            });
        match setting {
            Some((source, Unit::Same, text)) => (Some(text.clone()), source),
            Some((source, Unit::Minutes | Unit::Hours, _)) => (parsed(), source),
            None => (parsed(), ConfigValueSource::Default),
        }
    }

    fn broker_synonyms(&self, key: &TopicConfigKey) -> impl Iterator<Item = DescribedSynonym> {
        let strongest = key.synonyms.first().map(|synonym| synonym.name);
        let all = self.all_synonyms(key);
        all.into_iter()
            .skip_while(move |synonym| Some(synonym.name) != strongest)
    }

    /// All places where a key is set through broker settings, highest precedence first.
    fn all_synonyms(&self, key: &TopicConfigKey) -> Vec<DescribedSynonym> {
        let mut synonyms = Vec::new();
        for (source, layer) in self.layers().by_precedence() {
            synonyms.extend(key.synonyms.iter().filter_map(|synonym| {
                Some(DescribedSynonym {
                    name: synonym.name,
                    value: layer.get(synonym.name)?.clone(),
                    source,
                })
            }));
        }
        synonyms.extend(key.synonyms.iter().filter_map(|synonym| {
            Some(DescribedSynonym {
                name: synonym.name,
                value: synonym.default?.to_owned(),
                source: ConfigValueSource::Default,
            })
        }));
        synonyms
    }

    /// The synonyms of a broker setting that a topic config takes its default from: the setting
    /// itself first, then what applies where it is not set.
    pub fn describe_broker_setting(&self, name: &str) -> Option<Vec<DescribedSynonym>> {
        let (key, _) = topic_default_setting(name)?;
        let synonyms = self.all_synonyms(key).into_iter();
        Some(
            synonyms
                .skip_while(|synonym| synonym.name != name)
                .collect(),
        )
    }
}

impl TopicConfigDefaults {
    fn is_shown(&self, key: &TopicConfigKey, overrides: &BTreeMap<String, String>) -> bool {
        match key.visibility {
            ConfigVisibility::Hidden => false,
            ConfigVisibility::Public | ConfigVisibility::Ottla => true,
            ConfigVisibility::Internal | ConfigVisibility::WhereSet => {
                overrides.contains_key(key.name) || key.name == BACKUP && self.backs_up_by_default()
            }
        }
    }
}

fn entry(
    key: &TopicConfigKey,
    value: Option<String>,
    source: ConfigValueSource,
    synonyms: Vec<DescribedSynonym>,
) -> DescribedConfig {
    DescribedConfig {
        name: key.name,
        value,
        source,
        kind: key.kind,
        read_only: false,
        sensitive: false,
        synonyms,
        documentation: key.documentation,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::DynamicBrokerConfigs;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs
            .iter()
            .map(|(key, value)| ((*key).into(), (*value).into()))
            .collect()
    }

    /// Checks one key, written as `value source [synonym=value@source …]`, as a Kafka 4.4 broker
    /// with these settings returns it.
    #[track_caller]
    fn check(broker: &[(&str, &str)], topic: &[(&str, &str)], key: &str, expected: &str) {
        let defaults = TopicConfigDefaults::new(&map(broker)).unwrap();
        let entries = defaults.describe(&map(topic));
        let entry = entries.iter().find(|entry| entry.name == key).unwrap();
        let mut shown = format!("{} {:?}", entry.value.as_deref().unwrap(), entry.source);
        for DescribedSynonym {
            name,
            value,
            source,
        } in &entry.synonyms
        {
            shown += &format!(" {name}={value}@{source:?}");
        }
        assert_eq!(shown, expected);
    }

    #[test]
    fn a_default_lists_the_broker_setting_that_could_change_it() {
        check(&[], &[], "flush.ms", "9223372036854775807 Default");
        check(&[], &[], "retention.ms", "604800000 Default");
        check(
            &[],
            &[],
            "max.message.bytes",
            "1048588 Default message.max.bytes=1048588@Default",
        );
        check(&[], &[], "remote.storage.enable", "false Default");
    }

    #[test]
    fn a_broker_setting_is_parsed_as_value_and_unparsed_among_the_synonyms() {
        check(
            &[("log.cleanup.policy", "compact, delete")],
            &[],
            "cleanup.policy",
            "compact,delete StaticBroker log.cleanup.policy=compact, delete@StaticBroker \
             log.cleanup.policy=delete@Default",
        );
        check(
            &[("log.cleaner.min.cleanable.ratio", ".25")],
            &[],
            "min.cleanable.dirty.ratio",
            "0.25 StaticBroker log.cleaner.min.cleanable.ratio=.25@StaticBroker \
             log.cleaner.min.cleanable.ratio=0.5@Default",
        );
    }

    #[test]
    fn other_settings_are_listed_only_if_the_first_one_is_set() {
        check(
            &[("log.retention.hours", "24")],
            &[],
            "retention.ms",
            "86400000 Default",
        );
        check(
            &[
                ("log.retention.hours", "24"),
                ("log.retention.minutes", "10"),
                ("log.retention.ms", "-1"),
            ],
            &[],
            "retention.ms",
            "-1 StaticBroker log.retention.ms=-1@StaticBroker \
             log.retention.minutes=10@StaticBroker log.retention.hours=24@StaticBroker \
             log.retention.hours=168@Default",
        );
        check(
            &[("log.flush.interval.ms", "99")],
            &[],
            "flush.ms",
            "99 StaticBroker log.flush.interval.ms=99@StaticBroker \
             log.flush.scheduler.interval.ms=9223372036854775807@Default",
        );
    }

    #[test]
    fn a_topic_override_is_parsed_and_listed_before_broker_settings() {
        check(
            &[],
            &[("retention.ms", " 77 ")],
            "retention.ms",
            "77 Topic retention.ms=77@Topic",
        );
        check(
            &[],
            &[("cleanup.policy", " compact , delete ,compact")],
            "cleanup.policy",
            "compact,delete Topic cleanup.policy=compact,delete@Topic \
             log.cleanup.policy=delete@Default",
        );
        check(
            &[],
            &[("min.cleanable.dirty.ratio", "1e-4")],
            "min.cleanable.dirty.ratio",
            "1.0E-4 Topic min.cleanable.dirty.ratio=1.0E-4@Topic \
             log.cleaner.min.cleanable.ratio=0.5@Default",
        );
    }

    #[test]
    fn dynamic_broker_configs_are_listed_before_static_ones() {
        let started = TopicConfigDefaults::new(&map(&[("log.segment.bytes", "2000000")])).unwrap();
        let (own, all) = (
            map(&[("log.segment.bytes", "4000000")]),
            map(&[("log.segment.bytes", "3000000")]),
        );
        let shown = |own: Option<&_>, all: Option<&_>| {
            let defaults = started.with_dynamic_configs(DynamicBrokerConfigs {
                per_broker: own,
                cluster_wide: all,
            });
            let mut entries = defaults.describe(&map(&[])).into_iter();
            let entry = entries.find(|entry| entry.name == "segment.bytes").unwrap();
            let created = defaults.describe_created(&map(&[]));
            let created = created.iter().find(|one| one.name == entry.name).unwrap();
            assert_eq!(
                (&created.value, created.source),
                (&entry.value, entry.source)
            );
            let said = defaults.describe_broker_setting("log.segment.bytes");
            assert_eq!(said.unwrap(), entry.synonyms);
            let sources: Vec<i8> = entry.synonyms.iter().map(|one| one.source.code()).collect();
            (entry.value.unwrap(), sources)
        };
        let value = |text: &str, sources: &[i8]| (text.to_owned(), sources.to_vec());
        assert_eq!(shown(None, None), value("2000000", &[4, 5]));
        assert_eq!(shown(None, Some(&all)), value("3000000", &[3, 4, 5]));
        assert_eq!(
            shown(Some(&own), Some(&all)),
            value("4000000", &[2, 3, 4, 5])
        );
        assert_eq!(shown(Some(&own), None), value("4000000", &[2, 4, 5]));
    }

    #[test]
    fn an_internal_key_is_listed_only_if_it_is_set() {
        let defaults = TopicConfigDefaults::default();
        let names = |overrides| {
            let entries = defaults.describe(&overrides);
            entries
                .into_iter()
                .map(|entry| entry.name)
                .collect::<Vec<_>>()
        };
        assert_eq!(names(map(&[])).len(), 38);
        assert!(names(map(&[("internal.segment.bytes", "9")])).contains(&"internal.segment.bytes"));
    }

    #[test]
    fn entries_of_a_created_topic_are_unparsed_and_name_the_real_source() {
        let settings = [
            ("log.retention.hours", "24"),
            ("log.cleanup.policy", "compact, delete"),
        ];
        let defaults = TopicConfigDefaults::new(&map(&settings)).unwrap();
        let entries = defaults.describe_created(&map(&[("segment.ms", " 7 ")]));
        let shown = |key: &str| {
            let entry = entries.iter().find(|entry| entry.name == key).unwrap();
            (entry.value.clone().unwrap(), entry.source)
        };
        assert_eq!(
            shown("segment.ms"),
            (" 7 ".to_owned(), ConfigValueSource::Topic)
        );
        assert_eq!(
            shown("retention.ms"),
            ("86400000".to_owned(), ConfigValueSource::StaticBroker)
        );
        let policy = (
            "compact, delete".to_owned(),
            ConfigValueSource::StaticBroker,
        );
        assert_eq!(shown("cleanup.policy"), policy);
        assert_eq!(shown("flush.messages").1, ConfigValueSource::Default);
    }
}
