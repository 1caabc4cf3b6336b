//! What a browser keeps as proof that its user has signed in. Brokers keep nothing.
//!
//! | part | content, in base64url; a dot is between the parts |
//! |---|---|
//! | claims | [`SessionClaims`] as JSON |
//! | seal | HMAC-SHA-256 of the first part and of the user's credentials, so that it breaks when they change |

use std::collections::BTreeSet;

use aws_lc_rs::{digest, hmac};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::cluster_key::{ClusterKeyPurpose, cluster_key};

#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct SessionClaims {
    /// The name that came with the password, or that the access token has.
    pub user: String,
    /// Type and name of the principal that it has led to.
    pub principal: (String, String),
    pub begun_ms: i64,
    /// The principals of the groups of a user who has signed in through an identity provider. Others have `None`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// If groups were left out, a digest of the groups that had an effect at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub named_groups_digest: Option<String>,
}

impl SessionClaims {
    /// Leaves out the groups that make no difference at present, because no ACL or tenant names them.
    pub fn keep_groups(&mut self, named: &BTreeSet<&str>) {
        if let Some(groups) = &mut self.groups {
            groups.retain(|it| named.contains(it.as_str()));
        }
        self.named_groups_digest = Some(digest_of(named));
    }

    /// Whether a group that was left out may make a difference now.
    pub fn may_lack_group<'a>(&self, named: impl FnOnce() -> BTreeSet<&'a str>) -> bool {
        let digest = self.named_groups_digest.as_ref();
        digest.is_some_and(|it| *it != digest_of(&named()))
    }

    pub fn seal(&self, cluster_secret: &[u8], credentials: &[Vec<u8>]) -> String {
        seal(self, cluster_secret, credentials)
    }

    /// `None` unless it was sealed with this secret and the credentials that its user has now.
    pub fn open(
        token: &str,
        cluster_secret: &[u8],
        credentials_of: impl FnOnce(&SessionClaims) -> Vec<Vec<u8>>,
    ) -> Option<SessionClaims> {
        open(token, cluster_secret, credentials_of)
    }
}

fn digest_of(groups: &BTreeSet<&str>) -> String {
    let groups = serde_json::to_vec(groups).expect("it has only texts");
    URL_SAFE_NO_PAD.encode(digest::digest(&digest::SHA256, &groups))
}

pub(crate) fn seal(
    claims: &impl Serialize,
    cluster_secret: &[u8],
    credentials: &[Vec<u8>],
) -> String {
    let claims = serde_json::to_vec(claims).expect("it has only texts and numbers");
    let claims = URL_SAFE_NO_PAD.encode(claims);
    let seal = hmac::sign(&key(cluster_secret), &sealed(&claims, credentials));
    format!("{claims}.{}", URL_SAFE_NO_PAD.encode(seal))
}

pub(crate) fn open<T: DeserializeOwned>(
    token: &str,
    cluster_secret: &[u8],
    credentials_of: impl FnOnce(&T) -> Vec<Vec<u8>>,
) -> Option<T> {
    let (text, seal) = token.split_once('.')?;
    let seal = URL_SAFE_NO_PAD.decode(seal).ok()?;
    let claims = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(text).ok()?).ok()?;
    let credentials = credentials_of(&claims);
    hmac::verify(&key(cluster_secret), &sealed(text, &credentials), &seal).ok()?;
    (!credentials.is_empty()).then_some(claims)
}

fn key(cluster_secret: &[u8]) -> hmac::Key {
    let key = cluster_key(cluster_secret, ClusterKeyPurpose::ConsoleSessions);
    hmac::Key::new(hmac::HMAC_SHA256, &key)
}

/// Each part has its length before it, so that no byte can be moved from one to the next.
fn sealed(claims: &str, credentials: &[Vec<u8>]) -> Vec<u8> {
    let parts = std::iter::once(claims.as_bytes()).chain(credentials.iter().map(Vec::as_slice));
    let parts = parts.map(|part| [&(part.len() as u64).to_be_bytes()[..], part].concat());
    parts.flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claims(user: &str) -> SessionClaims {
        SessionClaims {
            user: user.into(),
            principal: ("User".into(), user.into()),
            begun_ms: 5,
            groups: None,
            named_groups_digest: None,
        }
    }

    #[test]
    fn a_token_opens_only_unchanged_and_with_its_secret_and_credentials() {
        let open = |token: &str, secret: &[u8], credential: u8| {
            SessionClaims::open(token, secret, |_| vec![vec![credential]])
        };
        let token = claims("ann").seal(b"secret", &[vec![1]]);
        assert_eq!(open(&token, b"secret", 1), Some(claims("ann")));
        assert_eq!(open(&token, b"other", 1), None);
        assert_eq!(open(&token, b"secret", 2), None);
        let other = claims("bob").seal(b"other", &[vec![1]]);
        let (bob, seal) = (
            other.split_once('.').unwrap().0,
            token.split_once('.').unwrap().1,
        );
        for changed in [&*format!("{bob}.{seal}"), bob, "", "."] {
            assert_eq!(open(changed, b"secret", 1), None, "{changed}");
        }
    }

    #[test]
    fn a_user_without_credentials_has_no_session() {
        let token = claims("ann").seal(b"secret", &[]);
        assert_eq!(SessionClaims::open(&token, b"secret", |_| Vec::new()), None);
    }
}
