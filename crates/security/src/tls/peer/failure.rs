//! Why brokers have no TLS connection, in words that tell what to change.

use std::fmt;
use std::io;
use std::sync::Arc;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

use crate::principal::Principal;

/// Why a key is not that of a broker.
#[derive(Debug, thiserror::Error)]
pub(super) enum NoBroker {
    #[error("the other broker has a different ottla.peer.secret")]
    OtherSecret,
    #[error(
        "the other broker's certificate is for {0}, which is neither the principal of this broker's \
         certificate nor in super.users. If that broker belongs to this cluster, add its principal to \
         super.users"
    )]
    Principal(Principal),
    #[error(
        "the other broker's certificate does not identify a principal, so it could belong to a client: set \
         ottla.peer.secret on all brokers"
    )]
    Nameless,
}

/// One broker rejected the other, or only one of them uses TLS.
#[derive(Clone, Debug, thiserror::Error)]
pub struct PeerTlsFailure(Arc<Error>);

impl PeerTlsFailure {
    /// What an error of a connection between brokers says about TLS. An end that is rejected only learns it when it reads.
    pub fn find(error: &io::Error) -> Option<PeerTlsFailure> {
        let error: &Error = error.get_ref()?.downcast_ref()?;
        Some(PeerTlsFailure(Arc::new(error.clone())))
    }
}

impl fmt::Display for PeerTlsFailure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        use CertificateError as Certificate;
        let text = match &*self.0 {
            Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
                "the other broker does not use TLS: use the same ottla.peer.security and ottla.peer.secret \
                 on all brokers"
            }
            Error::InvalidCertificate(Certificate::Other(why)) => return why.fmt(formatter),
            Error::InvalidCertificate(
                Certificate::Expired | Certificate::ExpiredContext { .. },
            ) => "the other broker's certificate has expired",
            Error::InvalidCertificate(Certificate::Revoked) => {
                "the other broker's certificate is revoked"
            }
            Error::InvalidCertificate(Certificate::UnknownIssuer) => {
                "the other broker's certificate is not signed by a CA in this broker's trust store"
            }
            Error::InvalidCertificate(other) => {
                return write!(
                    formatter,
                    "the other broker's certificate was rejected: {other}"
                );
            }
            Error::NoCertificatesPresented => {
                "the remote host presented no certificate or key, so it cannot be authenticated as a broker"
            }
            Error::AlertReceived(AlertDescription::HandshakeFailure)
            | Error::PeerIncompatible(_) => {
                "only one of the two brokers uses ottla.peer.secret: set it on all brokers"
            }
            Error::AlertReceived(_) => {
                "the other broker rejected this broker's certificate or key: see the other broker's log \
                 for the reason"
            }
            other => return write!(formatter, "TLS failed: {other}"),
        };
        formatter.write_str(text)
    }
}
