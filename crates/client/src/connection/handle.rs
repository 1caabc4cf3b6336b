//! A connection to a broker: typed requests and responses.
//!
//! Requests may be pipelined: any number of callers may wait at once, and a broker handles the requests of one
//! connection in the order in which they were sent. A request that times out closes the connection, because later
//! requests would wait behind it.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::frame::FrameError;
use ottla_protocol::{ErrorCode, NodeId};
use ottla_security::tls::MaybeTlsStream;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::dial::dial;
use super::frame_channel::FrameChannel;
use super::in_flight::ResponseOutcome;
use super::versions::{self, Negotiated, NodeApiVersions};
use crate::Address;
use crate::error::ConnectionError;
use crate::security::{ConnectionSecurity, SaslLogin};
use crate::wire::messages::ApiVersionsRequest;
use crate::wire::{self, Request, api_name};

/// Settings of a connection.
#[derive(Clone, Debug)]
pub struct ConnectionOptions {
    /// Sent in the header of each request.
    pub client_id: String,
    pub connect_timeout: Duration,
    pub request_timeout: Duration,
    pub response_bytes_max: usize,
    /// The default is neither TLS nor SASL.
    pub security: ConnectionSecurity,
}

/// The broker that an address has to lead to. A broker that is another one rejects the connection before the client signs in.
pub(crate) struct ExpectedBroker {
    pub(crate) cluster_id: String,
    pub(crate) node: NodeId,
}

/// A handle to one connection; clones share it. It closes when the last handle and the last pending response are
/// dropped.
#[derive(Clone)]
pub struct BrokerConnection {
    channel: Arc<FrameChannel>,
    versions: Arc<NodeApiVersions>,
    options: Arc<ConnectionOptions>,
}

impl BrokerConnection {
    /// Opens a socket to `address` and negotiates API versions. With TLS or SASL, `connect_timeout` is for all of that and
    /// for the authentication.
    pub async fn connect(
        address: &Address,
        options: ConnectionOptions,
    ) -> Result<Self, ConnectionError> {
        BrokerConnection::connect_to(address, options, None).await
    }

    pub(crate) async fn connect_to(
        address: &Address,
        mut options: ConnectionOptions,
        expected: Option<ExpectedBroker>,
    ) -> Result<Self, ConnectionError> {
        if let Some(SaslLogin::Msk(login)) = options.security.login.as_deref() {
            options.security.login = Some(Arc::new(SaslLogin::Msk(login.at(address)?)));
        }
        let deadline = Deadline::new(options.connect_timeout);
        if let Some(dialer) = options.security.dialer.clone() {
            let opening = async {
                let stream = dialer.dial(address).await;
                let stream = stream.map_err(|error| ConnectionError::Connect(Arc::new(error)))?;
                let (read, write) = tokio::io::split(stream);
                BrokerConnection::greet((read, write), options, expected).await
            };
            return deadline.limit(opening).await;
        }
        let stream = deadline.limit(dial(address, &options.security)).await?;
        let is_plaintext = options.security.is_plaintext();
        let greeting = async {
            match stream {
                MaybeTlsStream::Plain(socket) => {
                    let (read, write) = socket.into_split();
                    BrokerConnection::greet((read, write), options, expected).await
                }
                encrypted => {
                    let (read, write) = tokio::io::split(encrypted);
                    BrokerConnection::greet((read, write), options, expected).await
                }
            }
        };
        if is_plaintext {
            greeting.await
        } else {
            deadline.limit(greeting).await
        }
    }

    /// Negotiates API versions over the two halves of an open stream, and authenticates if that is set.
    pub async fn from_stream<R, W>(
        read: R,
        write: W,
        options: ConnectionOptions,
    ) -> Result<Self, ConnectionError>
    where
        R: AsyncRead + Unpin + Send + 'static,
        W: AsyncWrite + Unpin + Send + 'static,
    {
        BrokerConnection::greet((read, write), options, None).await
    }

    async fn greet(
        (read, write): (
            impl AsyncRead + Unpin + Send + 'static,
            impl AsyncWrite + Unpin + Send + 'static,
        ),
        options: ConnectionOptions,
        expected: Option<ExpectedBroker>,
    ) -> Result<Self, ConnectionError> {
        let mut connection = BrokerConnection {
            channel: Arc::new(FrameChannel::start(read, write, options.response_bytes_max)),
            versions: Arc::default(),
            options: Arc::new(options),
        };
        let versions = connection
            .negotiate(expected)
            .await
            .map_err(recognize_protocol)?;
        connection.versions = Arc::new(versions);
        if let Some(login) = &connection.options.security.login {
            let lifetime = connection.authenticate(login).await?;
            if let Some(lifetime) = lifetime {
                connection.renew_session(login.clone(), lifetime);
            }
        }
        Ok(connection)
    }

    /// Starts a task that authenticates again in time, and does not keep the connection open.
    fn renew_session(&self, login: Arc<SaslLogin>, lifetime: Duration) {
        let channel = self.channel.downgrade();
        let (versions, options) = (self.versions.clone(), self.options.clone());
        let on_lane = move |lane| BrokerConnection {
            channel: Arc::new(lane),
            versions: versions.clone(),
            options: options.clone(),
        };
        tokio::spawn(
            async move { BrokerConnection::renew(channel, on_lane, &login, lifetime).await },
        );
    }

    async fn negotiate(
        &self,
        expected: Option<ExpectedBroker>,
    ) -> Result<NodeApiVersions, ConnectionError> {
        let request = ApiVersionsRequest {
            client_software_name: wire::str_bytes(env!("CARGO_PKG_NAME")),
            client_software_version: wire::str_bytes(env!("CARGO_PKG_VERSION")),
            cluster_id: expected.as_ref().map(|it| wire::str_bytes(&it.cluster_id)),
            node_id: expected.as_ref().map_or(-1, |it| it.node.0),
            ..ApiVersionsRequest::default()
        };
        let mut requested = versions::first_version();
        loop {
            let frame = self.send(&request, requested).await?.frame().await?;
            // ApiVersions responses always have the short header: the correlation id alone.
            let body = frame.get(4..).unwrap_or_default();
            let answered = versions::version_of_response(requested, body);
            let response = wire::decode_response::<ApiVersionsRequest>(frame, answered)?;
            if let Some(expected) = &expected
                && response.error_code == ErrorCode::RebootstrapRequired.code()
            {
                return Err(ConnectionError::OtherCluster(expected.cluster_id.clone()));
            }
            match versions::evaluate_response(requested, &response)? {
                Negotiated::Agreed(versions) => return Ok(versions),
                Negotiated::RetryWithVersion(version) => requested = version,
            }
        }
    }

    /// The API versions that the broker supports.
    pub fn versions(&self) -> &NodeApiVersions {
        &self.versions
    }

    /// Sends a request in the highest version that both sides support, and waits for the response.
    pub async fn call<R: Request>(&self, request: &R) -> Result<R::Response, ConnectionError> {
        let version = self.versions.latest_usable::<R>()?;
        self.call_with_version(request, version).await
    }

    /// As [`call`](Self::call); `build` gets the version, because some fields exist in some versions only.
    pub async fn call_with<R: Request>(
        &self,
        build: impl Fn(i16) -> R,
    ) -> Result<R::Response, ConnectionError> {
        let version = self.versions.latest_usable::<R>()?;
        self.call_with_version(&build(version), version).await
    }

    /// Sends a request in this version, negotiated or not, and waits for the response.
    pub async fn call_with_version<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<R::Response, ConnectionError> {
        self.send(request, version).await?.response().await
    }

    /// Queues a request, and waits while the queue is full. Requests of one caller keep their order.
    pub async fn send<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<PendingResponse<R>, ConnectionError> {
        let correlation_id = self.channel.next_correlation_id();
        let frame =
            wire::encode_request(request, version, correlation_id, &self.options.client_id)?;
        let response = self.channel.send(frame, correlation_id).await?;
        Ok(self.pending(response, version))
    }

    /// Queues a request at once or fails with [`ConnectionError::Busy`].
    pub fn try_send<R: Request>(
        &self,
        request: &R,
        version: i16,
    ) -> Result<PendingResponse<R>, ConnectionError> {
        self.try_send_frame(version, |correlation_id, client_id| {
            wire::encode_request(request, version, correlation_id, client_id)
        })
    }

    /// Queues a request that the caller encodes with the given correlation id and client id: the whole frame with
    /// its size, in parts.
    pub(crate) fn try_send_frame<R: Request>(
        &self,
        version: i16,
        encode: impl FnOnce(i32, &str) -> Result<Vec<Bytes>, ConnectionError>,
    ) -> Result<PendingResponse<R>, ConnectionError> {
        let correlation_id = self.channel.next_correlation_id();
        let frame = encode(correlation_id, &self.options.client_id)?;
        let response = self.channel.try_send(frame, correlation_id)?;
        Ok(self.pending(response, version))
    }

    /// As [`try_send_frame`](Self::try_send_frame), for a request without a response (acks=0): it completes once it
    /// has been written.
    pub(crate) fn try_send_unanswered_frame<R: Request>(
        &self,
        version: i16,
        encode: impl FnOnce(i32, &str) -> Result<Vec<Bytes>, ConnectionError>,
    ) -> Result<PendingResponse<R>, ConnectionError> {
        let frame = encode(self.channel.next_correlation_id(), &self.options.client_id)?;
        let response = self.channel.try_send_unanswered(frame)?;
        Ok(self.pending(response, version))
    }

    fn pending<R: Request>(
        &self,
        response: oneshot::Receiver<ResponseOutcome>,
        version: i16,
    ) -> PendingResponse<R> {
        PendingResponse {
            answer: response,
            channel: self.channel.clone(),
            version,
            begun: Instant::now(),
            timeout: self.options.request_timeout,
            request: PhantomData,
        }
    }

    /// Whether the connection has failed or been closed.
    pub fn is_closed(&self) -> bool {
        self.channel.failure().is_some()
    }

    /// Closes the connection now; requests without a response fail.
    pub fn close(&self) {
        self.fail(ConnectionError::Closed);
    }

    pub(super) fn fail(&self, reason: ConnectionError) {
        self.channel.fail(reason);
    }
}

/// Until when a connection has to be open.
struct Deadline {
    at: Instant,
    after: Duration,
}

impl Deadline {
    fn new(after: Duration) -> Deadline {
        let at = Instant::now() + after;
        Deadline { at, after }
    }

    async fn limit<T>(
        &self,
        connecting: impl Future<Output = Result<T, ConnectionError>>,
    ) -> Result<T, ConnectionError> {
        let connected = timeout_at(self.at, connecting).await;
        connected.unwrap_or(Err(ConnectionError::ConnectTimedOut(self.after)))
    }
}

/// A listener with TLS answers a client without it with an alert: the bytes 21, 3 and 1 to 4, which look like the size of
/// a frame. So do the first letters of an HTTP response.
fn recognize_protocol(error: ConnectionError) -> ConnectionError {
    match error {
        ConnectionError::Frame(FrameError::TooLarge { size_bytes, .. })
            if size_bytes >> 16 == 0x1503 =>
        {
            ConnectionError::TlsExpected
        }
        ConnectionError::Frame(FrameError::TooLarge { size_bytes, .. })
            if size_bytes == u32::from_be_bytes(*b"HTTP") as usize =>
        {
            ConnectionError::HttpPort
        }
        error => error,
    }
}

/// A queued request that has no response yet. Dropping it does not cancel the request.
pub struct PendingResponse<R> {
    answer: oneshot::Receiver<ResponseOutcome>,
    channel: Arc<FrameChannel>,
    version: i16,
    begun: Instant,
    timeout: Duration,
    request: PhantomData<fn() -> R>,
}

impl<R: Request> PendingResponse<R> {
    /// Allows `more` time for the response: the wait time in the request itself.
    pub fn extend_timeout(mut self, more: Duration) -> Self {
        self.timeout = self.timeout.saturating_add(more);
        self
    }

    /// Waits for the response and decodes it.
    pub async fn response(self) -> Result<R::Response, ConnectionError> {
        let version = self.version;
        wire::decode_response::<R>(self.frame().await?, version)
    }

    /// Waits for the response, undecoded.
    pub(crate) async fn frame(self) -> Result<Bytes, ConnectionError> {
        match tokio::time::timeout_at(self.begun + self.timeout, self.answer).await {
            Ok(Ok(response)) => response,
            // The writer task has ended and dropped this request.
            Ok(Err(_)) => Err(self.channel.why_closed()),
            Err(_) => {
                let reason = ConnectionError::TimedOut {
                    api: api_name(R::KEY),
                    after: self.timeout,
                };
                self.channel.fail(reason.clone());
                Err(reason)
            }
        }
    }
}
