//! Fetches the records of a writer's partitions as a client does, and adds them to data files.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::consumer::{ConsumerError, FetchOutcome, FetchedRecordsIter};
use ottla_client::{Client, ConsumerConfig, IfMissing, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_iceberg::rows::{NamedSchemas, type_of_format, value_schema};
use ottla_protocol::Offset;
use tokio::time::Instant;

use super::error::CaptureError;
use super::files::{CapturedRecord, DataFiles};
use super::round::Writer;
use crate::failure::JobError;

/// If no partition has made progress for this long, what has been read is committed.
const STALL_MAX: Duration = Duration::from_secs(5);
const PARTITION_BYTES: i32 = 1 << 20;

/// The records of each partition that are still to be taken, and the offset after them.
type Fetched = VecDeque<(TopicPartition, FetchedRecordsIter, Offset)>;

impl Writer<'_> {
    pub(super) fn partition(&self, number: i32) -> TopicPartition {
        TopicPartition::new(Arc::clone(&self.job.name.topic), number)
    }

    pub(super) async fn offsets(
        &self,
        partitions: impl Iterator<Item = i32>,
        spec: OffsetSpec,
        isolation: IsolationLevel,
    ) -> Result<BTreeMap<i32, i64>, CaptureError> {
        let specs = partitions.map(|it| (self.partition(it), spec)).collect();
        let listing = self
            .job
            .runner
            .clients
            .with(self.principal, async |client| {
                let listed = client.admin().list_offsets(specs, isolation).await;
                listed
                    .into_iter()
                    .map(|(partition, it)| Ok((partition.partition, it?.offset.0)))
                    .collect()
            });
        listing.await.map_err(CaptureError::Client)
    }

    /// Reads until each range is empty or the files must be committed, and moves the starts of the ranges. The topic had all of
    /// their records at `known_ms`.
    pub(super) async fn read(
        &self,
        left: &mut BTreeMap<i32, Range<i64>>,
        files: &mut DataFiles<'_>,
        known_ms: i64,
    ) -> Result<(), CaptureError> {
        let reading = self
            .job
            .runner
            .clients
            .with(self.principal, async |client| {
                let (mut queue, mut progressed_at) =
                    (VecDeque::from_iter(left.keys().copied()), Instant::now());
                let mut has_progressed = false;
                loop {
                    queue.retain(|it| !left[it].is_empty());
                    if queue.is_empty() || files.must_commit() {
                        return Ok(());
                    } else if self.job.replica().is_none() {
                        return Err(CaptureError::Deposed);
                    }
                    let (mut fetched, error) = self.fetch(client, &mut queue, left).await?;
                    if !fetched.is_empty() {
                        (progressed_at, has_progressed) = (Instant::now(), true);
                    } else if error.is_some() || progressed_at.elapsed() >= STALL_MAX {
                        let stalled = || CaptureError::Stalled(self.partition(queue[0]));
                        return if has_progressed {
                            Ok(())
                        } else {
                            Err(error.unwrap_or_else(stalled))
                        };
                    }
                    while !fetched.is_empty() && !files.must_commit() {
                        fetched = Box::pin(self.add_some(fetched, left, files, known_ms)).await?;
                    }
                }
            });
        Box::pin(reading).await
    }

    /// Fetches from the leader of the first partition, and moves the partitions that have had their turn to the end.
    async fn fetch(
        &self,
        client: &Client,
        queue: &mut VecDeque<i32>,
        left: &BTreeMap<i32, Range<i64>>,
    ) -> Result<(Fetched, Option<CaptureError>), CaptureError> {
        let (name, view) = (&self.job.name.topic, {
            let topic = client.topic(&self.job.name.topic, IfMissing::Fail).await?;
            (topic.id == self.job.topic_id)
                .then(|| client.view())
                .ok_or(CaptureError::TopicDeleted)?
        });
        let config = ConsumerConfig {
            isolation: IsolationLevel::ReadCommitted,
            fetch_bytes_max: (self.job.runner.captures.turn_bytes / 32).min(64 << 20) as i32,
            partition_bytes_max: PARTITION_BYTES,
            max_wait: Duration::from_secs(1),
            ..ConsumerConfig::default()
        };
        let leader = view.leader(name, queue[0]);
        let asked = queue
            .iter()
            .filter(|it| view.leader(name, **it) == leader)
            .map(|it| (self.partition(*it), Offset(left[it].start)));
        let (mut fetched, mut error) = (Fetched::new(), None);
        for it in client
            .fetch_once(leader, &config, Vec::from_iter(asked))
            .await
        {
            match it.outcome {
                FetchOutcome::Records(records) if records.next_offset > it.from => {
                    let left = records.records_with(&client.config().readers);
                    fetched.push_back((it.partition, left, records.next_offset))
                }
                FetchOutcome::Failed(failure) => error = Some(CaptureError::Fetch(failure)),
                _ => {}
            }
        }
        // The client learns of a new topic with this name from the errors of a fetch, and then fetches from that one.
        if client.view().topic_by_id(self.job.topic_id).is_none() {
            return Err(CaptureError::TopicDeleted);
        }
        let served = BTreeSet::from_iter(fetched.iter().map(|it| it.0.partition).chain([queue[0]]));
        queue.retain(|it| !served.contains(it));
        queue.extend(served);
        Ok((fetched, error))
    }

    /// Decompresses the first records, adds them to the files, and returns the others.
    async fn add_some(
        &self,
        mut fetched: Fetched,
        left: &mut BTreeMap<i32, Range<i64>>,
        files: &mut DataFiles<'_>,
        known_ms: i64,
    ) -> Result<Fetched, CaptureError> {
        let (bytes_max, has_schemas) = (
            self.job.runner.captures.turn_bytes / 16,
            type_of_format(self.definition.value_format).is_none(),
        );
        let taking = self.job.runner.captures.threads.run(move || {
            let taken = take_records(&mut fetched, bytes_max)?;
            let names = BTreeSet::from_iter(
                taken
                    .records
                    .iter()
                    .filter(|_| has_schemas)
                    .filter_map(|it| Some(value_schema(&it.record)?.0)),
            );
            Ok((taken, names, fetched))
        });
        let (TakenRecords { records, ends }, names, rest) = taking.await?;
        // A fetch can return records that have arrived later.
        let has_later = records
            .iter()
            .any(|it| it.record.offset.0 >= left[&it.partition].end);
        let known_ms = if has_later {
            self.job.runner.broker.cluster_time_ms()
        } else {
            known_ms
        };
        let schemas = if names.is_empty() {
            NamedSchemas::new()
        } else {
            self.find_schemas(names, known_ms).await?
        };
        let mut next = files.add(records, schemas).await?;
        if !files.must_commit() {
            next.extend(ends);
        }
        for (partition, offset) in next {
            left.entry(partition).and_modify(|it| it.start = offset.0);
        }
        Ok(rest)
    }
}

#[derive(Default)]
struct TakenRecords {
    records: Vec<CapturedRecord>,
    /// The next offset of the partitions whose fetched records are all here. It is beyond markers and aborted records.
    ends: Vec<(i32, Offset)>,
}

fn take_records(fetched: &mut Fetched, bytes_max: usize) -> Result<TakenRecords, CaptureError> {
    let (mut taken, mut bytes) = (TakenRecords::default(), 0);
    while let Some((name, records, end)) = fetched.front_mut() {
        for read in records {
            let (record, unread) = match read {
                Err(ConsumerError::Oversized { record, .. }) => {
                    let reason = record.to_string();
                    (record.head, Some(reason))
                }
                read => (read.map_err(|it| JobError::unreadable(name, &it))?, None),
            };
            bytes += record.memory_bytes();
            taken.records.push(CapturedRecord {
                partition: name.partition,
                record,
                unread,
            });
            if bytes >= bytes_max {
                return Ok(taken);
            }
        }
        taken.ends.push((name.partition, *end));
        fetched.pop_front();
    }
    Ok(taken)
}
