//! The algorithms with which the signatures of certificates and revocation lists are verified.

use std::fmt;
use std::sync::LazyLock;

use aws_lc_rs::signature::{
    RSA_PSS_2048_8192_SHA256, RSA_PSS_2048_8192_SHA384, RSA_PSS_2048_8192_SHA512, RsaParameters,
    RsaPssSaltLength, VerificationAlgorithm as _,
};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id,
};

use super::der_parts::{INTEGER, OBJECT_ID, SEQUENCE, encode, field};
use super::normalized::NormalizedCertificate;

/// The provider's algorithms and those of [`LongSaltPss`], for a chain that begins with this certificate.
pub(super) fn algorithms<'a>(
    provided: &WebPkiSupportedAlgorithms,
    first: &'a NormalizedCertificate<'a>,
) -> Vec<OverOriginal<'a>> {
    let added = LONG_SALTS
        .iter()
        .map(|it| it as &dyn SignatureVerificationAlgorithm);
    let all = provided.all.iter().copied().chain(added);
    all.map(|algorithm| OverOriginal { algorithm, first })
        .collect()
}

/// An algorithm that verifies the signature of a normalized certificate over the bytes of the original.
pub(super) struct OverOriginal<'a> {
    algorithm: &'static dyn SignatureVerificationAlgorithm,
    first: &'a NormalizedCertificate<'a>,
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let signed = self.first.signed_bytes(message);
        self.algorithm
            .verify_signature(public_key, signed, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

impl fmt::Debug for OverOriginal<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.algorithm.fmt(formatter)
    }
}

/// RSA-PSS with the longest salt that fits the key, which is the default up to OpenSSL 3.0. The provider has only salts
/// as long as the hash.
#[derive(Debug)]
struct LongSaltPss {
    parameters: RsaParameters,
    id: &'static [u8],
}

static LONG_SALTS: LazyLock<Vec<LongSaltPss>> = LazyLock::new(|| {
    // Each hash has the last number of its identifier and its length in bytes.
    let hashes = [
        (&RSA_PSS_2048_8192_SHA256, 1, 32),
        (&RSA_PSS_2048_8192_SHA384, 2, 48),
        (&RSA_PSS_2048_8192_SHA512, 3, 64),
    ];
    let mut all = Vec::new();
    for (parameters, hash, hash_bytes) in hashes {
        for key_bits in [2048, 3072, 4096, 8192] {
            let salt_bytes = key_bits / 8 - hash_bytes - 2;
            // Versions of OpenSSL differ in whether a hash has NULL as its parameter (RFC 4055, section 2.1).
            for hash_parameter in [&[][..], &[5, 0]] {
                all.push(LongSaltPss {
                    parameters: parameters
                        .copy_with_pss_salt_length(RsaPssSaltLength::Custom(salt_bytes)),
                    // rustls requires identifiers to be static, and this list is built once.
                    id: pss_identifier(hash, hash_parameter, salt_bytes).leak(),
                });
            }
        }
    }
    all
});

/// The identifier of RSASSA-PSS with its parameters (RFC 4055, section 3.1), for a salt of at least 128 bytes.
fn pss_identifier(hash: u8, hash_parameter: &[u8], salt_bytes: u16) -> Vec<u8> {
    let pkcs1 = |last| {
        encode(
            OBJECT_ID,
            &[&[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1, last]],
        )
    };
    let (pss, mgf1) = (pkcs1(10), pkcs1(8));
    let sha2 = encode(OBJECT_ID, &[&[0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, hash]]);
    let hash = encode(SEQUENCE, &[&sha2, hash_parameter]);
    let fields: [&[u8]; 3] = [
        &encode(field(0), &[&hash]),
        &encode(field(1), &[&encode(SEQUENCE, &[&mgf1, &hash])]),
        &encode(field(2), &[&encode(INTEGER, &[&salt_bytes.to_be_bytes()])]),
    ];
    [pss, encode(SEQUENCE, &fields)].concat()
}

impl SignatureVerificationAlgorithm for LongSaltPss {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let verified = self.parameters.verify_sig(public_key, message, signature);
        verified.map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::RSA_ENCRYPTION
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        AlgorithmIdentifier::from_slice(self.id)
    }
}
