//! From bytes that were checked to values for a table. A union of null and one type is that type. Any other union is a
//! struct with a field for each branch.

use num_bigint::BigInt;
use uuid::Uuid;

use super::check::{AvroFlaw, AvroWalker};
use super::layout::AvroLayout;
use super::logical::{AvroDecimal, AvroTemporal, LogicalType};
use super::render::render_next;
use super::types::{AvroKind, AvroPrimitive, AvroTypeId, AvroTypes};
use crate::typed::{
    Budget, DataField, DataType, DataValue, JSON_BYTES_MAX, TYPE_DEPTH_MAX, weight,
};

const DECIMAL_DIGITS_MAX: usize = 38;
const MICROS_PER_SECOND: i64 = 1_000_000;

fn is_null(types: &AvroTypes, id: AvroTypeId) -> bool {
    matches!(types[id].kind, AvroKind::Primitive(AvroPrimitive::Null))
}

/// `enclosing` has the types that lead to this one.
pub(super) fn data_type(
    types: &AvroTypes,
    id: AvroTypeId,
    enclosing: &mut Vec<AvroTypeId>,
    budget: &mut Budget,
) -> Result<DataType, String> {
    let not_null = |branches: &[AvroTypeId]| {
        Vec::from_iter(branches.iter().copied().filter(|it| !is_null(types, *it)))
    };
    if let AvroKind::Union(branches) = &types[id].kind
        && let [only] = not_null(branches)[..]
    {
        return data_type(types, only, enclosing, budget);
    }
    budget.spend(1)?;
    if let Some(simple) = simple_type(types, id) {
        return Ok(simple);
    } else if enclosing.contains(&id) || enclosing.len() == TYPE_DEPTH_MAX {
        return Ok(DataType::Json);
    }
    enclosing.push(id);
    let mut inner = |id| data_type(types, id, enclosing, budget);
    let found = match &types[id].kind {
        AvroKind::Array(item) => DataType::List(inner(*item)?.into()),
        AvroKind::Map(value) => DataType::Map(DataType::String.into(), inner(*value)?.into()),
        AvroKind::Record(record) if !record.fields.is_empty() => {
            let fields = record.fields.iter().map(|it| {
                Ok(DataField {
                    aliases: it.aliases.clone(),
                    ..DataField::new(&it.name, inner(it.type_id)?)
                })
            });
            DataType::Struct(fields.collect::<Result<_, String>>()?)
        }
        AvroKind::Union(branches) if branches.len() > 1 => {
            let field = |it: AvroTypeId| {
                Ok(DataField::new(
                    types[it].label().rsplit('.').next().unwrap_or_default(),
                    inner(it)?,
                ))
            };
            DataType::Struct(
                not_null(branches)
                    .into_iter()
                    .map(field)
                    .collect::<Result<_, String>>()?,
            )
        }
        _ => DataType::Json,
    };
    enclosing.pop();
    Ok(found)
}

fn simple_type(types: &AvroTypes, id: AvroTypeId) -> Option<DataType> {
    use AvroPrimitive as Primitive;
    Some(match (LogicalType::of(&types[id]), &types[id].kind) {
        (Some(LogicalType::Decimal(AvroDecimal { precision, scale })), _)
            if precision <= DECIMAL_DIGITS_MAX =>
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
) -> Result<DataValue<'a>, String> {
    // Confluent's serializers write these without a length.
    if matches!(types[root].kind, AvroKind::Primitive(AvroPrimitive::Bytes)) {
        return match LogicalType::of(&types[root]) {
            Some(LogicalType::Decimal(decimal)) if *data_type == DataType::Json => {
                decimal.text(payload).map(DataValue::text)
            }
            _ => of_bytes(data_type, payload),
        };
    }
    let reader = AvroWalker::new(layout, payload);
    ValueDecoder {
        types,
        layout,
        reader,
        items: Budget::of_items(),
        json_bytes_left: JSON_BYTES_MAX,
    }
    .value(root, data_type)
}

struct ValueDecoder<'a> {
    types: &'a AvroTypes,
    layout: &'a AvroLayout,
    reader: AvroWalker<'a>,
    items: Budget,
    json_bytes_left: usize,
}

impl<'a> ValueDecoder<'a> {
    fn value(&mut self, id: AvroTypeId, data_type: &DataType) -> Result<DataValue<'a>, String> {
        use AvroPrimitive as Primitive;
        let types = self.types;
        Ok(match (&types[id].kind, data_type) {
            (AvroKind::Union(branches), _) => self.union(branches, data_type)?,
            (AvroKind::Primitive(Primitive::Null), _) => DataValue::Null,
            (_, DataType::Json) => self.json(id)?,
            (AvroKind::Primitive(Primitive::Boolean), _) => {
                DataValue::Boolean(self.reader.take(1)? == [1])
            }
            (
                AvroKind::Primitive(Primitive::Int | Primitive::Long),
                DataType::Time | DataType::Timestamp { .. },
            ) => self.micros(id)?,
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
                of_bytes(data_type, self.reader.bytes()?)?
            }
            (AvroKind::Fixed(_), DataType::String) => {
                DataValue::text(Uuid::from_bytes(self.array()?).to_string())
            }
            (AvroKind::Fixed(size), _) => of_bytes(data_type, self.reader.take(*size)?)?,
            (AvroKind::Enum(it), _) => DataValue::Bytes(
                it.symbols[self.reader.index(it.symbols.len(), AvroFlaw::Symbol)?]
                    .as_bytes()
                    .into(),
            ),
            (AvroKind::Record(record), DataType::Struct(fields)) => {
                let mut values = Vec::with_capacity(fields.len());
                for (field, typed) in record.fields.iter().zip(fields) {
                    values.push(self.value(field.type_id, &typed.data_type)?);
                }
                DataValue::Struct(values)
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

    /// Nanoseconds are rounded down.
    fn micros(&mut self, id: AvroTypeId) -> Result<DataValue<'a>, String> {
        let number = self.reader.long()?;
        let per_second = match LogicalType::of(&self.types[id]) {
            Some(LogicalType::Temporal(AvroTemporal::Time(unit)))
                if (0..86_400 * unit).contains(&number) =>
            {
                Some(unit)
            }
            Some(LogicalType::Temporal(
                AvroTemporal::Timestamp(unit) | AvroTemporal::LocalTimestamp(unit),
            )) => Some(unit),
            _ => None,
        };
        let micros = per_second.and_then(|it| match it {
            ..=MICROS_PER_SECOND => number.checked_mul(MICROS_PER_SECOND / it),
            _ => Some(number.div_euclid(it / MICROS_PER_SECOND)),
        });
        micros
            .map(DataValue::Integer)
            .ok_or_else(|| "a time or a timestamp is out of range".to_owned())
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
                self.items.spend(weight)?;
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

fn of_bytes<'a>(data_type: &DataType, bytes: &'a [u8]) -> Result<DataValue<'a>, String> {
    let DataType::Decimal { precision, .. } = data_type else {
        return Ok(DataValue::Bytes(bytes.into()));
    };
    let number = i128::try_from(BigInt::from_signed_bytes_be(bytes)).ok();
    let fitting = number.filter(|it| it.unsigned_abs() < 10_u128.pow((*precision).into()));
    fitting
        .map(DataValue::Decimal)
        .ok_or_else(|| format!("a decimal has more than {precision} digits"))
}
