//! Whether a field's default fits its type. As in Java, any string fits an enum or a fixed, and a union takes a value
//! of any branch.

use super::json::{AvroJson, AvroMembers};
use super::json_text::push_json;
use super::name::shortened;
use super::types::{AvroField, AvroKind, AvroPrimitive, AvroRecord, AvroTypeId, AvroTypes};

/// For a schema with its references. Unions, and defaults that rely on other defaults, multiply the work.
const DEFAULT_STEPS_MAX: usize = 2_000_000;

const DEFAULT_DEPTH_MAX: usize = 512;

#[derive(Default)]
pub(super) struct AvroDefaults {
    steps: usize,
}

impl AvroDefaults {
    pub(super) fn validate(&mut self, types: &AvroTypes, field: &AvroField) -> Result<(), String> {
        let Some(default) = &field.default else {
            return Ok(());
        };
        if self.fits(types, field.type_id, default, 0)? {
            return Ok(());
        }
        let mut shown = String::new();
        push_json(&mut shown, default);
        let keyword = types[field.type_id].kind.keyword();
        Err(format!(
            "the default {} is not valid for the field's type ({keyword})",
            shortened(&shown)
        ))
    }

    fn spend(&mut self, steps: usize, depth: usize) -> Result<(), String> {
        self.steps += steps;
        if self.steps > DEFAULT_STEPS_MAX {
            return Err(format!(
                "the default values are too complex: checking them takes more than \
                 {DEFAULT_STEPS_MAX} steps"
            ));
        }
        if depth > DEFAULT_DEPTH_MAX {
            return Err(format!(
                "the default value, including the defaults of omitted fields, is nested deeper \
                 than {DEFAULT_DEPTH_MAX} levels"
            ));
        }
        Ok(())
    }

    fn fits(
        &mut self,
        types: &AvroTypes,
        id: AvroTypeId,
        value: &AvroJson,
        depth: usize,
    ) -> Result<bool, String> {
        self.spend(1, depth)?;
        match (&types[id].kind, value) {
            (AvroKind::Primitive(primitive), _) => Ok(fits_primitive(*primitive, value)),
            (AvroKind::Enum(_) | AvroKind::Fixed(_), AvroJson::String(_)) => Ok(true),
            (AvroKind::Array(inner), AvroJson::Array(items)) => {
                self.all_fit(types, items.iter().map(|item| (*inner, Some(item))), depth)
            }
            (AvroKind::Map(inner), AvroJson::Object(members)) => self.all_fit(
                types,
                members.iter().map(|(_, it)| (*inner, Some(it))),
                depth,
            ),
            (AvroKind::Record(record), AvroJson::Object(members)) => {
                self.fits_record(types, record, members, depth)
            }
            (AvroKind::Union(branches), _) => {
                for &branch in branches {
                    if self.fits(types, branch, value, depth + 1)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            // Java takes what it does not know yet for a record, and looks again later
            (AvroKind::Forward { is_enclosing }, AvroJson::Object(_)) => {
                if *is_enclosing {
                    Err("a field's default value cannot contain an instance of a record type in which that \
                        field is nested".to_owned())
                } else {
                    Ok(true)
                }
            }
            _ => Ok(false),
        }
    }

    fn fits_record(
        &mut self,
        types: &AvroTypes,
        record: &AvroRecord,
        members: &AvroMembers,
        depth: usize,
    ) -> Result<bool, String> {
        self.spend(record.fields.len() + members.len(), depth)?;
        let fields = record.fields.iter();
        let mut values: Vec<_> = fields.map(|it| (it.type_id, it.default.as_ref())).collect();
        for (key, value) in members {
            if let Some(position) = record.position(key) {
                values[position].1 = Some(value);
            }
        }
        self.all_fit(types, values.into_iter(), depth)
    }

    fn all_fit<'a>(
        &mut self,
        types: &AvroTypes,
        values: impl Iterator<Item = (AvroTypeId, Option<&'a AvroJson>)>,
        depth: usize,
    ) -> Result<bool, String> {
        for (id, value) in values {
            match value {
                Some(value) if self.fits(types, id, value, depth + 1)? => {}
                _ => return Ok(false),
            }
        }
        Ok(true)
    }
}

fn fits_primitive(primitive: AvroPrimitive, value: &AvroJson) -> bool {
    use AvroPrimitive::{Boolean, Bytes, Double, Float, Int, Long, Null, String};
    match value {
        AvroJson::Null => primitive == Null,
        AvroJson::Boolean(_) => primitive == Boolean,
        AvroJson::Integer(number) if primitive == Int => i32::try_from(*number).is_ok(),
        AvroJson::Integer(_) => matches!(primitive, Long | Float | Double),
        AvroJson::Huge(_) | AvroJson::Double(_) => matches!(primitive, Float | Double),
        AvroJson::String(_) => matches!(primitive, Bytes | String),
        AvroJson::Array(_) | AvroJson::Object(_) => false,
    }
}

/// The default of a float or a double may be a string, with one of Java's decimal literals.
pub(super) fn double_from_text(text: &str) -> Option<f64> {
    let text = text.trim_matches(|character| character <= ' ');
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if matches!(unsigned, "NaN" | "Infinity") {
        return text.parse().ok();
    }
    // Rust would also take `inf` and `nan`
    if !unsigned.starts_with(|first: char| first.is_ascii_digit() || first == '.') {
        return None;
    }
    text.strip_suffix(['f', 'F', 'd', 'D'])
        .unwrap_or(text)
        .parse()
        .ok()
}
