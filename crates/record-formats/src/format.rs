//! The formats of keys and values.

use std::str::FromStr;

use ottla_schema::RecordPart;

/// Numbers are big-endian, as Kafka's serializers write them.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub enum DataFormat {
    /// The first of these that applies: an internal topic's format, a registered schema, JSON, text.
    #[default]
    Auto,
    Schema,
    Json,
    Text,
    Int16,
    Int32,
    Int64,
    Float,
    Double,
    /// The 16 bytes of a UUID. Kafka's `UUIDSerializer` writes text instead.
    Uuid,
    Hex,
    Base64,
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct RecordFormats {
    pub key: DataFormat,
    pub value: DataFormat,
}

impl DataFormat {
    pub const ALL: [(DataFormat, &str); 12] = [
        (DataFormat::Auto, "auto"),
        (DataFormat::Schema, "schema"),
        (DataFormat::Json, "json"),
        (DataFormat::Text, "text"),
        (DataFormat::Int16, "int16"),
        (DataFormat::Int32, "int32"),
        (DataFormat::Int64, "int64"),
        (DataFormat::Float, "float"),
        (DataFormat::Double, "double"),
        (DataFormat::Uuid, "uuid"),
        (DataFormat::Hex, "hex"),
        (DataFormat::Base64, "base64"),
    ];

    pub fn name(self) -> &'static str {
        let found = DataFormat::ALL.iter().find(|it| it.0 == self);
        found.expect("the table has all formats").1
    }
}

impl FromStr for DataFormat {
    type Err = String;

    fn from_str(text: &str) -> Result<DataFormat, String> {
        let lower = text.trim().to_ascii_lowercase();
        let name = match &*lower {
            "avro" | "protobuf" | "jsonschema" => "schema",
            "string" => "text",
            "short" => "int16",
            "int" | "integer" => "int32",
            "long" => "int64",
            other => other,
        };
        let found = DataFormat::ALL.iter().find(|it| it.1 == name);
        found.map(|it| it.0).ok_or_else(|| {
            let names = DataFormat::ALL.map(|it| it.1).join(", ");
            format!("the format must be one of {names}")
        })
    }
}

impl RecordFormats {
    pub fn of(self, part: RecordPart) -> DataFormat {
        match part {
            RecordPart::Key => self.key,
            RecordPart::Value => self.value,
        }
    }
}
