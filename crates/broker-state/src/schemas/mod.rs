//! What a broker does with the schemas in the cluster metadata.
//!
//! - [`parsed`]: reads stored schemas with their references, and keeps the results;
//! - [`rights`]: who may do what with a subject;
//! - [`validation`]: checks the records of producers;
//! - [`rendering`]: shows keys and values as JSON;
//! - [`service`]: the state of all this, and the threads for slow work.

mod parsed;
mod rendering;
mod rights;
mod service;
mod validation;

pub use rendering::{RecordPart, RenderError, RenderedPart, render_record_part};
pub use rights::{SubjectOperation, SubjectRights};
pub use service::SchemaService;
pub(crate) use service::run_in_turn;
pub use validation::{BatchValidation, ValidationOutcome};
