//! Makes a producer that was idle during a doubling learn of the new partitions before it writes.
//!
//! Most clients request metadata when a doubling closes their connection. KafkaJS does so only if a request fails, and then chooses
//! the partitions of its records again. It does not send them to a broker that has accepted its part of the first attempt, so all
//! brokers must reject that attempt, whatever its keys are.

use ottla_broker_state::context::RequestContext;
use ottla_metadata::image::TopicImage;
use ottla_network::server::TopicUse;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::produce_request::TopicProduceData;
use ottla_protocol::records::BatchHeader;

/// Fails with a retriable error for the first request of a connection whose client may have missed a doubling.
#[inline]
pub(super) fn note_use<'i>(
    call: RequestContext<'_>,
    topic: &'i TopicImage,
    data: &TopicProduceData,
) -> Result<&'i TopicImage, ErrorCode> {
    if call.peer.used_topics.add(topic.id, TopicUse::Produce) && may_be_outdated(call, topic, data)
    {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(topic)
}

/// Clients that name their software need no error. One that is not idempotent might not retry, or might change the order.
fn may_be_outdated(call: RequestContext<'_>, topic: &TopicImage, data: &TopicProduceData) -> bool {
    let mut headers = data
        .partition_data
        .iter()
        .filter_map(|it| BatchHeader::parse(it.records.as_ref()?));
    !call.peer.software.is_named()
        && !call.peer.is_job
        && headers.any(|it| it.has_producer())
        && call
            .broker
            .statuses
            .growth
            .has_doubled_recently(topic.id, call.broker.clock.monotonic())
}
