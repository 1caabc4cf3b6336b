//! How a key or a value refers to its schema, as Confluent's serializers write it.
//!
//! | bytes | meaning |
//! |---|---|
//! | 0, and 4 more | the schema's ID |
//! | 1, and 16 more | the schema's GUID |
//!
//! These bytes are in the header `__key_schema_id` or `__value_schema_id`, or else in front of the data.

use std::borrow::Cow;
use std::fmt;

use uuid::Uuid;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum RecordPart {
    Key,
    Value,
}

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum SchemaName {
    Id(i32),
    Guid(Uuid),
}

impl RecordPart {
    /// `key` or `value`.
    pub fn name(self) -> &'static str {
        match self {
            RecordPart::Key => "key",
            RecordPart::Value => "value",
        }
    }

    /// The name of the header that may refer to the schema.
    pub fn header(self) -> &'static str {
        match self {
            RecordPart::Key => "__key_schema_id",
            RecordPart::Value => "__value_schema_id",
        }
    }
}

impl SchemaName {
    /// Returns what follows, too.
    #[inline]
    pub fn read(bytes: &[u8]) -> Option<(SchemaName, &[u8])> {
        match bytes.split_first()? {
            (0, rest) => {
                let (id, rest) = rest.split_first_chunk()?;
                Some((SchemaName::Id(i32::from_be_bytes(*id)), rest))
            }
            (1, rest) => {
                let (guid, rest) = rest.split_first_chunk()?;
                Some((SchemaName::Guid(Uuid::from_bytes(*guid)), rest))
            }
            _ => None,
        }
    }

    /// The schema that data seems to refer to, and the bytes that the schema describes. `header` is the value of the
    /// record's last [header](RecordPart::header) for this part.
    pub fn of<'a>(data: &'a [u8], header: Option<&[u8]>) -> Option<(SchemaName, Cow<'a, [u8]>)> {
        match header {
            None => SchemaName::read(data).map(|(name, rest)| (name, rest.into())),
            // Protobuf's message indexes are in the header then.
            Some(header) => {
                SchemaName::read(header).map(|(name, rest)| (name, [rest, data].concat().into()))
            }
        }
    }

    /// The payload with this name in front of it.
    pub fn prefix(self, payload: &[u8]) -> Vec<u8> {
        match self {
            SchemaName::Id(id) => [&[0][..], &id.to_be_bytes(), payload].concat(),
            SchemaName::Guid(guid) => [&[1][..], guid.as_bytes(), payload].concat(),
        }
    }
}

impl fmt::Display for SchemaName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaName::Id(id) => write!(formatter, "schema {id}"),
            SchemaName::Guid(guid) => write!(formatter, "schema {guid}"),
        }
    }
}
