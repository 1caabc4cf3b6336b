//! What is asked at the end of a run: the lag of the group, its dead letters, and where its state begins.

use std::time::Duration;

use ottla_client::{
    Client, Consumer, ConsumerConfig, IsolationLevel, OffsetSpec, StartFrom, TopicPartition,
};
use ottla_protocol::messages::DescribeShareGroupOffsetsRequest;
use ottla_protocol::messages::share_offsets::ShareOffsetsGroupQuery;
use ottla_protocol::records::Record;
use tokio::time::sleep;

use super::setup::{LETTER_TOPIC, PARTITIONS, STATE_TOPIC, SimulatedQueue};
use crate::queue_history::QueueEvent;
use crate::world::workload::connect::RETRY_DELAY;
use crate::world::workload::groups::{CoordinatorLink, group_id};
use crate::world::workload::value_of;

const REQUEST_MAX: Duration = Duration::from_secs(1);
/// The first one with the lag.
const DESCRIBE_VERSION: i16 = 1;

pub(super) async fn wait_for_no_lag() {
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![ShareOffsetsGroupQuery {
            group_id: group_id(),
            topics: None,
            ..ShareOffsetsGroupQuery::default()
        }],
        ..DescribeShareGroupOffsetsRequest::default()
    };
    let mut link = CoordinatorLink::default();
    loop {
        let response = link.call(&request, DESCRIBE_VERSION, REQUEST_MAX).await;
        tracing::debug!(?response, "The offsets of the share group are described");
        for group in response.iter().flat_map(|it| &it.groups) {
            link.check(group.error_code);
            let partitions = group.topics.iter().flat_map(|it| &it.partitions);
            let drained = partitions.filter(|it| it.error_code == 0 && it.lag == 0);
            if drained.count() == PARTITIONS.len() {
                return;
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

pub(super) async fn read_letters(queue: &SimulatedQueue, client: &Client) {
    let end = offset_of(client, LETTER_TOPIC, OffsetSpec::Latest).await;
    let mut position = 0;
    while position < end {
        let from = StartFrom::Offset(ottla_protocol::Offset(position));
        let start = [(TopicPartition::new(LETTER_TOPIC, 0), from)];
        let mut consumer = Consumer::new(client, ConsumerConfig::default(), start);
        let Ok(fetched) = consumer.next().await else {
            sleep(RETRY_DELAY).await;
            continue;
        };
        for letter in fetched.records() {
            match letter.ok().and_then(|it| parse_letter(queue, &it)) {
                Some(event) => queue.record(event),
                None => (queue.shared).report_no_progress("a dead letter is malformed".to_owned()),
            }
        }
        position = fetched.next_offset.0;
    }
}

fn parse_letter(queue: &SimulatedQueue, letter: &Record) -> Option<QueueEvent> {
    let header = |name: &str| {
        let header = letter.headers.iter().rfind(|it| it.key == name)?;
        std::str::from_utf8(header.value.as_deref()?).ok()
    };
    let partition = header("__dlq.errors.partition")?.parse().ok()?;
    let value = letter.value.as_deref().unwrap_or_default();
    Some(QueueEvent::DeadLetter {
        record: (partition, header("__dlq.errors.offset")?.parse().ok()?),
        is_rejected: header("__dlq.errors.message")? == "Offset rejected by client.",
        value: queue.copies_records.then(|| value_of(value)),
    })
}

pub(super) async fn is_state_pruned(client: &Client) -> bool {
    offset_of(client, STATE_TOPIC, OffsetSpec::Earliest).await > 0
}

/// Of the only partition of a topic.
async fn offset_of(client: &Client, topic: &str, spec: OffsetSpec) -> i64 {
    loop {
        let asked = [(TopicPartition::new(topic, 0), spec)].into();
        let admin = client.admin();
        let listed = admin.list_offsets(asked, IsolationLevel::ReadUncommitted);
        if let Some(Ok(listed)) = listed.await.into_values().next() {
            return listed.offset.0;
        }
        sleep(RETRY_DELAY).await;
    }
}
