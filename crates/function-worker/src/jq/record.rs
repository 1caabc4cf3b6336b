//! A record as a jq program sees it: `{key, value, headers, timestamp, source: {topic, partition, offset}}`.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use jaq_json::{Map, Num, Val};
use ottla_job_rules::function::frames::{FunctionResult, ResultPart, WorkerStart};
use ottla_protocol::extensions::job_definition::PartFormat;
use ottla_protocol::records::{Record, RecordHeader};

use super::json::to_json;
use super::kept_parts::KeptParts;
use super::reader::JsonReader;
use super::selection::selecting_members;

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

pub(super) struct RecordShape {
    pub(super) kept: KeptParts,
    key_format: PartFormat,
    value_format: PartFormat,
    /// The members of the value that the program looks at, if it only selects records.
    value_members: Option<Vec<String>>,
    reader: JsonReader,
}

fn object<const MEMBERS: usize>(members: [(&'static str, Val); MEMBERS]) -> Val {
    Val::obj(
        members
            .into_iter()
            .map(|(name, value)| (Val::utf8_str(name), value))
            .collect(),
    )
}

fn integer(number: i64) -> Val {
    Val::Num(Num::from_integral(number))
}

fn text(bytes: Option<&Bytes>) -> Val {
    bytes.map_or(Val::Null, |it| Val::utf8_str(it.clone()))
}

impl RecordShape {
    pub(super) fn new(start: &WorkerStart) -> RecordShape {
        RecordShape {
            kept: KeptParts::new(start),
            key_format: start.key_format,
            value_format: start.value_format,
            value_members: selecting_members(&String::from_utf8_lossy(&start.code)),
            reader: JsonReader::default(),
        }
    }

    pub(super) fn input(
        &mut self,
        (topic, partition): (&str, i32),
        record: &Record,
    ) -> Result<Val, String> {
        let headers = record
            .headers
            .iter()
            .map(|it| (text(Some(&it.key)), text(it.value.as_ref())));
        let source = [
            ("topic", topic.to_owned().into()),
            ("partition", integer(partition.into())),
            ("offset", integer(record.offset.0)),
        ];
        let (reader, names) = (&mut self.reader, self.value_members.as_deref());
        let key = decoded(reader, ("key", self.key_format), record.key.as_ref(), None)?;
        let value = decoded(
            reader,
            ("value", self.value_format),
            record.value.as_ref(),
            names,
        )?;
        Ok(object([
            ("key", key),
            ("value", value),
            ("headers", Val::obj(headers.collect())),
            ("timestamp", integer(record.timestamp)),
            ("source", object(source)),
        ]))
    }
}

/// Converts an output of the program. A key, a value or headers that it lacks are removed.
pub(super) fn result_of(
    (record, input): (&Record, &Val),
    output: &Val,
) -> Result<FunctionResult, String> {
    let (Val::Obj(before), Val::Obj(members)) = (input, output) else {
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
            Val::Null => Ok(ResultPart::Null),
            changed => to_json(changed).map(ResultPart::Json),
        };
        match (jaq_std::ValT::as_bytes(name).unwrap_or_default(), member) {
            (b"key", _) => result.key = part()?,
            (b"value", _) => result.value = part()?,
            (b"source", _) | (b"headers" | b"timestamp" | b"topic", Val::Null) => {}
            (b"headers", _) if is_unchanged() => result.headers = None,
            (b"headers", Val::Obj(new)) => {
                result.headers = Some(changed_headers(record, old, new)?)
            }
            (b"headers", _) => return Err("the headers of a result must be an object".to_owned()),
            (b"timestamp", _) if is_unchanged() => {}
            (b"timestamp", _) => result.timestamp = timestamp_of(member)?,
            (b"topic", Val::TStr(topic)) => {
                result.topic = Some(String::from_utf8_lossy(topic).into_owned())
            }
            (b"topic", _) => return Err("the topic of a result must be a string".to_owned()),
            _ => {
                return Err(format!(
                    "a result has the member {name}, but a record has only key, value, headers, timestamp and topic: to \
                         change only the value, write .value |= ..."
                ));
            }
        }
    }
    Ok(result)
}

fn is_same(old: &Val, new: &Val) -> bool {
    matches!((old, new), (Val::Obj(old), Val::Obj(new)) if jaq_json::Rc::ptr_eq(old, new))
        || old == new
}

fn decoded(
    reader: &mut JsonReader,
    (part, format): (&str, PartFormat),
    data: Option<&Bytes>,
    names: Option<&[String]>,
) -> Result<Val, String> {
    match (data, format) {
        (None, _) | (_, PartFormat::Text) => Ok(text(data)),
        (Some(data), PartFormat::Bytes) => Ok(BASE64_STANDARD.encode(data).into()),
        (Some(data), PartFormat::Json | PartFormat::Schema) => {
            let json = data.slice_ref(data.strip_prefix(BYTE_ORDER_MARK).unwrap_or(data));
            let advice = if data.first() == Some(&0) {
                ". It seems to have a schema ID: use the format schema"
            } else {
                ""
            };
            let parsed = reader.read(&json, names);
            parsed.map_err(|why| format!("the {part} is not valid JSON: {why}{advice}"))
        }
    }
}

fn timestamp_of(member: &Val) -> Result<i64, String> {
    let ms = jaq_std::ValT::as_f64(member).filter(|it| (0.0..9e15).contains(it));
    ms.map(|it| it as i64).ok_or_else(|| {
        "the timestamp of a result must be a number of milliseconds since 1970".to_owned()
    })
}

/// Headers that are unchanged keep their order, including those with the same name. The others follow them.
fn changed_headers(
    record: &Record,
    old: Option<&Val>,
    new: &Map,
) -> Result<Vec<RecordHeader>, String> {
    let is_kept = |name: &Val| matches!(old, Some(Val::Obj(old)) if old.get(name) == new.get(name));
    let mut headers = Vec::from_iter(
        record
            .headers
            .iter()
            .filter(|it| is_kept(&text(Some(&it.key))))
            .cloned(),
    );
    for (name, value) in new.iter().filter(|it| !is_kept(it.0)) {
        let Val::TStr(key) = name else {
            return Err(format!(
                "the name of a header must be a string, but a result has {name}"
            ));
        };
        let value = match value {
            Val::Null => None,
            Val::TStr(bytes) | Val::BStr(bytes) => Some((**bytes).clone()),
            other => Some(to_json(other)?),
        };
        headers.push(RecordHeader {
            key: (**key).clone(),
            value,
        });
    }
    Ok(headers)
}
