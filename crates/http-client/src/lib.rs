//! Sends HTTP/1.1 requests to servers that are named in the settings, such as authorization servers.
//!
//! Each request has a timeout and a size limit. The client does not retry. Only requests to an
//! authorization server use a proxy or follow redirects.
//!
//! - [`request`] defines the kinds of requests and their limits.
//! - [`transport`] sends a request on a connection of its own with reqwest, which is not compiled for the simulator.
//! - [`webhook`] posts records to the endpoint of a push subscription, and keeps its connections open.
//! - [`error`] describes why a request failed.

mod error;
mod request;
#[cfg(not(ottla_sim))]
mod transport;
#[cfg(not(ottla_sim))]
mod webhook;

pub use error::HttpError;
pub use request::{
    AuthorizationRequest, HeaderValue, Method, StatusCode, Url, WebhookResponse,
    ask_authorization_server, fetch, is_encrypted, is_loopback, parse_url, post_json, transfer,
    transfer_json,
};
#[cfg(not(ottla_sim))]
pub use webhook::Webhook;
