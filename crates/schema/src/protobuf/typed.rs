//! From a message to values for a table. A field that can be absent is then null, and any other has its default.

use prost::Message;
use prost_reflect::{
    DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, ReflectMessage, Value,
};

use super::{aliases, common_types, exact_render};
use crate::scalars::Misfit;
use crate::typed::{
    DataField, DataType, DataValue, Decoding, JSON_BYTES_MAX, TypeRules, TypeWalk, weight,
};

const WRAPPERS: &str = "google/protobuf/wrappers.proto";

pub(super) fn message_type(
    (message, rules): (&MessageDescriptor, TypeRules),
    walk: &mut TypeWalk<MessageDescriptor>,
) -> DataType {
    if let Some(common) = common_types::data_type(message).filter(|_| rules == TypeRules::Extended)
    {
        return common;
    }
    let file = message.parent_file();
    match (file.name(), message.get_field(1)) {
        ("google/protobuf/timestamp.proto", _) => return DataType::Timestamp { is_utc: true },
        (WRAPPERS, Some(wrapped)) if wrapped.kind().as_message().is_none() => {
            return field_type((&wrapped, rules), walk);
        }
        ("google/protobuf/any.proto" | "google/protobuf/struct.proto", _) => {
            return DataType::Json;
        }
        _ if message.fields().len() == 0 => return DataType::empty_struct(),
        _ if !walk.enter(message) => return DataType::Json,
        _ => {}
    }
    // These are the names of the rows of Debezium, and of other structs of Kafka Connect that have no name.
    let is_numbered_by_position =
        message.name() == "Value" || message.name().starts_with("ConnectDefault");
    let fields = message.fields().map(|it| DataField {
        number: (!is_numbered_by_position).then(|| it.number()),
        ..DataField::new(&aliases::removed(it.name()), field_type((&it, rules), walk))
    });
    let fields = fields.collect();
    walk.leave();
    DataType::Struct(fields)
}

fn field_type(
    (field, rules): (&FieldDescriptor, TypeRules),
    walk: &mut TypeWalk<MessageDescriptor>,
) -> DataType {
    walk.count();
    let single = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            let key = field_type((&entry.map_entry_key_field(), rules), walk);
            return DataType::Map(
                key.into(),
                field_type((&entry.map_entry_value_field(), rules), walk).into(),
            );
        }
        Kind::Message(message) => match common_types::declared_decimal(field) {
            Some(decimal) if rules == TypeRules::Extended => decimal,
            _ => message_type((&message, rules), walk),
        },
        Kind::Bool => DataType::Boolean,
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => DataType::Int,
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 | Kind::Uint32 | Kind::Fixed32 => {
            DataType::Long
        }
        Kind::Uint64 | Kind::Fixed64 => DataType::Decimal {
            precision: 20,
            scale: 0,
        },
        Kind::Float => DataType::Float,
        Kind::Double => DataType::Double,
        Kind::String | Kind::Enum(_) => DataType::String,
        Kind::Bytes => DataType::Binary,
    };
    if field.is_list() {
        DataType::List(single.into())
    } else {
        single
    }
}

pub(super) fn message_value(
    data_type: &DataType,
    message: &DynamicMessage,
    decoding: &mut Decoding,
) -> Result<DataValue<'static>, String> {
    let descriptor = message.descriptor();
    if *data_type != DataType::Json && message.unknown_fields().next().is_some() {
        decoding.fit(Err(Misfit::UnknownField));
    }
    let mut value_of = |field: FieldDescriptor, data_type| {
        if field.supports_presence() && !message.has_field(&field) {
            return Ok(DataValue::Null);
        }
        let was_flawless = decoding.is_flawless();
        let value = field_value(
            data_type,
            &field.kind(),
            &message.get_field(&field),
            decoding,
        );
        decoding.leave_field(was_flawless, field.name());
        value
    };
    match data_type {
        DataType::Json => {
            let bytes = message.encode_to_vec();
            exact_render::render(&descriptor, &bytes, JSON_BYTES_MAX).map(DataValue::text)
        }
        _ if data_type.is_empty_struct() => Ok(DataValue::empty_struct()),
        DataType::Struct(fields) => {
            let values = descriptor
                .fields()
                .zip(fields)
                .map(|(field, typed)| value_of(field, &typed.data_type));
            values.collect::<Result<_, _>>().map(DataValue::Struct)
        }
        DataType::Timestamp { .. } => {
            let micros = || {
                let seconds = message
                    .get_field_by_number(1)?
                    .as_i64()?
                    .checked_mul(1_000_000)?;
                seconds.checked_add(
                    message
                        .get_field_by_number(2)?
                        .as_i32()?
                        .div_euclid(1000)
                        .into(),
                )
            };
            Ok(decoding.fit(micros().map(DataValue::Integer).ok_or(Misfit::TimeRange)))
        }
        _ if descriptor.parent_file().name() != WRAPPERS => {
            Ok(decoding.fit(common_types::data_value(data_type, message)))
        }
        _ => descriptor
            .get_field(1)
            .map_or(Ok(DataValue::Null), |wrapped| value_of(wrapped, data_type)),
    }
}

fn field_value(
    data_type: &DataType,
    kind: &Kind,
    value: &Value,
    decoding: &mut Decoding,
) -> Result<DataValue<'static>, String> {
    Ok(match (value, data_type, kind) {
        (Value::Bool(it), ..) => DataValue::Boolean(*it),
        (Value::I32(it), ..) => DataValue::Integer((*it).into()),
        (Value::I64(it), ..) => DataValue::Integer(*it),
        (Value::U32(it), ..) => DataValue::Integer((*it).into()),
        (Value::U64(it), ..) => DataValue::Decimal((*it).into()),
        (Value::F32(it), ..) => DataValue::Real((*it).into()),
        (Value::F64(it), ..) => DataValue::Real(*it),
        (Value::String(it), ..) => DataValue::text(it.clone()),
        (Value::Bytes(it), ..) => DataValue::Bytes(it.to_vec().into()),
        (Value::EnumNumber(number), ..) => {
            let known = kind.as_enum().and_then(|it| it.get_value(*number));
            DataValue::text(known.map_or_else(
                || number.to_string(),
                |it| aliases::removed(it.name()).into_owned(),
            ))
        }
        (Value::Message(it), ..) => message_value(data_type, it, decoding)?,
        (Value::List(all), DataType::List(item), _) => {
            decoding.items.spend(all.len() * weight(item))?;
            DataValue::List(
                all.iter()
                    .map(|it| field_value(item, kind, it, decoding))
                    .collect::<Result<_, _>>()?,
            )
        }
        (Value::Map(all), DataType::Map(key, value), Kind::Message(entry)) => {
            decoding.items.spend(all.len() * weight(value))?;
            let (kind, mut all) = (entry.map_entry_value_field().kind(), Vec::from_iter(all));
            all.sort_unstable_by_key(|it| it.0);
            let entries = all.into_iter().map(|it| {
                Ok((
                    field_value(key, &kind, &it.0.clone().into(), decoding)?,
                    field_value(value, &kind, it.1, decoding)?,
                ))
            });
            DataValue::Map(entries.collect::<Result<_, String>>()?)
        }
        _ => return Err("the value does not have the expected type".to_owned()),
    })
}
