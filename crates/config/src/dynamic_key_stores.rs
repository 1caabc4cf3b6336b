//! The key stores and trust stores of listeners, as dynamic configs of one broker. As in Kafka, such a config needs the
//! prefix of its listener: `listener.name.ssl.ssl.keystore.location`.

use ottla_metadata::image::Configs;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::tls::TlsSettings;
use ottla_security::tls::options::{
    AUTHORITIES, CERTIFICATES, KEY, KEY_PASSWORD, KEY_STORE, TRUST_STORE,
};

use super::error::ConfigError;
use super::http::HTTP_LISTENER;
use super::key::SettingDefinition;
use super::keys;
use super::listener_setting_names::LISTENER_PREFIX;
use super::listener_settings::ListenerSettings;
use super::report::ConfigReport;
use super::settings::MergedSettings;
use super::tls::tls_settings;
use super::typed::Config;

const CHANGEABLE: [&str; 10] = [
    KEY_STORE.location,
    KEY_STORE.kind,
    KEY_STORE.password,
    KEY,
    KEY_PASSWORD,
    CERTIFICATES,
    TRUST_STORE.location,
    TRUST_STORE.kind,
    TRUST_STORE.password,
    AUTHORITIES,
];

/// Why dynamic configs do not describe usable key stores.
#[derive(Debug, thiserror::Error)]
pub enum KeyStoreConfigError {
    #[error(
        "{0} does not name a listener of this broker that uses TLS; write the listener's name in lowercase"
    )]
    NoListener(String),
    #[error("the trust store of listener {0} cannot be removed while the broker is running")]
    TrustStoreRemoved(String),
    #[error(transparent)]
    Invalid(#[from] ConfigError),
}

/// Whether a setting can be changed at run time if it has the prefix of a listener.
pub fn is_dynamic_for_listeners(name: &str) -> bool {
    CHANGEABLE.contains(&name)
}

/// The listener and the definition in the name of such a config.
pub fn key_store_setting(name: &str) -> Option<(&str, &'static SettingDefinition)> {
    let rest = name.strip_prefix(LISTENER_PREFIX)?;
    CHANGEABLE.iter().find_map(|key| {
        let listener = rest.strip_suffix(key)?.strip_suffix('.')?;
        Some((listener, keys::find(key)?))
    })
}

impl Config {
    /// The name and TLS settings of each listener that has them, and of the HTTP port.
    pub fn tls_listeners(&self) -> impl Iterator<Item = (&str, &TlsSettings)> {
        let listeners = self.listeners.iter().map(|it| (&*it.name, &it.tls));
        let all = listeners.chain([(HTTP_LISTENER, &self.http.tls)]);
        all.filter_map(|(name, tls)| Some((name, tls.as_ref()?)))
    }

    /// Whether a config for key stores names a listener with TLS.
    ///
    /// # Errors
    /// It does not.
    pub fn check_key_store_listener(&self, config: &str) -> Result<(), KeyStoreConfigError> {
        let named = key_store_setting(config).map(|(listener, _)| listener);
        let mut names = self
            .tls_listeners()
            .map(|(name, _)| name.to_ascii_lowercase());
        if names.any(|name| Some(&*name) == named) {
            Ok(())
        } else {
            Err(KeyStoreConfigError::NoListener(config.to_owned()))
        }
    }

    /// This static configuration, with the key stores that the dynamic configs of this broker name. Configs for
    /// listeners that it no longer has are ignored.
    ///
    /// # Errors
    /// The settings of a listener contradict each other.
    pub fn with_key_stores(&self, configs: &Configs) -> Result<Config, KeyStoreConfigError> {
        let mut settings = self.settings.clone();
        for (name, text) in configs {
            if let Some((_, key)) = key_store_setting(name) {
                settings.override_with(name, key, text);
            }
        }
        let mut config = self.clone();
        let listeners = config
            .listeners
            .iter_mut()
            .map(|it| (&*it.name, it.protocol, &mut it.tls));
        let http = (HTTP_LISTENER, SecurityProtocol::Ssl, &mut config.http.tls);
        for (name, protocol, tls) in listeners.chain([http]) {
            if let Some(tls) = tls {
                *tls = changed_tls(&settings, name, protocol, tls)?;
            }
        }
        Ok(config)
    }
}

fn changed_tls(
    settings: &MergedSettings,
    listener: &str,
    protocol: SecurityProtocol,
    started: &TlsSettings,
) -> Result<TlsSettings, KeyStoreConfigError> {
    let mut report = ConfigReport::default();
    let changed = tls_settings(
        ListenerSettings::new(settings, listener),
        protocol,
        &mut report,
    );
    report.check()?;
    let changed = changed.expect("the report has the problems of invalid settings");
    // The listener would trust every CA of the operating system.
    if started.trust_store.is_some() && changed.trust_store.is_none() {
        return Err(KeyStoreConfigError::TrustStoreRemoved(listener.to_owned()));
    }
    Ok(changed)
}
