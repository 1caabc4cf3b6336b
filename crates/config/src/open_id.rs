//! The settings of single sign-on for the console. The rules for tokens are those of a listener with OAUTHBEARER.

use ottla_security::oauth::open_id::OpenIdSettings;
use ottla_security::oauth::parameters::{PARAMETERS_RULE, are_further_parameters};

use super::error::InvalidValueReason::OutOfRange;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use crate::ListenerConfig;

const CLIENT_ID: &str = "ottla.console.oidc.client.id";
const ISSUER: &str = "ottla.console.oidc.issuer";
const PARAMETERS: &str = "ottla.console.oidc.parameters";
const SECRET: &str = "ottla.console.oidc.client.secret";
const URL: &str = "ottla.console.url";

/// Returns `None` if single sign-on is off, or if its settings are invalid, which is then in the report.
pub(super) fn open_id_settings(
    settings: &MergedSettings,
    listeners: &[ListenerConfig],
    report: &mut ConfigReport,
) -> Option<OpenIdSettings> {
    let text = |name| settings.text(name).filter(|it| !it.is_empty());
    let Some(client_id) = text(CLIENT_ID) else {
        if let Some(name) = [ISSUER, SECRET, PARAMETERS]
            .into_iter()
            .find(|it| settings.is_explicit(it))
        {
            report.warn(format!("{name} has no effect without {CLIENT_ID}"));
        }
        return None;
    };
    let mut reject = |name, rule| settings.reject(name, OutOfRange(rule), report);
    let mut signed = listeners
        .iter()
        .filter_map(|it| it.sasl.as_ref()?.oauth.as_ref())
        .filter(|it| it.keys.is_some());
    let own_issuer = text(ISSUER);
    let same_issuer = signed
        .clone()
        .find(|it| own_issuer.is_some() && it.rules.issuer == own_issuer);
    let Some(oauth) = same_issuer.or_else(|| signed.next()) else {
        reject(
            CLIENT_ID,
            "set only together with a listener that has OAUTHBEARER and sasl.oauthbearer.jwks.endpoint.url",
        );
        return None;
    };
    let issuer = own_issuer
        .or_else(|| oauth.rules.issuer.clone())
        .filter(|it| after_scheme(it).is_some());
    if issuer.is_none() {
        reject(
            CLIENT_ID,
            "set together with an issuer that is a URL, in sasl.oauthbearer.expected.issuer or ottla.console.oidc.issuer",
        );
    }
    if text(URL).is_none() {
        reject(
            CLIENT_ID,
            "set together with ottla.console.url, the address at which browsers reach the console",
        );
    }
    let mut scopes = vec!["openid".to_owned()];
    let named = settings.items("ottla.console.oidc.scopes").join(" ");
    scopes.extend(
        named
            .split_whitespace()
            .filter(|it| *it != "openid")
            .map(str::to_owned),
    );
    Some(OpenIdSettings {
        issuer: issuer?,
        client_id,
        client_secret: settings
            .password(SECRET)
            .filter(|it| !it.expose().is_empty()),
        console_url: origin_of(&text(URL)?)?,
        parameters: further_parameters(settings, PARAMETERS, report).unwrap_or_default(),
        scopes: scopes.join(" "),
        session_ms: settings
            .number("ottla.console.oidc.session.ms")
            .min(settings.number("ottla.http.session.ms")),
        trust_store: oauth.keys.as_ref()?.trust_store.clone(),
    })
}

pub(super) fn further_parameters(
    settings: &MergedSettings,
    name: &'static str,
    report: &mut ConfigReport,
) -> Option<String> {
    let text = settings.text(name)?;
    if !are_further_parameters(&text) {
        settings.reject(name, OutOfRange(PARAMETERS_RULE), report);
    }
    Some(text)
}

/// The scheme, the host and the port by which browsers reach the console.
pub(super) fn console_url(settings: &MergedSettings, report: &mut ConfigReport) -> Option<String> {
    let origin = origin_of(&settings.text(URL).filter(|it| !it.is_empty())?);
    if origin.is_none() {
        let rule = "a URL without a path, such as https://kafka.example.com:9680";
        settings.reject(URL, OutOfRange(rule), report);
    }
    origin
}

fn after_scheme(url: &str) -> Option<&str> {
    url.strip_prefix("https://")
        .or_else(|| url.strip_prefix("http://"))
}

/// People also copy the address of the console's first page.
fn origin_of(url: &str) -> Option<String> {
    let url = url.trim_end_matches('/');
    let url = url.strip_suffix("/ui").unwrap_or(url).to_ascii_lowercase();
    let host = after_scheme(&url)?;
    let is_valid = !host.is_empty()
        && host
            .bytes()
            .all(|it| it.is_ascii_alphanumeric() || b".-_:[]".contains(&it));
    is_valid.then_some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_the_console_has_no_path() {
        for (url, expected) in [
            (
                "https://Kafka.example:1/ui/",
                Some("https://kafka.example:1"),
            ),
            ("http://[::1]:1/", Some("http://[::1]:1")),
            ("https://example.com/kafka", None),
            ("https://ann@example.com", None),
            ("example.com", None),
        ] {
            assert_eq!(origin_of(url).as_deref(), expected, "{url}");
        }
    }
}
