//! What ShareFetch and ShareAcknowledge do alike: they name a session, carry acknowledgements, and are told the
//! leaders of partitions that have moved.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_broker_state::access::Access;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::leader::LeaderAddresses;
use ottla_broker_state::partitions::PartitionId;
use ottla_broker_state::share::{
    HostedSharePartition, SessionUpdate, ShareManager, ShareSessionKey, ShareSessionView,
};
use ottla_group_coordinator::operations::GroupRejection;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::fields::OLD_STRING_BYTES_MAX;
use ottla_protocol::messages::StrBytes;
use ottla_protocol::messages::share_acknowledge::{
    AcknowledgeTopic, AcknowledgementBatch, ShareLeader, ShareNodeEndpoint,
};
use ottla_protocol::{ErrorCode, NodeId, TopicId};
use ottla_share::partition::{Acknowledgements, LockHolder, StateVersion};
use tokio::time::{Instant, timeout_at};

use crate::handlers::groups::modern::ServedProtocol;

/// As in Kafka: a UUID fits.
const MEMBER_ID_MAX: usize = 36;

/// The error of a partition, and its message.
pub(super) type PartitionResult<T = ()> = Result<T, GroupRejection>;

/// Acknowledgements that have taken effect, or were rejected, and are not confirmed yet.
pub(super) struct PendingAcknowledgements {
    results: BTreeMap<PartitionId, PartitionResult<Option<UnsavedChange>>>,
    /// By the end of the session.
    released: Vec<UnsavedChange>,
    deadline: Instant,
}

type UnsavedChange = (Arc<HostedSharePartition>, StateVersion);

/// The leaders for one response.
pub(super) struct LeaderHints {
    addresses: LeaderAddresses,
    endpoints: BTreeMap<NodeId, ShareNodeEndpoint>,
}

pub(super) fn check_member_id(member_id: &str) -> Result<(), GroupRejection> {
    if (1..=MEMBER_ID_MAX).contains(&member_id.chars().count()) {
        Ok(())
    } else {
        Err(invalid("Invalid member id in the request."))
    }
}

pub(super) fn invalid(message: &str) -> GroupRejection {
    GroupRejection::new(ErrorCode::InvalidRequest, message)
}

pub(super) fn admit(
    call: RequestContext<'_>,
    group_id: Option<&str>,
    member_id: Option<&str>,
) -> (Access, Result<ShareSessionKey, GroupRejection>) {
    let (access, admitted) =
        ServedProtocol::Share.admit(call, Operation::Read, group_id.unwrap_or_default());
    let key = admitted.and_then(|()| {
        let group_id = group_id.filter(|it| it.len() <= OLD_STRING_BYTES_MAX);
        let group_id = group_id.ok_or_else(|| invalid("Invalid group id in the request."))?;
        let member_id = member_id.unwrap_or_default();
        check_member_id(member_id)?;
        Ok(ShareSessionKey {
            group_id: group_id.into(),
            member_id: member_id.into(),
        })
    });
    (access, key)
}

pub(super) fn update_session(
    call: RequestContext<'_>,
    (key, epoch): (&ShareSessionKey, i32),
    added: Vec<PartitionId>,
    forgotten: Vec<PartitionId>,
) -> Result<ShareSessionView, ErrorCode> {
    let update = SessionUpdate {
        key,
        epoch,
        connection_id: call.peer.connection_id,
        client_id: call.header.client_id.as_deref().unwrap_or_default(),
        added,
        forgotten,
    };
    call.broker
        .share
        .manager
        .update_session(update, call.broker.config.share_groups.sessions_max)
}

/// Whether a partition exists, and the client may read it.
pub(super) fn check_partition(
    call: RequestContext<'_>,
    image: &MetadataImage,
    (topic_id, number): PartitionId,
) -> Result<(), ErrorCode> {
    let topic = image
        .topic_by_id(topic_id)
        .ok_or(ErrorCode::UnknownTopicId)?;
    if !call.is_authorized(Operation::Read, AclResource::Topic(&topic.name)) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    topic
        .partition(number)
        .map(drop)
        .ok_or(ErrorCode::UnknownTopicOrPartition)
}

/// The partitions of a request. Of one that is named twice the last counts, as in Kafka.
pub(super) fn by_partition(
    topics: &[AcknowledgeTopic],
) -> BTreeMap<PartitionId, &[AcknowledgementBatch]> {
    let partitions = topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|it| {
            (
                (topic.topic_id, it.partition_index),
                &it.acknowledgement_batches[..],
            )
        })
    });
    partitions.collect()
}

/// Groups the sorted partitions of a response.
pub(super) fn by_topic<T>(
    partitions: impl IntoIterator<Item = (TopicId, T)>,
) -> Vec<(TopicId, Vec<T>)> {
    let mut topics: Vec<(TopicId, Vec<T>)> = Vec::new();
    for (topic_id, partition) in partitions {
        match topics.last_mut() {
            Some((last, partitions)) if *last == topic_id => partitions.push(partition),
            _ => topics.push((topic_id, vec![partition])),
        }
    }
    topics
}

/// The two fields of an error.
pub(super) fn error_fields(result: PartitionResult) -> (i16, Option<StrBytes>) {
    result.map_or_else(
        |GroupRejection { error, message }| {
            let standard = || StrBytes::from_static_str(error.message());
            (
                error.code(),
                Some(message.map_or_else(standard, StrBytes::from_string)),
            )
        },
        |()| (0, None),
    )
}

impl PendingAcknowledgements {
    pub(super) fn apply(
        call: RequestContext<'_>,
        (group_id, holder): (&str, &LockHolder),
        partitions: BTreeMap<PartitionId, &[AcknowledgementBatch]>,
        may_renew: bool,
    ) -> Self {
        let image = call.metadata_image();
        let rejection = |error: ottla_share::partition::AcknowledgeError| {
            GroupRejection::new(error.code(), error.to_string())
        };
        let apply = |id, batches: &[AcknowledgementBatch]| {
            check_partition(call, &image, id)?;
            if batches.is_empty() {
                return Ok(None);
            }
            let batches = batches
                .iter()
                .map(|it| (it.first_offset, it.last_offset, &it.acknowledge_types[..]));
            let acknowledgements = if call.peer.is_job {
                Acknowledgements::parse_of_job(batches)
            } else {
                Acknowledgements::parse(batches, may_renew)
            };
            let acknowledgements = acknowledgements.map_err(rejection)?;
            let hosted = ShareManager::find(call.broker, group_id, id)?;
            let version = hosted
                .acknowledge(holder, &acknowledgements)
                .map_err(rejection)?;
            Ok(Some((hosted, version)))
        };
        // As in Kafka, a request without acknowledgements gets only errors.
        let has_none = partitions.values().all(|batches| batches.is_empty());
        let results = partitions
            .into_iter()
            .map(|(id, batches)| (id, apply(id, batches)));
        Self {
            results: results
                .filter(|(_, result)| !has_none || result.is_err())
                .collect(),
            released: Vec::new(),
            deadline: Instant::now() + call.broker.config.share_groups.write_timeout,
        }
    }

    /// Ends the session, which releases what the acknowledgements have left.
    pub(super) fn close(&mut self, broker: &BrokerContext, key: &ShareSessionKey) {
        self.released = broker.share.manager.close_session(key);
    }

    /// Waits until they are saved. After a timeout they may still be.
    pub(super) async fn confirm(self) -> BTreeMap<PartitionId, PartitionResult> {
        let saved = async |(hosted, version): UnsavedChange| {
            let saved = timeout_at(self.deadline, hosted.wait_until_saved(version)).await;
            saved.unwrap_or(Err(ErrorCode::RequestTimedOut))
        };
        let mut results = BTreeMap::new();
        for (id, result) in self.results {
            let result = match result {
                Ok(Some(change)) => saved(change).await.map_err(GroupRejection::from),
                other => other.map(drop),
            };
            results.insert(id, result);
        }
        for change in self.released {
            // The response has no field for it; the records come back either way.
            let _ = saved(change).await;
        }
        results
    }
}

impl LeaderHints {
    pub(super) fn new(call: RequestContext<'_>) -> Self {
        Self {
            addresses: LeaderAddresses::new(call),
            endpoints: BTreeMap::new(),
        }
    }

    /// The leader of a partition with these error codes.
    pub(super) fn leader(&mut self, (topic_id, number): PartitionId, codes: &[i16]) -> ShareLeader {
        if !codes.contains(&ErrorCode::NotLeaderOrFollower.code()) {
            return ShareLeader::default();
        }
        let image = self.addresses.image();
        let topic = image.topic_by_id(topic_id);
        let hint = topic.and_then(|topic| self.addresses.for_client(&image, topic, number, None));
        let (leader_id, leader_epoch) =
            hint.as_ref().map_or((-1, -1), |it| (it.node.0, it.epoch.0));
        self.endpoints.extend(hint.map(|hint| {
            let endpoint = ShareNodeEndpoint {
                node_id: hint.node.0,
                host: StrBytes::from_string(hint.host),
                port: hint.port.into(),
                rack: hint.rack.map(StrBytes::from_string),
                ..ShareNodeEndpoint::default()
            };
            (hint.node, endpoint)
        }));
        ShareLeader {
            leader_id,
            leader_epoch,
            ..ShareLeader::default()
        }
    }

    pub(super) fn into_endpoints(self) -> Vec<ShareNodeEndpoint> {
        self.endpoints.into_values().collect()
    }
}
