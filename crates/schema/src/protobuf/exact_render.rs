//! From bytes to JSON in the [exact style](crate::JsonStyle::Exact).
//!
//! It reads the wire format itself, because prost-reflect's JSON has no unknown fields, and its messages lose a negative
//! zero and the order of maps. A well-known type that its usual form cannot hold is written as any other message.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use prost::Message;
use prost_reflect::prost_types::{Any, Duration, FieldMask, Timestamp};
use prost_reflect::{Kind, MessageDescriptor};
use serde::Serialize;

use super::aliases;
use super::check::{GROUP_START, VARINT, WITH_LENGTH, varint};
use super::limits::{RECORD_DEPTH_MAX, at_most, excerpt};
use super::options::camel_case;
use super::wire::{
    FieldShape, TYPE_MEMBER, UNKNOWN_MEMBER, WellKnownType, WireField, defines, is_null_value,
    is_valid_duration, is_valid_timestamp, mask_paths, number_content, packed_type,
};
use crate::conversion::{TREE_LEAF_BYTES, TREE_NODE_BYTES, check_size, check_tree};

pub(super) fn render(
    message: &MessageDescriptor,
    bytes: &[u8],
    bytes_max: usize,
) -> Result<String, String> {
    let mut renderer = ExactRenderer {
        json: String::new(),
        bytes_max,
        tree_bytes: 0,
    };
    renderer.message(message, &[bytes], 1)?;
    Ok(renderer.json)
}

struct ExactRenderer {
    json: String,
    bytes_max: usize,
    /// Limits the memory and the time for what adds nothing to the JSON.
    tree_bytes: usize,
}

/// The fields of a message, without those that a later member of their oneof has replaced.
#[derive(Default)]
struct MessageFields<'a> {
    known: BTreeMap<u32, Vec<WireField<'a>>>,
    unknown: Vec<u8>,
}

impl<'a> MessageFields<'a> {
    fn get(&self, number: u32) -> &[WireField<'a>] {
        self.known.get(&number).map_or(&[], Vec::as_slice)
    }
}

impl ExactRenderer {
    /// A message that occurs several times is the concatenation of its `parts`.
    fn message(
        &mut self,
        message: &MessageDescriptor,
        parts: &[&[u8]],
        depth: usize,
    ) -> Result<(), String> {
        let fields = self.read(message, parts, depth)?;
        if let Some(known) = WellKnownType::of(message) {
            let is_usual = fields.unknown.is_empty()
                && fields.known.keys().all(|it| *it <= known.field_count());
            if is_usual && self.well_known(known, message, (&fields, parts), depth)? {
                return Ok(());
            }
            // Any object is a value of these types, so they have no second form.
            if matches!(known, WellKnownType::Collection | WellKnownType::Value) {
                return Err(format!(
                    "a {} cannot be converted to JSON, because it has no value, a number that is not finite, or unknown fields",
                    message.full_name()
                ));
            }
        }
        self.json.push('{');
        self.members(message, &fields, depth)
    }

    fn read<'a>(
        &mut self,
        message: &MessageDescriptor,
        parts: &[&'a [u8]],
        depth: usize,
    ) -> Result<MessageFields<'a>, String> {
        at_most(depth, RECORD_DEPTH_MAX, "levels of messages")?;
        self.spend(TREE_NODE_BYTES)?;
        let (mut fields, mut oneofs) = (MessageFields::default(), BTreeMap::new());
        for mut rest in parts.iter().copied() {
            while !rest.is_empty() {
                self.spend(TREE_LEAF_BYTES)?;
                let start = rest;
                let field = WireField::read(&mut rest)?;
                if !defines(message, field.number) {
                    fields.unknown.extend(&start[..start.len() - rest.len()]);
                    continue;
                }
                let oneof = message
                    .get_field(field.number)
                    .and_then(|it| it.field_descriptor_proto().oneof_index);
                let replaced = oneof.and_then(|it| oneofs.insert(it, field.number));
                if let Some(number) = replaced.filter(|it| *it != field.number) {
                    fields.known.remove(&number);
                }
                fields.known.entry(field.number).or_default().push(field);
            }
        }
        Ok(fields)
    }

    /// Continues an object, and closes it.
    fn members(
        &mut self,
        message: &MessageDescriptor,
        fields: &MessageFields<'_>,
        depth: usize,
    ) -> Result<(), String> {
        for field in message.fields() {
            let found = fields.get(field.number());
            if !found.is_empty() || !field.supports_presence() {
                self.name(&aliases::removed(field.name()))?;
                self.field(&(&field).into(), found, depth)?;
            }
        }
        for (number, found) in &fields.known {
            if let Some(extension) = message.get_extension(*number) {
                self.name(extension.json_name())?;
                self.field(&(&extension).into(), found, depth)?;
            }
        }
        if !fields.unknown.is_empty() {
            self.name(UNKNOWN_MEMBER)?;
            self.scalar(&Kind::Bytes, &fields.unknown)?;
        }
        self.json.push('}');
        Ok(())
    }

    fn field(
        &mut self,
        shape: &FieldShape,
        found: &[WireField<'_>],
        depth: usize,
    ) -> Result<(), String> {
        let can_be_packed = shape.is_list && ![WITH_LENGTH, GROUP_START].contains(&shape.wire_type);
        let is_packed = |it: &WireField<'_>| can_be_packed && it.wire_type == WITH_LENGTH;
        if found
            .iter()
            .any(|it| it.wire_type != shape.wire_type && !is_packed(it))
        {
            return Err("the wire type does not match the field's type".to_owned());
        }
        match &shape.kind {
            Kind::Message(entry) if shape.is_map => self.map(entry, found, depth + 1),
            kind if shape.is_list => {
                self.json.push('[');
                for field in found {
                    let mut rest = field.content;
                    while is_packed(field) && !rest.is_empty() {
                        self.separate();
                        self.scalar(kind, number_content(shape.wire_type, &mut rest)?)?;
                    }
                    if !is_packed(field) {
                        self.separate();
                        match kind {
                            Kind::Message(inner) => self.message(inner, &[rest], depth + 1)?,
                            _ => self.scalar(kind, rest)?,
                        }
                    }
                }
                self.json.push(']');
                Ok(())
            }
            Kind::Message(inner) => self.message(
                inner,
                &Vec::from_iter(found.iter().map(|it| it.content)),
                depth + 1,
            ),
            kind => self.scalar(kind, found.last().map_or(&[], |it| it.content)),
        }
    }

    /// Of keys that repeat, the last value stands at the first place.
    fn map(
        &mut self,
        entry: &MessageDescriptor,
        found: &[WireField<'_>],
        depth: usize,
    ) -> Result<(), String> {
        let (key, value) = (FieldShape::of(entry, 1)?, FieldShape::of(entry, 2)?);
        let (mut entries, mut places) = (Vec::new(), BTreeMap::new());
        for field in found {
            let fields = self.read(entry, &[field.content], depth)?;
            if !fields.unknown.is_empty() {
                return Err(format!(
                    "an entry of the map {} has unknown fields",
                    excerpt(entry.full_name())
                ));
            }
            let start = self.json.len();
            self.field(&key, fields.get(1), depth)?;
            let name = self.json.split_off(start);
            match *places.entry(name.clone()).or_insert(entries.len()) {
                place if place == entries.len() => entries.push((name, fields)),
                place => entries[place].1 = fields,
            }
        }
        self.json.push('{');
        for (name, fields) in entries {
            self.separate();
            let quote = if name.starts_with('"') { "" } else { "\"" };
            self.json.extend([quote, &name, quote, ":"]);
            self.field(&value, fields.get(2), depth)?;
        }
        self.json.push('}');
        Ok(())
    }

    /// Empty `content` stands for the default of the type.
    fn scalar(&mut self, kind: &Kind, content: &[u8]) -> Result<(), String> {
        check_size(self.json.len() + content.len(), self.bytes_max)?;
        let bits = match kind {
            Kind::String => {
                return self
                    .standard(str::from_utf8(content).map_err(|_| "a string is not valid UTF-8")?);
            }
            Kind::Bytes => return self.standard(STANDARD.encode(content)),
            _ if content.is_empty() => 0,
            _ if kind.wire_type() as u32 == VARINT => varint(&mut &*content)?,
            _ => content
                .iter()
                .rfold(0, |bits, byte| bits << 8 | u64::from(*byte)),
        };
        let zigzag = |bits: u64| (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed();
        let integer: i128 = match kind {
            Kind::Bool => return self.standard(bits != 0),
            Kind::Float => return self.float(f32::from_bits(bits as u32)),
            Kind::Double => return self.float(f64::from_bits(bits)),
            Kind::Enum(_) if is_null_value(kind) && bits == 0 => return self.standard(()),
            Kind::Enum(values) => match values.get_value(bits as i32) {
                Some(value) if !aliases::removed(value.name()).is_empty() => {
                    return self.standard(aliases::removed(value.name()));
                }
                _ => (bits as i32).into(),
            },
            Kind::Int32 | Kind::Sfixed32 => (bits as i32).into(),
            Kind::Uint32 | Kind::Fixed32 => (bits as u32).into(),
            Kind::Sint32 => zigzag((bits as u32).into()).into(),
            Kind::Int64 | Kind::Sfixed64 => bits.cast_signed().into(),
            Kind::Sint64 => zigzag(bits).into(),
            _ => bits.into(),
        };
        write!(self.json, "{integer}").map_err(|why| why.to_string())
    }

    fn float(&mut self, float: impl Copy + Into<f64> + Serialize) -> Result<(), String> {
        match float.into() {
            f64::INFINITY => self.standard("Infinity"),
            f64::NEG_INFINITY => self.standard("-Infinity"),
            wide if wide.is_nan() => self.standard("NaN"),
            _ => self.standard(float),
        }
    }

    /// Returns false, and writes nothing, if the usual form cannot hold the value.
    fn well_known(
        &mut self,
        known: WellKnownType,
        message: &MessageDescriptor,
        (fields, parts): (&MessageFields<'_>, &[&[u8]]),
        depth: usize,
    ) -> Result<bool, String> {
        let text = match known {
            WellKnownType::Empty => return Ok(false),
            WellKnownType::Any => return self.any(message, parts, depth),
            WellKnownType::Wrapper | WellKnownType::Collection => {
                return self
                    .field(&FieldShape::of(message, 1)?, fields.get(1), depth)
                    .map(|()| true);
            }
            WellKnownType::Value => {
                let Some((number, found)) = fields.known.first_key_value() else {
                    return Ok(false);
                };
                let (shape, start) = (FieldShape::of(message, *number)?, self.json.len());
                self.field(&shape, found, depth)?;
                let written = &self.json[start..];
                return Ok(match shape.kind {
                    Kind::Double => !written.starts_with('"'),
                    Kind::Enum(_) => written == "null",
                    _ => true,
                });
            }
            WellKnownType::Timestamp => merged::<Timestamp>(parts)
                .filter(is_valid_timestamp)
                .map(|it| it.to_string()),
            WellKnownType::Duration => merged::<Duration>(parts)
                .filter(|it| {
                    is_valid_duration(it) && it.seconds.signum() * i64::from(it.nanos.signum()) >= 0
                })
                .map(|it| it.to_string()),
            WellKnownType::FieldMask => merged::<FieldMask>(parts).and_then(|mask| {
                let text = camel_case(&mask.paths.join(","));
                (mask_paths(&text) == mask.paths).then_some(text)
            }),
        };
        text.map_or(Ok(false), |it| self.standard(it).map(|()| true))
    }

    fn any(
        &mut self,
        message: &MessageDescriptor,
        parts: &[&[u8]],
        depth: usize,
    ) -> Result<bool, String> {
        self.spend(parts.iter().map(|it| it.len()).sum())?;
        let packed =
            merged::<Any>(parts).and_then(|it| Some((packed_type(message, &it.type_url)?, it)));
        let Some((inner, any)) = packed else {
            return Ok(false);
        };
        let start = self.json.len();
        self.json.push('{');
        self.name(TYPE_MEMBER)?;
        self.standard(&any.type_url)?;
        let written = if WellKnownType::of(&inner).is_some() {
            self.name("value")?;
            self.message(&inner, &[&any.value], depth + 1)
                .map(|()| self.json.push('}'))
        } else {
            let fields = self.read(&inner, &[&any.value], depth + 1);
            fields.and_then(|it| self.members(&inner, &it, depth + 1))
        };
        // The check of the record has not looked inside, so these can be any bytes.
        if written.is_err() {
            self.json.truncate(start);
        }
        self.spend(0).map(|()| written.is_ok())
    }

    fn name(&mut self, name: &str) -> Result<(), String> {
        self.separate();
        self.standard(name)?;
        self.json.push(':');
        Ok(())
    }

    fn separate(&mut self) {
        if !self.json.ends_with(['{', '[']) {
            self.json.push(',');
        }
    }

    fn standard(&mut self, value: impl Serialize) -> Result<(), String> {
        self.json += &serde_json::to_string(&value).map_err(|why| why.to_string())?;
        check_size(self.json.len(), self.bytes_max)
    }

    fn spend(&mut self, size_bytes: usize) -> Result<(), String> {
        self.tree_bytes = self.tree_bytes.saturating_add(size_bytes);
        check_tree(self.tree_bytes)
    }
}

fn merged<M: Default + Message>(parts: &[&[u8]]) -> Option<M> {
    let mut message = M::default();
    parts.iter().try_for_each(|it| message.merge(*it)).ok()?;
    Some(message)
}
