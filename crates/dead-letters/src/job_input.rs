//! The redrive topic of a function or a push subscription: a second source that only this job reads.

use ottla_client::admin::{
    AlterConfigOp, ConfigOperation, ConfigResource, Job, NewPartitions, NewTopic,
};
use ottla_client::{Client, OffsetSpec, TopicPartition};
use ottla_protocol::extensions::job_definition::{REDRIVE_TOPIC, redrive_topic_name};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::{ErrorCode, Offset};

use crate::error::{LetterError, LetterNotice};
use crate::queue::DeadLetterQueue;
use crate::reader::{if_exists, offset_of};
use crate::redrive::batch_bytes_max;

/// Room for the headers that a redriven record gains.
const HEADER_BYTES: usize = 8 << 10;

pub(crate) struct JobInput {
    pub(crate) job: Job,
    /// It may not exist yet.
    pub(crate) topic: String,
}

impl JobInput {
    /// Returns `None` if the group is not that of a function or a push subscription.
    pub(crate) async fn find(queue: &DeadLetterQueue) -> Result<Option<JobInput>, LetterError> {
        let Some(name) = queue.group.strip_prefix(ID_PREFIX) else {
            return Ok(None);
        };
        let job = queue.client.admin().job(name).await?;
        let job = job.filter(|it| matches!(it.kind, JobKind::Function | JobKind::Push));
        Ok(job.map(|job| JobInput {
            topic: (job.redrive_topic.clone())
                .unwrap_or_else(|| redrive_topic_name(&queue.topic, name)),
            job,
        }))
    }

    /// The number of partitions that the topic needs, and the size of the batches that it must accept.
    pub(crate) async fn layout(&self, client: &Client) -> Result<(usize, usize), LetterError> {
        let source = if_exists(client.admin().describe_topic(&self.job.topic).await)?;
        let bytes_max = batch_bytes_max(client, &self.job.topic).await + HEADER_BYTES;
        Ok((source.map_or(1, |it| it.partitions.len()), bytes_max))
    }

    /// Creates or grows the topic, and has the job read it.
    pub(crate) async fn prepare(&self, queue: &DeadLetterQueue) -> Result<(), LetterError> {
        let preparing = async {
            self.create(queue).await?;
            self.attach(queue).await
        };
        preparing.await.map_err(|error| {
            LetterError::Failed(format!(
                "cannot prepare topic {}, through which job {} receives redriven records: {error}. To write them to \
                 the job's source instead, where all its readers receive them, add --to {}",
                self.topic, self.job.name, self.job.topic
            ))
        })
    }

    async fn create(&self, queue: &DeadLetterQueue) -> Result<(), LetterError> {
        let admin = queue.client.admin();
        let (partitions, bytes_max) = self.layout(&queue.client).await?;
        let total = i32::try_from(partitions).unwrap_or(i32::MAX);
        let result = match if_exists(admin.describe_topic(&self.topic).await)? {
            Some(topic) if topic.partitions.len() >= partitions => return Ok(()),
            Some(_) => {
                let more = NewPartitions {
                    topic: self.topic.clone(),
                    total,
                    assignments: Vec::new(),
                };
                admin.create_partitions(&[more], false).await?.remove(0)
            }
            None => {
                let letters = admin.describe_topic(&queue.topic).await?;
                let replicas = letters.partitions.iter().map(|it| it.replicas.len()).min();
                let configs = [
                    ("cleanup.policy", "delete".to_owned()),
                    (
                        "max.message.bytes",
                        bytes_max.min(i32::MAX as usize).to_string(),
                    ),
                ];
                let topic = NewTopic {
                    name: self.topic.clone(),
                    partitions: Some(total),
                    replication_factor: replicas.and_then(|it| it.try_into().ok()),
                    assignments: Vec::new(),
                    configs: configs.map(|it| (it.0.to_owned(), it.1)).into(),
                };
                admin
                    .create_topics(&[topic], false)
                    .await?
                    .remove(0)
                    .map(drop)
            }
        };
        // Another redrive may have been quicker.
        let is_done = |code| {
            matches!(
                code,
                ErrorCode::TopicAlreadyExists | ErrorCode::InvalidPartitions
            )
        };
        match result {
            Err(error) if error.code().is_some_and(is_done) => Ok(()),
            result => Ok(result?),
        }
    }

    /// A job starts at the beginning of the topic, so it must not find the records of an earlier job with its name.
    async fn attach(&self, queue: &DeadLetterQueue) -> Result<(), LetterError> {
        if self.job.redrive_topic.is_some() {
            return Ok(());
        }
        let (client, admin) = (&queue.client, queue.client.admin());
        let mut ends = std::collections::BTreeMap::new();
        for number in (0..).take(admin.describe_topic(&self.topic).await?.partitions.len()) {
            let partition = TopicPartition::new(self.topic.as_str(), number);
            let end = offset_of(client, &partition, OffsetSpec::Latest).await?;
            ends.extend((end > Offset::ZERO).then_some((partition, end)));
        }
        // Another redrive writes only after it has set the config, so none of its records are below these ends.
        let job = admin.job(&self.job.name).await?;
        if !ends.is_empty() && job.is_some_and(|it| it.redrive_topic.is_none()) {
            admin
                .delete_records(ends)
                .await
                .into_values()
                .try_for_each(|it| it.map(drop))?;
            queue.notify(LetterNotice::Warning(format!(
                "the records in topic {} were deleted, because they were redriven to an earlier job with this name",
                self.topic
            )));
        }
        let change = AlterConfigOp {
            name: REDRIVE_TOPIC.to_owned(),
            operation: ConfigOperation::Set(self.topic.clone()),
        };
        let group = ConfigResource::Group(queue.group.clone());
        Ok(admin.alter_configs(&group, &[change], false).await?)
    }
}
