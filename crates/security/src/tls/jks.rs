//! Java's old key store format. All numbers are big-endian; a text is its length in 2 bytes and modified UTF-8.
//!
//! | field | size |
//! |---|---|
//! | magic `FEEDFEED`, version (1 or 2), number of entries | 4 bytes each |
//! | entry: 1 for a private key, 2 for a trusted certificate | 4 |
//! | alias; creation time | text; 8 |
//! | only of a private key: the encrypted key; the number of certificates | 4 + n; 4 |
//! | each certificate: its type (version 2 only); the certificate | text; 4 + n |
//! | SHA-1 of the password, `Mighty Aphrodite` and everything before | 20 |
//!
//! A key is encrypted by XOR with a stream: the SHA-1 of password and salt, then that of password and the last 20 bytes of
//! the stream. Salt and the key's own SHA-1 stand around it.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA1_OUTPUT_LEN};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::identity::{Identity, KeyStoreError};
use crate::secret::Secret;

const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];
const PHRASE: &[u8] = b"Mighty Aphrodite";

pub(super) fn is_jks(bytes: &[u8]) -> bool {
    bytes.starts_with(&MAGIC)
}

/// The first private key and its certificates.
pub(super) fn identity(
    bytes: &[u8],
    store_password: &Secret,
    key_password: &Secret,
) -> Result<Identity, KeyStoreError> {
    for entry in read(bytes, Some(store_password))? {
        if let Entry::Key { encrypted, chain } = entry {
            let key = decrypt(encrypted, key_password)?;
            let key = PrivatePkcs8KeyDer::from(key).into();
            return Ok(Identity { key, chain });
        }
    }
    Err(KeyStoreError::NoPrivateKey)
}

/// The trusted certificates. Without a password they are not checked for damage, as in Java.
pub(super) fn certificates(
    bytes: &[u8],
    password: Option<&Secret>,
) -> Result<Vec<CertificateDer<'static>>, KeyStoreError> {
    let entries = read(bytes, password)?;
    let trusted = entries.into_iter().filter_map(|entry| match entry {
        Entry::Trusted(certificate) => Some(certificate),
        Entry::Key { .. } => None,
    });
    Ok(trusted.collect())
}

enum Entry<'a> {
    Key {
        /// As PKCS#8's `EncryptedPrivateKeyInfo`.
        encrypted: &'a [u8],
        chain: Vec<CertificateDer<'static>>,
    },
    Trusted(CertificateDer<'static>),
}

fn read<'a>(bytes: &'a [u8], password: Option<&Secret>) -> Result<Vec<Entry<'a>>, KeyStoreError> {
    let (data, sum) = bytes
        .split_last_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or_else(cut_off)?;
    if let Some(password) = password {
        let mut hash = Context::new(&SHA1);
        hash.update(&utf16(password));
        hash.update(PHRASE);
        hash.update(data);
        if verify_slices_are_equal(hash.finish().as_ref(), sum).is_err() {
            return Err(KeyStoreError::WrongStorePassword);
        }
    }
    let mut reader = Reader(data.get(MAGIC.len()..).ok_or_else(cut_off)?);
    let version = reader.number()?;
    let count = reader.number()?;
    let mut entries = Vec::new();
    for _ in 0..count {
        let kind = reader.number()?;
        reader.text()?;
        reader.take(8)?;
        entries.push(match kind {
            1 => {
                let encrypted = reader.sized()?;
                let certificates = reader.number()?;
                let chain = (0..certificates).map(|_| reader.certificate(version));
                let chain = chain.collect::<Result<_, _>>()?;
                Entry::Key { encrypted, chain }
            }
            2 => Entry::Trusted(reader.certificate(version)?),
            other => {
                return Err(KeyStoreError::Damaged(format!(
                    "unknown JKS entry type {other}"
                )));
            }
        });
    }
    Ok(entries)
}

fn cut_off() -> KeyStoreError {
    KeyStoreError::Damaged("the file is truncated".to_owned())
}

struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, bytes: usize) -> Result<&'a [u8], KeyStoreError> {
        let (taken, rest) = self.0.split_at_checked(bytes).ok_or_else(cut_off)?;
        self.0 = rest;
        Ok(taken)
    }

    fn number(&mut self) -> Result<u32, KeyStoreError> {
        let (number, rest) = self.0.split_first_chunk().ok_or_else(cut_off)?;
        self.0 = rest;
        Ok(u32::from_be_bytes(*number))
    }

    fn sized(&mut self) -> Result<&'a [u8], KeyStoreError> {
        let bytes = self.number()?;
        self.take(usize::try_from(bytes).map_err(|_| cut_off())?)
    }

    fn text(&mut self) -> Result<&'a [u8], KeyStoreError> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or_else(cut_off)?;
        self.0 = rest;
        self.take(usize::from(u16::from_be_bytes(*bytes)))
    }

    fn certificate(&mut self, version: u32) -> Result<CertificateDer<'static>, KeyStoreError> {
        if version == 2 {
            self.text()?;
        }
        Ok(self.sized()?.to_vec().into())
    }
}

/// Decrypts a key, which is the last octet string of the `EncryptedPrivateKeyInfo`.
fn decrypt(info: &[u8], password: &Secret) -> Result<Vec<u8>, KeyStoreError> {
    let bad =
        || KeyStoreError::Damaged("the private key is not in the JKS encryption format".to_owned());
    let data = octets(info).ok_or_else(bad)?;
    let (salt, rest) = data
        .split_first_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or_else(bad)?;
    let (encrypted, sum) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or_else(bad)?;
    let password = utf16(password);
    let digest = |text: &[u8]| {
        let mut hash = Context::new(&SHA1);
        hash.update(&password);
        hash.update(text);
        hash.finish()
    };
    let mut stream = digest(salt);
    let mut key = encrypted.to_vec();
    for block in key.chunks_mut(SHA1_OUTPUT_LEN) {
        for (byte, mask) in block.iter_mut().zip(stream.as_ref()) {
            *byte ^= mask;
        }
        stream = digest(stream.as_ref());
    }
    match verify_slices_are_equal(digest(&key).as_ref(), sum) {
        Ok(()) => Ok(key),
        Err(_) => Err(KeyStoreError::WrongKeyPassword),
    }
}

/// The octet string at the end of `SEQUENCE { SEQUENCE { algorithm }, OCTET STRING }`.
fn octets(info: &[u8]) -> Option<&[u8]> {
    let (content, _) = element(info, 0x30)?;
    let (_, rest) = element(content, 0x30)?;
    element(rest, 0x04).map(|(octets, _)| octets)
}

/// The content of the first DER element, which must have this tag, and what follows it.
fn element(der: &[u8], tag: u8) -> Option<(&[u8], &[u8])> {
    let (&[found, short], rest) = der.split_first_chunk()?;
    let (length, rest) = match short {
        0..=0x7f => (usize::from(short), rest),
        0x81..=0x84 => {
            let (bytes, rest) = rest.split_at_checked(usize::from(short & 0x7f))?;
            let length = bytes
                .iter()
                .fold(0, |sum, byte| sum << 8 | usize::from(*byte));
            (length, rest)
        }
        _ => return None,
    };
    (found == tag).then(|| rest.split_at_checked(length))?
}

/// Java takes passwords as UTF-16.
fn utf16(password: &Secret) -> Vec<u8> {
    password
        .expose()
        .encode_utf16()
        .flat_map(u16::to_be_bytes)
        .collect()
}
