//! Opening a stream to a broker: a socket, with TLS if that is set, or whatever a [`Dialer`] opens.

use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use ottla_platform::net::{self, Socket};
use ottla_security::tls::{self, MaybeTlsStream, TlsConnectError};
use tokio::io::{AsyncRead, AsyncWrite};

use crate::Address;
use crate::error::ConnectionError;
use crate::security::ConnectionSecurity;

/// Opens streams on which the broker knows already who the client is.
pub trait Dialer: Send + Sync {
    fn dial(&self, address: &Address) -> BoxFuture<'_, io::Result<Box<dyn DialedStream>>>;
}

pub trait DialedStream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> DialedStream for S {}

pub(super) async fn dial(
    address: &Address,
    security: &ConnectionSecurity,
) -> Result<MaybeTlsStream<Socket>, ConnectionError> {
    let socket = net::connect(&address.host, address.port).await;
    let socket = socket.map_err(|error| ConnectionError::Connect(Arc::new(error)))?;
    let Some(config) = &security.tls else {
        return Ok(MaybeTlsStream::Plain(socket));
    };
    let connected = tls::connect(socket, Arc::clone(config), &address.host).await;
    connected.map_err(|error| match error {
        TlsConnectError::Rejected(rejection) => ConnectionError::Tls(rejection),
        // A broker without TLS on this port does that, but so does one that is killed.
        TlsConnectError::Disconnected(_) => ConnectionError::ClosedEarly,
    })
}
