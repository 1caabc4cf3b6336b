//! Brokers that are told by a secret which all of them have. An Ed25519 key follows from it: each broker shows its public
//! half and accepts no other. Whoever connects sees that half and could compare it with guesses, so a secret has to be
//! long and random.

use std::sync::Arc;

use aws_lc_rs::signature::Ed25519KeyPair;
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::sign::CertifiedKey;
use rustls::{CertificateError, Error, OtherError};

use super::super::error::TlsError;
use super::super::provider;
use super::failure::NoBroker;
use super::peer_tls::PeerTls;
use super::verifier::BrokerKeys;
use crate::cluster_key::{ClusterKeyPurpose, cluster_key};
use crate::secret::Secret;

/// The fewest characters that a secret may have.
pub const PEER_SECRET_LENGTH_MIN: usize = 32;

impl PeerTls {
    /// Brokers with one of these secrets are accepted; this broker uses the first one.
    ///
    /// # Errors
    /// There is none.
    pub fn with_secrets(secrets: &[Secret]) -> Result<PeerTls, TlsError> {
        let provider = provider::provider(&[])?;
        let keys: Vec<CertifiedKey> = secrets
            .iter()
            .map(|secret| key_of(secret, &provider))
            .collect::<Result<_, _>>()?;
        let accepted = keys.iter().filter_map(|key| key.cert.first().cloned());
        let accepted = PublicKeys(accepted.collect());
        let own = keys.into_iter().next().ok_or(TlsError::NoKeyStore)?;
        let own = Arc::new(own);
        PeerTls::new(
            provider,
            accepted,
            Arc::new(AlwaysResolvesServerRawPublicKeys::new(Arc::clone(&own))),
            Arc::new(AlwaysResolvesClientRawPublicKeys::new(own)),
        )
    }
}

/// The key that follows from a secret, with its public half in place of a certificate.
fn key_of(secret: &Secret, provider: &CryptoProvider) -> Result<CertifiedKey, Error> {
    let seed = cluster_key(
        secret.expose().as_bytes(),
        ClusterKeyPurpose::PeerConnections,
    );
    let pair = Ed25519KeyPair::from_seed_unchecked(&seed)
        .and_then(|pair| Ok(pair.to_pkcs8v1()?))
        .expect("any 32 bytes are an Ed25519 key");
    let private = PrivatePkcs8KeyDer::from(pair.as_ref().to_vec());
    let key = provider.key_provider.load_private_key(private.into())?;
    let public: Option<SubjectPublicKeyInfoDer<'_>> = key.public_key();
    let public = public.ok_or_else(|| {
        Error::General(
            "cannot derive the TLS key for inter-broker connections from ottla.peer.secret"
                .to_owned(),
        )
    })?;
    let public = CertificateDer::from(public.as_ref().to_vec());
    Ok(CertifiedKey::new(vec![public], key))
}

/// The public halves of the accepted keys.
#[derive(Debug)]
struct PublicKeys(Vec<CertificateDer<'static>>);

impl BrokerKeys for PublicKeys {
    const IS_RAW: bool = true;

    fn check(
        &self,
        shown: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<(), Error> {
        if self.0.iter().any(|accepted| accepted == shown) {
            Ok(())
        } else {
            let why = OtherError(Arc::new(NoBroker::OtherSecret));
            Err(CertificateError::Other(why).into())
        }
    }
}
