//! Protobuf schemas.
//!
//! - [`schema`]: a schema, and the way from what was sent to it;
//! - [`tokens`], [`parse`], [`limits`]: text to a descriptor, with all that the libraries must not see kept from them;
//! - [`editions`], [`maps`]: other ways to write the same messages;
//! - [`built_in`], [`link`], [`aliases`]: imports, and what names stand for;
//! - [`options`], [`normalize`], [`text`], [`option_text`], [`encode`]: a descriptor to text and to bytes;
//! - [`model`], [`compare`], [`check`]: messages and fields, for comparing schemas and checking bytes;
//! - [`convert`], [`weight`]: from bytes to JSON, and back;
//! - [`wire`], [`exact_render`], [`exact_encode`], [`place`]: the same for the JSON of programs, which loses nothing;
//! - [`typed`], [`common_types`]: from bytes to values for a table.

mod aliases;
mod built_in;
mod check;
mod common_types;
mod compare;
mod convert;
mod editions;
mod encode;
mod estimate;
mod exact_encode;
mod exact_render;
mod limits;
mod link;
mod maps;
mod model;
mod normalize;
mod option_text;
mod options;
mod parse;
mod place;
mod schema;
mod text;
mod tokens;
mod typed;
mod weight;
mod wire;

pub(crate) use estimate::parsing_bytes;
pub(crate) use place::ProtobufPlace;
pub(crate) use schema::ProtobufSchema;
