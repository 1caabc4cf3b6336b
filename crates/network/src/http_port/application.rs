//! The interface between the HTTP port and what it serves besides metrics and probes.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use hyper::http::Extensions;
use hyper::{Request, Response};
use ottla_security::principal::Principal;
use parking_lot::Mutex;

pub type HttpBody = UnsyncBoxBody<Bytes, Box<dyn std::error::Error + Send + Sync>>;

/// Answers all paths but the port's own. It is there while the broker serves clients.
pub trait HttpApplication: Send + Sync + 'static {
    /// The future is dropped if the client goes away.
    fn respond(
        &self,
        request: Request<Incoming>,
        connection: &HttpConnection,
    ) -> BoxFuture<'static, Response<HttpBody>>;
}

/// What is known of a client before its first request.
#[derive(Clone, Debug)]
pub struct HttpConnection {
    pub address: SocketAddr,
    /// The address of this machine that it has connected to.
    pub server_ip: IpAddr,
    pub is_encrypted: bool,
    /// Whom its certificate names.
    pub certified: Option<Principal>,
    /// What the application keeps from one of its requests to the next.
    pub kept: Arc<Mutex<Extensions>>,
}

impl HttpConnection {
    pub fn is_local(&self) -> bool {
        self.address.ip().to_canonical().is_loopback()
    }
}
