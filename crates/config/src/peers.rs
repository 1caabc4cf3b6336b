//! How brokers connect to each other.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_replication::TimeoutBounds;
use ottla_security::principal::Principal;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::secret::Secret;
use ottla_security::tls::peer::PEER_SECRET_LENGTH_MIN;

use super::address::HostPort;
use super::error::InvalidValueReason;
use super::listeners::ListenerConfig;
use super::report::ConfigReport;
use super::settings::MergedSettings;

pub(super) const LISTEN: &str = "ottla.peer.listener";
pub(super) const ADVERTISED: &str = "ottla.peer.advertised";
pub(super) const SEEDS: &str = "ottla.peer.seeds";
pub(super) const SECURITY: &str = "ottla.peer.security";
pub(super) const SECRET: &str = "ottla.peer.secret";

/// Settings for the communication between brokers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerSettings {
    /// `ottla.peer.listener`.
    pub listen: HostPort,
    /// Whether the operator has chosen that address, so that a cluster may expect a broker there.
    pub is_listener_configured: bool,
    /// `ottla.peer.advertised`, by default derived from the listener's address; port 0 stands for the bound port.
    pub advertised: HostPort,
    /// `ottla.peer.seeds`.
    pub seeds: Vec<HostPort>,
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
    /// Whether every connection between brokers has to be encrypted and authenticated.
    fn is_encrypted(&self) -> bool {
        matches!(
            self,
            PeerSecuritySettings::Tls {
                accepts_plaintext: false,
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
    let security = security(settings, inter_broker, super_users, report);
    let is_secured = |listener: &ListenerConfig| listener.protocol != SecurityProtocol::Plaintext;
    if listeners.iter().any(is_secured) && !listen.is_loopback() {
        report_open_port(settings, &security, &listen, report);
    } else if !listen.is_loopback() && !security.is_encrypted() && has_authorizer(settings) {
        report.warn(format!(
            "ACLs do not apply to the inter-broker listener, so anyone who can connect to {listen} has full access: \
             set {SECRET}, or make sure that only brokers can reach this address"
        ));
    }
    let advertised = match settings.text(ADVERTISED) {
        Some(text) => address(ADVERTISED, &text, settings, report)?,
        None if listen.is_wildcard() => HostPort {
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

fn overlaps(one: &HostPort, other: &HostPort) -> bool {
    let is_same_host = one.is_wildcard() || other.is_wildcard() || one.host == other.host;
    one.port != 0 && one.port == other.port && is_same_host
}

fn address(
    key: &str,
    text: &str,
    settings: &MergedSettings,
    report: &mut ConfigReport,
) -> Option<HostPort> {
    HostPort::parse(text)
        .map_err(|error| settings.reject(key, error, report))
        .ok()
}

fn security(
    settings: &MergedSettings,
    inter_broker: Option<&ListenerConfig>,
    super_users: BTreeSet<Principal>,
    report: &mut ConfigReport,
) -> PeerSecuritySettings {
    let secrets = secrets(settings, report);
    let keys = if secrets.is_empty() {
        let uses_tls = inter_broker.is_some_and(|it| it.protocol.uses_tls());
        uses_tls.then_some(PeerKeys::Certificates { super_users })
    } else {
        Some(PeerKeys::Secrets(secrets))
    };
    let mode = settings.text(SECURITY).unwrap_or_default();
    match keys {
        Some(keys) if mode != "plaintext" => PeerSecuritySettings::Tls {
            keys,
            accepts_plaintext: mode == "both",
        },
        None if mode == "both" => {
            settings.reject(SECURITY, InvalidValueReason::Needs(SECRET), report);
            PeerSecuritySettings::Plaintext
        }
        _ => PeerSecuritySettings::Plaintext,
    }
}

/// Whoever reaches the brokers' port can do everything, so it must not be open by accident where clients are secured.
fn report_open_port(
    settings: &MergedSettings,
    security: &PeerSecuritySettings,
    listen: &HostPort,
    report: &mut ConfigReport,
) {
    match settings.text(SECURITY).as_deref() {
        _ if security.is_encrypted() => {}
        Some("auto") => settings.reject(LISTEN, InvalidValueReason::OpenToOthers, report),
        chosen => report.warn(format!(
            "{SECURITY}={}: anyone who can connect to {listen} has full access, so make sure that only \
             brokers can reach this address",
            chosen.unwrap_or_default()
        )),
    }
}

fn has_authorizer(settings: &MergedSettings) -> bool {
    let name = settings.text("authorizer.class.name");
    name.is_some_and(|name| !name.is_empty())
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
