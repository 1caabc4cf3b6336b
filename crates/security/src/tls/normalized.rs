//! Rewrites a certificate that Java accepts into the form that webpki requires, so that webpki still verifies it.
//!
//! | the certificate | its copy |
//! |---|---|
//! | has X.509 version 1 | has version 3 |
//! | is marked as a CA, and its key may sign handshakes | has no basic constraints |
//! | names its host only in the common name | has that host as a subject alternative name, if the caller asks for it |
//!
//! Invariants: only the first certificate of a chain is rewritten, so a copy never vouches for another certificate. The
//! signature is verified over the original bytes: see [`NormalizedCertificate::signed_bytes`].

use rustls::pki_types::CertificateDer;

use super::der_parts::{
    INTEGER, OBJECT_ID, OCTET_STRING, SEQUENCE, content, elements, encode, field,
};

const VERSION_3: &[u8] = &[field(0), 3, INTEGER, 1, 2];
const COMMON_NAME: &[u8] = &[OBJECT_ID, 3, 0x55, 4, 3];
const KEY_USAGE: &[u8] = &[OBJECT_ID, 3, 0x55, 0x1d, 15];
const ALTERNATIVE_NAMES: &[u8] = &[OBJECT_ID, 3, 0x55, 0x1d, 17];
const BASIC_CONSTRAINTS: &[u8] = &[OBJECT_ID, 3, 0x55, 0x1d, 19];
const TRUE: &[u8] = &[1, 1, 0xff];
const DNS_NAME: u8 = 0x82;
/// The first bit of a key usage.
const DIGITAL_SIGNATURE: u8 = 0x80;

/// Where a certificate may name its host.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum HostNames {
    AlternativeNames,
    /// As in Java, the common name counts only if no alternative name is a host name.
    AlsoCommonName,
}

pub(super) struct NormalizedCertificate<'a> {
    /// The copy, or the certificate itself if nothing had to change.
    pub(super) der: CertificateDer<'a>,
    rewritten: Option<RewrittenBody<'a>>,
}

/// The part of a certificate that its issuer signs.
struct RewrittenBody<'a> {
    original: &'a [u8],
    copy: Vec<u8>,
}

impl<'a> NormalizedCertificate<'a> {
    /// A malformed certificate stays as it is, for webpki to reject.
    pub(super) fn new(certificate: &'a [u8], names: HostNames) -> NormalizedCertificate<'a> {
        let rewrite = || {
            let ([SEQUENCE, ..], &[original @ [SEQUENCE, ..], algorithm, signature]) =
                (certificate, &*elements(certificate)?)
            else {
                return None;
            };
            let copy = normalized_body(original, names).filter(|copy| copy != original)?;
            Some(NormalizedCertificate {
                der: encode(SEQUENCE, &[&copy, algorithm, signature]).into(),
                rewritten: Some(RewrittenBody { original, copy }),
            })
        };
        rewrite().unwrap_or(NormalizedCertificate {
            der: certificate.into(),
            rewritten: None,
        })
    }

    /// The bytes that a signature has to cover, when webpki asks whether it covers `message`.
    pub(super) fn signed_bytes<'m>(&'m self, message: &'m [u8]) -> &'m [u8] {
        match &self.rewritten {
            Some(body) if body.copy == message => body.original,
            Some(_) | None => message,
        }
    }
}

/// The certificate in a form from which rustls can read its public key.
pub(super) fn readable(certificate: &[u8]) -> CertificateDer<'_> {
    NormalizedCertificate::new(certificate, HostNames::AlternativeNames).der
}

fn normalized_body(body: &[u8], names: HostNames) -> Option<Vec<u8>> {
    let all = elements(body)?;
    // The six fields are the serial number, algorithm, issuer, validity, subject and public key.
    let (fields, extensions) = match &*all {
        fields @ [[INTEGER, ..], _, _, _, _, _] => (fields, Vec::new()),
        [VERSION_3, fields @ ..] if fields.len() == 6 => (fields, Vec::new()),
        [VERSION_3, fields @ .., last] if fields.len() == 6 && last.first() == Some(&field(3)) => {
            (fields, elements(content(last)?)?)
        }
        _ => return None,
    };
    let mut extensions: Vec<Vec<u8>> = extensions.into_iter().map(<[u8]>::to_vec).collect();
    remove_ca_mark(&mut extensions);
    if names == HostNames::AlsoCommonName {
        add_common_name(&mut extensions, fields.get(4)?);
    }
    let extensions = if extensions.is_empty() {
        Vec::new()
    } else {
        encode(field(3), &[&encode(SEQUENCE, &[&extensions.concat()])])
    };
    Some(encode(
        SEQUENCE,
        &[VERSION_3, &fields.concat(), &extensions],
    ))
}

/// The position and the value of the first extension with this identifier.
fn find<'a>(extensions: &'a [Vec<u8>], id: &[u8]) -> Option<(usize, &'a [u8])> {
    let mut numbered = extensions.iter().enumerate();
    numbered.find_map(|(position, extension)| match *elements(extension)? {
        [found, .., value] if found == id => Some((position, content(value)?)),
        _ => None,
    })
}

fn remove_ca_mark(extensions: &mut Vec<Vec<u8>>) -> Option<()> {
    let (position, constraints) = find(extensions, BASIC_CONSTRAINTS)?;
    let is_ca = elements(constraints)?.first() == Some(&TRUE);
    let may_sign_handshakes = match find(extensions, KEY_USAGE) {
        // The first byte of a bit string is the number of its unused bits.
        Some((_, usage)) => content(usage)?.get(1)? & DIGITAL_SIGNATURE != 0,
        None => true,
    };
    (is_ca && may_sign_handshakes).then(|| drop(extensions.remove(position)))
}

fn add_common_name(extensions: &mut Vec<Vec<u8>>, subject: &[u8]) -> Option<()> {
    let host = encode(DNS_NAME, &[common_name(subject)?]);
    let (position, mut names) = match find(extensions, ALTERNATIVE_NAMES) {
        Some((position, names)) => (Some(position), elements(names)?),
        None => (None, Vec::new()),
    };
    if names.iter().any(|name| name.first() == Some(&DNS_NAME)) {
        return None;
    }
    names.push(&host);
    let value = encode(OCTET_STRING, &[&encode(SEQUENCE, &names)]);
    if let Some(position) = position {
        extensions.remove(position);
    }
    extensions.push(encode(SEQUENCE, &[ALTERNATIVE_NAMES, &value]));
    Some(())
}

/// The last common name of a subject, which is the most specific one, if it can be a host name.
fn common_name(subject: &[u8]) -> Option<&[u8]> {
    let attributes = elements(subject)?
        .into_iter()
        .filter_map(elements)
        .flatten();
    let name = attributes.rev().find_map(|it| match *elements(it)? {
        [COMMON_NAME, value] => content(value),
        _ => None,
    })?;
    let is_in_host = |byte: &u8| byte.is_ascii_alphanumeric() || b".-_*".contains(byte);
    (!name.is_empty() && name.iter().all(is_in_host)).then_some(name)
}
