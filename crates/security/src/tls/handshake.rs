//! The handshake of a listener, and why it failed, in words that tell which side has to change what.

use std::io;
use std::sync::Arc;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsStream};

use super::stream::MaybeTlsStream;

/// Why a client has no TLS connection.
#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    /// It was closed or lost; port checks do that.
    #[error(transparent)]
    Disconnected(io::Error),
    #[error("{}", cause(.0))]
    Failed(Error),
}

/// Does the handshake with a client.
///
/// # Errors
/// Client and settings do not fit, or the connection was lost.
pub async fn accept<S: AsyncRead + AsyncWrite + Unpin>(
    socket: S,
    config: Arc<ServerConfig>,
) -> Result<MaybeTlsStream<S>, HandshakeError> {
    match TlsAcceptor::from(config).accept(socket).await {
        Ok(stream) => Ok(MaybeTlsStream::Tls(Box::new(TlsStream::Server(stream)))),
        Err(error) => {
            let tls = error.get_ref().and_then(|inner| inner.downcast_ref());
            Err(match tls {
                Some(tls) => HandshakeError::Failed(Error::clone(tls)),
                None => HandshakeError::Disconnected(error),
            })
        }
    }
}

fn cause(error: &Error) -> String {
    use AlertDescription as Alert;
    use CertificateError as Certificate;
    let text = match error {
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "the client does not use TLS: set its security.protocol to match the listener"
        }
        Error::AlertReceived(
            Alert::UnknownCA | Alert::CertificateUnknown | Alert::BadCertificate,
        ) => {
            "the client does not trust this broker's certificate, or the certificate does not match the \
             host name: check the client's trust store"
        }
        Error::AlertReceived(Alert::CertificateExpired) => {
            "the client reports that this broker's certificate has expired"
        }
        Error::NoCertificatesPresented => {
            "the client has no certificate, but ssl.client.auth=required"
        }
        Error::InvalidCertificate(Certificate::Expired | Certificate::ExpiredContext { .. }) => {
            "the client's certificate has expired"
        }
        Error::InvalidCertificate(
            Certificate::NotValidYet | Certificate::NotValidYetContext { .. },
        ) => "the client's certificate is not valid yet",
        Error::InvalidCertificate(Certificate::Revoked) => "the client's certificate is revoked",
        Error::InvalidCertificate(Certificate::UnknownIssuer) => {
            "the client's certificate is not signed by a CA in this broker's trust store"
        }
        Error::InvalidCertificate(Certificate::BadSignature) => {
            "the signature of the client's certificate or handshake is invalid"
        }
        Error::InvalidCertificate(Certificate::Other(why)) => {
            return format!("the client's certificate was rejected: {why}");
        }
        Error::PeerIncompatible(why) => {
            return format!("client and broker have no TLS version or cipher in common: {why:?}");
        }
        other => return other.to_string(),
    };
    text.to_owned()
}
