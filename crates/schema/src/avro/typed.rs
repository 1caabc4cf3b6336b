//! From bytes that were checked to values for a table. A union of null and one type is that type. Any other union is a
//! struct with a field for each branch.

use uuid::Uuid;

use super::check::{AvroFlaw, AvroWalker};
use super::json::{AvroJson, member};
use super::layout::AvroLayout;
use super::logical::{AvroDecimal, AvroTemporal, LogicalType};
use super::render::render_next;
use super::types::{AvroKind, AvroPrimitive, AvroType, AvroTypeId, AvroTypes};
use super::unions::has_choice;
use crate::connect::{ConnectType, VARIABLE_DECIMAL, decimal_type};
use crate::scalars::{DECIMAL_DIGITS_MAX, Misfit, decimal_of_bytes, time_of_count, time_of_text};
use crate::typed::{
    DataField, DataType, DataValue, DecodedValue, Decoding, JSON_BYTES_MAX, TypeRules, TypeWalk,
    UnionRole, weight,
};

fn is_null(types: &AvroTypes, id: AvroTypeId) -> bool {
    matches!(types[id].kind, AvroKind::Primitive(AvroPrimitive::Null))
}

fn not_null(types: &AvroTypes, branches: &[AvroTypeId]) -> Vec<AvroTypeId> {
    Vec::from_iter(branches.iter().copied().filter(|it| !is_null(types, *it)))
}

/// The type itself, unless it is a union of null and one other type.
fn without_null(types: &AvroTypes, id: AvroTypeId) -> AvroTypeId {
    match &types[id].kind {
        AvroKind::Union(branches) => match not_null(types, branches)[..] {
            [only] => only,
            _ => id,
        },
        _ => id,
    }
}

pub(super) fn data_type(
    (types, rules): (&AvroTypes, TypeRules),
    id: AvroTypeId,
    walk: &mut TypeWalk<AvroTypeId>,
) -> DataType {
    let (id, is_extended) = (without_null(types, id), rules == TypeRules::Extended);
    walk.count();
    let of_connect = is_extended.then(|| type_of_connect(types, id)).flatten();
    if let Some(simple) = of_connect.or_else(|| simple_type(types, id)) {
        return simple;
    } else if !walk.enter(&id) {
        return DataType::Json;
    }
    let mut inner = |id| data_type((types, rules), id, walk);
    let found = match &types[id].kind {
        AvroKind::Array(item) => DataType::List(inner(*item).into()),
        AvroKind::Map(value) => DataType::Map(DataType::String.into(), inner(*value).into()),
        AvroKind::Record(record) if record.fields.is_empty() => DataType::empty_struct(),
        AvroKind::Record(record) => {
            let fields = record.fields.iter().map(|it| {
                let avro_type = &types[without_null(types, it.type_id)];
                DataField {
                    aliases: it.aliases.clone(),
                    union: match avro_type.kind {
                        _ if !is_extended => UnionRole::None,
                        AvroKind::Union(_) => UnionRole::Union,
                        _ => UnionRole::Branch(avro_type.label()),
                    },
                    ..DataField::new(&it.name, inner(it.type_id))
                }
            });
            DataType::Struct(fields.collect())
        }
        AvroKind::Union(branches) if branches.len() > 1 => {
            let field = |it: AvroTypeId| DataField::of_branch(&types[it].label(), inner(it));
            DataType::Struct(not_null(types, branches).into_iter().map(field).collect())
        }
        _ => DataType::Json,
    };
    walk.leave();
    found
}

fn connect_type(avro_type: &AvroType) -> Option<ConnectType> {
    ConnectType::named(member(&avro_type.properties, "connect.name")?.as_str()?)
}

/// A name counts only on the type for which Connect uses it, and not against a logical type of Avro.
fn type_of_connect(types: &AvroTypes, id: AvroTypeId) -> Option<DataType> {
    use AvroPrimitive::{Bytes, Int, Long, String};
    let (avro_type, logical) = (&types[id], LogicalType::of(&types[id]));
    match (connect_type(avro_type)?, &avro_type.kind, logical) {
        (ConnectType::Counted(it @ DataType::Date, _), AvroKind::Primitive(Int), None)
        | (ConnectType::Counted(it, Some(_)), AvroKind::Primitive(Int | Long), None)
        | (ConnectType::Text(it), AvroKind::Primitive(String), None) => Some(it),
        // Without a precision of its own, a decimal gets one of 64 in Avro.
        (ConnectType::Decimal, AvroKind::Primitive(Bytes), _) => decimal_type(
            connect_parameter(avro_type, "connect.decimal.precision"),
            &decimal_scale(avro_type)?.to_string(),
        )
        .filter(|_| !matches!(logical, Some(LogicalType::Decimal(it)) if it.precision <= DECIMAL_DIGITS_MAX.into())),
        (ConnectType::VariableDecimal, AvroKind::Record(record), _) => {
            let kinds = Vec::from_iter(record.fields.iter().map(|it| &types[it.type_id].kind));
            matches!(kinds[..], [AvroKind::Primitive(Int), AvroKind::Primitive(Bytes)])
                .then_some(VARIABLE_DECIMAL)
        }
        _ => None,
    }
}

fn connect_parameter<'a>(avro_type: &'a AvroType, name: &str) -> Option<&'a str> {
    match member(&avro_type.properties, "connect.parameters")? {
        AvroJson::Object(parameters) => member(parameters, name)?.as_str(),
        _ => None,
    }
}

fn decimal_scale(avro_type: &AvroType) -> Option<i64> {
    match LogicalType::of(avro_type) {
        Some(LogicalType::Decimal(decimal)) => Some(decimal.scale as i64),
        _ => connect_parameter(avro_type, "scale")?
            .parse::<i32>()
            .ok()
            .map(i64::from),
    }
}

fn simple_type(types: &AvroTypes, id: AvroTypeId) -> Option<DataType> {
    use AvroPrimitive as Primitive;
    Some(match (LogicalType::of(&types[id]), &types[id].kind) {
        (Some(LogicalType::Decimal(AvroDecimal { precision, scale })), _)
            if precision <= DECIMAL_DIGITS_MAX.into() =>
        {
            DataType::Decimal {
                precision: precision as u8,
                scale: scale as u8,
            }
        }
        (Some(LogicalType::Decimal(_)), _) => DataType::Json,
        (Some(LogicalType::Temporal(temporal)), _) => match temporal {
            AvroTemporal::Date => DataType::Date,
            AvroTemporal::Time(_) => DataType::Time,
            AvroTemporal::Timestamp(_) => DataType::Timestamp { is_utc: true },
            AvroTemporal::LocalTimestamp(_) => DataType::Timestamp { is_utc: false },
        },
        (Some(LogicalType::Uuid), _)
        | (_, AvroKind::Enum(_) | AvroKind::Primitive(Primitive::Null | Primitive::String)) => {
            DataType::String
        }
        (_, AvroKind::Fixed(_) | AvroKind::Primitive(Primitive::Bytes)) => DataType::Binary,
        (_, AvroKind::Primitive(Primitive::Boolean)) => DataType::Boolean,
        (_, AvroKind::Primitive(Primitive::Int)) => DataType::Int,
        (_, AvroKind::Primitive(Primitive::Long)) => DataType::Long,
        (_, AvroKind::Primitive(Primitive::Float)) => DataType::Float,
        (_, AvroKind::Primitive(Primitive::Double)) => DataType::Double,
        _ => return None,
    })
}

pub(super) fn data_value<'a>(
    (types, layout): (&'a AvroTypes, &'a AvroLayout),
    (root, data_type): (AvroTypeId, &DataType),
    payload: &'a [u8],
) -> Result<DecodedValue<'a>, String> {
    let mut decoder = ValueDecoder {
        types,
        layout,
        reader: AvroWalker::new(layout, payload),
        decoding: Decoding::new(),
        json_bytes_left: JSON_BYTES_MAX,
    };
    // Confluent's serializers write bytes without a length.
    let value = match (&types[root].kind, LogicalType::of(&types[root])) {
        (AvroKind::Primitive(AvroPrimitive::Bytes), Some(LogicalType::Decimal(decimal)))
            if *data_type == DataType::Json =>
        {
            DataValue::text(decimal.text(payload)?)
        }
        (AvroKind::Primitive(AvroPrimitive::Bytes), _) => decoder.bytes(root, data_type, payload),
        _ => decoder.value(root, data_type)?,
    };
    Ok(decoder.decoding.finish(value))
}

struct ValueDecoder<'a> {
    types: &'a AvroTypes,
    layout: &'a AvroLayout,
    reader: AvroWalker<'a>,
    decoding: Decoding,
    json_bytes_left: usize,
}

impl<'a> ValueDecoder<'a> {
    fn value(&mut self, id: AvroTypeId, data_type: &DataType) -> Result<DataValue<'a>, String> {
        use AvroPrimitive as Primitive;
        let types = self.types;
        Ok(match (&types[id].kind, data_type) {
            (AvroKind::Union(branches), DataType::Json) if has_choice(types, branches) => {
                match self.json(id)? {
                    DataValue::Bytes(json) if *json == *b"null" => DataValue::Null,
                    named => named,
                }
            }
            (AvroKind::Union(branches), _) => self.union(branches, data_type)?,
            (AvroKind::Primitive(Primitive::Null), _) => DataValue::Null,
            (_, DataType::Json) => self.json(id)?,
            (AvroKind::Primitive(Primitive::Boolean), _) => {
                DataValue::Boolean(self.reader.take(1)? == [1])
            }
            (
                AvroKind::Primitive(Primitive::Int | Primitive::Long),
                DataType::Time | DataType::Timestamp { .. },
            ) => self.micros(id, data_type)?,
            (AvroKind::Primitive(Primitive::Int | Primitive::Long), _) => {
                DataValue::Integer(self.reader.long()?)
            }
            (AvroKind::Primitive(Primitive::Float), _) => {
                DataValue::Real(f32::from_le_bytes(self.array()?).into())
            }
            (AvroKind::Primitive(Primitive::Double), _) => {
                DataValue::Real(f64::from_le_bytes(self.array()?))
            }
            (AvroKind::Primitive(Primitive::Bytes | Primitive::String), _) => {
                let bytes = self.reader.bytes()?;
                self.bytes(id, data_type, bytes)
            }
            (AvroKind::Fixed(_), DataType::String) => {
                DataValue::text(Uuid::from_bytes(self.array()?).to_string())
            }
            (AvroKind::Fixed(size), _) => {
                let bytes = self.reader.take(*size)?;
                self.bytes(id, data_type, bytes)
            }
            (AvroKind::Enum(it), _) => DataValue::Bytes(
                it.symbols[self.reader.index(it.symbols.len(), AvroFlaw::Symbol)?]
                    .as_bytes()
                    .into(),
            ),
            (AvroKind::Record(record), _) if record.fields.is_empty() => DataValue::empty_struct(),
            (AvroKind::Record(record), DataType::Struct(fields)) => {
                let mut values = Vec::with_capacity(fields.len());
                for (field, typed) in record.fields.iter().zip(fields) {
                    let was_flawless = self.decoding.is_flawless();
                    values.push(self.value(field.type_id, &typed.data_type)?);
                    self.decoding.leave_field(was_flawless, &field.name);
                }
                DataValue::Struct(values)
            }
            (AvroKind::Record(_), DataType::Decimal { .. }) => {
                let (scale, bytes) = (self.reader.long()?, self.reader.bytes()?);
                self.decoding.fit(decimal_of_bytes(data_type, bytes, scale))
            }
            (AvroKind::Array(item), DataType::List(typed)) => {
                DataValue::List(self.blocks(weight(typed), |it| it.value(*item, typed))?)
            }
            (AvroKind::Map(value), DataType::Map(_, typed)) => {
                DataValue::Map(self.blocks(weight(typed), |it| {
                    Ok((
                        DataValue::Bytes(it.reader.bytes()?.into()),
                        it.value(*value, typed)?,
                    ))
                })?)
            }
            _ => return Err("the value does not have the expected type".to_owned()),
        })
    }

    fn union(
        &mut self,
        branches: &[AvroTypeId],
        data_type: &DataType,
    ) -> Result<DataValue<'a>, String> {
        let (types, index) = (
            self.types,
            self.reader.index(branches.len(), AvroFlaw::Branch)?,
        );
        let count = |some: &[AvroTypeId]| some.iter().filter(|it| !is_null(types, **it)).count();
        match data_type {
            DataType::Struct(fields) if !is_null(types, branches[index]) && count(branches) > 1 => {
                let (mut values, position) = (
                    vec![DataValue::Null; fields.len()],
                    count(&branches[..index]),
                );
                values[position] = self.value(branches[index], &fields[position].data_type)?;
                Ok(DataValue::Struct(values))
            }
            _ => self.value(branches[index], data_type),
        }
    }

    fn json(&mut self, id: AvroTypeId) -> Result<DataValue<'a>, String> {
        let reader = std::mem::replace(&mut self.reader, AvroWalker::new(self.layout, &[]));
        let json;
        (json, self.reader) = render_next(self.types, id, reader, self.json_bytes_left)?;
        self.json_bytes_left = self.json_bytes_left.saturating_sub(json.len());
        Ok(DataValue::text(json))
    }

    fn micros(&mut self, id: AvroTypeId, data_type: &DataType) -> Result<DataValue<'a>, String> {
        use AvroTemporal::{LocalTimestamp, Time, Timestamp};
        let (count, avro_type) = (self.reader.long()?, &self.types[id]);
        let per_second = match LogicalType::of(avro_type) {
            Some(LogicalType::Temporal(Time(it) | Timestamp(it) | LocalTimestamp(it))) => Some(it),
            _ => match connect_type(avro_type) {
                Some(ConnectType::Counted(_, per_second)) => per_second,
                _ => None,
            },
        };
        let per_second = per_second.ok_or(Misfit::Type);
        let micros = per_second.and_then(|it| time_of_count(data_type, count, it));
        Ok(self.decoding.fit(micros))
    }

    #[inline]
    fn bytes(&mut self, id: AvroTypeId, data_type: &DataType, bytes: &'a [u8]) -> DataValue<'a> {
        let converted = match data_type {
            DataType::Decimal { .. } => decimal_scale(&self.types[id])
                .ok_or(Misfit::Type)
                .and_then(|scale| decimal_of_bytes(data_type, bytes, scale)),
            DataType::Date | DataType::Time | DataType::Timestamp { .. } => {
                time_of_text(data_type, &String::from_utf8_lossy(bytes))
            }
            _ => return DataValue::Bytes(bytes.into()),
        };
        self.decoding.fit(converted)
    }

    fn blocks<T>(
        &mut self,
        weight: usize,
        mut item: impl FnMut(&mut Self) -> Result<T, String>,
    ) -> Result<Vec<T>, String> {
        let mut items = Vec::new();
        loop {
            let count = self.reader.long()?;
            if count == 0 {
                return Ok(items);
            } else if count < 0 {
                let _size = self.reader.long()?;
            }
            for _ in 0..count.unsigned_abs() {
                self.decoding.items.spend(weight)?;
                items.push(item(self)?);
            }
        }
    }

    fn array<const SIZE: usize>(&mut self) -> Result<[u8; SIZE], AvroFlaw> {
        self.reader
            .take(SIZE)?
            .try_into()
            .map_err(|_| AvroFlaw::End)
    }
}
