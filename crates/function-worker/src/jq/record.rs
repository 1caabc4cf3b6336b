//! A record as a jq program sees it: `{key, value, headers, timestamp, source: {topic, partition, offset}}`. With
//! schemas, `source` also has `key_message` and `value_message`. For a stateful function, there is also `previous`.

use std::rc::Rc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ottla_job_rules::function::frames::{
    FunctionResult, PartTypes, ResultPart, WorkerStart, split_types,
};
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::{Record, RecordHeader};

use super::json::to_json;
use super::kept_parts::KeptParts;
use super::number::Number;
use super::reader::JsonReader;
use super::unions::{KnownTypes, set_known_types};
use super::value::{Members, Value};

pub(super) struct RecordShape {
    pub(super) kept: KeptParts,
    key_format: PartFormat,
    value_format: PartFormat,
    previous_format: Option<PartFormat>,
    /// The members of the value that the program looks at, if it only selects records.
    value_members: Option<Vec<String>>,
    reader: JsonReader,
    code: Bytes,
}

fn text(bytes: Option<&Bytes>) -> Value {
    bytes.map_or(Value::Null, |it| Value::String(it.clone()))
}

impl RecordShape {
    pub(super) fn new(start: &WorkerStart, value_members: Option<Vec<String>>) -> RecordShape {
        RecordShape {
            kept: KeptParts::new(start),
            key_format: start.key_format,
            value_format: start.value_format,
            previous_format: start.previous_format,
            value_members,
            reader: JsonReader::default(),
            code: start.code.clone(),
        }
    }

    pub(super) fn input(
        &mut self,
        (topic, partition): (&str, i32),
        record: &Record,
        previous: Option<&Bytes>,
    ) -> Result<Value, String> {
        let headers = record
            .headers
            .iter()
            .map(|it| (it.key.clone(), text(it.value.as_ref())));
        let source = [
            ("topic", topic.to_owned().into()),
            ("partition", i64::from(partition).into()),
            ("offset", record.offset.0.into()),
        ];
        let mut read = |(part, format), data: Option<&Bytes>, members: Option<&[String]>| {
            let Some(data) = data.filter(|_| format == PartFormat::Schema) else {
                let value = decoded(&mut self.reader, (part, format), data, members);
                return value.map(|it| (it, PartTypes::default()));
            };
            let (types, json) = split_types(data);
            // The members that the program looks at can be under the name of a type.
            let members = members.filter(|_| types.branches.is_empty());
            let value = decoded(&mut self.reader, (part, format), Some(&json), members);
            value.map(|it| (it, types))
        };
        let (key, of_key) = read(("key", self.key_format), record.key.as_ref(), None)?;
        let members = self.value_members.as_deref();
        let (value, of_value) = read(("value", self.value_format), record.value.as_ref(), members)?;
        let previous = self
            .previous_format
            .map(|it| read(("state of the key", it), previous, None));
        let (previous, of_previous) = previous.transpose()?.unzip();
        let mut source = Value::object(source);
        for (name, types) in [("key_message", &of_key), ("value_message", &of_value)] {
            if let (Value::Object(members), Some(message)) = (&mut source, &types.message) {
                Rc::make_mut(members).insert(name.into(), Value::String(message.clone()));
            }
        }
        set_known_types(KnownTypes {
            parts: [of_key, of_value, of_previous.unwrap_or_default()],
            code: self.code.clone(),
        });
        let members = [
            ("key", key),
            ("value", value),
            ("headers", Members::from_iter(headers).into()),
            ("timestamp", record.timestamp.into()),
            ("source", source),
        ];
        let all = members
            .into_iter()
            .chain(previous.map(|it| ("previous", it)));
        Ok(Members::from_iter(all.map(|(name, value)| (name.into(), value))).into())
    }
}

/// Converts an output of the program. A key, a value or headers that it lacks are removed.
pub(super) fn result_of(
    (record, input): (&Record, &Value),
    output: &Value,
) -> Result<FunctionResult, String> {
    let (Value::Object(before), Value::Object(members)) = (input, output) else {
        return Err("a result must be a record, which is an object: to change only the value, write .value |= ...".to_owned());
    };
    let mut result = FunctionResult {
        topic: None,
        timestamp: record.timestamp,
        key: ResultPart::Null,
        value: ResultPart::Null,
        headers: Some(Vec::new()),
    };
    for (name, member) in members.iter() {
        let old = before.get(name);
        let is_unchanged = || old.is_some_and(|it| is_same(it, member));
        let part = || match member {
            _ if is_unchanged() => Ok(ResultPart::Unchanged),
            Value::Null => Ok(ResultPart::Null),
            changed => to_json(changed).map(ResultPart::Json),
        };
        match (&name[..], member) {
            (b"key", _) => result.key = part()?,
            (b"value", _) => result.value = part()?,
            (b"source", _) | (b"headers" | b"timestamp" | b"topic", Value::Null) => {}
            (b"previous", _) if is_unchanged() => {}
            (b"previous", _) if old.is_some() => {
                return Err(
                    "a program cannot change .previous: the new state is the .value of the result"
                        .to_owned(),
                );
            }
            (b"headers", _) if is_unchanged() => result.headers = None,
            (b"headers", Value::Object(new)) => {
                result.headers = Some(changed_headers(record, old, new)?)
            }
            (b"headers", _) => return Err("the headers of a result must be an object".to_owned()),
            (b"timestamp", _) if is_unchanged() => {}
            (b"timestamp", _) => result.timestamp = timestamp_of(member)?,
            (b"topic", Value::String(topic)) => {
                result.topic = Some(String::from_utf8_lossy(topic).into_owned())
            }
            (b"topic", _) => return Err("the topic of a result must be a string".to_owned()),
            _ => {
                let name = Value::String(name.clone());
                return Err(format!(
                    "a result has the member {name}, but a record has only key, value, headers, timestamp and topic: to \
                         change only the value, write .value |= ..."
                ));
            }
        }
    }
    Ok(result)
}

/// Unlike `==`, it regards the order of members and the digits of numbers.
fn is_same(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let mut pairs = old.iter().zip(new.iter());
            Rc::ptr_eq(old, new)
                || old.len() == new.len()
                    && pairs.all(|(old, new)| old.0 == new.0 && is_same(old.1, new.1))
        }
        (Value::Array(old), Value::Array(new)) => {
            let mut pairs = old.iter().zip(new.iter());
            Rc::ptr_eq(old, new)
                || old.len() == new.len() && pairs.all(|(old, new)| is_same(old, new))
        }
        (Value::Number(Number::Integer(old)), Value::Number(Number::Integer(new))) => old == new,
        (Value::Number(Number::Float(old)), Value::Number(Number::Float(new))) => {
            old.to_bits() == new.to_bits()
        }
        (Value::Number(old), Value::Number(new)) => old.to_string() == new.to_string(),
        _ => old == new,
    }
}

fn decoded(
    reader: &mut JsonReader,
    (part, format): (&str, PartFormat),
    data: Option<&Bytes>,
    names: Option<&[String]>,
) -> Result<Value, String> {
    match (data, format) {
        (None, _) | (_, PartFormat::Text) => Ok(text(data)),
        (Some(data), PartFormat::Bytes) => Ok(BASE64_STANDARD.encode(data).into()),
        (Some(data), PartFormat::Json | PartFormat::Schema) => {
            let advice = if data.first() == Some(&0) {
                ". It seems to have a schema ID: use the format schema"
            } else {
                ""
            };
            let parsed = reader.read(data, names);
            parsed.map_err(|why| format!("the {part} is not valid JSON: {why}{advice}"))
        }
    }
}

fn timestamp_of(member: &Value) -> Result<i64, String> {
    let ms = member.as_f64().filter(|it| (0.0..9e15).contains(it));
    ms.map(|it| it as i64).ok_or_else(|| {
        "the timestamp of a result must be a number of milliseconds since 1970".to_owned()
    })
}

/// Headers that are unchanged keep their order, including those with the same name. The others follow them.
fn changed_headers(
    record: &Record,
    old: Option<&Value>,
    new: &Members,
) -> Result<Vec<RecordHeader>, String> {
    let is_kept =
        |name: &Bytes| matches!(old, Some(Value::Object(old)) if old.get(name) == new.get(name));
    let mut headers = Vec::from_iter(record.headers.iter().filter(|it| is_kept(&it.key)).cloned());
    for (name, value) in new.iter().filter(|it| !is_kept(it.0)) {
        let value = match value {
            Value::Null => None,
            Value::String(bytes) => Some(bytes.clone()),
            other => Some(to_json(other)?),
        };
        headers.push(RecordHeader {
            key: name.clone(),
            value,
        });
    }
    Ok(headers)
}
