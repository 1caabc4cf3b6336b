//! The quota for creating and deleting partitions (`controller_mutation_rate`, KIP-599).

use std::collections::BTreeMap;
use std::future::Future;

use futures::future::Either;
use ottla_broker_state::client_quotas::QuotaClient;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::metadata_runner::{MetadataHandle, MetadataResult};
use ottla_metadata::operations::{MetadataError, MutationGrant, TakeMutations, TopicLimits};
use ottla_metadata::quota::QuotaKey;
use ottla_protocol::ErrorCode;

/// Asks the controller for how many topics the client's quota is enough, given the partitions of each. `None` if the client
/// has no such quota.
pub(super) fn ask(
    call: RequestContext<'_>,
    metadata: &MetadataHandle,
    is_strict: bool,
    partitions: &dyn Fn() -> Vec<u32>,
) -> Option<impl Future<Output = MutationGrant> + use<>> {
    if !call.broker.clients.quotas.are_set() {
        return None;
    }
    let client = QuotaClient::new(call.peer, call.header);
    let image = call.metadata_image();
    let key = QuotaKey::ControllerMutationRate;
    image
        .client_quotas()
        .find(key, client.user, client.client_id)?;
    let saved = call.broker.config.quotas.controller;
    let partitions = partitions();
    let without_controller = MutationGrant {
        allowed: vec![true; partitions.len()],
        throttle_ms: 0,
    };
    let asked = metadata.take_mutations(TakeMutations {
        user: client.user.to_owned(),
        client_id: client.client_id.to_owned(),
        partitions,
        is_strict,
        saved_max_ms: u32::try_from(saved.as_millis()).unwrap_or(u32::MAX),
    });
    // Without a controller the change itself fails as well.
    Some(Box::pin(async move {
        asked.await.unwrap_or(without_controller)
    }))
}

/// What topics cost, given their names and partitions. Those that are named twice, or have more partitions than a request may
/// create, are rejected for that.
pub(super) fn costs<'a>(topics: impl Iterator<Item = (&'a str, u32)> + Clone) -> Vec<u32> {
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    topics
        .clone()
        .for_each(|(name, _)| *counts.entry(name).or_default() += 1);
    let partitions_max = TopicLimits::default().partitions_per_request_max;
    let cost = |(name, partitions): (&str, u32)| {
        let is_valid =
            counts[name] == 1 && usize::try_from(partitions).is_ok_and(|it| it <= partitions_max);
        if is_valid { partitions } else { 0 }
    };
    topics.map(cost).collect()
}

/// What became of a change of topics.
pub(super) struct LimitedChange<T, O> {
    pub(super) outcomes: MetadataResult<Vec<O>>,
    /// Topics for which the quota is not enough now.
    pub(super) exceeding: Vec<T>,
    pub(super) throttle_ms: i32,
}

/// Changes as many topics as the quota allows. Without a quota `change` is called at once: requests keep their order.
pub(super) fn change_within_quota<T, O, F: Future<Output = MetadataResult<Vec<O>>>>(
    quota: Option<impl Future<Output = MutationGrant>>,
    asked: Vec<T>,
    change: impl FnOnce(Vec<T>) -> F,
) -> impl Future<Output = LimitedChange<T, O>> {
    let Some(quota) = quota else {
        let changed = Box::pin(change(asked));
        return Either::Left(async {
            LimitedChange {
                outcomes: changed.await,
                exceeding: Vec::new(),
                throttle_ms: 0,
            }
        });
    };
    Either::Right(async move {
        let grant = quota.await;
        let (mut topics, mut exceeding, mut allowed) =
            (Vec::new(), Vec::new(), grant.allowed.iter());
        for topic in asked {
            match allowed.next() {
                Some(false) => exceeding.push(topic),
                Some(true) | None => topics.push(topic),
            }
        }
        let outcomes = if topics.is_empty() {
            Ok(Vec::new())
        } else {
            Box::pin(change(topics)).await
        };
        LimitedChange {
            outcomes,
            exceeding,
            throttle_ms: i32::try_from(grant.throttle_ms).unwrap_or(i32::MAX),
        }
    })
}

/// The error of a topic for which the quota is not enough. The text is Kafka's.
pub(super) fn quota_exceeded() -> MetadataError {
    let text = "The throttling quota has been exceeded.";
    MetadataError::new(ErrorCode::ThrottlingQuotaExceeded, text)
}
