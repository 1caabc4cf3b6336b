//! Rules for topics: a pattern for their names, defaults, and bounds. The cluster, a tenant and a namespace can each have
//! them, and the rules of all three apply.
//!
//! - `bound`: one bound, such as `retention.ms<=604800000`;
//! - `rules`: the rules of one level;
//! - `levels`: the rules that apply to a topic, and the topics that are exempt.

mod bound;
mod levels;
mod rules;
#[cfg(test)]
mod tests;

pub use levels::{
    CLUSTER_POLICY_PREFIX, RETRY_HEADER_BYTES, TopicPolicies, Violation, is_cluster_policy,
};
pub(crate) use levels::{TopicFacts, cluster_rules};
pub use rules::{InvalidRule, TopicRules};
