//! TLS, SASL and principals, for the broker and for clients.
//!
//! This crate opens no files or connections. The caller passes bytes, the time and randomness as arguments. The
//! modules, in reading order:
//!
//! - [`protocol`] defines the security protocols of listeners.
//! - [`secret`] holds values that must not be printed.
//! - [`principal`], [`distinguished_name`] and [`name_mapping`] represent the identity of a client, and derive it
//!   from a certificate.
//! - [`tls`] handles keys, certificates and handshakes.
//! - [`sasl_settings`], [`jaas`], [`sasl`], [`oauth`] and [`kerberos`] configure and implement the SASL mechanisms.
//! - [`http_basic`] implements HTTP Basic authentication.
//! - [`cluster_key`] derives keys from the secret that all brokers share.
//! - [`session_token`] defines the tokens for console sessions.
//! - [`destinations`] limits where records are pushed, and [`webhooks`] signs those requests.
//! - [`aws_signature`] signs requests to AWS, and the tokens of Amazon MSK.

pub mod aws_signature;
pub mod cluster_key;
pub mod destinations;
pub mod distinguished_name;
pub mod http_basic;
pub mod jaas;
pub mod kerberos;
pub mod name_mapping;
pub mod oauth;
pub mod principal;
pub mod protocol;
pub mod sasl;
pub mod sasl_settings;
pub mod secret;
pub mod session_token;
pub mod tls;
pub mod webhooks;
