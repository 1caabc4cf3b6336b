//! Users with passwords, as recorded in the metadata log.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::MetadataImage;

/// What is stored of a password (RFC 5802): enough to check it, too little to sign in with.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramCredential {
    pub salt: Vec<u8>,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
    pub iterations: i32,
}

/// The credentials of one user, by Kafka's code of the mechanism; never empty.
pub type ScramCredentials = BTreeMap<i8, ScramCredential>;

/// A user as it was when a client authenticated. It tells that user from a later one with the same name.
#[derive(Clone, Debug)]
pub struct UserAccount {
    /// The key of the user in the image. Later images share the allocation until the user is deleted.
    name: Arc<str>,
    credentials: Arc<ScramCredentials>,
}

impl MetadataImage {
    pub fn user_account(&self, name: &str) -> Option<UserAccount> {
        let (name, credentials) = self.scram_users.get_key_value(name)?;
        Some(UserAccount {
            name: Arc::clone(name),
            credentials: Arc::clone(credentials),
        })
    }

    /// Whether the user has not been deleted since. A new password does not make it another user, unless this image
    /// was also read from the log again in the meantime.
    pub fn has_account(&self, account: &UserAccount) -> bool {
        let found = self.scram_users.get_key_value(&*account.name);
        found.is_some_and(|(name, credentials)| {
            Arc::ptr_eq(name, &account.name) || *credentials == account.credentials
        })
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}
