//! Finds the built-in schema registry of the cluster that a client is connected to.
//!
//! A registry is used only if it reports the ID of that cluster. The first request to it has no password or token, so
//! a server that is evidently the wrong one never gets them. Unless the user has named the URL, they are sent only
//! over TLS, or to the loopback address of a broker on this machine.

use std::collections::BTreeSet;
use std::net::UdpSocket;

use futures::future::select_ok;
use ottla_client::{Address, Client};
use ottla_http_client::{HttpError, fetch, is_encrypted, parse_url};
use serde_json::Value;

use super::brokers::ClusterBrokers;
use crate::commands::schema::registry::RegistryConnection;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::own_tenants::own_tenants;

const ADDRESS: &str = "ottla.http.address";
const ADVERTISED_URL: &str = "ottla.gateway.advertised.url";
const DEFAULT_PORT: u16 = 9680;
const ID_PATH: &str = "/v1/metadata/id";
const ID_RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Escaping can double the size of the export, and the manifest must fit into one frame of the file.
const EXPORT_BYTES_MAX: usize = 100 << 20;

/// Parses the value of `--registry`.
pub(in crate::commands) fn named_url(text: &str) -> Result<String, CommandError> {
    if text.contains('@') {
        let why = "the --registry URL must not contain credentials: \
                   set sasl.username and sasl.password instead";
        return Err(CommandError::Usage(why.to_owned()));
    }
    let scheme = if text.contains("://") { "" } else { "http://" };
    let url = format!("{scheme}{}", text.trim_end_matches('/'));
    parse_url(&url).map_err(|error| CommandError::Usage(format!("--registry: {error}")))?;
    Ok(url)
}

/// Connects to the cluster's registry. The usual port is tried first, because reading the brokers' configs needs a permission.
pub(in crate::commands) async fn find_own(client: &Client) -> Result<RegistryConnection, String> {
    let cluster_id = client.view().cluster_id.clone().unwrap_or_default();
    if let Some(first) = client.config().bootstrap.first() {
        let usual = format!("http://{}", Address::new(&first.host, DEFAULT_PORT));
        if let Ok(registry) = Box::pin(open_verified(client, &cluster_id, usual, false)).await {
            return Ok(registry);
        }
    }
    let brokers = ClusterBrokers::read(client).await;
    Box::pin(find(
        client,
        &brokers.map_err(|it| escaped(&it.to_string()))?,
        None,
    ))
    .await
}

/// Connects to the named URL, or else to `schema.registry.url` or any address that a broker reports.
/// The error says why that is impossible.
pub(in crate::commands) async fn find(
    client: &Client,
    brokers: &ClusterBrokers,
    named: Option<&str>,
) -> Result<RegistryConnection, String> {
    let configured = client.config().registry_url.as_deref();
    let configured = configured.and_then(|it| named_url(it.split(',').next()?.trim()).ok());
    let given = named.map(str::to_owned).or(configured);
    let mut urls = match (named, discover(brokers)) {
        (None, Ok(urls)) => Vec::from_iter(urls),
        (_, Err(why)) if given.is_none() => return Err(why),
        _ => Vec::new(),
    };
    urls.extend(given.clone());
    let attempts = urls.into_iter().map(|url| {
        let is_named = given.as_ref() == Some(&url);
        Box::pin(open_verified(client, &brokers.cluster_id, url, is_named))
    });
    let (registry, _) = select_ok(attempts).await?;
    Ok(registry)
}

/// The whole registry, as `ottla schema export` prints it. The admin of a tenant gets what the tenant owns.
pub(in crate::commands) async fn export(
    client: &Client,
    registry: &RegistryConnection,
) -> Result<String, String> {
    let path = if own_tenants(client).await.is_empty() {
        "/_schemas"
    } else {
        "/_schemas?owned=true"
    };
    let bytes = get(registry, path, EXPORT_BYTES_MAX).await?;
    String::from_utf8(bytes).map_err(|_| "the registry's export is not valid UTF-8".to_owned())
}

/// The text of an error of the registry.
pub(in crate::commands) fn reason(error: CommandError) -> String {
    match error {
        CommandError::Usage(text) | CommandError::Failed(text) => text,
        CommandError::PartlyFailed
        | CommandError::DiskFailed
        | CommandError::OutputClosed
        | CommandError::DryRunEnded => "the request failed".to_owned(),
    }
}

/// Whether the brokers say that they have no HTTP port with a fixed number, as those of Apache Kafka do.
pub(super) fn is_absent(brokers: &ClusterBrokers) -> bool {
    let mut entries = brokers.configs.iter().flat_map(|it| &it.1);
    let has_port = entries.any(|it| {
        let setting = it.value.as_deref().filter(|_| it.name == ADDRESS);
        setting.is_some_and(|it| !urls_of(it, "localhost", true).is_empty())
    });
    !brokers.configs.is_empty() && !has_port
}

/// Returns at least one URL.
fn discover(brokers: &ClusterBrokers) -> Result<BTreeSet<String>, String> {
    let mut why = "the registry's address is unknown, because the brokers' configs cannot be \
                   read (this needs DESCRIBE_CONFIGS on the cluster)"
        .to_owned();
    let mut urls = BTreeSet::new();
    for (host, entries) in &brokers.configs {
        let setting = entries.iter().find(|it| it.name == ADDRESS);
        let Some(setting) = setting.and_then(|it| it.value.as_deref()) else {
            why = "the cluster has no built-in schema registry".to_owned();
            continue;
        };
        // Only an address of this machine can be bound. Nothing is sent.
        let is_local = UdpSocket::bind((host.as_str(), 0)).is_ok();
        urls.extend(urls_of(setting, host, is_local));
        let advertised = entries.iter().filter(|it| it.name == ADVERTISED_URL);
        urls.extend(
            advertised.filter_map(|it| Some(it.value.as_ref()?.trim_end_matches('/').to_owned())),
        );
        why = format!(
            "the brokers report no HTTP port that this machine can reach ({ADDRESS}={})",
            escaped(setting)
        );
    }
    if urls.is_empty() { Err(why) } else { Ok(urls) }
}

/// The URLs at which this machine may reach a broker with this `ottla.http.address`.
fn urls_of(setting: &str, advertised: &str, is_local: bool) -> Vec<String> {
    let mut urls = Vec::new();
    for item in setting.split(',').map(str::trim) {
        let (scheme, address) = item.split_once("://").unwrap_or(("http", item));
        let Ok(bind) = Address::parse(address.trim_end_matches('/')) else {
            continue;
        };
        if bind.port == 0 || (bind.is_loopback() && !is_local) {
            continue;
        }
        let scheme = scheme.to_ascii_lowercase();
        let mut add =
            |host: &str| urls.push(format!("{scheme}://{}", Address::new(host, bind.port)));
        // A certificate usually has only the advertised name.
        if bind.is_wildcard() || scheme == "https" {
            add(advertised);
        }
        if !bind.is_wildcard() {
            add(&bind.host);
        } else if is_local {
            add("127.0.0.1");
        }
    }
    urls
}

async fn open_verified(
    client: &Client,
    cluster_id: &str,
    url: String,
    is_named: bool,
) -> Result<RegistryConnection, String> {
    let shown = escaped(&url);
    let failed = |why: String| format!("{shown}: {why}");
    let id_url = parse_url(&format!("{url}{ID_PATH}")).map_err(|it| failed(it.to_string()))?;
    let registry = RegistryConnection::at(&url, client.config()).await;
    let registry = registry.map_err(|error| failed(reason(error)))?;
    let security = &registry.security;
    let address = id_url
        .authority()
        .and_then(|it| Address::parse(it.as_str()).ok());
    let is_private = is_encrypted(&id_url) || address.is_some_and(|it| it.is_loopback());
    if security.authorization.is_some() && !is_private && !is_named {
        let why = "credentials are not sent without TLS by default; to send them anyway, pass this URL with \
             --registry";
        return Err(failed(why.to_owned()));
    }
    let anonymous = fetch(&id_url, security.tls.as_ref()).await;
    let response = match anonymous {
        Ok(response) => response.to_vec(),
        Err(HttpError::Status(status)) if status.as_u16() == 401 => {
            get(&registry, ID_PATH, ID_RESPONSE_BYTES_MAX).await?
        }
        Err(error) => return Err(failed(error.to_string())),
    };
    let response: Value = serde_json::from_slice(&response).unwrap_or_default();
    if response["scope"]["clusters"]["kafka-cluster"].as_str() == Some(cluster_id) {
        Ok(registry)
    } else {
        let cluster = escaped(cluster_id);
        Err(failed(format!(
            "this is not the registry of cluster {cluster}: set --registry to the URL of a broker in that \
             cluster"
        )))
    }
}

async fn get(
    registry: &RegistryConnection,
    path: &str,
    bytes_max: usize,
) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let received = registry.request(path, None, |piece| {
        bytes.extend_from_slice(piece);
        bytes.len() <= bytes_max
    });
    Box::pin(received).await.map_err(reason)?;
    if bytes.len() > bytes_max {
        return Err(format!("the registry's response exceeds {bytes_max} bytes"));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loopback_address_is_used_only_for_a_broker_on_this_machine() {
        for (setting, is_local, expected) in [
            ("127.0.0.1:1", true, "http://127.0.0.1:1"),
            ("127.0.0.1:1", false, ""),
            ("0.0.0.0:1", true, "http://b:1 http://127.0.0.1:1"),
            ("[::1]:1, HTTPS://:2/", false, "https://b:2"),
            ("https://admin:1", false, "https://b:1 https://admin:1"),
            ("127.0.0.1:0", true, ""),
            ("none", true, ""),
        ] {
            assert_eq!(urls_of(setting, "b", is_local).join(" "), expected);
        }
    }

    #[test]
    fn a_named_url_gets_a_scheme_and_must_not_have_credentials() {
        assert_eq!(named_url("b:1/").unwrap(), "http://b:1");
        assert!(named_url("https://ann:secret@b").is_err());
        assert!(named_url("ftp://b").is_err());
    }
}
