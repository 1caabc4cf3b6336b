//! How jobs reach worker processes, web servers and object stores. The simulator has its own of each.

use std::io;
use std::time::Duration;

use ottla_http_client::{Endpoint, HttpError};
use ottla_platform::child::ChildPipes;
use ottla_security::destinations::Destination;
use ottla_security::tls::ClientConfig;

pub trait JobHost: Send + Sync {
    /// `name` appears in the list of processes.
    ///
    /// # Errors
    /// The process cannot be created.
    fn start_worker(&self, name: &str) -> io::Result<ChildPipes>;

    /// # Errors
    /// The TLS configuration cannot be used.
    fn endpoint(
        &self,
        destination: Destination,
        timeout: Duration,
        tls: Option<&ClientConfig>,
    ) -> Result<Endpoint, HttpError>;

    /// The store for the tables of captures.
    ///
    /// # Errors
    /// The URL is invalid, or names a directory that does not exist.
    fn open_store(&self, url: &str) -> io::Result<ottla_tiering::Store> {
        ottla_tiering::Store::open(url)
    }
}

/// It starts the running program as `ottla function-worker`.
#[cfg(not(ottla_sim))]
pub struct SystemHost;

#[cfg(not(ottla_sim))]
impl JobHost for SystemHost {
    fn start_worker(&self, name: &str) -> io::Result<ChildPipes> {
        ottla_platform::child::start_own_program(&["function-worker", "--", name])
    }

    fn endpoint(
        &self,
        destination: Destination,
        timeout: Duration,
        tls: Option<&ClientConfig>,
    ) -> Result<Endpoint, HttpError> {
        let webhook =
            std::sync::Arc::new(ottla_http_client::Webhook::new(destination, timeout, tls)?);
        Ok(std::sync::Arc::new(move |headers, body| {
            let webhook = std::sync::Arc::clone(&webhook);
            Box::pin(async move { webhook.post(headers, body).await })
        }))
    }
}
