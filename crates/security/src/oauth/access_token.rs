//! Whether a token holds, as Kafka 4.4 decides it, and whom it names.

use std::collections::BTreeSet;
use std::time::Duration;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{DecodingKey, Validation, decode, decode_header};
use serde_json::{Map, Value};

use super::signing_keys::SigningKeys;
use crate::secret::Secret;

/// What a listener demands of tokens, besides the signature.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct TokenRules {
    /// `sasl.oauthbearer.expected.audience`: the token is for one of these. `None` for anybody's.
    pub audiences: Option<BTreeSet<String>>,
    /// `sasl.oauthbearer.expected.issuer`; `None` for any.
    pub issuer: Option<String>,
    /// `sasl.oauthbearer.sub.claim.name`: the claim with the user's name.
    pub subject_claim: String,
    /// `sasl.oauthbearer.scope.claim.name`.
    pub scope_claim: String,
    /// `ottla.sasl.oauthbearer.groups.claim.name`: the claim with the user's groups, if they count.
    pub groups_claim: Option<String>,
    /// `sasl.oauthbearer.clock.skew.seconds`: by how much clocks may differ.
    pub clock_skew: Duration,
}

/// A valid token.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AccessToken {
    /// The name of the user.
    pub subject: String,
    /// The principals of the user's groups, for example `Group:sales`.
    pub groups: Vec<String>,
    /// How long the token is still valid.
    pub lifetime: Duration,
}

/// Why a token is not accepted. The client only learns that it is invalid.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub enum TokenError {
    #[error("the token is malformed, or is signed with an unsupported algorithm")]
    Malformed,
    /// The authorization server could not be asked since the broker started.
    #[error(
        "the token cannot be verified, because the authorization server's signing keys have not been \
         loaded yet"
    )]
    NoKeys,
    /// The authorization server may have a new key.
    #[error("the authorization server has no signing key with the ID {0:?}")]
    UnknownKey(String),
    #[error("the token has no key ID (kid) to identify its signing key")]
    NoKeyId,
    #[error("the token's signature is invalid")]
    InvalidSignature,
    #[error("the token's signature algorithm is not supported for its signing key")]
    Algorithm,
    #[error("the token's `{0}` claim is missing or has the wrong type")]
    Claim(String),
    #[error("the token has expired")]
    Expired,
    #[error(
        "the token is not valid yet: check the clocks of the broker and the authorization server"
    )]
    NotYetValid,
    #[error("the token's audience does not match sasl.oauthbearer.expected.audience")]
    Audience,
    #[error("the token's issuer does not match sasl.oauthbearer.expected.issuer")]
    Issuer,
}

impl AccessToken {
    /// Verifies a token. `now` is the time since 1970.
    ///
    /// # Errors
    /// The token is not accepted.
    pub fn verify(
        token: &Secret,
        keys: &SigningKeys,
        rules: &TokenRules,
        now: Duration,
    ) -> Result<AccessToken, TokenError> {
        let claims = verified_claims(token.expose(), keys)?;
        let time = |name: &str| claims.get(name).map(|time| seconds(time, name)).transpose();
        let expected = |name: &str| time(name)?.ok_or_else(|| TokenError::Claim(name.to_owned()));
        let (expires, issued) = (expected("exp")?, expected("iat")?);
        if now >= expires.saturating_add(rules.clock_skew) {
            return Err(TokenError::Expired);
        }
        let valid_from = issued.max(time("nbf")?.unwrap_or_default());
        if now.saturating_add(rules.clock_skew) < valid_from {
            return Err(TokenError::NotYetValid);
        }
        check_audience(&claims, rules)?;
        let issuer = claims.get("iss").and_then(Value::as_str);
        if rules.issuer.is_some() && rules.issuer.as_deref() != issuer {
            return Err(TokenError::Issuer);
        }
        check_scope(&claims, &rules.scope_claim)?;
        let subject = claims.get(&rules.subject_claim).and_then(Value::as_str);
        let subject = subject.filter(|subject| !subject.trim().is_empty());
        let subject = subject.ok_or_else(|| TokenError::Claim(rules.subject_claim.clone()))?;
        Ok(AccessToken {
            subject: subject.to_owned(),
            groups: groups(&claims, rules)?,
            lifetime: expires.saturating_sub(now),
        })
    }
}

fn verified_claims(token: &str, keys: &SigningKeys) -> Result<Map<String, Value>, TokenError> {
    if keys.is_empty() {
        return Err(TokenError::NoKeys);
    }
    let header = decode_header(token).map_err(|_| TokenError::Malformed)?;
    let key = keys.find(header.kid.as_deref()).ok_or(match header.kid {
        Some(id) => TokenError::UnknownKey(id.chars().take(SHOWN_CHARACTERS_MAX).collect()),
        None => TokenError::NoKeyId,
    })?;
    let key = DecodingKey::from_jwk(key).map_err(|_| TokenError::Algorithm)?;
    // Times and names are judged by the caller: the crate only looks at claims that are there, and reads the clock.
    let mut signature_only = Validation::new_for_family(key.family());
    signature_only.required_spec_claims.clear();
    signature_only.validate_exp = false;
    signature_only.validate_aud = false;
    let decoded = decode(token, &key, &signature_only).map_err(|error| match error.kind() {
        ErrorKind::InvalidSignature => TokenError::InvalidSignature,
        ErrorKind::InvalidAlgorithm => TokenError::Algorithm,
        _ => TokenError::Malformed,
    })?;
    Ok(decoded.claims)
}

/// How much of a key's id gets into the log.
const SHOWN_CHARACTERS_MAX: usize = 100;

fn seconds(time: &Value, claim: &str) -> Result<Duration, TokenError> {
    let seconds = time.as_f64();
    let time = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    time.ok_or_else(|| TokenError::Claim(claim.to_owned()))
}

fn check_audience(claims: &Map<String, Value>, rules: &TokenRules) -> Result<(), TokenError> {
    let Some(expected) = &rules.audiences else {
        return Ok(());
    };
    let is_expected = |audience: &Value| audience.as_str().is_some_and(|it| expected.contains(it));
    let is_for_us = match claims.get("aud") {
        Some(Value::Array(audiences)) => audiences.iter().any(is_expected),
        Some(audience) => is_expected(audience),
        None => false,
    };
    is_for_us.then_some(()).ok_or(TokenError::Audience)
}

fn groups(claims: &Map<String, Value>, rules: &TokenRules) -> Result<Vec<String>, TokenError> {
    let Some(claim) = &rules.groups_claim else {
        return Ok(Vec::new());
    };
    let principal = |group: &Value| {
        let name = group.as_str().filter(|name| !name.is_empty());
        name.map(|name| format!("Group:{name}"))
            .ok_or_else(|| TokenError::Claim(claim.clone()))
    };
    match claims.get(claim) {
        None => Ok(Vec::new()),
        Some(Value::Array(groups)) => groups.iter().map(principal).collect(),
        Some(group) => Ok(vec![principal(group)?]),
    }
}

/// Kafka has no use for scopes, but rejects tokens with empty ones.
fn check_scope(claims: &Map<String, Value>, claim: &str) -> Result<(), TokenError> {
    let is_scope = |scope: &Value| scope.as_str().is_some_and(|scope| !scope.trim().is_empty());
    let is_valid = match claims.get(claim) {
        None => true,
        Some(Value::Array(scopes)) => scopes.iter().all(is_scope),
        Some(scope) => is_scope(scope),
    };
    if is_valid {
        Ok(())
    } else {
        Err(TokenError::Claim(claim.to_owned()))
    }
}
