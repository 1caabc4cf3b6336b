//! Decides who may read `/metrics`: everybody, or as soon as the cluster has users with passwords, those of them who may
//! DESCRIBE the cluster.

use std::hash::BuildHasher;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ottla_platform::seed::{Hashing, secret_bytes};
use ottla_security::http_basic::read_basic_login;
use ottla_security::principal::Principal;
use ottla_security::sasl::PlainLogin;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::LOGGER;
use super::failed_sign_ins::{FailedSignIns, Guesser};
use super::remembered_sign_ins::{RememberedSignIns, SignInKey};
use crate::server::{
    ClientGroups, ClientPeer, PasswordTurn, SHOWN_CHARACTERS_MAX, StoredPassword, StoredUsers,
};

/// What stands for the listener's name in a [`ClientPeer`].
const LISTENER: &str = "HTTP";

/// See the module documentation. Shared by `Arc`.
pub struct MetricsAccess(Option<Guard>);

/// The cluster's users, and what they may do.
pub struct MetricsUsers {
    pub users: Arc<dyn StoredUsers>,
    /// Whether the client may read the metrics.
    pub is_authorized: Box<dyn Fn(&ClientPeer) -> bool + Send + Sync>,
}

struct Guard {
    /// Unknown until the broker has read the cluster's metadata.
    users: OnceLock<MetricsUsers>,
    /// Whether everybody may read the metrics until then.
    is_open_at_start: bool,
    /// Of the fingerprints of passwords.
    key: [u8; 32],
    /// Of users' names.
    hashing: Hashing,
    sign_ins: Mutex<SignIns>,
}

#[derive(Default)]
struct SignIns {
    remembered: RememberedSignIns,
    failed: FailedSignIns,
}

/// A user and a password that a client has sent.
struct Attempt {
    key: SignInKey,
    address: Guesser,
    user: Guesser,
    stored: Option<StoredPassword>,
}

/// Why a client gets no metrics.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) enum MetricsRefusal {
    /// The broker does not know yet whether there are users.
    Starting,
    NoPassword,
    WrongPassword,
    TooManyFailures {
        wait: Duration,
    },
    NotAuthorized(Principal),
}

impl MetricsAccess {
    /// Everybody may read the metrics.
    pub fn open() -> MetricsAccess {
        MetricsAccess(None)
    }

    /// Decides once [`MetricsAccess::set_users`] is called.
    pub fn for_users(is_open_at_start: bool) -> MetricsAccess {
        MetricsAccess(Some(Guard {
            users: OnceLock::new(),
            is_open_at_start,
            key: secret_bytes(),
            hashing: Hashing::default(),
            sign_ins: Mutex::default(),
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
        client: SocketAddr,
        authorization: Option<&[u8]>,
    ) -> Result<(), MetricsRefusal> {
        let Some(guard) = &self.0 else {
            return Ok(());
        };
        let Some(access) = guard.users.get() else {
            let is_open = guard.is_open_at_start.then_some(());
            return is_open.ok_or(MetricsRefusal::Starting);
        };
        if !access.users.any_exists() {
            return Ok(());
        }
        let login = authorization.and_then(read_basic_login);
        let login = login.ok_or(MetricsRefusal::NoPassword)?;
        let principal = guard.sign_in(&access.users, client.ip(), login).await?;
        let peer = ClientPeer {
            address: client,
            listener: LISTENER.into(),
            connection_id: 0,
            principal,
            groups: ClientGroups::default(),
            may_delegate: false,
            software: Default::default(),
        };
        match (access.is_authorized)(&peer) {
            true => Ok(()),
            false => Err(MetricsRefusal::NotAuthorized(peer.principal)),
        }
    }
}

impl Guard {
    async fn sign_in(
        &self,
        users: &Arc<dyn StoredUsers>,
        address: IpAddr,
        login: PlainLogin,
    ) -> Result<Principal, MetricsRefusal> {
        let user = login.user().to_owned();
        let attempt = Attempt {
            key: (address, login.fingerprint(&self.key)),
            address: Guesser::address(address),
            user: Guesser::User(self.hashing.hash_one(&user)),
            stored: StoredPassword::find(&**users, &user),
        };
        let is_remembered = self.sign_ins.lock().begin(&attempt, Instant::now());
        if !is_remembered.map_err(|wait| MetricsRefusal::TooManyFailures { wait })? {
            let turn = PasswordTurn::wait().await;
            let checked = turn.check(login, attempt.stored.clone(), Arc::clone(users));
            if checked.await.is_err() {
                let user: String = user.chars().take(SHOWN_CHARACTERS_MAX).collect();
                tracing::warn!(target: LOGGER, %address, user, "A client of the HTTP port sent a wrong user or password");
                return Err(MetricsRefusal::WrongPassword);
            }
            self.sign_ins.lock().succeeded(attempt, Instant::now());
        }
        Ok(users.principal(user))
    }
}

impl SignIns {
    /// Whether the password need not be checked. Otherwise the attempt counts as a failure until it succeeds, because its
    /// client may not wait for the answer.
    ///
    /// # Errors
    /// There were too many failures: returns for how long no password is checked.
    fn begin(&mut self, attempt: &Attempt, now: Instant) -> Result<bool, Duration> {
        self.failed.add(attempt.address, now)?;
        let stored = attempt.stored.as_ref();
        // Failures of the user do not matter here, or others could shut out who has signed in already.
        let is_remembered = self.remembered.contains(&attempt.key, stored, now);
        match is_remembered {
            true => self.failed.take_back(attempt.address),
            false => self.failed.add(attempt.user, now)?,
        }
        Ok(is_remembered)
    }

    fn succeeded(&mut self, attempt: Attempt, now: Instant) {
        self.failed.take_back(attempt.address);
        self.failed.take_back(attempt.user);
        if let Some(stored) = attempt.stored {
            self.remembered.add(attempt.key, stored, now);
        }
    }
}

#[cfg(test)]
mod tests;
