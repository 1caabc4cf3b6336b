//! Decoding, encoding and filtering of records, for the command line, the console and the gateway.
//!
//! The crate does no I/O. Its callers find schemas for it, through [`SchemaSource`].
//!
//! - [`format`] lists the formats of keys and values.
//! - [`decode`] makes a record readable, and [`encode`] does the opposite. [`internal`] decodes the internal topics.
//! - [`filter`] selects records.
//! - [`envelope`] writes a whole record as JSON and reads it again, and [`table`] writes it as CSV.
//! - [`json`] works on JSON text without building values, and [`json_stream`] splits a stream of it.
//! - [`schema_text`] shows and compares schemas.

pub mod decode;
pub mod encode;
pub mod envelope;
pub mod filter;
pub mod format;
pub mod internal;
pub mod json;
pub mod json_stream;
pub mod key_encodings;
pub mod schema_text;
pub mod table;

#[cfg(test)]
mod tests;

pub use decode::{Content, DecodeError, DecodedPart, DecodedRecord, FoundSchema, SchemaSource};
pub use filter::RecordFilter;
pub use format::{DataFormat, RecordFormats};
pub use ottla_schema::{RecordPart, SchemaName};
