//! A network with an address for each broker, each in a network namespace of its own, and a bridge
//! between them for the clients. Packets are dropped at the receiving end.

use std::net::{IpAddr, Ipv4Addr};

use crate::faults::chaos::fault::ConnectionEnd;
use crate::faults::chaos::namespaces::{PRIVATE, run_command};

const BRIDGE: &str = "chaos";
/// The host number of the clients.
const CLIENTS: u8 = 254;

/// The network. It disappears with the network namespaces.
pub(crate) struct BrokerNetwork {
    brokers: usize,
}

impl BrokerNetwork {
    pub(crate) fn create(brokers: usize) -> Result<BrokerNetwork, String> {
        let ip = |line: &str| run_command("ip", &line.split(' ').collect::<Vec<_>>());
        ip(&format!("link add {BRIDGE} type bridge"))?;
        ip(&format!("addr add {}/24 dev {BRIDGE}", address(CLIENTS)))?;
        ip(&format!("link set {BRIDGE} up"))?;
        for broker in 0..brokers {
            let (name, here) = (name(broker), format!("{BRIDGE}{broker}"));
            ip(&format!("netns add {name}"))?;
            ip(&format!(
                "link add {here} type veth peer name eth0 netns {name}"
            ))?;
            ip(&format!("link set {here} master {BRIDGE} up"))?;
            ip(&format!(
                "-n {name} addr add {}/24 dev eth0",
                broker_address(broker)
            ))?;
            ip(&format!("-n {name} link set eth0 up"))?;
            ip(&format!("-n {name} link set lo up"))?;
        }
        let network = BrokerNetwork { brokers };
        network.heal()?;
        Ok(network)
    }

    /// Drops the packets from one end to the other.
    pub(crate) fn cut(&self, (from, to): (ConnectionEnd, ConnectionEnd)) -> Result<(), String> {
        let address_of = |end| match end {
            ConnectionEnd::Broker(broker) => broker_address(broker),
            ConnectionEnd::Clients => address(CLIENTS),
        };
        match (from, to) {
            (_, ConnectionEnd::Broker(broker)) => {
                let from = address_of(from).to_string();
                rule(broker, &["-I", "INPUT", "-s", &from, "-j", "DROP"])
            }
            (ConnectionEnd::Broker(broker), ConnectionEnd::Clients) => {
                let to = address_of(to).to_string();
                rule(broker, &["-I", "OUTPUT", "-d", &to, "-j", "DROP"])
            }
            (ConnectionEnd::Clients, ConnectionEnd::Clients) => Ok(()),
        }
    }

    pub(crate) fn heal(&self) -> Result<(), String> {
        (0..self.brokers).try_for_each(|broker| rule(broker, &["-F"]))
    }

    pub(crate) fn address(&self, broker: usize) -> IpAddr {
        broker_address(broker)
    }

    /// The command that runs a program in a broker's namespace.
    pub(crate) fn command_prefix(&self, broker: usize) -> Vec<String> {
        let enter = ["nsenter".to_owned(), net_of(broker), "--".to_owned()];
        enter.to_vec()
    }
}

/// Runs `iptables` in a broker's namespace.
pub(crate) fn rule(broker: usize, rule: &[&str]) -> Result<(), String> {
    let net = net_of(broker);
    let enter = [net.as_str(), "--", "iptables", "-w"];
    run_command("nsenter", &[&enter[..], rule].concat())
}

fn net_of(broker: usize) -> String {
    format!("--net={PRIVATE}/netns/{}", name(broker))
}

fn name(broker: usize) -> String {
    format!("broker{broker}")
}

fn broker_address(broker: usize) -> IpAddr {
    address(u8::try_from(broker + 1).expect("there are few brokers"))
}

/// An address in this network, which nothing else uses.
fn address(host: u8) -> IpAddr {
    Ipv4Addr::new(10, 77, 0, host).into()
}
