//! Kafka's settings that are not supported here, so that the broker starts with an existing `server.properties`.
//!
//! | support | meaning | effect |
//! |---|---|---|
//! | obeyed | the setting is in [`super::keys`] | it takes effect |
//! | not needed | its purpose is achieved differently here, or does not exist | one note with all names |
//! | ignored | Kafka 4.4 has it, or 3.9 had it, or a plugin, a vendor or a client reads it | one warning with all names |
//! | unknown | none of these | an error with the most similar name; in a file, only a warning unless it looks like a mistake |
//!
//! Ignored settings are not validated.

use super::key::{SettingDefinition, SettingType, SettingValidator};
use super::keys;
use super::listener_setting_names::LISTENER_PREFIX;
use super::nearest::most_similar;

/// Name, type, default and validation of the broker settings of Kafka 4.4, one per line after a header.
const FACTS: &str = include_str!("../facts/kafka-4.4-broker-configs.tsv");

/// How this broker supports a setting.
#[derive(Clone, Copy, Debug)]
pub(super) enum SettingSupport {
    Supported(&'static SettingDefinition),
    /// It has no effect, and needs none.
    NotNeeded,
    /// It should have an effect, but is not supported.
    Ignored,
    Unknown,
}

/// How this broker supports the setting with this name.
pub(super) fn setting_support(name: &str) -> SettingSupport {
    if let Some(key) = keys::find(name) {
        SettingSupport::Supported(key)
    } else if matches_any(name, NOT_NEEDED) {
        SettingSupport::NotNeeded
    } else if kafka_setting_names().any(|known| known == name)
        || matches_any(name, NOT_IN_TABLE)
        || is_of_others(name)
    {
        SettingSupport::Ignored
    } else {
        SettingSupport::Unknown
    }
}

/// Whether this broker or Kafka has a setting with this name. Other settings may belong to plugins.
pub fn is_known_setting(name: &str) -> bool {
    keys::find(name).is_some()
        || kafka_setting_names().any(|known| known == name)
        || name.starts_with(LISTENER_PREFIX)
}

/// The definition of a number that Kafka can change at runtime, and that has no effect here because none is needed.
pub fn unneeded_tuning_setting(name: &str) -> Option<SettingDefinition> {
    if !matches!(setting_support(name), SettingSupport::NotNeeded) {
        return None;
    }
    let line = FACTS
        .lines()
        .find(|line| line.split('\t').next() == Some(name))?;
    let [name, kind, _, valid, _, _, "cluster-wide" | "per-broker"] =
        Vec::from_iter(line.split('\t'))[..]
    else {
        return None;
    };
    let kind = match kind {
        "INT" => SettingType::Int,
        "LONG" => SettingType::Long,
        "DOUBLE" => SettingType::Double,
        _ => return None,
    };
    let check = match valid {
        "[1,...]" => SettingValidator::AtLeast(1),
        _ => SettingValidator::Any,
    };
    let doc = "This setting tunes Apache Kafka, and has no effect in Ottla.";
    Some(SettingDefinition::new(name, kind, None, check, doc))
}

/// Whether the setting belongs to a vendor, an old release or a client.
pub(super) fn is_of_others(name: &str) -> bool {
    matches_any(name, OF_OTHERS)
}

/// Whether an unknown setting is probably misspelled, or concerns security. Other ones belong to some plugin.
pub(super) fn is_likely_mistake(name: &str) -> bool {
    let is_serious = |word| ["", "ottla", "ssl", "sasl", "security", "authorizer"].contains(&word);
    name.split('.').any(is_serious) || suggestion(name).is_some()
}

/// The most similar name of a setting, our own ones first.
pub(super) fn suggestion(name: &str) -> Option<&'static str> {
    most_similar(
        name,
        keys::all().map(|key| key.name).chain(kafka_setting_names()),
    )
}

/// The most similar name of those that Kafka does not have, both without their prefix `ottla.`.
pub(super) fn own_suggestion(name: &str) -> Option<&'static str> {
    let own = keys::all().filter_map(|key| key.name.strip_prefix("ottla."));
    most_similar(name, own)
}

/// Every broker setting of Kafka 4.4.
pub(super) fn kafka_setting_names() -> impl Iterator<Item = &'static str> {
    FACTS
        .lines()
        .skip(1)
        .filter_map(|line| line.split('\t').next())
}

/// Whether Kafka calls a setting internal, and so describes it only if it is set.
pub(super) fn is_internal_setting(name: &str) -> bool {
    // Releases have described it, so scripts may read it.
    const ALWAYS_DESCRIBED: &str = "producer.id.expiration.check.interval.ms";
    let is_internal = |line: &str| {
        let mut columns = line.split('\t');
        columns.next() == Some(name) && columns.nth(4) == Some("true")
    };
    name != ALWAYS_DESCRIBED && FACTS.lines().any(is_internal)
}

/// Whether a name equals one of the patterns or, if the pattern ends with a dot, starts with it.
fn matches_any(name: &str, patterns: &[&str]) -> bool {
    patterns
        .iter()
        .any(|pattern| match name.strip_prefix(pattern) {
            Some(rest) => rest.is_empty() != pattern.ends_with('.'),
            None => false,
        })
}

/// Settings of KRaft's quorum, thread pools, purgatories, checkpoints, JMX and Java's TLS, which are implemented
/// differently here, and of clients within the broker.
const NOT_NEEDED: &[&str] = &[
    "auto.include.jmx.reporter",
    "background.threads",
    "broker.heartbeat.interval.ms",
    "broker.id.generation.enable",
    "controlled.shutdown.enable",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "controller.performance.",
    "controller.quorum.",
    "controller.socket.timeout.ms",
    "delegation.token.expiry.check.interval.ms",
    "delete.records.purgatory.purge.interval.requests",
    "early.start.listeners",
    "eligible.leader.replicas.enable",
    "fetch.purgatory.purge.interval.requests",
    "group.coordinator.background.threads",
    "group.coordinator.new.enable",
    "group.coordinator.threads",
    "initial.broker.registration.timeout.ms",
    "inter.broker.protocol.version",
    "internal.metadata.",
    "kafka.metrics.",
    "log.flush.offset.checkpoint.interval.ms",
    "log.flush.start.offset.checkpoint.interval.ms",
    "log.message.format.version",
    "metadata.log.dir",
    "metadata.log.segment.",
    "metadata.max.idle.interval.ms",
    "metric.reporters",
    "metrics.",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.alter.log.dirs.threads",
    "num.replica.fetchers",
    "password.encoder.",
    "producer.purgatory.purge.interval.requests",
    "queued.max.requests",
    "remote.log.index.",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.manager.thread.pool.size",
    "remote.log.metadata.",
    "remote.log.reader.max.pending.tasks",
    "replica.fetch.",
    "replica.high.watermark.checkpoint.interval.ms",
    "replica.socket.",
    "reserved.broker.max.id",
    "sasl.kerberos.kinit.cmd",
    "sasl.kerberos.min.time.before.relogin",
    "sasl.kerberos.ticket.",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "server.max.startup.time.ms",
    "share.coordinator.threads",
    "share.fetch.purgatory.purge.interval.requests",
    "socket.connection.setup.timeout.max.ms",
    "socket.connection.setup.timeout.ms",
    "ssl.endpoint.identification.algorithm",
    "ssl.keymanager.algorithm",
    "ssl.protocol",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.trustmanager.algorithm",
    "zookeeper.",
];

/// Settings that are not in the table of 4.4: those that only 3.9 had, those of plugins, and those for a single
/// listener.
const NOT_IN_TABLE: &[&str] = &[
    "config.providers.",
    "control.plane.listener.name",
    "delegation.token.master.key",
    "group.share.enable",
    "group.share.max.groups",
    "leader.imbalance.per.broker.percentage",
    LISTENER_PREFIX,
    "log.message.downconversion.enable",
    "log.message.timestamp.difference.max.ms",
    "offsets.commit.required.acks",
    "rlmm.config.",
    "rsm.config.",
];

/// Settings of vendors, of releases before 3.9 and of clients, which Kafka ignores in a broker's file.
const OF_OTHERS: &[&str] = &[
    "acks",
    "advertised.host.name",
    "advertised.port",
    "bootstrap.servers",
    "client.id",
    "confluent.",
    "cruise.control.",
    "group.id",
    "host.name",
    "max.partition.fetch.bytes",
    "max.request.size",
    "port",
    "sasl.mechanism",
    "security.protocol",
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ottla_metadata::config::{dynamic_topic_default_setting, topic_default_setting};

    use super::super::key::SettingValidator;
    use super::*;

    fn check(name: &str, expected: &str) {
        let found = match setting_support(name) {
            SettingSupport::Supported(_) => "obeyed",
            SettingSupport::NotNeeded => "not needed",
            SettingSupport::Ignored => "ignored",
            SettingSupport::Unknown => "unknown",
        };
        assert_eq!(found, expected, "{name}");
    }

    #[test]
    fn internal_settings_are_those_of_kafka() {
        assert!(is_internal_setting(
            "group.consumer.regex.refresh.interval.ms"
        ));
        assert!(!is_internal_setting("group.consumer.session.timeout.ms"));
        assert!(!is_internal_setting("ottla.flush"));
    }

    #[test]
    fn settings_are_classified() {
        check("listeners", "obeyed");
        check("ottla.flush", "obeyed");
        check("controller.quorum.voters", "not needed");
        check("num.network.threads", "not needed");
        check("zookeeper.connect", "not needed");
        check("offsets.topic.replication.factor", "obeyed");
        check("share.coordinator.append.linger.ms", "ignored");
        check("authorizer.class.name", "obeyed");
        check("super.users", "obeyed");
        check("ssl.client.auth", "obeyed");
        check("ssl.provider", "not needed");
        check("log.retention.sec", "unknown");
        check("controller.quorum.", "unknown");
        check("ottla.nothing", "unknown");
        check("", "unknown");
    }

    #[test]
    fn every_broker_setting_of_kafka_is_known() {
        let public = FACTS
            .lines()
            .skip(1)
            .filter(|line| line.split('\t').nth(5) == Some("false"));
        assert_eq!(public.count(), 350);
        for name in kafka_setting_names() {
            assert!(
                !matches!(setting_support(name), SettingSupport::Unknown),
                "{name}"
            );
        }
    }

    #[test]
    fn patterns_do_not_overlap() {
        let patterns: BTreeSet<_> = NOT_NEEDED.iter().chain(NOT_IN_TABLE).collect();
        assert_eq!(patterns.len(), NOT_NEEDED.len() + NOT_IN_TABLE.len());
        for pattern in patterns {
            assert!(
                keys::all().all(|key| !matches_any(key.name, &[pattern])),
                "{pattern}"
            );
        }
        for name in NOT_IN_TABLE {
            assert!(
                kafka_setting_names().all(|known| known != *name),
                "{name} is in the table"
            );
        }
    }

    #[test]
    fn the_nearest_name_is_suggested() {
        for (typed, meant) in [
            ("log.retention.sec", "log.retention.ms"),
            ("advertised.listener", "advertised.listeners"),
            ("lisetners", "listeners"),
            ("ottla.fsync", "ottla.flush"),
            ("num.io.thread", "num.io.threads"),
        ] {
            assert_eq!(suggestion(typed), Some(meant), "{typed}");
        }
        assert_eq!(suggestion("x"), None);
        assert_eq!(suggestion("com.example.plugin.setting"), None);
    }

    /// Types, validation and defaults are those of Kafka, except for these defaults, which differ on purpose.
    #[test]
    fn supported_settings_are_defined_as_in_kafka() {
        let defaults = [
            "node.id",
            "process.roles",
            "controller.listener.names",
            "log.dirs",
            "log.dir",
            "listeners",
            "listener.security.protocol.map",
            "queued.max.request.bytes",
            "socket.send.buffer.bytes",
            "socket.receive.buffer.bytes",
        ];
        for line in FACTS.lines().skip(1) {
            let fields: Vec<_> = line.split('\t').collect();
            let Some(key) = keys::find(fields[0]) else {
                continue;
            };
            assert_eq!(
                format!("{:?}", key.kind).to_uppercase(),
                fields[1],
                "{}",
                key.name
            );
            if defaults.contains(&key.name) {
                continue;
            }
            let default = fields[2].trim_start_matches("class ");
            let default = default.trim_matches(['[', ']']);
            let default = (default != "null").then(|| key.parse(default).unwrap().to_string());
            assert_eq!(key.default.map(str::to_owned), default, "{}", key.name);
        }
        let own = keys::all().filter(|key| kafka_setting_names().all(|known| known != key.name));
        // Kafka's authorizer reads these itself.
        let of_authorizer = ["super.users", "allow.everyone.if.no.acl.found"];
        let is_ours = |name: &str| name.starts_with("ottla.") || of_authorizer.contains(&name);
        assert!(own.into_iter().all(|key| is_ours(key.name)));
    }

    /// The defaults for topics that can be changed at run time are those that Kafka can change cluster-wide.
    #[test]
    fn the_dynamic_defaults_for_topics_are_those_of_kafka() {
        for line in FACTS.lines().skip(1) {
            let fields: Vec<_> = line.split('\t').collect();
            let (name, mode) = (fields[0], fields[6]);
            let is_default_of_topics =
                keys::find(name).is_some() && topic_default_setting(name).is_some();
            let dynamic = is_default_of_topics && mode == "cluster-wide";
            assert_eq!(
                dynamic_topic_default_setting(name).is_some(),
                dynamic,
                "{name}"
            );
        }
        for name in keys::all().map(|key| key.name) {
            let known = dynamic_topic_default_setting(name).is_some();
            let of_kafka = kafka_setting_names().any(|one| one == name);
            assert!(
                of_kafka || known == ["ottla.flush", "ottla.remote.backup"].contains(&name),
                "{name}"
            );
        }
    }

    /// Compares the validation with that of Kafka 4.4's `ConfigDef`, which was recorded for each of these values.
    #[test]
    fn values_are_accepted_exactly_where_kafka_accepts_them() {
        const ANSWERS: &str = include_str!("../facts/kafka-4.4-config-values.tsv");
        // Stricter on purpose: Kafka accepts invalid values of these and fails later, or not at all.
        let stricter = [
            "default.replication.factor",
            "socket.send.buffer.bytes",
            "socket.receive.buffer.bytes",
        ];
        let mut lines = ANSWERS.lines().map(|line| line.split_once('\t').unwrap());
        let (_, values) = lines.next().unwrap();
        for (name, answers) in lines {
            let key = keys::find(name).unwrap();
            for (value, accepted) in values.split('|').zip(answers.chars()) {
                let read = key.parse(value);
                let strict = stricter.contains(&name) && read.is_err();
                // Upper and lower case are the same for these.
                let lax = matches!(key.check, SettingValidator::OneOfAnyCase(_)) && read.is_ok();
                assert!(
                    strict || lax || read.is_ok() == (accepted == 'y'),
                    "{name}={value:?}: {read:?}"
                );
            }
        }
    }
}
