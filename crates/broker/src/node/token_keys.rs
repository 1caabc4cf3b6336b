//! Reads the public keys of authorization servers, again and again, for the listeners with OAUTHBEARER. While a server is
//! down, the old keys stay in use.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ottla_config::{Config, ListenerConfig};
use ottla_http_client::{HttpError, Url, fetch, is_encrypted, parse_url};
use ottla_network::server::TokenVerifier;
use ottla_platform::clock::Clock;
use ottla_platform::files;
use ottla_platform::work::blocking;
use ottla_security::oauth::{SigningKeys, SigningKeysError};
use ottla_security::sasl_settings::OauthSettings;
use ottla_security::tls::{
    ClientConfig, FILE_BYTES_MAX, TlsError, TlsFiles, TlsSettings, TlsVersion, client_config,
};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::startup_context::StartError;

/// How often tokens with unknown keys can have them read early, whatever clients send.
const EARLY_INTERVAL_MIN: Duration = Duration::from_secs(10);

/// The verifiers of the listeners, and the tasks that read their keys.
#[derive(Default)]
pub(super) struct TokenKeys {
    verifiers: Vec<(String, Arc<TokenVerifier>)>,
    tasks: JoinSet<()>,
}

enum KeySource {
    File(PathBuf),
    Server(Url, Option<Arc<ClientConfig>>),
}

/// Why keys could not be read.
#[derive(Debug, thiserror::Error)]
enum KeysError {
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    File(#[from] io::Error),
    #[error(transparent)]
    Keys(#[from] SigningKeysError),
}

impl TokenKeys {
    /// Starts reading the keys of all listeners.
    pub(super) fn start(config: &Config, clock: &Arc<dyn Clock>) -> Result<TokenKeys, StartError> {
        let mut keys = TokenKeys::default();
        for listener in &config.listeners {
            let sasl = listener.sasl.as_ref();
            let Some(settings) = sasl.and_then(|sasl| sasl.oauth.as_ref()) else {
                continue;
            };
            let source = KeySource::open(listener, settings)?;
            let verifier = TokenVerifier::new(settings.rules.clone(), Arc::clone(clock));
            let verifier = Arc::new(verifier);
            let name = listener.name.clone();
            keys.tasks.spawn(refresh(
                name.clone(),
                Arc::clone(&verifier),
                source,
                settings.clone(),
            ));
            keys.verifiers.push((name, verifier));
        }
        Ok(keys)
    }

    /// The verifier of the listener with this name, if it has OAUTHBEARER.
    pub(super) fn verifier(&self, listener: &str) -> Option<Arc<TokenVerifier>> {
        let found = self.verifiers.iter().find(|(name, _)| name == listener);
        found.map(|(_, verifier)| Arc::clone(verifier))
    }

    pub(super) async fn stop(mut self) {
        self.tasks.shutdown().await;
    }
}

async fn refresh(
    listener: String,
    verifier: Arc<TokenVerifier>,
    source: KeySource,
    settings: OauthSettings,
) {
    let mut backoff = settings.retry_backoff;
    let mut logged = None;
    let mut last_early: Option<Instant> = None;
    loop {
        let url = &settings.keys_url;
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
    fn open(listener: &ListenerConfig, settings: &OauthSettings) -> Result<KeySource, StartError> {
        if let Some(path) = settings.keys_url.strip_prefix("file:") {
            // file:///keys.json and file:/keys.json are the same.
            let path = path.strip_prefix("//").unwrap_or(path);
            return Ok(KeySource::File(PathBuf::from(path)));
        }
        let url = parse_url(&settings.keys_url).map_err(|source| StartError::TokenKeys {
            url: settings.keys_url.clone(),
            source,
        })?;
        let tls = if is_encrypted(&url) {
            Some(server_trust(settings))
        } else {
            None
        };
        let tls = tls.transpose().map_err(|source| StartError::Tls {
            listener: listener.name.clone(),
            source,
        })?;
        Ok(KeySource::Server(url, tls))
    }

    async fn read(&self) -> Result<SigningKeys, KeysError> {
        match self {
            KeySource::File(path) => {
                let path = path.clone();
                let json = blocking(move || files::read_limited(&path, FILE_BYTES_MAX)).await??;
                Ok(SigningKeys::read(&json)?)
            }
            KeySource::Server(url, tls) => {
                Ok(SigningKeys::read(&fetch(url, None, tls.as_ref()).await?)?)
            }
        }
    }
}

fn server_trust(settings: &OauthSettings) -> Result<Arc<ClientConfig>, TlsError> {
    let tls = TlsSettings {
        trust_store: settings.trust_store.clone(),
        versions: vec![TlsVersion::Tls12, TlsVersion::Tls13],
        ..TlsSettings::default()
    };
    let read = |path: &Path| files::read_limited(path, FILE_BYTES_MAX);
    client_config(&tls, &TlsFiles::read(&tls, read)?)
}
