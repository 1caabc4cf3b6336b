//! OffsetFetch: the committed offsets of groups. One group until version 7, several from version 8
//! on. A group is at offset 0 in the topic that delivers its retries, until it commits another.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;

use futures::future::join_all;
use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_group_coordinator::machine::{GroupInput, GroupReply as Decision};
use ottla_group_coordinator::operations::{
    OffsetFetch, OffsetFetchPartitionResult, OffsetFetchTopic, OffsetFetchTopicResult,
};
use ottla_metadata::image::TopicImage;
use ottla_network::server::ClientPeer;
use ottla_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use ottla_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use ottla_protocol::messages::{OffsetFetchRequest, OffsetFetchResponse, StrBytes};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset, TopicId};

use super::topics::TopicRef;

/// First version with an error code for the group.
const FIRST_WITH_GROUP_ERROR: i16 = 2;
/// First version with several groups.
const FIRST_WITH_GROUPS: i16 = 8;
/// First version with topic ids.
const FIRST_WITH_TOPIC_IDS: i16 = 10;

pub(crate) fn handle(call: RequestContext<'_>, request: OffsetFetchRequest) -> Reply {
    let version = call.version();
    let require_stable = request.require_stable;
    let (access, groups) = call.authorize_each(groups(request, version), |group| {
        call.is_authorized(Operation::Describe, AclResource::Group(&group.group_id))
    });
    let answers = groups.map(|(group, allowed)| fetch(call, group, allowed, require_stable));
    let answers = join_all(answers.collect::<Vec<_>>());
    access.later(async move { response(answers.await, version) })
}

/// The request for one group, independent of the version.
struct GroupOffsetsRequest {
    group_id: StrBytes,
    member_id: Option<String>,
    member_epoch: i32,
    /// `None` requests all topics.
    topics: Option<Vec<(TopicRef, Vec<i32>)>>,
}

/// The result for one group.
struct GroupOffsets {
    group_id: StrBytes,
    error: ErrorCode,
    topics: Vec<(TopicRef, Vec<OffsetFetchPartitionResult>)>,
}

fn groups(
    OffsetFetchRequest(request): OffsetFetchRequest,
    version: i16,
) -> Vec<GroupOffsetsRequest> {
    if version >= FIRST_WITH_GROUPS {
        let groups = request.groups.into_iter();
        return groups.map(|group| group_request(group, version)).collect();
    }
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| {
            (
                TopicRef::Name(topic.name.to_string()),
                topic.partition_indexes,
            )
        });
        topics.collect()
    });
    vec![GroupOffsetsRequest {
        group_id: request.group_id.0,
        member_id: None,
        member_epoch: -1,
        topics,
    }]
}

fn group_request(group: OffsetFetchRequestGroup, version: i16) -> GroupOffsetsRequest {
    let topics = group.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| {
            let named = if version >= FIRST_WITH_TOPIC_IDS {
                TopicRef::Id(TopicId(topic.topic_id))
            } else {
                TopicRef::Name(topic.name.to_string())
            };
            (named, topic.partition_indexes)
        });
        topics.collect()
    });
    GroupOffsetsRequest {
        group_id: group.group_id.0,
        member_id: group.member_id.map(|id| id.to_string()),
        member_epoch: group.member_epoch,
        topics,
    }
}

fn fetch(
    call: RequestContext<'_>,
    group_request: GroupOffsetsRequest,
    allowed: bool,
    require_stable: bool,
) -> impl Future<Output = GroupOffsets> + Send + use<> {
    let version = call.version();
    let group_id = group_request.group_id;
    let requested = if version < FIRST_WITH_GROUP_ERROR {
        group_request.topics.clone().unwrap_or_default()
    } else {
        Vec::new()
    };
    let wants_all = group_request.topics.is_none();
    let (wanted, rejected) = check_topics(call, group_request.topics);
    let input = GroupInput::OffsetFetch(OffsetFetch {
        group_id: group_id.to_string(),
        member_id: group_request.member_id,
        member_epoch: group_request.member_epoch,
        require_stable,
        topics: wanted,
    });
    let decision = allowed.then(|| {
        call.broker
            .groups
            .coordinators
            .submit(&group_id, input, |reply| match reply {
                Decision::OffsetFetch(result) => Some(result),
                _ => None,
            })
    });
    let (broker, peer) = (Arc::clone(call.broker), Arc::clone(call.peer));
    async move {
        let fetched = match decision {
            Some(decision) => decision.await.and_then(|result| result),
            None => Err(ErrorCode::GroupAuthorizationFailed),
        };
        let (error, topics) = match fetched {
            Ok(mut fetched) => {
                let image = broker.metadata_cache.current();
                for topic in image.retry_targets(&group_id) {
                    start_at_zero(&mut fetched, topic, wants_all);
                }
                let shown = |topic| named(&broker, &peer, topic, version);
                let topics = fetched.into_iter().filter_map(shown).chain(rejected);
                (ErrorCode::None, topics.collect())
            }
            Err(code) => (code, all_failed(requested, code)),
        };
        GroupOffsets {
            group_id,
            error,
            topics,
        }
    }
}

/// With `auto.offset.reset=latest`, a consumer would otherwise skip the retries that are due before it has read a partition.
fn start_at_zero(fetched: &mut Vec<OffsetFetchTopicResult>, topic: &TopicImage, wants_all: bool) {
    if wants_all && fetched.iter().all(|it| *it.name != *topic.name) {
        fetched.push(OffsetFetchTopicResult {
            name: topic.name.to_string(),
            topic_id: topic.id,
            partitions: Vec::new(),
        });
    }
    let numbers = 0..topic.partitions.len() as i32;
    for found in fetched.iter_mut().filter(|it| *it.name == *topic.name) {
        if wants_all {
            let known = BTreeSet::from_iter(found.partitions.iter().map(|it| it.partition));
            let missing = numbers.clone().filter(|it| !known.contains(it));
            found
                .partitions
                .extend(missing.map(|it| failed(it, ErrorCode::None)));
        }
        for it in &mut found.partitions {
            if (it.offset, it.error) == (Offset::NONE, ErrorCode::None)
                && numbers.contains(&it.partition)
            {
                it.offset = Offset::ZERO;
            }
        }
    }
}

/// Versions without an error code for the group return it for each partition.
fn all_failed(
    requested: Vec<(TopicRef, Vec<i32>)>,
    code: ErrorCode,
) -> Vec<(TopicRef, Vec<OffsetFetchPartitionResult>)> {
    let topics = requested.into_iter().map(|(named, partitions)| {
        let partitions = partitions.into_iter().map(|one| failed(one, code));
        (named, partitions.collect())
    });
    topics.collect()
}

type FailedTopics = Vec<(TopicRef, Vec<OffsetFetchPartitionResult>)>;

/// The topics to request from the group, and the results for those with errors.
fn check_topics(
    call: RequestContext<'_>,
    topics: Option<Vec<(TopicRef, Vec<i32>)>>,
) -> (Option<Vec<OffsetFetchTopic>>, FailedTopics) {
    let Some(topics) = topics else {
        return (None, Vec::new());
    };
    let image = call.metadata_image();
    let (mut wanted, mut rejected) = (Vec::new(), Vec::new());
    for (named, partitions) in topics {
        let checked = match (&named, named.find(call, &image, Operation::Describe)) {
            (_, Ok(topic)) => Ok((topic.name.to_string(), topic.id)),
            // Offsets that were committed for a deleted topic can still be fetched.
            (TopicRef::Name(name), Err(ErrorCode::UnknownTopicOrPartition)) => {
                Ok((name.clone(), TopicId::ZERO))
            }
            (_, Err(code)) => Err(code),
        };
        match checked {
            Ok((name, topic_id)) => wanted.push(OffsetFetchTopic {
                name,
                topic_id,
                partitions,
            }),
            Err(code) => {
                let failed = |partition| failed(partition, code);
                rejected.push((named, partitions.into_iter().map(failed).collect()));
            }
        }
    }
    (Some(wanted), rejected)
}

fn failed(partition: i32, error: ErrorCode) -> OffsetFetchPartitionResult {
    OffsetFetchPartitionResult {
        partition,
        offset: Offset::NONE,
        leader_epoch: LeaderEpoch::UNKNOWN,
        metadata: String::new(),
        error,
    }
}

/// A topic as this version identifies it. Topics that the caller may not describe are left out (the
/// request was for all topics, not for this one), and so are topics without an id in versions that
/// use ids.
fn named(
    broker: &BrokerContext,
    peer: &ClientPeer,
    topic: OffsetFetchTopicResult,
    version: i16,
) -> Option<(TopicRef, Vec<OffsetFetchPartitionResult>)> {
    let resource = AclResource::Topic(&topic.name);
    if !broker
        .security
        .authorizer
        .allows(peer, Operation::Describe, resource)
    {
        return None;
    }
    if version < FIRST_WITH_TOPIC_IDS {
        return Some((TopicRef::Name(topic.name), topic.partitions));
    }
    let image = broker.metadata_cache.current();
    let id = match topic.topic_id {
        TopicId::ZERO => image.topic(&topic.name)?.id,
        id => id,
    };
    Some((TopicRef::Id(id), topic.partitions))
}

fn response(answers: Vec<GroupOffsets>, version: i16) -> OffsetFetchResponse {
    if version >= FIRST_WITH_GROUPS {
        let groups = answers.into_iter().map(group_response);
        return OffsetFetchResponse::default().with_groups(groups.collect());
    }
    let Some(only) = answers.into_iter().next() else {
        return OffsetFetchResponse::default();
    };
    let topics = only.topics.into_iter().map(|(named, partitions)| {
        let name = match named {
            TopicRef::Name(name) => StrBytes::from_string(name),
            TopicRef::Id(_) => StrBytes::new(),
        };
        let partitions = partitions.into_iter().map(|one| {
            OffsetFetchResponsePartition::default()
                .with_partition_index(one.partition)
                .with_committed_offset(one.offset.0)
                .with_committed_leader_epoch(one.leader_epoch.0)
                .with_metadata(Some(StrBytes::from_string(one.metadata)))
                .with_error_code(one.error.code())
        });
        OffsetFetchResponseTopic::default()
            .with_name(name.into())
            .with_partitions(partitions.collect())
    });
    let response = OffsetFetchResponse::default().with_topics(topics.collect());
    if version >= FIRST_WITH_GROUP_ERROR {
        return response.with_error_code(only.error.code());
    }
    response
}

fn group_response(group: GroupOffsets) -> OffsetFetchResponseGroup {
    let topics = group.topics.into_iter().map(|(named, partitions)| {
        let partitions = partitions.into_iter().map(|one| {
            OffsetFetchResponsePartitions::default()
                .with_partition_index(one.partition)
                .with_committed_offset(one.offset.0)
                .with_committed_leader_epoch(one.leader_epoch.0)
                .with_metadata(Some(StrBytes::from_string(one.metadata)))
                .with_error_code(one.error.code())
        });
        let topic = OffsetFetchResponseTopics::default().with_partitions(partitions.collect());
        match named {
            TopicRef::Name(name) => topic.with_name(StrBytes::from_string(name).into()),
            TopicRef::Id(id) => topic.with_topic_id(id.0),
        }
    });
    OffsetFetchResponseGroup::default()
        .with_group_id(group.group_id.into())
        .with_error_code(group.error.code())
        .with_topics(topics.collect())
}
