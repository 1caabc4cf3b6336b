//! A listener's end of TLS.

use std::sync::Arc;

use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier;

use super::error::TlsError;
use super::files::TlsFiles;
use super::provider;
use super::settings::{ClientAuth, TlsSettings};
use super::trust_store::TrustStore;
use super::trusted_client::TrustedClientVerifier;
use crate::distinguished_name::CertificateSubject;

/// What a listener needs for TLS.
pub struct ServerTls {
    pub config: Arc<ServerConfig>,
    /// Whom the listener's certificate names.
    pub subject: CertificateSubject,
}

/// Prepares TLS for a listener.
///
/// # Errors
/// A key store or trust store cannot be used, or is missing.
pub fn server_tls(settings: &TlsSettings, files: &TlsFiles) -> Result<ServerTls, TlsError> {
    let provider = provider::provider(&settings.cipher_suites)?;
    let own = files.own_key(settings, &provider)?;
    let (key, certificate) = own.ok_or(TlsError::NoKeyStore)?;
    let subject = CertificateSubject::read(&certificate)?;
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&provider::versions(&settings.versions))?;
    let builder = match settings.client_auth {
        ClientAuth::None => builder.with_no_client_auth(),
        ClientAuth::Requested | ClientAuth::Required => {
            builder.with_client_cert_verifier(client_verifier(settings, files, &provider)?)
        }
    };
    let mut config = builder.with_cert_resolver(key);
    match settings.client_auth {
        ClientAuth::None => config.ticketer = provider::tickets()?,
        // A resumed session would skip the certificate, which may have expired or been revoked.
        ClientAuth::Requested | ClientAuth::Required => {
            config.session_storage = Arc::new(NoServerSessionStorage {});
            config.send_tls13_tickets = 0;
        }
    }
    let config = Arc::new(config);
    Ok(ServerTls { config, subject })
}

fn client_verifier(
    settings: &TlsSettings,
    files: &TlsFiles,
    provider: &Arc<CryptoProvider>,
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let (trusted, revoked) = (files.trusted(settings)?, files.revocation_lists(settings)?);
    let is_mandatory = settings.client_auth == ClientAuth::Required;
    let trust_store = TrustStore::new(trusted, &revoked, provider)?;
    let verifier = TrustedClientVerifier::new(trust_store, provider, is_mandatory);
    Ok(Arc::new(verifier))
}
