//! The settings of the HTTP port and of the schema registry.

use std::time::Duration;

use ottla_protocol::address::Address;
use ottla_security::oauth::open_id::OpenIdSettings;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::tls::TlsSettings;

use super::error::InvalidValueReason;
use super::listener_settings::ListenerSettings;
use super::listeners::ListenerConfig;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::tls::tls_settings;

pub use ottla_metadata::image::HTTP_LISTENER;

const ADDRESS: &str = "ottla.http.address";
const PLAINTEXT_PASSWORDS: &str = "ottla.http.plaintext.passwords";

#[derive(Clone, Debug, PartialEq)]
pub struct HttpSettings {
    /// `ottla.http.address`; empty if the port is disabled.
    pub addresses: Vec<HttpAddress>,
    /// If an address begins with `https://`.
    pub tls: Option<TlsSettings>,
    /// Whether `listener.name.http.ssl.client.auth` is set.
    pub has_own_client_auth: bool,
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
    /// `ottla.console.url`, without a path.
    pub console_url: Option<String>,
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
    pub bind: Address,
    pub encryption: HttpEncryption,
}

#[derive(Clone, Debug, PartialEq)]
pub enum HttpEncryption {
    None,
    /// The address begins with `https://`, and uses [`HttpSettings::tls`].
    Own,
    /// The address has no scheme, and would be the only way to read records there in clear text. Other machines therefore
    /// need TLS, with the settings of the listener with this name.
    OfListener(String),
}

pub(super) fn http_settings(
    settings: &mut MergedSettings,
    listeners: &[ListenerConfig],
    report: &mut ConfigReport,
) -> HttpSettings {
    let addresses = addresses(settings, listeners, report);
    let settings = &*settings;
    let own = ListenerSettings::new(settings, HTTP_LISTENER);
    let tls = uses_tls(settings).then(|| tls_settings(own, SecurityProtocol::Ssl, report));
    let size = |name| usize::try_from(settings.number(name)).unwrap_or(usize::MAX);
    HttpSettings {
        addresses,
        tls: tls.flatten(),
        has_own_client_auth: own.has_own("ssl.client.auth"),
        access: match settings.text("ottla.http.access").as_deref() {
            Some("anonymous") => HttpAccessSetting::Anonymous,
            Some("authenticated") => HttpAccessSetting::Authenticated,
            _ => HttpAccessSetting::Auto,
        },
        metrics_need_user: settings.text("ottla.http.authentication").as_deref() != Some("none"),
        hosts: settings.items("ottla.http.hosts"),
        takes_plaintext_passwords: settings.boolean(PLAINTEXT_PASSWORDS),
        session_ms: settings.number("ottla.http.session.ms"),
        console_url: super::open_id::console_url(settings, report),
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

fn addresses(
    settings: &mut MergedSettings,
    listeners: &[ListenerConfig],
    report: &mut ConfigReport,
) -> Vec<HttpAddress> {
    let mut addresses = Vec::new();
    for (scheme, address) in address_items(settings) {
        let bind = Address::parse(&address);
        let Ok(bind) = bind.map_err(|error| settings.reject(ADDRESS, error, report)) else {
            continue;
        };
        let encryption = match scheme {
            Some(Scheme::Https) => HttpEncryption::Own,
            // That setting says that something else encrypts the connections, such as a proxy.
            None if !settings.boolean(PLAINTEXT_PASSWORDS) => encryption_at(&bind, listeners),
            Some(Scheme::Http) | None => HttpEncryption::None,
        };
        addresses.push(HttpAddress { bind, encryption });
    }
    // Commands find the port by this setting.
    if addresses
        .iter()
        .any(|it| matches!(it.encryption, HttpEncryption::OfListener(_)))
    {
        let urls = addresses.iter().map(|it| match it.encryption {
            HttpEncryption::None => format!("http://{}", it.bind),
            HttpEncryption::Own | HttpEncryption::OfListener(_) => format!("https://{}", it.bind),
        });
        settings.set_effective(ADDRESS, Vec::from_iter(urls).join(","));
    }
    addresses
}

/// For an address without a scheme.
fn encryption_at(bind: &Address, listeners: &[ListenerConfig]) -> HttpEncryption {
    let is_there = |it: &ListenerConfig| it.bind.is_wildcard() || it.bind.host == bind.host;
    if bind.is_loopback()
        || listeners
            .iter()
            .any(|it| !it.protocol.uses_tls() && is_there(it))
    {
        return HttpEncryption::None;
    }
    let encrypted = listeners.iter().filter(|it| it.protocol.uses_tls());
    let best = encrypted.min_by_key(|it| (!is_there(it), it.requires_certificate()));
    best.map_or(HttpEncryption::None, |it| {
        HttpEncryption::OfListener(it.name.clone())
    })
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
    items
        .iter()
        .any(|(scheme, _)| *scheme == Some(Scheme::Https))
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Scheme {
    Http,
    Https,
}

/// The scheme of each address, if it has one, and what follows.
fn address_items(settings: &MergedSettings) -> Vec<(Option<Scheme>, String)> {
    let Some(text) = settings.text(ADDRESS).filter(|text| text != "none") else {
        return Vec::new();
    };
    let item = |item: &str| {
        let (scheme, rest) = item.trim().split_once("://").unwrap_or_default();
        let scheme = match &*scheme.to_ascii_lowercase() {
            "http" => Scheme::Http,
            "https" => Scheme::Https,
            _ => return (None, item.trim().to_owned()),
        };
        (Some(scheme), rest.trim_end_matches('/').to_owned())
    };
    text.split(',').map(item).collect()
}
