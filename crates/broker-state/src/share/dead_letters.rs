//! Dead letters (KIP-1191): first it is saved that a record is given up, then its letter is committed, then the
//! record is archived. A crash in between repeats the letter. A letter that cannot be written waits, for however long.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use ottla_job_rules::redriven::note_timestamp;
use ottla_metadata::config::TopicCompression;
use ottla_metadata::operations::TopicSpec;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::records::{Batch, BatchBuilder, Compression, HEADER_LEN, Record, check};
use ottla_protocol::{ErrorCode, Offset, TopicId};
use ottla_share::dead_letter::{HEADERS, LetterHeaders};
use ottla_share::partition::DeadRecords;
use tokio::time::{Instant, sleep, timeout_at};

use super::coordinator::{ShareFailure, leader_of, led_here};
use super::group_config::ShareGroupConfig;
use super::hosted::HostedSharePartition;
use super::letter_records::LetterRecords;
use super::rpc::{self, ShareRequest};
use crate::context::BrokerContext;
use crate::errors::{PartitionProduceError, append_error};
use crate::internal_topics::create_topic;
use crate::limits::SHARE_RETRY_BACKOFF;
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
    records: LetterRecords,
    topic: String,
    partition: String,
    group: String,
    source: String,
    copies_records: bool,
    /// For a push subscription, why the last request for each record has failed.
    push_failures: BTreeMap<Offset, String>,
    limits: LetterLimits,
    now_ms: i64,
}

/// What the dead-letter topic accepts.
struct LetterLimits {
    batch_bytes_max: usize,
    /// Of a letter that is compressed. It is 0 if the topic would compress it again.
    decompressed_bytes_max: usize,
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
    let (target, limits) = find_target(broker, name, key.partition).await?;
    let _place = broker.share.manager.dead_letter_writes.acquire().await;
    let image = broker.metadata_cache.current();
    let source = image
        .topic_by_id(key.topic_id)
        .ok_or("the source topic was deleted")?;
    let first = dead
        .first()
        .filter(|_| config.copies_records)
        .map(|it| it.offsets.start);
    let records = LetterRecords::open(broker, &hosted.log, first)
        .await
        .map_err(|error| format!("the records cannot be read: {error}"))?;
    let writer = LetterWriter {
        records,
        topic: source.name.to_string(),
        partition: key.partition.to_string(),
        group: key.group_id.clone(),
        source: format!("{}:{created_ms}", key.topic_id),
        copies_records: config.copies_records,
        push_failures: broker
            .statuses
            .jobs
            .push_failures_of(&key.group_id, (key.topic_id, key.partition)),
        limits,
        now_ms: broker.clock.now_ms(),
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

/// The partition for the letters of a partition, and its limits.
async fn find_target(
    broker: &BrokerContext,
    name: &str,
    source_partition: i32,
) -> Result<(PartitionId, LetterLimits), String> {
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
    let size = |bytes| usize::try_from(bytes).unwrap_or(0);
    let limits = LetterLimits {
        batch_bytes_max: size(config.max_message_bytes.min(config.segment_bytes)),
        decompressed_bytes_max: match config.compression {
            TopicCompression::Producer => size(config.max_decompressed_message_bytes),
            _ => 0,
        },
    };
    Ok(((topic.id, source_partition % count), limits))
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
        let (mut builder, mut end) = (BatchBuilder::new(Compression::None), Offset::ZERO);
        let all = dead.iter().flat_map(|it| {
            (it.offsets.start.0..it.offsets.end.0).map(move |offset| (Offset(offset), it))
        });
        for (offset, dead) in all {
            let is_first = builder.record_count() == 0;
            let mut letter = match self.letter(offset, dead) {
                // The next batch of letters begins with its download.
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock && !is_first => break,
                letter => letter?,
            };
            let room = self
                .limits
                .batch_bytes_max
                .saturating_sub(HEADER_LEN + letter.own_bytes);
            let record_bytes = letter.record.as_ref().map_or(0, size_bytes);
            if !is_first
                && builder.uncompressed_size_bytes() + record_bytes > room.min(BATCH_BYTES_MAX)
            {
                break;
            }
            end = offset.saturating_add(1);
            if record_bytes > room {
                if let Some(batch) = self.compressed(&letter, record_bytes)? {
                    self.records.pause(end);
                    return Ok((batch.to_bytes(), end));
                }
                letter.leave_out(&"it exceeds the dead-letter topic's max.message.bytes");
            }
            self.push(&mut builder, &letter);
        }
        self.records.pause(end);
        Ok((builder.build()?.to_bytes(), end))
    }

    fn letter<'a>(&mut self, offset: Offset, dead: &'a DeadRecords) -> std::io::Result<Letter<'a>> {
        let reason = match self.push_failures.get(&offset) {
            Some(failure) => format!("Attempt {} failed because {failure}.", dead.delivery_count),
            None => dead.reason.clone(),
        };
        let own_bytes = [&self.topic, &self.group, &self.source, &reason].map(String::len);
        let mut letter = Letter {
            offset,
            dead,
            own_bytes: own_bytes.iter().sum::<usize>() + HEADERS.len() * 2 * FRAME_BYTES,
            reason,
            record: None,
        };
        if self.copies_records {
            match self.records.at(offset)? {
                Ok(mut record) => {
                    if self.group.starts_with(ID_PREFIX) {
                        note_timestamp(&mut record, &self.topic);
                    }
                    letter.record = Some(record);
                }
                Err(why) => letter.leave_out(&why),
            }
        }
        Ok(letter)
    }

    /// A batch of this letter alone, if it fits with the compression that its record had.
    fn compressed(
        &self,
        letter: &Letter<'_>,
        record_bytes: usize,
    ) -> std::io::Result<Option<Batch>> {
        let codec = self.records.compression();
        if codec == Compression::None
            || record_bytes + letter.own_bytes > self.limits.decompressed_bytes_max
        {
            return Ok(None);
        }
        let mut builder = BatchBuilder::new(codec);
        self.push(&mut builder, letter);
        Ok(Some(builder.build()?).filter(|it| it.size_bytes() <= self.limits.batch_bytes_max))
    }

    fn push(&self, to: &mut BatchBuilder, letter: &Letter<'_>) {
        let (offset, dead, record) = (letter.offset, letter.dead, &letter.record);
        let own = LetterHeaders {
            topic: &self.topic,
            partition: &self.partition,
            offset,
            group: &self.group,
            delivery_count: dead.delivery_count.into(),
            cause: dead.cause,
            reason: &letter.reason,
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
    }
}

struct Letter<'a> {
    offset: Offset,
    dead: &'a DeadRecords,
    reason: String,
    /// An upper bound for its size without the record.
    own_bytes: usize,
    record: Option<Record>,
}

impl Letter<'_> {
    fn leave_out(&mut self, why: &dyn std::fmt::Display) {
        self.record = None;
        self.reason += &format!(" The record is not copied: {why}.");
    }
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
