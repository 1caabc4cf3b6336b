//! Makes the positions of jobs agree with the records in a backup, while the jobs keep running.
//!
//! A position names the producer and the epoch of the transaction that committed it. The backup waits until that
//! transaction has ended in the job's targets, and leaves out the batches of later ones. After a restore, the job delivers
//! exactly those again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use ottla_client::admin::{ActiveProducer, CommittedOffset};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_jobs::saved::SavedPosition;
use ottla_metadata::config::forwarding_targets;
use ottla_protocol::ErrorCode;
use ottla_protocol::jobs::{forwarded_topic, forwarding_group, is_job_producer};
use ottla_protocol::records::BatchHeader;
use tokio::time::{Instant, sleep};

use super::manifest::{BackedUpGroup, BackedUpOffset, BackedUpTopic, BackupManifest};
use super::ranges;
use crate::failure::CommandError;
use crate::scan::{self, OffsetRanges};
use crate::topic_configs::forwarding_steps;

const WAIT_MAX: Duration = Duration::from_secs(30);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

type Positions = BTreeMap<TopicPartition, CommittedOffset>;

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
) -> Result<(OffsetRanges, LastTransactions), CommandError> {
    let topics = manifest.topics.clone();
    let configs = BTreeMap::from_iter(topics.iter().map(|it| (it.name.as_str(), &it.configs)));
    let mut sources = Vec::from_iter(
        topics
            .iter()
            .filter(|it| forwarding_targets(&it.configs).next().is_some()),
    );
    // A job must not have seen records that an earlier job in a chain is going to deliver again.
    sources.sort_by_cached_key(|it| forwarding_steps(&it.name, |name| configs.get(name).copied()));
    let targets = BTreeSet::from_iter(
        sources
            .iter()
            .flat_map(|it| forwarding_targets(&it.configs)),
    );
    let targets = topics
        .iter()
        .filter(|it| targets.contains(it.name.as_str()));
    let targets =
        BTreeSet::from_iter(targets.flat_map(|it| scan::partitions_of(&it.name, it.partitions)));
    let deadline = Instant::now() + WAIT_MAX;
    loop {
        let positions = read_positions(client, &sources).await?;
        let last = LastTransactions::of(&positions);
        while has_open_transaction(client, &targets, &last).await? {
            pause(deadline).await?;
        }
        let ranges = ranges::choose(client, &mut manifest.topics).await?;
        // The batches of a job that has got a new producer ID meanwhile could not be recognized.
        let later = LastTransactions::of(&read_positions(client, &sources).await?);
        if later.0.keys().all(|it| last.0.contains_key(it)) {
            store(manifest, &sources, positions);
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

async fn read_positions(
    client: &Client,
    sources: &[&BackedUpTopic],
) -> Result<Positions, CommandError> {
    let mut positions = Positions::new();
    for source in sources {
        let group = &forwarding_group(&source.name);
        let read =
            scan::partitions_of(&source.name, source.partitions).map(|partition| async move {
                match client.admin().stable_offset(group, &partition).await {
                    Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(None),
                    committed => Ok::<_, ClientError>(committed?.map(|it| (partition, it))),
                }
            });
        let read: Result<Vec<_>, _> = futures::stream::iter(read)
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .try_collect()
            .await;
        let read = read.map_err(|error| {
            CommandError::failed(format!(
                "cannot read the position of the job that forwards {}: {error}",
                source.name
            ))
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

/// A position is part of its topic's data, so it is stored even if the offsets of groups are skipped.
fn store(manifest: &mut BackupManifest, sources: &[&BackedUpTopic], positions: Positions) {
    let names = BTreeSet::from_iter(sources.iter().map(|it| it.name.as_str()));
    manifest
        .groups
        .retain(|it| forwarded_topic(&it.id).is_none_or(|topic| !names.contains(topic)));
    let mut groups: BTreeMap<String, Vec<BackedUpOffset>> = BTreeMap::new();
    for (
        TopicPartition { topic, partition },
        CommittedOffset {
            offset, metadata, ..
        },
    ) in positions
    {
        let offset = BackedUpOffset {
            topic: topic.to_string(),
            partition,
            offset: offset.0,
            metadata,
        };
        groups
            .entry(forwarding_group(&topic))
            .or_default()
            .push(offset);
    }
    manifest
        .groups
        .extend(groups.into_iter().map(|(id, offsets)| BackedUpGroup {
            id,
            is_share: false,
            offsets,
        }));
}
