//! Estimates the memory for parsing and linking a schema, before any of that is done.
//!
//! The libraries keep several copies of a large structure for each declaration, so the count of those decides it, and not
//! the length of the text.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

use super::tokens::{ProtobufToken, ProtobufTokens};

/// As measured for a message or an enum, and for a field or a value of an enum.
const TYPE_BYTES: usize = 10 << 10;
const MEMBER_BYTES: usize = 4 << 10;
/// The numbers of the fields that hold declarations in a `FileDescriptorProto`.
const FILE_TYPES: [u32; 4] = [4, 5, 6, 7];
/// In a `DescriptorProto`, and as far as they exist in an enum or a service.
const MEMBERS: [u32; 2] = [2, 6];
const NESTED_TYPES: [u32; 2] = [3, 4];

/// The text can also be a descriptor in base64. An invalid one counts up to its first error.
pub(crate) fn parsing_bytes(text: &str) -> usize {
    let mut bytes = 0;
    if let Ok(file) = STANDARD.decode(text.trim().replace(['\r', '\n'], "")) {
        let mut types = fields_of(&file, &FILE_TYPES);
        while let Some(declared) = types.pop() {
            bytes += TYPE_BYTES + fields_of(declared, &MEMBERS).len() * MEMBER_BYTES;
            types.extend(fields_of(declared, &NESTED_TYPES));
        }
        return bytes;
    }
    let mut tokens = ProtobufTokens::new(text);
    while let Ok(Some(token)) = tokens.read() {
        match token {
            ProtobufToken::Sign('{') => bytes += TYPE_BYTES,
            ProtobufToken::Sign(';') => bytes += MEMBER_BYTES,
            _ => {}
        }
    }
    bytes
}

/// The contents of the fields of an encoded message that have one of these numbers.
fn fields_of<'a>(mut message: &'a [u8], numbers: &[u32]) -> Vec<&'a [u8]> {
    let mut found = Vec::new();
    while let Ok((number, wire_type)) = decode_key(&mut message) {
        let start = message;
        if skip_field(wire_type, number, &mut message, DecodeContext::default()).is_err() {
            break;
        }
        let mut content = &start[..start.len() - message.len()];
        if wire_type == WireType::LengthDelimited
            && numbers.contains(&number)
            && decode_varint(&mut content).is_ok()
        {
            found.push(content);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protobuf::ProtobufSchema;

    #[test]
    fn a_descriptor_counts_like_its_text() {
        let text = "message A { optional int32 a = 1 [deprecated = true]; message B { optional string b = 1 [default = \"{;\"]; } }
                    enum C { X = 0; Y = 1; }";
        let descriptor = ProtobufSchema::parse(text, &[]).unwrap().serialized_text();
        assert_eq!(parsing_bytes(text), 3 * TYPE_BYTES + 4 * MEMBER_BYTES);
        assert_eq!(parsing_bytes(&descriptor), parsing_bytes(text));
    }
}
