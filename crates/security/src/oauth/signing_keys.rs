//! The public keys with which an authorization server's tokens are verified: a JSON web key set (RFC 7517).

use jsonwebtoken::jwk::{AlgorithmParameters, Jwk, PublicKeyUse};
use serde::Deserialize;
use serde_json::Value;

/// The keys that can verify signatures. Others in the set are left out.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct SigningKeys(Vec<Jwk>);

/// Why a key set cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SigningKeysError {
    #[error("the content is not a JSON web key set: {0}")]
    Malformed(#[from] serde_json::Error),
    #[error("the JSON web key set has no public key for verifying signatures")]
    NoKey,
}

#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

impl SigningKeys {
    /// # Errors
    /// It is no key set, or has no key that can be used.
    pub fn read(json: &[u8]) -> Result<SigningKeys, SigningKeysError> {
        let set: KeySet = serde_json::from_slice(json)?;
        let keys = set.keys.into_iter();
        let keys = keys.filter_map(|key| serde_json::from_value(key).ok());
        let keys: Vec<Jwk> = keys.filter(is_for_signatures).collect();
        if keys.is_empty() {
            Err(SigningKeysError::NoKey)
        } else {
            Ok(SigningKeys(keys))
        }
    }

    /// Before the first set was read.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The key with this id. A token without an id can only mean the one key that there is.
    pub(super) fn find(&self, id: Option<&str>) -> Option<&Jwk> {
        match (id, self.0.as_slice()) {
            (None, [only]) => Some(only),
            (None, _) => None,
            (Some(id), keys) => keys
                .iter()
                .find(|key| key.common.key_id.as_deref() == Some(id)),
        }
    }
}

/// A secret key in a public set would let everybody sign.
fn is_for_signatures(key: &Jwk) -> bool {
    let is_public = matches!(
        key.algorithm,
        AlgorithmParameters::RSA(_)
            | AlgorithmParameters::EllipticCurve(_)
            | AlgorithmParameters::OctetKeyPair(_)
    );
    let is_for_encryption = key.common.public_key_use == Some(PublicKeyUse::Encryption);
    is_public && !is_for_encryption
}
