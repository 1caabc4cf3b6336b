//! A Kerberos key, and what is done with it (RFC 3961). Only the AES encryption types are supported: RC4 and DES are
//! broken, and RFC 8429 deprecates them together with 3DES.

use std::fmt;

use picky_krb::crypto::CipherSuite;
use subtle::ConstantTimeEq as _;

use super::aes_sha2::AesSha2;
use super::error::KerberosError;

/// The purpose for which a key is derived (RFC 4120, section 7.5.1, and RFC 4121, section 2).
#[derive(Clone, Copy, Debug)]
pub(super) enum KeyUsage {
    Ticket = 2,
    Authenticator = 11,
    Reply = 12,
    WrappedByBroker = 22,
    WrappedByClient = 24,
}

#[derive(Clone)]
pub(super) struct Key {
    encryption_type: i32,
    algorithm: Algorithm,
    bytes: Vec<u8>,
}

#[derive(Clone)]
enum Algorithm {
    /// RFC 3962.
    AesSha1(CipherSuite),
    /// RFC 8009.
    AesSha2(AesSha2),
}

impl Key {
    /// # Errors
    /// The encryption type is not supported, or the key has another length than the type requires.
    pub(super) fn new(encryption_type: i32, bytes: &[u8]) -> Result<Key, KerberosError> {
        let (algorithm, length) = algorithm(encryption_type)?;
        if bytes.len() != length {
            return Err(KerberosError::Malformed);
        }
        Ok(Key {
            encryption_type,
            algorithm,
            bytes: bytes.to_vec(),
        })
    }

    /// Fails for an encryption type that is not supported.
    pub(super) fn check_type(encryption_type: i32) -> Result<(), KerberosError> {
        algorithm(encryption_type).map(drop)
    }

    /// Another key of the same type.
    pub(super) fn with_random(&self, random: &[u8; 32]) -> Key {
        Key {
            bytes: random.iter().copied().take(self.bytes.len()).collect(),
            ..self.clone()
        }
    }

    pub(super) fn encryption_type(&self) -> i32 {
        self.encryption_type
    }

    pub(super) fn expose(&self) -> &[u8] {
        &self.bytes
    }

    /// The random first block comes from the operating system.
    pub(super) fn encrypt(&self, usage: KeyUsage, plain: &[u8]) -> Vec<u8> {
        match &self.algorithm {
            Algorithm::AesSha1(suite) => {
                let encrypted = suite.cipher().encrypt(&self.bytes, usage as i32, plain);
                encrypted.expect("the key has the right length, and the system has random numbers")
            }
            Algorithm::AesSha2(aes) => aes.encrypt(&self.bytes, usage, plain),
        }
    }

    /// `None` if the data was not encrypted with this key, or has been changed.
    pub(super) fn decrypt(&self, usage: KeyUsage, encrypted: &[u8]) -> Option<Vec<u8>> {
        match &self.algorithm {
            Algorithm::AesSha1(suite) => {
                // The library's own comparison of the checksum does not take constant time.
                let (cipher, usage) = (suite.cipher(), usage as i32);
                let parts = cipher
                    .decrypt_no_checksum(&self.bytes, usage, encrypted)
                    .ok()?;
                let covered = [&*parts.confounder, &parts.plaintext].concat();
                let expected = cipher
                    .encryption_checksum(&self.bytes, usage, &covered)
                    .ok()?;
                bool::from(expected.ct_eq(&parts.checksum)).then_some(parts.plaintext)
            }
            Algorithm::AesSha2(aes) => aes.decrypt(&self.bytes, usage, encrypted),
        }
    }

    pub(super) fn checksum(&self, usage: KeyUsage, data: &[u8]) -> Vec<u8> {
        match &self.algorithm {
            Algorithm::AesSha1(suite) => {
                let hasher = suite.cipher().checksum_type().hasher();
                let checksum = hasher.checksum(&self.bytes, usage as i32, data);
                checksum.expect("the key has the right length")
            }
            Algorithm::AesSha2(aes) => aes.checksum(&self.bytes, usage, data),
        }
    }
}

/// The algorithm of an encryption type, and the length of its keys.
fn algorithm(encryption_type: i32) -> Result<(Algorithm, usize), KerberosError> {
    match encryption_type {
        17 => Ok((Algorithm::AesSha1(CipherSuite::Aes128CtsHmacSha196), 16)),
        18 => Ok((Algorithm::AesSha1(CipherSuite::Aes256CtsHmacSha196), 32)),
        19 => Ok((Algorithm::AesSha2(AesSha2::Aes128Sha256), 16)),
        20 => Ok((Algorithm::AesSha2(AesSha2::Aes256Sha384), 32)),
        other => Err(KerberosError::EncryptionType(other)),
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "key of encryption type {}", self.encryption_type)
    }
}
