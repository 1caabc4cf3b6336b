//! What the HTTP port parses with our own code: credentials, the JSON of the gateway and of its streams, and the filters and
//! columns of searches. The first byte chooses the parser.
//!
//! The files of `ottla-http-api` are included by their paths, because that crate would bring the whole broker into the build.

#![no_main]

#[allow(dead_code, reason = "only the parser is used")]
#[path = "../../crates/http-api/src/gateway/json_slices.rs"]
mod json_slices;
#[allow(dead_code, reason = "only the limits of the parser are used")]
#[path = "../../crates/http-api/src/gateway/limits.rs"]
mod limits;

/// Stands in for the gateway's errors.
mod error {
    pub struct GatewayError;

    pub enum GatewayErrorCode {
        BadRequest,
        TooLarge,
        Unprocessable,
    }

    impl GatewayErrorCode {
        pub fn because(self, _: impl Into<String>) -> GatewayError {
            GatewayError
        }
    }
}

mod registry {
    pub fn shown(text: &str) -> &str {
        text
    }
}

use std::sync::LazyLock;
use std::time::Duration;

use json_slices::JsonSlice;
use libfuzzer_sys::fuzz_target;
use ottla_protocol::Offset;
use ottla_protocol::records::Record;
use ottla_record_formats::filter::{FilterExpression, RecordColumns};
use ottla_record_formats::json_stream::JsonSplitter;
use ottla_record_formats::{
    DecodeError, DecodedRecord, FoundSchema, RecordFilter, RecordFormats, RecordPart, SchemaName,
    SchemaSource,
};
use ottla_schema::{JsonNumbers, compact_json, plain_length};
use ottla_security::http_basic::read_basic_login;
use ottla_security::oauth::{AccessToken, BearerMessage, SigningKeys, TokenRules};
use ottla_security::secret::Secret;
use ottla_security::session_token::SessionClaims;
use serde::de::IgnoredAny;
use serde_json::Value;

/// Nobody has the private keys.
static KEYS: LazyLock<SigningKeys> = LazyLock::new(|| {
    let set = br#"{"keys": [
        {"kty": "RSA", "kid": "r", "n": "AQAB", "e": "AQAB"},
        {"kty": "EC", "kid": "e", "crv": "P-521", "x": "AQ", "y": "Ag"}
    ]}"#;
    SigningKeys::read(set).expect("it is a key set")
});

/// The slices have to be what a parser of whole values finds.
fn compare(slice: JsonSlice<'_>, value: &Value) {
    assert_eq!(slice.scalar::<Value>().as_ref(), Some(value));
    if let Ok(items) = slice.items("") {
        let expected = value.as_array().expect("only arrays have items");
        assert_eq!(items.len(), expected.len());
        items
            .into_iter()
            .zip(expected)
            .for_each(|(item, value)| compare(item, value));
    }
    if let Ok(members) = slice.members("") {
        let expected = value.as_object().expect("only objects have members");
        assert_eq!(
            members.len(),
            expected.values().filter(|it| !it.is_null()).count()
        );
        members
            .into_iter()
            .for_each(|(name, member)| compare(member, &expected[&name]));
    }
}

fn gateway_json(text: &str) {
    match (JsonSlice::parse(text), serde_json::from_str(text)) {
        (Ok(slice), Ok(value)) => compare(slice, &value),
        // Values that are too deep for a tree, or numbers that are too large, stay text.
        (Ok(slice), Err(_)) => drop((slice.items(""), slice.members(""))),
        (Err(_), value) => assert!(value.is_err()),
    }
}

/// Each value with its line.
fn split_stream(text: &str, chunk_bytes: usize) -> Vec<(bytes::Bytes, u64)> {
    let (mut splitter, mut values) = (JsonSplitter::default(), Vec::new());
    for chunk in text.as_bytes().chunks(chunk_bytes) {
        splitter.push(chunk);
        while let Some(value) = splitter.next_value(|it| it.is_ascii_whitespace()) {
            values.push((value, splitter.line()));
        }
    }
    values
}

fn json_stream(text: &str) {
    let values = split_stream(text, usize::MAX);
    assert_eq!(split_stream(text, 1 + text.len() % 7), values);
    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let (mut values, mut start) = (values.into_iter(), 0);
    while let Some(Ok(_)) = stream.next() {
        let expected = text[start..stream.byte_offset()].trim_ascii_start();
        // The splitter ends any other value only at a separator.
        if !expected.starts_with(['{', '[', '"']) {
            break;
        }
        assert_eq!(values.next().expect("the value is complete").0, expected);
        start = stream.byte_offset();
    }
}

/// The scanners that skip strings eight bytes at a time.
fn json_strings(text: &str) {
    let bytes = text.as_bytes();
    for also in [None, bytes.last().copied()] {
        let is_plain = |it: &&u8| !matches!(it, b'"' | b'\\' | ..0x20) && Some(**it) != also;
        assert_eq!(
            plain_length(bytes, also),
            bytes.iter().take_while(is_plain).count()
        );
    }
    let _ = (
        JsonNumbers::of(bytes),
        JsonNumbers::has_digits(bytes, "1.5"),
    );
    if let (Ok(compact), Ok(value)) = (compact_json(bytes), serde_json::from_str::<Value>(text)) {
        assert_eq!(serde_json::from_str(&compact).ok(), Some(value));
    }
}

fn credentials(text: &str) {
    let _ = (
        read_basic_login(text.as_bytes()),
        BearerMessage::read(text.as_bytes()),
        SigningKeys::read(text.as_bytes()),
    );
    assert!(SessionClaims::open(text, b"secret", |_| vec![vec![1]]).is_none());
    let rules = TokenRules {
        subject_claim: "sub".to_owned(),
        scope_claim: "scope".to_owned(),
        groups_claim: Some("realm_access.roles".to_owned()),
        ..TokenRules::default()
    };
    let (token, now) = (Secret::new(text), Duration::from_secs(1000));
    assert!(AccessToken::verify(&token, &KEYS, &rules, now).is_err());
    let _ = AccessToken::read_unsigned(&token, &rules, now);
    let rules = TokenRules {
        subject_claim: "email".to_owned(),
        groups_claim: Some("groups".to_owned()),
        ..rules
    };
    let _ = AccessToken::read_unsigned(&token, &rules, now);
}

struct NoSchemas;

impl SchemaSource for NoSchemas {
    fn find(&self, _: &str, _: RecordPart, name: SchemaName) -> Result<FoundSchema, DecodeError> {
        Err(DecodeError::UnknownSchema(name))
    }
}

fn condition(text: &str) {
    let (condition, json) = text.split_once('\n').unwrap_or((text, "null"));
    let record = Record {
        offset: Offset::ZERO,
        timestamp: 0,
        key: None,
        value: Some(json.to_owned().into()),
        headers: Vec::new(),
    };
    let decoded = DecodedRecord::new(("t", 0), &record, RecordFormats::default(), &NoSchemas);
    let [stored, new] = [false, true].map(|is_new| {
        let expression = FilterExpression::parse(condition, is_new).ok()?;
        Some(RecordFilter::new(None, None, [], Some(expression)).matches(&decoded))
    });
    // A filter that has been accepted must keep its meaning when it is stored.
    assert!(new.is_none() || new == stored);
    if let Ok(columns) = condition.parse::<RecordColumns>() {
        assert_eq!(columns.cells(&decoded, 100).len(), columns.headings().len());
    }
}

fuzz_target!(|input: &[u8]| {
    let Some((choice, Ok(text))) = input
        .split_first()
        .map(|(first, rest)| (first, str::from_utf8(rest)))
    else {
        return;
    };
    let parsers = [
        gateway_json,
        credentials,
        condition,
        json_stream,
        json_strings,
    ];
    parsers[usize::from(*choice) % parsers.len()](text);
});
