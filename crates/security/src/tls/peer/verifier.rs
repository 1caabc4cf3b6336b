//! Verifies the key of the broker at the other end, whichever end opened the connection.

use std::fmt;
use std::sync::Arc;

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DistinguishedName, Error};

use super::super::handshake_signatures::{HandshakeSignatures, ShownKey, verify_signatures_with};

/// The keys of brokers.
pub(super) trait BrokerKeys: fmt::Debug + Send + Sync + 'static {
    /// Whether a key comes without a certificate.
    const IS_RAW: bool;

    /// Whether a broker has this certificate, or this key.
    fn check(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error>;
}

#[derive(Debug)]
pub(super) struct PeerVerifier<K> {
    accepted: K,
    signatures: HandshakeSignatures,
}

impl<K: BrokerKeys> PeerVerifier<K> {
    pub(super) fn new(accepted: K, provider: &Arc<CryptoProvider>) -> PeerVerifier<K> {
        let shown_key = if K::IS_RAW {
            ShownKey::Tls13Raw
        } else {
            ShownKey::Tls13Certificate
        };
        PeerVerifier {
            accepted,
            signatures: HandshakeSignatures::new(provider, shown_key),
        }
    }
}

impl<K: BrokerKeys> ServerCertVerifier for PeerVerifier<K> {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.accepted.check(end_entity, intermediates, now)?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures_with!(signatures);

    fn requires_raw_public_keys(&self) -> bool {
        K::IS_RAW
    }
}

impl<K: BrokerKeys> ClientCertVerifier for PeerVerifier<K> {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.accepted.check(end_entity, intermediates, now)?;
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures_with!(signatures);

    fn requires_raw_public_keys(&self) -> bool {
        K::IS_RAW
    }
}
