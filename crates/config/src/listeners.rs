//! The client listeners: their names, protocols, addresses and advertised addresses.
//!
//! | property | rule |
//! |---|---|
//! | name | the given name in upper case; without one `PLAINTEXT`, then `PLAINTEXT_2` and so on |
//! | protocol | from `listener.security.protocol.map`; if that is not set, the protocol that the listener is named after; otherwise PLAINTEXT, unless the listener has settings of its own |
//! | controller listener | serves no clients if it is in `controller.listener.names`; see [`super::quorum`] |
//! | advertised address | assigned by name; addresses without a name are assigned to the remaining listeners in order; without one the listener's own address, and for a wildcard or an empty host the host name |

use std::collections::BTreeMap;
use std::fmt;

use ottla_protocol::address::{Address, parse_name, parse_named};
use ottla_security::protocol::SecurityProtocol;
use ottla_security::sasl_settings::SaslSettings;
use ottla_security::tls::{ClientAuth, TlsSettings};

use super::error::{InvalidValueReason, ListenerProblem};
use super::listener_settings::ListenerSettings;
use super::report::ConfigReport;
use super::sasl::sasl_settings;
use super::settings::MergedSettings;
use super::tls::tls_settings;

const LISTENERS: &str = "listeners";
const ADVERTISED: &str = "advertised.listeners";
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const INTER_BROKER: &str = "inter.broker.listener.name";
const INTER_BROKER_PROTOCOL: &str = "security.inter.broker.protocol";
const PLAINTEXT: &str = "PLAINTEXT";

/// A client listener.
#[derive(Clone, Debug, PartialEq)]
pub struct ListenerConfig {
    /// In upper case, unique.
    pub name: String,
    pub bind: Address,
    pub protocol: SecurityProtocol,
    /// If the protocol uses TLS.
    pub tls: Option<TlsSettings>,
    /// If the protocol uses SASL.
    pub sasl: Option<SaslSettings>,
    /// The advertised address; port 0 stands for the bound port.
    pub(super) advertised: Address,
}

impl ListenerConfig {
    /// Whether clients need SASL or a certificate.
    pub fn requires_authentication(&self) -> bool {
        self.sasl.is_some() || self.requires_certificate()
    }

    pub fn requires_certificate(&self) -> bool {
        self.tls.as_ref().map(|tls| tls.client_auth) == Some(ClientAuth::Required)
    }

    /// The advertised address, once the listener is bound to a port.
    pub fn advertised(&self, bound_port: u16) -> Address {
        let Address { host, port } = self.advertised.clone();
        let port = if port == 0 { bound_port } else { port };
        Address { host, port }
    }
}

impl fmt::Display for ListenerConfig {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}://{}", self.name, self.bind)
    }
}

/// The first listener in `controller.listener.names`.
pub(super) struct ControllerListener {
    pub(super) protocol: SecurityProtocol,
    /// The bound and the advertised address; `None` if it is not in `listeners`.
    pub(super) addresses: Option<(Address, Address)>,
}

impl ControllerListener {
    /// Other code reports invalid settings.
    pub(super) fn of(settings: &MergedSettings, host_name: &str) -> ControllerListener {
        let name = ListenerNames::of(settings)
            .of_controllers
            .into_iter()
            .next();
        let name = name.unwrap_or_default();
        let mapped = protocol_map(settings)
            .ok()
            .flatten()
            .and_then(|it| it.get(&name).copied());
        let address = |key| {
            let items = settings.items(key);
            let mut named = items.iter().filter_map(|it| parse_named(it).ok());
            named.find(|it| it.0.as_ref() == Some(&name)).map(|it| it.1)
        };
        let addresses = address(LISTENERS).map(|bind| {
            let mut advertised = address(ADVERTISED).unwrap_or_else(|| bind.clone());
            if advertised.is_wildcard() {
                host_name.clone_into(&mut advertised.host);
            }
            (bind, advertised)
        });
        ControllerListener {
            protocol: mapped
                .or(SecurityProtocol::from_name(&name))
                .unwrap_or_default(),
            addresses,
        }
    }
}

/// The names of listeners, in upper case.
pub(super) struct ListenerNames {
    pub(super) of_clients: Vec<String>,
    pub(super) of_controllers: Vec<String>,
}

impl ListenerNames {
    /// The names in the settings; none for clients if `listeners` is invalid.
    pub(super) fn of(settings: &MergedSettings) -> ListenerNames {
        let names = settings.items("controller.listener.names");
        let of_controllers: Vec<_> = names.iter().map(|name| name.to_ascii_uppercase()).collect();
        let all = parse_listeners(settings).unwrap_or_default();
        let names = all.into_iter().map(|(name, _)| name);
        ListenerNames {
            of_clients: names
                .filter(|name| !of_controllers.contains(name))
                .collect(),
            of_controllers,
        }
    }
}

/// The listeners by the settings; `None` if these are invalid, which is then in the report.
pub(super) fn resolve_listeners(
    settings: &mut MergedSettings,
    host_name: &str,
    report: &mut ConfigReport,
) -> Option<Vec<ListenerConfig>> {
    let all = or_reject(parse_listeners(settings), LISTENERS, settings, report)?;
    if !super::node::is_broker(settings) {
        return Some(Vec::new());
    }
    let served = without_controllers(settings, &all, report)?;
    let protocols = or_reject(protocol_map(settings), PROTOCOL_MAP, settings, report)?;
    let by_name = advertised(settings, &all, &served, host_name);
    let mut by_name = or_reject(by_name, ADVERTISED, settings, report)?;
    let (mut listeners, served_count) = (Vec::new(), served.len());
    for (name, bind) in served {
        let advertised = match by_name.remove(&name) {
            Some(address) => address,
            None => or_reject(
                default_advertised(&name, &bind, host_name, report),
                LISTENERS,
                settings,
                report,
            )?,
        };
        let protocol = protocol(&name, protocols.as_ref(), settings);
        if let Some(protocol) = or_reject(protocol, LISTENERS, settings, report) {
            let own = ListenerSettings::new(settings, &name);
            let tls = protocol
                .uses_tls()
                .then(|| tls_settings(own, protocol, report));
            let sasl = protocol.uses_sasl().then(|| sasl_settings(own, report));
            listeners.push(ListenerConfig {
                name,
                bind,
                protocol,
                tls: tls.flatten(),
                sasl: sasl.flatten(),
                advertised,
            });
        }
    }
    warn_of_loopback(&listeners, report);
    if listeners.len() == served_count {
        check_between_brokers(settings, &listeners, report);
    }
    settings.set_effective(LISTENERS, join(&listeners, |listener| &listener.bind));
    settings.set_effective(
        ADVERTISED,
        join(&listeners, |listener| &listener.advertised),
    );
    Some(listeners)
}

/// The listeners that are not in `controller.listener.names`; `None` if there are none.
fn without_controllers(
    settings: &MergedSettings,
    all: &[(String, Address)],
    report: &mut ConfigReport,
) -> Option<Vec<(String, Address)>> {
    let controllers = ListenerNames::of(settings).of_controllers;
    let served = all.iter().filter(|(name, _)| !controllers.contains(name));
    let served: Vec<_> = served.cloned().collect();
    if served.is_empty() {
        settings.reject(LISTENERS, ListenerProblem::NoneForClients, report);
        return None;
    }
    Some(served)
}

/// Returns the value, or adds the error to the report as a problem of this setting.
fn or_reject<T>(
    result: Result<T, InvalidValueReason>,
    key: &'static str,
    settings: &MergedSettings,
    report: &mut ConfigReport,
) -> Option<T> {
    result.map_err(|why| settings.reject(key, why, report)).ok()
}

/// All entries of `listeners` with their names, including controller listeners.
fn parse_listeners(
    settings: &MergedSettings,
) -> Result<Vec<(String, Address)>, InvalidValueReason> {
    let items = settings
        .items(LISTENERS)
        .iter()
        .map(|item| parse_named(item))
        .collect::<Result<Vec<_>, _>>()?;
    let mut named: Vec<(String, Address)> = Vec::new();
    let mut unnamed = 0_usize;
    for (name, address) in items {
        let name = name.unwrap_or_else(|| {
            unnamed += 1;
            match unnamed {
                1 => PLAINTEXT.to_owned(),
                count => format!("{PLAINTEXT}_{count}"),
            }
        });
        if named.iter().any(|(other, _)| *other == name) {
            return Err(ListenerProblem::SameName(name).into());
        }
        if address.port != 0 && named.iter().any(|(_, other)| *other == address) {
            return Err(ListenerProblem::SameAddress(address.to_string()).into());
        }
        named.push((name, address));
    }
    Ok(named)
}

/// `listener.security.protocol.map`, if it is set explicitly.
fn protocol_map(
    settings: &MergedSettings,
) -> Result<Option<BTreeMap<String, SecurityProtocol>>, InvalidValueReason> {
    if !settings.is_explicit(PROTOCOL_MAP) {
        return Ok(None);
    }
    let text = settings.text(PROTOCOL_MAP).unwrap_or_default();
    let entries = text
        .split(',')
        .map(str::trim)
        .filter(|entry| !entry.is_empty());
    let mut map = BTreeMap::new();
    for entry in entries {
        let bad = || ListenerProblem::BadProtocol(entry.to_owned());
        let (name, protocol) = entry.split_once(':').ok_or_else(bad)?;
        let name = parse_name(name.trim())?;
        let protocol = SecurityProtocol::from_name(protocol.trim()).ok_or_else(bad)?;
        map.insert(name, protocol);
    }
    Ok(Some(map))
}

fn protocol(
    name: &str,
    map: Option<&BTreeMap<String, SecurityProtocol>>,
    settings: &MergedSettings,
) -> Result<SecurityProtocol, InvalidValueReason> {
    let protocol = match map {
        Some(map) => map.get(name).copied(),
        None => SecurityProtocol::from_name(name)
            // Settings of its own would protect it in Kafka, where it has to be in the map.
            .or((!settings.has_any_of(name)).then_some(SecurityProtocol::Plaintext)),
    };
    let protocol = protocol.ok_or_else(|| ListenerProblem::NotInProtocolMap(name.to_owned()))?;
    Ok(protocol)
}

/// `advertised.listeners` by listener. A named address may belong to a controller listener; an address without a name
/// is assigned to a client listener.
fn advertised(
    settings: &MergedSettings,
    all: &[(String, Address)],
    served: &[(String, Address)],
    host_name: &str,
) -> Result<BTreeMap<String, Address>, InvalidValueReason> {
    let items = settings
        .items(ADVERTISED)
        .iter()
        .map(|item| parse_named(item))
        .collect::<Result<Vec<_>, _>>()?;
    let (named, unnamed): (Vec<_>, Vec<_>) =
        items.into_iter().partition(|(name, _)| name.is_some());
    let mut by_name = BTreeMap::new();
    for (name, address) in named {
        let name = name.unwrap_or_default();
        if !all.iter().any(|(listener, _)| *listener == name) {
            return Err(ListenerProblem::NoSuchListener(name).into());
        }
        if by_name.insert(name.clone(), address).is_some() {
            return Err(ListenerProblem::SameName(name).into());
        }
    }
    for (_, address) in unnamed {
        let next = served.iter().find(|(name, _)| !by_name.contains_key(name));
        let Some((name, _)) = next else {
            return Err(ListenerProblem::TooManyAdvertised(address.to_string()).into());
        };
        by_name.insert(name.clone(), address);
    }
    by_name.retain(|name, _| served.iter().any(|it| it.0 == *name));
    for address in by_name.values_mut().filter(|it| it.host.is_empty()) {
        host_name.clone_into(&mut address.host);
    }
    match by_name.values().find(|address| address.is_wildcard()) {
        Some(address) => Err(ListenerProblem::AdvertisedWildcard(address.to_string()).into()),
        None => Ok(by_name),
    }
}

/// The advertised address of a listener for which none is configured.
fn default_advertised(
    name: &str,
    bind: &Address,
    host_name: &str,
    report: &mut ConfigReport,
) -> Result<Address, InvalidValueReason> {
    if !bind.is_wildcard() {
        return Ok(bind.clone());
    }
    if host_name.is_empty() {
        return Err(ListenerProblem::NoHostName(name.to_owned()).into());
    }
    let advertised = Address {
        host: host_name.to_owned(),
        port: bind.port,
    };
    report.note(format!(
        "listener {name} binds to all interfaces and advertises {advertised}; use --advertise to advertise \
         a different address"
    ));
    Ok(advertised)
}

/// Warns if clients on other machines get an address that the listener is not reachable at, unless it is forwarded.
fn warn_of_loopback(listeners: &[ListenerConfig], report: &mut ConfigReport) {
    for ListenerConfig {
        name,
        bind,
        advertised,
        ..
    } in listeners
    {
        if bind.is_loopback() && !advertised.is_loopback() {
            report.warn(format!(
                "listener {name} advertises {advertised} but listens on {bind}, which other machines \
                 cannot reach"
            ));
        }
    }
}

/// Kafka's inter-broker listener. It has the name of a protocol if `inter.broker.listener.name` is not set.
pub(super) fn inter_broker<'a>(
    settings: &MergedSettings,
    listeners: &'a [ListenerConfig],
) -> Option<&'a ListenerConfig> {
    let named = |key| {
        let name = settings.text(key)?.to_ascii_uppercase();
        listeners.iter().find(|listener| listener.name == name)
    };
    named(INTER_BROKER)
        .or_else(|| named(INTER_BROKER_PROTOCOL))
        .or(listeners.first())
}

fn check_between_brokers(
    settings: &MergedSettings,
    listeners: &[ListenerConfig],
    report: &mut ConfigReport,
) {
    let protocol = settings.text(INTER_BROKER_PROTOCOL).unwrap_or_default();
    let find = |name: &str| listeners.iter().find(|listener| listener.name == name);
    if let Some(name) = settings.text(INTER_BROKER) {
        let name = name.to_ascii_uppercase();
        match find(&name) {
            None => settings.reject(INTER_BROKER, ListenerProblem::NoSuchListener(name), report),
            // PLAINTEXT is the default, which files may repeat.
            Some(listener) if ![PLAINTEXT, listener.protocol.name()].contains(&&*protocol) => {
                let fault = ListenerProblem::OtherProtocolBetweenBrokers {
                    name,
                    protocol: listener.protocol,
                };
                settings.reject(INTER_BROKER_PROTOCOL, fault, report);
            }
            Some(_) => {}
        }
    } else if protocol != PLAINTEXT && find(&protocol).is_none() {
        let fault = ListenerProblem::NoSuchListener(protocol);
        settings.reject(INTER_BROKER_PROTOCOL, fault, report);
    }
}

fn join(listeners: &[ListenerConfig], address: impl Fn(&ListenerConfig) -> &Address) -> String {
    let texts: Vec<_> = listeners
        .iter()
        .map(|listener| format!("{}://{}", listener.name, address(listener)))
        .collect();
    texts.join(",")
}
