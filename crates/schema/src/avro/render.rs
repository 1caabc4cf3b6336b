//! From bytes that were checked to Avro's JSON encoding: a union's value stands under the name of its type unless it is
//! null, bytes are the characters U+0000 to U+00FF, and logical types are their underlying ones. The
//! [exact style](JsonStyle::Exact) differs in these three points.
//!
//! Each value adds to the text, whose size is limited: so is the time, also for billions of items without bytes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use uuid::Uuid;

use super::check::{AvroFlaw, AvroWalker};
use super::encode::{STEPS_MIN, STEPS_PER_BYTE};
use super::json::AvroJson;
use super::json_text::{push_double, push_string};
use super::layout::AvroLayout;
use super::logical::LogicalType;
use super::types::{AvroKind, AvroPrimitive, AvroRecord, AvroTypeId, AvroTypes};
use super::unions::{ChosenBranch, branch_of, has_choice, is_record};
use crate::conversion::{check_depth, check_size, vet_json};
use crate::schema::JsonStyle;

pub(super) fn render(
    types: &AvroTypes,
    layout: &AvroLayout,
    root: AvroTypeId,
    style: JsonStyle,
    payload: &[u8],
    bytes_max: usize,
) -> Result<String, String> {
    let mut renderer = AvroRenderer {
        types,
        style,
        reader: AvroWalker::new(layout, payload),
        json: String::new(),
        bytes_max,
        steps_left: STEPS_MIN,
    };
    match types[root].kind {
        // Confluent's serializers write these without a length
        AvroKind::Primitive(AvroPrimitive::Bytes) => match renderer.logical_type(root) {
            Some(LogicalType::Decimal(decimal)) => return decimal.text(payload),
            _ => renderer.bytes(payload)?,
        },
        _ => renderer.value(root, 0)?,
    }
    Ok(renderer.json)
}

/// Renders the next value of `reader` in the exact style.
pub(super) fn render_next<'a>(
    types: &'a AvroTypes,
    id: AvroTypeId,
    reader: AvroWalker<'a>,
    bytes_max: usize,
) -> Result<(String, AvroWalker<'a>), String> {
    let mut renderer = AvroRenderer {
        types,
        style: JsonStyle::Exact,
        reader,
        json: String::new(),
        bytes_max,
        steps_left: STEPS_MIN,
    };
    renderer.value(id, 0)?;
    Ok((renderer.json, renderer.reader))
}

struct AvroRenderer<'a> {
    types: &'a AvroTypes,
    style: JsonStyle,
    reader: AvroWalker<'a>,
    json: String,
    bytes_max: usize,
    /// For finding out which values need the name of their type.
    steps_left: usize,
}

impl From<AvroFlaw> for String {
    fn from(flaw: AvroFlaw) -> String {
        flaw.to_string()
    }
}

impl AvroRenderer<'_> {
    fn value(&mut self, id: AvroTypeId, depth: usize) -> Result<(), String> {
        check_size(self.json.len(), self.bytes_max)?;
        if let Some(logical) = self.logical_type(id) {
            return self.logical(logical, id);
        }
        match &self.types[id].kind {
            AvroKind::Primitive(primitive) => self.primitive(*primitive),
            AvroKind::Fixed(size) => {
                let bytes = self.reader.take(*size)?;
                self.bytes(bytes)
            }
            AvroKind::Enum(it) => {
                let index = self.reader.index(it.symbols.len(), AvroFlaw::Symbol)?;
                self.string(&it.symbols[index])
            }
            AvroKind::Union(branches) => self.union(branches, depth),
            AvroKind::Record(record) => self.record(record, depth + 1),
            AvroKind::Array(inner) => self.blocks(*inner, false, depth + 1),
            AvroKind::Map(inner) => self.blocks(*inner, true, depth + 1),
            AvroKind::Forward { .. } => Err(AvroFlaw::Endless.into()),
        }
    }

    fn logical_type(&self, id: AvroTypeId) -> Option<LogicalType> {
        (self.style == JsonStyle::Exact).then(|| LogicalType::of(&self.types[id]))?
    }

    fn logical(&mut self, logical: LogicalType, id: AvroTypeId) -> Result<(), String> {
        match logical {
            LogicalType::Decimal(decimal) => {
                let bytes = match self.types[id].kind {
                    AvroKind::Fixed(size) => self.reader.take(size)?,
                    _ => self.reader.bytes()?,
                };
                self.json += &decimal.text(bytes)?;
            }
            LogicalType::Temporal(temporal) => {
                let number = self.reader.long()?;
                match temporal.text(number) {
                    Some(text) => self.string(&text)?,
                    None => self.json += &number.to_string(),
                }
            }
            LogicalType::Uuid => {
                let uuid = Uuid::from_bytes(self.array()?);
                self.string(&uuid.to_string())?;
            }
        }
        Ok(())
    }

    fn primitive(&mut self, primitive: AvroPrimitive) -> Result<(), String> {
        match primitive {
            AvroPrimitive::Null => self.json += "null",
            AvroPrimitive::Boolean => {
                let is_true = self.reader.take(1)? == [1];
                self.json += if is_true { "true" } else { "false" };
            }
            AvroPrimitive::Int | AvroPrimitive::Long => {
                self.json += &self.reader.long()?.to_string();
            }
            AvroPrimitive::Float => {
                let float = f32::from_le_bytes(self.array()?);
                // By way of its digits: 0.1 shall not become 0.10000000149011612.
                let double = format!("{float:e}").parse().unwrap_or(f64::from(float));
                push_double(&mut self.json, double);
            }
            AvroPrimitive::Double => {
                let double = f64::from_le_bytes(self.array()?);
                push_double(&mut self.json, double);
            }
            AvroPrimitive::Bytes => {
                let bytes = self.reader.bytes()?;
                self.bytes(bytes)?;
            }
            AvroPrimitive::String => {
                let text = str::from_utf8(self.reader.bytes()?).map_err(|_| AvroFlaw::Utf8)?;
                self.string(text)?;
            }
        }
        Ok(())
    }

    fn union(&mut self, branches: &[AvroTypeId], depth: usize) -> Result<(), String> {
        let index = self.reader.index(branches.len(), AvroFlaw::Branch)?;
        let branch = branches[index];
        if let AvroKind::Primitive(AvroPrimitive::Null) = self.types[branch].kind {
            return self.value(branch, depth);
        }
        check_depth(depth + 1)?;
        let is_always_named = is_record(&self.types[branch]) && has_choice(self.types, branches);
        if self.style == JsonStyle::Exact && !is_always_named {
            let start = self.json.len();
            self.value(branch, depth + 1)?;
            if !self.implies_branch(start, branches, index) {
                let mut name = "{".to_owned();
                push_string(&mut name, &self.types[branch].label());
                self.json.insert_str(start, &(name + ":"));
                self.json.push('}');
            }
            return Ok(());
        }
        self.json.push('{');
        self.string(&self.types[branch].label())?;
        self.json.push(':');
        self.value(branch, depth + 1)?;
        self.json.push('}');
        Ok(())
    }

    /// Whether the JSON from `start` on gets this branch without naming it. If that is too hard to find out, it is named.
    fn implies_branch(&mut self, start: usize, branches: &[AvroTypeId], index: usize) -> bool {
        let (types, json) = (self.types, &self.json[start..]);
        let may_be_named = json.strip_prefix("{\"").is_some_and(|rest| {
            let name = rest.split('"').next().unwrap_or_default();
            name.contains('\\') || branches.iter().any(|it| types[*it].label() == name)
        });
        if !may_be_named && !has_choice(types, branches) {
            return true;
        }
        self.steps_left = self
            .steps_left
            .saturating_add(json.len().saturating_mul(STEPS_PER_BYTE));
        let value = vet_json(json.as_bytes()).and_then(|()| AvroJson::parse_exact(json));
        let chosen = value
            .ok()
            .and_then(|it| branch_of(types, branches, &it, &mut self.steps_left));
        chosen
            == Some(ChosenBranch {
                index,
                is_named: false,
            })
    }

    fn record(&mut self, record: &AvroRecord, depth: usize) -> Result<(), String> {
        check_depth(depth)?;
        self.json.push('{');
        for (index, field) in record.fields.iter().enumerate() {
            if index > 0 {
                self.json.push(',');
            }
            self.string(&field.name)?;
            self.json.push(':');
            self.value(field.type_id, depth)?;
        }
        self.json.push('}');
        Ok(())
    }

    fn blocks(&mut self, inner: AvroTypeId, has_keys: bool, depth: usize) -> Result<(), String> {
        check_depth(depth)?;
        self.json.push(if has_keys { '{' } else { '[' });
        let start = self.json.len();
        loop {
            let count = self.reader.long()?;
            if count == 0 {
                break;
            }
            if count < 0 {
                let _size = self.reader.long()?;
            }
            for _ in 0..count.unsigned_abs() {
                if self.json.len() > start {
                    self.json.push(',');
                }
                if has_keys {
                    self.primitive(AvroPrimitive::String)?;
                    self.json.push(':');
                }
                self.value(inner, depth)?;
            }
        }
        self.json.push(if has_keys { '}' } else { ']' });
        Ok(())
    }

    fn array<const SIZE: usize>(&mut self) -> Result<[u8; SIZE], AvroFlaw> {
        let bytes = self.reader.take(SIZE)?;
        bytes.try_into().map_err(|_| AvroFlaw::End)
    }

    fn bytes(&mut self, bytes: &[u8]) -> Result<(), String> {
        check_size(self.json.len() + bytes.len(), self.bytes_max)?;
        if self.style == JsonStyle::Exact {
            return self.string(&STANDARD.encode(bytes));
        }
        self.string(&bytes.iter().copied().map(char::from).collect::<String>())
    }

    fn string(&mut self, text: &str) -> Result<(), String> {
        check_size(self.json.len() + text.len(), self.bytes_max)?;
        push_string(&mut self.json, text);
        Ok(())
    }
}
