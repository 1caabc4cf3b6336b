//! The settings of captures.

use ottla_security::secret::Secret;
use ottla_security::tls::KeyMaterial;

use super::error::InvalidValueReason;
use super::numbers::size;
use super::report::ConfigReport;
use super::settings::MergedSettings;

const URL: &str = "ottla.capture.url";
const SIGNING_NAME: &str = "ottla.capture.catalog.signing.name";
const CATALOG_URI: &str = "ottla.capture.catalog.uri";

/// `ottla.capture.*`. URLs have no slash at their end.
#[derive(Clone, Debug, PartialEq)]
pub struct CaptureSettings {
    pub url: Option<String>,
    pub threads: usize,
    pub memory_bytes: usize,
    pub catalog: Option<CatalogSettings>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CatalogSettings {
    pub uri: String,
    pub warehouse: Option<String>,
    pub namespace: String,
    pub token: Option<Secret>,
    pub credential: Option<Secret>,
    pub token_endpoint: String,
    pub scope: String,
    pub token_parameters: Option<String>,
    /// The AWS service for which requests are signed.
    pub signing_name: Option<String>,
    pub trust_store: Option<KeyMaterial>,
}

pub(super) fn capture_settings(
    settings: &MergedSettings,
    report: &mut ConfigReport,
) -> CaptureSettings {
    let text = |name| settings.text(name).filter(|it| !it.is_empty());
    let url_of = |name| text(name).map(|it| it.trim_end_matches('/').to_owned());
    let is_within =
        |inner: &str, outer: &str| format!("{inner}/").starts_with(&format!("{outer}/"));
    let url = url_of(URL).map(|it| {
        it.split_once("://").map_or(it.clone(), |(scheme, rest)| {
            format!("{}://{rest}", scheme.to_ascii_lowercase())
        })
    });
    if url.as_ref().is_some_and(|it| {
        !["s3://", "gs://", "az://", "file:///"]
            .iter()
            .any(|scheme| it.starts_with(scheme))
    }) {
        let rule =
            "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX or file:///DIRECTORY";
        settings.reject(URL, InvalidValueReason::OutOfRange(rule), report);
    } else if url
        .as_ref()
        .zip(url_of("ottla.remote.url"))
        .is_some_and(|(one, other)| is_within(one, &other) || is_within(&other, one))
    {
        settings.reject(
            URL,
            InvalidValueReason::OutOfRange("a location that does not overlap ottla.remote.url"),
            report,
        );
    }
    if url_of(CATALOG_URI)
        .is_some_and(|it| ottla_security::destinations::parse_web_url(&it).is_err())
    {
        settings.reject(
            CATALOG_URI,
            InvalidValueReason::OutOfRange("an http:// or https:// URL without a user"),
            report,
        );
    }
    let catalog = url_of(CATALOG_URI).map(|uri| CatalogSettings {
        warehouse: text("ottla.capture.catalog.warehouse"),
        namespace: text("ottla.capture.catalog.namespace").unwrap_or_else(|| "ottla".to_owned()),
        token: settings.password("ottla.capture.catalog.token"),
        credential: settings.password("ottla.capture.catalog.credential"),
        token_endpoint: text("ottla.capture.catalog.oauth2.server.uri")
            .unwrap_or_else(|| format!("{uri}/v1/oauth/tokens")),
        scope: text("ottla.capture.catalog.scope").unwrap_or_default(),
        token_parameters: super::open_id::further_parameters(
            settings,
            "ottla.capture.catalog.oauth2.parameters",
            report,
        ),
        signing_name: text(SIGNING_NAME),
        trust_store: text("ottla.capture.catalog.ssl.ca.location").map(|path| KeyMaterial::File {
            path: path.into(),
            password: None,
        }),
        uri,
    });
    if catalog.as_ref().is_some_and(|it| {
        it.signing_name.is_some() && (it.token.is_some() || it.credential.is_some())
    }) {
        let rule = "unset if the catalog has a token or a credential";
        settings.reject(SIGNING_NAME, InvalidValueReason::OutOfRange(rule), report);
    }
    CaptureSettings {
        url,
        threads: size(settings.number("ottla.capture.threads")),
        memory_bytes: size(settings.number("ottla.capture.memory.bytes")),
        catalog,
    }
}
