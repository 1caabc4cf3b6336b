//! The result of a request handler, and what the connection does with it.
//!
//! Whatever has to be done in the order of the requests is done when a handler returns. Waiting, for a commit or for
//! records, is left to the future in [`HandlerReply::Later`]. It is polled only when its request is the oldest one in flight
//! on the connection, so it must not drive the work that it waits for.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::response::{Response, ResponseFrame};

#[expect(
    clippy::large_enum_variant,
    reason = "a response is moved a few times; a box would cost an allocation for each"
)]
pub enum HandlerReply {
    /// The result is available.
    Now(ResponseAction),
    /// The future returns the result. It is dropped unfinished if the connection is closed first.
    Later(Pin<Box<dyn Future<Output = ResponseAction> + Send>>),
    /// The same for a future that has work left to do in the order of the requests: later ones wait until it is complete.
    Alone(Pin<Box<dyn Future<Output = ResponseAction> + Send>>),
}

/// How the connection completes a request.
#[derive(Debug)]
pub enum ResponseAction {
    Send(Response),
    /// Send this response, which is already encoded.
    SendEncoded(ResponseFrame),
    /// Send a response that another thread has built.
    SendBuilt {
        body: Bytes,
        /// Whether the body begins with a throttle time, which the connection replaces.
        has_throttle_time: bool,
        /// A small response with the same kind of error, which stands for it in quotas and metrics.
        summary: Response,
        /// How long that thread has worked for this request.
        work_time: Duration,
    },
    /// Send nothing: a produce request with acks=0 succeeded.
    SendNothing,
    /// Send nothing and close the connection: this tells a producer that its request with acks=0 failed.
    CloseConnection,
}

impl HandlerReply {
    /// A response that is available.
    pub fn now(response: impl Into<Response>) -> HandlerReply {
        HandlerReply::Now(ResponseAction::Send(response.into()))
    }

    /// A response that a future returns.
    pub fn later<R: Into<Response>>(
        future: impl Future<Output = R> + Send + 'static,
    ) -> HandlerReply {
        HandlerReply::Later(Box::pin(async move {
            ResponseAction::Send(future.await.into())
        }))
    }

    /// The result, once it is available. Must not be polled again after that.
    pub(super) fn poll(&mut self, context: &mut Context<'_>) -> Poll<ResponseAction> {
        match self {
            HandlerReply::Now(response) => {
                Poll::Ready(std::mem::replace(response, ResponseAction::SendNothing))
            }
            HandlerReply::Later(future) | HandlerReply::Alone(future) => {
                future.as_mut().poll(context)
            }
        }
    }
}
