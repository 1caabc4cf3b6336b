//! The errors of a request, in the words that users see.

use std::time::Duration;

use hyper::StatusCode;

/// The largest body of a response that is read.
pub(crate) const BODY_BYTES_MAX: usize = 1 << 20;

/// Why there is no response. No text has anything of the request's body or credentials.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("the URL must begin with http:// or https:// and a host")]
    Url,
    #[error("the credential for the header {0} contains control characters")]
    Header(String),
    #[error("the server cannot be reached: {0}")]
    Connect(#[from] std::io::Error),
    #[error("the TLS handshake failed: {0}")]
    Tls(String),
    #[error("the server did not send a valid HTTP response: {0}")]
    Http(String),
    #[error("the server returned HTTP status {0}")]
    Status(StatusCode),
    #[error("the server's redirect was not followed: {0}")]
    Redirect(String),
    #[error("the response is incomplete or exceeds {BODY_BYTES_MAX} bytes")]
    Body,
    #[error("the server did not respond within {} s", .0.as_secs_f32())]
    TimedOut(Duration),
}
