//! What is stored of a user's password for SCRAM, and what stands in for users that do not exist.

use std::fmt;
use std::num::NonZeroU32;

use subtle::ConstantTimeEq as _;

use super::mechanism::ScramMechanism;
use super::nonce::{Nonce, RANDOM_BYTES};
use crate::secret::Secret;

/// Kafka's limits for new credentials.
pub const ITERATIONS_MIN: u32 = 4096;
pub const ITERATIONS_MAX: u32 = 16_384;
/// What `kafka-configs` uses if nobody asks for another number.
pub const ITERATIONS_DEFAULT: u32 = ITERATIONS_MIN;

/// What a broker stores of a password: enough to check it, too little to sign in with.
#[derive(Clone, Eq, PartialEq)]
pub struct Credential {
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
    pub iterations: u32,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("SCRAM credentials require {ITERATIONS_MIN} to {ITERATIONS_MAX} iterations, not {0}")]
pub struct IterationsError(pub i64);

impl Credential {
    /// Costs milliseconds: not on a thread that serves connections.
    pub fn derive(
        mechanism: ScramMechanism,
        password: &Secret,
        salt: Vec<u8>,
        iterations: u32,
    ) -> Result<Credential, IterationsError> {
        let allowed = (ITERATIONS_MIN..=ITERATIONS_MAX).contains(&iterations);
        let rounds = NonZeroU32::new(iterations)
            .filter(|_| allowed)
            .ok_or(IterationsError(iterations.into()))?;
        let salted = mechanism.salted_password(password.expose(), &salt, rounds);
        Credential::from_salted_password(mechanism, &salted, salt, iterations.into())
    }

    /// From the salted password, which Kafka's tools send in place of the password.
    pub fn from_salted_password(
        mechanism: ScramMechanism,
        salted_password: &[u8],
        salt: Vec<u8>,
        iterations: i64,
    ) -> Result<Credential, IterationsError> {
        let iterations = u32::try_from(iterations)
            .ok()
            .filter(|count| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(count))
            .ok_or(IterationsError(iterations))?;
        Ok(Credential {
            salt,
            stored_key: mechanism.hash(&client_key(mechanism, salted_password)),
            server_key: server_key(mechanism, salted_password),
            iterations,
        })
    }

    /// Whether the credential was made from this password. As slow as [`derive`](Credential::derive).
    pub fn matches(&self, mechanism: ScramMechanism, password: &Secret) -> bool {
        let Some(iterations) = NonZeroU32::new(self.iterations) else {
            return false;
        };
        let salted = mechanism.salted_password(password.expose(), &self.salt, iterations);
        let stored_key = mechanism.hash(&client_key(mechanism, &salted));
        stored_key.ct_eq(&self.stored_key).into()
    }
}

impl fmt::Debug for Credential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Credential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

pub(super) fn client_key(mechanism: ScramMechanism, salted_password: &[u8]) -> Vec<u8> {
    mechanism.hmac(salted_password, b"Client Key")
}

pub(super) fn server_key(mechanism: ScramMechanism, salted_password: &[u8]) -> Vec<u8> {
    mechanism.hmac(salted_password, b"Server Key")
}

/// Invents credentials for users that do not exist, so that nobody can find out who does.
///
/// The same user always gets the same salt, from all brokers with the same secret.
#[derive(Clone)]
pub struct UnknownUsers {
    secret: Vec<u8>,
}

impl UnknownUsers {
    pub fn new(secret: &[u8]) -> UnknownUsers {
        UnknownUsers {
            secret: secret.to_vec(),
        }
    }

    /// No password fits the invented credential: its stored key is not the hash of a known key.
    pub fn credential(&self, mechanism: ScramMechanism, user: &str) -> Credential {
        let invent = |what: &str| {
            let text = format!("{what}\0{mechanism}\0{user}");
            mechanism.hmac(&self.secret, text.as_bytes())
        };
        let mut random = [0; RANDOM_BYTES];
        random
            .iter_mut()
            .zip(invent("salt"))
            .for_each(|(to, from)| *to = from);
        Credential {
            salt: Nonce::from_random(random).into_salt(),
            stored_key: invent("stored key"),
            server_key: invent("server key"),
            iterations: ITERATIONS_DEFAULT,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHA_256: ScramMechanism = ScramMechanism::Sha256;

    #[test]
    fn iterations_have_kafkas_limits() {
        let derive = |iterations| {
            Credential::derive(SHA_256, &Secret::new("x"), vec![1], iterations).map(|_| ())
        };
        assert_eq!(derive(0), Err(IterationsError(0)));
        assert_eq!(derive(4095), Err(IterationsError(4095)));
        assert_eq!(derive(4096), Ok(()));
        assert_eq!(derive(16_384), Ok(()));
        assert_eq!(derive(16_385), Err(IterationsError(16_385)));
        let negative = Credential::from_salted_password(SHA_256, b"", vec![], -1);
        assert_eq!(negative, Err(IterationsError(-1)));
    }

    #[test]
    fn an_invented_salt_is_stable_and_differs_between_users_mechanisms_and_secrets() {
        let users = UnknownUsers::new(b"secret");
        let salt = users.credential(SHA_256, "ann").salt;
        assert_eq!(users.credential(SHA_256, "ann").salt, salt);
        assert!((20..=26).contains(&salt.len()));
        assert_ne!(users.credential(SHA_256, "bob").salt, salt);
        assert_ne!(users.credential(ScramMechanism::Sha512, "ann").salt, salt);
        let others = UnknownUsers::new(b"another");
        assert_ne!(others.credential(SHA_256, "ann").salt, salt);
    }

    #[test]
    fn keys_are_not_printed() {
        let credential = UnknownUsers::new(b"secret").credential(SHA_256, "ann");
        assert_eq!(
            format!("{credential:?}"),
            "Credential { iterations: 4096, .. }"
        );
    }
}
