//! Dynamic broker settings, which can be changed while the broker runs and take effect immediately. The defaults for
//! topic settings are dynamic as well, but are handled by the metadata.

use ottla_metadata::config::{
    BrokerSettingStatus, DynamicBrokerConfigs, LEAVING_BROKERS, MAINTENANCE_BROKERS,
};

use super::dynamic_key_stores::key_store_setting;
use super::kafka::{is_known_setting, unneeded_tuning_setting};
use super::key::SettingDefinition;
use super::keys;
use super::report::ConfigReport;
use super::typed::Config;
use super::{balance, build, log_dirs};

const DYNAMIC: &[&str] = &[
    "cordoned.log.dirs",
    "errors.deadletterqueue.auto.create.topics.enable",
    "errors.deadletterqueue.topic.name.prefix",
    "group.consumer.assignment.interval.ms",
    "group.share.assignment.interval.ms",
    "group.streams.assignment.interval.ms",
    CLEANER_THREADS,
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.io.buffer.load.factor",
    "log.cleaner.io.max.bytes.per.second",
    "max.connection.creation.rate",
    "max.connections",
    "max.connections.per.ip",
    CONNECTION_OVERRIDES,
    "ottla.balance.all.partitions",
    "ottla.balance.bytes.per.second",
    "ottla.balance.enable",
    "ottla.balance.interval.ms",
    LEAVING_BROKERS,
    MAINTENANCE_BROKERS,
    "ottla.balance.moves.max",
    "ottla.balance.rebuild.after.ms",
    "ottla.capacity.consume.bytes.per.second",
    "ottla.capacity.produce.bytes.per.second",
    "ottla.topic.policy.bounds",
    "ottla.topic.policy.defaults",
    "ottla.topic.policy.example",
    "ottla.topic.policy.mode",
    "ottla.topic.policy.pattern",
    "producer.id.expiration.ms",
];
const CLEANER_THREADS: &str = "log.cleaner.threads";
const CONNECTION_OVERRIDES: &str = "max.connections.per.ip.overrides";

/// Whether a setting is dynamic.
pub fn is_dynamic(name: &str) -> bool {
    DYNAMIC.contains(&name)
}

/// Classifies a setting that is not a default for topics, and validates a value for it.
pub fn classify_setting(name: &str, text: &str) -> BrokerSettingStatus {
    let unneeded = unneeded_tuning_setting(name);
    match keys::find(name)
        .filter(|_| is_dynamic(name))
        .or(unneeded.as_ref())
    {
        Some(key) => BrokerSettingStatus::Dynamic(check(key, text)),
        // The broker that such a config is for validates it, because only that broker can read the files.
        None if key_store_setting(name).is_some() => BrokerSettingStatus::Dynamic(Ok(())),
        None if is_known_setting(name) => BrokerSettingStatus::ReadOnly,
        None => BrokerSettingStatus::Unknown,
    }
}

fn check(key: &SettingDefinition, text: &str) -> Result<(), String> {
    let value = key.parse(text).map_err(|fault| fault.to_string())?;
    match key.name {
        // As in Kafka: the cleaner can only be disabled by the static configuration.
        CLEANER_THREADS if value.to_string() == "0" => {
            Err("the value must be at least 1".to_owned())
        }
        LEAVING_BROKERS | MAINTENANCE_BROKERS if balance::broker_ids(text).is_none() => {
            Err(format!("the value must be {}", balance::BROKER_IDS_RULE))
        }
        CONNECTION_OVERRIDES => {
            let bad = build::connection_overrides(text).find_map(Result::err);
            bad.map_or(Ok(()), |why| Err(why.to_string()))
        }
        _ => Ok(()),
    }
}

impl Config {
    /// This configuration, overridden by the dynamic one. Invalid values are ignored.
    pub fn with_dynamic_configs(&self, dynamic: DynamicBrokerConfigs<'_>) -> Config {
        let mut settings = self.settings.clone();
        for (name, text) in [dynamic.cluster_wide, dynamic.per_broker]
            .into_iter()
            .flatten()
            .flatten()
        {
            if is_dynamic(name)
                && classify_setting(name, text) == BrokerSettingStatus::Dynamic(Ok(()))
            {
                settings.override_value(name, text);
            }
        }
        // The values have been validated before, so the report stays empty.
        let mut report = ConfigReport::default();
        let with_key_stores = dynamic
            .per_broker
            .and_then(|own| self.with_key_stores(own).ok());
        Config {
            network: build::network(&settings, &mut report),
            log: build::log(&settings),
            // A directory that it names may have been removed since.
            cordoned_dirs: log_dirs::cordoned_among_present(&settings),
            balance: balance::balance(&settings),
            capacity: super::tenants::capacity(&settings),
            producers: build::producers(&settings),
            share_groups: super::share::share_groups(&settings),
            ..with_key_stores.unwrap_or_else(|| self.clone())
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ottla_metadata::image::Configs;

    use super::super::source::{Flags, Sources};
    use super::*;

    fn configs(pairs: &[(&str, &str)]) -> Configs {
        let pairs = pairs.iter();
        pairs
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn settings_of_one_broker_override_those_of_all_brokers_and_the_static_ones() {
        let set = ["max.connections=10", "log.cleaner.threads=2"].map(str::to_owned);
        let sources = Sources {
            flags: Flags {
                set: set.into(),
                ..Flags::default()
            },
            ..Sources::default()
        };
        let started = Config::build(sources).unwrap().config;
        let all = configs(&[
            ("max.connections", "20"),
            ("producer.id.expiration.ms", "5000"),
            ("log.cleaner.backoff.ms", "soon"),
            ("node.id", "7"),
        ]);
        let own = configs(&[("max.connections", "30")]);
        let running = started.with_dynamic_configs(DynamicBrokerConfigs {
            per_broker: Some(&own),
            cluster_wide: Some(&all),
        });
        assert_eq!(running.network.connections_max, 30);
        assert_eq!(running.producers.expiration, Duration::from_secs(5));
        assert_eq!(running.log, started.log);
        assert_eq!(running.node_id, started.node_id);
    }

    #[test]
    fn values_are_validated_before_they_are_saved() {
        let valid = BrokerSettingStatus::Dynamic(Ok(()));
        for (name, value, is_valid) in [
            ("log.cleaner.threads", "1", true),
            ("log.cleaner.threads", "0", false),
            ("log.cleaner.threads", "many", false),
            ("max.connections.per.ip.overrides", "10.0.0.1:5", true),
            ("max.connections.per.ip.overrides", "10.0.0.1", false),
            ("num.replica.fetchers", "4", true),
            ("background.threads", "20", true),
            ("background.threads", "0", false),
            ("sasl.kerberos.min.time.before.relogin", "58000", true),
            ("sasl.kerberos.min.time.before.relogin", "soon", false),
        ] {
            assert_eq!(
                classify_setting(name, value) == valid,
                is_valid,
                "{name}={value}"
            );
        }
        assert_eq!(
            classify_setting("listeners", "x:1"),
            BrokerSettingStatus::ReadOnly
        );
        // Kafka cannot change the first one either, and the second one is not a matter of tuning.
        for name in ["queued.max.requests", "ssl.provider"] {
            assert_eq!(classify_setting(name, "8"), BrokerSettingStatus::ReadOnly);
        }
        assert_eq!(
            classify_setting("a.plugins.own", "8"),
            BrokerSettingStatus::Unknown
        );
    }
}
