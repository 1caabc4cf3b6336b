//! The TLS settings of a listener.
//!
//! As in Kafka:
//! - a key store is a file, or a key and its certificates as PEM text;
//! - `ssl.client.auth` counts on a SASL_SSL listener only if it is set for this listener;
//! - clients need a certificate of an authority in the trust store, or of one that the operating system trusts if there
//!   is no trust store.

use std::path::PathBuf;

use ottla_security::name_mapping::NameMapping;
use ottla_security::protocol::SecurityProtocol;
use ottla_security::secret::Secret;
use ottla_security::tls::options::{
    self, AUTHORITIES, CERTIFICATES, CIPHERS, KEY, KEY_PASSWORD, KEY_STORE, OptionProblem,
    StoreNames, StoreOptions, SupportedItems, TRUST_STORE, TlsOptionError, VERSIONS,
};
use ottla_security::tls::{ClientAuth, KeyMaterial, ServerCheck, TlsSettings, TlsVersion};

use super::error::TlsProblem;
use super::listener_settings::ListenerSettings;
use super::report::ConfigReport;

const CERTIFICATE_FILE: &str = "ottla.ssl.certificate.location";
const CLIENT_AUTH: &str = "ssl.client.auth";
const MAPPING_RULES: &str = "ssl.principal.mapping.rules";

/// A problem with the setting of this name.
type SettingProblem = (&'static str, TlsProblem);

/// The settings of a listener with TLS; `None` if they are invalid, which is then in the report.
pub(super) fn tls_settings(
    settings: ListenerSettings<'_>,
    protocol: SecurityProtocol,
    report: &mut ConfigReport,
) -> Option<TlsSettings> {
    let mut reject = |(key, why): SettingProblem| settings.reject(key, why, report);
    let key_store = key_store(settings).map_err(&mut reject);
    let trust_store = trust_store(settings).map_err(&mut reject);
    let mapping_rules = mapping_rules(settings).map_err(&mut reject).ok();
    let versions = versions(settings, report);
    let cipher_suites = cipher_suites(settings, versions.as_deref(), report);
    let trust_store = trust_store.ok()?;
    let client_auth = client_auth(settings, protocol, report);
    if client_auth != ClientAuth::None && trust_store.is_none() {
        report.warn(format!(
            "listener {} accepts client certificates from every CA that the operating system trusts, as in \
             Kafka: set {} to trust only your own CAs",
            settings.listener, TRUST_STORE.location
        ));
    }
    Some(TlsSettings {
        key_store: Some(key_store.ok()?),
        key_password: settings.password(KEY_PASSWORD),
        trust_store,
        revocation_lists: settings.text("ottla.ssl.crl.location").map(PathBuf::from),
        client_auth,
        server_check: ServerCheck::default(),
        versions: versions?,
        cipher_suites: cipher_suites?,
        principal_mapping_rules: mapping_rules?,
        allow_dn_changes: settings.boolean("ssl.allow.dn.changes"),
        allow_san_changes: settings.boolean("ssl.allow.san.changes"),
    })
}

fn key_store(settings: ListenerSettings<'_>) -> Result<KeyMaterial, SettingProblem> {
    let pem = options::key_pem(settings.password(KEY), settings.password(CERTIFICATES));
    let store = pem.and_then(|pem| store(settings, &KEY_STORE, pem).material(&KEY_STORE));
    let material = store.map_err(of_option)?.ok_or_else(|| {
        let listener = settings.listener.to_owned();
        (KEY_STORE.location, TlsProblem::NoKey { listener })
    })?;
    // The certificate of all listeners does not belong to one listener's own key.
    let applies = settings.has_own(CERTIFICATE_FILE) || !settings.has_own(KEY_STORE.location);
    Ok(
        match (
            material,
            settings.text(CERTIFICATE_FILE).filter(|_| applies),
        ) {
            (KeyMaterial::File { path, .. }, Some(file)) => KeyMaterial::Files {
                key: path,
                certificates: file.into(),
            },
            (material, _) => material,
        },
    )
}

fn trust_store(settings: ListenerSettings<'_>) -> Result<Option<KeyMaterial>, SettingProblem> {
    let pem = settings
        .password(AUTHORITIES)
        .map(|text| (AUTHORITIES, text));
    let store = store(settings, &TRUST_STORE, pem);
    store.trusted().map_err(of_option)
}

fn store(
    settings: ListenerSettings<'_>,
    names: &StoreNames,
    pem: Option<(&'static str, Secret)>,
) -> StoreOptions {
    StoreOptions {
        location: settings.text(names.location),
        kind: settings.text(names.kind),
        password: settings.password(names.password),
        pem,
    }
}

fn of_option((key, why): OptionProblem) -> SettingProblem {
    (key, why.into())
}

fn mapping_rules(settings: ListenerSettings<'_>) -> Result<String, SettingProblem> {
    let rules = settings.text(MAPPING_RULES).unwrap_or_default();
    match NameMapping::parse(&rules) {
        Ok(_) => Ok(rules),
        Err(error) => Err((MAPPING_RULES, error.into())),
    }
}

fn client_auth(
    settings: ListenerSettings<'_>,
    protocol: SecurityProtocol,
    report: &mut ConfigReport,
) -> ClientAuth {
    let client_auth = match settings.text(CLIENT_AUTH).as_deref() {
        Some("required") => ClientAuth::Required,
        Some("requested") => ClientAuth::Requested,
        _ => ClientAuth::None,
    };
    let counts = protocol == SecurityProtocol::Ssl || settings.has_own(CLIENT_AUTH);
    if counts || client_auth == ClientAuth::None {
        return client_auth;
    }
    report.warn(format!(
        "{} has no effect on SASL listener {}, as in Kafka: set {} to use client certificates on this listener",
        settings.origin(CLIENT_AUTH),
        settings.listener,
        settings.own_name(CLIENT_AUTH)
    ));
    ClientAuth::None
}

fn versions(settings: ListenerSettings<'_>, report: &mut ConfigReport) -> Option<Vec<TlsVersion>> {
    let found = options::versions(&settings.items(VERSIONS));
    supported(VERSIONS, found, settings, report)
}

fn cipher_suites(
    settings: ListenerSettings<'_>,
    versions: Option<&[TlsVersion]>,
    report: &mut ConfigReport,
) -> Option<Vec<String>> {
    let found = options::cipher_suites(&settings.items(CIPHERS), versions);
    supported(CIPHERS, found, settings, report)
}

/// The items of a list that are supported, with a warning about the others.
fn supported<T>(
    key: &'static str,
    found: Result<SupportedItems<T>, TlsOptionError>,
    settings: ListenerSettings<'_>,
    report: &mut ConfigReport,
) -> Option<Vec<T>> {
    match found {
        Ok(SupportedItems { items, left_out }) => {
            if !left_out.is_empty() {
                report.warn(format!(
                    "{}: ignoring unsupported values: {}",
                    settings.origin(key),
                    left_out.join(", ")
                ));
            }
            Some(items)
        }
        Err(why) => {
            settings.reject(key, TlsProblem::from(why), report);
            None
        }
    }
}
