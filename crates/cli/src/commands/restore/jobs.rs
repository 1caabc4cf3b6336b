//! Restores jobs. They come back paused, because the old cluster may have delivered more records after the backup.

use std::collections::BTreeMap;

use ottla_client::admin::{AlterConfigOp, CommittedOffset, ConfigResource, Job};
use ottla_client::{Client, ClientError, IsolationLevel};
use ottla_job_rules::position::Position;
use ottla_job_rules::saved::SavedPosition;
use ottla_protocol::extensions::function_state::{KEY_RULE, REBUILDING};
use ottla_protocol::extensions::job_definition::{
    OPERATING_CONFIGS, PLACEMENT, REDRIVE_TOPIC, RESTART, capture_offset_metadata, job_source,
    redrive_topic,
};
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::{
    EXPECTED_OFFSETS, ID_PREFIX, JOB_PRINCIPAL, MISSED, NO_USER, OWN_USER, PAUSED,
    REPEATS_ACCEPTED, is_job_config,
};
use ottla_protocol::{ErrorCode, Offset, ProducerEpoch};

use crate::commands::backup::manifest::{BackedUpGroup, BackedUpOffset, BackupManifest};
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::scan;

/// Whether a topic config would change or reject the records that are restored.
pub(super) fn acts_on_records(name: &str) -> bool {
    is_job_config(name) || name == EXPECTED_OFFSETS
}

/// The jobs of the cluster that read a restored topic, and that the backup does not define. Unless they were paused, they
/// would process all restored records again.
pub(super) async fn live_readers(client: &Client, manifest: &BackupManifest) -> Vec<Job> {
    // Apache Kafka has no jobs, and a user who cannot list them cannot pause them either.
    let mut jobs = client.admin().jobs().await.unwrap_or_default();
    let restored = Vec::from_iter(manifest.jobs().iter().map(Job::group));
    jobs.retain(|job| {
        job.kind != JobKind::Forward
            && !restored.contains(&job.group())
            && manifest.topics.iter().any(|it| *it.name == *job.topic)
    });
    jobs
}

/// Keeps the configs of a job's group only if they define a job whose topic is restored, and makes that job paused. The
/// positions of the `live` jobs are kept too.
pub(super) fn select(manifest: &mut BackupManifest, live: &[Job]) {
    let groups = Vec::from_iter(manifest.jobs().iter().map(Job::group));
    manifest.groups.retain(|it| {
        !it.id.starts_with(ID_PREFIX)
            || groups.contains(&it.id)
            || live.iter().any(|job| job.group() == it.id)
    });
    let topics = &manifest.topics;
    manifest.group_configs.retain(|id, configs| {
        if !id.starts_with(ID_PREFIX) {
            return true;
        }
        let has_redrives =
            redrive_topic(configs).is_some_and(|it| topics.iter().any(|topic| topic.name == it));
        // The offsets that it was to skip may change.
        configs.retain(|name, _| {
            [PLACEMENT, MISSED, KEY_RULE, REBUILDING, REPEATS_ACCEPTED].contains(&name.as_str())
                || name == REDRIVE_TOPIC && has_redrives
                || !OPERATING_CONFIGS.contains(&name.as_str())
        });
        configs.insert(PAUSED.to_owned(), "true".to_owned());
        let source = job_source(configs);
        if let Some(topic) = source.filter(|_| !groups.contains(id)) {
            message!(
                "ottla: job {} is not restored, because its topic {} is not in the backup",
                escaped(&id[ID_PREFIX.len()..]),
                escaped(topic)
            );
        }
        (source.is_some() || configs.contains_key(PLACEMENT)) && groups.contains(id)
    });
}

/// Adds the user of each job to its configs. The job that a restored topic already has is removed while the records are
/// written, so it needs its user again too.
pub(super) async fn add_users(
    client: &Client,
    manifest: &mut BackupManifest,
    takes_over: bool,
) -> Result<(), CommandError> {
    let (admin, mut jobs, mut rejections) = (client.admin(), manifest.jobs(), Vec::new());
    for live in admin.waiting_topics().await.unwrap_or_default() {
        let is_restored = manifest.topics.iter().any(|it| *it.name == *live.topic);
        if is_restored && jobs.iter().all(|it| it.name != live.name) {
            let user = admin.job_user(&live.group()).await?;
            manifest.job_users.extend(user.map(|it| (live.group(), it)));
            jobs.push(live);
        }
    }
    for job in jobs {
        let (group, saved) = (job.group(), manifest.job_users.get(&job.group()));
        let user = if takes_over {
            OWN_USER
        } else {
            saved.map_or(NO_USER, String::as_str)
        };
        let naming = [AlterConfigOp::new(JOB_PRINCIPAL, Some(user))];
        // The cluster checks whether this client may name the user before it finds that there is no such job yet.
        let checked = admin
            .alter_configs(&ConfigResource::Group(group.clone()), &naming, true)
            .await;
        if let Some(error) = checked
            .err()
            .filter(|it| it.code() != Some(ErrorCode::InvalidRequest))
        {
            rejections.push(error.to_string());
        }
        let configs = if job.kind == JobKind::Forward {
            let topic = manifest.topics.iter_mut().find(|it| *it.name == *job.topic);
            topic.map(|it| &mut it.configs)
        } else {
            manifest.group_configs.get_mut(&group)
        };
        if let Some(configs) = configs {
            configs.insert(JOB_PRINCIPAL.to_owned(), user.to_owned());
        }
    }
    if rejections.is_empty() {
        return Ok(());
    }
    rejections.push("the jobs cannot be restored with their users: restore as a super user or with the ALTER permission on the cluster. With --take-over-jobs, they would instead read and write whatever you may, even if their users may not".to_owned());
    Err(CommandError::rejected(&rejections))
}

/// The position in an offset of this group, if it is that of a job.
pub(super) fn position_in(group: &str, committed: &BackedUpOffset) -> Option<Position> {
    group.strip_prefix(ID_PREFIX)?;
    SavedPosition::decode(Offset(committed.offset), &committed.metadata).map(|it| it.position)
}

/// The metadata of a position that no transaction of this cluster has committed.
pub(super) fn metadata_of(position: Position, topic_id: String) -> String {
    SavedPosition {
        topic_id,
        transaction: (-1, ProducerEpoch(-1)),
        position,
    }
    .encode()
}

/// Makes the positions of a job refer to the IDs that its topics have in this cluster.
pub(in crate::commands) async fn with_topic_id(
    client: &Client,
    group: &BackedUpGroup,
) -> Result<BackedUpGroup, ClientError> {
    let mut group = group.clone();
    let mut ids = BTreeMap::new();
    for committed in &mut group.offsets {
        if let Some(position) = position_in(&group.id, committed) {
            if !ids.contains_key(&committed.topic) {
                let described = client.admin().describe_topic(&committed.topic).await?;
                ids.insert(committed.topic.clone(), described.id);
            }
            committed.metadata = metadata_of(position, ids[&committed.topic].to_string());
        }
    }
    Ok(group)
}

/// Returns why the cluster would reject the jobs.
pub(super) async fn check(client: &Client, manifest: &BackupManifest) -> Vec<String> {
    let mut rejections = Vec::new();
    for job in manifest.jobs() {
        rejections.extend(
            client
                .admin()
                .set_job_paused(&job.group(), true, true)
                .await
                .err()
                .map(|it| it.to_string()),
        );
        // A function waits for its topics, and must not hold up the rest of a cluster.
        for target in job
            .written_topics()
            .filter(|_| job.kind != JobKind::Function)
            .filter(|name| manifest.topics.iter().all(|it| it.name != *name))
        {
            if let Err(error) = client.admin().describe_topic(target).await {
                rejections.push(match job.kind {
                    JobKind::Forward => format!("topic {} forwards its records to {target}, so create or restore that topic too: {error}", job.topic),
                    _ => format!("job {} writes to {target}, so create that topic first: {error}", job.name),
                });
            }
        }
    }
    rejections
}

pub(super) async fn pause_all(
    client: &Client,
    manifest: &BackupManifest,
    live: &[Job],
) -> Result<(), ClientError> {
    for job in manifest.jobs().iter().chain(live) {
        client
            .admin()
            .set_job_paused(&job.group(), true, false)
            .await?;
    }
    Ok(())
}

/// A capture would take its restored topic for a new one, and add the rows that its table already has. If the topic exists, the
/// capture also learns where the restored records end, because new records can get offsets that its table has.
pub(in crate::commands) async fn continue_tables(
    client: &Client,
    live: &[Job],
) -> Result<(), ClientError> {
    let (admin, restart_ms) = (client.admin(), ottla_platform::clock::system().now_ms());
    let restart = format!("{restart_ms}:table");
    let change = [AlterConfigOp::new(RESTART, Some(&restart))];
    for job in live.iter().filter(|it| it.kind == JobKind::Capture) {
        let group = ConfigResource::Group(job.group());
        admin.alter_configs(&group, &change, false).await?;
        let count = match admin.describe_topic(&job.topic).await {
            Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => continue,
            topic => topic?.partitions.len(),
        };
        let partitions = Vec::from_iter(scan::partitions_of(&job.topic, count as i32));
        let ranges = scan::ranges(client, &partitions, IsolationLevel::ReadUncommitted).await?;
        let lowered_to = |end| CommittedOffset {
            metadata: capture_offset_metadata(restart_ms, i64::MAX),
            ..CommittedOffset::new(end)
        };
        let ends = ranges.into_iter().map(|it| (it.0, lowered_to(it.1.end)));
        let ends = ends.collect();
        let committed = admin.commit_group_offsets(&job.group(), &ends).await?;
        committed.into_values().collect::<Result<(), _>>()?;
    }
    Ok(())
}
