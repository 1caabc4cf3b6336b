//! The records of the topic `_schemas`, in which Confluent's registry, Karapace and Redpanda keep their state. Pure.
//!
//! Here they are lines of text, as Kafka's console consumer prints them: the key, a tab and the value, both JSON. The value
//! `null` removes what the key names.
//!
//! | `keytype` | the rest of the key | value |
//! |---|---|---|
//! | `SCHEMA` | subject, version | the version, with its id, its schema and `deleted` |
//! | `CONFIG`, `MODE` | subject; null for the registry | its settings, its mode |
//! | `DELETE_SUBJECT` | subject | `version`: those up to it are soft-deleted |
//! | `CLEAR_SUBJECT` | subject; null for all | soft-deleted versions are removed |
//! | `NOOP`, `CONTEXT` | | nothing that matters here |
//!
//! [`read`] replays such lines, [`check`] parses their schemas, and [`write`] makes them.

mod check;
mod read;
#[cfg(test)]
mod tests;
mod write;

pub use check::UnparsableVersion;
pub use read::SchemasTopic;
pub use write::export;
