//! The hosts of an ACL: all, one address, or a network (Kafka 4.4).

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

/// The text of an ACL's host, with its meaning.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct AclHost {
    text: String,
    range: Option<HostRange>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum HostRange {
    Any,
    /// An address with the number of its bits that count.
    Network(IpAddr, u8),
}

impl AclHost {
    /// Reads a host. Kafka keeps texts that are no address, and they match no client.
    pub fn new(text: impl Into<String>) -> AclHost {
        let text = text.into();
        AclHost {
            range: range(&text),
            text,
        }
    }

    /// Whether the text looks like a network but is none: Kafka rejects that.
    pub fn is_bad_network(&self) -> bool {
        self.text.contains('/') && self.range.is_none()
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.range == Some(HostRange::Any)
            || self
                .network()
                .is_some_and(|it| network(address.to_canonical(), it.0) == Some(it))
    }

    fn network(&self) -> Option<Network> {
        match self.range? {
            HostRange::Any => None,
            HostRange::Network(address, bits) => network(address, bits),
        }
    }
}

fn range(text: &str) -> Option<HostRange> {
    if text == "*" {
        return Some(HostRange::Any);
    }
    let (address, bits) = match text.split_once('/') {
        Some((address, bits)) => (address, Some(bits)),
        None => (text, None),
    };
    let address: IpAddr = address.parse().ok()?;
    let bits_max = if address.is_ipv4() { 32 } else { 128 };
    let bits = match bits {
        Some(bits) => bits.parse().ok().filter(|bits| *bits <= bits_max)?,
        None => bits_max,
    };
    Some(HostRange::Network(address, bits))
}

/// The number of leading bits that count, and the first address.
pub type Network = (u8, IpAddr);

/// The addresses and networks that ACLs name, with the number of ACLs for each. Clones share their data.
#[derive(Clone, Debug, Default)]
pub struct NamedNetworks(OrdMap<Network, usize>);

impl NamedNetworks {
    pub fn add(&mut self, host: &AclHost) {
        if let Some(network) = host.network() {
            *self.0.entry(network).or_default() += 1;
        }
    }

    pub fn remove(&mut self, host: &AclHost) {
        if let Some((network, count @ 2..)) =
            host.network().and_then(|it| self.0.remove_with_key(&it))
        {
            self.0.insert(network, count - 1);
        }
    }

    /// The smallest one that contains an address. Two networks are either nested or disjoint, so addresses with the same result
    /// match the same ACLs.
    pub fn narrowest(&self, address: IpAddr) -> Option<Network> {
        let mut bits_max = u8::MAX;
        loop {
            let ((bits, _), _) = self
                .0
                .get_prev(&(bits_max, Ipv6Addr::from_bits(u128::MAX).into()))?;
            let found = network(address.to_canonical(), *bits).filter(|it| self.0.contains_key(it));
            if found.is_some() {
                return found;
            }
            bits_max = bits.checked_sub(1)?;
        }
    }
}

/// Returns `None` if the address has fewer bits.
fn network(address: IpAddr, bits: u8) -> Option<Network> {
    let first = match address {
        IpAddr::V4(it) => {
            let mask = u32::MAX
                .checked_shl(32_u32.checked_sub(bits.into())?)
                .unwrap_or(0);
            IpAddr::V4((it.to_bits() & mask).into())
        }
        IpAddr::V6(it) => {
            let mask = u128::MAX
                .checked_shl(128_u32.checked_sub(bits.into())?)
                .unwrap_or(0);
            IpAddr::V6((it.to_bits() & mask).into())
        }
    };
    Some((bits, first))
}

impl From<String> for AclHost {
    fn from(text: String) -> AclHost {
        AclHost::new(text)
    }
}

impl From<AclHost> for String {
    fn from(host: AclHost) -> String {
        host.text
    }
}

impl fmt::Display for AclHost {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(host: &str, address: &str, expected: bool) {
        let found = AclHost::new(host).contains(address.parse().unwrap());
        assert_eq!(found, expected, "{host} {address}");
    }

    #[test]
    fn hosts_are_addresses_or_networks() {
        check("*", "10.0.0.1", true);
        check("10.0.0.1", "10.0.0.1", true);
        check("10.0.0.1", "10.0.0.2", false);
        check("10.0.0.0/30", "10.0.0.3", true);
        check("10.0.0.0/30", "10.0.0.4", false);
        check("0.0.0.0/0", "10.0.0.4", true);
        check("0.0.0.0/0", "2001:db8::1", false);
        check("2001:0db8:0:0:0:0:0:1", "2001:db8::1", true);
        check("2001:db8::/32", "2001:db8:1::1", true);
        check("::/0", "2001:db8:1::1", true);
        check("10.0.0.1", "::ffff:10.0.0.1", true);
        check("broker.example.com", "10.0.0.1", false);
    }

    #[test]
    fn addresses_in_the_same_narrowest_network_match_the_same_hosts() {
        let hosts = [
            "*",
            "10.0.0.0/8",
            "10.0.0.5/30",
            "10.0.0.6",
            "10.0.0.6/32",
            "::/0",
            "x",
        ]
        .map(AclHost::new);
        let addresses = [
            "10.0.0.4",
            "10.0.0.5",
            "10.0.0.6",
            "::ffff:10.0.0.6",
            "10.0.0.8",
            "11.0.0.1",
            "::1",
        ];
        let addresses = addresses.map(|it| it.parse::<IpAddr>().unwrap());
        let mut named = NamedNetworks::default();
        hosts.iter().for_each(|it| named.add(it));
        for removed in 0..hosts.len() {
            let matched =
                |address| Vec::from_iter(hosts[removed..].iter().map(|it| it.contains(address)));
            for (one, other) in addresses
                .into_iter()
                .flat_map(|one| addresses.map(|it| (one, it)))
            {
                let is_same = named.narrowest(one) == named.narrowest(other);
                assert_eq!(
                    is_same,
                    matched(one) == matched(other),
                    "{removed} {one} {other}"
                );
            }
            named.remove(&hosts[removed]);
        }
        assert!(named.0.is_empty());
    }

    #[test]
    fn invalid_networks_are_recognised() {
        for (host, is_bad) in [
            ("10.0.0.0/33", true),
            ("x/8", true),
            ("10.0.0.0/8", false),
            ("x", false),
        ] {
            assert_eq!(AclHost::new(host).is_bad_network(), is_bad, "{host}");
        }
    }
}
