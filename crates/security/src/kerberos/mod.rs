//! The broker's end of SASL/GSSAPI (RFC 4752) with Kerberos 5 (RFC 4120 and RFC 4121). No I/O.
//!
//! A client brings a ticket that the KDC has encrypted with the broker's key, so the broker never contacts the KDC.
//! Everything here reads bytes before it knows who sent them, so no input may cause a panic.
//!
//! - [`name`]: the names of principals;
//! - [`keytab`]: the file with the broker's keys;
//! - [`key`], [`aes_sha2`]: encryption and checksums;
//! - [`messages`]: the ASN.1 types;
//! - [`ticket`]: whether a client's ticket and authenticator are valid;
//! - [`replay_cache`]: whether the authenticator has been used before;
//! - [`server`], [`wrap_token`]: the rest of the exchange;
//! - [`error`]: why a client is rejected.

mod aes_sha2;
mod error;
mod key;
mod keytab;
mod messages;
mod name;
mod replay_cache;
mod server;
#[cfg(test)]
mod tests;
mod ticket;
mod wrap_token;

pub use error::{KerberosError, KerberosRejection};
pub use keytab::{KEYTAB_BYTES_MAX, Keytab, KeytabError, ServicePrincipal};
pub use name::KerberosName;
pub use replay_cache::ReplayCache;
pub use server::{GssapiServer, GssapiStep, RANDOM_BYTES};
pub use ticket::VerifiedTicket;
