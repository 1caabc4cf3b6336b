//! The settings of OAUTHBEARER. As in Kafka 4.4, tokens whose audience or issuer nobody checks have to be allowed.

use std::collections::BTreeSet;
use std::time::Duration;

use ottla_security::jaas;
use ottla_security::oauth::TokenRules;
use ottla_security::sasl_settings::OauthSettings;
use ottla_security::tls::KeyMaterial;
use ottla_security::tls::options::trust_store_in_jaas;

use super::error::SaslProblem;
use super::listener_settings::{JAAS, ListenerSettings};
use super::report::ConfigReport;

const URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";
const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const ANY_AUDIENCE: &str = "sasl.oauthbearer.allow.unverified.audience";
const ANY_ISSUER: &str = "sasl.oauthbearer.allow.unverified.issuer";

/// `None` if the settings are invalid, which is then in the report.
pub(super) fn oauth_settings(
    settings: ListenerSettings<'_>,
    report: &mut ConfigReport,
) -> Option<OauthSettings> {
    let mut reject = |key, why: SaslProblem| settings.reject(key, why, report);
    let keys_url = settings.text(URL);
    match &keys_url {
        None => reject(URL, SaslProblem::NoTokenKeys),
        Some(url) if !is_known(url) => reject(URL, SaslProblem::TokenKeysUrl),
        Some(_) => {}
    }
    let audiences: BTreeSet<String> = settings.items(AUDIENCE).into_iter().collect();
    if audiences.is_empty() && !settings.boolean(ANY_AUDIENCE) {
        reject(AUDIENCE, SaslProblem::Unverified(ANY_AUDIENCE));
    }
    let issuer = settings.text(ISSUER);
    if issuer.is_none() && !settings.boolean(ANY_ISSUER) {
        reject(ISSUER, SaslProblem::Unverified(ANY_ISSUER));
    }
    let trust_store = trust_store(settings)
        .map_err(|why| reject(JAAS, why))
        .ok()?;
    if keys_url
        .as_ref()
        .is_some_and(|url| url.starts_with("http:"))
    {
        report.warn(format!(
            "{} does not use HTTPS: an attacker who intercepts the connection can forge access tokens",
            settings.origin(URL)
        ));
    }
    let time = |key| Duration::from_millis(settings.number(key).unsigned_abs());
    Some(OauthSettings {
        keys_url: keys_url?,
        trust_store,
        refresh_interval: time("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
        retry_backoff: time("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
        retry_backoff_max: time("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
        rules: TokenRules {
            audiences: Some(audiences).filter(|audiences| !audiences.is_empty()),
            issuer,
            subject_claim: settings.text("sasl.oauthbearer.sub.claim.name")?,
            scope_claim: settings.text("sasl.oauthbearer.scope.claim.name")?,
            groups_claim: settings.text("ottla.sasl.oauthbearer.groups.claim.name"),
            clock_skew: {
                let seconds = settings.number("sasl.oauthbearer.clock.skew.seconds");
                Duration::from_secs(seconds.unsigned_abs())
            },
        },
    })
}

fn is_known(url: &str) -> bool {
    let schemes = ["https:", "http:", "file:"];
    schemes.iter().any(|scheme| url.starts_with(scheme))
}

/// The authorities that are trusted for the URL: `ssl.truststore.location` in the listener's `sasl.jaas.config`.
fn trust_store(settings: ListenerSettings<'_>) -> Result<Option<KeyMaterial>, SaslProblem> {
    let text = settings.password(JAAS).filter(|_| settings.has_own(JAAS));
    let Some(text) = text else { return Ok(None) };
    let module = jaas::parse(text.expose())?;
    Ok(trust_store_in_jaas(&module.options)?)
}
