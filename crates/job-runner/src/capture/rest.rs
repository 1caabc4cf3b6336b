//! A client of an Iceberg REST catalog.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ottla_config::CatalogSettings;
use ottla_http_client::{
    AccessTokens, AwsError, AwsIdentity, AwsSource, Method, OAuthClient, is_encrypted, parse_url,
    region_for, transfer_json, web_endpoint,
};
use ottla_iceberg::error::TableError;
use ottla_iceberg::metadata::{METADATA_BYTES_MAX, TableMetadata, check_size};
use ottla_job_rules::function::frames::shortened;
use ottla_security::destinations::parse_web_url;
use ottla_security::tls::ClientConfig;
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use super::table::LoadedTable;
use crate::trust::load_trust;

const REQUEST_TIME_MAX: Duration = Duration::from_secs(30);
const SESSION_SECONDS_MAX: u64 = 1800;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

#[derive(Debug, thiserror::Error)]
pub(crate) enum CatalogError {
    #[error("the request to the catalog has failed: {0}")]
    Request(String),
    #[error("the catalog returned HTTP status {0}: {1}")]
    Rejected(u16, String),
    #[error("the catalog returned an invalid table: {0}")]
    InvalidTable(serde_json::Error),
    #[error(transparent)]
    TooLarge(#[from] TableError),
    #[error("the catalog returned HTTP status {0} for {1}: {2}")]
    Denied(u16, String, String),
    #[error("cannot sign the request to the catalog: {0}")]
    Aws(#[from] AwsError),
    #[error("cannot get a token for the catalog: {0}")]
    NoToken(String),
    #[error("{0}")]
    Trust(String),
    #[error(
        "the catalog overrides its URI with one that is invalid or not encrypted: correct that in the catalog"
    )]
    InvalidOverride,
}

pub(super) struct RestCatalog {
    settings: CatalogSettings,
    session: Mutex<Option<Arc<CatalogSession>>>,
}

struct CatalogSession {
    tls: Option<Arc<ClientConfig>>,
    credential: CatalogCredential,
    /// The URL of the namespaces.
    base: String,
    ends_at: Instant,
}

enum CatalogCredential {
    None,
    Token(String),
    OAuth(Box<AccessTokens>),
    /// With the name of the service.
    Aws(Box<AwsIdentity>, String),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct TableResponse {
    metadata_location: Option<String>,
    metadata: TableMetadata,
}

fn encoded(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// AWS has the message at the top level. Its later lines can repeat the request, with the session token.
fn reason_in(body: &[u8]) -> String {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let reasons = [
        &body["error"]["message"],
        &body["message"],
        &body["Message"],
    ];
    let reason = reasons
        .into_iter()
        .find_map(|it| it.as_str()?.lines().next());
    shortened(reason.unwrap_or("it gave no reason"))
}

fn rejection((status, body): (u16, Vec<u8>)) -> CatalogError {
    CatalogError::Rejected(status, reason_in(&body))
}

/// The URI for all further requests. The token must not leave an encrypted connection.
fn effective_uri<'a>(configured: &'a str, config: &'a Value) -> Result<&'a str, CatalogError> {
    let Some(uri) = config["overrides"]["uri"].as_str() else {
        return Ok(configured);
    };
    let is_tls = |url| parse_url(url).map(|it| is_encrypted(&it)).ok();
    let is_safe = is_tls(uri).is_some() && is_tls(uri) >= is_tls(configured);
    is_safe
        .then_some(uri.trim_end_matches('/'))
        .ok_or(CatalogError::InvalidOverride)
}

/// Returns `None` for the status `expected`.
fn table_in(response: (u16, Vec<u8>), expected: u16) -> Result<Option<LoadedTable>, CatalogError> {
    if response.0 != 200 {
        return if response.0 == expected {
            Ok(None)
        } else {
            Err(rejection(response))
        };
    }
    let table: TableResponse =
        serde_json::from_slice(&response.1).map_err(CatalogError::InvalidTable)?;
    Ok(Some(LoadedTable {
        metadata: table.metadata,
        location: table.metadata_location.unwrap_or_default(),
        version: None,
    }))
}

impl RestCatalog {
    pub(super) fn new(settings: CatalogSettings) -> RestCatalog {
        RestCatalog {
            settings,
            session: Mutex::default(),
        }
    }

    /// S3 Tables keeps each table in a bucket of its own, also behind the endpoint of AWS Glue.
    pub(super) fn chooses_locations(&self) -> bool {
        let CatalogSettings {
            signing_name,
            warehouse,
            ..
        } = &self.settings;
        signing_name.as_ref().is_some_and(|it| it == "s3tables")
            || warehouse
                .as_ref()
                .is_some_and(|it| it.contains(":s3tablescatalog/"))
    }

    pub(super) async fn load(&self, name: &str) -> Result<Option<LoadedTable>, CatalogError> {
        table_in(
            self.call(&format!("{}/{name}", self.tables_path()), None)
                .await?,
            404,
        )
    }

    /// Returns `None` if the table exists.
    pub(super) async fn create(
        &self,
        name: &str,
        table: &TableMetadata,
    ) -> Result<Option<LoadedTable>, CatalogError> {
        // If this fails, the namespace exists, or the next request says what is wrong.
        let levels = Vec::from_iter(self.settings.namespace.split('.'));
        for depth in 1..=levels.len() {
            let namespace = json!({"namespace": levels[..depth], "properties": {}});
            match self.call("", Some(namespace)).await {
                Ok(_) | Err(CatalogError::Denied(..)) => {}
                Err(error) => return Err(error),
            }
        }
        table_in(
            self.call(
                &self.tables_path(),
                Some(table.creation_request(name, !self.chooses_locations())),
            )
            .await?,
            409,
        )
    }

    /// Returns `None` if a requirement does not hold.
    pub(super) async fn commit(
        &self,
        name: &str,
        request: Value,
    ) -> Result<Option<LoadedTable>, CatalogError> {
        table_in(
            self.call(&format!("{}/{name}", self.tables_path()), Some(request))
                .await?,
            409,
        )
    }

    fn tables_path(&self) -> String {
        format!(
            "/{}/tables",
            encoded(&self.settings.namespace.replace('.', "\u{1f}"))
        )
    }

    async fn call(&self, path: &str, body: Option<Value>) -> Result<(u16, Vec<u8>), CatalogError> {
        let known = self
            .session
            .lock()
            .clone()
            .filter(|it| Instant::now() < it.ends_at);
        let session = if let Some(known) = known {
            known
        } else {
            Arc::new(self.open_session().await?)
        };
        let response = session.send(&format!("{}{path}", session.base), body).await;
        *self.session.lock() = response.is_ok().then_some(session);
        response
    }

    async fn open_session(&self) -> Result<CatalogSession, CatalogError> {
        let settings = &self.settings;
        let mut session = CatalogSession {
            tls: None,
            credential: CatalogCredential::None,
            base: String::new(),
            ends_at: Instant::now() + Duration::from_secs(SESSION_SECONDS_MAX),
        };
        session.trust(settings, &settings.uri).await?;
        session.trust(settings, &settings.token_endpoint).await?;
        session.credential = match (
            &settings.token,
            &settings.credential,
            &settings.signing_name,
        ) {
            (Some(token), ..) => {
                CatalogCredential::Token(format!("Bearer {}", token.expose().trim()))
            }
            (None, Some(client), _) => {
                CatalogCredential::OAuth(session.tokens(settings, client.expose())?.into())
            }
            (None, None, Some(service)) => {
                let identity = AwsIdentity::new(AwsSource::Environment { profile: None }, None);
                CatalogCredential::Aws(identity.into(), service.clone())
            }
            (None, None, None) => CatalogCredential::None,
        };
        let query = settings
            .warehouse
            .as_ref()
            .map(|it| format!("?warehouse={}", encoded(it)))
            .unwrap_or_default();
        let response = session
            .send(&format!("{}/v1/config{query}", settings.uri), None)
            .await?;
        let config: Value = serde_json::from_slice(&response.1)
            .ok()
            .filter(|_| response.0 == 200)
            .ok_or_else(|| rejection(response))?;
        let prefix = ["overrides", "defaults"]
            .into_iter()
            .find_map(|it| config[it]["prefix"].as_str());
        let uri = effective_uri(&settings.uri, &config)?;
        session.trust(settings, uri).await?;
        session.base = format!(
            "{uri}/v1/{}namespaces",
            prefix.map(|it| format!("{it}/")).unwrap_or_default()
        );
        Ok(session)
    }
}

impl CatalogSession {
    /// Loads the CA certificates if this is the first URL that needs them.
    async fn trust(&mut self, settings: &CatalogSettings, url: &str) -> Result<(), CatalogError> {
        if self.tls.is_none() && parse_url(url).is_ok_and(|it| is_encrypted(&it)) {
            let loading = load_trust(
                settings.trust_store.clone(),
                "ottla.capture.catalog.ssl.ca.location",
            );
            self.tls = Some(loading.await.map_err(CatalogError::Trust)?);
        }
        Ok(())
    }

    fn tokens(
        &self,
        settings: &CatalogSettings,
        credential: &str,
    ) -> Result<AccessTokens, CatalogError> {
        let (id, secret) = credential.split_once(':').ok_or_else(|| {
            CatalogError::NoToken(
                "ottla.capture.catalog.credential must have the form ID:SECRET".to_owned(),
            )
        })?;
        let client = OAuthClient {
            id,
            secret,
            scope: Some(&*settings.scope).filter(|it| !it.is_empty()),
            parameters: settings.token_parameters.as_deref(),
        };
        let url = parse_url(&settings.token_endpoint)
            .map_err(|it| CatalogError::NoToken(it.to_string()))?;
        Ok(AccessTokens::new(
            web_endpoint(url, self.tls.clone()),
            &client,
        ))
    }

    /// Returns the headers that authenticate a request, and names their credential for messages.
    async fn authenticate(
        &self,
        (method, url): (&Method, &str),
        body: Option<&str>,
    ) -> Result<(Vec<(String, String)>, String), CatalogError> {
        let (authorization, name) = match &self.credential {
            CatalogCredential::None => (None, "a request without credentials"),
            CatalogCredential::Token(token) => (Some(token.clone()), "ottla.capture.catalog.token"),
            CatalogCredential::OAuth(tokens) => {
                let token = tokens.authorization().await.map_err(|it| {
                    CatalogError::NoToken(format!("{it}: check ottla.capture.catalog.credential"))
                });
                (
                    Some(token?),
                    "the token of ottla.capture.catalog.credential",
                )
            }
            CatalogCredential::Aws(identity, service) => {
                let url = parse_web_url(url).map_err(CatalogError::Request)?;
                let region = region_for(url.host_str().unwrap_or_default()).await?;
                let request = (method.as_str(), &url);
                let signing = identity.sign(&region, |it| {
                    let name = format!("the AWS credentials of {}", it.credentials.origin);
                    (
                        it.headers(service, request, body.unwrap_or_default().as_bytes()),
                        name,
                    )
                });
                return Ok(signing.boxed().await?);
            }
        };
        let header = authorization.map(|it| ("authorization".to_owned(), it));
        Ok((Vec::from_iter(header), name.to_owned()))
    }

    async fn send(&self, url: &str, body: Option<Value>) -> Result<(u16, Vec<u8>), CatalogError> {
        let failed = |why: &dyn std::fmt::Display| CatalogError::Request(why.to_string());
        let (body, mut response) = (body.map(|it| it.to_string()), Vec::new());
        let method = if body.is_some() {
            Method::POST
        } else {
            Method::GET
        };
        let (headers, credential) = self.authenticate((&method, url), body.as_deref()).await?;
        let url = parse_url(url).map_err(|it| failed(&it))?;
        let take = |_, piece: &[u8]| {
            response.extend_from_slice(piece);
            response.len() <= METADATA_BYTES_MAX
        };
        let sending = transfer_json((method, &url), headers, body, self.tls.as_ref(), take);
        let status = timeout(REQUEST_TIME_MAX, sending)
            .await
            .map_err(|_| failed(&"it does not respond"))?
            .map_err(|it| failed(&it))?;
        check_size(&response)?;
        match status.as_u16() {
            status @ (401 | 403 | 419) => Err(CatalogError::Denied(
                status,
                credential,
                reason_in(&response),
            )),
            status => Ok((status, response)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_override_of_the_uri_is_followed_unless_it_drops_encryption() {
        let follow = |configured, uri: Value| {
            let config = json!({"overrides": {"uri": uri}});
            effective_uri(configured, &config).map(str::to_owned).ok()
        };
        assert_eq!(
            follow("http://a", json!("https://b/c/")).unwrap(),
            "https://b/c"
        );
        assert_eq!(follow("https://a", Value::Null).unwrap(), "https://a");
        assert_eq!(follow("https://a", json!("http://b")), None);
        assert_eq!(follow("http://a", json!("b")), None);
    }
}
