//! Accepts every server: for clients with `enable.ssl.certificate.verification=false`.

use std::sync::Arc;

use rustls::Error;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};

use super::handshake_signatures::{HandshakeSignatures, ShownKey, verify_signatures_with};

/// Only verifies that the server has the key of the certificate that it shows.
#[derive(Debug)]
pub(super) struct AnyServerVerifier {
    signatures: HandshakeSignatures,
}

impl AnyServerVerifier {
    pub(super) fn new(provider: &Arc<CryptoProvider>) -> AnyServerVerifier {
        AnyServerVerifier {
            signatures: HandshakeSignatures::new(provider, ShownKey::Certificate),
        }
    }
}

impl ServerCertVerifier for AnyServerVerifier {
    fn verify_server_cert(
        &self,
        _end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures_with!(signatures);
}
