//! Whether bytes are a message of a schema. The wire format is walked once, and no values are built.
//!
//! | part | form |
//! |---|---|
//! | count of indexes | zigzag varint; 0 stands for the one index 0 |
//! | indexes | zigzag varints: a message of the file, then one nested in it, and so on |
//! | fields, to the end | a varint of `number << 3 \| wire type`, then the value |

use prost_reflect::Cardinality;

use super::limits::{RECORD_DEPTH_MAX, excerpt};
use super::model::{ProtobufField, ProtobufKind, ProtobufMessage, ProtobufModel};

pub(super) const VARINT: u32 = 0;
pub(super) const EIGHT_BYTES: u32 = 1;
pub(super) const WITH_LENGTH: u32 = 2;
pub(super) const GROUP_START: u32 = 3;
pub(super) const GROUP_END: u32 = 4;
pub(super) const FOUR_BYTES: u32 = 5;
const VARINT_BYTES_MAX: usize = 10;

pub(super) fn check(model: &ProtobufModel, mut payload: &[u8]) -> Result<(), String> {
    let message = indexed_message(model, &mut payload)?;
    walk_fields(model, Some(message), &mut payload, None, 1).map_err(|fault| {
        let mut place = format!("'{}'", excerpt(&fault.message.unwrap_or(message).name));
        if let Some(field) = fault.field {
            place = format!(
                "field {} ('{}') of {place}",
                field.number,
                excerpt(&field.name)
            );
        }
        format!("{place}: {}", fault.why)
    })
}

/// Writers disagree on whether the entries of maps count. The other way is tried if the usual one finds no message that fits.
pub(super) fn indexed_message<'a>(
    model: &'a ProtobufModel,
    bytes: &mut &[u8],
) -> Result<&'a ProtobufMessage, &'static str> {
    let mut next = || match varint(bytes) {
        Ok(zigzag) if zigzag.is_multiple_of(2) => {
            Ok(usize::try_from(zigzag / 2).unwrap_or(usize::MAX))
        }
        Ok(_) => Err(
            "the Protobuf message indexes, which select the record's message type, contain a \
             negative number",
        ),
        Err(_) => Err(
            "the Protobuf message indexes, which select the record's message type, are incomplete",
        ),
    };
    let count = next()?;
    let select = |among: &[usize], index: usize| Some(&model.messages[*among.get(index)?]);
    let first = select(&model.top_level, if count == 0 { 0 } else { next()? });
    let (mut usual, mut other) = (first, first);
    for _ in 1..count {
        if usual.or(other).is_none() {
            break;
        }
        let index = next()?;
        usual = usual.and_then(|it| select(&it.nested, index));
        other = other.and_then(|it| select(&it.nested_otherwise, index));
    }
    let fits = |message| walk_fields(model, Some(message), &mut &**bytes, None, 1).is_ok();
    match [usual, other].map(|it| it.filter(|it| !it.is_map_entry)) {
        [Some(usual), Some(other)]
            if !std::ptr::eq(usual, other) && !fits(usual) && fits(other) =>
        {
            Ok(other)
        }
        [usual, other] => usual
            .or(other)
            .ok_or("the Protobuf message indexes do not refer to a message type in the schema"),
    }
}

/// Why bytes do not fit, and the innermost place that the schema knows.
struct ProtobufFault<'a> {
    why: &'static str,
    message: Option<&'a ProtobufMessage>,
    field: Option<&'a ProtobufField>,
}

impl From<&'static str> for ProtobufFault<'_> {
    fn from(why: &'static str) -> Self {
        ProtobufFault {
            why,
            message: None,
            field: None,
        }
    }
}

/// Up to the end of the bytes, or to the end of the group with that number. An unknown group has no `message`.
fn walk_fields<'a>(
    model: &'a ProtobufModel,
    message: Option<&'a ProtobufMessage>,
    bytes: &mut &[u8],
    group: Option<u32>,
    depth: usize,
) -> Result<(), ProtobufFault<'a>> {
    let here = |why, field| ProtobufFault {
        why,
        message,
        field,
    };
    if depth > RECORD_DEPTH_MAX {
        return Err(here(
            "messages are nested beyond the limit of 100 levels",
            None,
        ));
    }
    let required = message.map_or(&[][..], |it| &it.required);
    let mut present = vec![false; required.len()];
    while group.is_some() || !bytes.is_empty() {
        let (number, wire_type) = key(bytes).map_err(|why| here(why, None))?;
        if wire_type == GROUP_END && group == Some(number) {
            break;
        }
        let field = message.and_then(|it| it.field(number));
        let walked = match field {
            Some(field) => walk_value(model, field, wire_type, bytes, depth),
            None if wire_type == GROUP_START => {
                walk_fields(model, None, bytes, Some(number), depth + 1)
            }
            None => skip(wire_type, bytes).map_err(ProtobufFault::from),
        };
        walked.map_err(|fault| match fault.message {
            Some(_) => fault,
            None => here(fault.why, field),
        })?;
        if let Ok(place) = required.binary_search(&number) {
            present[place] = true;
        }
    }
    match present.iter().position(|it| !it) {
        Some(place) => Err(here(
            "the required field is missing",
            message.and_then(|it| it.field(required[place])),
        )),
        None => Ok(()),
    }
}

fn walk_value<'a>(
    model: &'a ProtobufModel,
    field: &ProtobufField,
    wire_type: u32,
    bytes: &mut &[u8],
    depth: usize,
) -> Result<(), ProtobufFault<'a>> {
    let expected = match field.kind {
        ProtobufKind::Varint | ProtobufKind::Zigzag => VARINT,
        ProtobufKind::Fixed32 | ProtobufKind::Float => FOUR_BYTES,
        ProtobufKind::Fixed64 | ProtobufKind::Double => EIGHT_BYTES,
        ProtobufKind::Bytes | ProtobufKind::Utf8 | ProtobufKind::Message(_) => WITH_LENGTH,
        ProtobufKind::Group(_) => GROUP_START,
    };
    if wire_type != expected {
        // Parsers take repeated numbers packed or not, whatever the schema says.
        if wire_type != WITH_LENGTH
            || field.label != Cardinality::Repeated
            || expected == GROUP_START
        {
            return Err("the wire type does not match the field's type".into());
        }
        let mut packed = with_length(bytes)?;
        while !packed.is_empty() {
            skip(expected, &mut packed)?;
        }
        return Ok(());
    }
    let inner = |place: usize| Some(&model.messages[place]);
    match field.kind {
        ProtobufKind::Message(place) => walk_fields(
            model,
            inner(place),
            &mut with_length(bytes)?,
            None,
            depth + 1,
        ),
        ProtobufKind::Group(place) => {
            walk_fields(model, inner(place), bytes, Some(field.number), depth + 1)
        }
        ProtobufKind::Utf8 => match std::str::from_utf8(with_length(bytes)?) {
            Ok(_) => Ok(()),
            Err(_) => Err("the string is not valid UTF-8".into()),
        },
        _ => Ok(skip(wire_type, bytes)?),
    }
}

/// The field's number and the wire type.
pub(super) fn key(bytes: &mut &[u8]) -> Result<(u32, u32), &'static str> {
    match u32::try_from(varint(bytes)?) {
        Ok(key) if key >> 3 != 0 => Ok((key >> 3, key & 7)),
        _ => Err("a field has an invalid number"),
    }
}

pub(super) fn skip(wire_type: u32, bytes: &mut &[u8]) -> Result<(), &'static str> {
    match wire_type {
        VARINT => varint(bytes).map(drop),
        EIGHT_BYTES => take(bytes, 8).map(drop),
        WITH_LENGTH => with_length(bytes).map(drop),
        FOUR_BYTES => take(bytes, 4).map(drop),
        GROUP_END => Err("an end-group tag has no matching start-group tag"),
        _ => Err("a field has an invalid wire type"),
    }
}

pub(super) fn with_length<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8], &'static str> {
    let length = usize::try_from(varint(bytes)?).unwrap_or(usize::MAX);
    take(bytes, length)
}

fn take<'a>(bytes: &mut &'a [u8], count: usize) -> Result<&'a [u8], &'static str> {
    bytes.split_off(..count).ok_or("the data is truncated")
}

pub(super) fn varint(bytes: &mut &[u8]) -> Result<u64, &'static str> {
    let mut value = 0;
    for place in 0..VARINT_BYTES_MAX {
        let byte = take(bytes, 1)?[0];
        value |= u64::from(byte & 0x7f) << (7 * place);
        if byte < 0x80 {
            return Ok(value);
        }
    }
    Err("a varint is longer than 10 bytes")
}
