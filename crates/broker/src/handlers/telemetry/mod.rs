//! Handlers of the APIs by which clients report their metrics (KIP-714). As in Kafka they need no right: what a
//! client may push is what the subscriptions ask of it.

pub mod get_subscriptions;
pub mod push;
#[cfg(test)]
mod tests;
