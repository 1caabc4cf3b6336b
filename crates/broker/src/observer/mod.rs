//! What is told of single requests: a log line for slow ones, and spans for OpenTelemetry.
//!
//! - `requests`: decides which requests are told of;
//! - `traces`: queues spans, and sends them to the collector.

mod requests;
mod traces;

pub(crate) use requests::RequestObserver;
pub(crate) use traces::TracesError;
