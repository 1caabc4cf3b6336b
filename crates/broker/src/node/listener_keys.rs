//! Keys and certificates of listeners with TLS: read at the start, and again when a file or a dynamic config has
//! changed. Connections that are open keep theirs, and a bad file changes nothing.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use ottla_broker_state::dynamic_config::{DynamicConfig, KeyStoreCheck};
use ottla_config::Config;
use ottla_network::metrics::Metrics;
use ottla_network::server::ListenerTls;
use ottla_platform::files;
use ottla_platform::work::blocking;
use ottla_security::distinguished_name::CertificateSubject;
use ottla_security::name_mapping::NameMapping;
use ottla_security::principal::Principal;
use ottla_security::tls::peer::{BrokerNames, PeerTls};
use ottla_security::tls::{
    FILE_BYTES_MAX, ReplacementError, ServerTls, TlsError, TlsFiles, TlsSettings,
    check_replacement, server_tls,
};
use parking_lot::Mutex;
use tokio::time::{MissedTickBehavior, interval};

use super::startup_context::StartError;

/// The listeners with TLS.
pub(super) struct ListenerKeys(Vec<TlsListener>);

struct TlsListener {
    name: String,
    tls: Arc<ListenerTls>,
    /// What was read last, whether it could be used or not.
    tried: KeyFiles,
    used: KeyFiles,
    /// Whom the certificate in use names.
    subject: Arc<Mutex<CertificateSubject>>,
}

/// Settings, with the contents of the files that they name.
#[derive(Clone, PartialEq)]
struct KeyFiles {
    settings: TlsSettings,
    files: TlsFiles,
}

/// Why changed key files are not used.
#[derive(Debug, thiserror::Error)]
enum ReloadError {
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("the new certificate was rejected: {0}")]
    Replacement(#[from] ReplacementError),
}

impl ListenerKeys {
    /// Reads the keys of all listeners.
    pub(super) fn load(config: &Config) -> Result<ListenerKeys, StartError> {
        let mut keys = ListenerKeys(Vec::new());
        for (name, settings) in config.tls_listeners() {
            // A Kafka listener may have the name of the HTTP port, and then has its keys.
            if keys.tls(name).is_none() {
                let loaded = TlsListener::load(name, settings);
                keys.0.push(loaded.map_err(|source| StartError::Tls {
                    listener: name.to_owned(),
                    source,
                })?);
            }
        }
        Ok(keys)
    }

    /// The TLS configuration of the listener with this name, if it has TLS.
    pub(super) fn tls(&self, listener: &str) -> Option<Arc<ListenerTls>> {
        let found = self.0.iter().find(|it| it.name == listener);
        found.map(|listener| Arc::clone(&listener.tls))
    }

    /// The certificates of the listener with this name, in PEM and in one line.
    pub(super) fn certificates(&self, listener: &str) -> Option<String> {
        let found = self.0.iter().find(|it| it.name == listener)?;
        found.used.files.certificates(&found.used.settings)
    }

    /// TLS between brokers with the key of the listener with this name.
    pub(super) fn peer_tls(
        &self,
        listener: &str,
        super_users: BTreeSet<Principal>,
    ) -> Result<PeerTls, TlsError> {
        let found = self.0.iter().find(|it| it.name == listener);
        let KeyFiles { settings, files } = &found.ok_or(TlsError::NoKeyStore)?.used;
        let names = BrokerNames {
            mapping: name_mapping(settings),
            super_users,
        };
        PeerTls::with_certificates(settings, files, names)
    }

    /// Shows when the certificates expire.
    pub(super) fn register_expiry(&self, metrics: &Metrics) {
        let subject =
            |listener: &TlsListener| (listener.name.clone(), Arc::clone(&listener.subject));
        let subjects: Vec<_> = self.0.iter().map(subject).collect();
        metrics.register_collector(move |page| {
            let mut family = page.family("ottla_tls_certificate_expiry_timestamp_seconds");
            for (listener, subject) in &subjects {
                let seconds = subject.lock().valid_until_ms / 1000;
                family.sample(&[("listener", listener)], seconds);
            }
        });
    }

    /// Uses the key stores that the dynamic configs name, before the listeners open. Returns whether they differ from the
    /// static ones. As after any restart, a certificate may be for another subject.
    pub(super) fn start_with(&mut self, current: &Config) -> bool {
        self.reload(current, Replacement::Any)
    }

    /// Reads the files again and again, and whenever the dynamic configs change, until the runtime stops.
    pub(super) async fn follow_changes(
        mut self,
        dynamic: Arc<DynamicConfig>,
        on_change: impl Fn(&ListenerKeys) + Clone + Send + 'static,
    ) {
        let (mut configs, mut checks) = (
            dynamic.watch_broker_config(),
            dynamic.take_key_store_checks(),
        );
        // The first tick is immediate, which covers a change since the listeners were opened.
        let mut ticks = interval(configs.borrow().security.key_reload_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while !self.0.is_empty() {
            let check = tokio::select! {
                _ = ticks.tick() => None,
                _ = configs.changed() => None,
                check = checks.recv() => check,
            };
            let (current, on_change) =
                (Arc::clone(&configs.borrow_and_update()), on_change.clone());
            let reloading = blocking(move || {
                let checked = check.map(|check| (self.check(&check.config, &current), check));
                let reloads = checked
                    .as_ref()
                    .is_none_or(|(result, check)| result.is_ok() && check.reloads);
                if reloads && self.reload(&current, Replacement::Checked) {
                    on_change(&self);
                }
                if let Some((outcome, KeyStoreCheck { result, .. })) = checked {
                    // The request may have timed out.
                    let _ = result.send(outcome);
                }
                self
            });
            self = match reloading.await {
                Ok(reloaded) => reloaded,
                Err(_) => return,
            };
        }
    }

    /// Whether the listeners could change to the key stores of the next configuration.
    fn check(&self, next: &Config, current: &Config) -> Result<(), String> {
        let is_changed = |it: &&TlsListener| it.settings_in(next) != it.settings_in(current);
        // A request that changes no value asks for the files to be read again.
        let is_reload = !self.0.iter().any(|it| is_changed(&it));
        for listener in self.0.iter().filter(|it| is_reload || is_changed(it)) {
            let new = KeyFiles::read(listener.settings_in(next)).map_err(ReloadError::from);
            let loaded = new.and_then(|new| listener.load_replacement(&new, Replacement::Checked));
            loaded.map_err(|why| format!("listener {}: {why}", listener.name))?;
        }
        Ok(())
    }

    /// Whether any listener has new keys.
    fn reload(&mut self, config: &Config, replacement: Replacement) -> bool {
        let mut has_new_keys = false;
        for listener in &mut self.0 {
            has_new_keys |= listener.reload(config, replacement);
        }
        has_new_keys
    }
}

/// What a new certificate may change.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Replacement {
    Any,
    Checked,
}

impl KeyFiles {
    fn read(settings: &TlsSettings) -> Result<KeyFiles, TlsError> {
        let read = |path: &Path| files::read_limited(path, FILE_BYTES_MAX);
        Ok(KeyFiles {
            files: TlsFiles::read(settings, read)?,
            settings: settings.clone(),
        })
    }

    fn with_key_store_of(&self, other: &KeyFiles) -> KeyFiles {
        KeyFiles {
            settings: TlsSettings {
                key_store: other.settings.key_store.clone(),
                key_password: other.settings.key_password.clone(),
                ..self.settings.clone()
            },
            files: self.files.with_key_store_of(&other.files),
        }
    }
}

impl TlsListener {
    fn load(name: &str, settings: &TlsSettings) -> Result<TlsListener, TlsError> {
        let used = KeyFiles::read(settings)?;
        let ServerTls { config, subject } = server_tls(settings, &used.files)?;
        Ok(TlsListener {
            name: name.to_owned(),
            tls: Arc::new(ListenerTls::new(config, name_mapping(settings))),
            tried: used.clone(),
            used,
            subject: Arc::new(Mutex::new(subject)),
        })
    }

    fn settings_in<'a>(&self, config: &'a Config) -> &'a TlsSettings {
        let found = config.tls_listeners().find(|(name, _)| *name == self.name);
        found.expect("dynamic configs do not remove listeners").1
    }

    /// Whether new keys or trusted certificates are in use.
    fn reload(&mut self, config: &Config, replacement: Replacement) -> bool {
        let before = self.used.clone();
        let reloaded = self.try_reload(self.settings_in(config), replacement);
        let listener = &self.name;
        match reloaded {
            Ok(None) => {}
            Ok(Some(name)) => {
                tracing::info!(%listener, certificate = name, "Reloaded the TLS key files for new connections");
            }
            Err(error) => tracing::error!(
                %listener, %error,
                "Could not reload the changed TLS key files; the listener keeps its previous keys and \
                 certificates"
            ),
        }
        self.used != before
    }

    /// The name in the new certificate, if the files have changed. Files that cannot be used are tried once.
    fn try_reload(
        &mut self,
        settings: &TlsSettings,
        replacement: Replacement,
    ) -> Result<Option<String>, ReloadError> {
        let new = KeyFiles::read(settings)?;
        if new == self.tried {
            return Ok(None);
        }
        self.tried = new.clone();
        match self.load_replacement(&new, replacement) {
            Ok(tls) => Ok(Some(self.use_new(tls, new))),
            Err(error) => {
                // New trusted certificates and revocation lists count even if the new key does not.
                let with_old_key = new.with_key_store_of(&self.used);
                if with_old_key != self.used {
                    let tls = server_tls(&with_old_key.settings, &with_old_key.files)?;
                    self.use_new(tls, with_old_key);
                }
                Err(error)
            }
        }
    }

    fn load_replacement(
        &self,
        new: &KeyFiles,
        replacement: Replacement,
    ) -> Result<ServerTls, ReloadError> {
        let tls = server_tls(&new.settings, &new.files)?;
        if replacement == Replacement::Checked {
            check_replacement(&self.subject.lock(), &tls.subject, &new.settings)?;
        }
        Ok(tls)
    }

    /// Returns whom the certificate names.
    fn use_new(&mut self, new: ServerTls, used: KeyFiles) -> String {
        self.tls.set_config(new.config);
        self.used = used;
        let name = new.subject.distinguished_name.clone();
        *self.subject.lock() = new.subject;
        name
    }
}

fn name_mapping(settings: &TlsSettings) -> NameMapping {
    NameMapping::parse(&settings.principal_mapping_rules).expect("the configuration was checked")
}
