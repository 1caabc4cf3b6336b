//! What a broker does with the schemas in the cluster metadata.
//!
//! - [`parsed`]: reads stored schemas with their references, and keeps the results;
//! - [`rights`]: who may do what with a subject;
//! - [`validation`]: checks the records of producers;
//! - [`lookup`]: finds the schema of a key or a value;
//! - [`export`]: the whole registry, for the link of another cluster;
//! - [`service`]: the state of all this, and the threads for slow work.

mod export;
mod lookup;
mod parsed;
mod rights;
mod service;
mod validation;

pub use export::export_for_link;
pub use lookup::{is_in_subject, readable_schema_key, subject_of};
pub use rights::{SubjectOperation, SubjectRights};
pub use service::SchemaService;
pub(crate) use service::run_in_turn;
pub use validation::{BatchValidation, ValidationOutcome};
