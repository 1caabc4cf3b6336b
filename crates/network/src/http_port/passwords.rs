//! Checks the passwords that come with requests, and limits guesses.

use std::hash::BuildHasher;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::seed::{Hashing, secret_bytes};
use ottla_security::principal::Principal;
use ottla_security::sasl::PlainLogin;
use ottla_security::secret::Secret;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::LOGGER;
use super::failed_sign_ins::{FailedSignIns, Guesser, machine_of};
use super::remembered_sign_ins::{RememberedSignIns, SignInKey};
use crate::server::{PasswordTurn, SHOWN_CHARACTERS_MAX, StoredPassword, StoredUsers};

const USER_QUEUES: usize = 64;

/// One for the whole port, so that guesses at all paths count together.
pub struct HttpPasswords {
    /// Of the fingerprints of passwords.
    key: [u8; 32],
    /// Of users' names.
    hashing: Hashing,
    sign_ins: Mutex<SignIns>,
    /// A user's attempts wait for each other. Many at once would count as too many failures, also if all are right.
    queues: [tokio::sync::Mutex<()>; USER_QUEUES],
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum PasswordRejection {
    Wrong,
    TooManyFailures { wait: Duration },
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
    pair: Guesser,
    stored: Option<StoredPassword>,
}

impl Default for HttpPasswords {
    fn default() -> HttpPasswords {
        HttpPasswords {
            key: secret_bytes(),
            hashing: Hashing::default(),
            sign_ins: Mutex::default(),
            queues: std::array::from_fn(|_| tokio::sync::Mutex::new(())),
        }
    }
}

impl HttpPasswords {
    /// `configured` are the passwords that the settings of listeners have for this user.
    pub(super) async fn check(
        &self,
        users: &Arc<dyn StoredUsers>,
        stored: Option<StoredPassword>,
        configured: &[&Secret],
        address: IpAddr,
        login: PlainLogin,
    ) -> Result<Principal, PasswordRejection> {
        let user = login.user().to_owned();
        let hash = self.hashing.hash_one(&user);
        let _first_in_queue = self.queues[hash as usize % USER_QUEUES].lock().await;
        let attempt = Attempt {
            key: (address, login.fingerprint(&self.key)),
            address: Guesser::Address(machine_of(address)),
            pair: Guesser::UserAtAddress(hash, machine_of(address)),
            user: Guesser::User(hash),
            stored,
        };
        let is_remembered = self.sign_ins.lock().begin(&attempt, Instant::now());
        if is_remembered.map_err(|wait| PasswordRejection::TooManyFailures { wait })? {
            return Ok(users.principal(user));
        }
        let mut configured = configured.iter();
        if configured.any(|password| login.check_password(Some(password)).is_ok()) {
            let attempt = Attempt {
                stored: None,
                ..attempt
            };
            self.sign_ins.lock().succeeded(attempt, Instant::now());
            return Ok(Principal::user(user));
        }
        let turn = PasswordTurn::wait().await;
        let checked = turn.check(login, attempt.stored.clone(), Arc::clone(users));
        if checked.await.is_err() {
            let user: String = user.chars().take(SHOWN_CHARACTERS_MAX).collect();
            tracing::warn!(target: LOGGER, %address, user, "An HTTP client sent an invalid username or password");
            return Err(PasswordRejection::Wrong);
        }
        self.sign_ins.lock().succeeded(attempt, Instant::now());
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
        // A client that keeps sending an old password must not use up the attempts of its address.
        let counted = self.failed.add(attempt.pair, now);
        counted.inspect_err(|_| self.failed.take_back(attempt.address))?;
        let stored = attempt.stored.as_ref();
        // Failures of the user do not matter here, or others could shut out who has signed in already.
        let is_remembered = self.remembered.contains(&attempt.key, stored, now);
        if is_remembered {
            self.failed.take_back(attempt.address);
            self.failed.take_back(attempt.pair);
        } else {
            self.failed.add(attempt.user, now)?
        }
        Ok(is_remembered)
    }

    fn succeeded(&mut self, attempt: Attempt, now: Instant) {
        self.failed.take_back(attempt.address);
        self.failed.take_back(attempt.user);
        self.failed.take_back(attempt.pair);
        if let Some(stored) = attempt.stored {
            self.remembered.add(attempt.key, stored, now);
        }
    }
}
