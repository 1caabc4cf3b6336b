//! Decides what a client of the HTTP port has to prove. The port is never more open than the Kafka listeners, unless
//! `ottla.http.access` says so. Pure.

use std::net::{IpAddr, SocketAddr};

use ottla_config::{Config, HttpAccessSetting, ListenerConfig};
use ottla_security::sasl::{Mechanism, ScramMechanism};
use ottla_security::tls::ClientAuth;

use super::application::HttpConnection;

/// Who may use all paths other than the probes.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum HttpAccess {
    /// Anonymous clients, from anywhere.
    Anonymous,
    /// Anonymous clients of this machine, and those that connect to an address that a Kafka listener is bound to.
    AnonymousAt(Vec<IpAddr>),
    /// Clients with a password, an access token or a certificate.
    Authenticated,
    /// Clients with a certificate. A password or an access token can still name the principal.
    Certified,
}

impl HttpAccess {
    /// `bound` has the addresses of the Kafka listeners.
    pub fn new(config: &Config, bound: Vec<IpAddr>) -> HttpAccess {
        let listeners = config.listeners.iter();
        let mut secured = listeners.filter(|it| it.requires_authentication());
        match config.http.access {
            HttpAccessSetting::Anonymous => HttpAccess::Anonymous,
            HttpAccessSetting::Authenticated => HttpAccess::Authenticated,
            HttpAccessSetting::Auto if secured.clone().next().is_none() => {
                HttpAccess::AnonymousAt(bound)
            }
            HttpAccessSetting::Auto if secured.all(ListenerConfig::requires_certificate) => {
                HttpAccess::Certified
            }
            HttpAccessSetting::Auto => HttpAccess::Authenticated,
        }
    }

    pub(super) fn admits_anonymous(&self, connection: &HttpConnection) -> bool {
        match self {
            HttpAccess::Anonymous => true,
            HttpAccess::AnonymousAt(bound) => {
                connection.is_local() || bound.iter().any(|it| covers(*it, connection.server_ip))
            }
            HttpAccess::Authenticated | HttpAccess::Certified => false,
        }
    }

    /// Says for the log whom an address of the HTTP port serves.
    pub fn describe(&self, address: SocketAddr) -> &'static str {
        let ip = address.ip();
        match self {
            HttpAccess::Anonymous | HttpAccess::AnonymousAt(_) if ip.is_loopback() => {
                "anonymous clients on this machine"
            }
            HttpAccess::AnonymousAt(bound) if bound.iter().all(IpAddr::is_loopback) => {
                "anonymous clients on this machine, and authenticated clients elsewhere"
            }
            HttpAccess::AnonymousAt(bound) if !bound.iter().any(|it| covers(*it, ip)) => {
                "anonymous clients that connect to the IP address of a Kafka listener, and authenticated clients"
            }
            HttpAccess::Anonymous | HttpAccess::AnonymousAt(_) => {
                "anyone who can connect, without authentication"
            }
            HttpAccess::Authenticated => "authenticated clients only",
            HttpAccess::Certified => "clients with a certificate only",
        }
    }
}

/// Whether the port accepts the password that the cluster stores of a user for this mechanism.
pub(super) fn takes_stored_password(config: &Config, mechanism: ScramMechanism) -> bool {
    takes_credentials(config, |listener| {
        listener.sasl.as_ref().is_some_and(|sasl| {
            sasl.mechanisms.iter().any(|it| match it.mechanism {
                Mechanism::Scram(enabled) => enabled == mechanism,
                Mechanism::Plain => sasl.plain_users.is_none(),
                Mechanism::OauthBearer | Mechanism::Gssapi => false,
            })
        })
    })
}

/// Whether a certificate alone authenticates a client. On a listener with SASL, it does not.
pub(super) fn takes_certificate(config: &Config) -> bool {
    config.http.has_own_client_auth
        || takes_credentials(config, |listener| {
            let client_auth = listener.tls.as_ref().map(|tls| tls.client_auth);
            listener.sasl.is_none() && client_auth.is_some_and(|it| it != ClientAuth::None)
        })
}

/// Where the listeners decide who gets in, the port accepts only the kinds of credentials that one of them accepts.
fn takes_credentials(config: &Config, is_taken_by: impl Fn(&ListenerConfig) -> bool) -> bool {
    config.http.access != HttpAccessSetting::Auto
        || !config
            .listeners
            .iter()
            .any(ListenerConfig::requires_authentication)
        || config.listeners.iter().any(is_taken_by)
}

/// Whether a socket that is bound to `bound` accepts connections to `address`.
fn covers(bound: IpAddr, address: IpAddr) -> bool {
    let (bound, address) = (bound.to_canonical(), address.to_canonical());
    bound == address || bound.is_unspecified() && (bound.is_ipv6() || address.is_ipv4())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http_port::testing::{SASL, config, connection};

    fn access(settings: &[&str]) -> HttpAccess {
        HttpAccess::new(&config(settings), Vec::new())
    }

    #[test]
    fn one_listener_that_authenticates_closes_the_port_to_anonymous_clients() {
        let mixed = "listeners=SASL_PLAINTEXT://0.0.0.0:9092,PLAINTEXT://0.0.0.0:9094";
        let mixed = [mixed, SASL[1], SASL[2]];
        assert_eq!(access(&mixed), HttpAccess::Authenticated);
        let opened = [&mixed[..], &["ottla.http.access=anonymous"]].concat();
        assert_eq!(access(&opened), HttpAccess::Anonymous);
        assert_eq!(access(&[]), HttpAccess::AnonymousAt(Vec::new()));
        let closed = access(&["ottla.http.access=authenticated"]);
        assert_eq!(closed, HttpAccess::Authenticated);
    }

    #[test]
    fn a_certificate_is_required_if_every_listener_that_authenticates_requires_one() {
        let tls = ["ssl.keystore.location=key.pem", "ssl.client.auth=required"];
        let with = |listeners| access(&[&tls[..], &[listeners, SASL[1], SASL[2]]].concat());
        let beside_open = with("listeners=SSL://:9092,PLAINTEXT://:9094");
        assert_eq!(beside_open, HttpAccess::Certified);
        let beside_passwords = with("listeners=SSL://:9092,SASL_PLAINTEXT://:9094");
        assert_eq!(beside_passwords, HttpAccess::Authenticated);
    }

    #[test]
    fn a_certificate_does_not_replace_the_password_that_the_listeners_require() {
        let takes = |more: &[&str]| {
            let settings = [
                "listeners=SASL_SSL://:9092",
                "sasl.enabled.mechanisms=SCRAM-SHA-512",
                "ssl.keystore.location=key.pem",
                "ssl.client.auth=required",
                "ottla.http.address=https://:9680",
            ];
            takes_certificate(&config(&[&settings[..], more].concat()))
        };
        assert!(!takes(&[]));
        assert!(takes(&["listeners=SASL_SSL://:9092,SSL://:9094"]));
        assert!(takes(&["listener.name.http.ssl.client.auth=requested"]));
    }

    #[test]
    fn an_address_without_a_scheme_has_tls_unless_a_listener_there_has_none() {
        let has_tls = |address: &str, listeners: &str| {
            let config = config(&[
                &format!("ottla.http.address={address}"),
                &format!("listeners={listeners}"),
                "ssl.keystore.location=key.pem",
            ]);
            config.http.addresses[0].encryption != ottla_config::HttpEncryption::None
        };
        assert!(has_tls(":9680", "SSL://:9092"));
        assert!(has_tls(":9680", "SSL://:9092,PLAINTEXT://127.0.0.1:9094"));
        assert!(!has_tls(":9680", "SSL://:9092,PLAINTEXT://:9094"));
        assert!(!has_tls("http://:9680", "SSL://:9092"));
        assert!(!has_tls("127.0.0.1:9680", "SSL://:9092"));
    }

    #[test]
    fn an_anonymous_client_must_connect_to_an_address_that_a_listener_has() {
        let admits = |bound: &str, from: &str, to: &str| {
            let arrived = HttpConnection {
                server_ip: to.parse().unwrap(),
                ..connection(from)
            };
            HttpAccess::AnonymousAt(vec![bound.parse().unwrap()]).admits_anonymous(&arrived)
        };
        assert!(admits("10.0.0.5", "10.0.0.9", "::ffff:10.0.0.5"));
        assert!(!admits("10.0.0.5", "192.0.2.9", "192.0.2.5"));
        assert!(admits("10.0.0.5", "127.0.0.1", "127.0.0.1"));
        assert!(!admits("127.0.0.1", "10.0.0.9", "10.0.0.5"));
        assert!(admits("0.0.0.0", "192.0.2.9", "192.0.2.5"));
        assert!(!admits("0.0.0.0", "2001:db8::9", "2001:db8::5"));
        assert!(admits("::", "192.0.2.9", "192.0.2.5"));
    }
}
