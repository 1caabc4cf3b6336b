//! From Avro's JSON encoding to bytes. A field that is left out has its default; one that the record lacks is rejected.
//!
//! [`super::unions`] has the rules for the exact style.

use std::borrow::Cow;
use std::fmt::LowerExp;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use uuid::Uuid;

use super::defaults::double_from_text;
use super::json::{AvroJson, AvroMembers};
use super::logical::{AvroDecimal, AvroTemporal, LogicalType};
use super::name::shortened;
use super::place::AvroPlace;
use super::types::{AvroField, AvroKind, AvroPrimitive, AvroRecord, AvroTypeId, AvroTypes};
use super::unions::{Branches, is_record, only_member};
use crate::conversion::{check_depth, check_size};
use crate::exact::{ExactOptions, SourceEvents, exceeds_double, float_of, without_exponent};
use crate::schema::JsonStyle;
use crate::source_place::{SourcePlace, SourceTextCheck, TextKind, literal, text_as};

/// Defaults within defaults, and wide unions, make much work of little JSON. So the steps are limited by its size.
pub(super) const STEPS_MIN: usize = 100_000;
pub(super) const STEPS_PER_BYTE: usize = 64;

/// A longer path loses its beginning.
const PATH_PARTS_MAX: usize = 10;

pub(super) fn encode(
    types: &AvroTypes,
    root: AvroTypeId,
    style: JsonStyle,
    (options, source): (&ExactOptions<'_>, Option<SourcePlace<'_>>),
    json: &str,
    bytes_max: usize,
) -> Result<Vec<u8>, String> {
    let value = match style {
        JsonStyle::Exact => AvroJson::parse_exact(json)?,
        JsonStyle::Standard => AvroJson::parse_data(json)?,
    };
    let steps = STEPS_MIN.saturating_add(json.len().saturating_mul(STEPS_PER_BYTE));
    let mut encoder = AvroEncoder {
        source,
        is_source_number: options.is_source_number,
        is_source_text: options.is_source_text,
        is_copied_number: options.is_copied_number,
        resolves_fields: options.resolves_fields,
        events: options.events,
        ..AvroEncoder::new(types, style, bytes_max, steps)
    };
    // Confluent's serializers write these without a length
    if matches!(types[root].kind, AvroKind::Primitive(AvroPrimitive::Bytes)) {
        match (encoder.logical_type(root), &value) {
            (Some(LogicalType::Decimal(decimal)), _) => {
                return encoder.decimal(decimal, &value, None);
            }
            (_, AvroJson::String(text)) => return encoder.bytes_of(text),
            _ if let Some(AvroJson::String(text)) = literal(&value) => {
                encoder.is_source_text = None;
                return encoder.bytes_of(text);
            }
            _ => {}
        }
    }
    match encoder.value(root, &value, 0) {
        Ok(()) => Ok(encoder.bytes),
        Err(why) if encoder.path.is_empty() => Err(why),
        Err(why) => {
            let parts = encoder.path.into_iter().take(PATH_PARTS_MAX).rev();
            let path: String = parts.collect();
            Err(format!("at {}: {why}", path.trim_start_matches('.')))
        }
    }
}

pub(super) struct AvroEncoder<'a> {
    pub(super) types: &'a AvroTypes,
    pub(super) bytes: Vec<u8>,
    bytes_max: usize,
    pub(super) steps_left: usize,
    style: JsonStyle,
    /// There, a union's value does not name its type.
    is_in_default: bool,
    /// Filled on the way out from an error.
    pub(super) path: Vec<String>,
    /// The type at the same place in the schema of the source, if that is another schema.
    pub(super) source: Option<SourcePlace<'a>>,
    is_source_number: Option<&'a dyn Fn(f64) -> bool>,
    is_source_text: Option<SourceTextCheck<'a>>,
    is_copied_number: Option<&'a dyn Fn(&str) -> bool>,
    resolves_fields: bool,
    pub(super) events: Option<&'a dyn SourceEvents>,
    /// The next value was under the name of the type that it is to get.
    pub(super) is_type_named: bool,
    /// Not even a number that a program has computed may be rounded.
    pub(super) keeps_all_numbers: bool,
}

impl<'a> AvroEncoder<'a> {
    pub(super) fn new(
        types: &'a AvroTypes,
        style: JsonStyle,
        bytes_max: usize,
        steps_left: usize,
    ) -> Self {
        AvroEncoder {
            types,
            bytes: Vec::new(),
            bytes_max,
            steps_left,
            style,
            is_in_default: false,
            path: Vec::new(),
            source: None,
            is_source_number: None,
            is_source_text: None,
            is_copied_number: None,
            resolves_fields: false,
            events: None,
            is_type_named: false,
            keeps_all_numbers: false,
        }
    }

    pub(super) fn value(
        &mut self,
        id: AvroTypeId,
        value: &AvroJson,
        depth: usize,
    ) -> Result<(), String> {
        self.spend(1 + value.as_str().map_or(0, str::len) / STEPS_PER_BYTE)?;
        let is_type_named = std::mem::take(&mut self.is_type_named);
        check_depth(depth)?;
        check_size(self.bytes.len(), self.bytes_max)?;
        if self.is_exact() {
            let (ids, is_union) = match &self.types[id].kind {
                AvroKind::Union(ids) => (&ids[..], true),
                _ => (std::slice::from_ref(&id), false),
            };
            if is_union || self.avro_source().is_some_and(AvroPlace::is_union) {
                return self
                    .exact_branch(Branches { ids, is_union }, value, depth)
                    .map(drop);
            }
            let is_object = matches!(self.types[id].kind, AvroKind::Record(_) | AvroKind::Map(_));
            if let Some(text) = literal(value).filter(|_| !is_object) {
                let check = self.is_source_text.take();
                let written = self.value(id, text, depth);
                self.is_source_text = check;
                return written;
            }
        }
        if let Some(logical) = self.logical_type(id) {
            return self.logical(logical, id, value);
        }
        match (&self.types[id].kind, value) {
            (AvroKind::Primitive(primitive), _) => self.primitive(*primitive, value)?,
            (AvroKind::Fixed(size), AvroJson::String(text)) => match self.bytes_of(text)? {
                bytes if bytes.len() == *size => self.bytes.extend(bytes),
                _ => return Err(format!("expected {size} bytes")),
            },
            (AvroKind::Enum(it), AvroJson::String(symbol)) => {
                let unknown = || format!("the enum has no symbol '{}'", shortened(symbol));
                self.count(it.position(symbol).ok_or_else(unknown)?);
            }
            (AvroKind::Union(branches), _) if self.is_in_default => {
                self.first_branch_that_fits(branches, value, depth + 1)?;
            }
            (AvroKind::Union(branches), _) => self.named_branch(branches, value, depth)?,
            // A program can move a record out of its union, with the name of its type.
            (AvroKind::Record(record), _)
                if let Some((name, inner)) = only_member(value).filter(|_| self.is_exact())
                    && record.position(name).is_none()
                    && name.rsplit('.').next() == self.types[id].label().rsplit('.').next() =>
            {
                self.is_type_named = true;
                self.value(id, inner, depth + 1)?;
            }
            (AvroKind::Record(record), AvroJson::Object(members)) => {
                if !is_type_named {
                    self.check_same_event(id)?;
                }
                self.record(record, members, depth + 1)?;
            }
            (AvroKind::Array(inner), AvroJson::Array(items)) => {
                self.block(*inner, items.iter().map(|it| (None, it)), depth + 1)?;
            }
            (AvroKind::Map(inner), AvroJson::Object(members)) => {
                let entries = members.iter().map(|(key, it)| (Some(&**key), it));
                self.block(*inner, entries, depth + 1)?;
            }
            (kind, _) => return Err(expected(kind.keyword())),
        }
        Ok(())
    }

    /// A record of the source can be converted to another type, but not to another event of its own topic.
    fn check_same_event(&self, id: AvroTypeId) -> Result<(), String> {
        let source = self.avro_source().filter(|_| self.is_exact());
        let Some((events, place)) = self.events.zip(source) else {
            return Ok(());
        };
        let (own, other) = (&place.types[place.id], &self.types[id]);
        let is_same = own.name().map(|it| &it.simple) == other.name().map(|it| &it.simple);
        if !is_record(own) || is_same || !events.are_distinct(&own.label(), &other.label()) {
            return Ok(());
        }
        Err(format!(
            "the value has type '{}', and must not become '{1}' unless it is under that name, as in {{\"{1}\": {{...}}}}",
            shortened(&own.label()),
            shortened(&other.label())
        ))
    }

    /// Defaults are always written as the specification says.
    fn is_exact(&self) -> bool {
        self.style == JsonStyle::Exact && !self.is_in_default
    }

    pub(super) fn avro_source(&self) -> Option<AvroPlace<'a>> {
        self.source.as_ref()?.avro()
    }

    fn text_as<'t>(&self, wanted: TextKind, text: &'t str) -> Result<Cow<'t, str>, String> {
        let source = self.source.as_ref().filter(|_| self.is_exact());
        text_as(wanted, text, source, self.is_source_text)
    }

    /// A time that no calendar has is a number in the JSON, which would mean another time in another unit.
    fn check_unit(&self, temporal: AvroTemporal, value: &AvroJson) -> Result<(), String> {
        let own = self.avro_source().and_then(AvroPlace::temporal);
        match value {
            AvroJson::Integer(number)
                if self.is_exact()
                    && own.is_some_and(|it| it != temporal)
                    && self.is_source_number.is_some_and(|it| it(*number as f64)) =>
            {
                Err("the time of the source is out of range, so it cannot be converted to another logical type".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// Encodes a field, an item or the value of an entry. `field` is the name of the field.
    fn part(
        &mut self,
        field: Option<&str>,
        id: AvroTypeId,
        value: &AvroJson,
        depth: usize,
    ) -> Result<(), String> {
        let inner = self.source.as_ref().and_then(|it| it.inner(field));
        let outer = std::mem::replace(&mut self.source, inner);
        let written = self.value(id, value, depth);
        self.source = outer;
        written
    }

    fn decimal(
        &self,
        decimal: AvroDecimal,
        value: &AvroJson,
        size: Option<usize>,
    ) -> Result<Vec<u8>, String> {
        let is_doubtful = |number: &str| {
            self.is_copied_number.is_some_and(|is_copied| {
                exceeds_double(number, decimal.scale) && !is_copied(number)
            })
        };
        let is_doubtful = match value {
            AvroJson::Huge(text) => is_doubtful(text),
            AvroJson::Integer(number) => is_doubtful(&number.to_string()),
            AvroJson::Double(number) => is_doubtful(&number.to_string()),
            _ => false,
        };
        match value {
            _ if is_doubtful && self.is_exact() => Err(format!(
                "jq computes with 15 digits, but this number needs more with a scale of {}: use a smaller scale, or a long \
                 that counts the smallest unit",
                decimal.scale
            )),
            AvroJson::Huge(text) if self.is_exact() => {
                let of_text = |text| decimal.bytes(&AvroJson::Huge(text), size);
                of_text(without_exponent(text)).or_else(|why| match text.parse::<f64>() {
                    Ok(number) if self.is_computed(number) => {
                        of_text(format!("{number:.0$}", decimal.scale))
                    }
                    _ => Err(why),
                })
            }
            _ => decimal.bytes(value, size),
        }
    }

    /// Whether a program has computed the number, so that it may be rounded.
    fn is_computed(&self, number: f64) -> bool {
        !self.keeps_all_numbers && self.is_source_number.is_some_and(|it| !it(number))
    }

    fn exact_float<F: Copy + FromStr + Into<f64> + LowerExp>(
        &self,
        value: &AvroJson,
    ) -> Result<F, String> {
        let must_keep =
            |number| self.keeps_all_numbers || self.is_source_number.is_some_and(|it| it(number));
        match value {
            AvroJson::Huge(text) => float_of(text, must_keep),
            AvroJson::Integer(it) => float_of(&it.to_string(), must_keep),
            _ => Err(expected("number")),
        }
    }

    fn logical_type(&self, id: AvroTypeId) -> Option<LogicalType> {
        self.is_exact().then(|| LogicalType::of(&self.types[id]))?
    }

    fn logical(
        &mut self,
        logical: LogicalType,
        id: AvroTypeId,
        value: &AvroJson,
    ) -> Result<(), String> {
        match (logical, &self.types[id].kind) {
            (LogicalType::Decimal(decimal), AvroKind::Fixed(size)) => {
                self.bytes
                    .extend(self.decimal(decimal, value, Some(*size))?);
            }
            (LogicalType::Decimal(decimal), _) => {
                self.with_length(&self.decimal(decimal, value, None)?)
            }
            (LogicalType::Temporal(temporal), AvroKind::Primitive(primitive)) => match value {
                AvroJson::String(text) => self.long(temporal.number(text)?),
                _ => {
                    self.check_unit(temporal, value)?;
                    self.primitive(*primitive, value)?;
                }
            },
            (LogicalType::Temporal(_), kind) => return Err(expected(kind.keyword())),
            (LogicalType::Uuid, _) => {
                let uuid = value.as_str().and_then(|it| Uuid::try_parse(it).ok());
                self.bytes.extend(uuid.ok_or("expected a UUID")?.as_bytes());
            }
        }
        Ok(())
    }

    fn bytes_of(&self, text: &str) -> Result<Vec<u8>, String> {
        if self.is_exact() {
            let bytes = STANDARD.decode(&*self.text_as(TextKind::Base64, text)?);
            return bytes.map_err(|_| "a bytes value must be a string in base64".to_owned());
        }
        let bytes: Result<_, _> = text.chars().map(u8::try_from).collect();
        bytes.map_err(|_| {
            "a bytes value must contain only the characters U+0000 to U+00FF".to_owned()
        })
    }

    fn primitive(&mut self, primitive: AvroPrimitive, value: &AvroJson) -> Result<(), String> {
        let wrong = || expected(primitive.keyword());
        match (primitive, value) {
            (AvroPrimitive::Null, AvroJson::Null) => {}
            (AvroPrimitive::Boolean, AvroJson::Boolean(it)) => self.bytes.push(u8::from(*it)),
            (AvroPrimitive::Int, AvroJson::Integer(it)) if i32::try_from(*it).is_ok() => {
                self.long(*it);
            }
            (AvroPrimitive::Long, AvroJson::Integer(it)) => self.long(*it),
            (AvroPrimitive::Int | AvroPrimitive::Long, AvroJson::Huge(text)) if text == "-0" => {
                self.long(0)
            }
            (AvroPrimitive::Float, AvroJson::Integer(_) | AvroJson::Huge(_)) if self.is_exact() => {
                self.bytes
                    .extend(self.exact_float::<f32>(value)?.to_le_bytes());
            }
            (AvroPrimitive::Double, AvroJson::Integer(_) | AvroJson::Huge(_))
                if self.is_exact() =>
            {
                self.bytes
                    .extend(self.exact_float::<f64>(value)?.to_le_bytes());
            }
            (AvroPrimitive::Float, _) => {
                let float = double_of(value).ok_or_else(wrong)? as f32;
                self.bytes.extend(float.to_le_bytes());
            }
            (AvroPrimitive::Double, _) => {
                let double = double_of(value).ok_or_else(wrong)?;
                self.bytes.extend(double.to_le_bytes());
            }
            (AvroPrimitive::Bytes, AvroJson::String(text)) => {
                self.with_length(&self.bytes_of(text)?)
            }
            (AvroPrimitive::String, AvroJson::String(text)) => {
                self.with_length(self.text_as(TextKind::Text, text)?.as_bytes())
            }
            _ => return Err(wrong()),
        }
        Ok(())
    }

    fn named_branch(
        &mut self,
        branches: &[AvroTypeId],
        value: &AvroJson,
        depth: usize,
    ) -> Result<(), String> {
        let (label, inner, depth) = match value {
            AvroJson::Null => ("null", value, depth),
            AvroJson::Object(members) if members.len() == 1 => {
                (&*members[0].0, &members[0].1, depth + 1)
            }
            _ => {
                let why = r#"a union value must be null or name its type, as in {"string":"a"}"#;
                return Err(why.to_owned());
            }
        };
        for (index, &branch) in branches.iter().enumerate() {
            self.spend(1)?;
            if self.types[branch].label() == label {
                self.count(index);
                return self.value(branch, inner, depth);
            }
        }
        Err(format!("the union has no type '{}'", shortened(label)))
    }

    fn first_branch_that_fits(
        &mut self,
        branches: &[AvroTypeId],
        value: &AvroJson,
        depth: usize,
    ) -> Result<(), String> {
        let start = self.bytes.len();
        for (index, &branch) in branches.iter().enumerate() {
            self.spend(1)?;
            self.count(index);
            if self.value(branch, value, depth).is_ok() {
                return Ok(());
            }
            self.bytes.truncate(start);
            self.path.clear();
        }
        Err("the default value does not match any type in the union".to_owned())
    }

    fn record(
        &mut self,
        record: &AvroRecord,
        members: &AvroMembers,
        depth: usize,
    ) -> Result<(), String> {
        self.spend(record.fields.len() + members.len())?;
        let mut values = vec![None; record.fields.len()];
        for (key, value) in members {
            match record.position(key) {
                Some(position) => values[position] = Some(value),
                None if self.is_in_default => {}
                None if self.resolves_fields => {
                    self.spend(record.fields.len())?;
                    let has_alias = |it: &AvroField| it.aliases.iter().any(|it| **it == **key);
                    if let Some(position) = record.fields.iter().position(has_alias) {
                        values[position].get_or_insert(value);
                    }
                }
                None => return Err(format!("the record has no field '{}'", shortened(key))),
            }
        }
        let was_in_default = self.is_in_default;
        for (field, value) in record.fields.iter().zip(values) {
            self.is_in_default = was_in_default || value.is_none();
            let written = match value.or(field.default.as_ref()) {
                Some(value) => self.part(Some(&field.name), field.type_id, value, depth),
                None => Err("the field is missing and has no default".to_owned()),
            };
            self.is_in_default = was_in_default;
            written.inspect_err(|_| self.path.push(format!(".{}", shortened(&field.name))))?;
        }
        Ok(())
    }

    fn block<'j>(
        &mut self,
        inner: AvroTypeId,
        entries: impl ExactSizeIterator<Item = (Option<&'j str>, &'j AvroJson)>,
        depth: usize,
    ) -> Result<(), String> {
        if entries.len() > 0 {
            self.count(entries.len());
        }
        for (index, (key, value)) in entries.enumerate() {
            if let Some(key) = key {
                self.spend(key.len() / STEPS_PER_BYTE)?;
                self.with_length(key.as_bytes());
            }
            self.part(None, inner, value, depth).inspect_err(|_| {
                let place = key.map_or_else(|| index.to_string(), shortened);
                self.path.push(format!("[{place}]"));
            })?;
        }
        self.count(0);
        Ok(())
    }

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), String> {
        self.steps_left = self.steps_left.saturating_sub(steps);
        match self.steps_left {
            0 => Err(
                "the schema's defaults and unions are too complex to encode this value".to_owned(),
            ),
            _ => Ok(()),
        }
    }

    fn with_length(&mut self, bytes: &[u8]) {
        self.count(bytes.len());
        self.bytes.extend_from_slice(bytes);
    }

    pub(super) fn count(&mut self, count: usize) {
        self.long(count as i64);
    }

    fn long(&mut self, number: i64) {
        let mut bits = ((number << 1) ^ (number >> 63)).cast_unsigned();
        while bits >= 0x80 {
            self.bytes.push(bits as u8 | 0x80);
            bits >>= 7;
        }
        self.bytes.push(bits as u8);
    }
}

fn expected(keyword: &str) -> String {
    format!("expected a value of type {keyword}")
}

/// JSON has no numbers for NaN and the infinities, so they are strings.
fn double_of(value: &AvroJson) -> Option<f64> {
    match value {
        AvroJson::Integer(it) => Some(*it as f64),
        AvroJson::Double(it) => Some(*it),
        AvroJson::Huge(digits) => digits.parse().ok(),
        AvroJson::String(text) => double_from_text(text).filter(|it| !it.is_finite()),
        _ => None,
    }
}
