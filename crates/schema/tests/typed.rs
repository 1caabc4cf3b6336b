//! The types and values for a table, with schemas as the converters of Kafka Connect write them.

use ottla_schema::{DataType, DataValue, JsonStyle, Schema, SchemaType, TypeRules};
use serde_json::{Value, json};

const UTC: DataType = DataType::Timestamp { is_utc: true };
const LOCAL: DataType = DataType::Timestamp { is_utc: false };

const fn decimal(precision: u8, scale: u8) -> DataType {
    DataType::Decimal { precision, scale }
}

/// Checks the field `f` of a value, which is given as JSON. `expected` is the value, or a part of the reason why it is null.
#[track_caller]
fn check(schema: &Schema, json: &str, data_type: DataType, expected: Result<DataValue<'_>, &str>) {
    let json = format!(r#"{{"f": {json}}}"#);
    let payload = match schema.schema_type() {
        SchemaType::Json => json.into_bytes(),
        _ => schema
            .encode_as(JsonStyle::Exact, None, &json, 1000)
            .expect("it is valid"),
    };
    let value_type = schema
        .value_type(None, TypeRules::Extended)
        .expect("it is valid");
    assert!(
        matches!(&value_type.data_type, DataType::Struct(it) if it[0].data_type == data_type),
        "{value_type:?}"
    );
    let decoded = schema
        .data_value(&value_type, &payload)
        .expect("it is valid");
    let value = expected.clone().unwrap_or(DataValue::Null);
    assert!(
        matches!(&decoded.value, DataValue::Struct(it) if it[0] == value),
        "{decoded:?}"
    );
    let reason = decoded.misfit.unwrap_or_default();
    assert!(
        expected
            .err()
            .map_or(reason.is_empty(), |it| reason.starts_with("at f")
                && reason.contains(it)),
        "{reason}"
    );
}

fn avro(field_type: &Value) -> Schema {
    let record = json!({"type": "record", "name": "Value", "fields": [{"name": "f", "type": ["null", field_type]}]});
    Schema::parse(SchemaType::Avro, &record.to_string(), &[]).expect("it is valid")
}

#[test]
fn the_times_of_debezium_keep_their_types_in_avro() {
    let of = |kind, name| {
        avro(&json!({"type": kind, "connect.name": format!("io.debezium.time.{name}")}))
    };
    for (kind, name, json, data_type, expected) in [
        ("int", "Date", "-3", DataType::Date, Ok(-3)),
        ("int", "Time", "2", DataType::Time, Ok(2000)),
        (
            "long",
            "MicroTime",
            "86400000000",
            DataType::Time,
            Err("out of range"),
        ),
        ("long", "Timestamp", "2", LOCAL, Ok(2000)),
        ("long", "MicroTimestamp", "2", LOCAL, Ok(2)),
        ("long", "NanoTimestamp", "-1", LOCAL, Ok(-1)),
        (
            "string",
            "ZonedTimestamp",
            r#""1970-01-01T01:00:00.000002+01:00""#,
            UTC,
            Ok(2),
        ),
        (
            "string",
            "IsoDate",
            r#""1970-01-03Z""#,
            DataType::Date,
            Ok(2),
        ),
        ("long", "Date", "2", DataType::Long, Ok(2)),
    ] {
        check(
            &of(kind, name),
            json,
            data_type,
            expected.map(DataValue::Integer),
        );
    }
    let basic = of("int", "Date")
        .value_type(None, TypeRules::Basic)
        .unwrap();
    assert!(matches!(basic.data_type, DataType::Struct(it) if it[0].data_type == DataType::Int));
}

#[test]
fn the_decimals_of_connect_can_be_summed_in_avro() {
    let fields = json!([{"name": "scale", "type": "int"}, {"name": "value", "type": "bytes"}]);
    let variable = avro(
        &json!({"type": "record", "name": "D", "fields": fields, "connect.name": "io.debezium.data.VariableScaleDecimal"}),
    );
    check(
        &variable,
        r#"{"scale": 2, "value": "BNI="}"#,
        decimal(38, 18),
        Ok(DataValue::Decimal(1234 * 10_i128.pow(16))),
    );
    check(
        &variable,
        r#"{"scale": 19, "value": "BNI="}"#,
        decimal(38, 18),
        Err("does not fit decimal(38, 18)"),
    );
    let unbounded = avro(&json!({
        "type": "bytes", "logicalType": "decimal", "scale": 2, "precision": 64,
        "connect.name": "org.apache.kafka.connect.data.Decimal", "connect.parameters": {"scale": "2"},
    }));
    check(
        &unbounded,
        "12.34",
        decimal(38, 2),
        Ok(DataValue::Decimal(1234)),
    );
}

#[test]
fn the_common_types_of_protobuf_keep_their_types() {
    let of = |field: &str| {
        let imports = [
            "confluent/meta",
            "confluent/type/decimal",
            "google/type/date",
            "google/type/timeofday",
            "google/type/decimal",
        ];
        let imports = String::from_iter(imports.map(|it| format!("import \"{it}.proto\";")));
        Schema::parse(
            SchemaType::Protobuf,
            &format!("syntax = \"proto3\"; {imports} message M {{ {field}; }}"),
            &[],
        )
        .unwrap()
    };
    let meta = r#"[(confluent.field_meta) = {params: [{key: "precision", value: "10"}, {key: "scale", value: "3"}]}]"#;
    let (declared, date) = (
        of(&format!("confluent.type.Decimal f = 1 {meta}")),
        of("google.type.Date f = 1"),
    );
    check(
        &declared,
        r#"{"value": "BNI=", "scale": 2}"#,
        decimal(10, 3),
        Ok(DataValue::Decimal(12_340)),
    );
    check(
        &of("google.type.Decimal f = 1"),
        r#"{"value": "-1e-18"}"#,
        decimal(38, 18),
        Ok(DataValue::Decimal(-1)),
    );
    check(
        &date,
        r#"{"year": 1970, "month": 2, "day": 1}"#,
        DataType::Date,
        Ok(DataValue::Integer(31)),
    );
    check(
        &date,
        r#"{"month": 2, "day": 1}"#,
        DataType::Date,
        Err("not a date"),
    );
    check(
        &of("google.type.TimeOfDay f = 1"),
        r#"{"minutes": 1}"#,
        DataType::Time,
        Ok(DataValue::Integer(60_000_000)),
    );
}

#[test]
fn json_keeps_its_digits_its_formats_and_the_properties_of_all_its_parts() {
    let of = |property: Value| {
        let schema = json!({"allOf": [{"properties": {"f": {"description": "d"}}}, {"$ref": "#/$defs/base"}], "$defs": {"base": {"properties": {"f": property}}}});
        Schema::parse(SchemaType::Json, &schema.to_string(), &[]).unwrap()
    };
    let money = |kind| {
        of(
            json!({"type": kind, "title": "org.apache.kafka.connect.data.Decimal", "connect.parameters": {"scale": "2"}}),
        )
    };
    check(
        &money("number"),
        "12345678901234567.89",
        decimal(38, 2),
        Ok(DataValue::Decimal(1_234_567_890_123_456_789)),
    );
    check(
        &money("string"),
        r#""BNI=""#,
        decimal(38, 2),
        Ok(DataValue::Decimal(1234)),
    );
    let digits = "[123456789012345678901234,1.10]";
    check(
        &of(json!({})),
        digits,
        DataType::Json,
        Ok(DataValue::text(digits.to_owned())),
    );
    let stamp = of(json!({"oneOf": [{"type": "null"}, {"type": "string", "format": "date-time"}]}));
    check(
        &stamp,
        r#""1970-01-01T00:00:01Z""#,
        UTC,
        Ok(DataValue::Integer(1_000_000)),
    );
    check(&stamp, r#""yesterday""#, UTC, Err("not a timestamp"));
    check(
        &of(json!({"type": "string", "format": "date"})),
        r#""1969-12-31""#,
        DataType::Date,
        Ok(DataValue::Integer(-1)),
    );
    let counted = of(
        json!({"type": "array", "items": {"type": "integer", "title": "io.debezium.time.Timestamp"}}),
    );
    check(
        &counted,
        "[2]",
        DataType::List(LOCAL.into()),
        Ok(DataValue::List(vec![DataValue::Integer(2000)])),
    );
    let integer = of(json!({"type": "integer"}));
    check(
        &integer,
        "1.0e3",
        DataType::Long,
        Ok(DataValue::Integer(1000)),
    );
    check(
        &integer,
        "9223372036854775808",
        DataType::Long,
        Err("not an integer of 64 bits"),
    );
}
