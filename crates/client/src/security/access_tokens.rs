//! Where a client gets its access tokens: from a file that another program writes, or from an authorization server that
//! grants them for the client's own id and secret (RFC 6749, section 4.4).

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ottla_http_client::{OAuthClient, TokenError, is_encrypted, parse_url, web_endpoint};
use ottla_platform::files::read_limited;
use ottla_platform::work::blocking;
use ottla_security::jaas::LoginModule;
use ottla_security::secret::Secret;
use ottla_security::tls::options::trust_store_in_jaas;
use ottla_security::tls::{FILE_BYTES_MAX, web_client_config};

use super::error::SecurityError;
use super::settings::{PARAMETERS, SecuritySettings};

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
    Server(Box<ottla_http_client::AccessTokens>),
}

/// Why a client has no access token.
#[derive(Debug, thiserror::Error)]
pub enum AccessTokenError {
    #[error("{URL}: {0}")]
    Server(#[from] TokenError),
    #[error("{}: {why}", file.display())]
    File { file: PathBuf, why: std::io::Error },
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
        let (id, secret) = (
            either(CLIENT_ID, "clientId")?,
            either(CLIENT_SECRET, "clientSecret")?,
        );
        let client = OAuthClient {
            id: id.expose(),
            secret: secret.expose(),
            scope: scope.as_ref().map(Secret::expose),
            parameters: settings.given(PARAMETERS).map(Secret::expose),
        };
        let tokens = ottla_http_client::AccessTokens::new(web_endpoint(url, tls), &client);
        Ok(AccessTokens::Server(Box::new(tokens)))
    }

    /// A new token for each authentication: the last one may have expired.
    pub(crate) async fn token(&self) -> Result<Secret, AccessTokenError> {
        match self {
            AccessTokens::Server(tokens) => Ok(Secret::new(tokens.new_token().await?.0)),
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
