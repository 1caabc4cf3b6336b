//! Why an authentication failed, for the log and for the other end.

use super::mechanism::Mechanism;
use crate::kerberos::KerberosError;
use crate::oauth::TokenError;

/// Why the server rejects a client. All are answered with SASL_AUTHENTICATION_FAILED.
///
/// The texts of PLAIN are Kafka's and go to the client.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum ServerError {
    #[error("Invalid SASL/PLAIN response: expected 3 tokens, got {0}")]
    PlainTokens(usize),
    #[error("Authentication failed: username not specified")]
    NoUsername,
    #[error("Authentication failed: password not specified")]
    NoPassword,
    #[error("Authentication failed: Invalid username or password")]
    InvalidPassword,
    #[error(
        "Authentication failed: Client requested an authorization id that is different from username"
    )]
    OtherAuthorizationId,
    #[error("the SASL message is too large ({0} bytes)")]
    MessageTooLong(usize),
    #[error("the client's first SCRAM message is malformed")]
    MalformedFirstMessage,
    #[error("the client's final SCRAM message is malformed")]
    MalformedFinalMessage,
    #[error("the nonce in the client's final SCRAM message does not match the server's nonce")]
    InvalidNonce,
    #[error("the password is wrong, or the user does not exist")]
    InvalidProof,
    #[error("the client's OAUTHBEARER message is malformed")]
    MalformedBearerMessage,
    #[error("the access token was rejected: {0}")]
    Token(TokenError),
    #[error(
        "Authentication failed: Client requested an authorization id ({requested}) that is different from the token's \
         principal name ({subject})"
    )]
    OtherTokenUser { requested: String, subject: String },
    #[error(transparent)]
    Kerberos(KerberosError),
    #[error("the client sent an unexpected SASL message")]
    UnexpectedMessage,
}

impl ServerError {
    /// Whether the client sent nonsense, rather than the wrong user or password.
    pub const fn is_malformed(&self) -> bool {
        match self {
            ServerError::PlainTokens(_)
            | ServerError::MessageTooLong(_)
            | ServerError::MalformedFirstMessage
            | ServerError::MalformedFinalMessage
            | ServerError::InvalidNonce
            | ServerError::MalformedBearerMessage
            | ServerError::Kerberos(KerberosError::Malformed | KerberosError::TooLong(_))
            | ServerError::UnexpectedMessage => true,
            ServerError::NoUsername
            | ServerError::NoPassword
            | ServerError::InvalidPassword
            | ServerError::OtherAuthorizationId
            | ServerError::InvalidProof
            | ServerError::Token(_)
            | ServerError::Kerberos(_)
            | ServerError::OtherTokenUser { .. } => false,
        }
    }

    /// The error message of Kafka's SaslAuthenticate response.
    pub fn client_text(&self, mechanism: Mechanism, reauthentication: bool) -> String {
        match self {
            ServerError::PlainTokens(_)
            | ServerError::NoUsername
            | ServerError::NoPassword
            | ServerError::InvalidPassword
            | ServerError::OtherAuthorizationId
            | ServerError::OtherTokenUser { .. } => self.to_string(),
            ServerError::Token(_) => INVALID_TOKEN.to_owned(),
            ServerError::MessageTooLong(_)
            | ServerError::MalformedFirstMessage
            | ServerError::MalformedFinalMessage
            | ServerError::InvalidNonce
            | ServerError::InvalidProof
            | ServerError::MalformedBearerMessage
            | ServerError::Kerberos(_)
            | ServerError::UnexpectedMessage => {
                let during = if reauthentication {
                    "re-authentication"
                } else {
                    "authentication"
                };
                format!(
                    "Authentication failed during {during} due to invalid credentials with SASL mechanism {mechanism}"
                )
            }
        }
    }
}

/// The answer to a token that is not accepted (RFC 7628, section 3.2.2).
pub const INVALID_TOKEN: &str = "{\"status\":\"invalid_token\"}";

/// Why a client does not trust what the server answers.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum SaslClientError {
    #[error("the server's SASL message is malformed")]
    MalformedMessage,
    #[error("the server's SCRAM nonce does not begin with the client's nonce")]
    InvalidNonce,
    #[error("the server requested {0} SCRAM iterations, but only 4096 to 16384 are allowed")]
    Iterations(u32),
    #[error("the server rejected the authentication: {0}")]
    Rejected(String),
    #[error("the server's SCRAM signature is invalid, so its identity cannot be verified")]
    InvalidSignature,
    #[error("the server sent an unexpected SASL message")]
    UnexpectedMessage,
}
