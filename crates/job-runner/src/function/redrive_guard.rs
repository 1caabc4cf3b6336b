//! Keeps the results of redriven records from bringing old values back to a compacted topic.
//!
//! The tasks of the source write to the same targets at the same time. So the [claims](KeyClaims) are checked inside the
//! transaction, after the results have their offsets: a record that a target gets later replaces them, as it should. A
//! first check before the transaction does most of the reading, so that the targets' consumers do not wait for it.
//!
//! A check of a target waits for the transactions that began there earlier. All guards write and check their partitions
//! in the same order, so they cannot wait for each other in a cycle.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_dead_letters::{LetterError, WatchedKeys, offset_of};
use ottla_job_rules::function::batches::FunctionRoutes;
use ottla_job_rules::function::key_claims::{
    GuardedTopics, KeyClaim, KeyClaims, NewerRecords, overtaken,
};
use ottla_job_rules::redriven::reached_topics;
use ottla_metadata::config::TopicTimestampType;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::Offset;
use ottla_protocol::extensions::lookup::{KEY_INDEX, KeyIndex};
use tokio::time::{Instant, sleep};

use super::commit::CommitError;
use super::step::{Rejection, RejectionKind};
use crate::failure::JobError;
use crate::instance::Instance;

/// How long a check waits for earlier transactions in a target, and how often it looks.
const WAIT_MAX: Duration = Duration::from_secs(10);
const WAIT_INTERVAL: Duration = Duration::from_millis(20);

pub(super) struct RedriveGuard<'a> {
    job: &'a Instance,
    sources: Vec<PartitionCheck>,
    targets: Vec<PartitionCheck>,
}

struct PartitionCheck {
    partition: TopicPartition,
    claims: Vec<KeyClaim>,
    keys: Option<WatchedKeys>,
}

/// Returns `None` unless the source, or a topic that the results reach, is compacted or has the key index `latest`.
pub(super) fn guarded_topics(
    job: &Instance,
    image: &MetadataImage,
    source: &str,
    targets: &[String],
) -> Option<GuardedTopics> {
    let defaults = job.runner.broker.dynamic_config.topic_defaults();
    let config_of = |name: &str| Some(defaults.configs.resolve(&image.topic(name)?.configs));
    let first = targets.iter().map(String::as_str).collect();
    let reached = reached_topics(first, |it| image.job_targets_of(it));
    let replaces_values = |name: &str| {
        let index = image.topic(name).and_then(|it| it.configs.get(KEY_INDEX));
        index.is_some_and(|it| KeyIndex::of_config(it) == KeyIndex::Latest)
            || config_of(name).is_some_and(|it| it.cleanup.compact)
    };
    let is_guarded = reached.into_iter().chain([source]).any(replaces_values);
    let has_append_time = |name: &String| {
        config_of(name)
            .is_some_and(|it| it.message_timestamp_type == TopicTimestampType::LogAppendTime)
    };
    is_guarded.then(|| GuardedTopics {
        source_id: image
            .topic(source)
            .map(|it| it.id.to_string())
            .unwrap_or_default(),
        reads_redrive_topic: job.is_redrive,
        has_append_time: targets.iter().map(has_append_time).collect(),
    })
}

impl RedriveGuard<'_> {
    /// Makes the first check. Returns `None` if there is nothing to guard.
    pub(super) async fn begin<'a>(
        job: &'a Instance,
        routes: &FunctionRoutes,
        claims: KeyClaims,
    ) -> Result<Option<RedriveGuard<'a>>, CommitError> {
        let check = |topic: &str, number, claims| PartitionCheck {
            partition: TopicPartition::new(topic, number),
            claims,
            keys: None,
        };
        let (sources, targets) = (claims.in_source.into_iter(), claims.in_targets.into_iter());
        let mut guard = RedriveGuard {
            job,
            sources: Vec::from_iter(sources.map(|it| check(&routes.source, it.0, it.1))),
            targets: Vec::from_iter(targets.map(|((target, number), claims)| {
                check(&routes.targets[target].name, number as i32, claims)
            })),
        };
        if guard.sources.is_empty() && guard.targets.is_empty() {
            return Ok(None);
        }
        let mut found = BTreeMap::new();
        let mut unordered = BTreeSet::new();
        for check in &mut guard.sources {
            found.extend(check.run(job, None).await?);
            // It is read afterwards, because retention goes on during the check.
            let log_start = check.log_start(job).await?;
            let lost = check
                .claims
                .iter()
                .filter(|it| !it.can_be_checked(log_start));
            unordered.extend(lost.map(|it| it.redriven));
        }
        for check in &mut guard.targets {
            let claims = check
                .claims
                .iter_mut()
                .filter(|it| unordered.contains(&it.redriven));
            claims.for_each(|it| it.newer = NewerRecords::Unknown);
            for (offset, rejection) in check.run(job, None).await? {
                found.entry(offset).or_insert(rejection);
            }
        }
        rejected_unless_empty(found).map(|()| Some(guard))
    }

    /// Checks a partition in which the transaction has written its first result at this offset.
    pub(super) async fn check_target(
        &mut self,
        partition: &TopicPartition,
        first: Offset,
    ) -> Result<(), CommitError> {
        match self
            .targets
            .iter_mut()
            .find(|it| it.partition == *partition)
        {
            Some(check) => rejected_unless_empty(check.run(self.job, Some(first)).await?),
            None => Ok(()),
        }
    }

    /// Checks the source. All results must have been written.
    pub(super) async fn check_source(&mut self) -> Result<(), CommitError> {
        for check in &mut self.sources {
            rejected_unless_empty(check.run(self.job, None).await?)?;
        }
        Ok(())
    }
}

fn rejected_unless_empty(found: BTreeMap<Offset, Rejection>) -> Result<(), CommitError> {
    if found.is_empty() {
        Ok(())
    } else {
        Err(CommitError::Rejected(found))
    }
}

impl PartitionCheck {
    /// Reads up to `end`, or else as far as possible, and returns the records whose claims are false.
    async fn run(
        &mut self,
        job: &Instance,
        end: Option<Offset>,
    ) -> Result<BTreeMap<Offset, Rejection>, JobError> {
        // The job's user does not need the permission to read its targets.
        let (principal, partition) = (JobPrincipal::administrator(), self.partition.clone());
        let reading = job
            .runner
            .clients
            .with(&principal, async |client| self.read(client, end).await);
        match Box::pin(reading).await {
            Ok(true) => Ok(self.false_claims()),
            Ok(false) => Err(JobError::unreadable(
                &partition,
                &"an earlier transaction is still open",
            )),
            Err(LetterError::Client(error)) => Err(error.into()),
            Err(error) => Err(JobError::unreadable(&partition, &error)),
        }
    }

    async fn log_start(&self, job: &Instance) -> Result<Offset, JobError> {
        let (principal, partition) = (JobPrincipal::administrator(), &self.partition);
        let asking =
            async |client: &Client| offset_of(client, partition, OffsetSpec::Earliest).await;
        Ok(Box::pin(job.runner.clients.with(&principal, asking)).await?)
    }

    /// Returns false if `end` was not reached in time.
    async fn read(&mut self, client: &Client, end: Option<Offset>) -> Result<bool, LetterError> {
        let keys = match &mut self.keys {
            Some(keys) => keys,
            None => self
                .keys
                .insert(watch(client, &self.partition, &self.claims).await?),
        };
        let deadline = Instant::now() + WAIT_MAX;
        while !keys.read_before(client, end).await? {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(WAIT_INTERVAL).await;
        }
        Ok(true)
    }

    fn false_claims(&self) -> BTreeMap<Offset, Rejection> {
        let replaced = self.claims.iter().filter_map(|claim| {
            let newest = self.keys.as_ref()?.newest(&self.partition, &claim.key)?;
            let is_newer = claim.newer.include(newest.offset, newest.timestamp);
            is_newer.then(|| {
                (
                    claim,
                    format!("at offset {} of {}", newest.offset, self.partition),
                )
            })
        });
        let in_redrive = overtaken(&self.claims).map(|it| (it, "in this redrive".to_owned()));
        let rejection = |claim: &KeyClaim, place| Rejection {
            reason: if claim.newer == NewerRecords::Unknown {
                format!(
                    "its key has a record {place}, and the source no longer shows which is newer, so the redriven record could bring an \
                     old value back to a compacted topic"
                )
            } else {
                format!(
                    "its key has a newer record {place}, so the redriven record would bring an old value back to a compacted topic"
                )
            },
            kind: RejectionKind::Outdated,
        };
        let all = in_redrive.chain(replaced);
        all.map(|(claim, place)| (claim.redriven, rejection(claim, place)))
            .collect()
    }
}

/// Watches the claimed keys from the first record on that could be newer.
async fn watch(
    client: &Client,
    partition: &TopicPartition,
    claims: &[KeyClaim],
) -> Result<WatchedKeys, LetterError> {
    let (mut from, mut from_ms) = (Offset(i64::MAX), None::<i64>);
    for claim in claims {
        match claim.newer {
            NewerRecords::AfterOffset(own) => from = from.min(own.max(Offset::ZERO)),
            NewerRecords::Unknown => from = Offset::ZERO,
            NewerRecords::FromTimestamp(first) => {
                from_ms = Some(from_ms.map_or(first, |it| it.min(first)))
            }
        }
    }
    if let Some(from_ms) = from_ms {
        from = from.min(WatchedKeys::offset_at(client, partition, from_ms).await?);
    }
    let mut keys = WatchedKeys::default();
    for claim in claims {
        keys.watch(partition.clone(), &claim.key, from)?;
    }
    Ok(keys)
}
