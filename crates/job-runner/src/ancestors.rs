//! Keeps a job from reading a partition before the earlier records of its keys, which a doubling has left in its
//! [ancestors](ottla_protocol::extensions::partition_counts).
//!
//! A new partition becomes readable only after the last such record was written. The job then fetches the end offsets of the
//! ancestors once, and waits until it has committed them. A job that has begun with a partition never waits there again. In a
//! mirror, the ancestors can be behind their source, so the job takes the end offsets there.

use std::collections::BTreeMap;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_metadata::config::MirrorConfig;
use ottla_metadata::doubling::PartitionHold;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_kind::JobKind;
use tokio::time::Instant;

use crate::service::{JobRunner, POLL_INTERVAL};

/// For one partition of a job. A job whose offsets may have been reset needs a new one.
#[derive(Default)]
pub(crate) struct AncestorWait {
    ends: BTreeMap<TopicPartition, Offset>,
    /// In a mirror, when the partition was first seen with records.
    filled_at: Option<Instant>,
    asked_at: Option<Instant>,
    is_over: bool,
}

impl AncestorWait {
    /// Whether the job may read the partition, which begins at `log_start`.
    ///
    /// # Errors
    /// The offsets cannot be fetched.
    pub(crate) async fn is_over(
        &mut self,
        runner: &JobRunner,
        (group, kind): (&str, JobKind),
        (name, log_start): (&TopicPartition, Offset),
    ) -> Result<bool, ClientError> {
        if self.is_over || self.asked_at.is_some_and(|it| it.elapsed() < POLL_INTERVAL) {
            return Ok(self.is_over);
        }
        let Some(topic) = runner
            .broker
            .metadata_cache
            .current()
            .topic(&name.topic)
            .cloned()
        else {
            return Ok(false);
        };
        let counts = topic.earlier_counts();
        let ancestors = counts.ancestors(name.partition);
        let ancestors = BTreeMap::from_iter(ancestors.map(|it| {
            (
                TopicPartition::new(name.topic.clone(), it),
                OffsetSpec::Latest,
            )
        }));
        let hold = PartitionHold::of(&topic.configs);
        let link = MirrorConfig::of(&topic.configs).filter(|it| it.is_mirror);
        let has_records = || {
            let replica = runner.open_replica(topic.id, name.partition);
            replica.is_some_and(|it| it.partition.watermarks().high_watermark > log_start)
        };
        if link.is_none() && self.filled_at.take().is_some() {
            // A failover can have lost the end of an ancestor.
            self.ends.clear();
        }
        if ancestors.is_empty() {
            self.is_over = true;
        } else if link.is_some() && !has_records() {
            return Ok(false);
        } else if !hold.is_some_and(|it| it.held_partitions().any(|it| it == name.partition)) {
            self.asked_at = Some(Instant::now());
            let mirror = link.map(|it| (it.link, *self.filled_at.get_or_insert_with(Instant::now)));
            let (ends, principal) = (&mut self.ends, JobPrincipal::administrator());
            let asking = runner.clients.with(&principal, async |client| {
                let positions = positions(client, group, kind).await?;
                if positions.get(name).is_some_and(|it| *it > log_start) {
                    return Ok(true);
                }
                if let Some((link, since)) = mirror.filter(|_| ends.is_empty()) {
                    match source_ends(client, &link, ancestors.into_keys(), since).await? {
                        Some(found) => *ends = found,
                        None => return Ok(false),
                    }
                } else if ends.is_empty() {
                    let listed = client
                        .admin()
                        .list_offsets(ancestors, IsolationLevel::ReadUncommitted)
                        .await;
                    let each = listed.into_iter().map(|(name, it)| Ok((name, it?.offset)));
                    *ends = each.collect::<Result<_, ClientError>>()?;
                }
                let position = |name| positions.get(name).copied().unwrap_or(Offset::ZERO);
                Ok::<_, ClientError>(ends.iter().all(|(name, end)| position(name) >= *end))
            });
            self.is_over = Box::pin(asking).await?;
        }
        Ok(self.is_over)
    }
}

/// The end offsets of these mirrored partitions in their source, if that has confirmed all of them after the given time.
async fn source_ends(
    client: &Client,
    link: &str,
    partitions: impl Iterator<Item = TopicPartition>,
    since: Instant,
) -> Result<Option<BTreeMap<TopicPartition, Offset>>, ClientError> {
    let age_max_ms = i64::try_from(since.elapsed().as_millis()).unwrap_or(i64::MAX);
    let described = client.admin().describe_link(link).await?;
    let end_of = |name: TopicPartition| {
        let topic = described.as_ref()?.topics.get(&*name.topic)?;
        let status = topic.partitions.get(name.partition as usize)?;
        let is_recent = status.contact_age_ms? < age_max_ms;
        Some((name, status.source_end_offset.filter(|_| is_recent)?))
    };
    Ok(partitions.map(end_of).collect())
}

/// The offsets before which the job has finished all records.
async fn positions(
    client: &Client,
    group: &str,
    kind: JobKind,
) -> Result<BTreeMap<TopicPartition, Offset>, ClientError> {
    if kind == JobKind::Push {
        let offsets = client.admin().share_offsets(group).await?.into_iter();
        return Ok(offsets
            .filter_map(|(name, it)| Some((name, it.start?)))
            .collect());
    }
    let offsets = client.admin().group_offsets(group).await?.into_iter();
    offsets.map(|(name, it)| Ok((name, it?.offset))).collect()
}
