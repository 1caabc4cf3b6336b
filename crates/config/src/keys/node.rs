//! Settings of the broker itself: its identity, its log directory and its peers.

use crate::key::{SettingDefinition, SettingType, SettingValidator};

pub(super) static KEYS: &[SettingDefinition] = &[
    SettingDefinition::new(
        "node.id",
        SettingType::Int,
        Some("1"),
        SettingValidator::AtLeast(0),
        "Id of this broker, unique in its cluster.",
    ),
    SettingDefinition::new(
        "broker.id",
        SettingType::Int,
        Some("-1"),
        SettingValidator::Any,
        "Old name of node.id; -1 means that node.id applies.",
    ),
    SettingDefinition::new(
        "process.roles",
        SettingType::List,
        Some("broker"),
        SettingValidator::SomeOf(&["broker", "controller"]),
        "Must contain broker; there are no separate controllers.",
    ),
    SettingDefinition::new(
        "broker.rack",
        SettingType::String,
        None,
        SettingValidator::Any,
        "Rack or zone of this broker. Replicas of a partition are spread over the racks, and consumers can fetch from \
         a replica in their own.",
    ),
    SettingDefinition::new(
        "cordoned.log.dirs",
        SettingType::List,
        Some(""),
        SettingValidator::Any,
        "With * or its log directory, this broker keeps its replicas and gets no new ones.",
    ),
    SettingDefinition::new(
        "log.dirs",
        SettingType::List,
        Some("./ottla-data"),
        SettingValidator::NotEmpty,
        "Directory with all data of this broker; only one is supported.",
    ),
    SettingDefinition::new(
        "log.dir",
        SettingType::List,
        None,
        SettingValidator::NotEmpty,
        "Old name of log.dirs.",
    ),
    SettingDefinition::new(
        "ottla.http.address",
        SettingType::String,
        Some("127.0.0.1:9680"),
        SettingValidator::NotEmpty,
        "Address of the HTTP port with /metrics, /livez and /readyz, as host:port; none disables it.",
    ),
    SettingDefinition::new(
        "ottla.http.authentication",
        SettingType::String,
        Some("auto"),
        SettingValidator::OneOf(&["auto", "none"]),
        "Who may read /metrics. With auto, if the cluster has users with passwords, those of them who may DESCRIBE the \
         cluster; they sign in with HTTP's Basic authentication. With none, everybody. /livez and /readyz are always open.",
    ),
    SettingDefinition::new(
        "broker.session.timeout.ms",
        SettingType::Int,
        Some("9000"),
        SettingValidator::AtLeast(1),
        "Time without heartbeats after which a broker is fenced: it gets no new partitions until it is back.",
    ),
    SettingDefinition::new(
        "auto.leader.rebalance.enable",
        SettingType::Boolean,
        Some("true"),
        SettingValidator::Any,
        "Whether leadership returns to the preferred replicas automatically.",
    ),
    SettingDefinition::new(
        "leader.imbalance.check.interval.seconds",
        SettingType::Long,
        Some("300"),
        SettingValidator::AtLeast(1),
        "How often leaders check whether the preferred replica can take over.",
    ),
    SettingDefinition::new(
        "ottla.peer.listener",
        SettingType::String,
        Some("127.0.0.1:9093"),
        SettingValidator::NotEmpty,
        "Address to listen on for the other brokers of the cluster, as host:port; clients never use it.",
    ),
    SettingDefinition::new(
        "ottla.peer.advertised",
        SettingType::String,
        None,
        SettingValidator::NotEmpty,
        "Address that other brokers connect to, as host:port; by default that of ottla.peer.listener.",
    ),
    SettingDefinition::new(
        "ottla.peer.seeds",
        SettingType::List,
        None,
        SettingValidator::Any,
        "Inter-broker addresses of the cluster's brokers. A broker without data joins their cluster or, if none of \
         them has one, bootstraps it with them.",
    ),
    SettingDefinition::new(
        "ottla.peer.security",
        SettingType::String,
        Some("auto"),
        SettingValidator::OneOf(&["auto", "both", "plaintext"]),
        "Whether connections between brokers are encrypted and authenticated. With auto they are if \
         ottla.peer.secret is set, or if the inter-broker listener has TLS. both also accepts plaintext, while a running \
         cluster is switched over.",
    ),
    SettingDefinition::new(
        "ottla.peer.secret",
        SettingType::Password,
        None,
        SettingValidator::Any,
        "Secret by which brokers know each other: the same on all of them, at least 32 random characters. To replace it, \
         list the old and the new one, separated by a comma: a broker uses the first one and accepts all.",
    ),
];
