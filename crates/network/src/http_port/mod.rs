//! The HTTP port: HTTP/1.1, with or without TLS.
//!
//! - [`server`]: serves the connections;
//! - [`pages`]: the port's own paths, which are there from the start: `/metrics` (see [`metrics_access`]), and `/livez` and
//!   `/readyz` (see [`health`]);
//! - [`application`]: what answers all other paths;
//! - [`guard`]: keeps the pages of other sites out;
//! - [`access`]: what a client has to prove;
//! - [`sign_in`]: who a client is; [`passwords`] checks passwords, with [`failed_sign_ins`] and [`remembered_sign_ins`];
//! - [`sessions`]: a password once, then a token.

mod access;
mod application;
mod failed_sign_ins;
mod guard;
mod health;
mod metrics_access;
mod pages;
mod passwords;
mod remembered_sign_ins;
mod server;
mod sessions;
mod sign_in;
#[cfg(test)]
mod testing;

pub use access::HttpAccess;
pub use application::{HttpApplication, HttpBody, HttpConnection};
pub use guard::SiteGuard;
pub use health::Health;
pub use metrics_access::{MetricsAccess, MetricsUsers};
pub use pages::{ApplicationSlot, Pages};
pub use passwords::HttpPasswords;
pub use server::{HttpTls, serve};
pub use sessions::OPEN_ID_METHOD;
pub use sign_in::{HttpCaller, HttpSignIn, SignInRejection, http_peer};

/// The logger of this module, by which users set its level.
const LOGGER: &str = "ottla_broker::http";
