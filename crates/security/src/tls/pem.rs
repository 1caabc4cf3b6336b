//! Keys and certificates in PEM, as people save and paste them: with any line ends, with spaces in place of them (Kafka's
//! settings have a whole file in one line), in UTF-8 or UTF-16, and with other text around the blocks.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};

use super::identity::{Identity, KeyStoreError};
use crate::secret::Secret;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// Whether a file is text with PEM blocks.
pub(super) fn is_pem(bytes: &[u8]) -> bool {
    ascii(bytes).contains(BEGIN)
}

/// The private key and its certificates, the one of the key first.
pub(super) fn identity(
    bytes: &[u8],
    key_password: Option<&Secret>,
) -> Result<Identity, KeyStoreError> {
    let text = ascii(bytes);
    let mut chain = Vec::new();
    let mut key = None;
    for block in blocks(&text) {
        if block.is_certificate() {
            chain.push(block.certificate()?);
        } else if block.label.ends_with("PRIVATE KEY") && key.is_none() {
            key = Some(block.private_key(key_password)?);
        }
    }
    let key = key.ok_or(KeyStoreError::NoPrivateKey)?;
    Ok(Identity { key, chain })
}

/// All certificates.
pub(super) fn certificates(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>, KeyStoreError> {
    blocks(&ascii(bytes))
        .filter(Block::is_certificate)
        .map(|block| block.certificate())
        .collect()
}

/// Certificates as text without line ends.
pub(super) fn one_line(certificates: &[CertificateDer<'_>]) -> String {
    let texts = certificates.iter().map(|certificate| {
        let body = STANDARD.encode(certificate);
        format!("{BEGIN}CERTIFICATE{DASHES} {body} {END}CERTIFICATE{DASHES}")
    });
    texts.collect::<Vec<_>>().join(" ")
}

/// An unencrypted key as text without line ends.
pub(super) fn key_in_one_line(key: &PrivateKeyDer<'_>) -> Option<Secret> {
    let label = match key {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        PrivateKeyDer::Pkcs8(_) => "PRIVATE KEY",
        _ => return None,
    };
    let body = STANDARD.encode(key.secret_der());
    Some(Secret::new(format!(
        "{BEGIN}{label}{DASHES} {body} {END}{label}{DASHES}"
    )))
}

/// All revocation lists.
pub(super) fn revocation_lists(
    bytes: &[u8],
) -> Result<Vec<CertificateRevocationListDer<'static>>, KeyStoreError> {
    blocks(&ascii(bytes))
        .filter(|block| block.label == "X509 CRL")
        .map(|block| {
            CertificateRevocationListDer::from_pem_slice(block.canonical(block.label).as_bytes())
                .map_err(|_| KeyStoreError::BadBlock(block.label.to_owned()))
        })
        .collect()
}

/// PEM is ASCII: what is left without byte order marks, and without the zeros of UTF-16.
fn ascii(bytes: &[u8]) -> String {
    let kept = bytes.iter().filter(|byte| byte.is_ascii() && **byte != 0);
    kept.map(|byte| char::from(*byte)).collect()
}

struct Block<'a> {
    label: &'a str,
    /// Base64, with white space, and headers of old formats.
    body: &'a str,
}

fn blocks(text: &str) -> impl Iterator<Item = Block<'_>> {
    text.split(BEGIN).skip(1).filter_map(|rest| {
        let (label, rest) = rest.split_once(DASHES)?;
        let (body, _) = rest.split_once(END)?;
        Some(Block { label, body })
    })
}

impl Block<'_> {
    /// OpenSSL writes three labels.
    fn is_certificate(&self) -> bool {
        matches!(
            self.label,
            "CERTIFICATE" | "X509 CERTIFICATE" | "TRUSTED CERTIFICATE"
        )
    }

    fn certificate(&self) -> Result<CertificateDer<'static>, KeyStoreError> {
        CertificateDer::from_pem_slice(self.canonical("CERTIFICATE").as_bytes())
            .map_err(|_| KeyStoreError::BadBlock(self.label.to_owned()))
    }

    fn private_key(
        &self,
        password: Option<&Secret>,
    ) -> Result<PrivateKeyDer<'static>, KeyStoreError> {
        if self.body.contains("ENCRYPTED") {
            return Err(KeyStoreError::OldEncryption);
        }
        if self.label == "ENCRYPTED PRIVATE KEY" {
            let der = PrivateKeyDer::from_pem_slice(self.canonical("PRIVATE KEY").as_bytes());
            let der = der.map_err(|_| KeyStoreError::BadBlock(self.label.to_owned()))?;
            let password = password.ok_or(KeyStoreError::NoKeyPassword)?;
            return super::encrypted_key::decrypt(der.secret_der(), password);
        }
        PrivateKeyDer::from_pem_slice(self.canonical(self.label).as_bytes())
            .map_err(|_| KeyStoreError::BadBlock(self.label.to_owned()))
    }

    /// The block as the standard wants it: a line for each marker, and no white space in the Base64.
    fn canonical(&self, label: &str) -> String {
        let body: String = self.body.split_whitespace().collect();
        format!("{BEGIN}{label}{DASHES}\n{body}\n{END}{label}{DASHES}\n")
    }
}
