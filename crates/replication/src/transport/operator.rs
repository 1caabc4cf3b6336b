//! Requests of commands that must work while the cluster serves no clients. Like a broker, such a command authenticates
//! with the keys of the inter-broker listener.
//!
//! Request and response are one frame each of [`ottla_protocol::frame`]: `OTTLAOP1`, followed by a body that the broker
//! defines.

use std::fmt;
use std::io;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::io::AsyncWrite;

use super::connect_error::PeerConnectError;
use super::endpoint::Endpoint;
use super::frame_reader::PeerFrameReader;
use super::handshake::{send, sized};
use super::limits::{HANDSHAKE_TIMEOUT, OPERATOR_RESPONSE_BYTES_MAX};
use super::security::{PeerConnector, PeerSecurity};

const MAGIC: [u8; 8] = *b"OTTLAOP1";

/// Handles the requests of commands.
pub trait OperatorHandler: fmt::Debug + Send + Sync {
    fn handle(&self, request: &[u8]) -> BoxFuture<'static, Vec<u8>>;
}

/// Sends a request to the broker at an address, and waits for its response without a time limit.
///
/// # Errors
/// The broker cannot be reached or does not respond; as a text.
pub async fn send_operator_request(
    security: &PeerSecurity,
    (host, port): (&str, u16),
    request: &[u8],
) -> Result<Bytes, String> {
    let exchange = async |connector: PeerConnector| {
        let mut stream = connector.connect(host, port).await?;
        send(&mut stream, &sized(&[&MAGIC, request].concat())).await?;
        let mut read = PeerFrameReader::new(stream, OPERATOR_RESPONSE_BYTES_MAX);
        let frame = read.next().await?.filter(|it| is_operator_request(it));
        let body = frame.map(|frame| frame.slice(MAGIC.len()..));
        body.ok_or(PeerConnectError::UnknownProtocol)
    };
    let response = security.connect_with(HANDSHAKE_TIMEOUT, exchange).await;
    response
        .map(|(body, _tls_failure)| body)
        .map_err(|error| error.to_string())
}

/// Whether a connection's first frame is the request of a command.
pub(super) fn is_operator_request(frame: &[u8]) -> bool {
    frame.starts_with(&MAGIC)
}

/// Sends nothing if the broker is not ready for such requests.
pub(super) async fn respond(
    endpoint: &Endpoint,
    frame: &[u8],
    write: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    let handling = {
        let handler = endpoint.operator_handler.read();
        handler.as_ref().map(|it| it.handle(&frame[MAGIC.len()..]))
    };
    match handling {
        Some(response) => send(write, &sized(&[&MAGIC[..], &response.await].concat())).await,
        None => Ok(()),
    }
}
