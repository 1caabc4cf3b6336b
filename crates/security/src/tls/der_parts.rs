//! Takes DER values apart and puts them together, without knowing what they mean.

use der::asn1::AnyRef;
use der::{Decode as _, Encode as _, Length, Reader as _, SliceReader};

pub(super) const INTEGER: u8 = 0x02;
pub(super) const OCTET_STRING: u8 = 0x04;
pub(super) const OBJECT_ID: u8 = 0x06;
pub(super) const SEQUENCE: u8 = 0x30;

/// The tag `[number]` of a field that contains another value.
pub(super) const fn field(number: u8) -> u8 {
    0xa0 | number
}

/// The content of a value, without its tag and length.
pub(super) fn content(value: &[u8]) -> Option<&[u8]> {
    AnyRef::from_der(value).ok().map(AnyRef::value)
}

/// The values inside a sequence, a set or a field.
pub(super) fn elements(value: &[u8]) -> Option<Vec<&[u8]>> {
    let mut reader = SliceReader::new(content(value)?).ok()?;
    let mut found = Vec::new();
    while !reader.is_finished() {
        found.push(reader.tlv_bytes().ok()?);
    }
    Some(found)
}

/// The value with this tag whose content is these parts.
pub(super) fn encode(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = Length::try_from(content.len()).and_then(|length| length.to_der());
    let length = length.expect("files and handshakes are far shorter than 4 GiB");
    [&[tag], &*length, &content].concat()
}
