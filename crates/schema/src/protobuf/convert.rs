//! Between a message with its indexes and Protobuf's JSON, by prost-reflect. The entries of maps come in any order.

use std::io;

use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, SerializeOptions};

use super::check::indexed_message;
use super::encode::encode_in_order;
use super::limits::{excerpt, library_message};
use super::model::{ProtobufMessage, ProtobufModel};
use super::weight::ProtobufWeight;
use super::{aliases, exact_encode, exact_render};
use crate::conversion::{check_size, field_at};
use crate::exact::ExactOptions;
use crate::schema::JsonStyle;
use crate::source_place::SourcePlace;

/// The message indexes that stand for the first message.
const FIRST_MESSAGE: u8 = 0;

pub(super) fn render(
    model: &ProtobufModel,
    pool: &DescriptorPool,
    style: JsonStyle,
    mut payload: &[u8],
    bytes_max: usize,
) -> Result<String, String> {
    if style == JsonStyle::Exact {
        let message = descriptor(pool, indexed_message(model, &mut payload)?)?;
        return exact_render::render(&message, payload, bytes_max);
    }
    standard_json(&decode(model, pool, payload)?, bytes_max)
}

pub(super) fn decode(
    model: &ProtobufModel,
    pool: &DescriptorPool,
    mut payload: &[u8],
) -> Result<DynamicMessage, String> {
    let descriptor = descriptor(pool, indexed_message(model, &mut payload)?)?;
    ProtobufWeight::default().decode(descriptor, payload, 1)
}

fn standard_json(message: &DynamicMessage, bytes_max: usize) -> Result<String, String> {
    let mut json = BoundedJson {
        bytes: Vec::new(),
        bytes_max,
    };
    // As Confluent's REST Proxy does.
    let options = SerializeOptions::new().skip_default_fields(false);
    message
        .serialize_with_options(&mut serde_json::Serializer::new(&mut json), &options)
        .map_err(|why| library_message(&why))?;
    let json = String::from_utf8(json.bytes).map_err(|why| why.to_string())?;
    Ok(aliases::removed(&json).into_owned())
}

pub(super) fn encode(
    model: &ProtobufModel,
    pool: &DescriptorPool,
    style: JsonStyle,
    (options, source): (&ExactOptions<'_>, Option<SourcePlace<'_>>),
    json: &str,
) -> Result<Vec<u8>, String> {
    let indexes = match options.message {
        Some(name) => indexes_of(model, name)?,
        None => vec![FIRST_MESSAGE],
    };
    let descriptor = descriptor(pool, indexed_message(model, &mut &indexes[..])?)?;
    let has_maps = model.messages.iter().any(|it| it.is_map_entry);
    if style == JsonStyle::Exact {
        let bytes = exact_encode::encode(
            &descriptor,
            json,
            (options, source),
            options.is_key && has_maps,
        )?;
        return Ok([indexes, bytes].concat());
    }
    let mut reader = serde_json::Deserializer::from_str(json);
    let message = DynamicMessage::deserialize(descriptor, &mut reader)
        .and_then(|message| reader.end().map(|()| message))
        .map_err(|why| match field_at(json, why.line(), why.column()) {
            Some(field) if why.is_data() => format!("at {field}: {}", library_message(&why)),
            _ => library_message(&why),
        })?;
    // Equal keys of records need equal bytes, to get to one partition; without maps, those of Google's libraries.
    let bytes = if has_maps {
        encode_in_order(message)
    } else {
        message.encode_to_vec()
    };
    Ok([indexes, bytes].concat())
}

/// The message indexes for a message's full name, or for its name without the package.
fn indexes_of(model: &ProtobufModel, name: &str) -> Result<Vec<u8>, String> {
    let qualified = format!("{}.{name}", model.package);
    let mut pending = vec![(Vec::new(), &model.top_level)];
    while let Some((outer, places)) = pending.pop() {
        for (index, place) in places.iter().enumerate() {
            let (message, path) = (&model.messages[*place], [&outer[..], &[index]].concat());
            if message.name != name && message.name != qualified {
                pending.push((path, &message.nested));
                continue;
            }
            if path == [0] {
                return Ok(vec![FIRST_MESSAGE]);
            }
            let mut bytes = Vec::new();
            for number in std::iter::once(path.len()).chain(path) {
                // In zigzag encoding.
                prost::encoding::encode_varint(2 * number as u64, &mut bytes);
            }
            return Ok(bytes);
        }
    }
    Err(format!("the schema has no message '{}'", excerpt(name)))
}

pub(super) fn descriptor(
    pool: &DescriptorPool,
    message: &ProtobufMessage,
) -> Result<MessageDescriptor, &'static str> {
    let found = pool.get_message_by_name(&message.name);
    found.ok_or("the message type is not defined in the schema")
}

struct BoundedJson {
    bytes: Vec<u8>,
    bytes_max: usize,
}

impl io::Write for BoundedJson {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        check_size(self.bytes.len() + more.len(), self.bytes_max).map_err(io::Error::other)?;
        self.bytes.extend_from_slice(more);
        Ok(more.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
