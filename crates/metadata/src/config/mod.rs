//! Topic and group configurations: the keys of Kafka 4.4 and our own, from text to typed values.
//!
//! Text comes from users (overrides of a topic or group) and from broker settings (defaults, under
//! Kafka's broker names, in layers). It is parsed and validated only here; the result is a
//! [`TopicConfig`], or the entries that DescribeConfigs returns.

mod backup;
mod broker;
mod check;
mod defaults;
mod describe;
mod forwarding;
mod group;
mod group_table;
mod growth;
mod job_table;
mod key;
mod key_index;
mod mirror;
mod offset_reset;
mod resolved;
mod schema_rules;
mod share_table;
mod subscription;
mod table;
mod validate;
mod value;

pub use backup::{BACKUP_SOURCE, backup_source};
pub(crate) use broker::list_setting_default;
pub use broker::{
    BrokerSettingStatus, CORDONED_LOG_DIRS, DynamicBrokerConfigs, FOLLOWER_THROTTLED_RATE,
    InvalidBrokerConfig, LEADER_THROTTLED_RATE, LEAVING_BROKERS, LOG_DIR_MOVE_RATE,
    MAINTENANCE_BROKERS, dynamic_topic_default_setting, is_throttled_rate, topic_default_setting,
};
pub use check::ConfigValidator;
pub use defaults::{InvalidDefault, TopicConfigDefaults};
pub use describe::{ConfigValueSource, DescribedConfig, DescribedSynonym};
pub use forwarding::{Forwarding, JOB_PRINCIPAL, forwarding_targets};
pub(crate) use forwarding::{is_job_topic, key_index_config};
pub(crate) use group::is_group_list;
pub use group::{GroupConfigDefaults, InvalidGroupConfig};
pub use growth::GrowthConfig;
pub(crate) use growth::uses_growth;
pub use job_table::BROKER_JOB_CONFIGS;
pub use key::{ConfigType, ConfigVisibility, Governs, Synonym, TopicConfigKey, Unit};
pub use key_index::defaults_for;
pub(crate) use key_index::is_compacted;
pub(crate) use mirror::REOPENED;
pub use mirror::{MIRROR_HISTORY, MirrorConfig};
pub use offset_reset::ShareOffsetReset;
pub use resolved::{
    ThrottledReplicas, TopicCompression, TopicConfig, TopicFlushMode, TopicTimestampType,
};
pub use schema_rules::{SchemaCheck, SchemaRule, SubjectStrategy};
pub use subscription::{CLIENT_SELECTORS, DEFAULT_PUSH_INTERVAL_MS, MetricsSubscription};
pub use table::{TOPIC_KEYS, topic_key};
pub use validate::InvalidConfig;
pub(crate) use validate::parse_topic_config;
pub use value::{ConfigValue, ParseError, is_true};
