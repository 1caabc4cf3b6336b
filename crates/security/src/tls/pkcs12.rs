//! Key stores in PKCS12 (`.p12`, `.pfx`, and most `.jks` files since Java 9).

use p12_keystore::error::Error;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::der_parts::{INTEGER, OBJECT_ID, OCTET_STRING, SEQUENCE, elements, encode, field};
use super::identity::{Identity, KeyStoreError};
use crate::secret::Secret;

/// PKCS12 is one DER sequence whose length takes two bytes or more.
pub(super) fn is_pkcs12(bytes: &[u8]) -> bool {
    matches!(bytes, [0x30, 0x80..=0x84, ..])
}

/// The same file without the checksum that only the password can verify, if it has one.
pub(super) fn without_integrity(bytes: &[u8]) -> Option<Vec<u8>> {
    match *elements(bytes)? {
        [version, content, _checksum] => Some(encode(SEQUENCE, &[version, content])),
        _ => None,
    }
}

/// Decrypts a private key with one of the ciphers of PKCS12, such as PBE-SHA1-3DES. The library has them only for whole
/// files, so the key is put into one (RFC 7292, section 4).
pub(super) fn decrypt_key(encrypted: &[u8], password: &Secret) -> Result<Vec<u8>, KeyStoreError> {
    const PKCS: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1];
    let typed = |id: &[u8], value: &[u8]| {
        encode(
            SEQUENCE,
            &[&encode(OBJECT_ID, &[PKCS, id]), &encode(field(0), &[value])],
        )
    };
    let data = |only: &[u8]| {
        typed(
            &[7, 1],
            &encode(OCTET_STRING, &[&encode(SEQUENCE, &[only])]),
        )
    };
    let key_bag = typed(&[12, 10, 1, 2], encrypted);
    let file = encode(SEQUENCE, &[&[INTEGER, 1, 3], &data(&data(&key_bag))]);
    match p12_keystore::Pkcs12Archive::from_pkcs12(&file, password.expose()) {
        Ok(archive) => archive.keys.first().map(|it| it.key.as_der().to_vec()),
        Err(Error::UnsupportedEncryptionScheme) => return Err(KeyStoreError::OldEncryption),
        Err(_) => None,
    }
    .ok_or(KeyStoreError::WrongKeyPassword)
}

pub(super) fn identity(bytes: &[u8], password: &Secret) -> Result<Identity, KeyStoreError> {
    let archive = read(bytes, password)?;
    let key = archive.keys.first().ok_or(KeyStoreError::NoPrivateKey)?;
    let key_id = key.local_key_id.as_ref().map(|id| id.as_ref());
    let of_key = archive
        .certs
        .iter()
        .find(|bag| bag.local_key_id.as_deref() == key_id)
        .or(archive.certs.first());
    // The chain is built by issuer: the file has the certificates in any order.
    let mut chain = Vec::new();
    let mut next = of_key.map(|bag| &bag.cert);
    while let Some(certificate) = next.take() {
        chain.push(certificate);
        next = archive
            .certs
            .iter()
            .map(|bag| &bag.cert)
            .find(|other| other.subject() == certificate.issuer() && !chain.contains(other));
    }
    Ok(Identity {
        key: PrivatePkcs8KeyDer::from(key.key.as_der().to_vec()).into(),
        chain: chain.into_iter().map(der).collect(),
    })
}

pub(super) fn certificates(
    bytes: &[u8],
    password: &Secret,
) -> Result<Vec<CertificateDer<'static>>, KeyStoreError> {
    let archive = read(bytes, password)?;
    // Java marks trusted certificates, OpenSSL does not: in its files without a key all of them are meant.
    let all = archive.keys.is_empty() && !archive.certs.iter().any(|bag| bag.trusted);
    let trusted = archive.certs.iter().filter(|bag| bag.trusted || all);
    Ok(trusted.map(|bag| der(&bag.cert)).collect())
}

fn read(bytes: &[u8], password: &Secret) -> Result<p12_keystore::Pkcs12Archive, KeyStoreError> {
    p12_keystore::Pkcs12Archive::from_pkcs12(bytes, password.expose()).map_err(
        |error| match error {
            Error::MacError(_) => KeyStoreError::WrongStorePassword,
            other => KeyStoreError::Damaged(other.to_string()),
        },
    )
}

fn der(certificate: &p12_keystore::Certificate) -> CertificateDer<'static> {
    certificate.as_der().to_vec().into()
}
