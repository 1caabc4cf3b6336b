//! From JSON in the [exact style](crate::JsonStyle::Exact) to bytes.
//!
//! It also accepts the other spellings of Protobuf's JSON: the JSON names of fields, and numbers in strings.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::LowerExp;
use std::str::FromStr;

use base64::Engine;
use base64::alphabet;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost::Message;
use prost::encoding::encode_varint;
use prost_reflect::prost_types::{Any, Duration, FieldMask, Timestamp};
use prost_reflect::{EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor};

use super::aliases;
use super::check::{EIGHT_BYTES, FOUR_BYTES, GROUP_END, GROUP_START, WITH_LENGTH};
use super::limits::{RECORD_DEPTH_MAX, at_most, excerpt};
use super::wire::{
    FieldShape, TYPE_MEMBER, UNKNOWN_MEMBER, WellKnownType, WireField, defines, is_null_value,
    is_valid_duration, is_valid_timestamp, mask_paths, packed_type,
};
use crate::avro::AvroJson as Json;
use crate::exact::{ExactOptions, float_of, without_exponent};
use crate::source_place::{SourcePlace, TextKind, literal, text_as};

/// A longer path loses its beginning.
const PATH_PARTS_MAX: usize = 10;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// With `is_sorted`, the order is that of [`super::encode::encode_in_order`].
pub(super) fn encode(
    message: &MessageDescriptor,
    json: &str,
    (options, source): (&ExactOptions<'_>, Option<SourcePlace<'_>>),
    is_sorted: bool,
) -> Result<Vec<u8>, String> {
    let mut encoder = ExactEncoder {
        options,
        source,
        is_sorted,
        path: Vec::new(),
    };
    encoder
        .message(message, &Json::parse_exact(json)?, 1)
        .map_err(|why| {
            let path: String = encoder
                .path
                .into_iter()
                .take(PATH_PARTS_MAX)
                .rev()
                .collect();
            match path.trim_start_matches('.') {
                "" => why,
                path => format!("at {path}: {why}"),
            }
        })
}

struct ExactEncoder<'a> {
    options: &'a ExactOptions<'a>,
    source: Option<SourcePlace<'a>>,
    is_sorted: bool,
    /// Filled on the way out from an error.
    path: Vec<String>,
}

impl ExactEncoder<'_> {
    /// Encodes a field, or without a name an item or the value of an entry.
    fn within<T>(&mut self, field: Option<&str>, encode: impl FnOnce(&mut Self) -> T) -> T {
        let inner = self.source.as_ref().and_then(|it| it.inner(field));
        let outer = std::mem::replace(&mut self.source, inner);
        let encoded = encode(self);
        self.source = outer;
        encoded
    }

    fn text_as<'t>(&self, wanted: TextKind, text: &'t str) -> Result<Cow<'t, str>, String> {
        text_as(
            wanted,
            text,
            self.source.as_ref(),
            self.options.is_source_text,
        )
    }

    fn message(
        &mut self,
        message: &MessageDescriptor,
        value: &Json,
        depth: usize,
    ) -> Result<Vec<u8>, String> {
        at_most(depth, RECORD_DEPTH_MAX, "levels of messages")?;
        let number = match (WellKnownType::of(message), value) {
            (Some(WellKnownType::Value), Json::Null) | (Some(WellKnownType::Collection), _) => 1,
            (Some(WellKnownType::Value), Json::Integer(_) | Json::Huge(_) | Json::Double(_)) => 2,
            (Some(WellKnownType::Value), Json::String(_)) => 3,
            (Some(WellKnownType::Value), Json::Boolean(_)) => 4,
            (Some(WellKnownType::Value), Json::Object(_)) => 5,
            (Some(WellKnownType::Value), Json::Array(_)) => 6,
            (Some(WellKnownType::Any), Json::Object(members))
                if members.iter().any(|it| it.0 == TYPE_MEMBER) =>
            {
                return self.any(message, members, depth);
            }
            (Some(WellKnownType::Wrapper), _) if literal(value).is_some() => 1,
            (_, Json::Object(members)) => return self.members(message, members.iter(), depth),
            (Some(WellKnownType::Wrapper), _) => 1,
            (Some(WellKnownType::Timestamp), _) => {
                let time = value.as_str().and_then(|it| it.parse::<Timestamp>().ok());
                let bytes = time.filter(is_valid_timestamp).map(|it| it.encode_to_vec());
                return bytes
                    .ok_or_else(|| r#"expected a time such as "2026-12-28T12:30:00Z""#.to_owned());
            }
            (Some(WellKnownType::Duration), _) => {
                let time = value.as_str().and_then(|it| it.parse::<Duration>().ok());
                let bytes = time.filter(is_valid_duration).map(|it| it.encode_to_vec());
                return bytes.ok_or_else(|| r#"expected a duration such as "1.5s""#.to_owned());
            }
            (Some(WellKnownType::FieldMask), Json::String(text)) => {
                return Ok(FieldMask {
                    paths: mask_paths(text),
                }
                .encode_to_vec());
            }
            _ => {
                return Err(format!(
                    "expected an object for the message {}",
                    excerpt(message.full_name())
                ));
            }
        };
        let mut bytes = Vec::new();
        self.field(&FieldShape::of(message, number)?, value, &mut bytes, depth)?;
        Ok(bytes)
    }

    fn any(
        &mut self,
        message: &MessageDescriptor,
        members: &[(String, Json)],
        depth: usize,
    ) -> Result<Vec<u8>, String> {
        let type_url = members
            .iter()
            .find(|it| it.0 == TYPE_MEMBER)
            .and_then(|it| it.1.as_str());
        let type_url = type_url.unwrap_or_default().to_owned();
        let inner = packed_type(message, &type_url).ok_or_else(|| {
            format!(
                "the schema has no message for the type '{}'",
                excerpt(&type_url)
            )
        })?;
        let mut others = members.iter().filter(|it| it.0 != TYPE_MEMBER);
        let value = if WellKnownType::of(&inner).is_none() {
            at_most(depth + 1, RECORD_DEPTH_MAX, "levels of messages")?;
            self.members(&inner, others, depth + 1)?
        } else if let (Some((_, value)), None) =
            (others.next().filter(|it| it.0 == "value"), others.next())
        {
            self.message(&inner, value, depth + 1)?
        } else {
            return Err(format!(
                "an Any of type {} must have only the members @type and value",
                inner.full_name()
            ));
        };
        Ok(Any { type_url, value }.encode_to_vec())
    }

    fn members<'j>(
        &mut self,
        message: &MessageDescriptor,
        members: impl Iterator<Item = &'j (String, Json)>,
        depth: usize,
    ) -> Result<Vec<u8>, String> {
        let (mut fields, mut oneofs, mut unknown) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
        for (name, value) in members {
            if name == UNKNOWN_MEMBER {
                unknown = unknown_fields(message, value)?;
                continue;
            }
            let field = field_named(message, name);
            let extension = || {
                message
                    .get_extension_by_json_name(name)
                    .map(|it| FieldShape::from(&it))
            };
            let shape = field
                .as_ref()
                .map(FieldShape::from)
                .or_else(extension)
                .ok_or_else(|| {
                    format!(
                        "the message {} has no field '{}'",
                        excerpt(message.full_name()),
                        excerpt(name)
                    )
                })?;
            let holds_null = is_null_value(&shape.kind)
                || shape.kind.as_message().and_then(WellKnownType::of)
                    == Some(WellKnownType::Value);
            if matches!(value, Json::Null) && (shape.is_list || !holds_null) {
                continue;
            }
            let place = (
                self.is_sorted && shape.kind.as_message().is_some(),
                shape.number,
            );
            if fields.insert(place, (name, shape, value)).is_none()
                && let Some(oneof) = field.and_then(|it| it.containing_oneof())
                && !oneofs.insert(oneof.name().to_owned())
            {
                return Err(format!(
                    "only one field of the oneof '{}' can be set",
                    excerpt(oneof.name())
                ));
            }
        }
        let mut bytes = Vec::new();
        for (name, shape, value) in fields.into_values() {
            self.within(Some(name), |it| it.field(&shape, value, &mut bytes, depth))
                .inspect_err(|_| self.path.push(format!(".{}", excerpt(name))))?;
        }
        bytes.extend(unknown);
        Ok(bytes)
    }

    fn field(
        &mut self,
        shape: &FieldShape,
        value: &Json,
        to: &mut Vec<u8>,
        depth: usize,
    ) -> Result<(), String> {
        match (&shape.kind, value) {
            (Kind::Message(entry), Json::Object(members)) if shape.is_map => {
                for content in self.entries(entry, members, depth + 1)? {
                    put(to, shape.number, shape.wire_type, &content);
                }
            }
            (_, Json::Array(items)) if shape.is_list => {
                let mut packed = Vec::new();
                for (index, item) in items.iter().enumerate() {
                    let content = self
                        .within(None, |it| it.content(shape, item, depth))
                        .inspect_err(|_| self.path.push(format!("[{index}]")))?;
                    if shape.is_packed {
                        packed.extend(content);
                    } else {
                        put(to, shape.number, shape.wire_type, &content);
                    }
                }
                if !packed.is_empty() {
                    put(to, shape.number, WITH_LENGTH, &packed);
                }
            }
            _ if shape.is_map => return Err("expected an object".to_owned()),
            _ if shape.is_list => return Err("expected an array".to_owned()),
            _ => {
                let content = self.content(shape, value, depth)?;
                let is_default = content
                    .iter()
                    .all(|it| *it == 0 && shape.wire_type != WITH_LENGTH);
                if shape.has_presence || !is_default {
                    put(to, shape.number, shape.wire_type, &content);
                }
            }
        }
        Ok(())
    }

    fn entries(
        &mut self,
        entry: &MessageDescriptor,
        members: &[(String, Json)],
        depth: usize,
    ) -> Result<Vec<Vec<u8>>, String> {
        let (key_shape, value_shape) = (FieldShape::of(entry, 1)?, FieldShape::of(entry, 2)?);
        let mut members = Vec::from_iter(members);
        if self.is_sorted {
            let number = |name: &str| {
                name.parse::<i128>()
                    .ok()
                    .filter(|_| key_shape.kind != Kind::String)
            };
            members.sort_by_key(|it| (number(&it.0), &it.0));
        }
        let mut entries = Vec::new();
        for (name, value) in members {
            let key = match (&key_shape.kind, name.parse()) {
                (Kind::Bool, Ok(key)) => Json::Boolean(key),
                _ => Json::String(name.clone()),
            };
            let mut bytes = Vec::new();
            self.field(&key_shape, &key, &mut bytes, depth)
                .and_then(|()| {
                    self.within(Some(name), |it| {
                        it.field(&value_shape, value, &mut bytes, depth)
                    })
                })
                .inspect_err(|_| self.path.push(format!("[{}]", excerpt(name))))?;
            entries.push(bytes);
        }
        Ok(entries)
    }

    /// Returns one value, without its key and its length.
    fn content(
        &mut self,
        shape: &FieldShape,
        value: &Json,
        depth: usize,
    ) -> Result<Vec<u8>, String> {
        let zigzag = |number: i64| ((number << 1) ^ (number >> 63)).cast_unsigned();
        let bits = match (&shape.kind, value) {
            (Kind::Message(inner), _) => return self.message(inner, value, depth + 1),
            (Kind::String, Json::String(text)) => {
                return Ok(self
                    .text_as(TextKind::Text, text)?
                    .into_owned()
                    .into_bytes());
            }
            (Kind::String, _) => {
                let text = literal(value).and_then(Json::as_str);
                return Ok(text.ok_or("expected a string")?.into());
            }
            (Kind::Bytes, Json::String(text)) => {
                return bytes_of(Some(&self.text_as(TextKind::Base64, text)?));
            }
            (Kind::Bytes, _) => return bytes_of(literal(value).and_then(Json::as_str)),
            (Kind::Bool, Json::Boolean(it)) => u64::from(*it),
            (Kind::Bool, _) => return Err("expected true or false".to_owned()),
            (Kind::Float, _) => self.float::<f32>(value)?.to_bits().into(),
            (Kind::Double, _) => self.float::<f64>(value)?.to_bits(),
            (Kind::Enum(_), Json::Null) if is_null_value(&shape.kind) => 0,
            (Kind::Enum(values), Json::String(name)) => {
                i64::from(enum_number(values, name)?).cast_unsigned()
            }
            (Kind::Enum(_) | Kind::Int32 | Kind::Sfixed32, _) => {
                i64::from(integer::<i32>(value, "int32")?).cast_unsigned()
            }
            (Kind::Int64 | Kind::Sfixed64, _) => integer::<i64>(value, "int64")?.cast_unsigned(),
            (Kind::Sint32, _) => zigzag(integer::<i32>(value, "int32")?.into()),
            (Kind::Sint64, _) => zigzag(integer(value, "int64")?),
            (Kind::Uint32 | Kind::Fixed32, _) => integer::<u32>(value, "uint32")?.into(),
            (Kind::Uint64 | Kind::Fixed64, _) => integer(value, "uint64")?,
        };
        let mut bytes = Vec::new();
        match shape.wire_type {
            FOUR_BYTES => bytes.extend((bits as u32).to_le_bytes()),
            EIGHT_BYTES => bytes.extend(bits.to_le_bytes()),
            _ => encode_varint(bits, &mut bytes),
        }
        Ok(bytes)
    }

    fn float<F: Copy + FromStr + Into<f64> + LowerExp>(&self, value: &Json) -> Result<F, String> {
        let must_keep = |number| self.options.is_source_number.is_some_and(|it| it(number));
        let expected = || "expected a number".to_owned();
        match value {
            Json::Integer(it) => float_of(&it.to_string(), must_keep),
            Json::Huge(text) => float_of(text, must_keep),
            Json::String(text) if ["NaN", "Infinity", "-Infinity"].contains(&&**text) => {
                text.parse().map_err(|_| expected())
            }
            Json::String(text) => match Json::parse_exact(text) {
                Ok(number @ (Json::Integer(_) | Json::Huge(_))) => self.float(&number),
                _ => Err(expected()),
            },
            _ => Err(expected()),
        }
    }
}

/// The name in the schema has precedence over the JSON name of another field.
pub(super) fn field_named(message: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    let has_alias =
        |it: &FieldDescriptor| it.name().starts_with(name) && aliases::removed(it.name()) == name;
    message
        .get_field_by_name(name)
        .or_else(|| message.fields().find(has_alias))
        .or_else(|| message.get_field_by_json_name(name))
}

fn enum_number(values: &EnumDescriptor, name: &str) -> Result<i32, String> {
    let with_alias = || {
        values
            .values()
            .find(|it| !name.is_empty() && aliases::removed(it.name()) == name)
    };
    let value = values.get_value_by_name(name).or_else(with_alias);
    value
        .map(|it| it.number())
        .ok_or_else(|| format!("the enum has no value '{}'", excerpt(name)))
}

/// A field that the source's schema does not define must not get a meaning from its number alone.
fn unknown_fields(message: &MessageDescriptor, value: &Json) -> Result<Vec<u8>, String> {
    let in_member =
        |why: &str| format!("{UNKNOWN_MEMBER} must have Protobuf fields in base64: {why}");
    let bytes = bytes_of(value.as_str()).map_err(|why| in_member(&why))?;
    let mut rest = &bytes[..];
    while !rest.is_empty() {
        let number = WireField::read(&mut rest).map_err(in_member)?.number;
        if defines(message, number) {
            return Err(format!(
                "the unknown field {number} would become a field of {}: remove the member \"{UNKNOWN_MEMBER}\" in the program",
                excerpt(message.full_name())
            ));
        }
    }
    Ok(bytes)
}

fn bytes_of(text: Option<&str>) -> Result<Vec<u8>, String> {
    let text = text.map(|it| it.replace('-', "+").replace('_', "/"));
    let bytes = text.and_then(|it| BASE64.decode(it).ok());
    bytes.ok_or_else(|| "expected a string in base64".to_owned())
}

fn integer<I: FromStr + TryFrom<i64>>(value: &Json, type_name: &str) -> Result<I, String> {
    let integer = match value {
        Json::Integer(it) => I::try_from(*it).ok(),
        Json::Huge(text) => without_exponent(text).parse().ok(),
        Json::String(text) => text.parse().ok(),
        _ => None,
    };
    integer.ok_or_else(|| format!("expected an integer in the range of {type_name}"))
}

fn put(to: &mut Vec<u8>, number: u32, wire_type: u32, content: &[u8]) {
    let key = |wire_type| u64::from(number) << 3 | u64::from(wire_type);
    encode_varint(key(wire_type), to);
    if wire_type == WITH_LENGTH {
        encode_varint(content.len() as u64, to);
    }
    to.extend(content);
    if wire_type == GROUP_START {
        encode_varint(key(GROUP_END), to);
    }
}
