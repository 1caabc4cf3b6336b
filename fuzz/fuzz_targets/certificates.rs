//! The certificate that a peer presents, which is rewritten before it is verified.

#![no_main]

#[path = "../../crates/security/src/tls/der_parts.rs"]
mod der_parts;
#[path = "../../crates/security/src/tls/normalized.rs"]
mod normalized;

use der_parts::elements;
use libfuzzer_sys::fuzz_target;
use normalized::{HostNames, NormalizedCertificate, readable};
use ottla_security::distinguished_name::CertificateSubject;

/// The serial number, algorithm, issuer, validity, subject and public key in the signed part.
fn fields(body: &[u8]) -> Vec<&[u8]> {
    let all = elements(body).expect("it has been rewritten");
    let has_version = all[0][0] == der_parts::field(0);
    all.into_iter().skip(has_version.into()).take(6).collect()
}

fuzz_target!(|input: &[u8]| {
    let _ = CertificateSubject::read(&readable(input));
    for names in [HostNames::AlternativeNames, HostNames::AlsoCommonName] {
        let copy = NormalizedCertificate::new(input, names);
        if *copy.der == *input {
            continue;
        }
        let [original, rewritten] =
            [input, &copy.der].map(|it| elements(it).expect("it has been rewritten"));
        assert_eq!(original[1..], rewritten[1..]);
        assert_eq!(copy.signed_bytes(rewritten[0]), original[0]);
        assert_eq!(fields(original[0]), fields(rewritten[0]));
    }
});
