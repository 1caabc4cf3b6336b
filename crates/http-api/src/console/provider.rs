//! The requests to the OpenID Connect provider: for its endpoints, and for the tokens of a user who has signed in there.

use std::sync::Arc;
use std::time::Duration;

use ottla_http_client::{
    HttpError, TokenError, ask_authorization_server, client_authorization, parse_url,
    request_token, web_endpoint,
};
use ottla_platform::files;
use ottla_platform::work::blocking;
use ottla_security::oauth::open_id::{
    IssuedTokens, OpenIdError, OpenIdSettings, PendingSignIn, ProviderMetadata,
};
use ottla_security::tls::{ClientConfig, FILE_BYTES_MAX, web_client_config};
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

const METADATA_AGE_MAX: Duration = Duration::from_secs(300);
/// Anybody can begin a sign-in, which must not flood a provider that is down.
const FAILURE_AGE_MAX: Duration = Duration::from_secs(2);
const EXCHANGES_AT_ONCE_MAX: usize = 16;

pub(crate) struct IdentityProvider {
    /// With the time until which it is used. The lock is held during the request.
    discovered: Mutex<Option<(Instant, Discovered)>>,
    exchanges: Semaphore,
}

type Discovered = Result<Arc<ProviderEndpoints>, SingleSignOnError>;

pub(super) struct ProviderEndpoints {
    pub(super) metadata: ProviderMetadata,
    tls: Option<Arc<ClientConfig>>,
}

#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum SingleSignOnError {
    #[error(transparent)]
    Protocol(#[from] OpenIdError),
    #[error("the provider's discovery document cannot be read: {0}")]
    Discovery(Arc<HttpError>),
    #[error("the provider has not exchanged the code for tokens: {0}")]
    Exchange(#[from] TokenError),
    #[error("the provider has refused it: {0}")]
    Refused(String),
    #[error(
        "too many of the user's groups are named in ACLs and tenants for a cookie to hold them: have the provider send fewer"
    )]
    TooManyGroups,
    #[error("the cluster is still initializing: try again later")]
    Initializing,
}

impl Default for IdentityProvider {
    fn default() -> Self {
        IdentityProvider {
            discovered: Mutex::default(),
            exchanges: Semaphore::new(EXCHANGES_AT_ONCE_MAX),
        }
    }
}

impl IdentityProvider {
    pub(super) async fn endpoints(&self, settings: &OpenIdSettings) -> Discovered {
        let mut known = self.discovered.lock().await;
        if let Some((_, discovered)) = known.as_ref().filter(|it| Instant::now() < it.0) {
            return discovered.clone();
        }
        let discovered = discover(settings).await.map(Arc::new);
        let age_max = if discovered.is_ok() {
            METADATA_AGE_MAX
        } else {
            FAILURE_AGE_MAX
        };
        *known = Some((Instant::now() + age_max, discovered.clone()));
        discovered
    }

    pub(super) async fn exchange(
        &self,
        (settings, endpoints): (&OpenIdSettings, &ProviderEndpoints),
        pending: &PendingSignIn,
        code: &str,
    ) -> Result<IssuedTokens, SingleSignOnError> {
        let (mut fields, mut authorization) =
            (Vec::from(pending.token_request(settings, code)), None);
        match &settings.client_secret {
            Some(secret) if endpoints.metadata.takes_basic_secret() => {
                authorization = Some(client_authorization(&settings.client_id, secret.expose()))
            }
            secret => {
                fields.push(("client_id", settings.client_id.clone()));
                fields.extend(
                    secret
                        .iter()
                        .map(|it| ("client_secret", it.expose().to_owned())),
                );
            }
        }
        let form = form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        let _turn = self.exchanges.acquire().await;
        let url = parse_url(&endpoints.metadata.token_endpoint)
            .map_err(|it| TokenError::Unreachable(it.to_string()))?;
        let (endpoint, request) = (
            web_endpoint(url, endpoints.tls.clone()),
            (authorization, form),
        );
        let response = request_token(&endpoint, &request, settings.client_secret.as_ref()).await?;
        Ok(IssuedTokens::read(&response)?)
    }
}

async fn discover(settings: &OpenIdSettings) -> Result<ProviderEndpoints, SingleSignOnError> {
    let failed = |error| SingleSignOnError::Discovery(Arc::new(error));
    let store = settings.trust_store.clone();
    let tls = blocking(move || {
        web_client_config(store, |path| files::read_limited(path, FILE_BYTES_MAX))
    })
    .await;
    // Without it, a request that needs TLS says so.
    let tls = tls.ok().and_then(Result::ok);
    let url = parse_url(&settings.discovery_url()).map_err(failed)?;
    let json = ask_authorization_server(&url, None, tls.as_ref())
        .await
        .map_err(failed)?;
    Ok(ProviderEndpoints {
        metadata: ProviderMetadata::read(&json, &settings.issuer)?,
        tls,
    })
}
