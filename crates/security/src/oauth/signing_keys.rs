//! The public keys with which an authorization server's tokens are verified: a JSON web key set (RFC 7517).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{AlgorithmParameters, Jwk, PublicKeyUse};
use serde::Deserialize;
use serde_json::Value;

/// How many keys are tried for a token that does not name its key.
const CANDIDATES_MAX: usize = 16;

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
        let keys = set.keys.into_iter().map(normalized);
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

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// The keys with this id. A token without an id may be signed with any key.
    pub(super) fn candidates(&self, id: Option<&str>) -> impl Iterator<Item = &Jwk> {
        let has_id = move |key: &&Jwk| id.is_none() || key.common.key_id.as_deref() == id;
        self.0.iter().filter(has_id).take(CANDIDATES_MAX)
    }
}

/// Writes the numbers of a key as RFC 7518 requires. Servers also publish them with padding, in the other Base64
/// alphabet, or with the leading zero of a signed number, and Kafka accepts that.
fn normalized(mut key: Value) -> Value {
    for name in ["n", "e", "x", "y"] {
        let Some(Value::String(text)) = key.get_mut(name) else {
            continue;
        };
        let unpadded = text
            .trim_end_matches('=')
            .replace('+', "-")
            .replace('/', "_");
        if let Ok(bytes) = URL_SAFE_NO_PAD.decode(unpadded) {
            // The coordinates of a point have a fixed length.
            let is_spare = |byte: &u8| *byte == 0 && matches!(name, "n" | "e");
            let bytes: Vec<u8> = bytes.into_iter().skip_while(is_spare).collect();
            *text = URL_SAFE_NO_PAD.encode(bytes);
        }
    }
    key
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
