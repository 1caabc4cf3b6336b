//! Lag in seconds: the age of the oldest record that a group has not committed. Ottla's brokers know it by their own
//! clocks. With Kafka, it comes from the record's timestamp.

use futures::StreamExt;
use ottla_client::{Client, TopicPartition};
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::Offset;
use ottla_protocol::extensions::lag::UnreadOffset;

use super::positions::GroupPosition;
use crate::scan::ScannedBatch;

const READS_IN_FLIGHT_MAX: usize = 16;
/// Transaction markers and emptied batches that are passed over in search of a record.
const BATCHES_MAX: usize = 16;

/// In the order of `positions`; `None` where it is unknown.
pub(super) async fn lags_in_seconds(
    client: &Client,
    positions: &[GroupPosition],
) -> Vec<Option<f64>> {
    let unread = positions.iter().map(|it| UnreadOffset {
        topic: it.partition.topic.to_string(),
        partition: it.partition.partition,
        offset: it
            .committed
            .filter(|_| it.lag() > Some(0))
            .unwrap_or(Offset::NONE),
    });
    if let Some(ages) = client.admin().describe_ages(&Vec::from_iter(unread)).await {
        let age = |(position, age): (&GroupPosition, _)| {
            if position.lag()? > 0 { age } else { Some(0.0) }
        };
        return positions.iter().zip(ages).map(age).collect();
    }
    let lags = positions.iter().map(|position| async move {
        match position.lag()? {
            ..=0 => Some(0.0),
            // Without an end there is no leader to ask.
            _ => {
                age(
                    client,
                    &position.partition,
                    position.committed.max(position.log_start)?,
                    position.end?,
                )
                .await
            }
        }
    });
    futures::stream::iter(lags)
        .buffered(READS_IN_FLIGHT_MAX)
        .collect()
        .await
}

async fn age(
    client: &Client,
    partition: &TopicPartition,
    mut from: Offset,
    end: Offset,
) -> Option<f64> {
    for _ in 0..BATCHES_MAX {
        if from >= end {
            return Some(0.0);
        }
        let read = client.admin().read_one_batch(partition, from).await.ok()?;
        let batch = read.batches.into_iter().next()?;
        let header = batch.header;
        let scanned = ScannedBatch {
            partition: partition.clone(),
            from,
            batch,
        };
        if !header.attributes.is_control()
            && let Some(record) = scanned.records().next().transpose().ok()?
        {
            let age_ms = SystemClock::default()
                .now_ms()
                .saturating_sub(record.timestamp);
            return (record.timestamp >= 0).then_some(age_ms.max(0) as f64 / 1000.0);
        }
        from = header.next_offset();
    }
    None
}
