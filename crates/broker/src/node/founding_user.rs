//! The user that a new cluster begins with: `ottla.founding.user`, with `ottla.founding.password`.

use ottla_config::Config;
use ottla_metadata::image::{MetadataImage, ScramCredential};
use ottla_metadata::operations::{FoundingUser, ScramUpsertion};
use ottla_metadata::record::ClusterSecret;
use ottla_platform::seed::secret_bytes;
use ottla_platform::work::blocking;
use ottla_security::sasl::{Credential, ITERATIONS_DEFAULT, Nonce, ScramMechanism};
use ottla_security::secret::Secret;

use super::startup_context::StartError;

/// Derives what a new cluster stores of the password; `None` if the settings name no user.
pub(super) async fn founding_user(config: &Config) -> Result<Option<FoundingUser>, StartError> {
    let Some(user) = config.founding_user.clone() else {
        return Ok(None);
    };
    let deriving = move || ScramMechanism::ALL.map(|it| upsertion(it, &user.name, &user.password));
    let credentials = blocking(deriving).await?;
    Ok(Some(FoundingUser {
        credentials: credentials.into(),
        secret: ClusterSecret(secret_bytes()),
    }))
}

/// Takes milliseconds.
fn upsertion(mechanism: ScramMechanism, name: &str, password: &Secret) -> ScramUpsertion {
    let salt = Nonce::from_random(secret_bytes()).into_salt();
    // As many iterations as for invented users, so that nobody can tell that this one exists.
    let credential = Credential::derive(mechanism, password, salt, ITERATIONS_DEFAULT);
    let credential = credential.expect("the default is a valid number of iterations");
    ScramUpsertion {
        user: name.to_owned(),
        mechanism: mechanism.code(),
        credential: ScramCredential {
            salt: credential.salt,
            stored_key: credential.stored_key,
            server_key: credential.server_key,
            iterations: i32::try_from(credential.iterations).expect("it is a few thousand"),
        },
    }
}

/// Tells the administrator if the settings had no effect.
pub(super) fn note_if_ignored(image: &MetadataImage, user: &FoundingUser, is_founder: bool) {
    if is_ignored(image, user, is_founder) {
        tracing::info!(
            "ottla.founding.user and ottla.founding.password have no effect, because the cluster already \
             exists; remove both settings, and use kafka-configs to change passwords"
        );
    }
}

/// `is_founder` says whether this is the first start of a broker that bootstraps its cluster. Then
/// another founder can have been first, with the same user.
fn is_ignored(image: &MetadataImage, user: &FoundingUser, is_founder: bool) -> bool {
    user.credentials.iter().any(|sent| {
        let stored = image.scram_credential(&sent.user, sent.mechanism);
        if is_founder {
            stored.is_none()
        } else {
            stored != Some(&sent.credential)
        }
    })
}

#[cfg(test)]
mod tests {
    use ottla_metadata::record::{MetadataRecord, UserScramCredentialRecord};

    use super::*;
    use crate::node::testing::TestNode;

    const USER: &str = "ottla.founding.user=admin";
    const PASSWORD: &str = "ottla.founding.password=hunter2";

    fn users(node: &TestNode) -> Vec<String> {
        let image = node.broker().metadata_cache.current();
        let names = image.scram_users().map(|(name, _)| name.to_owned());
        names.collect()
    }

    #[tokio::test]
    async fn a_new_cluster_has_the_user_and_keeps_it() {
        let node = TestNode::start(&[USER, PASSWORD]).await;
        assert_eq!(users(&node), ["admin"]);
        let credential = |node: &TestNode| {
            let image = node.broker().metadata_cache.current();
            image.scram_user("admin").cloned()
        };
        let before = credential(&node);
        let node = node.restart().await;
        assert_eq!(credential(&node), before);
    }

    #[test]
    fn only_an_ignored_user_is_noted() {
        let password = Secret::new("hunter2");
        let user = |name: &str| FoundingUser {
            credentials: vec![upsertion(ScramMechanism::Sha256, name, &password)],
            secret: ClusterSecret([1; 32]),
        };
        let mut image = MetadataImage::default();
        let stored = user("admin");
        let ScramUpsertion {
            user: name,
            mechanism,
            credential,
        } = stored.credentials[0].clone();
        image.apply(&MetadataRecord::UserScramCredential(
            UserScramCredentialRecord {
                name,
                mechanism,
                credential,
            },
        ));
        assert!(!is_ignored(&image, &stored, false));
        assert!(is_ignored(&image, &user("admin"), false), "on a restart");
        assert!(
            !is_ignored(&image, &user("admin"), true),
            "another founder was first"
        );
        assert!(is_ignored(&image, &user("late"), true));
    }
}
