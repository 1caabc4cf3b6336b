use std::sync::Arc;

use ottla_protocol::Offset;
use ottla_protocol::records::{Record, RecordHeader};
use ottla_schema::{Schema, SchemaType};

use crate::encode::PartEncoder;
use crate::envelope::{RecordEnvelope, write_decoded, write_raw};
use crate::schema_text::{DiffLine, differences};
use crate::table::write_csv;
use crate::*;

const PAYMENT: &str = r#"{"type": "record", "name": "Payment", "fields": [
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}},
    {"name": "fee", "type": {"type": "fixed", "name": "Fee", "size": 4, "logicalType": "decimal", "precision": 5, "scale": 3}},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}]},
    {"name": "clock", "type": {"type": "long", "logicalType": "time-micros"}},
    {"name": "local", "type": {"type": "long", "logicalType": "local-timestamp-nanos"}},
    {"name": "id", "type": {"type": "fixed", "name": "Id", "size": 16, "logicalType": "uuid"}},
    {"name": "email", "type": ["null", "string", "int"], "default": null},
    {"name": "raw", "type": "bytes", "default": "\u00ff"}]}"#;
const PAID: &str = concat!(
    r#"{"amount":123456789012345678901.25,"fee":-0.005,"day":"2026-12-28","at":"1969-12-31T23:59:59.999Z","#,
    r#""clock":"12:30:00.000250","local":"2026-12-28T12:00:00.000000001","#,
    r#""id":"123e4567-e89b-12d3-a456-426614174000","email":"c5@example.com","raw":"/w=="}"#
);
const SHIPMENT: &str = r#"syntax = "proto3"; package shop; message Note {}
    message Shipment { message To { int32 zip_code = 1; } string order_id = 1; To to = 2; }"#;

/// The ID of a schema is its position, from 1.
#[derive(Default)]
pub(crate) struct Schemas(Vec<Arc<Schema>>);

impl Schemas {
    fn of(schema_type: SchemaType, text: &str) -> Schemas {
        Schemas(vec![Arc::new(
            Schema::parse(schema_type, text, &[]).unwrap(),
        )])
    }

    fn encode(&self, message: Option<&str>, text: &str) -> Result<Vec<u8>, String> {
        let found = self.find("", RecordPart::Value, SchemaName::Id(1)).unwrap();
        let encoder = PartEncoder::Schema(found, message.map(str::to_owned));
        encoder.encode(text.as_bytes()).map(Vec::from)
    }

    fn decode(&self, value: &[u8]) -> String {
        let record = record(b"", value);
        let decoded = decoded(&record, self);
        decoded
            .part(RecordPart::Value)
            .content
            .text()
            .unwrap()
            .into_owned()
    }

    fn selects(&self, value: &[u8], expression: &str) -> bool {
        let filter = RecordFilter::new(None, None, [], Some(expression.parse().unwrap()));
        filter.matches(&decoded(&record(b"", value), self))
    }
}

impl SchemaSource for Schemas {
    fn find(&self, _: &str, _: RecordPart, name: SchemaName) -> Result<FoundSchema, DecodeError> {
        let found = (1..).zip(&self.0).find(|it| SchemaName::Id(it.0) == name);
        let schema = Arc::clone(found.ok_or(DecodeError::UnknownSchema(name))?.1);
        Ok(FoundSchema { name, schema })
    }
}

pub(crate) fn record(key: &[u8], value: &[u8]) -> Record {
    Record {
        offset: Offset(42),
        timestamp: 1000,
        key: Some(key.to_vec().into()),
        value: Some(value.to_vec().into()),
        headers: vec![RecordHeader {
            key: "shop".into(),
            value: Some("north".into()),
        }],
    }
}

pub(crate) fn decoded<'a>(record: &'a Record, schemas: &'a Schemas) -> DecodedRecord<'a> {
    DecodedRecord::new(("orders", 3), record, RecordFormats::default(), schemas)
}

fn written(write: impl FnOnce(&mut Vec<u8>)) -> String {
    let mut out = Vec::new();
    write(&mut out);
    String::from_utf8(out).unwrap()
}

#[test]
fn logical_types_and_unions_of_avro_are_readable_in_both_directions() {
    let schemas = Schemas::of(SchemaType::Avro, PAYMENT);
    let bytes = schemas.encode(None, PAID).unwrap();
    assert_eq!(schemas.decode(&bytes), PAID);
    assert!(schemas.selects(
        &bytes,
        "$.amount > 100 and .email = c5@example.com and .day >= 2026-12-01"
    ));
    for (readable, other) in [
        (r#""2026-12-28""#, "20815"),
        (r#""c5@example.com""#, r#"{"string":"c5@example.com"}"#),
        ("1969-12-31T23:59:59.999Z", "1970-01-01T00:59:59.999+01:00"),
        ("-0.005", r#""-0.00500""#),
        (r#","raw":"/w==""#, ""),
    ] {
        assert_eq!(
            schemas
                .encode(None, &PAID.replace(readable, other))
                .as_ref(),
            Ok(&bytes),
            "{other}"
        );
    }
    // 389.25 is 38925, which needs a leading zero byte.
    let small = schemas.encode(None, &PAID.replace("123456789012345678901.25", "389.25"));
    assert_eq!(small.unwrap()[5..9], [6, 0x00, 0x98, 0x0d]);
}

#[test]
fn input_that_does_not_fit_names_the_field_and_is_never_rounded() {
    let schemas = Schemas::of(SchemaType::Avro, PAYMENT);
    for (good, bad, field) in [
        (".25", ".255", "amount"),
        ("-0.005", "100", "fee"),
        ("2026-12-28\"", "2026-02-30\"", "day"),
        (".999Z", ".9991Z", "at"),
        ("\"c5@example.com\"", "true", "email"),
        ("/w==", "?", "raw"),
    ] {
        let error = schemas.encode(None, &PAID.replace(good, bad)).unwrap_err();
        assert!(
            error.contains(&format!("schema 1: at {field}: ")),
            "{error}"
        );
    }
}

#[test]
fn protobuf_has_the_names_of_its_schema_and_any_message_can_be_written() {
    let schemas = Schemas::of(SchemaType::Protobuf, SHIPMENT);
    let json = r#"{"order_id":"o-5","to":{"zip_code":7}}"#;
    let bytes = schemas.encode(Some("Shipment"), json).unwrap();
    assert_eq!(
        (&bytes[5..7], &*schemas.decode(&bytes)),
        (&[2, 2][..], json)
    );
    assert!(schemas.selects(
        &bytes,
        "$.order_id = o-5 and $.orderId = o-5 and .to.zipCode == 7"
    ));
    assert_eq!(
        schemas.encode(Some("shop.Shipment.To"), "{}").unwrap()[5..],
        [4, 2, 0]
    );
    let error = schemas
        .encode(Some("Shipment"), &json.replace('7', "\"x\""))
        .unwrap_err();
    assert!(error.contains("at to.zip_code: "), "{error}");
    assert!(
        schemas
            .encode(Some("Other"), "{}")
            .unwrap_err()
            .contains("no message 'Other'")
    );
}

#[test]
fn a_string_needs_no_quotes() {
    let schemas = Schemas::of(SchemaType::Avro, "\"string\"");
    assert_eq!(schemas.encode(None, "17"), schemas.encode(None, "\"17\""));
    assert_eq!(
        schemas.decode(&schemas.encode(None, "ann").unwrap()),
        "\"ann\""
    );
}

#[test]
fn each_format_reads_what_it_has_written() {
    let schemas = Schemas::default();
    for (name, text, size) in [
        ("int16", "-2", 2),
        ("int", "1", 4),
        ("LONG", "9007199254740993", 8),
        ("float", "0.1", 4),
        ("double", "NaN", 8),
        ("uuid", "123e4567-e89b-12d3-a456-426614174000", 16),
        ("hex", "00ff", 2),
        ("base64", "AP8=", 2),
        ("json", "[1, 2]", 6),
        ("text", " a ", 3),
    ] {
        let value: DataFormat = name.parse().unwrap();
        let record = record(
            b"",
            &PartEncoder::Format(value).encode(text.as_bytes()).unwrap(),
        );
        let formats = RecordFormats {
            value,
            ..RecordFormats::default()
        };
        let decoded = DecodedRecord::new(("t", 0), &record, formats, &schemas);
        assert_eq!(
            decoded.part(RecordPart::Value).content.text().unwrap(),
            text
        );
        assert_eq!(record.value.as_ref().unwrap().len(), size, "{name}");
    }
    assert!(
        PartEncoder::Format(DataFormat::Int16)
            .encode(b"40000")
            .is_err()
    );
}

#[test]
fn what_cannot_be_decoded_is_bytes_with_the_reason() {
    let schemas = Schemas::of(SchemaType::Avro, PAYMENT);
    for (value, text, reason) in [
        (
            &b"\0\0\0\0\x01\xff"[..],
            r"\x00\x00\x00\x00\x01\xff",
            "cannot be decoded with schema 1",
        ),
        (b"\0\0\0\0\x09a", r"\x00\x00\x00\x00\ta", "uses schema 9"),
    ] {
        let record = record(b"", value);
        let decoded = decoded(&record, &schemas);
        let part = decoded.part(RecordPart::Value);
        assert_eq!(part.content.text().unwrap(), text);
        assert!(part.problem.as_ref().unwrap().to_string().contains(reason));
    }
}

#[test]
fn an_envelope_is_read_as_it_was_written() {
    let raw = written(|out| write_raw(("t", 3), &record(b"\xff", b"{\"a\": 1}"), out));
    let expected = r#"{"headers":[{"name":"shop","value":"north"}],"key_base64":"/w==","offset":42,"partition":3,"timestamp":1000,"topic":"t","value":"{\"a\": 1}"}"#;
    assert_eq!(raw.trim_end(), expected);
    let read = RecordEnvelope::read(&raw).unwrap();
    assert_eq!(
        (read.partition, read.timestamp, &read.key.bytes),
        (Some(3), Some(1000), &Some(vec![0xff]))
    );
    assert_eq!(read.value.input(false).unwrap(), "{\"a\": 1}");
    assert_eq!(read.headers, [("shop".to_owned(), Some(b"north".to_vec()))]);
    assert_eq!(
        RecordEnvelope::read(r#"{"headers":{"shop":"north"}}"#)
            .unwrap()
            .headers,
        read.headers
    );

    let schemas = Schemas::of(SchemaType::Avro, PAYMENT);
    let record = record(b"k", &schemas.encode(None, PAID).unwrap());
    let json = written(|out| write_decoded(&decoded(&record, &schemas), out));
    let read = RecordEnvelope::read(&json).unwrap();
    assert_eq!(
        (read.value.schema, read.value.input(true).unwrap()),
        (Some(SchemaName::Id(1)), PAID.into())
    );
    for wrong in [
        "[]",
        "{",
        r#"{"id":1}"#,
        r#"{"timestamp":"now"}"#,
        r#"{"headers":[1]}"#,
        r#"{"key_base64":"?"}"#,
    ] {
        assert!(RecordEnvelope::read(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn a_formula_stays_text_in_csv() {
    let (schemas, record) = (Schemas::default(), record(b"-5", b"=SUM(A1,\"x\")"));
    let row = written(|out| write_csv(&decoded(&record, &schemas), "T", &["x;=1".to_owned()], out));
    assert_eq!(
        row,
        "\"orders\",3,42,\"T\",-5,\"'=SUM(A1,\"\"x\"\")\",\"shop=north\",\"x;=1\"\r\n"
    );
}

#[test]
fn differences_have_the_changed_lines_and_their_neighbours() {
    let lines = differences("a\nb\nc", "a\nc\nd");
    assert_eq!(
        Vec::from_iter(lines.iter().map(DiffLine::text)),
        ["  a", "- b", "  c", "+ d"]
    );
    assert_eq!(differences("a", "a"), []);
}
