//! Compares passwords with what the cluster stores of them. That takes milliseconds of CPU time, so it is done on threads
//! that may block, and only a few at once.

use std::io;
use std::sync::{Arc, Once};

use ottla_platform::work::blocking;
use ottla_security::sasl::{Credential, PlainLogin, ScramMechanism, ServerError};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::sasl::StoredUsers;

const TURNS_MIN: usize = 2;
static TURNS: Semaphore = Semaphore::const_new(TURNS_MIN);

/// Sets the number of passwords that this process checks at once, which is at least two. Only the first call counts.
pub fn allow_password_checks(count: usize) {
    static RAISED: Once = Once::new();
    RAISED.call_once(|| TURNS.add_permits(count.saturating_sub(TURNS_MIN)));
}

/// The right to derive keys from a password.
pub(crate) struct PasswordTurn {
    _permit: SemaphorePermit<'static>,
}

/// What the cluster stores of a user's password.
#[derive(Clone, Eq, PartialEq)]
pub(crate) struct StoredPassword {
    mechanism: ScramMechanism,
    credential: Credential,
}

impl PasswordTurn {
    pub(crate) async fn wait() -> PasswordTurn {
        let permit = TURNS.acquire().await;
        PasswordTurn {
            _permit: permit.expect("the semaphore is never closed"),
        }
    }

    /// Runs the work. The turn ends with it, even if the client does not wait for that.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let working = blocking(move || {
            let done = work();
            drop(self);
            done
        });
        working.await
    }

    /// Whether the password is the stored one. Takes as long if there is none.
    pub(crate) async fn check(
        self,
        login: PlainLogin,
        stored: Option<StoredPassword>,
        users: Arc<dyn StoredUsers>,
    ) -> Result<(), ServerError> {
        let checked = self.run(move || {
            let stored = stored.as_ref();
            let mechanism = stored.map_or(ScramMechanism::Sha512, |stored| stored.mechanism);
            let credential = stored.map(|stored| &stored.credential);
            login.check_credential(mechanism, credential, users.unknown_users())
        });
        checked.await.unwrap_or(Err(ServerError::InvalidPassword))
    }
}

impl StoredPassword {
    pub(crate) fn find(users: &dyn StoredUsers, user: &str) -> Option<StoredPassword> {
        StoredPassword::find_among(ScramMechanism::ALL.into_iter(), users, user)
    }

    pub(crate) fn find_among(
        mut mechanisms: impl Iterator<Item = ScramMechanism>,
        users: &dyn StoredUsers,
        user: &str,
    ) -> Option<StoredPassword> {
        mechanisms.find_map(|mechanism| {
            let credential = users.credential(mechanism, user)?;
            Some(StoredPassword {
                mechanism,
                credential,
            })
        })
    }
}
