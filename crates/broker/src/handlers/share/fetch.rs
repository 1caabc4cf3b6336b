//! ShareFetch: acknowledgements take effect, records are acquired, and the response waits for both.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_broker_state::access::Reply;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::partitions::PartitionId;
use ottla_broker_state::share::{
    CLOSING_EPOCH, FetchedRecords, OPENING_EPOCH, ShareSessionKey, ShareSessionView,
    lock_duration_ms,
};
use ottla_group_coordinator::operations::GroupRejection;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::share_fetch::{
    AcquiredRecords, ShareFetchedPartition, ShareFetchedTopic,
};
use ottla_protocol::messages::{ShareFetchRequest, ShareFetchResponse};
use ottla_replication::PartitionWaiter;
use ottla_share::partition::AcquireMode;
use tokio::time::Instant;

use super::session::{
    LeaderHints, PartitionResult, PendingAcknowledgements, admit, by_partition, by_topic,
    error_fields, invalid, update_session,
};
use super::waiting::PendingShareFetch;

pub(crate) fn handle(call: RequestContext<'_>, request: ShareFetchRequest) -> Reply {
    let (access, key) = admit(
        call,
        request.group_id.as_deref(),
        request.member_id.as_deref(),
    );
    let deadline =
        Instant::now() + Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let mut named = by_partition(&request.topics);
    let added = named.keys().copied().collect();
    named.retain(|_, batches| !batches.is_empty());
    let begun =
        key.and_then(|key| Ok((begin(call, &request, &key, added, !named.is_empty())?, key)));
    let ((session, mode), key) = match begun {
        Ok(begun) => begun,
        // Late, so that the client does not ask again at once.
        Err(rejection) if rejection.error == ErrorCode::ShareSessionLimitReached => {
            let broker = std::sync::Arc::clone(call.broker);
            return access.later(async move {
                broker
                    .fetches
                    .purgatory
                    .wait(&PartitionWaiter::new(), deadline, || false)
                    .await;
                rejected(rejection)
            });
        }
        Err(rejection) => return access.now(rejected(rejection)),
    };
    let mut pending = PendingAcknowledgements::apply(
        call,
        (&key.group_id, &session.holder),
        named,
        request.is_renew_ack,
    );
    let epoch = request.share_session_epoch;
    if epoch == CLOSING_EPOCH {
        pending.close(call.broker, &key);
    }
    let lock_ms = lock_duration_ms(call.broker, &key.group_id);
    let fetches = epoch != CLOSING_EPOCH && !request.is_renew_ack;
    let fetch =
        fetches.then(|| PendingShareFetch::new(call, &request, key.group_id, session, mode));
    let hints = LeaderHints::new(call);
    access.later(async move {
        let mut fetched = match fetch {
            Some(fetch) => fetch.finish(deadline, lock_ms).await,
            None => Vec::new(),
        };
        // Only the first response of a session names partitions that have no news.
        fetched.retain(|(_, it)| {
            epoch == OPENING_EPOCH || !it.as_ref().is_ok_and(FetchedRecords::is_empty)
        });
        response(fetched, pending.confirm().await, hints, lock_ms)
    })
}

fn begin(
    call: RequestContext<'_>,
    request: &ShareFetchRequest,
    key: &ShareSessionKey,
    added: Vec<PartitionId>,
    acknowledges: bool,
) -> Result<(ShareSessionView, AcquireMode), GroupRejection> {
    let limits = [
        request.max_bytes,
        request.min_bytes,
        request.max_records,
        request.max_wait_ms,
    ];
    if request.is_renew_ack && limits != [0; 4] {
        return Err(invalid(
            "maxBytes, minBytes, maxRecords and maxWaitMs must be set to 0 if isRenewAck is true.",
        ));
    }
    if request.share_session_epoch == OPENING_EPOCH && acknowledges {
        return Err(invalid(
            "The request that opens a session cannot have acknowledgements.",
        ));
    }
    let mode = match request.share_acquire_mode {
        0 => AcquireMode::BatchOptimized,
        1 => AcquireMode::RecordLimit,
        _ => return Err(invalid("ShareAcquireMode must be 0 or 1.")),
    };
    let forgotten = request
        .forgotten_topics_data
        .iter()
        .filter(|_| request.share_session_epoch != OPENING_EPOCH);
    let forgotten = forgotten.flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|number| (topic.topic_id, *number))
    });
    let session = update_session(
        call,
        (key, request.share_session_epoch),
        added,
        forgotten.collect(),
    )?;
    Ok((session, mode))
}

fn response(
    fetched: Vec<(PartitionId, PartitionResult<FetchedRecords>)>,
    acknowledged: BTreeMap<PartitionId, PartitionResult>,
    mut hints: LeaderHints,
    acquisition_lock_timeout_ms: i32,
) -> ShareFetchResponse {
    let mut partitions = BTreeMap::<PartitionId, ShareFetchedPartition>::new();
    for (id, result) in fetched {
        let partition = partitions.entry(id).or_default();
        (partition.error_code, partition.error_message) = error_fields(result.map(|fetched| {
            let (records, ranges) = fetched.into_parts();
            partition.records = Some(records);
            partition
                .acquired_records
                .extend(ranges.into_iter().map(|it| AcquiredRecords {
                    first_offset: it.offsets.start.0,
                    last_offset: it.offsets.end.0 - 1,
                    delivery_count: it.delivery_count,
                    ..AcquiredRecords::default()
                }));
        }));
    }
    for (id, result) in acknowledged {
        let partition = partitions.entry(id).or_default();
        (
            partition.acknowledge_error_code,
            partition.acknowledge_error_message,
        ) = error_fields(result);
    }
    let partitions = partitions.into_iter().map(|(id, mut partition)| {
        partition.partition_index = id.1;
        partition.current_leader = hints.leader(
            id,
            &[partition.error_code, partition.acknowledge_error_code],
        );
        (id.0, partition)
    });
    let topics = by_topic(partitions).into_iter();
    let topics = topics.map(|(topic_id, partitions)| ShareFetchedTopic {
        topic_id,
        partitions,
        ..ShareFetchedTopic::default()
    });
    ShareFetchResponse {
        acquisition_lock_timeout_ms,
        responses: topics.collect(),
        node_endpoints: hints.into_endpoints(),
        ..ShareFetchResponse::default()
    }
}

fn rejected(rejection: GroupRejection) -> ShareFetchResponse {
    let (error_code, error_message) = error_fields(Err(rejection));
    ShareFetchResponse {
        error_code,
        error_message,
        ..ShareFetchResponse::default()
    }
}
