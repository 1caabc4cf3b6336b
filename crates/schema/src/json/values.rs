//! From JSON to values for a table. Numbers keep their digits until their type is known.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use crate::avro::{AvroJson, push_json};
use crate::conversion::vet_json;
use crate::scalars::{Misfit, decimal_of_bytes, decimal_of_text, time_of_count, time_of_text};
use crate::typed::{
    DataField, DataType, DataValue, DecodedValue, Decoding, TimeUnits, ValueType, weight,
};

/// Adds the field for the members that the schema does not declare, at any level.
pub(super) fn with_undeclared(mut root: ValueType) -> ValueType {
    if let DataType::Struct(fields) = &mut root.data_type {
        fields.push(DataField::new("_undeclared", DataType::Json));
    }
    root
}

pub(super) fn decode(
    value_type: &ValueType,
    payload: &[u8],
) -> Result<DecodedValue<'static>, String> {
    vet_json(payload)?;
    let text = str::from_utf8(payload).map_err(|_| "invalid JSON: the text is not valid UTF-8")?;
    let (json, mut decoding) = (AvroJson::parse_exact(text)?, Decoding::new());
    let root = (&value_type.data_type, &value_type.units);
    let (mut value, undeclared) = data_value(root, json, &mut decoding)?;
    match (&mut value, undeclared) {
        (DataValue::Struct(values), undeclared) => {
            let undeclared = undeclared.unwrap_or(AvroJson::Null);
            values.push(decoding.fit(scalar(&DataType::Json, None, undeclared)));
        }
        (_, Some(_)) => drop(decoding.fit(Err(Misfit::Undeclared))),
        (_, None) => {}
    }
    Ok(decoding.finish(value))
}

/// Also returns the members that the schema does not declare, in the objects and arrays that lead to them.
fn data_value(
    (data_type, units): (&DataType, &TimeUnits),
    json: AvroJson,
    decoding: &mut Decoding,
) -> Result<(DataValue<'static>, Option<AvroJson>), String> {
    let mut undeclared = Vec::new();
    let value = match (data_type, json) {
        (DataType::List(item), AvroJson::Array(all)) => {
            decoding.items.spend(all.len() * weight(item))?;
            let (mut items, mut rests) = (Vec::with_capacity(all.len()), Vec::new());
            for json in all {
                let (item, rest) = data_value((item, &units.inner[0]), json, decoding)?;
                if let Some(rest) = rest {
                    rests.resize_with(items.len(), || AvroJson::Null);
                    rests.push(rest);
                }
                items.push(item);
            }
            let rests = (!rests.is_empty()).then_some(AvroJson::Array(rests));
            return Ok((DataValue::List(items), rests));
        }
        (DataType::Map(_, value), AvroJson::Object(all)) => {
            decoding.items.spend(all.len() * weight(value))?;
            let entries = all.into_iter().map(|(key, it)| {
                let (value, rest) = data_value((value, &units.inner[0]), it, decoding)?;
                undeclared.extend(rest.map(|it| (key.clone(), it)));
                Ok((DataValue::text(key), value))
            });
            DataValue::Map(entries.collect::<Result<_, String>>()?)
        }
        (DataType::Struct(fields), AvroJson::Object(all)) => {
            let (mut all, mut values) =
                (BTreeMap::from_iter(all), Vec::with_capacity(fields.len()));
            // The field for the undeclared members has no units.
            for (field, units) in fields.iter().zip(&units.inner) {
                let (json, was_flawless) = (all.remove(&field.name), decoding.is_flawless());
                let json = json.unwrap_or(AvroJson::Null);
                let (value, rest) = data_value((&field.data_type, units), json, decoding)?;
                values.push(value);
                undeclared.extend(rest.map(|it| (field.name.clone(), it)));
                decoding.leave_field(was_flawless, &field.name);
            }
            undeclared.extend(all);
            DataValue::Struct(values)
        }
        (_, json) => decoding.fit(scalar(data_type, units.per_second, json)),
    };
    let undeclared = (!undeclared.is_empty()).then_some(AvroJson::Object(undeclared));
    Ok((value, undeclared))
}

fn scalar(
    data_type: &DataType,
    per_second: Option<i64>,
    json: AvroJson,
) -> Result<DataValue<'static>, Misfit> {
    const WHOLE: DataType = DataType::Decimal {
        precision: 19,
        scale: 0,
    };
    let decoded = |text: &str| BASE64_STANDARD.decode(text).map_err(|_| Misfit::Type);
    Ok(match (data_type, json) {
        (_, AvroJson::Null) => DataValue::Null,
        (DataType::Json, json) => {
            let mut text = String::new();
            push_json(&mut text, &json);
            DataValue::text(text)
        }
        (DataType::Boolean, AvroJson::Boolean(it)) => DataValue::Boolean(it),
        (DataType::String, AvroJson::String(it)) => DataValue::text(it),
        (DataType::Binary, AvroJson::String(it)) => DataValue::Bytes(decoded(&it)?.into()),
        (DataType::Long, AvroJson::Integer(it)) => DataValue::Integer(it),
        (DataType::Long, AvroJson::Huge(text)) => match decimal_of_text(&WHOLE, &text) {
            Ok(DataValue::Decimal(it)) => {
                DataValue::Integer(it.try_into().map_err(|_| Misfit::Integer)?)
            }
            _ => return Err(Misfit::Integer),
        },
        (DataType::Double, AvroJson::Integer(it)) => DataValue::Real(it as f64),
        (DataType::Double, AvroJson::Huge(text)) => {
            let finite = text.parse().ok().filter(|it: &f64| it.is_finite());
            DataValue::Real(finite.ok_or(Misfit::Type)?)
        }
        (DataType::Decimal { .. }, AvroJson::Integer(it)) => {
            decimal_of_text(data_type, &it.to_string())?
        }
        (DataType::Decimal { .. }, AvroJson::Huge(text)) => decimal_of_text(data_type, &text)?,
        (DataType::Decimal { scale, .. }, AvroJson::String(text)) => {
            decimal_of_bytes(data_type, &decoded(&text)?, (*scale).into())?
        }
        (DataType::Decimal { .. }, AvroJson::Object(members)) => {
            let member = |name| members.iter().find(|it| it.0 == name).map(|it| &it.1);
            let (Some(AvroJson::Integer(scale)), Some(AvroJson::String(text))) =
                (member("scale"), member("value"))
            else {
                return Err(Misfit::Type);
            };
            let scale = i32::try_from(*scale).map_err(|_| Misfit::Type)?;
            decimal_of_bytes(data_type, &decoded(text)?, scale.into())?
        }
        (DataType::Date, AvroJson::Integer(days)) => {
            DataValue::Integer(i32::try_from(days).map_err(|_| Misfit::Date)?.into())
        }
        (DataType::Time | DataType::Timestamp { .. }, AvroJson::Integer(count)) => {
            time_of_count(data_type, count, per_second.ok_or(Misfit::Type)?)?
        }
        (DataType::Date | DataType::Time | DataType::Timestamp { .. }, AvroJson::String(text)) => {
            time_of_text(data_type, &text)?
        }
        _ => return Err(Misfit::Type),
    })
}
