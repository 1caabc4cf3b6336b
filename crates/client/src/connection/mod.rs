//! One connection to one broker. In reading order:
//!
//! - `handle`: the handle: negotiated versions, typed requests, timeouts;
//! - `versions`: the API versions that both sides support;
//! - `frame_channel`: frames over one stream, and the two tasks that move them;
//! - `in_flight`: the requests without a response;
//! - `dial`: opening the socket, with TLS;
//! - `authentication`: SASL.

mod authentication;
mod dial;
mod frame_channel;
mod handle;
mod in_flight;
mod versions;

#[cfg(test)]
mod secured_tests;
#[cfg(test)]
mod tests;

pub use dial::{DialedStream, Dialer};
pub(crate) use handle::ExpectedBroker;
pub use handle::{BrokerConnection, ConnectionOptions, PendingResponse};
pub use versions::NodeApiVersions;
