//! Common parts of OffsetCommit and TxnOffsetCommit: which of the partitions exist, and the result for each.

use ottla_broker_state::access::Access;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_group_coordinator::operations::{
    OffsetCommitPartition, OffsetCommitTopic, OffsetCommitTopicResult,
};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::ErrorCode;

use super::topics::{OffsetResults, TopicRef};

/// Asks whether the client may commit offsets of a group in a transaction.
pub(crate) fn authorize_in_transaction(
    call: RequestContext<'_>,
    transactional_id: &str,
    group_id: &str,
) -> (Access, Result<(), ErrorCode>) {
    let id = AclResource::TransactionalId(transactional_id);
    let (access, may_write) = call.authorize(Operation::Write, id);
    let allowed = if !may_write {
        Err(ErrorCode::TransactionalIdAuthorizationFailed)
    } else if !call.is_authorized(Operation::Read, AclResource::Group(group_id)) {
        Err(ErrorCode::GroupAuthorizationFailed)
    } else {
        Ok(())
    };
    (access, allowed)
}

/// The part of a topic that can be committed; the rest has its result.
pub(super) fn committable_topic(
    call: RequestContext<'_>,
    image: &MetadataImage,
    named: &TopicRef,
    requested: impl Iterator<Item = OffsetCommitPartition>,
    results: &mut OffsetResults,
) -> Option<OffsetCommitTopic> {
    let found = match named.find(call, image, Operation::Read) {
        Ok(found) => found,
        Err(code) => {
            requested.for_each(|one| results.add(named, one.partition, code));
            return None;
        }
    };
    let mut partitions = Vec::new();
    for one in requested {
        if found.partition(one.partition).is_some() {
            partitions.push(one)
        } else {
            results.add(named, one.partition, ErrorCode::UnknownTopicOrPartition)
        }
    }
    (!partitions.is_empty()).then(|| OffsetCommitTopic {
        name: found.name.to_string(),
        topic_id: found.id,
        partitions,
    })
}

/// Adds the results of a commit, for topics that are named by id or by name.
pub(super) fn add_committed(
    committed: Vec<OffsetCommitTopicResult>,
    by_id: bool,
    results: &mut OffsetResults,
) {
    for topic in committed {
        let named = TopicRef::new(by_id, &topic.name, topic.topic_id);
        for one in topic.partitions {
            results.add(&named, one.partition, one.error);
        }
    }
}

/// Adds the same error for everything that was to be committed.
pub(super) fn add_error(
    requested: Vec<OffsetCommitTopic>,
    code: ErrorCode,
    by_id: bool,
    results: &mut OffsetResults,
) {
    for topic in requested {
        let named = TopicRef::new(by_id, &topic.name, topic.topic_id);
        for one in topic.partitions {
            results.add(&named, one.partition, code);
        }
    }
}
