//! The security settings by name. Kafka's clients and librdkafka have different names for the same thing; both are
//! known here, and may be mixed unless they say something different.
//!
//! Invariant: no value is printed, since many are passwords.

use std::collections::BTreeMap;

use ottla_security::oauth::parameters::{PARAMETERS_RULE, are_further_parameters};
use ottla_security::protocol::SecurityProtocol;
use ottla_security::sasl::{Mechanism, ScramMechanism};
use ottla_security::secret::Secret;

use super::error::SecurityError;
use super::msk::{HANDLERS, PACKAGE};
use crate::config::{InvalidSetting, boolean};

pub(super) const PROTOCOL: &str = "security.protocol";
pub(super) const PARAMETERS: &str = "sasl.oauthbearer.token.endpoint.parameters";
pub(super) const HOST_CHECK: &str = "ssl.endpoint.identification.algorithm";
pub(super) const CERTIFICATE_CHECK: &str = "enable.ssl.certificate.verification";

/// Settings whose values can be shown in errors, without spaces around them.
const TEXTS: [&str; 22] = [
    PROTOCOL,
    "ssl.truststore.type",
    "ssl.truststore.location",
    "ssl.keystore.type",
    "ssl.keystore.location",
    "ssl.enabled.protocols",
    "ssl.cipher.suites",
    HOST_CHECK,
    "sasl.mechanism",
    "sasl.oauthbearer.token.endpoint.url",
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.scope",
    PARAMETERS,
    HANDLERS[0],
    HANDLERS[1],
    // librdkafka's
    "sasl.mechanisms",
    "sasl.username",
    "sasl.oauthbearer.client.id",
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.key.location",
    CERTIFICATE_CHECK,
];

/// Settings whose values are never shown: passwords, and the contents of files.
const SECRETS: [&str; 13] = [
    "ssl.truststore.password",
    "ssl.truststore.certificates",
    "ssl.keystore.password",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.key.password",
    "sasl.jaas.config",
    "sasl.oauthbearer.client.credentials.client.secret",
    // librdkafka's
    "sasl.password",
    "sasl.oauthbearer.client.secret",
    "ssl.key.pem",
    "ssl.certificate.pem",
    "ssl.ca.pem",
];

/// The security settings of a client; without any, connections are neither encrypted nor authenticated.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct SecuritySettings {
    values: BTreeMap<&'static str, Secret>,
    /// If it is set, the AWS identity of this process signs in only at the hosts that fit one of these patterns.
    pub aws_hosts: Option<Vec<String>>,
}

impl SecuritySettings {
    /// Whether the value of a setting must not be printed. Settings that this client does not know may be secret, too.
    pub fn is_secret(name: &str) -> bool {
        SECRETS.contains(&name)
            || ["password", "secret"]
                .iter()
                .any(|word| name.contains(word))
    }

    /// Sets a value by name; `Ok(false)` if it is not a security setting. Whether the settings fit together is checked
    /// when a client connects.
    pub fn set(&mut self, name: &str, value: &str) -> Result<bool, InvalidSetting> {
        let is_it = |known: &&str| *known == name;
        let (name, value) = match (
            TEXTS.into_iter().find(is_it),
            SECRETS.into_iter().find(is_it),
        ) {
            // This client cannot run other Java classes.
            (Some(name), _) if HANDLERS.contains(&name) && !value.trim().starts_with(PACKAGE) => {
                return Ok(false);
            }
            (Some(name), _) => (name, value.trim()),
            // A variable that was filled from a file often ends with a line break, which a broker ignores too.
            (None, Some(name @ "sasl.password")) => (name, value.trim_end_matches(['\r', '\n'])),
            (None, Some(name)) => (name, value),
            (None, None) => return Ok(false),
        };
        match name {
            PROTOCOL if SecurityProtocol::from_name(value).is_none() => {
                let known = SecurityProtocol::ALL.map(SecurityProtocol::name).join(", ");
                return Err(InvalidSetting::new(
                    name,
                    value,
                    format!("must be one of {known}"),
                ));
            }
            HOST_CHECK if !["", "none", "https"].contains(&&*value.to_ascii_lowercase()) => {
                let reason = "must be https, or empty to accept a certificate for any host";
                return Err(InvalidSetting::new(name, value, reason));
            }
            PARAMETERS if !are_further_parameters(value) => {
                return Err(InvalidSetting::new(
                    name,
                    "…",
                    format!("must be {PARAMETERS_RULE}"),
                ));
            }
            CERTIFICATE_CHECK => drop(boolean(name, value)?),
            _ => {}
        }
        self.values.insert(name, Secret::new(value));
        Ok(true)
    }

    /// How to connect: `security.protocol`.
    pub fn protocol(&self) -> SecurityProtocol {
        let name = self.text(PROTOCOL);
        let protocol = name.and_then(|name| SecurityProtocol::from_name(&name));
        protocol.unwrap_or_default()
    }

    /// The client's own mechanism, if it is one with salted passwords: `sasl.mechanism`.
    pub fn scram_mechanism(&self) -> Option<ScramMechanism> {
        let name = self.text("sasl.mechanism");
        let name = name.or_else(|| self.text("sasl.mechanisms"))?;
        match Mechanism::from_name(&name.to_ascii_uppercase())? {
            Mechanism::Scram(mechanism) => Some(mechanism),
            Mechanism::Plain | Mechanism::OauthBearer | Mechanism::Gssapi => None,
        }
    }

    /// The settings that have no effect with `security.protocol`.
    pub(super) fn unused(&self) -> Vec<&'static str> {
        let protocol = self.protocol();
        let is_unused = |name: &&str| {
            let is_tls = name.starts_with("ssl.") || *name == CERTIFICATE_CHECK;
            is_tls && !protocol.uses_tls() || name.starts_with("sasl.") && !protocol.uses_sasl()
        };
        self.values.keys().copied().filter(is_unused).collect()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&'static str, Secret)> {
        self.values
            .iter()
            .map(|(name, value)| (*name, value.clone()))
    }

    /// The value as it was given, which may be empty.
    pub(super) fn given(&self, name: &str) -> Option<&Secret> {
        self.values.get(name)
    }

    /// The value of a setting; `None` if it is empty.
    pub(super) fn secret(&self, name: &str) -> Option<Secret> {
        let value = self.values.get(name);
        value.filter(|value| !value.expose().is_empty()).cloned()
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.secret(name).map(|value| value.expose().to_owned())
    }

    /// The items of a list with commas.
    pub(super) fn items(&self, name: &str) -> Vec<String> {
        let text = self.text(name).unwrap_or_default();
        let items = text.split(',').map(str::trim);
        items
            .filter(|item| !item.is_empty())
            .map(str::to_owned)
            .collect()
    }

    /// The value of a setting that has two names.
    pub(super) fn either(
        &self,
        kafka: &'static str,
        librdkafka: &'static str,
    ) -> Result<Option<Secret>, SecurityError> {
        match (self.secret(kafka), self.secret(librdkafka)) {
            (Some(one), Some(other)) if one != other => {
                Err(SecurityError::Contradiction(kafka, librdkafka))
            }
            (one, other) => Ok(one.or(other)),
        }
    }
}
