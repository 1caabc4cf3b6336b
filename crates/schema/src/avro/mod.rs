//! Avro, with the rules of Apache Avro 1.12.1 for Java as Confluent's registry applies them.
//!
//! - [`schema`]: what the rest of the crate uses; [`types`], [`name`]: what a schema consists of;
//! - [`json`], [`parse`], [`defaults`], [`redefinition`]: from a text to types;
//! - [`json_text`], [`text`], [`normalize`]: from types to a text;
//! - [`compare`], [`finding`]: whether one schema reads the data of another;
//! - [`layout`], [`check`]: whether bytes are a value;
//! - [`render`], [`encode`]: from bytes to JSON, and back; [`logical`]: decimals, dates and times in JSON;
//! - [`unions`]: which type a value in a union gets when a program has written the JSON; [`place`]: the type in its source;
//! - [`typed`]: from bytes to values for a table.

mod check;
mod compare;
mod defaults;
mod encode;
mod finding;
mod json;
mod json_text;
mod layout;
mod logical;
mod name;
mod normalize;
mod parse;
mod place;
mod redefinition;
mod render;
mod schema;
mod text;
mod typed;
mod types;
mod unions;

pub(crate) use json::AvroJson;
#[cfg(feature = "schemas")]
pub(crate) use json_text::push_json;
pub(crate) use place::AvroPlace;
pub(crate) use schema::AvroSchema;
