//! Makes the positions of jobs agree with the records in a backup, while the jobs keep running.
//!
//! A position names the producer and the epoch of the transaction that committed it. The backup waits until that
//! transaction has ended in the job's targets, and leaves out the batches of later ones. After a restore, the job delivers
//! exactly those again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use ottla_client::admin::{ActiveProducer, CommittedOffset, Job};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_job_rules::saved::SavedPosition;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{ID_PREFIX, is_job_producer};
use ottla_protocol::records::BatchHeader;
use tokio::time::{Instant, sleep};

use super::collect::offsets_of;
use super::manifest::{BackedUpGroup, BackedUpOffset, BackupManifest};
use super::ranges::{self, RecordWait};
use crate::failure::CommandError;
use crate::scan::{self, OffsetRanges};

const WAIT_MAX: Duration = Duration::from_secs(30);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// By group and partition.
type Positions = BTreeMap<(String, TopicPartition), CommittedOffset>;

/// For the producer of each job, the last epoch whose batches belong in the backup.
#[derive(Debug, Default)]
pub(super) struct LastTransactions(BTreeMap<i64, i16>);

impl LastTransactions {
    fn of(positions: &Positions) -> LastTransactions {
        let all = positions.values().filter_map(transaction_of);
        LastTransactions(all.filter(|it| is_job_producer(it.0)).collect())
    }

    pub(super) fn includes(&self, batch: &BatchHeader) -> bool {
        self.0
            .get(&batch.producer_id)
            .is_none_or(|last| batch.producer_epoch.0 <= *last)
    }

    fn is_open(&self, producer: &ActiveProducer) -> bool {
        producer.transaction_start.is_some()
            && self
                .0
                .get(&producer.id)
                .is_some_and(|last| producer.epoch <= *last)
    }
}

fn transaction_of(committed: &CommittedOffset) -> Option<(i64, i16)> {
    SavedPosition::decode(committed.offset, &committed.metadata)
        .map(|it| (it.transaction.0, it.transaction.1.0))
}

/// Chooses the offsets that the backup covers, and puts the matching positions of its jobs into the manifest.
pub(super) async fn choose_ranges(
    client: &Client,
    manifest: &mut BackupManifest,
    wait: RecordWait,
) -> Result<(OffsetRanges, LastTransactions), CommandError> {
    let (pushes, mut jobs): (Vec<_>, Vec<_>) = manifest
        .jobs()
        .into_iter()
        // The position of a capture is in its table.
        .filter(|it| it.kind != JobKind::Capture)
        .partition(|it| it.kind == JobKind::Push);
    // A position is part of its topic's data, so it is stored even if the offsets of groups are skipped.
    manifest.groups.retain(|it| !it.id.starts_with(ID_PREFIX));
    // A job must not have seen records that an earlier job in a chain is going to deliver again.
    for id in pushes.iter().map(Job::group) {
        match offsets_of(client, &id, true).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
            offsets => manifest.groups.push(BackedUpGroup {
                offsets: offsets?,
                id,
                is_share: true,
            }),
        }
    }
    sort_downstream_first(&mut jobs);
    let counts = BTreeMap::from_iter(
        manifest
            .topics
            .iter()
            .map(|it| (it.name.as_str(), it.partitions)),
    );
    let partitions_of = |topic: &str| {
        Vec::from_iter(scan::partitions_of(
            topic,
            counts.get(topic).copied().unwrap_or(0),
        ))
    };
    let inputs_of = |job: &Job| {
        let topics = [&*job.topic]
            .into_iter()
            .chain(job.redrive_topic.as_deref());
        Vec::from_iter(topics.flat_map(partitions_of))
    };
    let sources = Vec::from_iter(jobs.iter().map(|it| (it.group(), inputs_of(it))));
    let targets = BTreeSet::from_iter(
        jobs.iter()
            .flat_map(Job::written_topics)
            .flat_map(partitions_of),
    );
    let mut deadline = Instant::now() + WAIT_MAX;
    loop {
        let positions = read_positions(client, &sources).await?;
        let last = LastTransactions::of(&positions);
        while has_open_transaction(client, &targets, &last).await? {
            pause(deadline).await?;
        }
        let began = Instant::now();
        let ranges = ranges::choose(client, manifest, wait).await?;
        deadline += began.elapsed();
        // The batches of a job that has got a new producer ID meanwhile could not be recognized.
        let later = LastTransactions::of(&read_positions(client, &sources).await?);
        if later.0.keys().all(|it| last.0.contains_key(it)) {
            store(manifest, positions);
            return Ok((ranges, last));
        }
        pause(deadline).await?;
    }
}

async fn pause(deadline: Instant) -> Result<(), CommandError> {
    if Instant::now() >= deadline {
        return Err(CommandError::failed(
            "the transactions of a job are not completing: check `ottla job list` and `ottla cluster health`",
        ));
    }
    sleep(CHECK_INTERVAL).await;
    Ok(())
}

/// Each job comes before those that write to its topic. The cluster rejects cycles.
fn sort_downstream_first(jobs: &mut Vec<Job>) {
    let mut left = std::mem::take(jobs);
    while !left.is_empty() {
        let sources = BTreeSet::from_iter(left.iter().map(|it| it.topic.clone()));
        let count = jobs.len();
        jobs.extend(left.extract_if(.., |job| {
            job.written_topics().all(|it| !sources.contains(it))
        }));
        if jobs.len() == count {
            jobs.append(&mut left);
        }
    }
}

async fn read_positions(
    client: &Client,
    sources: &[(String, Vec<TopicPartition>)],
) -> Result<Positions, CommandError> {
    let mut positions = Positions::new();
    for (group, partitions) in sources {
        let read = partitions.iter().cloned().map(|partition| async move {
            match client.admin().stable_offset(group, &partition).await {
                Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(None),
                committed => {
                    Ok::<_, ClientError>(committed?.map(|it| ((group.clone(), partition), it)))
                }
            }
        });
        let read: Result<Vec<_>, _> = futures::stream::iter(read)
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .try_collect()
            .await;
        let name = group.strip_prefix(ID_PREFIX).unwrap_or(group);
        let read = read.map_err(|error| {
            CommandError::failed(format!("cannot read the position of job {name}: {error}"))
        })?;
        positions.extend(read.into_iter().flatten());
    }
    Ok(positions)
}

async fn has_open_transaction(
    client: &Client,
    targets: &BTreeSet<TopicPartition>,
    last: &LastTransactions,
) -> Result<bool, ClientError> {
    if last.0.is_empty() || targets.is_empty() {
        return Ok(false);
    }
    let producers: Result<Vec<_>, _> = client
        .admin()
        .describe_producers(targets)
        .await
        .into_values()
        .collect();
    Ok(producers?.iter().flatten().any(|it| last.is_open(it)))
}

fn store(manifest: &mut BackupManifest, positions: Positions) {
    let mut groups: BTreeMap<String, Vec<BackedUpOffset>> = BTreeMap::new();
    for (
        (group, TopicPartition { topic, partition }),
        CommittedOffset {
            offset, metadata, ..
        },
    ) in positions
    {
        groups.entry(group).or_default().push(BackedUpOffset {
            topic: topic.to_string(),
            partition,
            offset: offset.0,
            metadata,
        });
    }
    manifest
        .groups
        .extend(groups.into_iter().map(|(id, offsets)| BackedUpGroup {
            id,
            is_share: false,
            offsets,
        }));
    manifest.retain_topics(|_| true);
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::job_definition::{FUNCTION_TO, FUNCTION_TOPIC};

    use super::*;

    #[test]
    fn a_job_comes_before_those_that_write_to_its_topic() {
        let job = |(from, to): (&str, &str)| {
            let configs = [(FUNCTION_TOPIC, from), (FUNCTION_TO, to)]
                .map(|it| (it.0.to_owned(), it.1.to_owned()));
            Job::of_group(&format!("{ID_PREFIX}{from}"), &configs.into()).unwrap()
        };
        let mut jobs = Vec::from([("a", "b,d"), ("c", "d"), ("b", "c")].map(job));
        sort_downstream_first(&mut jobs);
        assert_eq!(
            Vec::from_iter(jobs.iter().map(|it| &*it.name)),
            ["c", "b", "a"]
        );
    }
}
