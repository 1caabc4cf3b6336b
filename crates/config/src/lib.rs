//! Reads the broker's settings from all sources, and validates them.
//!
//! The modules, in reading order:
//!
//! - `source` and `raw_setting` represent values from flags, environment variables and the configuration file.
//! - `environment`, `image` and `bitnami` follow the conventions of container images.
//! - `text` and `properties` handle the encoding and syntax of the file.
//! - `key` and `keys` define the supported settings, and `kafka` lists Kafka's other settings.
//! - `providers` resolves placeholders in values.
//! - `settings` and `merge` apply the precedence of the sources.
//! - `listeners`, `listener_setting_names` and `listener_settings` configure the listeners.
//! - `tls`, `sasl`, `oauth`, `kerberos` and `jaas_file` configure encryption and authentication.
//! - `peers` configures the connections between brokers, and `founding` the first user of a new cluster.
//! - `quorum` translates Kafka's cluster settings, unless `existing_directory` finds data from before, and `unsupported`
//!   rejects those that cannot be translated.
//! - `memory` fits buffers to a container's memory limit, and `initial` lists the topics of a new cluster.
//! - `build` creates the typed configuration, `dynamic` and `dynamic_key_stores` apply changes at run time, and
//!   `print` displays it.

mod authorizer;
mod balance;
mod bitnami;
mod build;
mod capture;
mod dynamic;
mod dynamic_key_stores;
mod environment;
mod error;
mod existing_directory;
mod founding;
mod groups;
mod http;
mod image;
mod initial;
mod internal_topics;
mod jaas_file;
mod jobs;
mod kafka;
mod kerberos;
mod key;
pub mod keys;
mod listener_setting_names;
mod listener_settings;
mod listeners;
mod log_dirs;
mod machine;
mod memory;
mod merge;
mod metadata_log;
pub mod nearest;
mod node;
mod node_setup;
mod numbers;
mod oauth;
mod observability;
mod open_id;
mod peers;
mod print;
pub mod properties;
mod providers;
mod quorum;
mod raw_setting;
mod report;
mod sasl;
mod settings;
mod share;
mod source;
mod tenants;
pub mod text;
mod tiering;
mod tls;
mod typed;
mod unsupported;

#[cfg(test)]
mod tests;

pub use authorizer::AuthorizerSettings;
pub use balance::BalanceSettings;
pub use build::BuiltConfig;
pub use capture::{CaptureSettings, CatalogSettings};
pub use dynamic::{classify_setting, is_dynamic};
pub use dynamic_key_stores::{KeyStoreConfigError, is_dynamic_for_listeners, key_store_setting};
pub use error::{
    ConfigError, ConfigProblem, InvalidValueReason, ListenerProblem, SaslProblem, TlsProblem,
};
pub use existing_directory::KAFKA_QUORUM_FILE;
pub use founding::FoundingUserSettings;
pub use http::{HTTP_LISTENER, HttpAccessSetting, HttpAddress, HttpEncryption, HttpSettings};
pub use initial::{InitialResources, InitialTopic};
pub use internal_topics::InternalTopicSettings;
pub use jobs::JobLimits;
pub use kafka::{is_known_setting, unneeded_tuning_setting};
pub use key::{
    SettingDefinition, SettingScope, SettingType, SettingValidator, SettingValue, SettingValueError,
};
pub use listeners::ListenerConfig;
pub use log_dirs::CORDON_RULE;
pub use memory::MemoryLimit;
pub use observability::ObservabilitySettings;
pub use ottla_protocol::address::Address;
pub use peers::{
    PeerKeys, PeerSecuritySettings, PeerSettings, SHARED_SECRET_ADVICE, generate_peer_secret,
};
pub use print::template;
pub use providers::{FileReader, PlaceholderError, replace_placeholders};
pub use raw_setting::SettingSource;
pub use settings::DescribedSetting;
pub use share::ShareGroupSettings;
pub use source::{Flags, PropertiesFile, Sources};
pub use tenants::{BrokerCapacity, CAPACITY_SETTINGS};
pub use tiering::TieringSettings;
pub use typed::{
    ConcurrentTransactionRetries, Config, DelegationTokenSettings, FetchLimits, FlushSetting,
    LagLimits, LogSettings, NetworkLimits, ProducerLimits, QuotaWindows, ReplicaSelector,
    SecurityLimits, TelemetryLimits, TopicCreationSettings,
};
