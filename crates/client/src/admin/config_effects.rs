//! What a change of configs would do: the old and the new values, and the topics that would lose records.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use ottla_protocol::CleanupPolicy;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::function_state::FUNCTION_STATE_RETENTION;
use ottla_protocol::extensions::job_definition::is_job_secret;

use super::{Admin, AlterConfigOp, ConfigEntry, ConfigOperation, ConfigResource, ConfigSource};
use crate::cluster::TopicMetadata;
use crate::error::ClientError;
use crate::text::quantities::with_unit;
use crate::{IsolationLevel, OffsetSpec, TopicPartition};

/// A topic whose offsets are not known after this time counts as one that has records.
const LOOKUP_MAX: Duration = Duration::from_secs(5);
const RETENTION_MS: &str = "retention.ms";
const RETENTION_BYTES: &str = "retention.bytes";
const POLICY: &str = "cleanup.policy";
/// How long compaction keeps old values and tombstones.
const COMPACTION_DELAYS: [&str; 2] = ["min.compaction.lag.ms", "delete.retention.ms"];
/// The name of a config that the broker does not describe tells whether it is a secret.
const SECRET_WORDS: [&str; 4] = ["password", "secret", "jaas", ".key"];

/// The effect of one operation.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ConfigEffect {
    pub name: String,
    /// The values that are in effect before and after. Both are `None` for a secret.
    pub old: Option<String>,
    pub new: Option<String>,
    pub is_secret: bool,
    /// The operation removes a config that the resource does not have.
    pub was_not_set: bool,
}

impl ConfigEffect {
    /// `entries` are those of the resource, with their synonyms.
    fn of(
        resource: &ConfigResource,
        entries: &[ConfigEntry],
        change: &AlterConfigOp,
    ) -> ConfigEffect {
        let entry = entries.iter().find(|it| it.name == change.name);
        let own = match resource {
            ConfigResource::Topic(_) => Some(ConfigSource::Topic),
            ConfigResource::Broker(_) => Some(ConfigSource::DynamicBroker),
            ConfigResource::AllBrokers => Some(ConfigSource::DynamicBrokerDefault),
            ConfigResource::Group(_) => Some(ConfigSource::Group),
            ConfigResource::ClientMetrics(_) => Some(ConfigSource::ClientMetrics),
            _ => None,
        };
        let old = entry.and_then(|it| it.value.clone());
        let mut list = items(old.as_deref().unwrap_or_default());
        let new = match &change.operation {
            ConfigOperation::Set(value) => Some(value.clone()),
            ConfigOperation::Unset => {
                let mut synonyms = entry.iter().flat_map(|it| &it.synonyms);
                synonyms
                    .find(|it| Some(it.source) != own)
                    .and_then(|it| it.value.clone())
            }
            ConfigOperation::Append(more) => {
                let added = Vec::from_iter(items(more).into_iter().filter(|it| !list.contains(it)));
                Some([list, added].concat().join(","))
            }
            ConfigOperation::Subtract(less) => {
                list.retain(|it| !items(less).contains(it));
                Some(list.join(","))
            }
        };
        let looks_secret = || SECRET_WORDS.iter().any(|it| change.name.contains(it));
        let is_secret =
            is_job_secret(&change.name) || entry.map_or_else(looks_secret, |it| it.is_sensitive);
        ConfigEffect {
            name: change.name.clone(),
            old: old.filter(|_| !is_secret),
            new: new.filter(|_| !is_secret),
            is_secret,
            was_not_set: change.operation == ConfigOperation::Unset
                && own.is_some_and(|own| entry.is_none_or(|it| it.source != own)),
        }
    }
}

impl fmt::Display for ConfigEffect {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        let shown = |it: &Option<String>| {
            it.as_ref()
                .map_or("(default)".to_owned(), |it| with_unit(name, it))
        };
        if self.was_not_set {
            write!(formatter, "{name} was not set")
        } else if self.is_secret {
            write!(formatter, "{name}: (hidden)")
        } else if self.old == self.new {
            write!(formatter, "{name} stays {}", shown(&self.new))
        } else {
            write!(
                formatter,
                "{name}: {} -> {}",
                shown(&self.old),
                shown(&self.new)
            )
        }
    }
}

/// A topic with records that is to get more partitions. Its text is a warning.
pub struct MovingKeys {
    topic: String,
    /// It is also true if that cannot be found out.
    pub is_compacted: bool,
}

impl fmt::Display for MovingKeys {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.topic;
        if self.is_compacted {
            write!(
                formatter,
                "topic {name} has records, and is compacted or its configs cannot be read: most keys move to another \
                 partition, and compaction does not remove their old values"
            )
        } else {
            write!(
                formatter,
                "most keys of topic {name} move to another partition; `ottla topic grow` keeps their order"
            )
        }
    }
}

fn items(list: &str) -> Vec<&str> {
    Vec::from_iter(list.split(',').map(str::trim).filter(|it| !it.is_empty()))
}

/// The configs of a topic that delete records.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
struct Cleanup {
    age_ms: Option<i64>,
    bytes: Option<i64>,
    compacts: bool,
    compaction_delays_ms: [Option<i64>; 2],
}

impl Cleanup {
    fn of(value: impl Fn(&str) -> Option<String>) -> Cleanup {
        let policy = CleanupPolicy::parse(&value(POLICY).unwrap_or_default());
        let limit = |name| {
            value(name)?
                .trim()
                .parse()
                .ok()
                .filter(|it| *it >= 0 && policy.delete)
        };
        Cleanup {
            age_ms: limit(RETENTION_MS),
            bytes: limit(RETENTION_BYTES),
            compacts: policy.compact,
            compaction_delays_ms: COMPACTION_DELAYS.map(|name| value(name)?.trim().parse().ok()),
        }
    }

    /// Only what deletes more than before. `compacts` is then set if any record may be lost, whatever its age.
    fn beyond(self, old: Cleanup) -> Cleanup {
        let lower =
            |new: Option<i64>, old: Option<i64>| new.filter(|new| old.is_none_or(|old| *new < old));
        let mut delays = self
            .compaction_delays_ms
            .into_iter()
            .zip(old.compaction_delays_ms);
        let compacts_more =
            self.compacts && (!old.compacts || delays.any(|(new, old)| lower(new, old).is_some()));
        // The current values of a table begin to expire.
        let expires_keys = old.compacts && old.age_ms.is_none() && self.age_ms.is_some();
        Cleanup {
            age_ms: lower(self.age_ms, old.age_ms),
            bytes: lower(self.bytes, old.bytes),
            compacts: compacts_more || expires_keys,
            ..self
        }
    }
}

impl Admin<'_> {
    /// What these changes would do to the resource. It does not check whether they are valid.
    pub async fn config_effects(
        &self,
        resource: &ConfigResource,
        changes: &[AlterConfigOp],
    ) -> Result<Vec<ConfigEffect>, ClientError> {
        let entries = self.describe_configs(resource, true).await?;
        let mut effects = Vec::from_iter(
            changes
                .iter()
                .map(|it| ConfigEffect::of(resource, &entries, it)),
        );
        let is_retention = |name: &str| name.strip_prefix("log.").unwrap_or(name) == RETENTION_MS;
        for effect in effects
            .iter_mut()
            .filter(|it| it.new.is_none() && is_retention(&it.name))
        {
            effect.new = self.started_retention_ms().await.map(|it| it.to_string());
        }
        Ok(effects)
    }

    /// The retention of a broker without dynamic configs. As in Kafka, the synonyms of `retention.ms` lack those with other units.
    async fn started_retention_ms(&self) -> Option<i64> {
        let broker = ConfigResource::Broker(*self.client.view().brokers.keys().next()?);
        let entries = tokio::time::timeout(LOOKUP_MAX, self.describe_configs(&broker, true))
            .await
            .ok()?
            .ok()?;
        let units = [
            ("log.retention.ms", 1),
            ("log.retention.minutes", 60_000),
            ("log.retention.hours", 3_600_000),
        ];
        units.into_iter().find_map(|(name, unit_ms)| {
            let mut synonyms = entries.iter().flat_map(|it| &it.synonyms);
            let is_started =
                |source| matches!(source, ConfigSource::StaticBroker | ConfigSource::Default);
            let value = synonyms
                .find(|it| it.name == name && is_started(it.source))?
                .value
                .as_ref()?;
            Some(value.parse::<i64>().ok()?.saturating_mul(unit_ms).max(-1))
        })
    }

    /// A warning if the new configs let the brokers delete records at once.
    pub async fn loss_warning(
        &self,
        resource: &ConfigResource,
        effects: &[ConfigEffect],
        now_ms: i64,
    ) -> Option<String> {
        let limit = |ms: &Option<String>| ms.as_ref()?.trim().parse::<u64>().ok();
        let shortens_state = |it: &ConfigEffect| {
            it.name == FUNCTION_STATE_RETENTION
                && limit(&it.new).is_some_and(|new| limit(&it.old).is_none_or(|old| new < old))
        };
        if effects.iter().any(shortens_state) {
            return Some(
                "the new values let the brokers delete older states of the function".to_owned(),
            );
        }
        let topics = match self.topics_losing_records(resource, effects, now_ms).await {
            Ok(topics) if topics.is_empty() => return None,
            Ok(topics) => topics.join(", "),
            Err(error) => format!("topics that could not be checked ({error})"),
        };
        Some(format!(
            "the new values let the brokers delete existing records of {topics}"
        ))
    }

    /// What more partitions would do to the keys of a topic; `None` if it has no records.
    pub async fn moving_keys(&self, topic: &TopicMetadata) -> Option<MovingKeys> {
        if !self.has_records(topic).await {
            return None;
        }
        let topic = topic.name.to_string();
        let resource = ConfigResource::Topic(topic.clone());
        let configs = self.describe_configs(&resource, false).await;
        let policy = configs.iter().flatten().find(|it| it.name == POLICY);
        let policy = policy.and_then(|it| it.value.as_ref());
        Some(MovingKeys {
            topic,
            is_compacted: policy.is_none_or(|it| CleanupPolicy::parse(it).compact),
        })
    }

    async fn topics_losing_records(
        &self,
        resource: &ConfigResource,
        effects: &[ConfigEffect],
        now_ms: i64,
    ) -> Result<Vec<String>, ClientError> {
        let is_topic = matches!(resource, ConfigResource::Topic(_));
        let new_value = |name: &str| {
            let name = match name {
                _ if is_topic => name.to_owned(),
                _ if COMPACTION_DELAYS.contains(&name) => format!("log.cleaner.{name}"),
                _ => format!("log.{name}"),
            };
            let effect = effects
                .iter()
                .find(|it| it.name == name && !it.was_not_set)?;
            // A default retention that is not known could be any.
            effect
                .new
                .clone()
                .or(name.ends_with(RETENTION_MS).then(|| "0".to_owned()))
        };
        let mut names = [RETENTION_MS, RETENTION_BYTES, POLICY]
            .into_iter()
            .chain(COMPACTION_DELAYS);
        let (topics, mut losing) = match resource {
            _ if names.all(|it| new_value(it).is_none()) => return Ok(Vec::new()),
            ConfigResource::Topic(name) => (vec![self.describe_topic(name).await?], Vec::new()),
            _ => {
                let hidden = self
                    .may_hide_topics()
                    .await
                    .then(|| "any topics that you may not see".to_owned());
                (self.list_topics().await?, Vec::from_iter(hidden))
            }
        };
        for topic in topics {
            let entries = self
                .describe_configs(&ConfigResource::Topic(topic.name.to_string()), false)
                .await?;
            let entry = |name: &str| entries.iter().find(|it| it.name == name);
            let old = Cleanup::of(|name| entry(name)?.value.clone());
            let new = Cleanup::of(|name| {
                let applies = is_topic || entry(name)?.source != ConfigSource::Topic;
                new_value(name)
                    .filter(|_| applies)
                    .or(entry(name)?.value.clone())
            });
            if self.loses_records(&topic, new.beyond(old), now_ms).await {
                losing.push(topic.name.to_string());
            }
        }
        Ok(losing)
    }

    /// Brokers reveal that a topic does not exist only to those who would be allowed to see it.
    async fn may_hide_topics(&self) -> bool {
        let unknown = self.describe_topic("ottla-check-of-any-topic").await;
        unknown.is_err_and(|it| it.code() != Some(ErrorCode::UnknownTopicOrPartition))
    }

    async fn loses_records(&self, topic: &TopicMetadata, cleanup: Cleanup, now_ms: i64) -> bool {
        if cleanup.compacts {
            return self.has_records(topic).await;
        }
        if let Some(age_ms) = cleanup.age_ms {
            let first_kept = OffsetSpec::Timestamp(now_ms.saturating_sub(age_ms).max(0));
            if self.has_records_before(topic, first_kept).await {
                return true;
            }
        }
        match cleanup.bytes {
            Some(bytes) => self.has_records(topic).await && self.may_exceed(topic, bytes).await,
            None => false,
        }
    }

    /// It is also true if that cannot be found out.
    async fn has_records(&self, topic: &TopicMetadata) -> bool {
        self.has_records_before(topic, OffsetSpec::Latest).await
    }

    async fn has_records_before(&self, topic: &TopicMetadata, limit: OffsetSpec) -> bool {
        let offsets = async |spec| {
            let partitions = (0..).zip(&topic.partitions);
            let specs = partitions
                .map(|(number, _)| (TopicPartition::new(topic.name.clone(), number), spec));
            let listed =
                self.list_offsets(BTreeMap::from_iter(specs), IsolationLevel::ReadUncommitted);
            let listed = tokio::time::timeout(LOOKUP_MAX, listed).await.ok()?;
            listed
                .into_values()
                .map(|it| Some(it.ok()?.offset.0))
                .collect::<Option<Vec<_>>>()
        };
        let found = tokio::join!(
            offsets(OffsetSpec::Earliest),
            offsets(limit),
            offsets(OffsetSpec::Latest)
        );
        let (Some(starts), Some(limits), Some(ends)) = found else {
            return true;
        };
        let limits = limits
            .into_iter()
            .zip(ends)
            .map(|(limit, end)| if limit < 0 { end } else { limit });
        starts
            .into_iter()
            .zip(limits)
            .any(|(start, limit)| start < limit)
    }

    /// Whether a replica has more bytes, or its broker does not tell.
    async fn may_exceed(&self, topic: &TopicMetadata, bytes: i64) -> bool {
        let leaders = BTreeSet::from_iter(topic.partitions.iter().filter_map(|it| it.leader));
        for leader in leaders {
            let Ok(Ok(directories)) =
                tokio::time::timeout(LOOKUP_MAX, self.describe_log_dirs(leader)).await
            else {
                return true;
            };
            let mut replicas = directories.iter().flat_map(|it| &it.replica_bytes);
            if replicas.any(|(it, size)| it.topic == topic.name && *size > bytes.unsigned_abs()) {
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::ConfigSynonym;

    fn effect(name: &str, operation: ConfigOperation) -> String {
        let entry = |name: &str, values: &[(&str, ConfigSource)]| ConfigEntry {
            name: name.to_owned(),
            value: Some(values[0].0.to_owned()),
            source: values[0].1,
            is_read_only: false,
            is_sensitive: false,
            synonyms: Vec::from_iter(values.iter().map(|it| ConfigSynonym {
                name: name.to_owned(),
                value: Some(it.0.to_owned()),
                source: it.1,
            })),
            documentation: None,
        };
        let entries = [
            entry(
                RETENTION_MS,
                &[
                    ("5", ConfigSource::Topic),
                    ("604800000", ConfigSource::Default),
                ],
            ),
            entry(POLICY, &[("delete", ConfigSource::Default)]),
        ];
        let (name, topic) = (name.to_owned(), ConfigResource::Topic("t".to_owned()));
        ConfigEffect::of(&topic, &entries, &AlterConfigOp { name, operation }).to_string()
    }

    #[test]
    fn each_operation_shows_the_value_that_results() {
        use ConfigOperation::{Append, Set, Subtract, Unset};
        for (name, operation, expected) in [
            (
                RETENTION_MS,
                Set("60000".into()),
                "retention.ms: 5 ms -> 60000 (60 s)",
            ),
            (
                RETENTION_MS,
                Unset,
                "retention.ms: 5 ms -> 604800000 (7 days)",
            ),
            (
                POLICY,
                Append("delete, compact".into()),
                "cleanup.policy: delete -> delete,compact",
            ),
            (
                POLICY,
                Subtract("compact".into()),
                "cleanup.policy stays delete",
            ),
            (POLICY, Unset, "cleanup.policy was not set"),
            ("retension.ms", Unset, "retension.ms was not set"),
            (
                "ssl.key.password",
                Set("x".into()),
                "ssl.key.password: (hidden)",
            ),
        ] {
            assert_eq!(effect(name, operation), expected);
        }
    }

    #[test]
    fn a_retention_counts_when_it_is_lowered_or_begins_to_apply() {
        let cleanup = |policy: &str, ms: &str| {
            Cleanup::of(|name| Some(if name == POLICY { policy } else { ms }.to_owned()))
        };
        let age = |new: Cleanup, old| new.beyond(old).age_ms;
        assert_eq!(
            age(cleanup("delete", "5"), cleanup("delete", "-1")),
            Some(5)
        );
        assert_eq!(
            age(cleanup("delete", "5"), cleanup("compact", "5")),
            Some(5)
        );
        assert_eq!(age(cleanup("delete", "6"), cleanup("delete", "5")), None);
        assert_eq!(age(cleanup("compact", "1"), cleanup("compact", "5")), None);
    }
}
