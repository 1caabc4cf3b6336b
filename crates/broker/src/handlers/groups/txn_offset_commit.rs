//! TxnOffsetCommit: commits offsets of a group as part of a transaction. The group's partition of `__consumer_offsets`
//! is one that the transaction writes to, and is verified as such before anything is written.

use futures::FutureExt;
use ottla_broker_state::access::Reply;
use ottla_broker_state::context::RequestContext;
use ottla_broker_state::transactions::{
    SupportedErrors, TransactionVerifier, TransactionalWrite, offset_commit_error,
};
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    OffsetCommit, OffsetCommitPartition, OffsetCommitTopic, OffsetCommitTopicResult,
};
use ottla_group_coordinator::record::TransactionalProducer;
use ottla_metadata::topic_name::CONSUMER_OFFSETS;
use ottla_protocol::messages::txn_offset_commit::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use ottla_protocol::messages::{StrBytes, TxnOffsetCommitRequest, TxnOffsetCommitResponse};
use ottla_protocol::records::NO_SEQUENCE;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, ProducerEpoch, TopicId};
use tokio::sync::oneshot;

use super::commits;
use super::topics::{OffsetResults, TopicRef};

/// First version with topic ids.
const FIRST_WITH_TOPIC_IDS: i16 = 6;
/// First version whose clients know TRANSACTION_ABORTABLE; from the next one on, each transaction has its own epoch.
const FIRST_WITH_ABORTABLE: i16 = 4;
/// First version whose clients know COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296).
const FIRST_WITH_LOADING: i16 = 2;

type Committed = Result<Vec<OffsetCommitTopicResult>, ErrorCode>;

pub(crate) fn handle(call: RequestContext<'_>, request: TxnOffsetCommitRequest) -> Reply {
    let version = call.version();
    let by_id = version >= FIRST_WITH_TOPIC_IDS;
    let (transactional_id, group_id) = (&request.transactional_id, &request.group_id);
    let (access, allowed) = commits::authorize_in_transaction(call, transactional_id, group_id);
    let image = call.metadata_image();
    let mut results = OffsetResults::default();
    let mut topics = Vec::new();
    for topic in &request.topics {
        let named = TopicRef::new(by_id, &topic.name, TopicId(topic.topic_id));
        let requested = topic.partitions.iter().map(partition);
        match allowed {
            Ok(()) => topics.extend(commits::committable_topic(
                call,
                &image,
                &named,
                requested,
                &mut results,
            )),
            Err(code) => requested.for_each(|one| results.add(&named, one.partition, code)),
        }
    }
    if topics.is_empty() {
        return access.now(response(results));
    }
    if request.group_id.is_empty() {
        commits::add_error(topics, ErrorCode::InvalidGroupId, by_id, &mut results);
        return access.now(response(results));
    }
    let requested = topics.clone();
    let committed = commit(call, request, topics);
    access.later(async move {
        match committed.await {
            Ok(committed) => commits::add_committed(committed, by_id, &mut results),
            Err(ErrorCode::CoordinatorLoadInProgress) if version < FIRST_WITH_LOADING => {
                let code = ErrorCode::CoordinatorNotAvailable;
                commits::add_error(requested, code, by_id, &mut results);
            }
            Err(code) => commits::add_error(requested, code, by_id, &mut results),
        }
        response(results)
    })
}

/// Commits the offsets once it is verified that the transaction writes to the group's partition.
fn commit(
    call: RequestContext<'_>,
    request: TxnOffsetCommitRequest,
    topics: Vec<OffsetCommitTopic>,
) -> impl Future<Output = Committed> + Send + use<> {
    let version = call.version();
    let groups = &call.broker.groups.coordinators;
    let machine = groups
        .partition_of(&request.group_id)
        .and_then(|id| Ok((id, groups.shard(id)?)))
        .and_then(|(id, hosts)| {
            let epoch = hosts.partition.leading_epoch();
            Ok((id, hosts, epoch.ok_or(ErrorCode::NotCoordinator)?))
        });
    let (sender, decided) = oneshot::channel();
    let errors = SupportedErrors::of(version, FIRST_WITH_ABORTABLE);
    let rejected = machine.map(|(partition, hosts, leader_epoch)| {
        let write = TransactionalWrite {
            partition,
            topic: CONSUMER_OFFSETS.to_owned(),
            leader_epoch,
            transactional_id: request.transactional_id.to_string(),
            producer_id: request.producer_id.0,
            producer_epoch: ProducerEpoch(request.producer_epoch),
            sequence: NO_SEQUENCE,
            adds_partition: errors == SupportedErrors::EpochPerTransaction,
        };
        let is_memory_full = call.broker.groups.coordinators.is_memory_full();
        let input = input(version, request, topics, is_memory_full);
        let then = move |allowed: Result<(), ErrorCode>| {
            let answer = allowed.map(|()| hosts.handle.submit(input).boxed());
            // The requester may be gone.
            let _ = sender.send(answer);
        };
        TransactionVerifier::verify(call.broker, write, Box::new(then));
    });
    async move {
        rejected?;
        let allowed = decided.await.map_err(|_| ErrorCode::NotCoordinator)?;
        let answer = allowed.map_err(|code| offset_commit_error(code, errors))?;
        match answer.await {
            Ok(Decision::OffsetCommit(committed)) => committed,
            Ok(_) | Err(_) => Err(ErrorCode::NotCoordinator),
        }
    }
}

fn input(
    version: i16,
    request: TxnOffsetCommitRequest,
    topics: Vec<OffsetCommitTopic>,
    is_memory_full: bool,
) -> GroupInput {
    GroupInput::OffsetCommit(OffsetCommit {
        version,
        group_id: request.group_id.to_string(),
        generation: request.generation_id_or_member_epoch,
        member_id: request.member_id.to_string(),
        instance_id: request.group_instance_id.map(|id| id.to_string()),
        transaction: Some(TransactionalProducer {
            id: request.producer_id.0,
            epoch: ProducerEpoch(request.producer_epoch),
        }),
        retention_time_ms: -1,
        topics,
        is_memory_full,
    })
}

fn partition(requested: &TxnOffsetCommitRequestPartition) -> OffsetCommitPartition {
    let metadata = requested.committed_metadata.as_ref();
    OffsetCommitPartition {
        partition: requested.partition_index,
        offset: Offset(requested.committed_offset),
        leader_epoch: LeaderEpoch(requested.committed_leader_epoch),
        metadata: metadata.map(|text| text.to_string()),
    }
}

fn response(results: OffsetResults) -> TxnOffsetCommitResponse {
    let topics = results.into_topics().map(|(topic, partitions)| {
        let partitions = partitions.into_iter().map(|(number, code)| {
            TxnOffsetCommitResponsePartition::default()
                .with_partition_index(number)
                .with_error_code(code.code())
        });
        let mut answer = TxnOffsetCommitResponseTopic {
            partitions: partitions.collect(),
            ..TxnOffsetCommitResponseTopic::default()
        };
        match topic {
            TopicRef::Name(name) => answer.name = StrBytes::from_string(name).into(),
            TopicRef::Id(id) => answer.topic_id = id.0,
        }
        answer
    });
    TxnOffsetCommitResponse {
        topics: topics.collect(),
        ..TxnOffsetCommitResponse::default()
    }
}
