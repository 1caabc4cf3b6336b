//! Keeps a restore from deleting records because they have expired, or the new brokers have other defaults. Pure.
//!
//! The checkpoint saves the defaults that decide which records are accepted, and how long they are kept. They are config records of
//! a broker that cannot exist, so they are written atomically with the topics, and releases that do not know them skip them.

use ottla_metadata::config::{
    DynamicBrokerConfigs, Governs, InvalidConfig, TopicConfigDefaults, defaults_for, is_true,
    topic_key,
};
use ottla_metadata::image::{ConfigResourceId, Configs, MetadataImage, ResourceType};
use ottla_metadata::record::{ConfigRecord, MetadataRecord};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::store_command::RestoredPartition;
use ottla_protocol::extensions::store_report::BACKUP;

const RESOURCE: &str = "effective.topic.defaults";

/// Whether a restore keeps the default of a config. That for backups is described only if it is true.
fn is_saved(name: &str) -> bool {
    topic_key(name).is_some_and(|key| match key.governs {
        Governs::Acceptance | Governs::Retention | Governs::LocalRetention | Governs::Uploads => {
            true
        }
        Governs::Storage | Governs::Other => false,
    })
}

fn values(defaults: &TopicConfigDefaults, only_dynamic: bool) -> Configs {
    let described = defaults.describe(&Configs::new()).into_iter();
    described
        .filter(|config| is_saved(config.name) && (config.source.is_dynamic() || !only_dynamic))
        .filter_map(|config| Some((config.name.to_owned(), config.value?)))
        .collect()
}

/// The defaults that a restore keeps.
pub(super) fn retention_defaults(defaults: &TopicConfigDefaults) -> Configs {
    values(defaults, false)
}

pub(super) fn saved_defaults(
    defaults: &TopicConfigDefaults,
) -> impl Iterator<Item = MetadataRecord> {
    retention_defaults(defaults)
        .into_iter()
        .map(|(name, value)| {
            MetadataRecord::Config(ConfigRecord {
                resource_type: ResourceType::Broker.code(),
                resource_name: RESOURCE.to_owned(),
                name,
                value: Some(value),
            })
        })
}

/// The defaults of a lost cluster and those of the cluster that restores it.
pub(super) struct RestoreDefaults {
    /// `None` if the checkpoint does not have them.
    lost: Option<Configs>,
    /// With the lost cluster's dynamic defaults, which are restored too.
    pub(super) target: TopicConfigDefaults,
}

impl RestoreDefaults {
    pub(super) fn new(lost: &MetadataImage, target: &TopicConfigDefaults) -> RestoreDefaults {
        let resource = ConfigResourceId {
            kind: ResourceType::Broker,
            name: RESOURCE.to_owned(),
        };
        RestoreDefaults {
            lost: lost
                .config(&resource)
                .map(|configs| Configs::clone(configs)),
            target: target
                .with_dynamic_configs(DynamicBrokerConfigs::for_broker(lost, NodeId::NONE)),
        }
    }

    /// For a topic that is restored into a running cluster. `saved` are its [`retention_defaults`], if they are known.
    pub(super) fn of_one_topic(
        saved: Option<Configs>,
        target: &TopicConfigDefaults,
    ) -> RestoreDefaults {
        RestoreDefaults {
            lost: saved,
            target: target.clone(),
        }
    }

    /// Whether the lost cluster has backed up a topic with these configs, unless it was tiered.
    pub(super) fn had_backup(&self, own: &Configs) -> bool {
        is_true(own.get(BACKUP).or_else(|| self.lost.as_ref()?.get(BACKUP)))
    }

    /// Empty if they are not known.
    pub(super) fn of_lost_cluster(&self) -> Configs {
        self.lost.clone().unwrap_or_default()
    }

    pub(super) fn are_known(&self) -> bool {
        self.lost.is_some()
    }

    /// The configs that a topic needs in addition to its own, so that it keeps its records at least as long as before.
    pub(super) fn additions(&self, own: &Configs, is_tiered: bool) -> Configs {
        let mut wanted = match &self.lost {
            Some(lost) => defaults_for(own, lost),
            None if is_tiered => self.safe_guess(own),
            None => Configs::new(),
        };
        let target = defaults_for(own, &values(&self.target, false));
        wanted.retain(|key, value| !own.contains_key(key) && target.get(key) != Some(value));
        wanted
    }

    /// The `retention.ms` of a topic, if it would delete restored records at once. A waiting topic deletes only what it has
    /// delivered.
    pub(super) fn exceeded_retention_ms(
        &self,
        configs: &Configs,
        partitions: &[RestoredPartition],
        now_ms: i64,
    ) -> Option<i64> {
        let config = self.target.resolve(configs);
        let oldest_ms = partitions.iter().filter_map(|it| it.oldest_ms).min()?;
        let is_exceeded = (0..now_ms.saturating_sub(oldest_ms)).contains(&config.retention_ms);
        (is_exceeded && config.cleanup.delete && config.forwarding.is_none())
            .then_some(config.retention_ms)
    }

    /// The changes that turn `retention.ms` off. A tiered topic keeps no more on the disks than before.
    pub(super) fn unlimited_retention(&self, configs: &Configs) -> Configs {
        let config = self.target.resolve(configs);
        let mut changes = Configs::from([("retention.ms".to_owned(), "-1".to_owned())]);
        if config.remote_storage_enable {
            let local_ms = match config.local_retention_ms {
                // While copying is disabled, the two retentions are equal.
                _ if config.remote_log_copy_disable => -2,
                -2 => config.retention_ms,
                own => own,
            };
            changes.insert("local.retention.ms".to_owned(), local_ms.to_string());
        }
        changes
    }

    /// The changes that make a topic's configs valid without deleting more records. A change of the lost cluster's
    /// defaults may have made them contradict each other.
    pub(super) fn repairs(&self, mut configs: Configs) -> Configs {
        let mut repairs = Configs::new();
        // Each of the three contradictions occurs at most once.
        for _ in 0..3 {
            let changes: &[(&str, &str)] = match self.target.validate(&configs) {
                // The topic is both tiered and compacted.
                Err(InvalidConfig::Unsupported { .. }) => &[
                    ("cleanup.policy", "delete"),
                    ("retention.ms", "-1"),
                    ("retention.bytes", "-1"),
                ],
                Err(InvalidConfig::Tiering(_)) => &[
                    ("local.retention.ms", "-2"),
                    ("local.retention.bytes", "-2"),
                    ("remote.copy.lag.ms", "0"),
                    ("remote.copy.lag.bytes", "0"),
                ],
                Err(InvalidConfig::CompactionLags { .. }) => {
                    &[("max.compaction.lag.ms", "9223372036854775807")]
                }
                Ok(_) | Err(_) => break,
            };
            repairs.extend(
                changes
                    .iter()
                    .map(|&(key, value)| (key.to_owned(), value.to_owned())),
            );
            configs.extend(repairs.clone());
        }
        repairs
    }

    /// Defaults with which a tiered topic deletes nothing that the lost cluster would have kept.
    fn safe_guess(&self, own: &Configs) -> Configs {
        let config = self.target.resolve(own);
        // While copying is disabled, the two retentions are equal.
        let limit = |local: i64| {
            if config.remote_log_copy_disable {
                local.max(-1)
            } else {
                -1
            }
        };
        let guessed = [
            ("cleanup.policy", "delete".to_owned()),
            ("retention.ms", limit(config.local_retention_ms).to_string()),
            (
                "retention.bytes",
                limit(config.local_retention_bytes).to_string(),
            ),
        ];
        let guessed = guessed
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value));
        guessed.chain(values(&self.target, true)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn configs(text: &str) -> Configs {
        let pairs = text
            .split_whitespace()
            .filter_map(|pair| pair.split_once('='));
        pairs
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect()
    }

    #[test]
    fn a_topic_keeps_its_records_at_least_as_long_as_in_the_lost_cluster() {
        let defaults = |settings| TopicConfigDefaults::new(&configs(settings)).unwrap();
        for (lost, target, own, expected) in [
            (Some(""), "", "", ""),
            (Some("log.retention.hours=-1"), "", "", "retention.ms=-1"),
            (
                Some("log.retention.hours=-1"),
                "log.retention.ms=-1",
                "",
                "",
            ),
            (Some("log.retention.hours=-1"), "", "retention.ms=5", ""),
            (Some(""), "log.retention.bytes=9", "", "retention.bytes=-1"),
            (
                Some("log.cleanup.policy=compact"),
                "",
                "",
                "cleanup.policy=compact",
            ),
            (
                Some("message.max.bytes=9000000"),
                "",
                "",
                "max.message.bytes=9000000",
            ),
            (
                Some("log.message.timestamp.type=LogAppendTime"),
                "",
                "",
                "message.timestamp.type=LogAppendTime",
            ),
            (None, "", "", "retention.ms=-1"),
            (None, "", "retention.ms=5", ""),
            (
                None,
                "",
                "remote.log.copy.disable=true local.retention.ms=7",
                "retention.ms=7",
            ),
        ] {
            let mut image = MetadataImage::default();
            if let Some(lost) = lost {
                saved_defaults(&defaults(lost)).for_each(|record| image.apply(&record));
            }
            let added =
                RestoreDefaults::new(&image, &defaults(target)).additions(&configs(own), true);
            assert_eq!(added, configs(expected), "{lost:?} {target} {own}");
        }
    }

    #[test]
    fn contradictory_configs_do_not_prevent_a_restore() {
        let mut target = TopicConfigDefaults::default();
        target.has_store = true;
        let defaults = RestoreDefaults::new(&MetadataImage::default(), &target);
        for (text, retention_ms) in [
            ("retention.ms=2 local.retention.ms=3", 2),
            ("retention.ms=2 cleanup.policy=compact", -1),
            (
                "retention.ms=2 min.compaction.lag.ms=2 max.compaction.lag.ms=1",
                2,
            ),
        ] {
            let mut own = configs(&format!("remote.storage.enable=true {text}"));
            assert!(target.validate(&own).is_err(), "{text}");
            own.extend(defaults.repairs(own.clone()));
            assert_eq!(target.validate(&own).unwrap().retention_ms, retention_ms);
            assert_eq!(defaults.repairs(own), Configs::new());
        }
    }
}
