//! A job that writes in transactions, in one partition, for as long as this broker leads it in one epoch.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::jobs::{JobPrincipal, job_configs};
use ottla_broker_state::partitions::OpenReplica;
use ottla_client::admin::CommittedOffset;
use ottla_client::transaction::TransactionalProducer;
use ottla_client::{ClientError, TopicPartition};
use ottla_job_rules::position::Position;
use ottla_job_rules::saved::SavedPosition;
use ottla_network::metrics::Counter;
use ottla_protocol::{LeaderEpoch, TopicId};
use ottla_replication::Partition;

use crate::failure::JobError;
use crate::service::JobRunner;
use crate::session::position_of;
use crate::status::{ShownStatus, status_number};

/// How often a position is committed if no record is written with it.
pub(crate) const SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// If the job's partition has lost its majority, its open transaction holds back the target's consumers for this long.
const TRANSACTION_TIMEOUT_MS: i32 = 20_000;

pub(crate) struct Instance {
    pub(crate) runner: Arc<JobRunner>,
    pub(crate) topic_id: TopicId,
    pub(crate) name: TopicPartition,
    pub(crate) group: String,
    /// The partition is one of the job's redrive topic.
    pub(crate) is_redrive: bool,
    pub(crate) partition: Partition,
    pub(crate) epoch: LeaderEpoch,
    pub(crate) status: ShownStatus,
}

impl Instance {
    /// `group_of` gets the name of the topic. Returns `None` if this broker is not the leader.
    pub(crate) fn new(
        runner: &Arc<JobRunner>,
        (topic_id, number): (TopicId, i32),
        is_redrive: bool,
        partition: Partition,
        group_of: impl FnOnce(&str) -> String,
    ) -> Option<Instance> {
        let epoch = partition.leading_epoch()?;
        let topic = Arc::clone(
            &runner
                .broker
                .metadata_cache
                .current()
                .topic_by_id(topic_id)?
                .name,
        );
        let (group, name) = (group_of(&topic), TopicPartition::new(topic, number));
        Some(Instance {
            status: ShownStatus::new(&runner.broker, &group, &name, is_redrive),
            is_redrive,
            runner: Arc::clone(runner),
            topic_id,
            name,
            group,
            partition,
            epoch,
        })
    }

    /// Returns `None` if the job must stop here.
    pub(crate) fn replica(&self) -> Option<OpenReplica> {
        let replica = self
            .runner
            .open_replica(self.topic_id, self.name.partition)?;
        let leads = replica.partition.is_same_instance(&self.partition)
            && self.partition.leading_epoch() == Some(self.epoch);
        leads.then_some(replica)
    }

    /// For a job that has stopped here. If its topic has been deleted, reports the records that were pending at its last look.
    pub(crate) fn count_lost_with_topic(&self, missed: &Counter) {
        let image = self.runner.broker.metadata_cache.current();
        let is_deleted = image.topic_by_id(self.topic_id).is_none();
        let is_defined = job_configs(&image, &self.group).is_some();
        if let Some(offsets @ 1..) = self.status.pending_records()
            && is_deleted
            && is_defined
        {
            missed.add(offsets);
            tracing::warn!(
                partition = %self.name, group = self.group, offsets,
                "A topic was deleted before a job had read all its records"
            );
        }
    }

    /// Proves that no other broker had become the leader when it was called.
    pub(crate) async fn confirm_leadership(&self) -> Result<(), JobError> {
        let leads = self.partition.confirm_leadership().await
            && self.partition.leading_epoch() == Some(self.epoch);
        leads
            .then_some(())
            .ok_or_else(|| JobError::NoMajority(self.name.clone()))
    }

    /// Fences the job's earlier producers in this partition. Returns the new one, the position, and the committed offset.
    pub(crate) async fn open_producer(
        &self,
    ) -> Result<(TransactionalProducer, Position, Option<CommittedOffset>), JobError> {
        let Instance {
            runner,
            group,
            name,
            ..
        } = self;
        let _turn = runner.transactions.acquire().await;
        // A former leader must not fence its successor again and again.
        self.confirm_leadership().await?;
        let timeout_ms = TRANSACTION_TIMEOUT_MS
            .min(runner.broker.config.transactions.coordinator.max_timeout_ms);
        let id = format!("{group}.{}", status_number(name.partition, self.is_redrive));
        let principal = JobPrincipal::administrator();
        let opening = runner.clients.with(&principal, async |client| {
            let producer = TransactionalProducer::init(client, &id, group, timeout_ms).await?;
            Ok::<_, ClientError>((producer, client.admin().stable_offset(group, name).await?))
        });
        let (producer, committed) = opening.await?;
        // Only then does this log have all records that the position refers to.
        self.confirm_leadership().await?;
        let position = position_of(self.partition.log(), self.topic_id, committed.as_ref());
        let position = position.ok_or_else(|| JobError::UnknownPosition(group.clone()))?;
        Ok((producer, position, committed))
    }

    /// A position, for the producer's next transaction to commit.
    pub(crate) fn offset_to_commit(
        &self,
        producer: &TransactionalProducer,
        position: Position,
    ) -> CommittedOffset {
        let (stamp, offset) = (producer.stamp(), position.seen());
        let saved = SavedPosition {
            topic_id: self.topic_id.to_string(),
            transaction: (stamp.producer_id, stamp.producer_epoch),
            position,
        };
        CommittedOffset {
            offset,
            leader_epoch: self
                .partition
                .log()
                .epoch_for_offset(offset.saturating_add(-1)),
            metadata: saved.encode(),
        }
    }
}
