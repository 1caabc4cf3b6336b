//! DescribeProducers: the producers of partitions that have a replica on this broker, and their open transactions.

use ottla_broker_state::access::Reply;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::TopicName as CheckedName;
use ottla_protocol::messages::describe_producers_response::{
    PartitionResponse, ProducerState, TopicResponse,
};
use ottla_protocol::messages::{DescribeProducersRequest, DescribeProducersResponse, StrBytes};
use ottla_protocol::{ErrorCode, Offset};
use ottla_storage::ProducerStateEntry;

use super::replica_lookup::replica_by_name;

pub(crate) fn handle(call: RequestContext<'_>, request: DescribeProducersRequest) -> Reply {
    let image = call.metadata_image();
    let (access, topics) = call.authorize_each(request.topics, |topic| check(call, &topic.name));
    let topics = topics.map(|(topic, allowed)| {
        let numbers = topic.partition_indexes.iter();
        let partitions = numbers.map(|&number| {
            let partition = PartitionResponse::default().with_partition_index(number);
            match allowed.and_then(|()| producers(call, &image, &topic.name, number)) {
                Ok(producers) => {
                    let states = producers.into_iter().map(state);
                    partition.with_active_producers(states.collect())
                }
                Err(code) => partition
                    .with_error_code(code.code())
                    .with_error_message(Some(StrBytes::from_static_str(code.message()))),
            }
        });
        let partitions = partitions.collect();
        TopicResponse::default()
            .with_partitions(partitions)
            .with_name(topic.name)
    });
    access.now(DescribeProducersResponse::default().with_topics(topics.collect()))
}

fn check(call: RequestContext<'_>, topic: &str) -> Result<(), ErrorCode> {
    if CheckedName::parse(topic).is_err() {
        return Err(ErrorCode::InvalidTopicException);
    }
    if call.is_authorized(Operation::Read, AclResource::Topic(topic)) {
        Ok(())
    } else {
        Err(ErrorCode::TopicAuthorizationFailed)
    }
}

fn producers(
    call: RequestContext<'_>,
    image: &MetadataImage,
    topic: &str,
    number: i32,
) -> Result<Vec<ProducerStateEntry>, ErrorCode> {
    let replica = replica_by_name(call, image, topic, number)?;
    Ok(replica.partition.log().producers())
}

fn state(producer: ProducerStateEntry) -> ProducerState {
    let last = producer.batches.last();
    ProducerState::default()
        .with_producer_id(producer.producer_id.into())
        .with_producer_epoch(producer.epoch.0.into())
        .with_last_sequence(last.map_or(-1, |batch| batch.last_sequence))
        .with_last_timestamp(producer.last_timestamp)
        .with_coordinator_epoch(producer.coordinator_epoch.0)
        .with_current_txn_start_offset(producer.transaction_start.unwrap_or(Offset::NONE).0)
}
