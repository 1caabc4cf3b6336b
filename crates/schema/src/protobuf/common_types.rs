//! The messages that stand for a decimal, a date or a time: those of Google's common types, of Confluent and of Debezium.

use chrono::{NaiveDate, NaiveTime};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor};

use crate::connect::{VARIABLE_DECIMAL, decimal_type};
use crate::scalars::{self, Misfit};
use crate::typed::{DataType, DataValue};

const CONFLUENT_DECIMAL: &str = "confluent.type.Decimal";

pub(super) fn data_type(message: &MessageDescriptor) -> Option<DataType> {
    let kind = |name| message.get_field_by_name(name).map(|it| it.kind());
    match message.full_name() {
        "google.type.Date" => Some(DataType::Date),
        "google.type.TimeOfDay" => Some(DataType::Time),
        "google.type.Decimal" | CONFLUENT_DECIMAL => Some(VARIABLE_DECIMAL),
        // The converter declares this one inside the message that uses it.
        _ => (message.name() == "VariableScaleDecimal"
            && message.fields().len() == 2
            && (kind("scale"), kind("value")) == (Some(Kind::Int32), Some(Kind::Bytes)))
            .then_some(VARIABLE_DECIMAL),
    }
}

/// The type of a decimal whose field declares its scale. With too many digits for a column, it is JSON text.
pub(super) fn declared_decimal(field: &FieldDescriptor) -> Option<DataType> {
    let kind = field.kind();
    kind.as_message()
        .filter(|it| it.full_name() == CONFLUENT_DECIMAL)?;
    let options = field.options();
    let mut extensions = options.extensions();
    let (_, meta) = extensions.find(|it| it.0.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;
    let parameter = |name: &str| {
        let value = parameters.as_map()?.get(&MapKey::String(name.to_owned()))?;
        value.as_str()
    };
    Some(decimal_type(parameter("precision"), parameter("scale")?).unwrap_or(DataType::Json))
}

pub(super) fn data_value(
    data_type: &DataType,
    message: &DynamicMessage,
) -> Result<DataValue<'static>, Misfit> {
    let number = |name| message.get_field_by_name(name)?.as_i32();
    let count = |name| u32::try_from(number(name)?).ok();
    match data_type {
        DataType::Date => {
            // The year 0 stands for a date without a year.
            let year = number("year").filter(|it| *it != 0);
            scalars::date(
                year.and_then(|it| NaiveDate::from_ymd_opt(it, count("month")?, count("day")?)),
            )
        }
        DataType::Time => scalars::time(count("hours").and_then(|it| {
            NaiveTime::from_hms_nano_opt(it, count("minutes")?, count("seconds")?, count("nanos")?)
        })),
        _ => {
            let value = message.get_field_by_name("value").ok_or(Misfit::Type)?;
            match (value.as_str(), value.as_bytes().zip(number("scale"))) {
                // An empty text stands for 0.
                (Some(""), _) => Ok(DataValue::Decimal(0)),
                (Some(text), _) => scalars::decimal_of_text(data_type, text),
                (_, Some((bytes, scale))) => {
                    scalars::decimal_of_bytes(data_type, bytes, scale.into())
                }
                (None, None) => Err(Misfit::Type),
            }
        }
    }
}
