//! FindCoordinator: the broker that leads the partition of a group, transactional id or share partition.
//!
//! The first such request creates the internal topic.

use std::sync::Arc;

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::leader;
use ottla_broker_state::limits::SHARDS_LOAD_TIMEOUT;
use ottla_broker_state::shard::partition_of;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};
use ottla_network::server::ClientPeer;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::find_coordinator_response::Coordinator;
use ottla_protocol::messages::{
    BrokerId, FindCoordinatorRequest, FindCoordinatorResponse, StrBytes,
};
use ottla_share::key::SharePartitionKey;

use crate::handlers::topics::auto_create;

/// First version with several keys.
const FIRST_WITH_KEYS: i16 = 4;
/// Key types.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;
const FIRST_WITH_SHARE: i16 = 6;
const NO_BROKER: BrokerId = BrokerId(-1);

pub(crate) fn handle(call: RequestContext<'_>, request: FindCoordinatorRequest) -> Reply {
    let version = call.version();
    let keys = if version < FIRST_WITH_KEYS {
        vec![request.key]
    } else {
        request.coordinator_keys
    };
    let (access, requested) = call.authorize_each(keys, |key| check(call, request.key_type, key));
    let requested: Vec<_> = requested.collect();
    let topic = match request.key_type {
        TRANSACTION => TRANSACTION_STATE,
        SHARE => SHARE_GROUP_STATE,
        _ => CONSUMER_OFFSETS,
    };
    let needs_topic = requested.iter().any(|(_, allowed)| allowed.is_ok())
        && call.metadata_image().topic(topic).is_none();
    let creation = needs_topic.then(|| auto_create(call, vec![topic.to_owned()]));
    let (broker, peer) = (Arc::clone(call.broker), Arc::clone(call.peer));
    let respond = move || {
        let image = broker.metadata_cache.current();
        let coordinators = requested.into_iter().map(|(key, allowed)| {
            let found = allowed.and_then(|()| find(&broker, &peer, &image, topic, &key));
            coordinator(key, found)
        });
        response(coordinators.collect(), version)
    };
    let broker = Arc::clone(call.broker);
    match creation {
        None => access.now(respond()),
        Some(creation) => access.later(async move {
            creation.await;
            match topic {
                TRANSACTION_STATE => {
                    broker
                        .transactions
                        .coordinators
                        .wait_until_loaded(SHARDS_LOAD_TIMEOUT)
                        .await
                }
                SHARE_GROUP_STATE => {
                    broker
                        .share
                        .coordinators
                        .wait_until_loaded(SHARDS_LOAD_TIMEOUT)
                        .await
                }
                _ => {
                    broker
                        .groups
                        .coordinators
                        .wait_until_loaded(SHARDS_LOAD_TIMEOUT)
                        .await
                }
            }
            respond()
        }),
    }
}

fn check(call: RequestContext<'_>, key_type: i8, key: &str) -> Result<(), ErrorCode> {
    match key_type {
        GROUP if call.is_authorized(Operation::Describe, AclResource::Group(key)) => Ok(()),
        GROUP => Err(ErrorCode::GroupAuthorizationFailed),
        TRANSACTION
            if !call.is_authorized(Operation::Describe, AclResource::TransactionalId(key)) =>
        {
            Err(ErrorCode::TransactionalIdAuthorizationFailed)
        }
        TRANSACTION => Ok(()),
        SHARE if call.version() < FIRST_WITH_SHARE => Err(ErrorCode::InvalidRequest),
        SHARE if !call.is_authorized(Operation::ClusterAction, AclResource::Cluster) => {
            Err(ErrorCode::ClusterAuthorizationFailed)
        }
        SHARE if key.parse::<SharePartitionKey>().is_ok() => Ok(()),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

/// The address of the coordinator of a group or transactional id on the client's listener.
fn find(
    broker: &BrokerContext,
    peer: &ClientPeer,
    image: &MetadataImage,
    topic: &str,
    key: &str,
) -> Result<(BrokerId, StrBytes, i32), ErrorCode> {
    const UNKNOWN: ErrorCode = ErrorCode::CoordinatorNotAvailable;
    let topic = image.topic(topic).ok_or(UNKNOWN)?;
    let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    let partition = partition_of(key, count);
    let leader = leader::find_serving_leader(broker, topic, partition)
        .ok_or(UNKNOWN)
        .inspect_err(|_| leader::hurry_election(broker, topic, partition))?
        .node;
    let leader_broker = image.broker(leader).filter(|one| !one.fenced);
    let endpoint = leader_broker.and_then(|one| one.endpoint(&peer.listener));
    let endpoint = endpoint.ok_or(UNKNOWN)?;
    let host = StrBytes::from_string(endpoint.host.clone());
    Ok((BrokerId(leader.0), host, i32::from(endpoint.port)))
}

fn coordinator(key: StrBytes, found: Result<(BrokerId, StrBytes, i32), ErrorCode>) -> Coordinator {
    let response = Coordinator::default().with_key(key);
    match found {
        Ok((node_id, host, port)) => response
            .with_node_id(node_id)
            .with_host(host)
            .with_port(port)
            .with_error_message(Some(StrBytes::new())),
        Err(code) => response
            .with_node_id(NO_BROKER)
            .with_port(-1)
            .with_error_code(code.code())
            .with_error_message(Some(StrBytes::from_static_str(code.name()))),
    }
}

fn response(mut coordinators: Vec<Coordinator>, version: i16) -> FindCoordinatorResponse {
    if version >= FIRST_WITH_KEYS {
        return FindCoordinatorResponse::default().with_coordinators(coordinators);
    }
    let Some(only) = coordinators.pop() else {
        return FindCoordinatorResponse::default();
    };
    // In these versions, Kafka's message after a success is `NONE`, and KafkaJS's tests expect that.
    let message = StrBytes::from_static_str(ErrorCode::from_code(only.error_code).name());
    FindCoordinatorResponse::default()
        .with_error_code(only.error_code)
        .with_error_message(Some(message))
        .with_node_id(only.node_id)
        .with_host(only.host)
        .with_port(only.port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_of_a_success_is_that_of_kafka_in_each_version() {
        let found = || {
            vec![coordinator(
                StrBytes::new(),
                Ok((BrokerId(1), StrBytes::new(), 9092)),
            )]
        };
        assert_eq!(response(found(), 2).error_message.as_deref(), Some("NONE"));
        let batched = response(found(), FIRST_WITH_KEYS);
        assert_eq!(batched.coordinators[0].error_message.as_deref(), Some(""));
    }
}
