//! The encryption types of RFC 8009, which FreeIPA and Red Hat Enterprise Linux 9 prefer and `picky-krb` lacks. This file
//! only combines AES-CTS and HMAC from libraries.
//!
//! | encrypted data | length |
//! |---|---|
//! | a random block and the plain text, encrypted with AES-CTS and a zero IV | 16 bytes more than the plain text |
//! | the HMAC of the IV and of the part above | 16 or 24 bytes |

use aes::{Aes128, Aes256};
use aws_lc_rs::hmac;
use cts::{CbcCs3, Decrypt as _, Encrypt as _, KeyIvInit};
use subtle::ConstantTimeEq as _;

use super::key::KeyUsage;

const BLOCK_BYTES: usize = 16;
const IV: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];
/// The last bytes of the labels from which the three keys of a usage are derived.
const FOR_CHECKSUM: u8 = 0x99;
const FOR_ENCRYPTION: u8 = 0xaa;
const FOR_INTEGRITY: u8 = 0x55;

#[derive(Clone, Copy)]
pub(super) enum AesSha2 {
    Aes128Sha256,
    Aes256Sha384,
}

impl AesSha2 {
    pub(super) fn encrypt(self, key: &[u8], usage: KeyUsage, plain: &[u8]) -> Vec<u8> {
        let mut confounder = [0; BLOCK_BYTES];
        aws_lc_rs::rand::fill(&mut confounder).expect("the system has random numbers");
        let mut data = [&confounder, plain].concat();
        let derived = self.derive(key, usage, FOR_ENCRYPTION, key.len());
        let encrypted = match self {
            AesSha2::Aes128Sha256 => cipher::<CbcCs3<Aes128>>(&derived).encrypt(&mut data),
            AesSha2::Aes256Sha384 => cipher::<CbcCs3<Aes256>>(&derived).encrypt(&mut data),
        };
        encrypted.expect("the data has at least one block");
        data.extend(self.sign(key, usage, FOR_INTEGRITY, &[&IV, &*data].concat()));
        data
    }

    pub(super) fn decrypt(self, key: &[u8], usage: KeyUsage, encrypted: &[u8]) -> Option<Vec<u8>> {
        let length = encrypted.len().checked_sub(self.checksum_bytes())?;
        let (data, checksum) = encrypted.split_at_checked(length)?;
        let expected = self.sign(key, usage, FOR_INTEGRITY, &[&IV, data].concat());
        let mut data = bool::from(expected.ct_eq(checksum)).then(|| data.to_vec())?;
        let derived = self.derive(key, usage, FOR_ENCRYPTION, key.len());
        let decrypted = match self {
            AesSha2::Aes128Sha256 => cipher::<CbcCs3<Aes128>>(&derived).decrypt(&mut data),
            AesSha2::Aes256Sha384 => cipher::<CbcCs3<Aes256>>(&derived).decrypt(&mut data),
        };
        decrypted.ok()?;
        data.get(BLOCK_BYTES..).map(<[u8]>::to_vec)
    }

    pub(super) fn checksum(self, key: &[u8], usage: KeyUsage, data: &[u8]) -> Vec<u8> {
        self.sign(key, usage, FOR_CHECKSUM, data)
    }

    fn sign(self, key: &[u8], usage: KeyUsage, purpose: u8, data: &[u8]) -> Vec<u8> {
        let derived = self.derive(key, usage, purpose, self.checksum_bytes());
        self.hmac(&derived, data, self.checksum_bytes())
    }

    /// `KDF-HMAC-SHA2` in section 3 of the RFC.
    fn derive(self, key: &[u8], usage: KeyUsage, purpose: u8, length: usize) -> Vec<u8> {
        let bits = u32::try_from(length * 8).expect("keys are short");
        let input: [&[u8]; 4] = [
            &1_u32.to_be_bytes(),
            &(usage as u32).to_be_bytes(),
            &[purpose, 0],
            &bits.to_be_bytes(),
        ];
        self.hmac(key, &input.concat(), length)
    }

    fn hmac(self, key: &[u8], data: &[u8], length: usize) -> Vec<u8> {
        let algorithm = match self {
            AesSha2::Aes128Sha256 => hmac::HMAC_SHA256,
            AesSha2::Aes256Sha384 => hmac::HMAC_SHA384,
        };
        let mut tag = hmac::sign(&hmac::Key::new(algorithm, key), data)
            .as_ref()
            .to_vec();
        tag.truncate(length);
        tag
    }

    const fn checksum_bytes(self) -> usize {
        match self {
            AesSha2::Aes128Sha256 => 16,
            AesSha2::Aes256Sha384 => 24,
        }
    }
}

fn cipher<C: KeyIvInit>(key: &[u8]) -> C {
    C::new_from_slices(key, &IV).expect("the length of a key is checked when it is read")
}
