//! What the unit tests of the HTTP port share.

use std::net::SocketAddr;
use std::sync::Arc;

use ottla_config::{Config, Flags, Sources};

use super::{HttpAccess, HttpConnection, HttpSignIn};
use crate::server::StoredUsers;

/// One listener, with the user `ann` and the password `secret`.
pub(super) const SASL: [&str; 3] = [
    "listeners=SASL_PLAINTEXT://0.0.0.0:0",
    "sasl.enabled.mechanisms=PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"secret\";",
];

pub(super) fn config(settings: &[&str]) -> Config {
    let flags = Flags {
        set: settings.iter().map(ToString::to_string).collect(),
        ..Flags::default()
    };
    let sources = Sources {
        flags,
        host_name: "broker".into(),
        ..Sources::default()
    };
    Config::build(sources).unwrap().config
}

pub(super) fn sign_in(settings: &[&str], users: Arc<dyn StoredUsers>) -> HttpSignIn {
    let config = config(settings);
    let bound = config.listeners.iter();
    let bound = bound.map(|it| it.bind.host.parse().unwrap()).collect();
    HttpSignIn {
        access: HttpAccess::new(&config, bound),
        config: Arc::new(config),
        users,
        passwords: Arc::default(),
        token_verifiers: Vec::new(),
    }
}

/// A connection without TLS from this IP address to 10.0.0.100.
pub(super) fn connection(from: &str) -> HttpConnection {
    HttpConnection {
        address: SocketAddr::new(from.parse().unwrap(), 1),
        server_ip: [10, 0, 0, 100].into(),
        is_encrypted: false,
        certified: None,
        kept: Arc::default(),
    }
}
