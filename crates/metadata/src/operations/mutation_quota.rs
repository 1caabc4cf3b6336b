//! The quota for creating and deleting partitions (KIP-599). It holds for the whole cluster, so the controller counts.
//!
//! Newer clients are rejected until they have no debt; older ones are served, and told to wait.

use std::collections::BTreeMap;

use ottla_protocol::token_bucket::TokenBucket;
use ottla_statemachine::Timestamp;
use serde::{Deserialize, Serialize};

use crate::image::MetadataImage;
use crate::quota::QuotaKey;

/// Clients that are remembered. When there are more at once, all begin anew.
const CLIENTS_MAX: usize = 10_000;

/// What clients have left of their quotas, by user and client id where each has its own.
#[derive(Debug, Default)]
pub struct MutationBuckets(BTreeMap<(Option<String>, Option<String>), TokenBucket>);

/// A client wants to create or delete partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TakeMutations {
    pub user: String,
    pub client_id: String,
    /// For each topic, how many partitions; 0 for topics that will be rejected for other reasons.
    pub partitions: Vec<u32>,
    /// Whether a topic is rejected while the quota is exceeded.
    pub is_strict: bool,
    /// For how long unused quota is saved.
    pub saved_max_ms: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MutationGrant {
    /// For each topic, whether the quota allows it.
    pub allowed: Vec<bool>,
    pub throttle_ms: u32,
}

impl TakeMutations {
    pub(crate) fn decide(
        self,
        image: &MetadataImage,
        MutationBuckets(buckets): &mut MutationBuckets,
        now: Timestamp,
    ) -> MutationGrant {
        let unlimited = MutationGrant {
            allowed: vec![true; self.partitions.len()],
            throttle_ms: 0,
        };
        let quotas = image.client_quotas();
        let key = QuotaKey::ControllerMutationRate;
        let Some(quota) = quotas.find(key, &self.user, &self.client_id) else {
            return unlimited;
        };
        let (rate, now_ms) = (quota.per_second, now.0 as f64);
        let saved_max_ms = f64::from(self.saved_max_ms);
        if buckets.len() >= CLIENTS_MAX {
            buckets.retain(|_, bucket| !bucket.is_idle(saved_max_ms, now_ms));
            if buckets.len() >= CLIENTS_MAX {
                buckets.clear();
            }
        }
        let client = (
            quota.by_user.then_some(self.user),
            quota.by_client_id.then_some(self.client_id),
        );
        let bucket = buckets
            .entry(client)
            .or_insert_with(|| TokenBucket::new(rate, saved_max_ms, now_ms));
        bucket.refill(rate, saved_max_ms, now_ms);
        let mut take = |partitions: &u32| {
            let is_allowed = *partitions == 0 || !self.is_strict || bucket.debt_ms(rate) <= 0.0;
            if is_allowed {
                bucket.take(f64::from(*partitions));
            }
            is_allowed
        };
        let allowed: Vec<bool> = self.partitions.iter().map(&mut take).collect();
        // Like Kafka: a client whose topics were all allowed does not wait before it asks for more.
        let is_exceeded = !self.is_strict || allowed.contains(&false);
        let debt_ms = bucket.debt_ms(rate).ceil();
        MutationGrant {
            allowed,
            throttle_ms: if is_exceeded { debt_ms as u32 } else { 0 },
        }
    }
}
