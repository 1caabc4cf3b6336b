//! The keys by which brokers know each other: they follow from a secret, or are those of the inter-broker listener, and
//! are replaced with them.

use std::sync::Arc;

use ottla_config::{Config, PeerKeys, PeerSecuritySettings, generate_peer_secret};
use ottla_replication::transport::PeerSecurity;
use ottla_security::tls::TlsError;
use ottla_security::tls::peer::PeerTls;

use super::listener_keys::ListenerKeys;
use super::startup_context::StartError;

/// How this broker connects to others.
pub(super) fn peer_security(
    config: &Config,
    listener_keys: &ListenerKeys,
) -> Result<Arc<PeerSecurity>, StartError> {
    let PeerSecuritySettings::Tls {
        keys,
        accepts_plaintext,
    } = &config.peers.security
    else {
        return Ok(Arc::default());
    };
    let tls = peer_tls(config, keys, listener_keys).map_err(|source| StartError::Tls {
        listener: config.inter_broker_listener.clone(),
        source,
    })?;
    Ok(Arc::new(PeerSecurity::with_tls(tls, *accepts_plaintext)))
}

/// Uses the present keys of the inter-broker listener for new connections to other brokers.
pub(super) fn follow_listener_keys(
    config: &Config,
    listener_keys: &ListenerKeys,
    security: &PeerSecurity,
) {
    let PeerSecuritySettings::Tls { keys, .. } = &config.peers.security else {
        return;
    };
    match peer_tls(config, keys, listener_keys) {
        Ok(tls) => security.set_tls(tls),
        Err(error) => {
            tracing::error!(
                %error,
                "Could not load the new TLS keys for inter-broker connections; the previous keys stay in use"
            );
        }
    }
}

fn peer_tls(
    config: &Config,
    keys: &PeerKeys,
    listener_keys: &ListenerKeys,
) -> Result<PeerTls, TlsError> {
    match keys {
        PeerKeys::Secrets(secrets) => PeerTls::with_secrets(secrets),
        PeerKeys::Generated => PeerTls::with_secrets(&[generate_peer_secret()]),
        PeerKeys::Certificates { super_users } => {
            listener_keys.peer_tls(&config.inter_broker_listener, super_users.clone())
        }
    }
}
