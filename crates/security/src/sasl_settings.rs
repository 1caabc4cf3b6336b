//! Kafka's settings `sasl.…` of one listener.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use crate::kerberos::ServicePrincipal;
use crate::oauth::TokenRules;
use crate::sasl::Mechanism;
use crate::secret::Secret;
use crate::tls::KeyMaterial;

/// How clients of a listener can authenticate themselves with SASL.
#[derive(Clone, Debug, PartialEq)]
pub struct SaslSettings {
    /// `sasl.enabled.mechanisms`; at least one, and none twice.
    pub mechanisms: Vec<EnabledMechanism>,
    /// The passwords by user name that PLAIN accepts on this listener; `None` if its `sasl.jaas.config` has no users.
    pub plain_users: Option<BTreeMap<String, Secret>>,
    /// If OAUTHBEARER is enabled.
    pub oauth: Option<OauthSettings>,
    /// If GSSAPI is enabled.
    pub kerberos: Option<KerberosSettings>,
    /// `sasl.server.max.receive.size`: the maximum size of a request before a client is authenticated.
    pub receive_bytes_max: usize,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EnabledMechanism {
    pub mechanism: Mechanism,
    /// `connections.max.reauth.ms`: after it a client has to authenticate itself again. `None` means that only the
    /// lifetime of its credential limits the session.
    pub session_max: Option<Duration>,
}

/// Kafka's settings `sasl.oauthbearer.…` of one listener.
#[derive(Clone, Debug, PartialEq)]
pub struct OauthSettings {
    /// `None` with `ottla.sasl.oauthbearer.allow.unsigned`.
    pub keys: Option<KeySetSettings>,
    pub rules: TokenRules,
}

/// Where the signing keys of an authorization server are, and when they are fetched.
#[derive(Clone, Debug, PartialEq)]
pub struct KeySetSettings {
    /// `sasl.oauthbearer.jwks.endpoint.url`, which may contain a password.
    pub url: Secret,
    /// `ottla.sasl.oauthbearer.jwks.endpoint.token.location`: a file with a bearer token for that URL.
    pub token_file: Option<PathBuf>,
    /// The authorities of that server's certificate; `None` for those that the operating system trusts.
    pub trust_store: Option<KeyMaterial>,
    /// `sasl.oauthbearer.jwks.endpoint.refresh.ms`.
    pub refresh_interval: Duration,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.ms`: after a failure; doubled up to `retry_backoff_max`.
    pub retry_backoff: Duration,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms`.
    pub retry_backoff_max: Duration,
}

/// The settings of GSSAPI on one listener.
#[derive(Clone, Debug, PartialEq)]
pub struct KerberosSettings {
    /// The JAAS option `keyTab`.
    pub keytab: PathBuf,
    /// The JAAS option `principal`.
    pub principal: ServicePrincipal,
    /// `sasl.kerberos.principal.to.local.rules`, not parsed.
    pub mapping_rules: Vec<String>,
    /// `ottla.sasl.kerberos.default.realm`; `None` for the realm of the broker's principal.
    pub default_realm: Option<String>,
    /// `ottla.sasl.kerberos.clock.skew.seconds`. It is the same on all listeners, because they share a replay cache.
    pub clock_skew: Duration,
}
