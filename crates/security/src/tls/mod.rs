//! TLS with Kafka's settings.
//!
//! - [`settings`]: the settings `ssl.…` in typed form;
//! - [`options`]: how they are read, for listeners and clients alike;
//! - [`files`]: what the files that they name contain;
//! - [`identity`]: a key with its certificates;
//! - [`key_store`]: keys and certificates from it, by format: [`pem`], [`pkcs12`], [`jks`];
//! - [`provider`]: the cryptography, and Java's names for it;
//! - [`trust_store`]: which certificates are accepted;
//! - [`normalized`], [`signatures`], [`der_parts`]: certificates that Java accepts and webpki alone would not;
//! - [`handshake_signatures`]: whether the other end has the key that it shows;
//! - [`server`]: a listener's configuration;
//! - [`replacement`]: what a new certificate of a listener may change;
//! - [`client`]: a client's;
//! - [`handshake`], [`client_handshake`]: the handshake of each end, and why it failed;
//! - [`stream`]: a connection that may be encrypted;
//! - [`peer`]: connections between brokers.

mod any_server;
mod client;
mod client_handshake;
mod der_parts;
mod encrypted_key;
mod error;
mod files;
mod handshake;
mod handshake_signatures;
mod identity;
mod jks;
mod key_store;
mod normalized;
pub mod options;
pub mod peer;
mod pem;
mod pkcs12;
mod provider;
mod replacement;
mod server;
mod settings;
mod signatures;
mod stream;
#[cfg(test)]
mod tests;
mod trust_store;
mod trusted_client;

pub use client::{client_config, web_client_config};
pub use client_handshake::{TlsConnectError, TlsRejection, connect};
pub use error::TlsError;
pub use files::{FILE_BYTES_MAX, TlsFiles};
pub use handshake::{HandshakeError, accept};
pub use identity::KeyStoreError;
pub use replacement::{ReplacementError, check_replacement};
pub use rustls::{ClientConfig, ServerConfig};
pub use server::{ServerTls, server_tls};
pub use settings::{CIPHER_SUITES, ClientAuth, KeyMaterial, ServerCheck, TlsSettings, TlsVersion};
pub use stream::MaybeTlsStream;
