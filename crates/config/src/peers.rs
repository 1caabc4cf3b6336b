//! How brokers connect to each other.
//!
//! Whoever connects to the inter-broker port as a broker can do everything. A cluster that restricts its clients therefore
//! authenticates its brokers too, also on loopback. Only `ottla.peer.security=both` suspends that.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::Duration;

use ottla_platform::seed::secret_bytes;
use ottla_protocol::address::Address;
use ottla_replication::TimeoutBounds;
use ottla_security::principal::Principal;
use ottla_security::secret::Secret;
use ottla_security::tls::peer::PEER_SECRET_LENGTH_MIN;

use super::error::InvalidValueReason;
use super::listeners::ListenerConfig;
use super::report::ConfigReport;
use super::settings::MergedSettings;

pub(super) const LISTEN: &str = "ottla.peer.listener";
pub(super) const ADVERTISED: &str = "ottla.peer.advertised";
pub(super) const SEEDS: &str = "ottla.peer.seeds";
pub(super) const SECURITY: &str = "ottla.peer.security";
pub(super) const SECRET: &str = "ottla.peer.secret";

/// What to do if several brokers have to authenticate each other and cannot.
pub const SHARED_SECRET_ADVICE: &str = "set ottla.peer.secret (OTTLA_PEER_SECRET) to the same value on all brokers; \
    generate it with `ottla cluster secret`. In a running cluster, also set ottla.peer.security=both until all \
    brokers have the secret";

/// Settings for the communication between brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerSettings {
    /// `ottla.peer.listener`.
    pub listen: Address,
    /// Whether the operator has chosen that address, so that a cluster may expect a broker there.
    pub is_listener_configured: bool,
    /// `ottla.peer.advertised`, by default derived from the listener's address; port 0 stands for the bound port.
    pub advertised: Address,
    /// `ottla.peer.seeds`.
    pub seeds: Vec<Address>,
    pub security: PeerSecuritySettings,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `ottla.peer.timeout.min.ms` and `ottla.peer.timeout.max.ms`.
    pub timeout: TimeoutBounds,
    /// `leader.imbalance.check.interval.seconds`, if `auto.leader.rebalance.enable`.
    pub leader_balance_interval: Option<Duration>,
}

/// `ottla.peer.security`: whether connections between brokers are encrypted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerSecuritySettings {
    Plaintext,
    Tls {
        keys: PeerKeys,
        /// For the time in which a cluster is switched over.
        accepts_plaintext: bool,
    },
}

impl PeerSecuritySettings {
    /// Whether no other broker can connect to this one, which therefore has to be alone in its cluster.
    pub fn generates_secret(&self) -> bool {
        matches!(
            self,
            PeerSecuritySettings::Tls {
                keys: PeerKeys::Generated,
                ..
            }
        )
    }
}

/// How brokers are told from others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerKeys {
    /// `ottla.peer.secret`: this broker uses the first one and accepts all.
    Secrets(Vec<Secret>),
    /// They have the certificate of the inter-broker listener, or are super users.
    Certificates { super_users: BTreeSet<Principal> },
    /// A secret that the broker generates when it starts, and that nobody else learns.
    Generated,
}

/// A new random value for `ottla.peer.secret`.
pub fn generate_peer_secret() -> Secret {
    let mut secret = String::new();
    for byte in secret_bytes::<32>() {
        write!(secret, "{byte:02x}").expect("a string takes everything");
    }
    Secret::new(secret)
}

/// `None` if the settings are invalid, which is then in the report. `inter_broker` is the one of the `listeners` that
/// brokers would use in Kafka: they share its keys.
pub(super) fn peers(
    settings: &MergedSettings,
    host_name: &str,
    (inter_broker, listeners): (Option<&ListenerConfig>, &[ListenerConfig]),
    super_users: BTreeSet<Principal>,
    report: &mut ConfigReport,
) -> Option<PeerSettings> {
    let mut listen = address(LISTEN, &settings.text(LISTEN)?, settings, report)?;
    if let Some(taken) = listeners.iter().find(|it| overlaps(&it.bind, &listen)) {
        if settings.is_explicit(LISTEN) || settings.is_explicit(SEEDS) {
            settings.reject(
                LISTEN,
                InvalidValueReason::PortOfListener(taken.name.clone()),
                report,
            );
        }
        // No other broker expects this one at the default port.
        listen.port = 0;
    }
    let keys = configured_keys(settings, inter_broker, super_users, report);
    let security = security(settings, keys, listeners, &listen, report);
    let advertised = match settings.text(ADVERTISED) {
        Some(text) => address(ADVERTISED, &text, settings, report)?,
        None if listen.is_wildcard() => Address {
            host: host_name.to_owned(),
            port: listen.port,
        },
        None => listen.clone(),
    };
    let seeds = settings.items(SEEDS);
    let seeds = seeds
        .iter()
        .map(|text| address(SEEDS, text, settings, report));
    let time = |ms: i64| Duration::from_millis(ms.unsigned_abs());
    Some(PeerSettings {
        is_listener_configured: settings.is_explicit(LISTEN) && listen.port != 0,
        listen,
        advertised,
        seeds: seeds.collect::<Option<_>>()?,
        security,
        session_timeout: time(settings.number("broker.session.timeout.ms")),
        timeout: TimeoutBounds {
            min: time(settings.number("ottla.peer.timeout.min.ms")),
            max: time(settings.number("ottla.peer.timeout.max.ms")),
        },
        leader_balance_interval: settings.boolean("auto.leader.rebalance.enable").then(|| {
            let seconds = settings.number("leader.imbalance.check.interval.seconds");
            time(seconds.saturating_mul(1000))
        }),
    })
}

fn overlaps(one: &Address, other: &Address) -> bool {
    let is_same_host = one.is_wildcard() || other.is_wildcard() || one.host == other.host;
    one.port != 0 && one.port == other.port && is_same_host
}

fn address(
    key: &str,
    text: &str,
    settings: &MergedSettings,
    report: &mut ConfigReport,
) -> Option<Address> {
    Address::parse(text)
        .map_err(|error| settings.reject(key, error, report))
        .ok()
}

fn configured_keys(
    settings: &MergedSettings,
    inter_broker: Option<&ListenerConfig>,
    super_users: BTreeSet<Principal>,
    report: &mut ConfigReport,
) -> Option<PeerKeys> {
    let secrets = secrets(settings, report);
    if secrets.is_empty() {
        let uses_tls = inter_broker.is_some_and(|it| it.protocol.uses_tls());
        uses_tls.then_some(PeerKeys::Certificates { super_users })
    } else {
        Some(PeerKeys::Secrets(secrets))
    }
}

fn security(
    settings: &MergedSettings,
    keys: Option<PeerKeys>,
    listeners: &[ListenerConfig],
    listen: &Address,
    report: &mut ConfigReport,
) -> PeerSecuritySettings {
    let is_restricted = restricts_clients(settings, listeners);
    // Records that are encrypted for clients must not cross the network in clear text by accident.
    let is_encrypted = listeners.iter().any(|it| it.protocol.uses_tls());
    let needs_keys = is_restricted || is_encrypted && !listen.is_loopback();
    let mode = settings.text(SECURITY).unwrap_or_default();
    if needs_keys && mode != "auto" {
        report.warn(format!(
            "{SECURITY}={mode}: anyone who can connect to {listen} has full access, so make sure that only \
             brokers can reach this address"
        ));
    }
    let mut reject = |key, why| {
        settings.reject(key, why, report);
        None
    };
    let keys = match (&*mode, keys) {
        ("plaintext", _) if is_restricted => reject(SECURITY, InvalidValueReason::PlaintextPeers),
        ("plaintext", _) => None,
        (_, Some(keys)) => Some(keys),
        ("both", None) => reject(SECURITY, InvalidValueReason::Needs(SECRET)),
        (_, None) if !needs_keys => None,
        (_, None) if settings.items(SEEDS).is_empty() => Some(PeerKeys::Generated),
        (_, None) => reject(SEEDS, InvalidValueReason::SeedsWithoutSecret),
    };
    keys.map_or(PeerSecuritySettings::Plaintext, |keys| {
        PeerSecuritySettings::Tls {
            keys,
            accepts_plaintext: mode == "both",
        }
    })
}

/// Whether the broker has authentication or ACLs.
pub(super) fn restricts_clients(settings: &MergedSettings, listeners: &[ListenerConfig]) -> bool {
    let authorizer = settings.text("authorizer.class.name");
    authorizer.is_some_and(|name| !name.is_empty())
        || listeners
            .iter()
            .any(ListenerConfig::requires_authentication)
}

fn secrets(settings: &MergedSettings, report: &mut ConfigReport) -> Vec<Secret> {
    let text = settings.password(SECRET);
    let text = text.as_ref().map_or("", Secret::expose);
    let secrets = text.split(',').map(str::trim);
    let secrets: Vec<Secret> = secrets
        .filter(|secret| !secret.is_empty())
        .map(Secret::new)
        .collect();
    let is_short = |secret: &Secret| secret.expose().chars().count() < PEER_SECRET_LENGTH_MIN;
    if secrets.iter().any(is_short) {
        settings.reject(SECRET, InvalidValueReason::ShortSecret, report);
    }
    secrets
}
