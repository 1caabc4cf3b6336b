//! Sends HTTP/1.1 requests to servers that are named in the settings, such as authorization servers.
//!
//! Each request has a timeout and a size limit. The client does not retry. Only requests to an
//! authorization server use a proxy or follow redirects.
//!
//! - [`request`] defines the kinds of requests and their limits.
//! - [`transport`] sends a request on a connection of its own with reqwest, which is not compiled for the simulator.
//! - [`webhook`] posts records to the endpoint of a push subscription, and keeps its connections open.
//! - [`oauth`] gets access tokens for push subscriptions, catalogs and Kafka clients, and [`token_cache`] says when.
//! - [`aws`] finds the credentials for AWS, of which [`aws_environment`] has the usual sources.
//! - [`error`] describes why a request failed.

mod aws;
mod aws_environment;
mod error;
mod oauth;
mod request;
mod token_cache;
#[cfg(not(ottla_sim))]
mod transport;
#[cfg(not(ottla_sim))]
mod webhook;

pub use aws::{AwsError, AwsIdentity, AwsRole, AwsSource};
pub use aws_environment::region_for;
pub use error::HttpError;
pub use oauth::{
    AccessTokens, Endpoint, OAuthClient, TokenError, client_authorization, request_token,
    web_endpoint,
};
pub use request::{
    HeaderValue, Method, StatusCode, Url, WebhookResponse, ask_authorization_server, fetch,
    is_encrypted, is_loopback, parse_url, post_json, transfer, transfer_json,
};
#[cfg(not(ottla_sim))]
pub use webhook::Webhook;
