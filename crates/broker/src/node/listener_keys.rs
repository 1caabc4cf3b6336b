//! Keys and certificates of listeners with TLS: read at the start, and again when a file has changed. Connections that are
//! open keep theirs, and a bad file changes nothing.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::Arc;

use ottla_config::{Config, HTTP_LISTENER};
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
    settings: TlsSettings,
    tls: Arc<ListenerTls>,
    /// The files that were read last, whether they could be used or not.
    files: TlsFiles,
    /// The files whose content is in use.
    used: TlsFiles,
    /// Whom the certificate in use names.
    subject: Arc<Mutex<CertificateSubject>>,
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
        let listeners = config.listeners.iter().map(|it| (&*it.name, &it.tls));
        for (name, settings) in listeners.chain([(HTTP_LISTENER, &config.http.tls)]) {
            // A Kafka listener may have the name of the HTTP port, and then has its keys.
            if let Some(settings) = settings.as_ref().filter(|_| keys.tls(name).is_none()) {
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
        found.used.certificates(&found.settings)
    }

    /// TLS between brokers with the key of the listener with this name.
    pub(super) fn peer_tls(
        &self,
        listener: &str,
        super_users: BTreeSet<Principal>,
    ) -> Result<PeerTls, TlsError> {
        let found = self.0.iter().find(|it| it.name == listener);
        let TlsListener { settings, used, .. } = found.ok_or(TlsError::NoKeyStore)?;
        let names = BrokerNames {
            mapping: name_mapping(settings),
            super_users,
        };
        PeerTls::with_certificates(settings, used, names)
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

    /// Reads the files again and again, until the runtime stops.
    pub(super) async fn follow_changes(
        mut self,
        config: Arc<Config>,
        on_change: impl Fn(&ListenerKeys) + Clone + Send + 'static,
    ) {
        let mut ticks = interval(config.security.key_reload_interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.tick().await;
        while !self.0.is_empty() {
            ticks.tick().await;
            let on_change = on_change.clone();
            let reloading = blocking(move || {
                let changed = self.0.iter_mut().filter_map(|it| it.reload().then_some(()));
                if changed.count() > 0 {
                    on_change(&self);
                }
                self
            });
            self = match reloading.await {
                Ok(reloaded) => reloaded,
                Err(_) => return,
            };
        }
    }
}

impl TlsListener {
    fn load(name: &str, settings: &TlsSettings) -> Result<TlsListener, TlsError> {
        let files = TlsFiles::read(settings, read)?;
        let ServerTls { config, subject } = server_tls(settings, &files)?;
        Ok(TlsListener {
            name: name.to_owned(),
            settings: settings.clone(),
            tls: Arc::new(ListenerTls::new(config, name_mapping(settings))),
            used: files.clone(),
            files,
            subject: Arc::new(Mutex::new(subject)),
        })
    }

    /// Whether new keys are in use.
    fn reload(&mut self) -> bool {
        let reloaded = self.try_reload();
        let listener = &self.name;
        match reloaded {
            Ok(None) => false,
            Ok(Some(name)) => {
                tracing::info!(%listener, certificate = name, "Reloaded the TLS key files for new connections");
                true
            }
            Err(error) => {
                tracing::error!(
                    %listener, %error,
                    "Could not reload the changed TLS key files; the listener keeps its previous keys and \
                     certificates"
                );
                false
            }
        }
    }

    /// The name in the new certificate, if the files have changed. Files that cannot be used are tried once.
    fn try_reload(&mut self) -> Result<Option<String>, ReloadError> {
        let files = TlsFiles::read(&self.settings, read)?;
        if files == self.files {
            return Ok(None);
        }
        self.files = files.clone();
        match self.load_replacement(&files) {
            Ok((new, used)) => Ok(Some(self.use_new(new, used))),
            Err(error) => {
                // New trusted certificates and revocation lists count even if the new key does not.
                let with_old_key = files.with_key_store_of(&self.used);
                if with_old_key != self.used {
                    let new = server_tls(&self.settings, &with_old_key)?;
                    self.use_new(new, with_old_key);
                }
                Err(error)
            }
        }
    }

    fn load_replacement(&self, files: &TlsFiles) -> Result<(ServerTls, TlsFiles), ReloadError> {
        let new = server_tls(&self.settings, files)?;
        check_replacement(&self.subject.lock(), &new.subject, &self.settings)?;
        Ok((new, files.clone()))
    }

    /// Returns whom the certificate names.
    fn use_new(&mut self, new: ServerTls, used: TlsFiles) -> String {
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

fn read(path: &Path) -> io::Result<Vec<u8>> {
    files::read_limited(path, FILE_BYTES_MAX)
}
