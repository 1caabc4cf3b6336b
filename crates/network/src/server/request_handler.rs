//! The interface between the network layer and the request handlers.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::request::{Request, RequestHeader};
use ottla_protocol::response::Response;
use ottla_security::principal::Principal;
use tokio::time::Instant;

use super::client_groups::ClientGroups;
use super::handler_reply::HandlerReply;

/// Handles decoded requests. Implemented by the broker's `Dispatch`, and by a mock in the tests of the network layer.
pub trait RequestHandler: Send + Sync + 'static {
    /// Handles a request; called in the order in which the requests arrived on their connection. Must not block:
    /// waiting belongs in the future of the reply.
    fn handle(
        &self,
        peer: &Arc<ClientPeer>,
        header: &RequestHeader,
        request: Request,
    ) -> HandlerReply;

    /// Whether a request that arrived at this time has to wait before it is handled. The connection reads nothing
    /// meanwhile, and asks again after a moment.
    fn must_wait(&self, _: &Request, _arrived: Instant) -> bool {
        false
    }

    /// Called with each request before it is handled. Returns for how long the client is throttled: nothing more is read from
    /// its connection meanwhile, and the next response says so.
    fn on_request(&self, _: &ClientPeer, _: &RequestHeader, _request_bytes: usize) -> Duration {
        Duration::ZERO
    }

    /// Called with each response that is about to be sent. Returns for how long the client is throttled.
    fn on_response(&self, request: HandledRequest<'_>, response: &mut Response) -> Duration;

    /// Called when a request is complete, with or without a response.
    fn on_completed(&self, _: &CompletedRequest<'_>) {}

    /// Whether [`HandledRequest::work_time`] is needed.
    fn needs_work_time(&self) -> bool {
        false
    }

    /// How many connections a second an address may open.
    fn connection_rate(&self, _: IpAddr) -> Option<f64> {
        None
    }

    /// Why a client is not let in although its credentials are valid. The client is told.
    fn sign_in_rejection(&self, _: &ClientPeer) -> Option<String> {
        None
    }

    /// Called when a client has authenticated itself, or could not.
    fn on_sign_in(&self, _: &ClientPeer, _: &SignIn<'_>) {}

    /// Called when a connection has ended, with all its requests.
    fn on_close(&self, _: &ClientPeer) {}

    /// Called when connections are refused for lack of file descriptors: closes those that are not needed.
    fn on_file_shortage(&self) {}
}

/// A client has signed in, or could not.
#[derive(Clone, Copy, Debug)]
pub struct SignIn<'a> {
    /// Empty if it is not known.
    pub user: &'a str,
    /// The SASL mechanism, or TLS for a certificate.
    pub method: &'a str,
    pub rejection: Option<&'a str>,
}

/// A request that has been processed.
#[derive(Clone, Copy)]
pub struct HandledRequest<'a> {
    pub peer: &'a ClientPeer,
    pub header: &'a RequestHeader,
    /// For how long the connection's task has worked since its last response, without the time for which it waited.
    pub work_time: Duration,
}

/// A request whose response, if it has one, is ready to be sent.
#[derive(Clone, Copy)]
pub struct CompletedRequest<'a> {
    pub peer: &'a ClientPeer,
    pub header: &'a RequestHeader,
    /// Since its last byte arrived.
    pub time: Duration,
    /// For how long the client was willing to wait for records, or for the other members of its group.
    pub requested_wait: Duration,
    pub request_bytes: usize,
    pub response_bytes: usize,
}

/// See [`CompletedRequest::requested_wait`].
pub(super) fn requested_wait(request: &Request) -> Duration {
    let millis = |ms: i32| Duration::from_millis(u64::try_from(ms).unwrap_or(0));
    match request {
        Request::Fetch(fetch) => millis(fetch.max_wait_ms),
        Request::ShareFetch(fetch) => millis(fetch.max_wait_ms),
        Request::JoinGroup(_) | Request::SyncGroup(_) => Duration::MAX,
        _ => Duration::ZERO,
    }
}

/// The client of a connection, and the listener that accepted it.
#[derive(Clone, Debug)]
pub struct ClientPeer {
    pub address: SocketAddr,
    /// The name of the listener that accepted the connection. Responses contain the brokers' advertised addresses of
    /// this listener.
    pub listener: Arc<str>,
    /// The connection's number; numbers increase in the order in which connections are accepted.
    pub connection_id: u64,
    /// Who the client is.
    pub principal: Principal,
    pub groups: ClientGroups,
    /// Whether it may ask for delegation tokens: it has proven who it is, and not with such a token.
    pub may_delegate: bool,
    /// Whether it is a job inside a broker, which may use the group IDs and transactional IDs of jobs.
    pub is_job: bool,
    pub software: super::ClientSoftware,
    pub tenant: super::MembershipSlot,
    pub used_topics: super::UsedTopics,
    pub failures: super::RecentFailures,
}

/// Whether a request can be pipelined: handled while others of its connection are still in flight. That applies to
/// produce requests behind other produce requests only. Every other request sees the effects of those before it, as if
/// the requests of a connection were executed one by one.
pub(super) fn can_pipeline(request: &Request) -> bool {
    matches!(request, Request::Produce(_))
}
