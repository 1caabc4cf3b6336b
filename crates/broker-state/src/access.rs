//! What keeps a handler from answering without a question: a [`Reply`] needs an [`Access`], and only the questions of
//! [`RequestContext`] make one.

use std::future::Future;
use std::sync::Arc;

use ottla_network::server::{ClientPeer, HandlerReply, ResponseAction};
use ottla_protocol::response::Response;

use crate::authorizer::{AclResource, Operation};
use crate::context::{BrokerContext, RequestContext};

/// Proof that a handler has asked what the client may do, or has said why it need not ask.
#[derive(Clone, Copy, Debug)]
#[must_use = "a reply needs it"]
pub struct Access(());

/// A handler's reply.
pub struct Reply(HandlerReply);

/// Why a reply needs no right.
#[derive(Clone, Copy, Debug)]
pub enum Open {
    /// Everybody who is authenticated may know it.
    ToEverybody,
    /// The reply only says what is wrong with the request, or that the broker is not ready.
    Rejection,
}

/// Tells which resources a client may see in a list. It outlives the request's context.
pub struct VisibleResources {
    broker: Arc<BrokerContext>,
    peer: Arc<ClientPeer>,
    api: &'static str,
    operation: Operation,
}

impl Access {
    /// For replies that need no right.
    pub fn open(_: Open) -> Access {
        Access(())
    }

    /// For the admin of a tenant, whose handler checks each item against what the tenant owns, and for users who ask about
    /// their own password.
    pub(crate) fn of_tenant_admin() -> Access {
        Access(())
    }

    /// A response that is available.
    pub fn now(self, response: impl Into<Response>) -> Reply {
        Reply(HandlerReply::now(response))
    }

    /// A response that a future returns.
    pub fn later<R: Into<Response>>(
        self,
        future: impl Future<Output = R> + Send + 'static,
    ) -> Reply {
        Reply(HandlerReply::later(future))
    }

    /// What the connection does now.
    pub fn act(self, action: ResponseAction) -> Reply {
        Reply(HandlerReply::Now(action))
    }

    /// What the connection does once a future has returned it.
    pub fn act_later(self, action: impl Future<Output = ResponseAction> + Send + 'static) -> Reply {
        Reply(HandlerReply::Later(Box::pin(action)))
    }

    /// The same, and later requests of the connection wait for it.
    pub fn act_alone(self, action: impl Future<Output = ResponseAction> + Send + 'static) -> Reply {
        Reply(HandlerReply::Alone(Box::pin(action)))
    }
}

impl From<Reply> for HandlerReply {
    fn from(reply: Reply) -> HandlerReply {
        reply.0
    }
}

impl VisibleResources {
    /// Whether the client may see it.
    pub fn contain(&self, resource: AclResource<'_>) -> bool {
        self.broker
            .shows(&self.peer, self.api, self.operation, resource)
    }
}

impl RequestContext<'_> {
    /// Asks whether the client may perform the operation on the resource.
    pub fn authorize(&self, operation: Operation, resource: AclResource<'_>) -> (Access, bool) {
        (Access(()), self.is_authorized(operation, resource))
    }

    /// Asks whether the client may do one of these, any of which is enough.
    pub fn authorize_by_any(&self, asked: &[(Operation, AclResource<'_>)]) -> (Access, bool) {
        (Access(()), self.is_authorized_by_any(asked))
    }

    /// Asks about each item of a request. The items come back with their answers, so none can be used without.
    pub fn authorize_each<T, A>(
        &self,
        items: impl IntoIterator<Item = T>,
        mut ask: impl FnMut(&T) -> A,
    ) -> (Access, impl Iterator<Item = (T, A)>) {
        let answered = items.into_iter().map(move |item| {
            let answer = ask(&item);
            (item, answer)
        });
        (Access(()), answered)
    }

    /// For a list of whatever the client may see.
    pub fn visible(&self, operation: Operation) -> (Access, VisibleResources) {
        let visible = VisibleResources {
            broker: Arc::clone(self.broker),
            peer: Arc::clone(self.peer),
            api: self.header.api.name,
            operation,
        };
        (Access(()), visible)
    }
}
