//! Reads the public keys of authorization servers, again and again, for the listeners with OAUTHBEARER. While a server is
//! down, the old keys stay in use.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ottla_config::{Config, ListenerConfig};
use ottla_http_client::{
    HeaderValue, HttpError, Url, ask_authorization_server, is_encrypted, parse_url,
};
use ottla_network::metrics::{Counter, Metrics};
use ottla_network::server::TokenVerifier;
use ottla_platform::clock::Clock;
use ottla_platform::files;
use ottla_platform::work::blocking;
use ottla_security::oauth::{SigningKeys, SigningKeysError};
use ottla_security::sasl_settings::KeySetSettings;
use ottla_security::secret::without_url_credentials;
use ottla_security::tls::{ClientConfig, FILE_BYTES_MAX, web_client_config};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::startup_context::StartError;

/// How often tokens with unknown keys can have them read early, whatever clients send.
const EARLY_INTERVAL_MIN: Duration = Duration::from_secs(10);

/// The verifiers of the listeners, and the tasks that read their keys.
#[derive(Default)]
pub(super) struct TokenKeys {
    listeners: Vec<Arc<TokenListener>>,
    tasks: JoinSet<()>,
}

struct TokenListener {
    name: String,
    verifier: Arc<TokenVerifier>,
    failed_fetches: Counter,
}

enum KeySource {
    File(PathBuf),
    Server {
        url: Url,
        tls: Option<Arc<ClientConfig>>,
        token_file: Option<PathBuf>,
    },
}

/// Why keys could not be read.
#[derive(Debug, thiserror::Error)]
enum KeysError {
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    File(#[from] io::Error),
    #[error("the bearer token in {} cannot be used: {why}", file.display())]
    Token { file: PathBuf, why: io::Error },
    #[error(transparent)]
    Keys(#[from] SigningKeysError),
}

impl TokenKeys {
    /// Starts reading the keys of all listeners.
    pub(super) fn start(config: &Config, clock: &Arc<dyn Clock>) -> Result<TokenKeys, StartError> {
        let mut keys = TokenKeys::default();
        let passwords = config
            .listeners
            .iter()
            .filter_map(|it| it.sasl.as_ref()?.plain_users.as_ref());
        let users = BTreeSet::from_iter(passwords.flat_map(|it| it.keys().cloned()));
        for listener in &config.listeners {
            let sasl = listener.sasl.as_ref();
            let Some(settings) = sasl.and_then(|sasl| sasl.oauth.as_ref()) else {
                continue;
            };
            let served = Arc::new(TokenListener {
                name: listener.name.clone(),
                verifier: Arc::new(TokenVerifier::new(
                    settings,
                    users.clone(),
                    Arc::clone(clock),
                )),
                failed_fetches: Counter::default(),
            });
            if let Some(settings) = &settings.keys {
                let source = KeySource::open(listener, settings)?;
                keys.tasks
                    .spawn(refresh(Arc::clone(&served), source, settings.clone()));
            }
            keys.listeners.push(served);
        }
        Ok(keys)
    }

    /// The verifier of the listener with this name, if it has OAUTHBEARER.
    pub(super) fn verifier(&self, listener: &str) -> Option<Arc<TokenVerifier>> {
        let found = self.listeners.iter().find(|it| it.name == listener);
        found.map(|it| Arc::clone(&it.verifier))
    }

    /// Shows whether the listeners have keys.
    pub(super) fn register_metrics(&self, metrics: &Metrics) {
        let mut listeners = self.listeners.clone();
        listeners.retain(|it| !it.verifier.is_unsigned());
        metrics.register_collector(move |page| {
            let mut family = page.family("ottla_oauth_signing_keys");
            for listener in &listeners {
                family.sample(
                    &[("listener", &listener.name)],
                    listener.verifier.key_count(),
                );
            }
            let mut family = page.family("ottla_oauth_jwks_fetch_failures_total");
            for listener in &listeners {
                family.sample(
                    &[("listener", &listener.name)],
                    listener.failed_fetches.get(),
                );
            }
        });
    }

    pub(super) async fn stop(mut self) {
        self.tasks.shutdown().await;
    }
}

async fn refresh(served: Arc<TokenListener>, source: KeySource, settings: KeySetSettings) {
    let (listener, verifier) = (&served.name, &served.verifier);
    let url = without_url_credentials(settings.url.expose());
    let mut backoff = settings.retry_backoff;
    let mut logged = None;
    let mut last_early: Option<Instant> = None;
    loop {
        let pause = match source.read().await {
            Ok(keys) => {
                if logged.take().is_some() {
                    tracing::info!(
                        %listener, url,
                        "Fetching the OAuth signing keys (JWKS) succeeded after earlier failures"
                    );
                }
                verifier.refreshed(Some(keys));
                backoff = settings.retry_backoff;
                settings.refresh_interval
            }
            Err(error) => {
                served.failed_fetches.add(1);
                let reason = error.to_string();
                if logged.as_ref() != Some(&reason) {
                    tracing::warn!(
                        %listener, url, reason,
                        "Could not fetch the OAuth signing keys (JWKS); retrying"
                    );
                    logged = Some(reason);
                }
                verifier.refreshed(None);
                let pause = backoff;
                backoff = settings.retry_backoff_max.min(backoff * 2);
                pause
            }
        };
        let next = sleep(pause);
        tokio::pin!(next);
        loop {
            tokio::select! {
                () = &mut next => break,
                () = verifier.wants_keys() => {
                    if last_early.is_none_or(|last| last.elapsed() >= EARLY_INTERVAL_MIN) {
                        last_early = Some(Instant::now());
                        break;
                    }
                    verifier.refreshed(None);
                }
            }
        }
    }
}

impl KeySource {
    fn open(listener: &ListenerConfig, settings: &KeySetSettings) -> Result<KeySource, StartError> {
        let text = settings.url.expose();
        if let Some(path) = text.strip_prefix("file:") {
            // file:///keys.json and file:/keys.json are the same.
            let path = path.strip_prefix("//").unwrap_or(path);
            return Ok(KeySource::File(PathBuf::from(path)));
        }
        let url = parse_url(text).map_err(|source| StartError::TokenKeys {
            url: without_url_credentials(text),
            source,
        })?;
        let read = |path: &Path| files::read_limited(path, FILE_BYTES_MAX);
        let tls = match web_client_config(settings.trust_store.clone(), read) {
            Ok(tls) => Some(tls),
            // Only a redirect could lead to a server with TLS.
            Err(_) if !is_encrypted(&url) => None,
            Err(source) => {
                let listener = listener.name.clone();
                return Err(StartError::Tls { listener, source });
            }
        };
        let token_file = settings.token_file.clone();
        Ok(KeySource::Server {
            url,
            tls,
            token_file,
        })
    }

    async fn read(&self) -> Result<SigningKeys, KeysError> {
        match self {
            KeySource::File(path) => Ok(SigningKeys::read(&read_file(path).await?)?),
            KeySource::Server {
                url,
                tls,
                token_file,
            } => {
                let authorization = match token_file {
                    Some(file) => Some(bearer(file).await.map_err(|why| KeysError::Token {
                        file: file.clone(),
                        why,
                    })?),
                    None => None,
                };
                let json = ask_authorization_server(url, authorization, tls.as_ref()).await?;
                Ok(SigningKeys::read(&json)?)
            }
        }
    }
}

async fn bearer(file: &Path) -> io::Result<HeaderValue> {
    let bytes = read_file(file).await?;
    let token = ottla_config::text::decode(&bytes).map_err(io::Error::other)?;
    let header = HeaderValue::try_from(format!("Bearer {}", token.trim()));
    let mut header =
        header.map_err(|_| io::Error::other("it must be one line of ASCII characters"))?;
    header.set_sensitive(true);
    Ok(header)
}

async fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let path = path.to_owned();
    blocking(move || files::read_limited(&path, FILE_BYTES_MAX)).await?
}
