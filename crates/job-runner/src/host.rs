//! How jobs reach worker processes, web servers and object stores. The simulator has its own of each.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ottla_http_client::{HttpError, WebhookResponse};
use ottla_job_rules::push::request::RequestHeaders;
use ottla_platform::child::ChildPipes;
use ottla_security::destinations::Destination;
use ottla_security::tls::ClientConfig;

/// Posts a request with these headers and this body.
pub type PushEndpoint = Arc<
    dyn Fn(RequestHeaders, Bytes) -> BoxFuture<'static, Result<WebhookResponse, HttpError>>
        + Send
        + Sync,
>;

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
    ) -> Result<PushEndpoint, HttpError>;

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
    ) -> Result<PushEndpoint, HttpError> {
        let webhook = Arc::new(ottla_http_client::Webhook::new(destination, timeout, tls)?);
        Ok(Arc::new(move |headers, body| {
            let webhook = Arc::clone(&webhook);
            Box::pin(async move { webhook.post(headers, body).await })
        }))
    }
}
