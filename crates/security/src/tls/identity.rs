//! What a key store holds, and why one cannot be used, whatever its format.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{Error, InconsistentKeys};

use super::normalized::readable;

/// A private key with its certificates.
pub(super) struct Identity {
    pub key: PrivateKeyDer<'static>,
    /// The certificate of the key first, then those of the authorities that signed it.
    pub chain: Vec<CertificateDer<'static>>,
}

impl Identity {
    /// Prepares the key for handshakes.
    ///
    /// # Errors
    /// The key is not supported or does not match the certificate, or the certificate is malformed.
    pub(super) fn load(
        self,
        provider: &CryptoProvider,
    ) -> Result<Arc<SingleCertAndKey>, KeyStoreError> {
        let key = provider.key_provider.load_private_key(self.key);
        let key = key.map_err(|_| KeyStoreError::UnsupportedKey)?;
        let own = readable(self.chain.first().ok_or(KeyStoreError::NoCertificate)?);
        match CertifiedKey::new(vec![own.into_owned()], Arc::clone(&key)).keys_match() {
            Ok(()) | Err(Error::InconsistentKeys(InconsistentKeys::Unknown)) => {
                Ok(Arc::new(CertifiedKey::new(self.chain, key).into()))
            }
            Err(Error::InconsistentKeys(_)) => Err(KeyStoreError::KeyMismatch),
            Err(other) => Err(KeyStoreError::Damaged(other.to_string())),
        }
    }
}

/// Why a key store cannot be used. The texts complete "FILE cannot be used: …".
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum KeyStoreError {
    #[error("the key store or trust store is empty")]
    Empty,
    #[error(
        "the format is not PEM, PKCS12 or JKS; convert the file: keytool -importkeystore -srckeystore OLD \
         -destkeystore NEW.p12 -deststoretype PKCS12"
    )]
    UnknownFormat,
    #[error("the store password is missing: set ssl.keystore.password or ssl.truststore.password")]
    NoStorePassword,
    #[error("the store password is wrong, or the file is corrupt")]
    WrongStorePassword,
    #[error("the private key is encrypted: set ssl.key.password")]
    NoKeyPassword,
    #[error("the private key password (ssl.key.password) is wrong")]
    WrongKeyPassword,
    #[error(
        "the private key uses an unsupported legacy encryption format; convert it: openssl pkcs8 -topk8 \
         -in OLD -out NEW"
    )]
    OldEncryption,
    #[error(
        "the private key is corrupt or not supported: use an RSA key of 2048 to 8192 bits, an ECDSA key or an \
         Ed25519 key"
    )]
    UnsupportedKey,
    #[error("the private key does not match the certificate")]
    KeyMismatch,
    #[error("the key store has no private key")]
    NoPrivateKey,
    #[error("the key store has no certificate for the private key")]
    NoCertificate,
    #[error("the trust store has no trusted certificates")]
    NothingTrusted,
    #[error("the PEM block {0} is corrupt")]
    BadBlock(String),
    #[error("the key store or trust store is corrupt: {0}")]
    Damaged(String),
}
