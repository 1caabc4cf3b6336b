//! Decides who may read `/metrics`: whoever the other paths would let in, if that principal may describe the cluster. A
//! member of a tenant gets a part of the page.

use std::sync::{Arc, OnceLock};

use ottla_security::principal::Principal;

use super::access::HttpAccess;
use super::application::HttpConnection;
use super::sign_in::{HttpSignIn, SignInRejection};
use crate::metrics::SeriesFilter;
use crate::server::ClientPeer;

/// See the module documentation. Shared by `Arc`.
pub struct MetricsAccess(Option<Guard>);

/// The cluster's users, and what they may do.
pub struct MetricsUsers {
    pub sign_in: Arc<HttpSignIn>,
    /// Whether the client may read the metrics.
    pub is_authorized: Box<dyn Fn(&ClientPeer) -> bool + Send + Sync>,
    /// The series that a client without this permission may read, if there can be any.
    pub series_filter: Box<FilterOfClient>,
}

type FilterOfClient = dyn Fn(&ClientPeer) -> Option<SeriesFilter> + Send + Sync;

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

    /// `authorization` is the value of the request's header with this name. Returns `None` if the client may read all series.
    pub(super) async fn check(
        &self,
        client: &HttpConnection,
        authorization: Option<&[u8]>,
    ) -> Result<Option<SeriesFilter>, MetricsRejection> {
        let Some(guard) = &self.0 else {
            return Ok(None);
        };
        let Some(users) = guard.users.get() else {
            let is_open = guard.at_start.admits_anonymous(client).then_some(None);
            return is_open.ok_or(MetricsRejection::Starting);
        };
        // A scraper that needs no credentials is not rejected for those that it sends.
        let unnamed = users.sign_in.identify(client, None).await;
        if unnamed.is_ok_and(|it| (users.is_authorized)(&it.peer)) {
            return Ok(None);
        }
        let caller = users.sign_in.identify(client, authorization).await;
        let caller = caller.map_err(MetricsRejection::NotAuthenticated)?;
        match caller.method {
            _ if (users.is_authorized)(&caller.peer) => Ok(None),
            Some(_) => (users.series_filter)(&caller.peer)
                .map(Some)
                .ok_or(MetricsRejection::NotAuthorized(caller.peer.principal)),
            None => Err(MetricsRejection::NotAuthenticated(
                SignInRejection::NoCredentials,
            )),
        }
    }
}

#[cfg(test)]
mod tests;
