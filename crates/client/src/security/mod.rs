//! How a client connects to a secured listener. In reading order:
//!
//! - [`settings`]: the settings by Kafka's and librdkafka's names;
//! - `tls_settings`: what they say about TLS;
//! - `login`: what they say about SASL;
//! - `access_tokens`: where access tokens come from;
//! - `msk`: the tokens of Amazon MSK;
//! - [`connection_security`]: the result, with the files read, which connections share;
//! - [`error`]: what is wrong with the settings.

mod access_tokens;
mod connection_security;
mod error;
mod http_security;
mod login;
mod msk;
mod settings;
mod tls_settings;

#[cfg(test)]
mod tests;

pub use access_tokens::AccessTokenError;
pub use connection_security::ConnectionSecurity;
pub use error::SecurityError;
pub use http_security::HttpSecurity;
pub(crate) use login::{PasswordLogin, SaslLogin};
pub use settings::SecuritySettings;
