//! The handshake with a broker, and why it failed, in words that tell what to change in the client's settings.

use std::fmt;
use std::io;
use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{AlertDescription, CertificateError, ClientConfig, Error, InvalidMessage};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsConnector, TlsStream};

use super::stream::MaybeTlsStream;

/// Why a client has no TLS connection.
#[derive(Debug, thiserror::Error)]
pub enum TlsConnectError {
    /// It was closed or lost. Brokers without TLS on this port close it, too.
    #[error(transparent)]
    Disconnected(io::Error),
    #[error(transparent)]
    Rejected(TlsRejection),
}

/// One end rejected the other: another attempt with the same settings ends in the same way.
#[derive(Clone, Debug, thiserror::Error)]
pub struct TlsRejection(Arc<Error>);

impl TlsRejection {
    fn new(error: Error) -> TlsRejection {
        TlsRejection(Arc::new(error))
    }

    /// What an error of a connection says about TLS. With TLS 1.3, brokers reject a client's certificate only when the
    /// client takes the handshake for done.
    pub fn find(error: &io::Error) -> Option<TlsRejection> {
        let error = error.get_ref()?.downcast_ref()?;
        Some(TlsRejection::new(Error::clone(error)))
    }
}

/// Does the handshake with a broker that is reached as `host`.
///
/// # Errors
/// The broker's certificate is not accepted, client and broker do not fit, or the connection was lost.
pub async fn connect<S: AsyncRead + AsyncWrite + Unpin>(
    socket: S,
    config: Arc<ClientConfig>,
    host: &str,
) -> Result<MaybeTlsStream<S>, TlsConnectError> {
    let name = ServerName::try_from(host.to_owned()).map_err(|error| {
        TlsConnectError::Rejected(TlsRejection::new(Error::General(format!(
            "{host}: {error}"
        ))))
    })?;
    let stream = TlsConnector::from(config).connect(name, socket).await;
    match stream {
        Ok(stream) => Ok(MaybeTlsStream::Tls(Box::new(TlsStream::Client(stream)))),
        Err(error) => Err(match TlsRejection::find(&error) {
            Some(rejection) => TlsConnectError::Rejected(rejection),
            None => TlsConnectError::Disconnected(error),
        }),
    }
}

impl TlsRejection {
    /// The same in the words of TLS, for connections to servers other than brokers.
    pub fn plain_text(&self) -> String {
        self.0.to_string()
    }
}

impl fmt::Display for TlsRejection {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        use AlertDescription as Alert;
        let text = match &*self.0 {
            Error::InvalidCertificate(why) => return rejected_certificate(why, formatter),
            Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
                "the broker does not use TLS on this port: set security.protocol to match the listener"
            }
            Error::AlertReceived(Alert::CertificateRequired) => {
                "the broker requires a client certificate: set ssl.keystore.location"
            }
            Error::AlertReceived(
                Alert::UnknownCA
                | Alert::BadCertificate
                | Alert::CertificateUnknown
                | Alert::CertificateExpired
                | Alert::CertificateRevoked,
            ) => {
                "the client certificate is missing or was rejected by the broker: check \
                 ssl.keystore.location, and see the broker's log for the reason"
            }
            Error::AlertReceived(Alert::HandshakeFailure | Alert::ProtocolVersion)
            | Error::PeerIncompatible(_) => {
                "client and broker have no TLS version or cipher in common: check ssl.enabled.protocols and ssl.cipher.suites"
            }
            other => return write!(formatter, "TLS failed: {other}"),
        };
        formatter.write_str(text)
    }
}

fn rejected_certificate(why: &CertificateError, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
    use CertificateError as Certificate;
    let text = match why {
        Certificate::NotValidForNameContext {
            expected,
            presented,
        } => {
            let names: Vec<&str> = presented.iter().map(|name| plain_name(name)).collect();
            return write!(
                formatter,
                "the broker's certificate is not valid for {} (it is valid for {}): connect to a host name \
                 in the certificate, or set ssl.endpoint.identification.algorithm to an empty value to \
                 disable host name verification",
                expected.to_str(),
                if names.is_empty() {
                    "no host".to_owned()
                } else {
                    names.join(", ")
                }
            );
        }
        Certificate::Expired | Certificate::ExpiredContext { .. } => {
            "the broker's certificate has expired"
        }
        Certificate::NotValidYet | Certificate::NotValidYetContext { .. } => {
            "the broker's certificate is not valid yet: check this machine's clock"
        }
        Certificate::Revoked => "the broker's certificate is revoked",
        Certificate::Other(why) => {
            return write!(formatter, "the broker's certificate was rejected: {why}");
        }
        Certificate::UnknownIssuer => {
            "the broker's certificate is not signed by a trusted CA: set ssl.truststore.location to a file \
             that contains the CA certificate"
        }
        other => {
            return write!(formatter, "the broker's certificate was rejected: {other}");
        }
    };
    formatter.write_str(text)
}

/// The name in `DnsName("localhost")` or `IpAddress(127.0.0.1)`.
fn plain_name(described: &str) -> &str {
    let inner = described
        .split_once('(')
        .map_or(described, |(_, name)| name);
    inner.trim_end_matches(')').trim_matches('"')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_for_another_host_is_reported_with_its_names() {
        let rejection = TlsRejection::new(Error::InvalidCertificate(
            CertificateError::NotValidForNameContext {
                expected: ServerName::try_from("a.example").unwrap(),
                presented: vec![
                    "DnsName(\"localhost\")".into(),
                    "IpAddress(127.0.0.1)".into(),
                ],
            },
        ));
        let text = rejection.to_string();
        assert!(
            text.contains("not valid for a.example (it is valid for localhost, 127.0.0.1):"),
            "{text}"
        );
    }
}
