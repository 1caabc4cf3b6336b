//! Creates and updates functions, push subscriptions and captures.

use std::collections::BTreeMap;
use std::path::Path;

use clap::Args;
use ottla_client::admin::{AlterConfigOp, CommittedOffset, ConfigResource, Job, NewTopic};
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_config::text::decode;
use ottla_platform::files::read_limited;
use ottla_protocol::extensions::job_definition::{
    DEAD_LETTER_TOPIC, OPERATING_CONFIGS, TEXT_BYTES_MAX, check_job_name,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::{ErrorCode, Offset};

use super::change::delete_position;
use crate::commands::consume::start::{ConsumeStart, parse_from};
use crate::connect::ConnectArgs;
use crate::failure::CommandError;
use crate::scan;
use crate::topic_configs::alteration;
use crate::topic_names::explained;

const SIZE_LIMIT: &str = "max.message.bytes";
/// Room for the headers that a dead letter gets.
const HEADER_BYTES: i32 = 8 << 10;

/// By name, the new value of a config. `None` removes it.
pub(in crate::commands) type JobChanges = BTreeMap<&'static str, Option<String>>;

#[derive(Args, Debug)]
pub(in crate::commands) struct NewJobArgs {
    /// The name of the new job
    #[arg(value_name = "NAME", value_parser = parse_name)]
    pub(in crate::commands) name: String,

    /// The topic to read
    #[arg(short, long, value_name = "TOPIC")]
    pub(in crate::commands) topic: String,

    /// Where to start: latest, earliest, or a time such as -2h or 2027-01-04T09:00:00Z [default: the position that a link has
    /// copied for a job of this name, or else latest]
    #[arg(long, value_name = "START", value_parser = parse_from, allow_hyphen_values = true)]
    pub(in crate::commands) from: Option<ConsumeStart>,

    #[command(flatten)]
    pub(in crate::commands) connect: ConnectArgs,
}

fn parse_name(text: &str) -> Result<String, String> {
    check_job_name(text).map(|()| text.to_owned())
}

/// Reads a file for the value of a config.
pub(in crate::commands) fn read_text(path: &Path) -> Result<String, CommandError> {
    let invalid =
        |why: &dyn std::fmt::Display| CommandError::Usage(format!("{}: {why}", path.display()));
    // UTF-16 has two bytes for most characters.
    let bytes = read_limited(path, 2 * TEXT_BYTES_MAX as u64 + 2).map_err(|it| invalid(&it))?;
    let decoded = decode(&bytes).map_err(|it| invalid(&it))?;
    Ok(decoded.replace("\r\n", "\n"))
}

impl NewJobArgs {
    /// Fails if the job exists.
    pub(in crate::commands) async fn connect(&self) -> Result<Client, CommandError> {
        let client = self.connect.client_without_settings().await?;
        match client.admin().job(&self.name).await? {
            None => Ok(client),
            Some(Job { name, kind, .. }) => Err(CommandError::Failed(format!(
                "job {name} already exists: change it with `ottla {} update`, or choose another name",
                kind.name()
            ))),
        }
    }

    /// The start offsets are stored first, because a job without them starts at the beginning of its topic.
    pub(in crate::commands) async fn create(
        &self,
        client: &Client,
        kind: JobKind,
        mut configs: JobChanges,
    ) -> Result<(), CommandError> {
        let (admin, group) = (client.admin(), format!("{ID_PREFIX}{}", self.name));
        let starts = self.start_offsets(client).await?;
        for name in OPERATING_CONFIGS {
            configs.entry(name).or_insert(None);
        }
        prepare(client, (&group, &self.topic), &configs).await?;
        let keeps_position = self.from.is_none() && self.has_position(client, kind, &group).await?;
        if keeps_position {
            message!(
                "job {} continues at its stored position; use --from to choose another start",
                self.name
            );
        }
        let stored = async {
            if keeps_position {
                return Ok(());
            }
            if admin
                .list_groups(&[])
                .await?
                .iter()
                .any(|it| it.id == group)
            {
                // An earlier job with this name may have had another topic, or another type of group.
                delete_position(client, &group).await?;
            }
            let outcomes = if kind == JobKind::Capture {
                // Its table has its position.
                BTreeMap::new()
            } else if kind == JobKind::Push {
                admin.set_share_offsets(&group, &starts).await?
            } else {
                let offsets = starts
                    .iter()
                    .map(|it| (it.0.clone(), CommittedOffset::new(*it.1)));
                admin
                    .commit_group_offsets(&group, &offsets.collect())
                    .await?
            };
            outcomes.into_values().collect::<Result<(), _>>()
        };
        stored.await.map_err(|error| {
            CommandError::Failed(format!(
                "cannot store the start offsets of the job: {error}"
            ))
        })?;
        Ok(admin
            .alter_configs(&ConfigResource::Group(group), &operations(&configs)?, false)
            .await?)
    }

    /// Whether the job's group has offsets in its topic. Deleting a job deletes them, but a link or a restore can bring them.
    async fn has_position(
        &self,
        client: &Client,
        kind: JobKind,
        group: &str,
    ) -> Result<bool, CommandError> {
        let admin = client.admin();
        let partitions: Result<Vec<_>, _> = match kind {
            JobKind::Push => (admin.share_offsets(group).await).map(|it| it.into_keys().collect()),
            JobKind::Function => {
                (admin.group_offsets(group).await).map(|it| it.into_keys().collect())
            }
            JobKind::Forward | JobKind::Capture => return Ok(false),
        };
        match partitions {
            Ok(partitions) => Ok(partitions.iter().any(|it| *it.topic == self.topic)),
            // A group of the other type has this error too.
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(false),
            Err(error) => Err(CommandError::Failed(format!(
                "cannot read the stored position of job {}: {error}",
                self.name
            ))),
        }
    }

    async fn start_offsets(
        &self,
        client: &Client,
    ) -> Result<BTreeMap<TopicPartition, Offset>, CommandError> {
        let count = match client.admin().describe_topic(&self.topic).await {
            Ok(topic) => topic.partitions.len(),
            Err(error) => return Err(explained(client, &self.topic, error).await.into()),
        };
        let partitions = Vec::from_iter(scan::partitions_of(&self.topic, count as i32));
        let offsets = async |spec| {
            scan::offsets(client, &partitions, spec, IsolationLevel::ReadCommitted).await
        };
        Ok(match self.from.as_ref().unwrap_or(&ConsumeStart::Latest) {
            ConsumeStart::Earliest => offsets(OffsetSpec::Earliest).await?,
            ConsumeStart::Latest => offsets(OffsetSpec::Latest).await?,
            ConsumeStart::Moment(time) => {
                let mut starts = offsets(OffsetSpec::Latest).await?;
                let found = offsets(OffsetSpec::Timestamp(time.announced("--from"))).await?;
                starts.extend(found.into_iter().filter(|it| it.1 >= Offset::ZERO));
                starts
            }
        })
    }
}

pub(in crate::commands) async fn update(
    client: &Client,
    job: &Job,
    changes: &JobChanges,
) -> Result<(), CommandError> {
    if matches!(changes.get(DEAD_LETTER_TOPIC), Some(Some(_))) {
        prepare(client, (&job.group(), &job.topic), changes).await?;
    }
    Ok(client
        .admin()
        .alter_configs(
            &ConfigResource::Group(job.group()),
            &operations(changes)?,
            false,
        )
        .await?)
}

/// A broker closes the connection if a value is too long for Kafka's protocol.
fn operations(changes: &JobChanges) -> Result<Vec<AlterConfigOp>, CommandError> {
    let operation = |(name, value): (&&str, &Option<String>)| match value {
        Some(text) if text.len() > TEXT_BYTES_MAX => Err(CommandError::Failed(format!(
            "{name} must not be longer than {TEXT_BYTES_MAX} bytes"
        ))),
        _ => Ok(alteration(name, value.as_ref())),
    };
    changes.iter().map(operation).collect()
}

/// Has the cluster check the changes. The dead-letter topic must exist for that, so a new one is deleted again after an error.
async fn prepare(
    client: &Client,
    (group, source): (&str, &str),
    changes: &JobChanges,
) -> Result<(), CommandError> {
    let (admin, operations, mut created) = (client.admin(), operations(changes)?, None);
    if let Some(Some(name)) = changes.get(DEAD_LETTER_TOPIC) {
        created = create_dead_letter_topic(client, name, source)
            .await?
            .then_some(name);
    }
    let checked = admin
        .alter_configs(&ConfigResource::Group(group.to_owned()), &operations, true)
        .await;
    match created {
        Some(name) if checked.is_err() => _ = admin.delete_topics(&[name]).await,
        Some(name) => message!("created topic {name}"),
        None => {}
    }
    Ok(checked?)
}

/// Returns whether the topic is new. It accepts the records of the source.
async fn create_dead_letter_topic(
    client: &Client,
    name: &str,
    source: &str,
) -> Result<bool, CommandError> {
    let admin = client.admin();
    // Without permission to read the limit, the topic gets the default.
    let configs = admin
        .describe_configs(&ConfigResource::Topic(source.to_owned()), false)
        .await
        .unwrap_or_default();
    let limit = configs
        .into_iter()
        .find(|it| it.name == SIZE_LIMIT)
        .and_then(|it| it.value?.parse::<i32>().ok());
    let limit = limit.map(|it| {
        (
            SIZE_LIMIT.to_owned(),
            it.saturating_add(HEADER_BYTES).to_string(),
        )
    });
    let accepts = "errors.deadletterqueue.group.enable".to_owned();
    let configs = [(accepts, "true".to_owned())].into_iter().chain(limit);
    create_like(client, (source, name), configs).await
}

/// Returns whether the topic is new. It has as many partitions and replicas as the source.
pub(crate) async fn create_like(
    client: &Client,
    (source, name): (&str, &str),
    configs: impl Iterator<Item = (String, String)>,
) -> Result<bool, CommandError> {
    let admin = client.admin();
    if admin.describe_topic(name).await.is_ok() {
        return Ok(false);
    }
    let partitions = match admin.describe_topic(source).await {
        Ok(topic) => topic.partitions.clone(),
        Err(error) => return Err(explained(client, source, error).await.into()),
    };
    let topic = NewTopic {
        name: name.to_owned(),
        partitions: partitions.len().try_into().ok(),
        replication_factor: partitions
            .iter()
            .filter_map(|it| it.replicas.len().try_into().ok())
            .min(),
        assignments: Vec::new(),
        configs: configs.collect(),
    };
    match admin.create_topics(&[topic], false).await?.remove(0) {
        Err(error) if error.code() == Some(ErrorCode::TopicAlreadyExists) => Ok(false),
        created => Ok(created.map(|_| true)?),
    }
}
