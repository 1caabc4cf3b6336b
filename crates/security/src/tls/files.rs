//! The contents of the files that the settings name. Two readings are compared to notice that a file was replaced.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use rustls::sign::SingleCertAndKey;

use super::error::TlsError;
use super::identity::Identity;
use super::key_store;
use super::options;
use super::pem;
use super::settings::{KeyMaterial, TlsSettings};
use crate::secret::Secret;

/// The largest key store, trust store or revocation list that callers should read.
pub const FILE_BYTES_MAX: u64 = 16 << 20;

/// Where operating systems keep the certificates of public authorities: Debian, Fedora, openSUSE, Alpine and macOS.
const SYSTEM_TRUST_STORES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The contents of the files that the settings name.
#[derive(Clone, Default, Eq, PartialEq)]
pub struct TlsFiles {
    key_store: Option<Vec<u8>>,
    /// If they are not in the key store.
    certificates: Option<Vec<u8>>,
    trust_store: Option<Vec<u8>>,
    revocation_lists: Option<Vec<u8>>,
}

impl TlsFiles {
    /// Reads all files with `read`. Without a trust store in the settings, that of the operating system counts.
    ///
    /// # Errors
    /// One cannot be read.
    pub fn read(
        settings: &TlsSettings,
        mut read: impl FnMut(&Path) -> io::Result<Vec<u8>>,
    ) -> Result<TlsFiles, TlsError> {
        let system = match settings.trust_store {
            Some(_) => None,
            None => SYSTEM_TRUST_STORES
                .iter()
                .find_map(|path| read(Path::new(path)).ok()),
        };
        let mut read = |path: &Path| {
            read(path).map_err(|why| TlsError::Unreadable {
                file: path.display().to_string(),
                why,
            })
        };
        let mut material = |material: &Option<KeyMaterial>| match material {
            Some(KeyMaterial::File { path, .. } | KeyMaterial::Files { key: path, .. }) => {
                read(path).map(Some)
            }
            Some(KeyMaterial::Pem(text)) => Ok(Some(text.expose().as_bytes().to_vec())),
            None => Ok(None),
        };
        let (key_store, trust_store) = (
            material(&settings.key_store)?,
            material(&settings.trust_store)?,
        );
        let certificates = match &settings.key_store {
            Some(KeyMaterial::Files { certificates, .. }) => Some(read(certificates)?),
            _ => None,
        };
        let revocation_lists = settings.revocation_lists.as_deref().map(read).transpose()?;
        Ok(TlsFiles {
            key_store,
            certificates,
            trust_store: trust_store.or(system),
            revocation_lists,
        })
    }

    /// The contents as values for `ssl.keystore.key`, `ssl.keystore.certificate.chain` and `ssl.truststore.certificates`.
    ///
    /// # Errors
    /// A store cannot be opened, or the key has another format than PKCS #1, PKCS #8 or SEC 1.
    pub fn as_settings(
        &self,
        settings: &TlsSettings,
    ) -> Result<Vec<(&'static str, Secret)>, TlsError> {
        let mut all = Vec::new();
        if let (Some(identity), Some(material)) = (self.identity(settings)?, &settings.key_store) {
            let key = super::pem::key_in_one_line(&identity.key);
            all.push((
                options::KEY,
                key.ok_or_else(|| {
                    TlsError::unusable(
                        name(material, options::KEY),
                        super::KeyStoreError::UnknownFormat,
                    )
                })?,
            ));
            all.push((
                options::CERTIFICATES,
                Secret::new(super::pem::one_line(&identity.chain)),
            ));
        }
        if let (Some(bytes), Some(material)) = (&self.trust_store, &settings.trust_store) {
            let trusted = key_store::trusted_certificates(bytes, password(material));
            let trusted = trusted
                .map_err(|why| TlsError::unusable(name(material, options::AUTHORITIES), why))?;
            all.push((
                options::AUTHORITIES,
                Secret::new(super::pem::one_line(&trusted)),
            ));
        }
        Ok(all)
    }

    /// The same, but with the key and certificates of other contents.
    #[must_use]
    pub fn with_key_store_of(&self, other: &TlsFiles) -> TlsFiles {
        TlsFiles {
            key_store: other.key_store.clone(),
            certificates: other.certificates.clone(),
            ..self.clone()
        }
    }

    /// Our own key and certificates, if there are any.
    fn identity(&self, settings: &TlsSettings) -> Result<Option<Identity>, TlsError> {
        let (Some(bytes), Some(material)) = (&self.key_store, &settings.key_store) else {
            return Ok(None);
        };
        let key_password = settings.key_password.as_ref();
        if let (Some(chain), KeyMaterial::Files { certificates, .. }) =
            (&self.certificates, material)
        {
            let chain = key_store::trusted_certificates(chain, None)
                .map_err(|why| TlsError::unusable(certificates.display().to_string(), why))?;
            return key_store::private_key(bytes, key_password)
                .map(|key| Some(Identity { key, chain }))
                .map_err(|why| TlsError::unusable(name(material, options::KEY), why));
        }
        key_store::identity(bytes, password(material), key_password)
            .map(Some)
            .map_err(|why| TlsError::unusable(name(material, options::KEY), why))
    }

    /// Our own key for handshakes, if there is one, and its certificate.
    pub(super) fn own_key(
        &self,
        settings: &TlsSettings,
        provider: &CryptoProvider,
    ) -> Result<Option<(Arc<SingleCertAndKey>, CertificateDer<'static>)>, TlsError> {
        let (Some(identity), Some(material)) = (self.identity(settings)?, &settings.key_store)
        else {
            return Ok(None);
        };
        let certificate = identity.chain.first().cloned();
        let key = identity.load(provider);
        let key = key.map_err(|why| TlsError::unusable(name(material, options::KEY), why))?;
        Ok(certificate.map(|certificate| (key, certificate)))
    }

    /// Our own certificates in PEM and in one line, as Kafka's settings take them.
    pub fn certificates(&self, settings: &TlsSettings) -> Option<String> {
        let identity = self.identity(settings).ok()??;
        Some(pem::one_line(&identity.chain))
    }

    /// The certificates that we trust.
    pub(super) fn trusted(
        &self,
        settings: &TlsSettings,
    ) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        let bytes = self.trust_store.as_ref().ok_or(TlsError::NoTrustStore)?;
        let material = settings.trust_store.as_ref();
        key_store::trusted_certificates(bytes, material.and_then(password)).map_err(|why| {
            let file = match material {
                Some(material) => name(material, options::AUTHORITIES),
                None => "the trust store of the operating system".to_owned(),
            };
            TlsError::unusable(file, why)
        })
    }

    pub(super) fn revocation_lists(
        &self,
        settings: &TlsSettings,
    ) -> Result<Vec<CertificateRevocationListDer<'static>>, TlsError> {
        let (Some(bytes), Some(path)) = (&self.revocation_lists, &settings.revocation_lists) else {
            return Ok(Vec::new());
        };
        key_store::revocation_lists(bytes)
            .map_err(|why| TlsError::unusable(path.display().to_string(), why))
    }
}

fn password(material: &KeyMaterial) -> Option<&Secret> {
    match material {
        KeyMaterial::File { password, .. } => password.as_ref(),
        KeyMaterial::Files { .. } | KeyMaterial::Pem(_) => None,
    }
}

/// What an error calls the material: its file, or the setting that contains it.
fn name(material: &KeyMaterial, setting: &str) -> String {
    match material {
        KeyMaterial::File { path, .. } | KeyMaterial::Files { key: path, .. } => {
            path.display().to_string()
        }
        KeyMaterial::Pem(_) => setting.to_owned(),
    }
}
