//! Where a client gets its access tokens: from a file that another program writes, or from an authorization server that
//! grants them for the client's own id and secret (RFC 6749, section 4.4).

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use ottla_http_client::{
    AuthorizationRequest, HeaderValue, HttpError, Url, ask_authorization_server, is_encrypted,
    parse_url,
};
use ottla_platform::files::read_limited;
use ottla_platform::work::blocking;
use ottla_security::jaas::LoginModule;
use ottla_security::secret::Secret;
use ottla_security::tls::options::trust_store_in_jaas;
use ottla_security::tls::{ClientConfig, FILE_BYTES_MAX, web_client_config};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;

use super::error::SecurityError;
use super::settings::SecuritySettings;

const URL: &str = "sasl.oauthbearer.token.endpoint.url";
const CLIENT_ID: (&str, &str) = (
    "sasl.oauthbearer.client.credentials.client.id",
    "sasl.oauthbearer.client.id",
);
const CLIENT_SECRET: (&str, &str) = (
    "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.client.secret",
);
const SCOPE: &str = "sasl.oauthbearer.scope";
/// The longest token that is read from a file.
const TOKEN_BYTES_MAX: u64 = 64 << 10;

pub(crate) enum AccessTokens {
    File(PathBuf),
    Server(Box<TokenEndpoint>),
}

pub(crate) struct TokenEndpoint {
    url: Url,
    client_id: String,
    client_secret: Secret,
    scope: Option<String>,
    tls: Option<Arc<ClientConfig>>,
}

/// Why a client has no access token.
#[derive(Debug, thiserror::Error)]
pub enum AccessTokenError {
    #[error("{URL}: {0}")]
    Server(#[from] HttpError),
    #[error("{URL}: the server's response has no access_token")]
    NoToken,
    #[error("{}: {why}", file.display())]
    File { file: PathBuf, why: std::io::Error },
}

#[derive(Deserialize)]
struct TokenResponse {
    access_token: String,
}

/// The address may have a password.
impl fmt::Debug for AccessTokens {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AccessTokens::File(file) => formatter.debug_tuple("File").field(file).finish(),
            AccessTokens::Server(_) => formatter.write_str("Server"),
        }
    }
}

impl AccessTokens {
    /// `module` has Kafka's older way to name the client.
    pub(super) fn open(
        settings: &SecuritySettings,
        module: Option<&LoginModule>,
    ) -> Result<AccessTokens, SecurityError> {
        let url = settings
            .text(URL)
            .ok_or(SecurityError::NoCredentials(URL))?;
        if let Some(path) = url.strip_prefix("file:") {
            let path = path.strip_prefix("//").unwrap_or(path);
            return Ok(AccessTokens::File(PathBuf::from(path)));
        }
        let url = parse_url(&url).map_err(|_| SecurityError::TokenUrl)?;
        let option = |name: &str| module?.options.get(name).cloned();
        let either = |(kafka, librdkafka), in_jaas| {
            let named = settings.either(kafka, librdkafka)?;
            let given = named.or_else(|| option(in_jaas));
            given.ok_or(SecurityError::NoCredentials(kafka))
        };
        let scope = settings.secret(SCOPE).or_else(|| option("scope"));
        let trust_store = match module {
            Some(module) => trust_store_in_jaas(&module.options)
                .map_err(|why| SecurityError::from(("ssl.truststore.location", why)))?,
            None => None,
        };
        let tls = if is_encrypted(&url) {
            let read = |path: &Path| read_limited(path, FILE_BYTES_MAX);
            Some(web_client_config(trust_store, read).map_err(Arc::new)?)
        } else {
            None
        };
        Ok(AccessTokens::Server(Box::new(TokenEndpoint {
            url,
            client_id: either(CLIENT_ID, "clientId")?.expose().to_owned(),
            client_secret: either(CLIENT_SECRET, "clientSecret")?,
            scope: scope.map(|scope| scope.expose().to_owned()),
            tls,
        })))
    }

    /// A new token for each authentication: the last one may have expired.
    pub(crate) async fn token(&self) -> Result<Secret, AccessTokenError> {
        match self {
            AccessTokens::Server(endpoint) => endpoint.token().await,
            AccessTokens::File(file) => {
                let path = file.clone();
                let read = blocking(move || read_limited(&path, TOKEN_BYTES_MAX)).await;
                let bytes = read.and_then(|read| read);
                let bytes = bytes.map_err(|why| AccessTokenError::File {
                    file: file.clone(),
                    why,
                })?;
                Ok(Secret::new(String::from_utf8_lossy(&bytes).trim()))
            }
        }
    }
}

impl TokenEndpoint {
    async fn token(&self) -> Result<Secret, AccessTokenError> {
        let credentials = format!("{}:{}", self.client_id, self.client_secret.expose());
        let header = format!("Basic {}", BASE64_STANDARD.encode(credentials));
        let mut header = HeaderValue::try_from(header).expect("base64 is valid in a header");
        header.set_sensitive(true);
        let scope = self.scope.as_deref().map(url_encoded);
        let request = AuthorizationRequest {
            authorization: Some(header),
            form: Some(match scope {
                Some(scope) => format!("grant_type=client_credentials&scope={scope}"),
                None => "grant_type=client_credentials".to_owned(),
            }),
        };
        let response = ask_authorization_server(&self.url, request, self.tls.as_ref()).await?;
        let response: TokenResponse =
            serde_json::from_slice(&response).map_err(|_| AccessTokenError::NoToken)?;
        Ok(Secret::new(response.access_token))
    }
}

fn url_encoded(text: &str) -> String {
    // Only the unreserved characters of RFC 3986 stay as they are.
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    utf8_percent_encode(text, ENCODED).to_string()
}
