//! What is wrong with the security settings, and what to set instead. No text has a password.

use std::sync::Arc;

use ottla_security::jaas::{JaasError, PLAIN_MODULE, SCRAM_MODULE};
use ottla_security::tls::TlsError;
use ottla_security::tls::options::TlsOptionError;

/// Why a client cannot connect with its security settings.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SecurityError {
    #[error("{name}: {reason}")]
    TlsOption {
        name: &'static str,
        reason: TlsOptionError,
    },
    /// A setting of Kafka and one of librdkafka, or of two kinds.
    #[error("{0} conflicts with {1}: remove one of them")]
    Contradiction(&'static str, &'static str),
    #[error("no SASL mechanism is configured: set sasl.mechanism, for example SCRAM-SHA-512")]
    NoMechanism,
    #[error(
        "sasl.mechanism: {0} is not supported: use SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or AWS_MSK_IAM"
    )]
    Mechanism(String),
    #[error(
        "sasl.mechanism: GSSAPI is not supported by the ottla command: use Kafka's tools with Kerberos, or use \
         SCRAM-SHA-512, SCRAM-SHA-256, PLAIN or OAUTHBEARER"
    )]
    Kerberos,
    #[error("{0} is missing: set sasl.username and sasl.password, or sasl.jaas.config")]
    NoCredentials(&'static str),
    #[error("sasl.oauthbearer.token.endpoint.url must begin with https:, http: or file:")]
    TokenUrl,
    #[error("sasl.jaas.config: {0}")]
    Jaas(#[from] JaasError),
    #[error(
        "sasl.jaas.config: the login module must be {PLAIN_MODULE} for PLAIN, or {SCRAM_MODULE} for SCRAM"
    )]
    LoginModule,
    #[error("sasl.jaas.config: delegation tokens (tokenauth) require a SCRAM mechanism")]
    TokenWithoutScram,
    #[error("sasl.jaas.config: {0}")]
    AwsOption(&'static str),
    #[error(
        "sasl.jaas.config: {0:?} is not a supported option for IAM: check its spelling, or remove it"
    )]
    UnknownAwsOption(String),
    /// A key store or a trust store cannot be used.
    #[error(transparent)]
    Tls(#[from] Arc<TlsError>),
}

impl From<(&'static str, TlsOptionError)> for SecurityError {
    fn from((name, reason): (&'static str, TlsOptionError)) -> Self {
        SecurityError::TlsOption { name, reason }
    }
}
