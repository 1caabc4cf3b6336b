//! Brokers that are told by certificates. They use those of a listener, so only certificates of servers are accepted.

use std::collections::BTreeSet;
use std::sync::Arc;

use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error, OtherError};

use super::super::client::{TrustedServerVerifier, trusted_server};
use super::super::error::TlsError;
use super::super::files::TlsFiles;
use super::super::provider;
use super::super::settings::TlsSettings;
use super::failure::NoBroker;
use super::peer_tls::{PeerTls, any_host};
use super::verifier::BrokerKeys;
use crate::distinguished_name::CertificateSubject;
use crate::name_mapping::NameMapping;
use crate::principal::Principal;

/// Whose certificates are those of brokers.
#[derive(Clone, Debug)]
pub struct BrokerNames {
    /// From the name in a certificate to that of its principal.
    pub mapping: NameMapping,
    /// Besides the principal of this broker's own certificate.
    pub super_users: BTreeSet<Principal>,
}

impl PeerTls {
    /// Uses the key of the listener with these settings. Brokers with the same principal are accepted, and super users.
    ///
    /// # Errors
    /// The key store or trust store cannot be used, or there is no key store.
    pub fn with_certificates(
        settings: &TlsSettings,
        files: &TlsFiles,
        names: BrokerNames,
    ) -> Result<PeerTls, TlsError> {
        let provider = provider::provider(&[])?;
        let own = files.own_key(settings, &provider)?;
        let (own, certificate) = own.ok_or(TlsError::NoKeyStore)?;
        let subject = CertificateSubject::read(&certificate)?;
        let trusted = match files.trusted(settings) {
            // Images without an operating system have none. Then only copies of this certificate are accepted.
            Err(TlsError::NoTrustStore) => vec![certificate],
            trusted => trusted?,
        };
        let revoked = files.revocation_lists(settings)?;
        let accepted = BrokerCertificates {
            trusted: trusted_server(trusted, &revoked, &provider, None)?,
            own_name: names.mapping.map(&subject.distinguished_name).ok(),
            names,
        };
        PeerTls::new(provider, accepted, Arc::clone(&own) as _, own)
    }
}

#[derive(Debug)]
struct BrokerCertificates {
    trusted: Arc<TrustedServerVerifier>,
    /// The name of this broker's own principal.
    own_name: Option<String>,
    names: BrokerNames,
}

impl BrokerCertificates {
    fn check_name(&self, shown: &CertificateDer<'_>) -> Result<(), NoBroker> {
        let subject = CertificateSubject::read(shown).map_err(|_| NoBroker::Nameless)?;
        let name = self.names.mapping.map(&subject.distinguished_name);
        // Certificates that have only host names would all be the same broker's.
        let name = name.ok().filter(|name| !name.is_empty());
        let name = name.ok_or(NoBroker::Nameless)?;
        let is_own = self.own_name.as_ref() == Some(&name);
        let principal = Principal::user(name);
        if is_own || self.names.super_users.contains(&principal) {
            Ok(())
        } else {
            Err(NoBroker::Principal(principal))
        }
    }
}

impl BrokerKeys for BrokerCertificates {
    const IS_RAW: bool = false;

    fn check(
        &self,
        shown: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Error> {
        self.trusted
            .verify_server_cert(shown, intermediates, &any_host(), &[], now)?;
        self.check_name(shown)
            .map_err(|why| CertificateError::Other(OtherError(Arc::new(why))).into())
    }
}
