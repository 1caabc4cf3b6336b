//! The rules of Kafka's settings `ssl.…` that listeners and clients share. A key store is a file, or a key and its
//! certificates as PEM text; a trust store is a file, or certificates as PEM text.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::settings::{CIPHER_SUITES, KeyMaterial, TlsVersion};
use crate::secret::Secret;

pub const VERSIONS: &str = "ssl.enabled.protocols";
pub const CIPHERS: &str = "ssl.cipher.suites";
pub const KEY_PASSWORD: &str = "ssl.key.password";

/// The names of one kind of store in the settings.
#[derive(Debug)]
pub struct StoreNames {
    pub location: &'static str,
    pub kind: &'static str,
    pub password: &'static str,
}

pub const KEY_STORE: StoreNames = StoreNames {
    location: "ssl.keystore.location",
    kind: "ssl.keystore.type",
    password: "ssl.keystore.password",
};
/// The private key as PEM text.
pub const KEY: &str = "ssl.keystore.key";
/// Its certificates as PEM text.
pub const CERTIFICATES: &str = "ssl.keystore.certificate.chain";

pub const TRUST_STORE: StoreNames = StoreNames {
    location: "ssl.truststore.location",
    kind: "ssl.truststore.type",
    password: "ssl.truststore.password",
};
/// Certificates of authorities as PEM text.
pub const AUTHORITIES: &str = "ssl.truststore.certificates";

const PEM: &str = "PEM";

/// Why a setting is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TlsOptionError {
    #[error("{0} must also be set")]
    Missing(&'static str),
    #[error("this setting conflicts with {0}: remove one of them")]
    Twice(&'static str),
    #[error(
        "the PEM format has no store password: remove this setting, and use ssl.key.password if the \
         private key is encrypted"
    )]
    PasswordOfPem,
    #[error(
        "only PEM, PKCS12 and JKS can be read: convert the file with keytool -importkeystore -srckeystore OLD \
         -destkeystore NEW.p12 -deststoretype PKCS12"
    )]
    StoreType,
    #[error("none of the listed TLS versions is supported: use TLSv1.2 or TLSv1.3")]
    NoVersion,
    #[error(
        "none of the listed cipher suites is supported for the TLS versions in {VERSIONS}: remove \
         ssl.cipher.suites to enable all supported suites"
    )]
    NoCipherSuite,
}

/// A problem with the setting of this name.
pub type OptionProblem = (&'static str, TlsOptionError);

/// The values of one kind of store; none of them is empty.
#[derive(Clone, Debug, Default)]
pub struct StoreOptions {
    pub location: Option<String>,
    pub kind: Option<String>,
    pub password: Option<Secret>,
    /// PEM text, with the name of its setting.
    pub pem: Option<(&'static str, Secret)>,
}

impl StoreOptions {
    /// Where the key or the certificates are; `None` if the settings do not say it.
    ///
    /// # Errors
    /// The settings contradict each other.
    pub fn material(self, names: &StoreNames) -> Result<Option<KeyMaterial>, OptionProblem> {
        let kind = self.kind.unwrap_or_default();
        let is_pem =
            self.pem.is_some() || self.location.is_some() && kind.eq_ignore_ascii_case(PEM);
        if is_pem && self.password.is_some() {
            return Err((names.password, TlsOptionError::PasswordOfPem));
        }
        match (self.location, self.pem) {
            (Some(_), Some((name, _))) => Err((names.location, TlsOptionError::Twice(name))),
            (None, Some((_, text))) => Ok(Some(KeyMaterial::Pem(text))),
            (None, None) => Ok(None),
            (Some(path), None) => {
                let known = ["", PEM, "PKCS12", "JKS"];
                if !known.iter().any(|known| kind.eq_ignore_ascii_case(known)) {
                    return Err((names.kind, TlsOptionError::StoreType));
                }
                let path = PathBuf::from(path);
                let password = self.password;
                Ok(Some(KeyMaterial::File { path, password }))
            }
        }
    }

    /// As [`material`](StoreOptions::material), for a trust store: a password alone is a mistake.
    ///
    /// # Errors
    /// The settings contradict each other.
    pub fn trusted(self) -> Result<Option<KeyMaterial>, OptionProblem> {
        let has_password = self.password.is_some();
        let material = self.material(&TRUST_STORE)?;
        if material.is_none() && has_password {
            Err((
                TRUST_STORE.password,
                TlsOptionError::Missing(TRUST_STORE.location),
            ))
        } else {
            Ok(material)
        }
    }
}

/// The trust store among the options of a JAAS login module, for the authorization server.
///
/// # Errors
/// They contradict each other.
pub fn trust_store_in_jaas(
    options: &BTreeMap<String, Secret>,
) -> Result<Option<KeyMaterial>, TlsOptionError> {
    let option = |name: &str| options.get(name).filter(|it| !it.expose().is_empty());
    let text = |name: &str| option(name).map(|value| value.expose().to_owned());
    let store = StoreOptions {
        location: text(TRUST_STORE.location),
        kind: text(TRUST_STORE.kind),
        password: option(TRUST_STORE.password).cloned(),
        pem: option(AUTHORITIES).map(|text| (AUTHORITIES, text.clone())),
    };
    store.trusted().map_err(|(_, why)| why)
}

/// The PEM text of a key with its certificates, for [`StoreOptions::pem`].
///
/// # Errors
/// Only one of them is set.
pub fn key_pem(
    key: Option<Secret>,
    certificates: Option<Secret>,
) -> Result<Option<(&'static str, Secret)>, OptionProblem> {
    match (key, certificates) {
        (Some(key), Some(certificates)) => {
            let text = format!("{}\n{}", key.expose(), certificates.expose());
            Ok(Some((KEY, Secret::new(text))))
        }
        (Some(_), None) => Err((KEY, TlsOptionError::Missing(CERTIFICATES))),
        (None, Some(_)) => Err((CERTIFICATES, TlsOptionError::Missing(KEY))),
        (None, None) => Ok(None),
    }
}

/// The items of a list that are supported, and the others.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct SupportedItems<T> {
    pub items: Vec<T>,
    pub left_out: Vec<String>,
}

/// The versions of TLS in `ssl.enabled.protocols`; both if it is empty.
///
/// # Errors
/// None is supported.
pub fn versions(names: &[String]) -> Result<SupportedItems<TlsVersion>, TlsOptionError> {
    if names.is_empty() {
        return Ok(SupportedItems {
            items: vec![TlsVersion::Tls12, TlsVersion::Tls13],
            left_out: Vec::new(),
        });
    }
    let found = supported(names, |name| match name.to_ascii_lowercase().as_str() {
        "tlsv1.2" => Some(TlsVersion::Tls12),
        "tlsv1.3" => Some(TlsVersion::Tls13),
        _ => None,
    });
    if found.items.is_empty() {
        Err(TlsOptionError::NoVersion)
    } else {
        Ok(found)
    }
}

/// The cipher suites in `ssl.cipher.suites`, which may be empty. `versions` are `None` if they are invalid.
///
/// # Errors
/// None is supported with one of `versions`.
pub fn cipher_suites(
    names: &[String],
    versions: Option<&[TlsVersion]>,
) -> Result<SupportedItems<String>, TlsOptionError> {
    let found = supported(names, |name| {
        CIPHER_SUITES
            .into_iter()
            .find(|(known, _)| name.eq_ignore_ascii_case(known))
    });
    let is_usable = |(_, version): &(&str, TlsVersion)| {
        versions.is_none_or(|versions| versions.contains(version))
    };
    if !names.is_empty() && !found.items.iter().any(is_usable) {
        return Err(TlsOptionError::NoCipherSuite);
    }
    let items = found.items.into_iter();
    Ok(SupportedItems {
        items: items.map(|(name, _)| name.to_owned()).collect(),
        left_out: found.left_out,
    })
}

fn supported<T>(names: &[String], known: impl Fn(&str) -> Option<T>) -> SupportedItems<T> {
    let (mut items, mut left_out) = (Vec::new(), Vec::new());
    for name in names {
        match known(name) {
            Some(item) => items.push(item),
            None => left_out.push(name.clone()),
        }
    }
    SupportedItems { items, left_out }
}
