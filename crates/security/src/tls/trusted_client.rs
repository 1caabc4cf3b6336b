//! Verifies the certificates of a listener's clients.

use std::fmt;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DistinguishedName, Error};

use super::handshake_signatures::{HandshakeSignatures, ShownKey, verify_signatures_with};
use super::trust_store::{Purpose, TrustStore};

pub(super) struct TrustedClientVerifier {
    trust_store: TrustStore,
    subjects: Vec<DistinguishedName>,
    signatures: HandshakeSignatures,
    is_mandatory: bool,
}

impl TrustedClientVerifier {
    pub(super) fn new(
        trust_store: TrustStore,
        provider: &CryptoProvider,
        is_mandatory: bool,
    ) -> TrustedClientVerifier {
        TrustedClientVerifier {
            subjects: trust_store.subjects(),
            trust_store,
            signatures: HandshakeSignatures::new(provider, ShownKey::Certificate),
            is_mandatory,
        }
    }
}

impl fmt::Debug for TrustedClientVerifier {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("TrustedClientVerifier")
            .finish_non_exhaustive()
    }
}

impl ClientCertVerifier for TrustedClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trust_store
            .verify(end_entity, intermediates, Purpose::Client, now)?;
        Ok(ClientCertVerified::assertion())
    }

    verify_signatures_with!(signatures);
}
