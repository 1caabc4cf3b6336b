//! The errors of an invalid configuration: one line per problem, with the setting, its value and its source.

use std::fmt;

use ottla_protocol::address::AddressError;
use ottla_security::jaas::JaasError;
use ottla_security::name_mapping::RulesError;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::tls::options::{CERTIFICATES, KEY, TlsOptionError};
use ottla_security::tls::peer::PEER_SECRET_LENGTH_MIN;

use super::key::SettingValueError;
use super::peers::SHARED_SECRET_ADVICE;
use super::properties::SyntaxError;
use super::providers::PlaceholderError;
use super::raw_setting::{RawSetting, SettingSource, is_quoted};

/// An invalid configuration; displayed as one line per problem.
#[derive(Debug)]
pub struct ConfigError {
    pub(super) problems: Vec<ConfigProblem>,
}

impl ConfigError {
    /// All problems, at least one, in the order in which they were found.
    pub fn problems(&self) -> &[ConfigProblem] {
        &self.problems
    }
}

impl std::error::Error for ConfigError {}

impl fmt::Display for ConfigError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, problem) in self.problems.iter().enumerate() {
            let line_end = if at == 0 { "" } else { "\n" };
            write!(formatter, "{line_end}{problem}")?;
        }
        Ok(())
    }
}

/// A problem that prevents the startup.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ConfigProblem {
    /// The file is not a valid properties file.
    #[error("{file}:{}: {error}", error.line())]
    Syntax {
        file: String,
        /// What is wrong with it.
        error: SyntaxError,
    },
    /// `--set` without an equals sign.
    #[error("--set {name} has no value: use --set key=value")]
    SetWithoutValue { name: String },
    /// A PEM text in a properties file that ends with its first line.
    #[error(
        "{file}:{line}: the PEM value of {key} is incomplete: end every line except the last with \\n\\"
    )]
    CutPem {
        file: String,
        line: usize,
        key: String,
    },
    /// `--set` of a setting that another flag sets as well.
    #[error("{key} is set by both {flag} and --set: remove one of them")]
    SetTwice {
        key: String,
        /// The other flag.
        flag: SettingSource,
    },
    /// A setting that neither Kafka nor Ottla has.
    #[error("{key} ({origin}): there is no such setting{}", did_you_mean(*nearest))]
    UnknownKey {
        key: String,
        origin: SettingSource,
        /// The most similar name of a setting.
        nearest: Option<&'static str>,
    },
    #[error(
        "{variable} (environment): there is no such setting, so correct the variable or remove it{}",
        did_you_mean(meant.as_deref())
    )]
    UnknownVariable {
        variable: String,
        /// The variable of the most similar setting.
        meant: Option<String>,
    },
    /// `KAFKA_X` and `KAFKA_CFG_X`.
    #[error("{key} has different values in {first} and in {second}: remove one of them")]
    Contradiction {
        key: String,
        first: SettingSource,
        second: String,
    },
    #[error(
        "{origin}: {path} cannot be read: {reason}; mount the file there, and make it readable for the broker's user"
    )]
    UnreadableFile {
        origin: String,
        path: String,
        reason: String,
    },
    #[error(
        "volumes are mounted for both {first} and {second}: set KAFKA_LOG_DIRS to the one that is to hold the data"
    )]
    SeveralVolumes {
        first: &'static str,
        second: &'static str,
    },
    #[error(
        "KAFKA_CLIENT_USERS has {users} entries, but KAFKA_CLIENT_PASSWORDS has {passwords}: give each user a password"
    )]
    UsersWithoutPasswords { users: usize, passwords: usize },
    /// An invalid value.
    #[error("{key}={value} ({origin}): {why}{}", without_quotes(value))]
    BadValue {
        key: String,
        /// Hidden if it is a password.
        value: String,
        origin: SettingSource,
        why: InvalidValueReason,
    },
}

impl ConfigProblem {
    /// For a setting that has no definition, and is no password.
    pub(super) fn bad_value(setting: &RawSetting, why: InvalidValueReason) -> ConfigProblem {
        ConfigProblem::BadValue {
            key: setting.key.clone(),
            value: setting.value.escape_debug().to_string(),
            origin: setting.source.clone(),
            why,
        }
    }
}

fn without_quotes(value: &str) -> &'static str {
    if is_quoted(value) {
        "; the quotes are treated as part of the value, so remove them"
    } else {
        ""
    }
}

/// Why a value is invalid.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum InvalidValueReason {
    #[error(transparent)]
    Parse(#[from] SettingValueError),
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The listeners contradict each other.
    #[error(transparent)]
    Listener(#[from] ListenerProblem),
    /// A placeholder `${provider:path:key}` cannot be replaced.
    #[error(transparent)]
    Placeholder(#[from] PlaceholderError),
    /// The TLS settings of a listener.
    #[error(transparent)]
    Tls(#[from] TlsProblem),
    /// The SASL settings of a listener.
    #[error(transparent)]
    Sasl(#[from] SaslProblem),
    #[error("a log directory must not be listed twice or be inside another log directory")]
    NestedLogDirs,
    /// `node.id` and `broker.id` differ.
    #[error("node.id is {node_id}: remove broker.id or set it to the same value")]
    BrokerIdDiffers { node_id: i64 },
    /// A rule for topics, with what is wrong with it.
    #[error("{0}")]
    TopicRule(String),
    /// A time or size that is out of range.
    #[error("the value must be {0}")]
    OutOfRange(&'static str),
    /// The memory for requests is less than one request may need.
    #[error("the value must be at least socket.request.max.bytes, which is {request_bytes_max}")]
    BelowRequestSize {
        /// The minimum.
        request_bytes_max: i64,
    },
    /// A session that would end between two heartbeats.
    #[error(
        "the value must be greater than group.{group_type}.heartbeat.interval.ms, which is {heartbeat_ms}"
    )]
    BelowHeartbeat {
        group_type: &'static str,
        heartbeat_ms: i64,
    },
    /// Not `address:count`.
    #[error("`{0}` must have the format <IP address>:<count> (host names are not supported)")]
    BadOverride(String),
    #[error(
        "`{0}` is not a topic in the format NAME[:PARTITIONS[:REPLICAS[:compact]]], such as orders:6"
    )]
    InitialTopic(String),
    /// Another setting is missing.
    #[error("{0} must also be set")]
    Needs(&'static str),
    /// Not `TYPE:NAME`.
    #[error(
        "`{0}` is not a principal such as User:admin; separate multiple principals with semicolons"
    )]
    Principal(String),
    /// The secret of brokers could be guessed.
    #[error(
        "each secret must have at least {PEER_SECRET_LENGTH_MIN} characters: generate one with `ottla \
         cluster secret`"
    )]
    ShortSecret,
    #[error(
        "a cluster with authentication, ACLs or TLS must secure the connections between its brokers too: \
         {SHARED_SECRET_ADVICE}"
    )]
    SeedsWithoutSecret,
    #[error(
        "anyone could join as a broker and bypass authentication and ACLs: remove this setting. If the cluster has \
         several brokers, {SHARED_SECRET_ADVICE}"
    )]
    PlaintextPeers,
    #[error(
        "a controller needs the other nodes: set controller.quorum.voters or controller.quorum.bootstrap.servers"
    )]
    ControllerWithoutQuorum,
    #[error("`{0}` must have the format ID@HOST:PORT")]
    BadVoter(String),
    #[error(
        "node {node_id} is a voter, but has no controller listener: add one to listeners, and name it in \
         controller.listener.names"
    )]
    VoterWithoutListener { node_id: i64 },
    #[error(
        "process.roles includes controller, but node {node_id} is not a voter: add it, or correct node.id"
    )]
    ControllerIsNoVoter { node_id: i64 },
    #[error(
        "Kafka's nodes would use {0} among each other, which Ottla's nodes do not support: set ottla.peer.secret \
         (OTTLA_PEER_SECRET) to the same value on all nodes; generate it with `ottla cluster secret`"
    )]
    NeedsPeerSecret(SecurityProtocol),
    #[error(
        "Ottla cannot find other brokers through ZooKeeper, and {0} suggests that there are some: set \
         ottla.peer.listener and ottla.peer.seeds (OTTLA_PEER_LISTENER and OTTLA_PEER_SEEDS) on all brokers, or remove \
         this setting if this broker is the only one"
    )]
    ZooKeeperCluster(String),
    #[error("Ottla keeps the metadata in the first directory of log.dirs: remove this setting")]
    MetadataDirectory,
    #[error(
        "Ottla cannot run Java plugins, so their rules would not be enforced: remove this setting. For rules about topics, use ottla.topic.policy.*"
    )]
    JavaPlugin,
    #[error("listener {0} uses the same port: choose another port for one of them")]
    PortOfListener(String),
}

/// Problems of the listeners, taken together.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ListenerProblem {
    /// Two listeners have the same name.
    #[error("two listeners are named {0}")]
    SameName(String),
    /// Two listeners have the same host and port.
    #[error("two listeners use the address {0}")]
    SameAddress(String),
    /// All listeners are in `controller.listener.names`.
    #[error("all listeners are controller listeners: add a listener for clients")]
    NoneForClients,
    /// An entry of the protocol map is not `NAME:PROTOCOL`.
    #[error(
        "`{0}` must have the format NAME:PROTOCOL, where PROTOCOL is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"
    )]
    BadProtocol(String),
    /// A listener is missing in the protocol map.
    #[error("listener {0} is not in listener.security.protocol.map")]
    NotInProtocolMap(String),
    /// `inter.broker.listener.name` has a listener with another protocol.
    #[error(
        "the value conflicts with the inter-broker listener {name}, which uses {protocol}: remove this setting"
    )]
    OtherProtocolBetweenBrokers {
        name: String,
        protocol: SecurityProtocol,
    },
    /// There is no listener with this name.
    #[error("there is no listener named {0}")]
    NoSuchListener(String),
    /// There are more advertised addresses than listeners.
    #[error("there are more advertised addresses than listeners: {0} has no matching listener")]
    TooManyAdvertised(String),
    #[error("clients cannot connect to {0}: advertise a host name or address of this machine")]
    AdvertisedWildcard(String),
    /// The host name, which would be advertised, is unknown.
    #[error(
        "listener {0} binds to all interfaces, and this machine's host name is unknown: set \
         advertised.listeners"
    )]
    NoHostName(String),
}

/// Why a TLS setting is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsProblem {
    #[error(
        "listener {listener} requires a TLS key store: specify a PEM, PKCS12 or JKS file, or set {KEY} and \
         {CERTIFICATES}"
    )]
    NoKey { listener: String },
    #[error(transparent)]
    Option(#[from] TlsOptionError),
    #[error(transparent)]
    MappingRules(#[from] RulesError),
}

/// Why a SASL setting is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SaslProblem {
    #[error(
        "GSSAPI (Kerberos) requires a Krb5LoginModule in {setting} or in a JAAS file; if you do not use Kerberos, \
         list only other mechanisms, such as SCRAM-SHA-512, in sasl.enabled.mechanisms"
    )]
    NoKerberosLogin { setting: String },
    #[error("the Krb5LoginModule requires the option {0}")]
    NoKerberosOption(&'static str),
    #[error("this setting differs from the JAAS option serviceName: remove one of them")]
    OtherServiceName,
    #[error(transparent)]
    MappingRules(#[from] RulesError),
    #[error("listener {listener} requires a SASL mechanism, for example SCRAM-SHA-512")]
    NoMechanism { listener: String },
    #[error("`{0}` is not one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI")]
    UnknownMechanism(String),
    #[error(
        "OAUTHBEARER requires the authorization server's public keys (JWKS): specify their https: or file: URL. \
         To accept unsigned tokens in tests, set ottla.sasl.oauthbearer.allow.unsigned=true"
    )]
    NoTokenKeys,
    #[error("this setting conflicts with sasl.oauthbearer.jwks.endpoint.url: remove one of them")]
    UnsignedWithKeys,
    #[error(
        "the option unsecuredValidatorAllowableClockSkewMs must be a number that is not negative"
    )]
    UnsignedClockSkew,
    #[error("the URL must begin with https:, http: or file:")]
    TokenKeysUrl,
    #[error(
        "OAUTHBEARER requires this setting; to accept access tokens without verifying the corresponding \
         claim, set {0}=true"
    )]
    Unverified(&'static str),
    #[error(transparent)]
    TrustStore(#[from] TlsOptionError),
    #[error(transparent)]
    Jaas(#[from] JaasError),
    #[error("PLAIN needs the users in {0}")]
    UnusableJaasFile(String),
    #[error("the login module must be {0}")]
    OtherModule(&'static str),
}

pub(super) fn did_you_mean(nearest: Option<&str>) -> String {
    nearest
        .map(|name| format!("; did you mean {name}?"))
        .unwrap_or_default()
}
