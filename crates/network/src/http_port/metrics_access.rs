//! Decides who may read `/metrics`: whoever the other paths would let in, if that principal may describe the cluster.

use std::sync::{Arc, OnceLock};

use ottla_security::principal::Principal;

use super::access::HttpAccess;
use super::application::HttpConnection;
use super::sign_in::{HttpSignIn, SignInRejection};
use crate::server::ClientPeer;

/// See the module documentation. Shared by `Arc`.
pub struct MetricsAccess(Option<Guard>);

/// The cluster's users, and what they may do.
pub struct MetricsUsers {
    pub sign_in: Arc<HttpSignIn>,
    /// Whether the client may read the metrics.
    pub is_authorized: Box<dyn Fn(&ClientPeer) -> bool + Send + Sync>,
}

struct Guard {
    /// Unknown until the broker has read the cluster's metadata.
    users: OnceLock<MetricsUsers>,
    /// Says which anonymous clients may read the metrics until then.
    at_start: HttpAccess,
}

/// Why a client gets no metrics.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum MetricsRejection {
    /// The broker does not know the users and the ACLs yet.
    Starting,
    NotAuthenticated(SignInRejection),
    NotAuthorized(Principal),
}

impl MetricsAccess {
    /// Everybody may read the metrics.
    pub fn open() -> MetricsAccess {
        MetricsAccess(None)
    }

    /// Lets only the anonymous clients of `at_start` in until [`MetricsAccess::set_users`] is called.
    pub fn for_users(at_start: HttpAccess) -> MetricsAccess {
        MetricsAccess(Some(Guard {
            users: OnceLock::new(),
            at_start,
        }))
    }

    /// Only the first call has an effect.
    pub fn set_users(&self, users: MetricsUsers) {
        if let Some(guard) = &self.0 {
            let _ = guard.users.set(users);
        }
    }

    /// `authorization` is the value of the request's header with this name.
    pub(super) async fn check(
        &self,
        client: &HttpConnection,
        authorization: Option<&[u8]>,
    ) -> Result<(), MetricsRejection> {
        let Some(guard) = &self.0 else {
            return Ok(());
        };
        let Some(users) = guard.users.get() else {
            let is_open = guard.at_start.admits_anonymous(client).then_some(());
            return is_open.ok_or(MetricsRejection::Starting);
        };
        // A scraper that needs no credentials is not rejected for those that it sends.
        let unnamed = users.sign_in.identify(client, None).await;
        if unnamed.is_ok_and(|it| (users.is_authorized)(&it.peer)) {
            return Ok(());
        }
        let caller = users.sign_in.identify(client, authorization).await;
        let caller = caller.map_err(MetricsRejection::NotAuthenticated)?;
        match caller.method {
            _ if (users.is_authorized)(&caller.peer) => Ok(()),
            Some(_) => Err(MetricsRejection::NotAuthorized(caller.peer.principal)),
            None => Err(MetricsRejection::NotAuthenticated(
                SignInRejection::NoCredentials,
            )),
        }
    }
}

#[cfg(test)]
mod tests;
