//! Verifies the signature with which the other end of a handshake proves that it has its private key.
//!
//! Every verifier needs this, whichever certificates it trusts. For the signatures on certificates, see
//! [`super::signatures`].

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{
    CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer};
use rustls::{DigitallySignedStruct, Error, PeerIncompatible, SignatureScheme};

use super::normalized::readable;

/// How the other end shows its key, and in which versions of TLS.
#[derive(Clone, Copy, Debug)]
pub(super) enum ShownKey {
    /// In a certificate, with TLS 1.2 or 1.3.
    Certificate,
    /// In a certificate, with TLS 1.3 only.
    Tls13Certificate,
    /// Without a certificate, with TLS 1.3 only.
    Tls13Raw,
}

#[derive(Debug)]
pub(super) struct HandshakeSignatures {
    algorithms: WebPkiSupportedAlgorithms,
    shown_key: ShownKey,
}

impl HandshakeSignatures {
    pub(super) fn new(provider: &CryptoProvider, shown_key: ShownKey) -> HandshakeSignatures {
        HandshakeSignatures {
            algorithms: provider.signature_verification_algorithms,
            shown_key,
        }
    }

    pub(super) fn verify_tls12(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.shown_key {
            ShownKey::Certificate => {
                verify_tls12_signature(message, &readable(shown), signature, &self.algorithms)
            }
            ShownKey::Tls13Certificate | ShownKey::Tls13Raw => {
                Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
            }
        }
    }

    pub(super) fn verify_tls13(
        &self,
        message: &[u8],
        shown: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match self.shown_key {
            ShownKey::Certificate | ShownKey::Tls13Certificate => {
                verify_tls13_signature(message, &readable(shown), signature, &self.algorithms)
            }
            ShownKey::Tls13Raw => {
                let key = SubjectPublicKeyInfoDer::from(shown.as_ref());
                verify_tls13_signature_with_raw_key(message, &key, signature, &self.algorithms)
            }
        }
    }

    pub(super) fn schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

/// Implements the three methods that rustls requires of both `ServerCertVerifier` and `ClientCertVerifier`, with the
/// [`HandshakeSignatures`] in the named field.
macro_rules! verify_signatures_with {
    ($field:ident) => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            shown: &rustls::pki_types::CertificateDer<'_>,
            signature: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            self.$field.verify_tls12(message, shown, signature)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            shown: &rustls::pki_types::CertificateDer<'_>,
            signature: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            self.$field.verify_tls13(message, shown, signature)
        }

        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            self.$field.schemes()
        }
    };
}
pub(super) use verify_signatures_with;

#[cfg(test)]
mod tests {
    use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
    use rustls::internal::msgs::codec::Codec;

    use super::*;

    const MESSAGE: &[u8] = b"handshake";

    fn signatures(shown_key: ShownKey) -> HandshakeSignatures {
        HandshakeSignatures::new(&rustls::crypto::aws_lc_rs::default_provider(), shown_key)
    }

    /// A raw Ed25519 key, and its signature of `MESSAGE`.
    fn signed() -> (CertificateDer<'static>, DigitallySignedStruct) {
        const KEY_INFO_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";
        const SCHEME_AND_LENGTH: &[u8] = &[0x08, 0x07, 0, 64];
        let pair = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
        let key = [KEY_INFO_PREFIX, pair.public_key().as_ref()].concat();
        let encoded = [SCHEME_AND_LENGTH, pair.sign(MESSAGE).as_ref()].concat();
        // Decoding is the only way to build this type outside rustls.
        let signature = DigitallySignedStruct::read_bytes(&encoded).unwrap();
        (key.into(), signature)
    }

    #[test]
    fn a_raw_key_is_accepted_only_with_its_signature_of_the_message() {
        let (key, signature) = signed();
        let raw = signatures(ShownKey::Tls13Raw);
        assert!(raw.verify_tls13(MESSAGE, &key, &signature).is_ok());
        assert!(raw.verify_tls13(b"another", &key, &signature).is_err());
    }

    #[test]
    fn a_raw_key_is_rejected_where_a_certificate_is_expected() {
        let (key, signature) = signed();
        for shown_key in [ShownKey::Certificate, ShownKey::Tls13Certificate] {
            let signatures = signatures(shown_key);
            assert!(signatures.verify_tls12(MESSAGE, &key, &signature).is_err());
            assert!(signatures.verify_tls13(MESSAGE, &key, &signature).is_err());
        }
    }

    #[test]
    fn tls_1_2_is_rejected_where_only_1_3_is_allowed() {
        let (key, signature) = signed();
        for shown_key in [ShownKey::Tls13Certificate, ShownKey::Tls13Raw] {
            let verified = signatures(shown_key).verify_tls12(MESSAGE, &key, &signature);
            let too_old = Error::from(PeerIncompatible::Tls12NotOfferedOrEnabled);
            assert_eq!(verified.err(), Some(too_old));
        }
    }
}
