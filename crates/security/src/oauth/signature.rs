//! Reads the claims of a JSON web token, after verifying its signature (RFC 7515). What they say is not judged here.

use aws_lc_rs::signature::{ECDSA_P521_SHA512_FIXED, UnparsedPublicKey};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk};
use jsonwebtoken::{DecodingKey, Validation, decode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use super::signing_keys::SigningKeys;
use super::token_error::TokenError;

/// The longest token that is parsed. Entra ID limits its tokens to 200 groups, which take about 10 KiB.
pub(super) const TOKEN_BYTES_MAX: usize = 64 << 10;
/// How much of a key's id gets into the log.
const SHOWN_CHARACTERS_MAX: usize = 100;
const P521_COORDINATE_BYTES: usize = 66;

pub(super) type Claims = Map<String, Value>;

#[derive(Deserialize)]
struct TokenHeader {
    alg: String,
    kid: Option<String>,
    /// Extensions that a reader has to understand.
    crit: Option<Value>,
}

struct TokenParts<'a> {
    whole: &'a str,
    header: TokenHeader,
    /// The encoded header and claims, with the dot between them.
    signed: &'a str,
    claims: &'a str,
    signature: &'a str,
}

pub(super) fn verified_claims(token: &str, keys: &SigningKeys) -> Result<Claims, TokenError> {
    if keys.is_empty() {
        return Err(TokenError::NoKeys);
    }
    let token = TokenParts::split(token)?;
    let id = token.header.kid.as_deref();
    let mut failure = None;
    for key in keys.candidates(id) {
        match token.verify(key) {
            Ok(claims) => return Ok(claims),
            // A key of another kind says less than one that could have signed.
            Err(TokenError::Algorithm) if failure.is_some() => {}
            Err(why) => failure = Some(why),
        }
    }
    let shown = id.unwrap_or_default().chars().take(SHOWN_CHARACTERS_MAX);
    Err(failure.unwrap_or_else(|| TokenError::UnknownKey(shown.collect())))
}

/// The claims of a token with the algorithm `none`. Anybody can make one.
pub(super) fn unsigned_claims(token: &str) -> Result<Claims, TokenError> {
    let token = TokenParts::split(token)?;
    if token.header.alg == "none" && token.signature.is_empty() {
        json(token.claims)
    } else {
        Err(TokenError::Signed)
    }
}

impl TokenParts<'_> {
    fn split(whole: &str) -> Result<TokenParts<'_>, TokenError> {
        if whole.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::TooLong(TOKEN_BYTES_MAX));
        }
        let (signed, signature) = whole.rsplit_once('.').ok_or(TokenError::Malformed)?;
        let (header, claims) = signed.split_once('.').ok_or(TokenError::Malformed)?;
        Ok(TokenParts {
            whole,
            header: json(header)?,
            signed,
            claims,
            signature,
        })
    }

    fn verify(&self, key: &Jwk) -> Result<Claims, TokenError> {
        if self.header.alg == "ES512" {
            return self.verify_es512(key);
        }
        let key = DecodingKey::from_jwk(key).map_err(|_| TokenError::Algorithm)?;
        // Times and names are judged by the caller: the crate only looks at claims that are there, and reads the clock.
        let mut signature_only = Validation::new_for_family(key.family());
        signature_only.required_spec_claims.clear();
        signature_only.validate_exp = false;
        signature_only.validate_aud = false;
        let decoded = decode(self.whole, &key, &signature_only);
        let decoded = decoded.map_err(|error| match error.kind() {
            ErrorKind::InvalidSignature => TokenError::InvalidSignature,
            ErrorKind::InvalidAlgorithm => TokenError::Algorithm,
            _ => TokenError::Malformed,
        })?;
        Ok(decoded.claims)
    }

    /// jsonwebtoken does not have this algorithm.
    fn verify_es512(&self, key: &Jwk) -> Result<Claims, TokenError> {
        let point = p521_point(key).ok_or(TokenError::Algorithm)?;
        let signature = URL_SAFE_NO_PAD.decode(self.signature);
        let (Ok(signature), None) = (signature, &self.header.crit) else {
            return Err(TokenError::Malformed);
        };
        UnparsedPublicKey::new(&ECDSA_P521_SHA512_FIXED, point)
            .verify(self.signed.as_bytes(), &signature)
            .map_err(|_| TokenError::InvalidSignature)?;
        json(self.claims)
    }
}

/// The key as an uncompressed point. Half of all coordinates begin with a zero byte, which some servers leave out.
fn p521_point(key: &Jwk) -> Option<Vec<u8>> {
    let AlgorithmParameters::EllipticCurve(key) = &key.algorithm else {
        return None;
    };
    let mut point = vec![4];
    for coordinate in [&key.x, &key.y] {
        let bytes = URL_SAFE_NO_PAD.decode(coordinate).ok()?;
        let missing = P521_COORDINATE_BYTES.checked_sub(bytes.len())?;
        point.extend(std::iter::repeat_n(0, missing).chain(bytes));
    }
    (key.curve == EllipticCurve::P521).then_some(point)
}

fn json<T: DeserializeOwned>(encoded: &str) -> Result<T, TokenError> {
    let bytes = URL_SAFE_NO_PAD.decode(encoded.trim_end_matches('='));
    let value = bytes.ok().and_then(|it| serde_json::from_slice(&it).ok());
    value.ok_or(TokenError::Malformed)
}
