//! JSON Schema. The crate `jsonschema` validates; what it must not get, and compatibility, are decided on a graph.
//!
//! - [`schema`]: a schema, and its texts;
//! - [`documents`]: drafts, and which reference a URI means;
//! - [`repair`], [`patterns`]: what Confluent's libraries accept, rewritten for the validator;
//! - [`node`], [`graph`]: subschemas, and how they lead to each other;
//! - [`limits`], [`cost`]: how much stack and time a schema may ask for;
//! - [`parts`], [`compare`], [`compare_values`], [`compare_members`]: compatibility;
//! - [`check`]: whether a record fits;
//! - [`typed`], [`values`]: types and values for a table.

mod check;
mod compare;
mod compare_members;
mod compare_values;
mod cost;
mod documents;
mod graph;
mod limits;
mod node;
mod parts;
mod patterns;
mod repair;
mod schema;
mod typed;
mod values;

pub(crate) use schema::JsonSchema;
