//! The users that are stored in the cluster metadata, for the network layer.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ottla_metadata::image::{ScramCredential, UserAccount};
use ottla_network::server::{self, DelegationTokenLogin};
use ottla_platform::clock::Clock;
use ottla_platform::seed::secret_bytes;
use ottla_security::cluster_key::{ClusterKeyPurpose, cluster_key};
use ottla_security::principal::Principal;
use ottla_security::sasl::{
    Credential, ITERATIONS_MIN, Nonce, ScramMechanism, UnknownUsers, delegation_token_hmac,
    delegation_token_password,
};
use ottla_security::secret::Secret;

use crate::metadata_cache::MetadataCache;

/// The name by which the local administrator signs in.
pub const LOCAL_ADMINISTRATOR: &str = "local-administrator";

/// A user whose password is in a file of this broker.
pub struct LocalAdministrator([(ScramMechanism, Credential); 2]);

impl LocalAdministrator {
    pub fn new(password: &Secret) -> LocalAdministrator {
        LocalAdministrator(ScramMechanism::ALL.map(|mechanism| {
            let salt = Nonce::from_random(secret_bytes()).into_salt();
            let credential = Credential::derive(mechanism, password, salt, ITERATIONS_MIN);
            (mechanism, credential.expect("the iterations are allowed"))
        }))
    }

    fn credential(&self, mechanism: ScramMechanism) -> Option<Credential> {
        let mut credentials = self.0.iter();
        credentials.find_map(|(of, credential)| (*of == mechanism).then(|| credential.clone()))
    }
}

/// Looks users up in the current metadata, for each authentication.
pub struct ClusterUsers {
    metadata_cache: Arc<MetadataCache>,
    /// The same on all brokers, from the cluster's secret, so that users who do not exist look the
    /// same everywhere.
    unknown_users: OnceLock<UnknownUsers>,
    /// Until the cluster has a secret.
    unknown_users_here: UnknownUsers,
    local_administrator: Option<LocalAdministrator>,
    /// `delegation.token.secret.key`, if there are delegation tokens.
    token_secret: Option<Secret>,
    clock: Arc<dyn Clock>,
}

impl ClusterUsers {
    /// `process_secret` is random.
    pub fn new(
        metadata_cache: Arc<MetadataCache>,
        process_secret: &[u8],
        local_administrator: Option<LocalAdministrator>,
        token_secret: Option<Secret>,
        clock: Arc<dyn Clock>,
    ) -> ClusterUsers {
        ClusterUsers {
            metadata_cache,
            unknown_users: OnceLock::new(),
            unknown_users_here: UnknownUsers::new(process_secret),
            local_administrator,
            token_secret,
            clock,
        }
    }
}

impl server::StoredUsers for ClusterUsers {
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        if user == LOCAL_ADMINISTRATOR {
            return self.local_administrator.as_ref()?.credential(mechanism);
        }
        let image = self.metadata_cache.current();
        let ScramCredential {
            salt,
            stored_key,
            server_key,
            iterations,
        } = image.scram_credential(user, mechanism.code())?;
        Some(Credential {
            salt: salt.clone(),
            stored_key: stored_key.clone(),
            server_key: server_key.clone(),
            iterations: u32::try_from(*iterations).ok()?,
        })
    }

    fn exists(&self, user: &str) -> bool {
        user == LOCAL_ADMINISTRATOR || self.metadata_cache.current().scram_user(user).is_some()
    }

    fn account(&self, user: &str) -> Option<UserAccount> {
        let account = self.metadata_cache.current().user_account(user);
        account.filter(|_| user != LOCAL_ADMINISTRATOR)
    }

    fn still_exists(&self, account: &UserAccount) -> bool {
        self.metadata_cache.current().has_account(account)
    }

    fn any_exists(&self) -> bool {
        let image = self.metadata_cache.current();
        image.scram_users().next().is_some()
    }

    fn principal(&self, user: String) -> Principal {
        if user == LOCAL_ADMINISTRATOR {
            Principal::local_administrator()
        } else {
            Principal::user(user)
        }
    }

    fn delegation_token(&self, id: &str) -> Option<DelegationTokenLogin> {
        let secret = self.token_secret.as_ref()?;
        let image = self.metadata_cache.current();
        let token = image.delegation_token(id)?;
        let now_ms = self.clock.now_ms();
        let lifetime_ms = u64::try_from(token.expires_ms - now_ms).ok()?;
        let (kind, name) = token.owner.split_once(':')?;
        Some(DelegationTokenLogin {
            owner: Principal {
                kind: kind.to_owned(),
                name: name.to_owned(),
            },
            password: delegation_token_password(&delegation_token_hmac(secret, id)),
            lifetime: Duration::from_millis(lifetime_ms),
        })
    }

    fn has_delegation_token(&self, id: &str) -> bool {
        self.metadata_cache.current().delegation_token(id).is_some()
    }

    fn unknown_users(&self) -> &UnknownUsers {
        if let Some(known) = self.unknown_users.get() {
            return known;
        }
        match self.metadata_cache.current().cluster_secret() {
            None => &self.unknown_users_here,
            Some(secret) => self.unknown_users.get_or_init(|| {
                UnknownUsers::new(&cluster_key(&secret.0, ClusterKeyPurpose::UnknownUsers))
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_metadata::image::MetadataImage;
    use ottla_metadata::record::{
        ClusterSecret, ClusterSecretRecord, MetadataRecord, UserScramCredentialRecord,
    };
    use ottla_network::server::StoredUsers as _;
    use ottla_platform::clock::SystemClock;
    use ottla_protocol::Offset;

    use super::*;

    const SHA_256: ScramMechanism = ScramMechanism::Sha256;

    fn stored_users(cache: &Arc<MetadataCache>, process_secret: &[u8]) -> ClusterUsers {
        let clock = Arc::new(SystemClock::default());
        ClusterUsers::new(Arc::clone(cache), process_secret, None, None, clock)
    }

    #[test]
    fn unknown_users_look_the_same_on_all_brokers_once_the_cluster_has_a_secret() {
        let caches = [1, 2].map(|_| Arc::new(MetadataCache::new()));
        let brokers = [0, 1].map(|at: u8| stored_users(&caches[usize::from(at)], &[at]));
        let salts = || {
            let salt = |broker: &ClusterUsers| broker.unknown_users().credential(SHA_256, "x").salt;
            [salt(&brokers[0]), salt(&brokers[1])]
        };
        let [one, other] = salts();
        assert_ne!(one, other);
        let mut image = MetadataImage::default();
        image.apply(&MetadataRecord::ClusterSecret(ClusterSecretRecord {
            secret: ClusterSecret([1; 32]),
        }));
        let image = Arc::new(image);
        caches
            .iter()
            .for_each(|cache| cache.publish(Arc::clone(&image), Offset(1)));
        let [one, other] = salts();
        assert_eq!(one, other);
    }

    #[test]
    fn a_user_is_found_for_its_mechanism() {
        let cache = Arc::new(MetadataCache::new());
        let users = stored_users(&cache, b"secret");
        assert_eq!(users.credential(SHA_256, "ann"), None);
        assert!(!users.any_exists());
        let mut image = MetadataImage::default();
        image.apply(&MetadataRecord::UserScramCredential(
            UserScramCredentialRecord {
                name: "ann".into(),
                mechanism: SHA_256.code(),
                credential: ScramCredential {
                    salt: vec![1],
                    stored_key: vec![2],
                    server_key: vec![3],
                    iterations: 4096,
                },
            },
        ));
        cache.publish(Arc::new(image), Offset(1));
        let found = users.credential(SHA_256, "ann").unwrap();
        assert_eq!((found.salt, found.iterations), (vec![1], 4096));
        assert_eq!(users.credential(ScramMechanism::Sha512, "ann"), None);
        assert_eq!(users.credential(SHA_256, "bob"), None);
        assert!(users.any_exists());
    }
}
