//! The name of a Kerberos principal, such as `ann@EXAMPLE.COM` or `kafka/broker-1@EXAMPLE.COM`.

use std::fmt;

/// A principal's name with its realm.
#[derive(Clone, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct KerberosName {
    /// The parts between the slashes.
    pub components: Vec<String>,
    pub realm: String,
}

impl KerberosName {
    /// Splits a name at its slashes and its last `@`. The realm is empty if there is none.
    pub fn parse(text: &str) -> KerberosName {
        let (name, realm) = text.rsplit_once('@').unwrap_or((text, ""));
        KerberosName {
            components: name.split('/').map(str::to_owned).collect(),
            realm: realm.to_owned(),
        }
    }
}

impl fmt::Display for KerberosName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.components.join("/"))?;
        if !self.realm.is_empty() {
            write!(formatter, "@{}", self.realm)?;
        }
        Ok(())
    }
}

/// A name that a client has chosen, shortened for the log.
pub(super) fn shown(name: &KerberosName) -> String {
    const CHARACTERS_MAX: usize = 100;
    name.to_string().chars().take(CHARACTERS_MAX).collect()
}
