//! The cryptography behind TLS. Only this file and [`super::signatures`] name the library.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::server::ProducesTickets;
use rustls::{SupportedCipherSuite, SupportedProtocolVersion, version};

use super::error::TlsError;
use super::settings::TlsVersion;

/// The provider with these cipher suites in this order, by their names in Java; empty for all of them.
pub(super) fn provider(cipher_suites: &[String]) -> Result<Arc<CryptoProvider>, TlsError> {
    let all = aws_lc_rs::default_provider();
    if cipher_suites.is_empty() {
        return Ok(Arc::new(all));
    }
    let chosen: Vec<_> = cipher_suites
        .iter()
        .filter_map(|name| {
            let is_it = |suite: &&SupportedCipherSuite| name_of(suite).eq_ignore_ascii_case(name);
            all.cipher_suites.iter().find(is_it).copied()
        })
        .collect();
    if chosen.is_empty() {
        Err(TlsError::NoCipherSuite)
    } else {
        Ok(Arc::new(CryptoProvider {
            cipher_suites: chosen,
            ..all
        }))
    }
}

/// rustls writes `TLS13_AES_256_GCM_SHA384` for what everybody else calls `TLS_AES_256_GCM_SHA384`.
fn name_of(suite: &SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replacen("TLS13_", "TLS_", 1)
}

/// Encrypts session tickets, so that clients that come back need no full handshake.
pub(super) fn tickets() -> Result<Arc<dyn ProducesTickets>, rustls::Error> {
    aws_lc_rs::Ticketer::new()
}

pub(super) fn versions(enabled: &[TlsVersion]) -> Vec<&'static SupportedProtocolVersion> {
    let of = |version: &TlsVersion| match version {
        TlsVersion::Tls12 => &version::TLS12,
        TlsVersion::Tls13 => &version::TLS13,
    };
    enabled.iter().map(of).collect()
}

#[cfg(test)]
mod tests {
    use super::super::settings::CIPHER_SUITES;
    use super::*;

    #[test]
    fn the_settings_know_all_cipher_suites() {
        let suites = aws_lc_rs::default_provider().cipher_suites;
        let known = CIPHER_SUITES.map(|(name, _)| name.to_owned());
        assert_eq!(suites.iter().map(name_of).collect::<Vec<_>>(), known);
    }
}
