//! Prints records as Kafka's `DefaultMessageFormatter` does.

use ottla_protocol::records::{Record, TimestampType};

use super::connection::boolean;
use crate::failure::CommandError;
use crate::properties::Property;

const DESERIALIZERS: &str = "org.apache.kafka.common.serialization.";

/// The fields in the order in which they are printed.
const FIELDS: [&str; 6] = [
    "timestamp",
    "partition",
    "offset",
    "headers",
    "key",
    "value",
];

#[derive(Clone, Copy, Debug)]
enum Deserializer {
    Bytes,
    Short,
    Integer,
    Long,
}

#[derive(Debug)]
pub(super) struct RecordFormatter {
    /// For each of [`FIELDS`].
    is_printed: [bool; 6],
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null: String,
    key: Deserializer,
    value: Deserializer,
}

impl RecordFormatter {
    pub(super) fn new(properties: Vec<Property>) -> Result<RecordFormatter, CommandError> {
        let mut formatter = RecordFormatter {
            is_printed: FIELDS.map(|it| it == "value"),
            key_separator: "\t".to_owned(),
            line_separator: "\n".to_owned(),
            headers_separator: ",".to_owned(),
            null: "null".to_owned(),
            key: Deserializer::Bytes,
            value: Deserializer::Bytes,
        };
        for (name, value) in properties {
            let field = FIELDS
                .iter()
                .position(|it| name.strip_prefix("print.") == Some(it));
            match (&*name, field) {
                (_, Some(field)) => formatter.is_printed[field] = boolean(&name, &value)?,
                ("key.separator", _) => formatter.key_separator = value,
                ("line.separator", _) => formatter.line_separator = value,
                ("headers.separator", _) => formatter.headers_separator = value,
                ("null.literal", _) => formatter.null = value,
                ("key.deserializer", _) => formatter.key = Deserializer::named(&value)?,
                ("value.deserializer", _) => formatter.value = Deserializer::named(&value)?,
                _ => {
                    return Err(CommandError::Usage(format!(
                        "the formatter property {name} is not supported: see `ottla consume --help` for other formats"
                    )));
                }
            }
        }
        Ok(formatter)
    }

    pub(super) fn line(
        &self,
        partition: i32,
        record: &Record,
        timestamp_type: TimestampType,
    ) -> Result<Vec<u8>, String> {
        let mut fields = Vec::new();
        let printed = FIELDS
            .into_iter()
            .zip(self.is_printed)
            .filter(|(_, is_printed)| *is_printed);
        for (field, _) in printed {
            fields.push(match field {
                "timestamp" => match timestamp_type {
                    TimestampType::CreateTime => format!("CreateTime:{}", record.timestamp).into(),
                    TimestampType::LogAppendTime => {
                        format!("LogAppendTime:{}", record.timestamp).into()
                    }
                },
                "partition" => format!("Partition:{partition}").into(),
                "offset" => format!("Offset:{}", record.offset).into(),
                "headers" => self.headers(record),
                "key" => self.text(self.key, record.key.as_deref())?,
                _ => self.text(self.value, record.value.as_deref())?,
            });
        }
        let mut line = fields.join(self.key_separator.as_bytes());
        if !fields.is_empty() {
            line.extend(self.line_separator.as_bytes());
        }
        Ok(line)
    }

    fn headers(&self, record: &Record) -> Vec<u8> {
        if record.headers.is_empty() {
            return b"NO_HEADERS".into();
        }
        let each = record.headers.iter().map(|it| {
            [
                &it.key[..],
                it.value.as_deref().unwrap_or(self.null.as_bytes()),
            ]
            .join(&b':')
        });
        Vec::from_iter(each).join(self.headers_separator.as_bytes())
    }

    fn text(&self, deserializer: Deserializer, bytes: Option<&[u8]>) -> Result<Vec<u8>, String> {
        let Some(bytes) = bytes else {
            return Ok(self.null.clone().into());
        };
        let number = match deserializer {
            Deserializer::Bytes => return Ok(bytes.into()),
            Deserializer::Short => bytes.try_into().map(|it| i16::from_be_bytes(it).into()),
            Deserializer::Integer => bytes.try_into().map(|it| i32::from_be_bytes(it).into()),
            Deserializer::Long => bytes.try_into().map(i64::from_be_bytes),
        };
        let number = number.map_err(|_| {
            format!(
                "{deserializer:?}Deserializer cannot read {} bytes",
                bytes.len()
            )
        })?;
        Ok(number.to_string().into())
    }
}

impl Deserializer {
    fn named(class: &str) -> Result<Deserializer, CommandError> {
        match class.trim().strip_prefix(DESERIALIZERS) {
            Some("StringDeserializer") => Ok(Deserializer::Bytes),
            Some("ShortDeserializer") => Ok(Deserializer::Short),
            Some("IntegerDeserializer") => Ok(Deserializer::Integer),
            Some("LongDeserializer") => Ok(Deserializer::Long),
            _ => Err(CommandError::Usage(format!(
                "the deserializer {class} is not supported: use {DESERIALIZERS}StringDeserializer, ShortDeserializer, \
                 IntegerDeserializer or LongDeserializer"
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::Offset;
    use ottla_protocol::records::RecordHeader;

    use super::*;
    use crate::properties::parse_property;

    fn line(properties: &str) -> Result<String, String> {
        let properties = properties
            .split_whitespace()
            .map(|it| parse_property(it).unwrap());
        let header = |key: &'static str, value: Option<&'static str>| RecordHeader {
            key: key.into(),
            value: value.map(Into::into),
        };
        let record = Record {
            offset: Offset(7),
            timestamp: 99,
            key: None,
            value: Some("\0\0\0*".into()),
            headers: vec![header("a", Some("1")), header("b", None)],
        };
        let formatter = RecordFormatter::new(properties.collect()).unwrap();
        Ok(String::from_utf8(formatter.line(2, &record, TimestampType::LogAppendTime)?).unwrap())
    }

    #[test]
    fn fields_are_printed_in_kafkas_order() {
        let all = "print.key=true print.headers=TRUE print.offset=true print.partition=true print.timestamp=true \
                   print.value=false key.separator=| null.literal=-";
        assert_eq!(
            line(all).unwrap(),
            "LogAppendTime:99|Partition:2|Offset:7|a:1,b:-|-\n"
        );
    }

    #[test]
    fn numbers_must_have_their_size() {
        let with = |name| {
            line(&format!(
                "value.deserializer={DESERIALIZERS}{name}Deserializer"
            ))
        };
        assert_eq!(with("Integer").unwrap(), "42\n");
        assert_eq!(
            with("Long").unwrap_err(),
            "LongDeserializer cannot read 4 bytes"
        );
    }
}
