//! The records that `ottla function test` runs a program on.

use std::collections::BTreeMap;

use bytes::Bytes;
use ottla_client::{Client, IsolationLevel};
use ottla_protocol::Offset;
use ottla_protocol::records::{Record, RecordHeader};
use ottla_record_formats::DataFormat;
use ottla_record_formats::envelope::{EnvelopePart, RecordEnvelope};

use crate::countdown::Countdown;
use crate::failure::CommandError;
use crate::scan;
use crate::topic_names::explained;

const KEPT_BYTES_MAX: usize = 256 << 20;

/// Returns the newest records of a topic with their partitions, the oldest first.
pub(in crate::commands) async fn last_records(
    client: &Client,
    topic: &str,
    count: usize,
) -> Result<Vec<(i32, Record)>, CommandError> {
    let partitions = match client.admin().describe_topic(topic).await {
        Ok(found) => Vec::from_iter(scan::partitions_of(topic, found.partitions.len() as i32)),
        Err(error) => return Err(explained(client, topic, error).await.into()),
    };
    let mut ranges = scan::ranges(client, &partitions, IsolationLevel::ReadCommitted).await?;
    for range in ranges.values_mut() {
        // Each record can be followed by the marker of its transaction.
        range.start = range.start.max(range.end.saturating_add(-2 * count as i64));
    }
    let (mut kept, mut bytes) = (BTreeMap::new(), 0);
    let size = ottla_job_rules::function::frames::record_bytes;
    let mut countdown = Countdown::start("reading", ranges.values().map(scan::span).sum());
    let reading = scan::scan(client, ranges, &mut countdown, |batch| {
        for record in batch.records() {
            let record = record.map_err(CommandError::failed)?;
            bytes += size(&record);
            kept.insert(
                (record.timestamp, batch.partition.partition, record.offset),
                record,
            );
            if kept.len() > count {
                bytes -= kept.pop_first().map_or(0, |it| size(&it.1));
            }
        }
        (bytes <= KEPT_BYTES_MAX).then_some(()).ok_or_else(|| {
            CommandError::failed("the records exceed 256 MiB: ask for fewer with --last")
        })
    });
    reading.await?;
    Ok(Vec::from_iter(
        kept.into_iter().map(|(key, record)| (key.1, record)),
    ))
}

/// Parses a record as `ottla produce --input records` does, and returns it with its partition.
pub(super) fn parse_record(
    json: &[u8],
    offset: Offset,
    now_ms: i64,
) -> Result<(i32, Record), String> {
    let envelope =
        RecordEnvelope::read(str::from_utf8(json).map_err(|_| "the record is not valid UTF-8")?)?;
    let data = |part: EnvelopePart<'_>| {
        let text = part.input(part.format.is_some_and(|it| it != DataFormat::Text));
        text.map(|it| it.into_owned().into_bytes())
            .or(part.bytes)
            .map(Bytes::from)
    };
    let headers = envelope
        .headers
        .into_iter()
        .map(|(name, value)| RecordHeader {
            key: name.into(),
            value: value.map(Bytes::from),
        });
    let record = Record {
        offset,
        timestamp: envelope.timestamp.unwrap_or(now_ms),
        key: data(envelope.key),
        value: data(envelope.value),
        headers: headers.collect(),
    };
    Ok((envelope.partition.unwrap_or(0), record))
}
