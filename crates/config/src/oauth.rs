//! The settings of OAUTHBEARER. As in Kafka 4.4, tokens whose audience or issuer nobody checks have to be allowed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use ottla_security::jaas;
use ottla_security::oauth::TokenRules;
use ottla_security::sasl_settings::{KeySetSettings, OauthSettings};
use ottla_security::secret::Secret;
use ottla_security::tls::options::trust_store_in_jaas;

use super::error::SaslProblem;
use super::listener_settings::{JAAS, ListenerSettings};
use super::report::ConfigReport;

const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const ANY_AUDIENCE: &str = "sasl.oauthbearer.allow.unverified.audience";
const ANY_ISSUER: &str = "sasl.oauthbearer.allow.unverified.issuer";
const UNSIGNED: &str = "ottla.sasl.oauthbearer.allow.unsigned";

type JaasOptions = BTreeMap<String, Secret>;

/// `None` if the settings are invalid, which is then in the report.
pub(super) fn oauth_settings(
    settings: ListenerSettings<'_>,
    report: &mut ConfigReport,
) -> Option<OauthSettings> {
    let options = jaas_options(settings).map_err(|why| settings.reject(JAAS, why, report));
    let options = options.ok()?;
    let audiences: BTreeSet<String> = settings.items(AUDIENCE).into_iter().collect();
    let skew_seconds = settings.number("sasl.oauthbearer.clock.skew.seconds");
    let rules = TokenRules {
        audiences: Some(audiences).filter(|audiences| !audiences.is_empty()),
        issuer: settings.text(ISSUER),
        subject_claim: settings.text("sasl.oauthbearer.sub.claim.name")?,
        scope_claim: settings.text("sasl.oauthbearer.scope.claim.name")?,
        required_scopes: Vec::new(),
        groups_claim: settings.text("ottla.sasl.oauthbearer.groups.claim.name"),
        clock_skew: Duration::from_secs(skew_seconds.unsigned_abs()),
    };
    if settings.boolean(UNSIGNED) {
        return unsigned(settings, rules, &options, report);
    }
    let keys = key_set(settings, &options, report);
    if rules.audiences.is_none() && !settings.boolean(ANY_AUDIENCE) {
        settings.reject(AUDIENCE, SaslProblem::Unverified(ANY_AUDIENCE), report);
    }
    if rules.issuer.is_none() && !settings.boolean(ANY_ISSUER) {
        settings.reject(ISSUER, SaslProblem::Unverified(ANY_ISSUER), report);
    }
    Some(OauthSettings {
        keys: Some(keys?),
        rules,
    })
}

fn key_set(
    settings: ListenerSettings<'_>,
    options: &JaasOptions,
    report: &mut ConfigReport,
) -> Option<KeySetSettings> {
    let mut reject = |key, why: SaslProblem| settings.reject(key, why, report);
    let url = settings.text(URL);
    match &url {
        None => reject(URL, SaslProblem::NoTokenKeys),
        Some(url) if !is_known(url) => reject(URL, SaslProblem::TokenKeysUrl),
        Some(_) => {}
    }
    let trust_store = trust_store_in_jaas(options).map_err(|why| reject(JAAS, why.into()));
    let (url, trust_store) = (url?, trust_store.ok()?);
    if url.starts_with("http:") {
        report.warn(format!(
            "{} does not use HTTPS: an attacker who intercepts the connection can forge access tokens",
            settings.origin(URL)
        ));
    }
    let time = |key| Duration::from_millis(settings.number(key).unsigned_abs());
    let token_file = settings.text("ottla.sasl.oauthbearer.jwks.endpoint.token.location");
    Some(KeySetSettings {
        url: Secret::new(url),
        token_file: token_file.map(PathBuf::from),
        trust_store,
        refresh_interval: time("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
        retry_backoff: time("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
        retry_backoff_max: time("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
    })
}

/// Kafka's validator of unsigned tokens takes its rules from JAAS options.
fn unsigned(
    settings: ListenerSettings<'_>,
    rules: TokenRules,
    options: &JaasOptions,
    report: &mut ConfigReport,
) -> Option<OauthSettings> {
    if settings.text(URL).is_some() {
        settings.reject(UNSIGNED, SaslProblem::UnsignedWithKeys, report);
        return None;
    }
    let option = |name: &str| {
        let value = options.get(&format!("unsecuredValidator{name}"))?;
        Some(value.expose().trim().to_owned()).filter(|value| !value.is_empty())
    };
    let Ok(skew_ms) = option("AllowableClockSkewMs")
        .map(|it| it.parse())
        .transpose()
    else {
        settings.reject(JAAS, SaslProblem::UnsignedClockSkew, report);
        return None;
    };
    report.warn(format!(
        "{} is true, so anyone who can reach listener {} can authenticate as any user: use it only for tests",
        settings.origin(UNSIGNED),
        settings.listener
    ));
    let scopes = option("RequiredScope").unwrap_or_default();
    Some(OauthSettings {
        keys: None,
        rules: TokenRules {
            subject_claim: option("PrincipalClaimName").unwrap_or(rules.subject_claim),
            scope_claim: option("ScopeClaimName").unwrap_or(rules.scope_claim),
            required_scopes: scopes.split_whitespace().map(str::to_owned).collect(),
            clock_skew: skew_ms.map_or(rules.clock_skew, Duration::from_millis),
            ..rules
        },
    })
}

fn is_known(url: &str) -> bool {
    let schemes = ["https:", "http:", "file:"];
    schemes.iter().any(|scheme| url.starts_with(scheme))
}

/// The options in the listener's own `sasl.jaas.config`.
fn jaas_options(settings: ListenerSettings<'_>) -> Result<JaasOptions, SaslProblem> {
    let text = settings.password(JAAS).filter(|_| settings.has_own(JAAS));
    let module = text.map(|text| jaas::parse(text.expose())).transpose()?;
    Ok(module.map(|module| module.options).unwrap_or_default())
}
