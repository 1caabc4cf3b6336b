//! The metrics that clients push (KIP-714), which appear among the broker's own.
//!
//! - `instance`: what one client is subscribed to, and when it may ask and push;
//! - `otlp`: the format of a push;
//! - `manager`: the subscriptions, the instances of all connections, and their last values.

mod instance;
mod manager;
mod otlp;

pub use instance::ClientSubscription;
pub use manager::{ClientTelemetry, TelemetryPush};
