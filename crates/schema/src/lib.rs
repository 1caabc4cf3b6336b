//! Support for Avro, JSON Schema and Protobuf schemas.
//!
//! This crate parses schemas, prints their canonical form, and checks whether one schema can read data written with
//! another. It also validates data against a schema, and converts data to and from JSON. The crate is pure. It
//! never fetches a referenced schema, so the caller passes all references as arguments.
//!
//! - [`schema`] represents a schema in any of the languages, and defines their common operations.
//! - [`avro`], [`json`] and [`protobuf`] implement the languages. The last two require the feature `schemas`.
//! - [`wire`] says how a key or a value refers to its schema.
//! - [`typed`] defines types and values that are the same for all languages. [`scalars`] converts decimals and times to
//!   them, and [`connect`] knows the logical types of Kafka Connect and Debezium.
//! - [`conversion`] defines the limits for conversions to and from JSON.
//! - [`exact`] has what the languages share for the JSON that programs work on, which loses nothing.
//! - [`source_place`] keeps the meaning of a string that is text in one schema and bytes in another.
//! - [`json_strings`] finds the ends and escapes of JSON strings.
//! - [`ordered_json`] represents JSON values that preserve the order of their keys.

mod avro;
mod connect;
mod conversion;
mod exact;
#[cfg(feature = "schemas")]
mod json;
mod json_strings;
#[cfg(feature = "schemas")]
mod ordered_json;
#[cfg(feature = "schemas")]
mod protobuf;
mod scalars;
mod schema;
mod source_place;
mod typed;
mod wire;

pub use conversion::{compact_json, count_json_elements, vet_schema_json};
pub use exact::{ExactOptions, JsonNumbers, SourceEvents};
pub use json_strings::plain_length;
pub use schema::{
    CompatibilityPolicy, InvalidSchema, JsonStyle, Mismatch, ReferencedText, Schema, SchemaType,
    TypeNames,
};
pub use source_place::{SourceTextCheck, SourceTexts, TextKind};
pub use typed::{
    COLUMNS_MAX, DataField, DataType, DataValue, DecodedValue, TypeRules, UnionRole, ValueType,
    short_name,
};
pub use wire::{RecordPart, SchemaName};
