//! A client's end of TLS.

use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, ServerName, UnixTime};
use rustls::{ClientConfig, Error};

use super::any_server::AnyServerVerifier;
use super::error::TlsError;
use super::files::TlsFiles;
use super::handshake_signatures::{HandshakeSignatures, ShownKey, verify_signatures_with};
use super::normalized::HostNames;
use super::provider;
use super::settings::{KeyMaterial, ServerCheck, TlsSettings, TlsVersion};
use super::trust_store::{Purpose, TrustStore};

/// Builds the TLS configuration for requests to a web server. Without a trust store, that of the operating system is used.
///
/// # Errors
/// The trust store cannot be read with `read` or cannot be used, or there is none.
pub fn web_client_config(
    trust_store: Option<KeyMaterial>,
    read: impl FnMut(&Path) -> io::Result<Vec<u8>>,
) -> Result<Arc<ClientConfig>, TlsError> {
    let settings = TlsSettings {
        trust_store,
        versions: vec![TlsVersion::Tls12, TlsVersion::Tls13],
        ..TlsSettings::default()
    };
    client_config(&settings, &TlsFiles::read(&settings, read)?)
}

/// Builds a client's TLS configuration.
///
/// # Errors
/// A key store or trust store cannot be used, or there is no trust store.
pub fn client_config(
    settings: &TlsSettings,
    files: &TlsFiles,
) -> Result<Arc<ClientConfig>, TlsError> {
    let provider = provider::provider(&settings.cipher_suites)?;
    let verifier: Arc<dyn ServerCertVerifier> = match settings.server_check {
        ServerCheck::Host | ServerCheck::Authority => trusted_server(
            files.trusted(settings)?,
            &files.revocation_lists(settings)?,
            &provider,
            host_names(settings),
        )?,
        ServerCheck::Nothing => Arc::new(AnyServerVerifier::new(&provider)),
    };
    let own = files.own_key(settings, &provider)?;
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&provider::versions(&settings.versions))?
        .dangerous() // see the verifiers
        .with_custom_certificate_verifier(verifier);
    let config = match own {
        Some((key, _)) => builder.with_client_cert_resolver(key),
        None => builder.with_no_client_auth(),
    };
    Ok(Arc::new(config))
}

/// Where the server's certificate has to name the host; `None` if it need not.
fn host_names(settings: &TlsSettings) -> Option<HostNames> {
    match (settings.server_check, &settings.trust_store) {
        (ServerCheck::Authority | ServerCheck::Nothing, _) => None,
        (ServerCheck::Host, Some(_)) => Some(HostNames::AlsoCommonName),
        // Public CAs verify host names only in the subject alternative names.
        (ServerCheck::Host, None) => Some(HostNames::AlternativeNames),
    }
}

pub(super) fn trusted_server(
    trusted: Vec<CertificateDer<'static>>,
    revoked: &[CertificateRevocationListDer<'static>],
    provider: &Arc<CryptoProvider>,
    host_names: Option<HostNames>,
) -> Result<Arc<TrustedServerVerifier>, TlsError> {
    Ok(Arc::new(TrustedServerVerifier {
        trust_store: TrustStore::new(trusted, revoked, provider)?,
        signatures: HandshakeSignatures::new(provider, ShownKey::Certificate),
        host_names,
    }))
}

/// Verifies servers' certificates.
#[derive(Debug)]
pub(super) struct TrustedServerVerifier {
    trust_store: TrustStore,
    signatures: HandshakeSignatures,
    /// `None` if the certificate need not name the host.
    host_names: Option<HostNames>,
}

impl ServerCertVerifier for TrustedServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let purpose = match self.host_names {
            Some(names) => Purpose::Server(server_name, names),
            None => Purpose::AnyServer,
        };
        self.trust_store
            .verify(end_entity, intermediates, purpose, now)?;
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures_with!(signatures);
}
