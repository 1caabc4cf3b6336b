//! Why TLS cannot be set up.

use std::io;

use super::identity::KeyStoreError;
use crate::distinguished_name::CertificateError;

/// Why TLS cannot be set up.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("{file} cannot be read: {why}")]
    Unreadable { file: String, why: io::Error },
    /// The file, or the setting that has its content.
    #[error("{file} cannot be used: {why}")]
    Unusable { file: String, why: KeyStoreError },
    #[error("ssl.keystore.location is missing")]
    NoKeyStore,
    #[error("ssl.truststore.location is not set, and this machine has no system CA certificates")]
    NoTrustStore,
    #[error("none of the cipher suites in ssl.cipher.suites is supported")]
    NoCipherSuite,
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    #[error(transparent)]
    Rustls(#[from] rustls::Error),
}

impl TlsError {
    pub(super) fn unusable(file: String, why: KeyStoreError) -> TlsError {
        TlsError::Unusable { file, why }
    }
}
