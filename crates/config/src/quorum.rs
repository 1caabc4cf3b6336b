//! Translates the settings of Kafka's controller quorum to `ottla.peer.*`, unless `ottla.peer.seeds` is set.
//!
//! | Kafka | Ottla |
//! |---|---|
//! | the addresses in `controller.quorum.voters`, or else in `controller.quorum.bootstrap.servers` | `ottla.peer.seeds` |
//! | the controller listener; on a node without one, the controllers' port or any free port | `ottla.peer.listener` |
//! | this node's address among the voters; else the host of its controller or inter-broker listener | `ottla.peer.advertised` |
//! | PLAINTEXT on both the controller listener and the inter-broker listener, without authentication or ACLs | `ottla.peer.security=plaintext` |
//!
//! The inter-broker port carries what both of Kafka's listeners carry, so it is never less secure than either of them.

use ottla_protocol::address::Address;
use ottla_security::protocol::SecurityProtocol;

use super::error::{ConfigProblem, InvalidValueReason};
use super::existing_directory::ExistingDirectory;
use super::listeners::{ControllerListener, ListenerConfig};
use super::peers::{ADVERTISED, LISTEN, SECRET, SECURITY, SEEDS, restricts_clients};
use super::providers::ConfigProviders;
use super::raw_setting::RawSetting;
use super::report::ConfigReport;
use super::settings::MergedSettings;

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// The controllers that Kafka's settings name.
pub(super) struct KafkaQuorum {
    setting: RawSetting,
    /// Never empty. Bootstrap servers have no ids.
    controllers: Vec<(Option<i64>, Address)>,
}

/// The node for which a quorum is translated.
pub(super) struct QuorumNode<'a> {
    pub(super) listeners: &'a [ListenerConfig],
    /// `None` on a node that is only a controller.
    pub(super) inter_broker: Option<&'a ListenerConfig>,
    pub(super) controller: ControllerListener,
    pub(super) existing: Option<ExistingDirectory>,
    pub(super) host_name: &'a str,
    /// Whether no other node shares its ports.
    pub(super) is_in_container: bool,
}

impl KafkaQuorum {
    /// Removes the two settings from those that are given.
    pub(super) fn take(
        given: &mut Vec<RawSetting>,
        providers: &ConfigProviders,
        report: &mut ConfigReport,
    ) -> Option<KafkaQuorum> {
        let [voters, servers] = [VOTERS, BOOTSTRAP_SERVERS].map(|key| {
            let last = given.extract_if(.., |it| it.key == key).last();
            last.filter(|it| !it.value.trim().is_empty())
        });
        let setting = voters.or(servers)?;
        let parse = || {
            let text = providers.replace(&setting.value)?.text;
            let entries = text.split(',').map(str::trim).filter(|it| !it.is_empty());
            let controllers = entries.map(|it| parse_controller(it, setting.key == VOTERS));
            let controllers = controllers.collect::<Result<Vec<_>, _>>()?;
            if controllers.is_empty() {
                return Err(InvalidValueReason::BadVoter(text));
            }
            Ok(controllers)
        };
        match parse() {
            Ok(controllers) => Some(KafkaQuorum {
                setting,
                controllers,
            }),
            Err(why) => {
                report.problem(ConfigProblem::bad_value(&setting, why));
                None
            }
        }
    }

    /// Returns whether the quorum applies.
    pub(super) fn translate(
        &self,
        settings: &mut MergedSettings,
        node: &QuorumNode<'_>,
        report: &mut ConfigReport,
    ) -> bool {
        let origin = format!("{} ({})", self.setting.key, self.setting.source);
        if settings.is_explicit(SEEDS) {
            report.note(format!("{origin} is not used, because {SEEDS} is set"));
            return false;
        }
        let own = self.own_address(settings, node);
        let is_alone = self.controllers.len() == 1 && own.is_some();
        if node.existing.is_some_and(|it| !it.follows_kafka_quorum) {
            if !is_alone {
                report.warn(format!(
                    "{origin} is not used, because the log directory was created without it, and this broker keeps its \
                     peers. To join those controllers, start with an empty log directory"
                ));
            }
            return false;
        }
        if let Err(why) = self.check_role(settings, node, own.is_some()) {
            report.problem(ConfigProblem::bad_value(&self.setting, why));
            return false;
        }
        let needed = needed_security(settings, node);
        let mut derive = |key, value: &str| settings.derive(key, value, &self.setting.source);
        match (&own, needed) {
            (Some(own), _) if is_alone && own.is_loopback() => {
                derive(LISTEN, &format!("127.0.0.1:{}", own.port));
                return true;
            }
            // Other nodes with these settings cannot start either, so nobody has to reach this one.
            (_, NeededSecurity::Secret(_)) if is_alone => return true,
            (_, NeededSecurity::Secret(protocol)) => {
                let why = InvalidValueReason::NeedsPeerSecret(protocol);
                report.problem(ConfigProblem::bad_value(&self.setting, why));
                return false;
            }
            (_, NeededSecurity::Plaintext) => derive(SECURITY, "plaintext"),
            (_, NeededSecurity::Configured) => {}
        }
        if !is_alone {
            let seeds: Vec<String> = self.controllers.iter().map(|it| it.1.to_string()).collect();
            derive(SEEDS, &seeds.join(","));
        }
        if !settings.is_explicit(LISTEN) {
            let (listen, advertised) = self.peer_addresses(node, own);
            settings.derive(LISTEN, &listen.to_string(), &self.setting.source);
            settings.derive(ADVERTISED, &advertised.to_string(), &self.setting.source);
        }
        true
    }

    /// This node's entry among the controllers, if it can be recognized.
    fn own_address(&self, settings: &MergedSettings, node: &QuorumNode<'_>) -> Option<Address> {
        let id = settings.number(settings.effective_name("node.id"));
        let is_own = |(voter, address): &&(Option<i64>, Address)| match (
            voter,
            &node.controller.addresses,
        ) {
            (Some(voter), _) => *voter == id,
            (None, Some((bind, advertised))) => {
                address == advertised || address.is_loopback() && address.port == bind.port
            }
            (None, None) => false,
        };
        self.controllers.iter().find(is_own).map(|it| it.1.clone())
    }

    fn check_role(
        &self,
        settings: &MergedSettings,
        node: &QuorumNode<'_>,
        is_listed: bool,
    ) -> Result<(), InvalidValueReason> {
        let node_id = settings.number(settings.effective_name("node.id"));
        let is_controller = settings
            .items("process.roles")
            .iter()
            .any(|it| it == "controller");
        let has_listener = node.controller.addresses.is_some() || settings.is_explicit(LISTEN);
        if is_listed && !has_listener && self.controllers.len() > 1 {
            Err(InvalidValueReason::VoterWithoutListener { node_id })
        } else if is_controller && !is_listed && self.setting.key == VOTERS {
            Err(InvalidValueReason::ControllerIsNoVoter { node_id })
        } else {
            Ok(())
        }
    }

    /// The address to listen on, and the one to advertise.
    fn peer_addresses(&self, node: &QuorumNode<'_>, own: Option<Address>) -> (Address, Address) {
        if let Some((bind, advertised)) = node.controller.addresses.clone() {
            return (bind, own.unwrap_or(advertised));
        }
        let usual = self.controllers[0].1.port;
        let is_free = node.is_in_container && node.listeners.iter().all(|it| it.bind.port != usual);
        let port = if is_free { usual } else { 0 };
        let (listen, advertised) = match node.inter_broker {
            Some(listener) => (listener.bind.host.clone(), listener.advertised.host.clone()),
            None => (String::new(), node.host_name.to_owned()),
        };
        (
            Address { host: listen, port },
            Address {
                host: advertised,
                port,
            },
        )
    }
}

fn parse_controller(
    entry: &str,
    has_id: bool,
) -> Result<(Option<i64>, Address), InvalidValueReason> {
    if !has_id {
        return Ok((None, Address::parse(entry)?));
    }
    let bad = || InvalidValueReason::BadVoter(entry.to_owned());
    let (id, address) = entry.split_once('@').ok_or_else(bad)?;
    Ok((
        Some(id.trim().parse().map_err(|_| bad())?),
        Address::parse(address.trim())?,
    ))
}

#[derive(Clone, Copy)]
enum NeededSecurity {
    /// The other settings decide.
    Configured,
    /// Kafka's nodes would use plaintext among each other, although its clients would not.
    Plaintext,
    /// Kafka's nodes would use this protocol, and only a secret secures the port here.
    Secret(SecurityProtocol),
}

fn needed_security(settings: &MergedSettings, node: &QuorumNode<'_>) -> NeededSecurity {
    let inter_broker = node.inter_broker.map(|it| it.protocol);
    let is_chosen = settings.password(SECRET).is_some()
        || settings.text(SECURITY).as_deref() == Some("plaintext");
    if is_chosen || inter_broker.is_some_and(|it| it.uses_tls()) {
        return NeededSecurity::Configured;
    }
    let is_secured = |it: &SecurityProtocol| *it != SecurityProtocol::Plaintext;
    match inter_broker
        .into_iter()
        .chain([node.controller.protocol])
        .find(is_secured)
    {
        Some(protocol) => NeededSecurity::Secret(protocol),
        None if restricts_clients(settings, node.listeners) => NeededSecurity::Configured,
        None if node.listeners.iter().any(|it| is_secured(&it.protocol)) => {
            NeededSecurity::Plaintext
        }
        None => NeededSecurity::Configured,
    }
}
