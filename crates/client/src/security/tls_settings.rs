//! The TLS settings of a client.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ottla_platform::files::read_limited;
use ottla_security::tls::options::{
    self, AUTHORITIES, CERTIFICATES, CIPHERS, KEY, KEY_PASSWORD, KEY_STORE, StoreNames,
    StoreOptions, TRUST_STORE, TlsOptionError, VERSIONS,
};
use ottla_security::tls::{
    self, FILE_BYTES_MAX, KeyMaterial, ServerCheck, TlsError, TlsFiles, TlsSettings,
};

use super::error::SecurityError;
use super::settings::{CERTIFICATE_CHECK, HOST_CHECK, SecuritySettings};

const KEY_FILE: &str = "ssl.key.location";
const CERTIFICATE_FILE: &str = "ssl.certificate.location";
const CA_FILE: &str = "ssl.ca.location";
/// Of `ssl.ca.location`: the operating system's authorities.
const PROBE: &str = "probe";

impl SecuritySettings {
    pub(super) fn tls_settings(&self) -> Result<TlsSettings, SecurityError> {
        let versions = options::versions(&self.items(VERSIONS)).map_err(|why| (VERSIONS, why))?;
        let suites = options::cipher_suites(&self.items(CIPHERS), Some(&versions.items))
            .map_err(|why| (CIPHERS, why))?;
        for (name, left_out) in [(VERSIONS, versions.left_out), (CIPHERS, suites.left_out)] {
            if !left_out.is_empty() {
                let left_out = left_out.join(", ");
                tracing::warn!("{name}: ignoring unsupported values: {left_out}");
            }
        }
        Ok(TlsSettings {
            key_store: self.key_store()?,
            key_password: self.secret(KEY_PASSWORD),
            trust_store: self.trust_store()?,
            server_check: self.server_check(),
            versions: versions.items,
            cipher_suites: suites.items,
            ..TlsSettings::default()
        })
    }

    /// The same settings for another machine: the contents of key stores and trust stores replace their paths. This blocks.
    ///
    /// # Errors
    /// The settings do not fit together, or a file cannot be used.
    pub fn without_files(
        &self,
    ) -> Result<Vec<(&'static str, ottla_security::secret::Secret)>, SecurityError> {
        const OF_STORES: [&str; 5] = [
            "ssl.keystore.",
            "ssl.truststore.",
            "ssl.key.",
            "ssl.certificate.",
            "ssl.ca.",
        ];
        let others = self
            .all()
            .filter(|(name, _)| !OF_STORES.iter().any(|it| name.starts_with(it)));
        let mut all = Vec::from_iter(others);
        if self.protocol().uses_tls() {
            let settings = self.tls_settings()?;
            let files = TlsFiles::read(&settings, |path| read_limited(path, FILE_BYTES_MAX));
            all.extend(
                files
                    .and_then(|it| it.as_settings(&settings))
                    .map_err(Arc::new)?,
            );
            let stores = [
                (KEY_STORE.kind, &settings.key_store),
                (TRUST_STORE.kind, &settings.trust_store),
            ];
            all.extend(
                stores
                    .iter()
                    .filter(|it| it.1.is_some())
                    .map(|it| (it.0, ottla_security::secret::Secret::new("PEM"))),
            );
        }
        Ok(all)
    }

    fn key_store(&self) -> Result<Option<KeyMaterial>, SecurityError> {
        let pem = options::key_pem(
            self.either(KEY, "ssl.key.pem")?,
            self.either(CERTIFICATES, "ssl.certificate.pem")?,
        )?;
        let store = self.store(&KEY_STORE, pem).material(&KEY_STORE)?;
        let files = match (self.text(KEY_FILE), self.text(CERTIFICATE_FILE)) {
            (Some(key), Some(certificates)) if key == certificates => Some(KeyMaterial::File {
                path: PathBuf::from(key),
                password: None,
            }),
            (Some(key), Some(certificates)) => Some(KeyMaterial::Files {
                key: PathBuf::from(key),
                certificates: PathBuf::from(certificates),
            }),
            (Some(_), None) => {
                return Err((KEY_FILE, TlsOptionError::Missing(CERTIFICATE_FILE)).into());
            }
            (None, Some(_)) => {
                return Err((CERTIFICATE_FILE, TlsOptionError::Missing(KEY_FILE)).into());
            }
            (None, None) => None,
        };
        match (&store, &files) {
            (Some(KeyMaterial::Pem(_)), Some(_)) => {
                Err(SecurityError::Contradiction(KEY, KEY_FILE))
            }
            (Some(_), Some(_)) => Err(SecurityError::Contradiction(KEY_STORE.location, KEY_FILE)),
            _ => Ok(store.or(files)),
        }
    }

    fn trust_store(&self) -> Result<Option<KeyMaterial>, SecurityError> {
        let authorities = self.either(AUTHORITIES, "ssl.ca.pem")?;
        let pem = authorities.map(|text| (AUTHORITIES, text));
        let mut store = self.store(&TRUST_STORE, pem);
        let location = self.either(TRUST_STORE.location, CA_FILE)?;
        store.location = location
            .map(|path| path.expose().to_owned())
            .filter(|path| path != PROBE);
        Ok(store.trusted()?)
    }

    fn store(
        &self,
        names: &StoreNames,
        pem: Option<(&'static str, ottla_security::secret::Secret)>,
    ) -> StoreOptions {
        StoreOptions {
            location: self.text(names.location),
            kind: self.text(names.kind),
            password: self.secret(names.password),
            pem,
        }
    }

    fn server_check(&self) -> ServerCheck {
        let is = |name: &str, values: &[&str]| {
            let given = self.given(name).map(|value| value.expose());
            given.is_some_and(|given| values.iter().any(|value| given.eq_ignore_ascii_case(value)))
        };
        if is(CERTIFICATE_CHECK, &["false"]) {
            ServerCheck::Nothing
        } else if is(HOST_CHECK, &["", "none"]) {
            ServerCheck::Authority
        } else {
            ServerCheck::Host
        }
    }
}

/// Reads the files that the settings name.
pub(super) fn client_config(settings: &TlsSettings) -> Result<Arc<tls::ClientConfig>, TlsError> {
    let read = |path: &Path| -> io::Result<Vec<u8>> { read_limited(path, FILE_BYTES_MAX) };
    tls::client_config(settings, &TlsFiles::read(settings, read)?)
}
