//! Which certificates of a peer are accepted, as Java decides it: those that a CA in the trust store has signed, and
//! those that are in the trust store themselves.
//!
//! Invariant: a certificate vouches for others only if it is marked as a CA, or if it is a self-signed certificate of
//! X.509 version 1, which cannot have that mark.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, ServerName, SignatureVerificationAlgorithm,
    UnixTime,
};
use rustls::{CertificateError, DistinguishedName, Error, OtherError, RootCertStore};
use webpki::{
    CertRevocationList, EndEntityCert, KeyUsage, OwnedCertRevocationList, RevocationOptionsBuilder,
    UnknownStatusPolicy,
};
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Version};
use x509_parser::time::ASN1Time;

use super::normalized::{HostNames, NormalizedCertificate};
use super::signatures;

#[derive(Debug)]
pub(super) struct TrustStore {
    certificates: Vec<CertificateDer<'static>>,
    authorities: RootCertStore,
    revoked: Vec<CertRevocationList<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

/// What a certificate has to be valid for.
#[derive(Clone, Copy)]
pub(super) enum Purpose<'a> {
    Client,
    AnyServer,
    Server(&'a ServerName<'a>, HostNames),
}

/// A reason to reject a certificate for which rustls has no readable text.
#[derive(Debug, thiserror::Error)]
pub(super) enum UnusableCertificate {
    #[error(
        "the signature algorithm of the certificate or its CA is not supported: sign it with SHA-256, SHA-384 or \
         SHA-512, and with an RSA key of at least 2048 bits or an elliptic curve key"
    )]
    Algorithm,
    #[error(
        "the extended key usage of the certificate does not allow this use: a client needs clientAuth, and a \
         broker needs serverAuth"
    )]
    Purpose,
    #[error("the certificate belongs to a CA, and its key usage does not include digitalSignature")]
    OnlyForSigningCertificates,
    #[error("the certificate is signed by a certificate that is not marked as a CA")]
    IssuerIsNoCa,
    #[error("the certificate or its chain is invalid ({0})")]
    Other(webpki::Error),
}

impl TrustStore {
    /// # Errors
    /// A revocation list is malformed.
    pub(super) fn new(
        certificates: Vec<CertificateDer<'static>>,
        revoked: &[CertificateRevocationListDer<'_>],
        provider: &CryptoProvider,
    ) -> Result<TrustStore, Error> {
        let mut authorities = RootCertStore::empty();
        let of_authorities = certificates.iter().filter(|it| is_authority(it)).cloned();
        authorities.add_parsable_certificates(of_authorities);
        let revoked = revoked.iter().map(|list| {
            let list = OwnedCertRevocationList::from_der(list);
            list.map(CertRevocationList::from).map_err(|why| {
                Error::General(format!("a certificate revocation list is invalid ({why})"))
            })
        });
        Ok(TrustStore {
            certificates,
            authorities,
            revoked: revoked.collect::<Result<_, _>>()?,
            algorithms: provider.signature_verification_algorithms,
        })
    }

    /// The names by which peers choose a certificate that we accept.
    pub(super) fn subjects(&self) -> Vec<DistinguishedName> {
        let mut all = RootCertStore::empty();
        all.add_parsable_certificates(self.certificates.iter().cloned());
        all.subjects()
    }

    /// Verifies the certificate that a peer has presented, with the other certificates that it has sent.
    pub(super) fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        purpose: Purpose<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let (usage, names) = match purpose {
            Purpose::Client => (KeyUsage::client_auth(), HostNames::AlternativeNames),
            Purpose::AnyServer => (KeyUsage::server_auth(), HostNames::AlternativeNames),
            Purpose::Server(_, names) => (KeyUsage::server_auth(), names),
        };
        let normalized = NormalizedCertificate::new(certificate, names);
        match self.verify_chain(&normalized, intermediates, usage, now) {
            Ok(()) => {}
            Err(why) if self.is_trusted_directly(certificate, &why) => {
                check_validity(certificate, now)?;
            }
            Err(why) => return Err(translate(why)),
        }
        let Purpose::Server(host, _) = purpose else {
            return Ok(());
        };
        EndEntityCert::try_from(&normalized.der)
            .and_then(|parsed| parsed.verify_is_valid_for_subject_name(host))
            .map_err(translate)
    }

    fn verify_chain(
        &self,
        first: &NormalizedCertificate<'_>,
        intermediates: &[CertificateDer<'_>],
        usage: KeyUsage,
        now: UnixTime,
    ) -> Result<(), webpki::Error> {
        if self.authorities.is_empty() {
            return Err(webpki::Error::UnknownIssuer);
        }
        let algorithms = signatures::algorithms(&self.algorithms, first);
        let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
            algorithms.iter().map(|it| it as _).collect();
        let lists: Vec<_> = self.revoked.iter().collect();
        // The list of one CA says nothing about the certificates of others.
        let revocation = RevocationOptionsBuilder::new(&lists)
            .ok()
            .map(|it| it.with_status_policy(UnknownStatusPolicy::Allow).build());
        let (parsed, roots) = (
            EndEntityCert::try_from(&first.der)?,
            &self.authorities.roots,
        );
        parsed
            .verify_for_usage(
                &algorithms,
                roots,
                intermediates,
                now,
                usage,
                revocation,
                None,
            )
            .map(drop)
    }

    /// Whether the certificate is in the trust store, and the failure of its chain says nothing against it.
    fn is_trusted_directly(&self, certificate: &CertificateDer<'_>, why: &webpki::Error) -> bool {
        use webpki::Error as Why;
        self.certificates.contains(certificate)
            && match why {
                Why::UnknownIssuer
                | Why::EndEntityUsedAsCa
                | Why::UnsupportedCertVersion
                | Why::UnsupportedCriticalExtension => true,
                Why::CertRevoked => false,
                // A CA could sign any other certificate for its key.
                _ => is_authority(certificate),
            }
    }
}

fn is_authority(certificate: &CertificateDer<'_>) -> bool {
    let Ok((_, certificate)) = X509Certificate::from_der(certificate) else {
        return false;
    };
    let is_self_signed = certificate.subject().as_raw() == certificate.issuer().as_raw();
    certificate.is_ca() || certificate.version() == X509Version::V1 && is_self_signed
}

fn check_validity(certificate: &CertificateDer<'_>, now: UnixTime) -> Result<(), Error> {
    let bad = Error::InvalidCertificate(CertificateError::BadEncoding);
    let (_, certificate) = X509Certificate::from_der(certificate).map_err(|_| bad.clone())?;
    let now = i64::try_from(now.as_secs()).map_err(|_| bad.clone())?;
    let now = ASN1Time::from_timestamp(now).map_err(|_| bad)?;
    if certificate.validity().is_valid_at(now) {
        Ok(())
    } else if now < certificate.validity().not_before {
        Err(CertificateError::NotValidYet.into())
    } else {
        Err(CertificateError::Expired.into())
    }
}

/// rustls chooses the alert for the peer by the kind of error.
fn translate(why: webpki::Error) -> Error {
    use webpki::Error as Why;
    let other = |why: UnusableCertificate| CertificateError::Other(OtherError(Arc::new(why)));
    Error::InvalidCertificate(match why {
        Why::CertExpired { .. } | Why::InvalidCertValidity => CertificateError::Expired,
        Why::CertNotValidYet { .. } => CertificateError::NotValidYet,
        Why::CertRevoked => CertificateError::Revoked,
        Why::UnknownIssuer => CertificateError::UnknownIssuer,
        Why::InvalidSignatureForPublicKey => CertificateError::BadSignature,
        Why::CertNotValidForName(names) => CertificateError::NotValidForNameContext {
            expected: names.expected,
            presented: names.presented,
        },
        Why::UnsupportedSignatureAlgorithmContext(_)
        | Why::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            other(UnusableCertificate::Algorithm)
        }
        Why::RequiredEkuNotFoundContext(_) => other(UnusableCertificate::Purpose),
        Why::CaUsedAsEndEntity => other(UnusableCertificate::OnlyForSigningCertificates),
        Why::EndEntityUsedAsCa => other(UnusableCertificate::IssuerIsNoCa),
        why => other(UnusableCertificate::Other(why)),
    })
}
