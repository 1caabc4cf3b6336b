//! Whether a token holds, as Kafka 4.4 decides it, and whom it names.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Map, Value};

use super::signature::{Claims, unsigned_claims, verified_claims};
use super::signing_keys::SigningKeys;
use super::token_error::TokenError;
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
    /// The scopes that every token needs. Kafka has this only for unsigned tokens.
    pub required_scopes: Vec<String>,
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
    /// The rules name a claim for groups, and the token does not have it.
    pub lacks_groups_claim: bool,
    /// How long the token is still valid.
    pub lifetime: Duration,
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
        let issued = time(&claims, "iat")?.ok_or_else(|| TokenError::Claim("iat".to_owned()))?;
        AccessToken::judge(&claims, issued, rules, now)
    }

    /// Reads a token without a signature, as Kafka's default validator does. Anybody can make such a token.
    ///
    /// # Errors
    /// The token is not accepted.
    pub fn read_unsigned(
        token: &Secret,
        rules: &TokenRules,
        now: Duration,
    ) -> Result<AccessToken, TokenError> {
        let claims = unsigned_claims(token.expose())?;
        let issued = time(&claims, "iat")?.unwrap_or_default();
        AccessToken::judge(&claims, issued, rules, now)
    }

    fn judge(
        claims: &Claims,
        issued: Duration,
        rules: &TokenRules,
        now: Duration,
    ) -> Result<AccessToken, TokenError> {
        let expires = time(claims, "exp")?.ok_or_else(|| TokenError::Claim("exp".to_owned()))?;
        if now >= expires.saturating_add(rules.clock_skew) {
            return Err(TokenError::Expired);
        }
        let valid_from = issued.max(time(claims, "nbf")?.unwrap_or_default());
        if now.saturating_add(rules.clock_skew) < valid_from {
            return Err(TokenError::NotYetValid);
        }
        check_audience(claims, rules)?;
        let issuer = claims.get("iss").and_then(Value::as_str);
        if rules.issuer.is_some() && rules.issuer.as_deref() != issuer {
            return Err(TokenError::Issuer);
        }
        check_scope(claims, rules)?;
        AccessToken::named_in(claims, rules, expires.saturating_sub(now))
    }

    /// The user and the groups in the claims of a valid token.
    pub(super) fn named_in(
        claims: &Claims,
        rules: &TokenRules,
        lifetime: Duration,
    ) -> Result<AccessToken, TokenError> {
        // Anybody can claim an address that the provider has not verified.
        let verified = claims.get("email_verified");
        if rules.subject_claim == "email" && verified.is_some_and(|it| it == false || it == "false")
        {
            return Err(TokenError::UnverifiedEmail);
        }
        let subject = claims.get(&rules.subject_claim).and_then(Value::as_str);
        let subject = subject.filter(|subject| !subject.trim().is_empty());
        let subject = subject.ok_or_else(|| TokenError::Claim(rules.subject_claim.clone()))?;
        let groups = groups(claims, rules)?;
        Ok(AccessToken {
            subject: subject.to_owned(),
            lacks_groups_claim: groups.is_none(),
            groups: groups.unwrap_or_default(),
            lifetime,
        })
    }
}

pub(super) fn time(claims: &Claims, name: &str) -> Result<Option<Duration>, TokenError> {
    let time = claims.get(name).map(|time| {
        let time = time
            .as_f64()
            .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        time.ok_or_else(|| TokenError::Claim(name.to_owned()))
    });
    time.transpose()
}

fn check_audience(claims: &Claims, rules: &TokenRules) -> Result<(), TokenError> {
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

/// `None` if the token lacks the claim that the rules name.
pub(super) fn groups(
    claims: &Claims,
    rules: &TokenRules,
) -> Result<Option<Vec<String>>, TokenError> {
    let Some(claim) = &rules.groups_claim else {
        return Ok(Some(Vec::new()));
    };
    if has_groups_elsewhere(claims, claim) {
        return Err(TokenError::GroupsElsewhere(claim.clone()));
    }
    let principal = |group: &Value| {
        let name = group.as_str().filter(|name| !name.is_empty());
        name.map(|name| format!("Group:{name}"))
            .ok_or_else(|| TokenError::Claim(claim.clone()))
    };
    match nested(claims, claim) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Array(groups)) => groups
            .iter()
            .map(principal)
            .collect::<Result<_, _>>()
            .map(Some),
        Some(group) => Ok(Some(vec![principal(group)?])),
    }
}

/// Whether the token only refers to the claim with the groups (OpenID Connect Core, 5.6.2). Taking that for no groups would
/// let the user escape the ACLs that deny a group. Entra ID also has the shorter form `hasgroups`.
fn has_groups_elsewhere(claims: &Claims, path: &str) -> bool {
    let is_on_path = |name: &String| {
        let rest = path.strip_prefix(name.as_str());
        rest.is_some_and(|it| it.is_empty() || it.starts_with('.'))
    };
    let referred = claims.get("_claim_names").and_then(Value::as_object);
    referred.is_some_and(|it| it.keys().any(is_on_path))
        || path == "groups"
            && claims
                .get("hasgroups")
                .is_some_and(|it| it == true || it == "true")
}

/// Finds a claim by a path such as `realm_access.roles`. Names can contain dots themselves, and longer ones come first.
fn nested<'a>(claims: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    claims.get(path).or_else(|| {
        path.rmatch_indices('.').find_map(|(dot, _)| {
            let inner = claims.get(path.get(..dot)?)?.as_object()?;
            nested(inner, path.get(dot + 1..)?)
        })
    })
}

/// As in Kafka, a token with an empty scope is rejected.
fn check_scope(claims: &Claims, rules: &TokenRules) -> Result<(), TokenError> {
    let scopes: Option<Vec<&str>> = match claims.get(&rules.scope_claim) {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(Value::Array(scopes)) => scopes.iter().map(Value::as_str).collect(),
        Some(scope) => scope.as_str().map(|scope| vec![scope]),
    };
    let scopes = scopes.filter(|scopes| scopes.iter().all(|scope| !scope.trim().is_empty()));
    let scopes = scopes.ok_or_else(|| TokenError::Claim(rules.scope_claim.clone()))?;
    let granted = || scopes.iter().flat_map(|scope| scope.split_whitespace());
    let mut required = rules.required_scopes.iter();
    match required.find(|required| granted().all(|scope| scope != *required)) {
        Some(missing) => Err(TokenError::Scope(missing.clone())),
        None => Ok(()),
    }
}
