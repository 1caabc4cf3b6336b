//! Why connections are closed, and what is logged about it.

use std::io;

use ottla_protocol::frame::FrameError;
use ottla_protocol::request::DecodeRequestError;
use ottla_protocol::response::EncodeError;

use super::LOGGER;
use super::request_handler::ClientPeer;

/// Why a connection was closed.
#[derive(Debug)]
pub(super) enum CloseReason {
    /// The client closed it, and no response was outstanding.
    PeerClosed,
    Io(io::Error),
    /// No requests for longer than `connections.max.idle.ms`.
    Idle,
    /// The client paused in the middle of a frame.
    Stalled,
    /// The client did not read its responses, while the memory for responses was used up.
    NotReading,
    /// The bytes are not a valid frame.
    Frame(FrameError),
    /// A frame is not a supported request.
    Request(DecodeRequestError),
    /// A response that cannot be encoded in its version.
    UnencodableResponse(EncodeError),
    /// A produce request with acks=0 failed: closing the connection tells the producer.
    ProduceFailed,
    Shutdown,
    /// The client did not authenticate itself again in time, or its user was deleted.
    SessionEnded,
    /// A topic that the client has used has more partitions: closing the connection makes the client request metadata.
    TopicGrew,
    /// This broker has no controller: closing the connection makes the client ask another one.
    SentElsewhere,
}

impl CloseReason {
    /// Whether the client violated the protocol.
    pub(super) fn is_malformed(&self) -> bool {
        matches!(self, CloseReason::Frame(_) | CloseReason::Request(_))
    }

    /// Logs the reason.
    pub(super) fn log(&self, peer: &ClientPeer) {
        let (peer, listener) = (peer.address, &peer.listener);
        match self {
            CloseReason::PeerClosed => {
                tracing::debug!(target: LOGGER, %peer, %listener, "The client closed its connection")
            }
            CloseReason::Io(error) => {
                tracing::debug!(target: LOGGER, %peer, %listener, %error, "Connection lost")
            }
            CloseReason::Idle => {
                tracing::debug!(target: LOGGER, %peer, %listener, "Closed an idle connection")
            }
            CloseReason::NotReading => {
                tracing::warn!(%peer, %listener, "Closed a connection whose client does not read its responses, because the memory for responses is used up");
            }
            CloseReason::Stalled => {
                tracing::warn!(target: LOGGER, %peer, %listener, "Closed a connection: its client stopped sending in the middle of a request");
            }
            CloseReason::Frame(error) => {
                let cause = invalid_frame_cause(error);
                tracing::warn!(target: LOGGER, %peer, %listener, %error, "Closed a connection: {cause}");
            }
            CloseReason::Request(error) => {
                let client_id = client_id_of(error);
                tracing::warn!(target: LOGGER, %peer, %listener, ?client_id, %error, "Closed a connection: unsupported or malformed request");
            }
            CloseReason::UnencodableResponse(error) => {
                tracing::error!(target: LOGGER, %peer, %listener, %error,
                    "Closed a connection: the response could not be encoded; this is a bug, so please \
                     report it with the broker's log");
            }
            CloseReason::ProduceFailed => {
                tracing::info!(target: LOGGER, %peer, %listener, "Closed a connection: a produce request with acks=0 failed");
            }
            CloseReason::SessionEnded => {
                tracing::info!(target: LOGGER, %peer, %listener, "Closed a connection: the SASL session expired (connections.max.reauth.ms), or the \
                     user was deleted")
            }
            CloseReason::TopicGrew => {
                tracing::debug!(target: LOGGER, %peer, %listener, "Closed a connection, so that its client learns of the new partitions of a topic")
            }
            CloseReason::SentElsewhere => {
                tracing::debug!(target: LOGGER, %peer, %listener, "Closed a connection, so that its client asks another broker: this one is cut off, or is a standby")
            }
            CloseReason::Shutdown => {
                tracing::debug!(target: LOGGER, %peer, %listener, "Closed a connection: the broker is shutting down")
            }
        }
    }
}

/// The client ID helps the operator to find the program. It is empty if the header cannot be read.
fn client_id_of(error: &DecodeRequestError) -> String {
    const CHARACTERS_MAX: usize = 200;
    match error {
        DecodeRequestError::Header(_) => String::new(),
        DecodeRequestError::UnsupportedVersion { header }
        | DecodeRequestError::Malformed { header, .. } => {
            let id = header.client_id.as_deref().unwrap_or_default();
            id.chars().take(CHARACTERS_MAX).collect()
        }
    }
}

/// Recognizes TLS and HTTP by the client's first bytes, which were read as the frame's size.
fn invalid_frame_cause(error: &FrameError) -> &'static str {
    let size = match error {
        FrameError::NegativeSize { .. } => None,
        FrameError::TooLarge { size_bytes, .. } => u32::try_from(*size_bytes).ok(),
    };
    match &size.unwrap_or(0).to_be_bytes() {
        [22, 3, ..] => {
            "the client uses TLS, but this listener is PLAINTEXT: set the client's security.protocol to PLAINTEXT"
        }
        b"GET " | b"HEAD" | b"POST" | b"PUT " | b"DELE" | b"OPTI" | b"PRI " => {
            "the client uses HTTP, but this listener serves the Kafka protocol"
        }
        _ => "invalid request size",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_with_an_unsupported_request_is_named() {
        let header = ottla_protocol::header::RequestHeader {
            api: ottla_protocol::api::ApiSpec::find(3).unwrap(),
            version: 99,
            correlation_id: 1,
            client_id: Some(format!("burrow{}", "x".repeat(500))),
        };
        let id = client_id_of(&DecodeRequestError::UnsupportedVersion { header });
        assert!(id.starts_with("burrow"));
        assert_eq!(id.len(), 200);
    }

    #[test]
    fn clients_with_another_protocol_are_recognized() {
        let cause = |first: &[u8; 4]| {
            invalid_frame_cause(&FrameError::TooLarge {
                size_bytes: u32::from_be_bytes(*first) as usize,
                limit_bytes: 100,
            })
        };
        assert!(cause(&[22, 3, 1, 2]).contains("TLS"));
        assert!(cause(b"GET ").contains("HTTP"));
        assert_eq!(cause(&[1, 2, 3, 4]), "invalid request size");
    }
}
