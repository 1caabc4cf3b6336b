//! The settings of the HTTP port and of the schema registry.

use std::time::Duration;

use ottla_security::oauth::open_id::OpenIdSettings;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::tls::TlsSettings;

use super::address::HostPort;
use super::error::InvalidValueReason;
use super::listener_settings::ListenerSettings;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::tls::tls_settings;

pub use ottla_metadata::image::HTTP_LISTENER;

const ADDRESS: &str = "ottla.http.address";

#[derive(Clone, Debug, PartialEq)]
pub struct HttpSettings {
    /// `ottla.http.address`; empty if the port is disabled.
    pub addresses: Vec<HttpAddress>,
    /// If an address is encrypted.
    pub tls: Option<TlsSettings>,
    /// `ottla.http.access`.
    pub access: HttpAccessSetting,
    /// `ottla.http.authentication`: whether the metrics are protected like the other paths.
    pub metrics_need_user: bool,
    /// `ottla.http.hosts`.
    pub hosts: Vec<String>,
    /// `ottla.http.plaintext.passwords`.
    pub takes_plaintext_passwords: bool,
    /// `ottla.http.session.ms`.
    pub session_ms: i64,
    /// `ottla.console.oidc.*`; `None` without single sign-on.
    pub open_id: Option<OpenIdSettings>,
    /// `ottla.gateway.advertised.url`, without a slash at its end.
    pub gateway_url: Option<String>,
    /// `ottla.gateway.consumers.max`.
    pub gateway_consumers_max: usize,
    /// `ottla.gateway.consumer.idle.ms`.
    pub gateway_consumer_idle: Duration,
    /// `ottla.console.cluster.name`.
    pub cluster_name: Option<String>,
    /// `ottla.console.cluster.color`.
    pub cluster_color: String,
    /// `ottla.http.search.bytes.max`.
    pub search_bytes_max: usize,
    /// `ottla.schema.bytes.max`.
    pub schema_bytes_max: usize,
    /// `ottla.schemas.bytes.max`.
    pub registry_bytes_max: usize,
}

/// Which clients the HTTP port serves.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum HttpAccessSetting {
    /// The same as the Kafka listeners.
    Auto,
    Anonymous,
    Authenticated,
}

#[derive(Clone, Debug, PartialEq)]
pub struct HttpAddress {
    pub bind: HostPort,
    pub is_encrypted: bool,
}

pub(super) fn http_settings(
    settings: &MergedSettings,
    listeners: &[crate::ListenerConfig],
    report: &mut ConfigReport,
) -> HttpSettings {
    let mut addresses = Vec::new();
    for (is_encrypted, address) in address_items(settings) {
        match HostPort::parse(&address) {
            Ok(bind) => addresses.push(HttpAddress { bind, is_encrypted }),
            Err(error) => settings.reject(ADDRESS, error, report),
        }
    }
    let own = ListenerSettings::new(settings, HTTP_LISTENER);
    let tls = uses_tls(settings).then(|| tls_settings(own, SecurityProtocol::Ssl, report));
    let size = |name| usize::try_from(settings.number(name)).unwrap_or(usize::MAX);
    HttpSettings {
        addresses,
        tls: tls.flatten(),
        access: match settings.text("ottla.http.access").as_deref() {
            Some("anonymous") => HttpAccessSetting::Anonymous,
            Some("authenticated") => HttpAccessSetting::Authenticated,
            _ => HttpAccessSetting::Auto,
        },
        metrics_need_user: settings.text("ottla.http.authentication").as_deref() != Some("none"),
        hosts: settings.items("ottla.http.hosts"),
        takes_plaintext_passwords: settings.boolean("ottla.http.plaintext.passwords"),
        session_ms: settings.number("ottla.http.session.ms"),
        open_id: super::open_id::open_id_settings(settings, listeners, report),
        gateway_url: gateway_url(settings, report),
        gateway_consumers_max: size("ottla.gateway.consumers.max"),
        gateway_consumer_idle: Duration::from_millis(size("ottla.gateway.consumer.idle.ms") as u64),
        cluster_name: settings
            .text("ottla.console.cluster.name")
            .filter(|it| !it.is_empty()),
        cluster_color: settings
            .text("ottla.console.cluster.color")
            .unwrap_or_default(),
        search_bytes_max: size("ottla.http.search.bytes.max"),
        schema_bytes_max: size("ottla.schema.bytes.max"),
        registry_bytes_max: size("ottla.schemas.bytes.max"),
    }
}

fn gateway_url(settings: &MergedSettings, report: &mut ConfigReport) -> Option<String> {
    const NAME: &str = "ottla.gateway.advertised.url";
    let url = settings.text(NAME)?.trim_end_matches('/').to_owned();
    if !url.starts_with("http://") && !url.starts_with("https://") {
        let why = InvalidValueReason::OutOfRange("a URL that begins with http:// or https://");
        settings.reject(NAME, why, report);
    }
    Some(url)
}

pub(super) fn uses_tls(settings: &MergedSettings) -> bool {
    let items = address_items(settings);
    items.iter().any(|(is_encrypted, _)| *is_encrypted)
}

/// Whether each address begins with `https://`, and what follows.
fn address_items(settings: &MergedSettings) -> Vec<(bool, String)> {
    let Some(text) = settings.text(ADDRESS).filter(|text| text != "none") else {
        return Vec::new();
    };
    let item = |item: &str| match item.trim().split_once("://") {
        Some((scheme, rest)) if ["http", "https"].contains(&&*scheme.to_ascii_lowercase()) => (
            scheme.len() == "https".len(),
            rest.trim_end_matches('/').to_owned(),
        ),
        _ => (false, item.trim().to_owned()),
    };
    text.split(',').map(item).collect()
}
