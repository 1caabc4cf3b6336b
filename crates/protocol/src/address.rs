//! Parses addresses: `host:port`, `[ipv6]:port`, `NAME://host:port`.
//!
//! Only the syntax is checked: host names are not resolved.

use std::fmt;
use std::net::IpAddr;

/// The port of a broker whose address, as a client gives it, has none.
const DEFAULT_PORT: u16 = 9092;

/// A host name or IP address, and a port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// An IPv6 address has no brackets here; an empty host means all addresses of the machine.
    pub host: String,
    /// With 0 the system chooses a free port.
    pub port: u16,
}

/// Why an address is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// There is no colon, or nothing follows it.
    #[error("`{0}` has no port: use the format host:port")]
    NoPort(String),
    /// The port is not a number from 0 to 65535.
    #[error("`{0}` is not a port number from 0 to 65535")]
    BadPort(String),
    /// The brackets contain something else, or the host has a colon without brackets.
    #[error("`{0}` is not an IPv6 address in brackets, as in [::1]:9092")]
    BadIpv6(String),
    /// The host contains an invalid character.
    #[error("`{0}` is not a host name or address")]
    BadHost(String),
    /// The listener name is empty or contains an invalid character.
    #[error("`{0}` is not a valid listener name: use only letters, digits, `-`, `_` and `.`")]
    BadName(String),
    /// A client was given no host, or the port 0.
    #[error("`{0}` is not the address of a broker: it needs a host, and a port other than 0")]
    NotConnectable(String),
}

impl Address {
    pub fn new(host: impl Into<String>, port: u16) -> Address {
        let host = host.into();
        Address { host, port }
    }

    /// Parses a client's comma-separated `bootstrap.servers`; never returns an empty list. As in Kafka's clients, the name
    /// of a listener is ignored.
    pub fn parse_list(text: &str) -> Result<Vec<Address>, AddressError> {
        let mut addresses = Vec::new();
        for item in text.split(',').map(str::trim).filter(|it| !it.is_empty()) {
            let (_, address) = match parse_named(item) {
                Err(AddressError::NoPort(_)) if !item.ends_with(':') => {
                    parse_named(&format!("{item}:{DEFAULT_PORT}"))?
                }
                parsed => parsed?,
            };
            if address.host.is_empty() || address.port == 0 {
                return Err(AddressError::NotConnectable(item.to_owned()));
            }
            addresses.push(address);
        }
        if addresses.is_empty() {
            return Err(AddressError::NotConnectable(text.to_owned()));
        }
        Ok(addresses)
    }

    /// Parses `host:port`; the host may be empty, and an IPv6 address has to be in brackets.
    pub fn parse(text: &str) -> Result<Address, AddressError> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => ipv6(text, rest)?,
            None => name_or_ipv4(text)?,
        };
        let port = port
            .bytes()
            .all(|byte| byte.is_ascii_digit())
            .then(|| port.parse().ok())
            .flatten()
            .ok_or_else(|| AddressError::BadPort(port.to_owned()))?;
        Ok(Address::new(host, port))
    }

    /// Whether this means all addresses of the machine, so that clients cannot connect to it.
    pub fn is_wildcard(&self) -> bool {
        self.host.is_empty() || self.ip().is_some_and(|ip| ip.is_unspecified())
    }

    /// Whether only this machine can connect to it.
    pub fn is_loopback(&self) -> bool {
        self.host.eq_ignore_ascii_case("localhost") || self.ip().is_some_and(|ip| ip.is_loopback())
    }

    /// The addresses to try to bind, in order, until one succeeds: an empty host means IPv6 and IPv4 together, or IPv4
    /// alone where the system has no IPv6.
    pub fn bind_candidates(&self) -> Vec<(&str, u16)> {
        if self.host.is_empty() {
            vec![("::", self.port), ("0.0.0.0", self.port)]
        } else {
            vec![(&self.host, self.port)]
        }
    }

    fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Address { host, port } = self;
        if host.contains(':') {
            write!(formatter, "[{host}]:{port}")
        } else {
            write!(formatter, "{host}:{port}")
        }
    }
}

/// Parses `[NAME://]host:port`; returns the name in upper case, since Kafka ignores its case.
pub fn parse_named(text: &str) -> Result<(Option<String>, Address), AddressError> {
    let Some((name, address)) = text.split_once("://") else {
        return Ok((None, Address::parse(text)?));
    };
    Ok((Some(parse_name(name)?), Address::parse(address)?))
}

/// Validates a listener name and converts it to upper case.
pub fn parse_name(name: &str) -> Result<String, AddressError> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if name.is_empty() || !name.bytes().all(allowed) {
        return Err(AddressError::BadName(name.to_owned()));
    }
    Ok(name.to_ascii_uppercase())
}

fn ipv6<'a>(text: &str, rest: &'a str) -> Result<(&'a str, &'a str), AddressError> {
    let (host, port) = rest
        .split_once(']')
        .ok_or_else(|| AddressError::BadIpv6(text.to_owned()))?;
    let port = port
        .strip_prefix(':')
        .filter(|port| !port.is_empty())
        .ok_or_else(|| AddressError::NoPort(text.to_owned()))?;
    // A zone (`fe80::1%eth0`) is left to the system to check.
    let address = host.split_once('%').map_or(host, |(address, _)| address);
    if address.parse::<std::net::Ipv6Addr>().is_err() {
        return Err(AddressError::BadIpv6(format!("[{host}]")));
    }
    Ok((host, port))
}

fn name_or_ipv4(text: &str) -> Result<(&str, &str), AddressError> {
    let (host, port) = text
        .rsplit_once(':')
        .filter(|(_, port)| !port.is_empty())
        .ok_or_else(|| AddressError::NoPort(text.to_owned()))?;
    if host.contains(':') {
        return Err(AddressError::BadIpv6(host.to_owned()));
    }
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if !host.bytes().all(allowed) {
        return Err(AddressError::BadHost(host.to_owned()));
    }
    Ok((host, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: Result<(Option<&str>, &str, u16), &str>) {
        let found = parse_named(text);
        let found = match &found {
            Ok((name, address)) => Ok((name.as_deref(), address.host.as_str(), address.port)),
            Err(error) => Err(error.to_string()),
        };
        assert_eq!(found, expected.map_err(str::to_owned), "{text}");
    }

    #[test]
    fn names_hosts_and_ports_are_parsed() {
        check("localhost:9092", Ok((None, "localhost", 9092)));
        check("127.0.0.1:0", Ok((None, "127.0.0.1", 0)));
        check(":9092", Ok((None, "", 9092)));
        check("PLAINTEXT://:9092", Ok((Some("PLAINTEXT"), "", 9092)));
        check("internal://a_b-c.d:1", Ok((Some("INTERNAL"), "a_b-c.d", 1)));
        check("[::1]:9092", Ok((None, "::1", 9092)));
        check("X://[fe80::1%eth0]:1", Ok((Some("X"), "fe80::1%eth0", 1)));
    }

    #[test]
    fn errors_name_what_is_wrong_with_an_address() {
        check(
            "localhost",
            Err("`localhost` has no port: use the format host:port"),
        );
        check(
            "localhost:",
            Err("`localhost:` has no port: use the format host:port"),
        );
        check(
            "[::1]",
            Err("`[::1]` has no port: use the format host:port"),
        );
        for port in ["65536", "-1", "+1", "http", "9092/"] {
            check(
                &format!("a:{port}"),
                Err(&format!("`{port}` is not a port number from 0 to 65535")),
            );
        }
        for (text, host) in [
            ("::1:9092", "::1"),
            ("[::g]:1", "[::g]"),
            ("[::1:2", "[::1:2"),
        ] {
            check(
                text,
                Err(&format!(
                    "`{host}` is not an IPv6 address in brackets, as in [::1]:9092"
                )),
            );
        }
        check("a b:1", Err("`a b` is not a host name or address"));
        for name in ["", "a b", "a:b"] {
            check(
                &format!("{name}://h:1"),
                Err(&format!(
                    "`{name}` is not a valid listener name: use only letters, digits, `-`, `_` and `.`"
                )),
            );
        }
    }

    #[test]
    fn a_client_may_omit_the_port_and_name_a_listener() {
        let list = Address::parse_list("a:1, b,[::1],PLAINTEXT://c:2,SSL://d,").unwrap();
        assert_eq!(
            Vec::from_iter(list.iter().map(Address::to_string)),
            ["a:1", "b:9092", "[::1]:9092", "c:2", "d:9092"]
        );
    }

    #[test]
    fn a_client_needs_addresses_that_it_can_connect_to() {
        for text in [
            " , ",
            ":9092",
            "a:",
            "a:0",
            "a:70000",
            "::1",
            "[::1",
            "[::1]9092",
            "a b",
            "X://",
        ] {
            assert!(Address::parse_list(text).is_err(), "{text}");
        }
    }

    #[test]
    fn an_address_is_formatted_as_it_was_parsed() {
        for text in ["localhost:9092", "[::1]:9092", "10.0.0.1:0", ":80"] {
            let address = Address::parse(text).expect("it is an address");
            assert_eq!(address.to_string(), text);
        }
    }

    #[test]
    fn wildcard_and_loopback_addresses_are_recognized() {
        for (text, wildcard, loopback) in [
            (":1", true, false),
            ("0.0.0.0:1", true, false),
            ("[::]:1", true, false),
            ("127.0.0.1:1", false, true),
            ("127.8.0.1:1", false, true),
            ("[::1]:1", false, true),
            ("Localhost:1", false, true),
            ("broker:1", false, false),
        ] {
            let address = Address::parse(text).expect("it is an address");
            assert_eq!(address.is_wildcard(), wildcard, "{text}");
            assert_eq!(address.is_loopback(), loopback, "{text}");
        }
    }

    #[test]
    fn an_empty_host_binds_both_families_or_ipv4_alone() {
        let every = Address::parse(":7").expect("it is an address");
        assert_eq!(every.bind_candidates(), [("::", 7), ("0.0.0.0", 7)]);
        let one = Address::parse("a:7").expect("it is an address");
        assert_eq!(one.bind_candidates(), [("a", 7)]);
    }
}
