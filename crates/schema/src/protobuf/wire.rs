//! The fields of a message as they are on the wire, and the well-known types that JSON writes in a form of their own.

use prost_reflect::prost_types::{Duration, Timestamp};
use prost_reflect::{ExtensionDescriptor, FieldDescriptor, Kind, MessageDescriptor};

use super::check::{
    EIGHT_BYTES, FOUR_BYTES, GROUP_END, GROUP_START, VARINT, WITH_LENGTH, key, skip, with_length,
};

/// The member that has the fields that the schema does not define, in base64. No field can have this name.
pub(super) const UNKNOWN_MEMBER: &str = "@unknown";
pub(super) const TYPE_MEMBER: &str = "@type";

#[derive(Clone, Copy)]
pub(super) struct WireField<'a> {
    pub(super) number: u32,
    pub(super) wire_type: u32,
    /// The value, without its length or the tags of its group.
    pub(super) content: &'a [u8],
}

impl<'a> WireField<'a> {
    pub(super) fn read(bytes: &mut &'a [u8]) -> Result<WireField<'a>, &'static str> {
        let (number, wire_type) = key(bytes)?;
        let content = match wire_type {
            WITH_LENGTH => with_length(bytes)?,
            GROUP_START => group_content(bytes)?,
            _ => number_content(wire_type, bytes)?,
        };
        Ok(WireField {
            number,
            wire_type,
            content,
        })
    }
}

pub(super) fn number_content<'a>(
    wire_type: u32,
    bytes: &mut &'a [u8],
) -> Result<&'a [u8], &'static str> {
    let start = *bytes;
    skip(wire_type, bytes)?;
    Ok(&start[..start.len() - bytes.len()])
}

fn group_content<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8], &'static str> {
    let (start, mut depth) = (*bytes, 0_usize);
    loop {
        let length = start.len() - bytes.len();
        match key(bytes)?.1 {
            GROUP_END if depth == 0 => return Ok(&start[..length]),
            GROUP_END => depth -= 1,
            GROUP_START => depth += 1,
            wire_type => skip(wire_type, bytes)?,
        }
    }
}

/// What fields and extensions have in common.
pub(super) struct FieldShape {
    pub(super) number: u32,
    pub(super) kind: Kind,
    /// That of one value, if it is not packed.
    pub(super) wire_type: u32,
    pub(super) is_list: bool,
    pub(super) is_map: bool,
    pub(super) is_packed: bool,
    pub(super) has_presence: bool,
}

macro_rules! shape_from {
    ($descriptor:ty) => {
        impl From<&$descriptor> for FieldShape {
            fn from(field: &$descriptor) -> FieldShape {
                let kind = field.kind();
                FieldShape {
                    number: field.number(),
                    wire_type: if field.is_group() {
                        GROUP_START
                    } else {
                        wire_type_of(&kind)
                    },
                    kind,
                    is_list: field.is_list(),
                    is_map: field.is_map(),
                    is_packed: field.is_packed(),
                    has_presence: field.supports_presence(),
                }
            }
        }
    };
}
shape_from!(FieldDescriptor);
shape_from!(ExtensionDescriptor);

impl FieldShape {
    pub(super) fn of(message: &MessageDescriptor, number: u32) -> Result<FieldShape, String> {
        let field = message.get_field(number);
        let missing = || format!("{} has no field {number}", message.name());
        field.as_ref().map(FieldShape::from).ok_or_else(missing)
    }
}

fn wire_type_of(kind: &Kind) -> u32 {
    match kind {
        Kind::Double | Kind::Fixed64 | Kind::Sfixed64 => EIGHT_BYTES,
        Kind::Float | Kind::Fixed32 | Kind::Sfixed32 => FOUR_BYTES,
        Kind::String | Kind::Bytes | Kind::Message(_) => WITH_LENGTH,
        _ => VARINT,
    }
}

pub(super) fn defines(message: &MessageDescriptor, number: u32) -> bool {
    message.get_field(number).is_some() || message.get_extension(number).is_some()
}

#[derive(Clone, Copy, Eq, PartialEq)]
pub(super) enum WellKnownType {
    Any,
    Timestamp,
    Duration,
    FieldMask,
    Empty,
    /// Such as `Int64Value`.
    Wrapper,
    /// `Struct` and `ListValue`.
    Collection,
    Value,
}

impl WellKnownType {
    pub(super) fn of(message: &MessageDescriptor) -> Option<WellKnownType> {
        Some(
            match message.full_name().strip_prefix("google.protobuf.")? {
                "Any" => WellKnownType::Any,
                "Timestamp" => WellKnownType::Timestamp,
                "Duration" => WellKnownType::Duration,
                "FieldMask" => WellKnownType::FieldMask,
                "Empty" => WellKnownType::Empty,
                "Struct" | "ListValue" => WellKnownType::Collection,
                "Value" => WellKnownType::Value,
                "DoubleValue" | "FloatValue" | "Int64Value" | "UInt64Value" | "Int32Value"
                | "UInt32Value" | "BoolValue" | "StringValue" | "BytesValue" => {
                    WellKnownType::Wrapper
                }
                _ => return None,
            },
        )
    }

    /// Its fields have the numbers from 1 to this one.
    pub(super) fn field_count(self) -> u32 {
        match self {
            WellKnownType::Empty => 0,
            WellKnownType::FieldMask | WellKnownType::Wrapper | WellKnownType::Collection => 1,
            WellKnownType::Any | WellKnownType::Timestamp | WellKnownType::Duration => 2,
            WellKnownType::Value => 6,
        }
    }
}

pub(super) fn is_null_value(kind: &Kind) -> bool {
    kind.as_enum()
        .is_some_and(|it| it.full_name() == "google.protobuf.NullValue")
}

/// The message type of an `Any`, if the schema has it.
pub(super) fn packed_type(any: &MessageDescriptor, type_url: &str) -> Option<MessageDescriptor> {
    any.parent_pool()
        .get_message_by_name(type_url.rsplit_once('/')?.1)
}

/// Whether it is in the years 1 to 9999.
pub(super) fn is_valid_timestamp(time: &Timestamp) -> bool {
    (-62_135_596_800..=253_402_300_799).contains(&time.seconds)
        && (0..1_000_000_000).contains(&time.nanos)
}

/// Whether it is at most 10,000 years.
pub(super) fn is_valid_duration(time: &Duration) -> bool {
    time.seconds.unsigned_abs() <= 315_576_000_000 && time.nanos.unsigned_abs() < 1_000_000_000
}

/// The paths of a `FieldMask`, from its text in JSON.
pub(super) fn mask_paths(text: &str) -> Vec<String> {
    let snake_case = |path: &str| {
        let mut name = String::new();
        for character in path.chars() {
            name.extend(character.is_ascii_uppercase().then_some('_'));
            name.push(character.to_ascii_lowercase());
        }
        name
    };
    text.split(',')
        .filter(|it| !it.is_empty())
        .map(snake_case)
        .collect()
}
