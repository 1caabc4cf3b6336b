//! Dead letters (KIP-1191): first it is saved that a record is given up, then its letter is committed, then the
//! record is archived. A crash in between repeats the letter. A letter that cannot be written waits, for however long.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use ottla_job_rules::redriven::note_timestamp;
use ottla_metadata::operations::TopicSpec;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::frame_part::FramePart;
use ottla_protocol::records::{
    Batch, BatchBuilder, Batches, Compression, HEADER_LEN, Record, check,
};
use ottla_protocol::{ErrorCode, Offset, TopicId};
use ottla_replication::{FetchIsolation, Partition};
use ottla_share::dead_letter::{HEADERS, LetterHeaders};
use ottla_share::partition::DeadRecords;
use ottla_storage::ReadError;
use tokio::time::{Instant, sleep, timeout_at};

use super::coordinator::{ShareFailure, leader_of, led_here};
use super::group_config::ShareGroupConfig;
use super::hosted::HostedSharePartition;
use super::rpc::{self, ShareRequest};
use crate::context::BrokerContext;
use crate::errors::{PartitionProduceError, append_error};
use crate::internal_topics::create_topic;
use crate::limits::{SHARE_RETRY_BACKOFF, SHARE_UNPACKED_BYTES_MAX};
use crate::min_in_sync::check_min_in_sync;
use crate::partitions::PartitionId;

/// The logger of this file, by which users set its level.
const LOGGER: &str = "ottla_broker::share::dead_letters";

const ENABLE: &str = "errors.deadletterqueue.group.enable";
/// Of one batch, unless its first letter is larger.
const BATCH_BYTES_MAX: usize = 1 << 20;
const BATCH_LETTERS_MAX: i64 = 2_000;
/// The most that the frame of a record, or of a header, takes.
const FRAME_BYTES: usize = 32;
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// What the letters of one batch have in common.
struct LetterWriter {
    log: Partition,
    topic: String,
    partition: String,
    group: String,
    source: String,
    copies_records: bool,
    /// For a push subscription, why the last request for each record has failed.
    push_failures: BTreeMap<Offset, String>,
    /// Of a batch in the dead-letter topic.
    bytes_max: usize,
    now_ms: i64,
    /// What is left of the batch that was read last, and its end.
    read: (std::vec::IntoIter<Record>, Offset),
}

pub(super) async fn write_all(
    broker: &Arc<BrokerContext>,
    hosted: &HostedSharePartition,
    created_ms: i64,
) -> Infallible {
    let (mut pause, mut logged) = (SHARE_RETRY_BACKOFF, String::new());
    loop {
        let dead = hosted.change(|it, now| it.dead_records(BATCH_LETTERS_MAX, now));
        let Some(dead) = dead.filter(|it| !it.is_empty()) else {
            hosted.dead_records.notified().await;
            continue;
        };
        let offsets: Vec<_> = dead.iter().map(|it| it.offsets.clone()).collect();
        // Boxed, so that a share partition without dead letters has no memory for them.
        match Box::pin(write(broker, hosted, dead, created_ms)).await {
            Ok(end) => {
                let written = offsets.into_iter().filter(|it| it.start < end);
                let written = Vec::from_iter(written.map(|it| it.start..it.end.min(end)));
                for offsets in &written {
                    broker.statuses.jobs.forget_push_failures(
                        &hosted.key.group_id,
                        (hosted.key.topic_id, hosted.key.partition),
                        offsets.clone(),
                    );
                    if hosted.key.group_id.starts_with(ID_PREFIX) {
                        broker
                            .statuses
                            .jobs
                            .push_dead_letters
                            .add((offsets.end - offsets.start).unsigned_abs());
                    }
                }
                hosted.change(|partition, _| {
                    written.into_iter().for_each(|it| partition.archive(it))
                });
                (pause, logged) = (SHARE_RETRY_BACKOFF, String::new());
            }
            Err(problem) => {
                broker
                    .share
                    .manager
                    .dead_letter_failures
                    .fetch_add(1, Ordering::Relaxed);
                // What a change of leaders causes is over before that.
                if pause == PAUSE_MAX && problem != logged {
                    tracing::warn!(
                        target: LOGGER, group = ?hosted.key.group_id, partition = %hosted.log.log().name(), problem,
                        "Could not write to the dead-letter queue; the records are kept until a retry \
                         succeeds"
                    );
                    logged = problem;
                }
                sleep(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        }
    }
}

/// Writes one batch. Returns the offset below which the records have their letters, or what is in the way.
async fn write(
    broker: &Arc<BrokerContext>,
    hosted: &HostedSharePartition,
    dead: Vec<DeadRecords>,
    created_ms: i64,
) -> Result<Offset, String> {
    let key = &hosted.key;
    let config = ShareGroupConfig::of(broker, &key.group_id);
    let name = &config.dead_letter_topic;
    if name.is_empty() {
        return Ok(Offset::MAX);
    }
    let (target, bytes_max) = find_target(broker, name, key.partition).await?;
    let _place = broker.share.manager.dead_letter_writes.acquire().await;
    let image = broker.metadata_cache.current();
    let source = image
        .topic_by_id(key.topic_id)
        .ok_or("the source topic was deleted")?;
    let first = dead
        .first()
        .filter(|_| config.copies_records)
        .map(|it| it.offsets.start);
    let read = download(broker, &hosted.log, first)
        .await
        .map_err(|error| format!("the records cannot be read: {error}"))?;
    let writer = LetterWriter {
        log: hosted.log.clone(),
        topic: source.name.to_string(),
        partition: key.partition.to_string(),
        group: key.group_id.clone(),
        source: format!("{}:{created_ms}", key.topic_id),
        copies_records: config.copies_records,
        push_failures: broker
            .statuses
            .jobs
            .push_failures_of(&key.group_id, (key.topic_id, key.partition)),
        bytes_max,
        now_ms: broker.clock.now_ms(),
        read,
    };
    let built = blocking(move || writer.batch(&dead)).await;
    let (batch, end) = built
        .flatten()
        .map_err(|error| format!("the records cannot be read: {error}"))?;
    let appended = match leader_of(broker, target) {
        Some(node) if node == broker.node_id => append_here(broker, target, batch).await,
        Some(node) => {
            rpc::ask(
                broker,
                node,
                &ShareRequest::AppendDeadLetters(target),
                &batch,
            )
            .await
        }
        None => Err(ErrorCode::LeaderNotAvailable.into()),
    };
    appended.map_err(|failure| format!("{name}-{}: {}", target.1, failure.message()))?;
    Ok(end)
}

/// The partition for the letters of a partition, and its limit for batches.
async fn find_target(
    broker: &BrokerContext,
    name: &str,
    source_partition: i32,
) -> Result<(PartitionId, usize), String> {
    let config = Arc::clone(&broker.dynamic_config.watch_broker_config().borrow());
    let prefix = &config.share_groups.dead_letter_prefix;
    if !name.starts_with(prefix) {
        return Err(format!(
            "the name of dead-letter topic {name} must begin with {prefix} \
             (errors.deadletterqueue.topic.name.prefix)"
        ));
    }
    if broker.metadata_cache.current().topic(name).is_none()
        && config.share_groups.creates_dead_letter_topics
    {
        let topic = TopicSpec {
            name: name.to_owned(),
            id: TopicId(broker.random_uuid()),
            num_partitions: -1,
            replication_factor: -1,
            assignments: Vec::new(),
            auto_replication_factor: true,
            clone_of: None,
            configs: vec![(ENABLE.to_owned(), Some("true".to_owned()))],
        };
        create_topic(broker, topic).await;
    }
    let image = broker.metadata_cache.current();
    let Some(topic) = image.topic(name) else {
        return Err(format!(
            "topic {name} does not exist: create it with {ENABLE}=true"
        ));
    };
    let config = broker
        .dynamic_config
        .topic_defaults()
        .configs
        .resolve(&topic.configs);
    if !config.dead_letter_queue_enabled {
        return Err(format!(
            "topic {name} is not enabled as a dead-letter queue: set {ENABLE}=true on the topic"
        ));
    }
    let count = i32::try_from(topic.partitions.len())
        .unwrap_or(i32::MAX)
        .max(1);
    let bytes_max = usize::try_from(config.max_message_bytes.min(config.segment_bytes));
    Ok(((topic.id, source_partition % count), bytes_max.unwrap_or(0)))
}

/// Appends a batch as for a producer with acks=all.
pub(super) async fn append_here(
    broker: &Arc<BrokerContext>,
    id: PartitionId,
    batch: Bytes,
) -> Result<(), ShareFailure> {
    let deadline = Instant::now() + broker.config.share_groups.write_timeout;
    let image = broker.metadata_cache.current();
    let topic = image.topic_by_id(id.0).ok_or(ErrorCode::UnknownTopicId)?;
    let replica = led_here(broker, id)?;
    let more_replicas = check_min_in_sync(broker, topic, id.1, &replica)?;
    let rules = replica.settings.check_rules(broker.clock.now_ms(), true);
    let checked = blocking(move || check(batch, &rules)).await;
    let checked = checked.map_err(|_| ErrorCode::BrokerNotAvailable)?;
    let batch = checked
        .map_err(|error| PartitionProduceError::from_check_error(error, Offset::NONE).code)?;
    let appended = timeout_at(deadline, replica.partition.propose(batch, None)).await;
    appended
        .map_err(|_| ErrorCode::RequestTimedOut)?
        .map_err(|error| append_error(&error))?;
    if let Some(more_replicas) = more_replicas {
        more_replicas.wait(deadline).await?;
    }
    Ok(())
}

impl LetterWriter {
    /// The letters of the first records, and the offset below which those are. Blocks.
    fn batch(mut self, dead: &[DeadRecords]) -> std::io::Result<(Bytes, Offset)> {
        let mut builder = BatchBuilder::new(Compression::None);
        let all = dead.iter().flat_map(|it| {
            (it.offsets.start.0..it.offsets.end.0).map(move |offset| (Offset(offset), it))
        });
        let mut end = Offset::MAX;
        for (offset, dead) in all {
            let is_added = match self.add(&mut builder, offset, dead) {
                // The next batch of letters begins with its download.
                Err(error)
                    if error.kind() == std::io::ErrorKind::WouldBlock
                        && builder.record_count() > 0 =>
                {
                    false
                }
                added => added?,
            };
            if !is_added {
                end = offset;
                break;
            }
        }
        Ok((builder.build()?.to_bytes(), end))
    }

    /// Returns whether the letter fits. The first one always does, if need be without its record.
    fn add(
        &mut self,
        to: &mut BatchBuilder,
        offset: Offset,
        dead: &DeadRecords,
    ) -> std::io::Result<bool> {
        let reason = match self.push_failures.get(&offset) {
            Some(failure) => format!("Attempt {} failed because {failure}.", dead.delivery_count),
            None => dead.reason.clone(),
        };
        let own_bytes = [&self.topic, &self.group, &self.source, &reason].map(String::len);
        let own_bytes = own_bytes.iter().sum::<usize>() + HEADERS.len() * 2 * FRAME_BYTES;
        let room = self.bytes_max.saturating_sub(HEADER_LEN + own_bytes);
        let (record, remark) = if self.copies_records {
            let mut record = self.record_at(offset)?;
            if let Some(record) = record
                .as_mut()
                .filter(|_| self.group.starts_with(ID_PREFIX))
            {
                note_timestamp(record, &self.topic);
            }
            match record {
                None => (
                    None,
                    " The record is not copied: it is no longer in its topic.",
                ),
                Some(record) if size_bytes(&record) > room => (
                    None,
                    " The record is not copied: it exceeds the dead-letter topic's max.message.bytes.",
                ),
                record => (record, ""),
            }
        } else {
            (None, "")
        };
        let bytes = to.uncompressed_size_bytes() + record.as_ref().map_or(0, size_bytes);
        if to.record_count() > 0 && bytes > room.min(BATCH_BYTES_MAX) {
            return Ok(false);
        }
        let own = LetterHeaders {
            topic: &self.topic,
            partition: &self.partition,
            offset,
            group: &self.group,
            delivery_count: dead.delivery_count.into(),
            cause: dead.cause,
            reason: &format!("{reason}{remark}"),
            source: &self.source,
        }
        .entries();
        let copied = record.iter().flat_map(|it| &it.headers);
        let copied: Vec<_> = copied
            .map(|it| (String::from_utf8_lossy(&it.key), it.value.as_deref()))
            .collect();
        let copied = copied.iter().map(|(key, value)| (&**key, *value));
        let own = own
            .iter()
            .map(|(name, value)| (*name, Some(value.as_bytes())));
        let headers: Vec<_> = copied
            .filter(|(key, _)| !HEADERS.contains(key))
            .chain(own)
            .collect();
        let (key, value) = record
            .as_ref()
            .map_or((None, None), |it| (it.key.as_deref(), it.value.as_deref()));
        to.push(self.now_ms, key, value, &headers);
        Ok(true)
    }

    /// For offsets that ascend.
    fn record_at(&mut self, offset: Offset) -> std::io::Result<Option<Record>> {
        if offset >= self.read.1 {
            let slices = match self
                .log
                .read(offset, 1, true, FetchIsolation::ReadUncommitted)
            {
                Ok(data) => data.records.slices,
                Err(ReadError::OffsetOutOfRange { .. }) => Vec::new(),
                Err(ReadError::Io(error)) => return Err(error),
                Err(ReadError::Remote) => {
                    return Err(std::io::Error::new(
                        std::io::ErrorKind::WouldBlock,
                        ReadError::Remote,
                    ));
                }
            };
            self.read = first_batch(slices, offset);
        }
        let rest = &mut self.read.0;
        let before = rest.as_slice().partition_point(|it| it.offset < offset);
        let is_there = rest
            .as_slice()
            .get(before)
            .is_some_and(|it| it.offset == offset);
        Ok(is_there.then(|| rest.nth(before)).flatten())
    }
}

fn records_of(batch: &Batch) -> Vec<Record> {
    batch
        .records(SHARE_UNPACKED_BYTES_MAX)
        .into_iter()
        .flatten()
        .flatten()
        .collect()
}

/// An upper bound. A header's key grows if it is not UTF-8.
fn size_bytes(record: &Record) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = record
        .headers
        .iter()
        .map(|it| String::from_utf8_lossy(&it.key).len() + length(&it.value) + FRAME_BYTES);
    length(&record.key) + length(&record.value) + headers.sum::<usize>() + FRAME_BYTES
}

/// The records of the first batch that was read at an offset, and where it ends.
fn first_batch(slices: Vec<FramePart>, offset: Offset) -> (std::vec::IntoIter<Record>, Offset) {
    let batch = slices
        .into_iter()
        .find_map(|it| Batches(it.bytes).next()?.ok());
    let end = batch.as_ref().map_or(offset, |it| it.header.next_offset());
    (
        batch
            .map(|it| records_of(&it))
            .unwrap_or_default()
            .into_iter(),
        end,
    )
}

/// [`first_batch`] if the offset is only in the object store; otherwise nothing.
async fn download(
    broker: &BrokerContext,
    log: &Partition,
    offset: Option<Offset>,
) -> std::io::Result<(std::vec::IntoIter<Record>, Offset)> {
    let remote = log.watermarks().log_start_offset..log.log().first_local_offset();
    let Some(offset) = offset.filter(|it| remote.contains(it)) else {
        return Ok(Default::default());
    };
    let read = broker.remote_reader()?.read_batch(log, offset).await?;
    blocking(move || first_batch(read.slices, offset)).await
}
