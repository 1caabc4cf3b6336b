//! Key stores and trust stores: PEM, PKCS12 or JKS, told apart by their content. `ssl.keystore.type` is not asked: files
//! called `.jks` are often PKCS12.

use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};

use super::identity::{Identity, KeyStoreError};
use super::{jks, pem, pkcs12};
use crate::secret::Secret;

/// The private key of a key store with its certificates.
///
/// # Errors
/// The store is damaged, has no key, or a password is wrong or missing.
pub(super) fn identity(
    bytes: &[u8],
    store_password: Option<&Secret>,
    key_password: Option<&Secret>,
) -> Result<Identity, KeyStoreError> {
    let identity = match StoreFormat::of(bytes)? {
        StoreFormat::Pem => pem::identity(bytes, key_password.or(store_password)),
        StoreFormat::Pkcs12 => {
            or_empty(store_password, |password| pkcs12::identity(bytes, password))
        }
        StoreFormat::Jks => or_empty(store_password, |password| {
            jks::identity(bytes, password, key_password.unwrap_or(password))
        }),
    }?;
    if identity.chain.is_empty() {
        Err(KeyStoreError::NoCertificate)
    } else {
        Ok(identity)
    }
}

/// The private key of a PEM file, whose certificates are elsewhere.
///
/// # Errors
/// The file is damaged, has no key, or the password is wrong or missing.
pub(super) fn private_key(
    bytes: &[u8],
    password: Option<&Secret>,
) -> Result<PrivateKeyDer<'static>, KeyStoreError> {
    pem::identity(bytes, password).map(|identity| identity.key)
}

/// The certificates of a trust store.
///
/// # Errors
/// The store is damaged or has no certificates, or its password is wrong or missing.
pub(super) fn trusted_certificates(
    bytes: &[u8],
    password: Option<&Secret>,
) -> Result<Vec<CertificateDer<'static>>, KeyStoreError> {
    let certificates = match StoreFormat::of(bytes)? {
        StoreFormat::Pem => pem::certificates(bytes),
        StoreFormat::Pkcs12 => or_empty(password, |given| {
            // As in Java, the integrity of a trust store is not verified without its password.
            let unverified = pkcs12::without_integrity(bytes).filter(|_| password.is_none());
            pkcs12::certificates(bytes, given).or_else(|error| match unverified {
                Some(bytes) => pkcs12::certificates(&bytes, given).map_err(|_| error),
                None => Err(error),
            })
        }),
        StoreFormat::Jks => jks::certificates(bytes, password),
    }?;
    if certificates.is_empty() {
        Err(KeyStoreError::NothingTrusted)
    } else {
        Ok(certificates)
    }
}

/// The certificate revocation lists of a PEM file.
///
/// # Errors
/// The file has none, or is damaged.
pub(super) fn revocation_lists(
    bytes: &[u8],
) -> Result<Vec<CertificateRevocationListDer<'static>>, KeyStoreError> {
    let lists = pem::revocation_lists(bytes)?;
    if lists.is_empty() {
        Err(KeyStoreError::BadBlock("X509 CRL".to_owned()))
    } else {
        Ok(lists)
    }
}

enum StoreFormat {
    Pem,
    Pkcs12,
    Jks,
}

impl StoreFormat {
    fn of(bytes: &[u8]) -> Result<StoreFormat, KeyStoreError> {
        if bytes.is_empty() {
            Err(KeyStoreError::Empty)
        } else if jks::is_jks(bytes) {
            Ok(StoreFormat::Jks)
        } else if pkcs12::is_pkcs12(bytes) {
            Ok(StoreFormat::Pkcs12)
        } else if pem::is_pem(bytes) {
            Ok(StoreFormat::Pem)
        } else {
            Err(KeyStoreError::UnknownFormat)
        }
    }
}

/// Opens a store with its password, or with the empty one if none is set.
fn or_empty<T>(
    password: Option<&Secret>,
    open: impl FnOnce(&Secret) -> Result<T, KeyStoreError>,
) -> Result<T, KeyStoreError> {
    match (open(password.unwrap_or(&Secret::new(""))), password) {
        (Err(KeyStoreError::WrongStorePassword), None) => Err(KeyStoreError::NoStorePassword),
        (opened, _) => opened,
    }
}
