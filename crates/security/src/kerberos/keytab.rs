//! Reads the broker's keys from a keytab, in the format that MIT Kerberos, Heimdal and Windows' `ktpass` write.
//!
//! The file begins with the bytes 5 and 2. Numbers are big-endian, and a string follows its length of 2 bytes. Each entry
//! follows its length of 4 bytes, which is negative if the entry has been deleted:
//!
//! | field | bytes |
//! |---|---|
//! | number of components | 2 |
//! | realm, then each component | strings |
//! | name type, timestamp | 4 each |
//! | key version, modulo 256 | 1 |
//! | encryption type | 2 |
//! | key | a string |
//! | whole key version, optional | 4 |

use std::collections::BTreeSet;
use std::fmt;

use super::key::Key;
use super::name::KerberosName;

/// The largest keytab that callers should read.
pub const KEYTAB_BYTES_MAX: u64 = 1 << 20;
/// How many principals an error lists.
const LISTED_MAX: usize = 5;

/// The principals as which a listener accepts tickets.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ServicePrincipal {
    /// Without a realm, it stands for this name in any realm.
    Named(KerberosName),
    /// `principal="*"`: every principal in the keytab, or those of this service.
    Any { service: Option<String> },
}

/// The keys of a listener's principals.
#[derive(Debug)]
pub struct Keytab {
    /// At least one.
    pub(super) entries: Vec<KeytabEntry>,
}

#[derive(Debug)]
pub(super) struct KeytabEntry {
    pub(super) principal: KerberosName,
    pub(super) version: u32,
    pub(super) key: Key,
}

/// Why a keytab cannot be used.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum KeytabError {
    #[error("the file is not a keytab; if it is encoded in Base64, decode it")]
    NoKeytab,
    #[error("the keytab is truncated or corrupt")]
    Corrupt,
    #[error("the keytab has no key for {wanted}; it has keys for {found:?}")]
    NoPrincipal { wanted: String, found: Vec<String> },
    #[error(
        "the keytab has no AES key for {0}, and RC4, DES and 3DES are not supported: export AES keys from the KDC"
    )]
    NoAesKey(String),
}

impl ServicePrincipal {
    /// Active Directory ignores letter case in the names of services.
    pub(super) fn matches(&self, name: &KerberosName) -> bool {
        let same = |one: &str, other: &str| one.eq_ignore_ascii_case(other);
        match self {
            ServicePrincipal::Named(own) => {
                (own.realm.is_empty() || own.realm == name.realm)
                    && same(&own.components.join("/"), &name.components.join("/"))
            }
            ServicePrincipal::Any { service: None } => true,
            ServicePrincipal::Any {
                service: Some(service),
            } => name
                .components
                .first()
                .is_some_and(|first| same(first, service)),
        }
    }
}

impl fmt::Display for ServicePrincipal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ServicePrincipal::Named(name) => name.fmt(formatter),
            ServicePrincipal::Any { service: None } => formatter.write_str("any principal"),
            ServicePrincipal::Any {
                service: Some(service),
            } => write!(formatter, "{service}/*"),
        }
    }
}

impl Keytab {
    /// Reads the keys of these principals, and leaves out all others.
    ///
    /// # Errors
    /// The file is no keytab, or has no usable key.
    pub fn read(bytes: &[u8], wanted: &ServicePrincipal) -> Result<Keytab, KeytabError> {
        let mut rest = Fields(bytes.strip_prefix(&[5, 2]).ok_or(KeytabError::NoKeytab)?);
        let (mut entries, mut principals) = (Vec::new(), BTreeSet::new());
        // Tools end the file with a length of 0, or with nothing.
        while let Some(length) = rest.array().map(i32::from_be_bytes).filter(|it| *it != 0) {
            let entry = usize::try_from(length.unsigned_abs())
                .ok()
                .and_then(|it| rest.bytes(it));
            let entry = Fields(entry.ok_or(KeytabError::Corrupt)?);
            if length > 0 {
                let (principal, version, key) = entry.entry().ok_or(KeytabError::Corrupt)?;
                principals.insert(principal.clone());
                let key = key.filter(|_| wanted.matches(&principal));
                entries.extend(key.map(|key| KeytabEntry {
                    principal,
                    version,
                    key,
                }));
            }
        }
        if !entries.is_empty() {
            Ok(Keytab { entries })
        } else if principals.iter().any(|name| wanted.matches(name)) {
            Err(KeytabError::NoAesKey(wanted.to_string()))
        } else {
            Err(KeytabError::NoPrincipal {
                wanted: wanted.to_string(),
                found: principals
                    .iter()
                    .take(LISTED_MAX)
                    .map(ToString::to_string)
                    .collect(),
            })
        }
    }

    /// The principals that have keys.
    pub fn principals(&self) -> BTreeSet<String> {
        self.entries
            .iter()
            .map(|entry| entry.principal.to_string())
            .collect()
    }
}

/// The bytes that have not been read yet.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    /// The principal, the key version, and the key if its type is supported.
    fn entry(mut self) -> Option<(KerberosName, u32, Option<Key>)> {
        let count = u16::from_be_bytes(self.array()?);
        let realm = self.text()?;
        let components = (0..count).map(|_| self.text()).collect::<Option<_>>()?;
        let [.., short_version] = self.array::<9>()?;
        let encryption_type = i16::from_be_bytes(self.array()?);
        let key = Key::new(encryption_type.into(), self.string()?).ok();
        let version = self.array().map(u32::from_be_bytes).filter(|it| *it != 0);
        let principal = KerberosName { components, realm };
        Some((principal, version.unwrap_or(short_version.into()), key))
    }

    fn text(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.string()?).into_owned())
    }

    fn string(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.array()?);
        self.bytes(length.into())
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.bytes(N)?.try_into().ok()
    }

    fn bytes(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }
}
