//! Authentication with SASL on a new connection, in the order that Kafka demands: ApiVersions at most once, SaslHandshake,
//! then the tokens. After version 0 of SaslHandshake they come as bare frames, otherwise in SaslAuthenticate.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ottla_platform::net::write_all;
use ottla_protocol::ErrorCode;
use ottla_protocol::api::ApiKey;
use ottla_protocol::frame::{FrameDecoder, FrameError, SIZE_BYTES};
use ottla_protocol::messages::{SaslAuthenticateResponse, StrBytes};
use ottla_protocol::request::{DecodeRequestError, Request, RequestHeader, decode_request};
use ottla_protocol::response::{
    EncodeError, Response, encode_response, unsupported_version_response,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep;

use super::greeting_context::{ClientStream, GreetingContext};
use super::handler_reply::{HandlerReply, ResponseAction};
use super::memory::{MemoryPermit, RequestMemory};
use super::request_handler::{ClientPeer, RequestHandler};
use super::sasl::{
    Authenticated, ListenerSasl, Rejected, SHOWN_CHARACTERS_MAX, SaslExchange, TokenResponse,
};
use crate::connection_slots::ConnectionSlot;
use crate::limits::UNAUTHENTICATED_REQUEST_BYTES_FREE;

/// Why a client is not authenticated with SASL.
#[derive(Debug, thiserror::Error)]
pub(super) enum SaslError {
    #[error(transparent)]
    Disconnected(#[from] io::Error),
    #[error(transparent)]
    Rejected(#[from] Rejected),
    #[error(
        "the client requested the SASL mechanism {0:?}, which is not in sasl.enabled.mechanisms"
    )]
    Mechanism(String),
    #[error(
        "the client sent a request (API key {0}) before authenticating: set the client's security.protocol \
         to match the listener"
    )]
    UnexpectedRequest(i16),
    /// The credentials are valid, but the tenant of the user is suspended or has too many connections.
    #[error("{reason}")]
    NotAdmitted { user: String, reason: String },
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Request(#[from] DecodeRequestError),
    #[error(transparent)]
    Response(#[from] EncodeError),
}

/// Authenticates a new client.
pub(super) async fn authenticate(
    stream: &mut ClientStream,
    sasl: &ListenerSasl,
    slot: &ConnectionSlot,
    peer: &ClientPeer,
    context: GreetingContext<'_>,
    failed_authentication_delay: Duration,
) -> Result<Authenticated, SaslError> {
    let mut greeting = SaslGreeting {
        frames: GreetingFrames {
            stream,
            decoder: FrameDecoder::new(sasl.settings.receive_bytes_max),
            memory: context.memory,
        },
        peer: Arc::new(peer.clone()),
        service: context.service,
        exchange: SaslExchange::new(sasl.clone()),
        expected: Expected::VersionsOrHandshake,
    };
    loop {
        slot.note_progress();
        match greeting.next().await {
            Ok(Some(authenticated)) => return Ok(authenticated),
            Ok(None) => {}
            Err(SaslError::Rejected(rejected)) if !rejected.is_temporary() => {
                // A guess costs time.
                sleep(failed_authentication_delay).await;
                greeting.reject(&rejected.client_text).await?;
                return Err(rejected.into());
            }
            Err(error) => return Err(error),
        }
    }
}

struct SaslGreeting<'a> {
    frames: GreetingFrames<'a>,
    peer: Arc<ClientPeer>,
    service: &'a dyn RequestHandler,
    exchange: SaslExchange,
    expected: Expected,
}

/// What the client has to send next.
enum Expected {
    VersionsOrHandshake,
    Handshake,
    /// In SaslAuthenticate; with the last request's header, for the response to a rejected one.
    Token(Option<RequestHeader>),
    BareToken,
}

impl SaslGreeting<'_> {
    /// Handles the next frame. The client is authenticated at the end.
    async fn next(&mut self) -> Result<Option<Authenticated>, SaslError> {
        let (frame, _memory) = self.frames.next().await?;
        if let Expected::BareToken = self.expected {
            let answer = self.exchange.token(&frame).await?;
            let size = u32::try_from(answer.token.len()).expect("tokens are short");
            let parts = [
                Bytes::copy_from_slice(&size.to_be_bytes()),
                answer.token.into(),
            ];
            self.frames.send(&parts).await?;
            return Ok(answer.authenticated);
        }
        let api = frame
            .first_chunk()
            .map_or(-1, |key| i16::from_be_bytes(*key));
        if !self.expects(api) {
            return Err(SaslError::UnexpectedRequest(api));
        }
        let (header, request) = match decode_request(frame) {
            Ok(decoded) => decoded,
            Err(DecodeRequestError::UnsupportedVersion { header }) => {
                // A newer client asks again with an older version.
                let response = unsupported_version_response(&header)
                    .ok_or(DecodeRequestError::UnsupportedVersion { header })?;
                self.frames.send(&[response.to_bytes()]).await?;
                return Ok(None);
            }
            Err(error) => return Err(error.into()),
        };
        match request {
            Request::SaslHandshake(request) => {
                let response = self.exchange.handshake(&request);
                let is_rejected = response.error_code != ErrorCode::None.code();
                self.respond(&header, response).await?;
                if is_rejected {
                    let mechanism = request
                        .mechanism
                        .chars()
                        .take(SHOWN_CHARACTERS_MAX)
                        .collect();
                    return Err(SaslError::Mechanism(mechanism));
                }
                self.expected = match header.version {
                    0 => Expected::BareToken,
                    _ => Expected::Token(None),
                };
                Ok(None)
            }
            Request::SaslAuthenticate(request) => {
                self.expected = Expected::Token(Some(header.clone()));
                let TokenResponse {
                    token,
                    authenticated,
                } = self.exchange.token(&request.auth_bytes).await?;
                if let Some(authenticated) = &authenticated {
                    self.admit(authenticated).await?;
                }
                let lifetime_ms = authenticated.as_ref().map_or(0, Authenticated::lifetime_ms);
                let response = SaslAuthenticateResponse::default()
                    .with_auth_bytes(token.into())
                    .with_session_lifetime_ms(lifetime_ms);
                self.respond(&header, response).await?;
                Ok(authenticated)
            }
            // Only ApiVersions is left.
            request => {
                let reply = self.service.handle(&self.peer, &header, request);
                let HandlerReply::Now(ResponseAction::Send(response)) = reply else {
                    // The broker serves no clients on this listener. A client would otherwise wait for the response.
                    return Err(io::Error::from(io::ErrorKind::ConnectionAborted).into());
                };
                self.respond(&header, response).await?;
                self.expected = Expected::Handshake;
                Ok(None)
            }
        }
    }

    async fn admit(&mut self, authenticated: &Authenticated) -> Result<(), SaslError> {
        let peer = ClientPeer {
            principal: authenticated.principal.clone(),
            ..ClientPeer::clone(&self.peer)
        };
        peer.groups.set(authenticated.groups.clone());
        let Some(reason) = self.service.sign_in_rejection(&peer) else {
            return Ok(());
        };
        self.reject(&format!("Authentication failed: {reason}"))
            .await?;
        Err(SaslError::NotAdmitted {
            user: peer.principal.name,
            reason,
        })
    }

    fn expects(&self, api: i16) -> bool {
        let is = |key: ApiKey| key.code() == api;
        match self.expected {
            Expected::VersionsOrHandshake => is(ApiKey::ApiVersions) || is(ApiKey::SaslHandshake),
            Expected::Handshake => is(ApiKey::SaslHandshake),
            Expected::Token(_) => is(ApiKey::SaslAuthenticate),
            Expected::BareToken => false,
        }
    }

    /// Tells the client why, if the protocol has a way to.
    async fn reject(&mut self, reason: &str) -> Result<(), SaslError> {
        let Expected::Token(Some(header)) = &self.expected else {
            return Ok(());
        };
        let header = header.clone();
        let message = StrBytes::from_string(reason.to_owned());
        let response = SaslAuthenticateResponse::default()
            .with_error_code(ErrorCode::SaslAuthenticationFailed.code())
            .with_error_message(Some(message));
        self.respond(&header, response).await
    }

    async fn respond(
        &mut self,
        header: &RequestHeader,
        response: impl Into<Response>,
    ) -> Result<(), SaslError> {
        let frame = encode_response(header, response.into())?;
        Ok(self.frames.send(&[frame.to_bytes()]).await?)
    }
}

/// Reads no byte beyond a frame: the rest belongs to the connection's first requests.
struct GreetingFrames<'a> {
    stream: &'a mut ClientStream,
    decoder: FrameDecoder,
    memory: &'a RequestMemory,
}

impl GreetingFrames<'_> {
    async fn next(&mut self) -> Result<(Bytes, MemoryPermit), SaslError> {
        let mut size = [0; SIZE_BYTES];
        self.stream.read_exact(&mut size).await?;
        let size_bytes = self.decoder.frame_size(&size)?.unwrap_or(0);
        let large = size_bytes.saturating_sub(UNAUTHENTICATED_REQUEST_BYTES_FREE);
        let mut reservation = self.memory.reserve(large);
        let permit = poll_fn(|context| reservation.poll(context)).await;
        let mut frame = BytesMut::zeroed(size_bytes);
        self.stream.read_exact(&mut frame).await?;
        Ok((frame.freeze(), permit))
    }

    async fn send(&mut self, parts: &[Bytes]) -> io::Result<()> {
        write_all(self.stream, parts).await?;
        self.stream.flush().await
    }
}
