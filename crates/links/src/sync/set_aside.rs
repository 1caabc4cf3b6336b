//! Sets aside the records of a mirror that cannot follow its source any more. Each step can be repeated after a crash.
//!
//! 1. The whole mirror is cloned, which copies no records.
//! 2. If the source's topic is gone, the mirror is deleted. Otherwise, it is replaced by a clone of what it shares with the source.
//! 3. The first clone is trimmed to the records that the new mirror lacks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::admin::{AlterConfigOp, CommittedOffset, LinkedTopic, SHARE_GROUP};
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, IsolationLevel, TopicPartition};
use ottla_metadata::image::TopicImage;
use ottla_metadata::operations::{
    CloneSource, CreateTopics, GENERATIONS_MAX, TopicSpec, is_set_aside_from,
};
use ottla_protocol::CleanupPolicy;
use ottla_protocol::extensions::jobs::{ID_PREFIX, forwarded_topic};
use ottla_protocol::extensions::links::{
    MIRROR, MIRROR_SOURCE_ID, MirrorState, MirrorStatus, SET_ASIDE,
};
use ottla_protocol::extensions::state::StateKind;
use ottla_protocol::{ErrorCode, Offset, TopicId};
use tokio::time::{Instant, sleep};

use super::commits::{GroupOffsets, read_offsets};
use super::jobs::hold_captures;
use super::offsets::ends;
use super::round::Round;
use crate::error::{LinkError, cannot_read};
use crate::rules::logs::shared_end;
use crate::source::{epoch_ends, last_batches_differ};

const WAIT_MAX: Duration = Duration::from_secs(30);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Leaves room for a suffix in the 249 characters that a topic's name can have.
const NAME_PART_MAX: usize = 230;
/// Nothing may delete records that were never sent. Those of a deleted topic expire as they would have in that topic.
const KEEPING_CONFIGS: [(&str, &str); 3] = [
    ("retention.ms", "-1"),
    ("retention.bytes", "-1"),
    ("cleanup.policy", "delete"),
];

/// The suffixes of the topics with records that were set aside.
pub(super) const UNSENT: &str = "unsent";
pub(super) const DELETED: &str = "deleted";

/// Replaces a mirror that has stopped by one that can follow `source_topic`.
pub(super) async fn rejoin(
    round: &mut Round<'_>,
    source: &Client,
    mirror: &TopicImage,
    source_topic: &TopicMetadata,
) -> Result<(), LinkError> {
    let status = wait_for(round, &mirror.name, |it| {
        it.state == MirrorState::Following || it.needs_rejoin()
    })
    .await?;
    let (aside, own_ends) = clone_whole(round, mirror, &status, UNSENT).await?;
    let mut shared = Vec::new();
    // The next two clones would be too many generations.
    let may_link = mirror
        .origin
        .as_ref()
        .is_none_or(|it| it.sources.len() + 4 < GENERATIONS_MAX);
    for ((number, status), end) in (0..).zip(&status.partitions).zip(&own_ends) {
        shared.push(match status.state {
            _ if !may_link => Offset::ZERO,
            MirrorState::Following => *end,
            _ => {
                find_shared_end(
                    round,
                    (source, source_topic),
                    TopicPartition::new(mirror.name.clone(), number),
                    (status, *end),
                )
                .await?
            }
        });
    }
    shared.truncate(source_topic.partitions.len());
    hold_captures(round, &mirror.name).await?;
    let trims = trim_offsets(source, source_topic, &shared).await?;
    let own_groups = offsets_of_own_groups(round, &mirror.name, &shared).await?;
    let clone_of = CloneSource {
        topic: aside.clone(),
        end_offsets: shared.clone(),
        replaces_mirror: true,
    };
    create_clone(round, &mirror.name, clone_of, &[]).await?;
    tracing::warn!(link = round.name, topic = %mirror.name, aside, "A link has set aside the records of a mirror");
    round.report.notes.push(format!(
        "the records of {} that the source lacks are in {aside}",
        mirror.name
    ));
    wait_for_ends(round, &mirror.name, &vec![Offset::ZERO; shared.len()]).await?;
    for group in own_groups {
        if let Err(why) = group
            .commit(&round.runner.relay.refreshed(&round.here), &group.offsets)
            .await
        {
            round.report.notes.push(format!(
                "group {} may have lost its offsets in {}: {why}",
                group.id, mirror.name
            ));
        }
    }
    // A compacted mirror may have begun empty, and its source may no longer have all that it had.
    if !mirror
        .configs
        .get("cleanup.policy")
        .is_some_and(|it| CleanupPolicy::parse(it).compact)
    {
        wait_for_ends(round, &mirror.name, &shared).await?;
        let before = (0..)
            .zip(trims)
            .map(|(number, end)| (TopicPartition::new(aside.as_str(), number), end));
        let results = round.here.admin().delete_records(before.collect()).await;
        results.into_values().try_for_each(|it| it.map(drop))?;
    }
    Ok(())
}

/// Where the records begin that only this cluster has. A promotion aborts the transactions that are open in its copy, but this
/// cluster may have committed them, so their records count too.
async fn trim_offsets(
    source: &Client,
    topic: &TopicMetadata,
    shared: &[Offset],
) -> Result<Vec<Offset>, LinkError> {
    let mut all = Vec::new();
    for (number, &end) in (0..).zip(shared) {
        all.push(
            match source
                .admin()
                .first_aborted_at(&TopicPartition::new(topic.name.clone(), number), end)
                .await
            {
                // The source has deleted what would tell.
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => Offset::ZERO,
                first => first?.unwrap_or(end),
            },
        );
    }
    Ok(all)
}

/// The offsets in a mirror that the link would not copy again, moved back into the shared records. A group loses them when the
/// mirror is replaced.
async fn offsets_of_own_groups(
    round: &Round<'_>,
    topic: &str,
    shared: &[Offset],
) -> Result<Vec<GroupOffsets>, LinkError> {
    let (owned, mut all) = (round.owned(StateKind::Offsets), Vec::new());
    for group in round
        .here
        .admin()
        .list_groups(&[])
        .await?
        .into_iter()
        .filter(|it| !owned.contains(&it.id))
    {
        let is_share = group.group_type.eq_ignore_ascii_case(SHARE_GROUP);
        let (read, _) = read_offsets(&round.here, &group.id, is_share, &BTreeMap::new()).await?;
        let offsets = BTreeMap::from_iter(
            read.into_iter()
                .filter(|it| *it.0.topic == *topic)
                .filter_map(|(partition, it)| {
                    let end = *shared
                        .get(partition.partition as usize)
                        .filter(|it| **it > Offset::ZERO)?;
                    // The position of a job names the topic's ID, which may change.
                    let is_kept = it.offset <= end && !group.id.starts_with(ID_PREFIX);
                    Some((
                        partition,
                        if is_kept {
                            it
                        } else {
                            CommittedOffset::new(it.offset.min(end))
                        },
                    ))
                }),
        );
        // A waiting topic's position is more than an offset, and the link always copies it.
        if !offsets.is_empty() && forwarded_topic(&group.id).is_none() {
            all.push(GroupOffsets {
                id: group.id,
                is_share,
                offsets,
                written: Vec::new(),
                topics: Arc::default(),
            });
        }
    }
    Ok(all)
}

/// Deletes a mirror whose source topic is gone, once a clone has its records. A writable topic is made read-only first.
pub(super) async fn remove(
    round: &mut Round<'_>,
    topic: &TopicImage,
    suffix: &str,
) -> Result<(), LinkError> {
    let name = &*topic.name;
    if !topic.configs.contains_key(MIRROR) {
        // With its own ID as that of its source, it follows nothing.
        let changes = [
            (MIRROR, round.name),
            (MIRROR_SOURCE_ID, &topic.id.to_string()),
        ]
        .map(|it| AlterConfigOp::new(it.0, Some(it.1)));
        let errors = round
            .here
            .admin()
            .alter_topic_configs(&[(name.to_owned(), changes.into())])
            .await?;
        errors.into_iter().try_for_each(Err)?;
    }
    let status = wait_for(round, name, |it| it.is_read_only).await?;
    if status
        .partitions
        .iter()
        .any(|it| it.end_offset > Offset::ZERO)
    {
        let aside = clone_whole(round, topic, &status, suffix).await?.0;
        tracing::warn!(
            link = round.name,
            topic = name,
            aside,
            "A link has set aside the records of a mirror"
        );
        round.report.notes.push(format!("the source no longer has the topic {name} of this cluster, whose records are now in {aside}"));
    } else {
        round.report.notes.push(format!("topic {name} has been deleted, because the source does not have it and it had no records"));
    }
    let results = round.here.admin().delete_topics(&[name]).await?;
    Ok(results.into_iter().collect::<Result<(), _>>()?)
}

/// Returns the name of a clone with all records of the mirror that no source has, and where it ends.
async fn clone_whole(
    round: &Round<'_>,
    mirror: &TopicImage,
    status: &LinkedTopic,
    suffix: &str,
) -> Result<(String, Vec<Offset>), LinkError> {
    let image = round.image();
    let own_ends = wait_for_ends(
        round,
        &mirror.name,
        &vec![Offset::ZERO; mirror.partitions.len()],
    )
    .await?;
    let has_all = |ends: &[Offset]| {
        let mut pairs = ends.iter().zip(&own_ends).zip(&status.partitions);
        pairs.all(|((cloned, own), it)| cloned >= own || it.state == MirrorState::Following)
    };
    let earlier = image.topics().filter(|it| is_set_aside_from(it, mirror));
    let mut earlier = earlier
        .filter_map(|it| Some((it.name.to_string(), it.origin.as_ref()?.end_offsets.clone())));
    let (name, cloned_ends) = match earlier.find(|it| has_all(&it.1)) {
        Some(found) => found,
        None => {
            let first = format!(
                "{}.{suffix}",
                &mirror.name[..mirror.name.len().min(NAME_PART_MAX)]
            );
            let mut names =
                std::iter::once(first.clone()).chain((2_u32..).map(|it| format!("{first}.{it}")));
            let name = names
                .find(|it| image.topic(it).is_none())
                .expect("there are fewer topics");
            let clone_of = CloneSource {
                topic: mirror.name.to_string(),
                end_offsets: own_ends.clone(),
                replaces_mirror: false,
            };
            let keeping: &[_] = if suffix == UNSENT {
                &KEEPING_CONFIGS
            } else {
                &[]
            };
            create_clone(
                round,
                &name,
                clone_of,
                &[keeping, &[(SET_ASIDE, &mirror.name)]].concat(),
            )
            .await?;
            (name, own_ends)
        }
    };
    wait_for_ends(round, &name, &cloned_ends).await?;
    Ok((name, cloned_ends))
}

/// It is 0 unless the epochs say where the partition has diverged, and the last batch before that is the same on both sides.
async fn find_shared_end(
    round: &Round<'_>,
    (source, topic): (&Client, &TopicMetadata),
    partition: TopicPartition,
    (status, end): (&MirrorStatus, Offset),
) -> Result<Offset, LinkError> {
    let Some(epoch) = status.diverged_epoch else {
        return Ok(Offset::ZERO);
    };
    let in_source = TopicPartition::new(topic.name.clone(), partition.partition);
    let described = topic
        .partitions
        .get(partition.partition as usize)
        .ok_or(LinkError::NoSuchPartition)?;
    let asked = [(in_source.clone(), epoch, described.leader_epoch)];
    let found = epoch_ends(source, described.leader.ok_or(LinkError::NoLeader)?, &asked).await?;
    let Some(mut found) = found else {
        return Ok(Offset::ZERO);
    };
    let epoch_end = found
        .remove(&in_source)
        .unwrap_or(Err(ErrorCode::UnknownServerError));
    let shared = shared_end(end, Some(epoch_end.map_err(cannot_read)?));
    let differs = last_batches_differ(
        [(&round.here, &partition), (source, &in_source)],
        (shared, true),
    )
    .await?;
    Ok(if differs { Offset::ZERO } else { shared })
}

/// Asks the controller directly, because no client may clone an open transaction or replace a topic.
async fn create_clone(
    round: &Round<'_>,
    name: &str,
    clone_of: CloneSource,
    configs: &[(&str, &str)],
) -> Result<(), LinkError> {
    let broker = &round.runner.broker;
    let topic = TopicSpec {
        name: name.to_owned(),
        id: TopicId(broker.random_uuid()),
        num_partitions: -1,
        replication_factor: -1,
        assignments: Vec::new(),
        auto_replication_factor: false,
        configs: configs
            .iter()
            .map(|it| (it.0.to_owned(), Some(it.1.to_owned())))
            .collect(),
        clone_of: Some(clone_of),
    };
    broker.wait_for_founders().await;
    let creating = broker.metadata.create_topics(CreateTopics {
        topics: vec![topic],
        validate_only: false,
        defaults: broker.dynamic_config.topic_defaults(),
    });
    let outcomes = creating.await.map_err(LinkError::Controller)?;
    Ok(outcomes
        .into_iter()
        .try_for_each(|it| it.result.map(drop))?)
}

/// Waits until all partitions of a mirror have such a status.
async fn wait_for(
    round: &Round<'_>,
    topic: &str,
    is_met: impl Fn(&MirrorStatus) -> bool,
) -> Result<LinkedTopic, LinkError> {
    let began = Instant::now();
    loop {
        let link = round.here.admin().describe_link(round.name).await?;
        let status = link
            .and_then(|mut it| it.topics.remove(topic))
            .filter(|it| it.is_mirror);
        match status.as_ref().map_or(Some(0), |it| {
            it.partitions.iter().position(|it| !is_met(it))
        }) {
            None => return Ok(status.unwrap_or_default()),
            Some(number) if began.elapsed() > WAIT_MAX / 6 => {
                return Err(LinkError::NotReady(format!("{topic}-{number}")));
            }
            Some(_) => sleep(CHECK_INTERVAL).await,
        }
    }
}

/// Waits until each partition has a leader, and at least these records. Returns the ends.
async fn wait_for_ends(
    round: &Round<'_>,
    topic: &str,
    least: &[Offset],
) -> Result<Vec<Offset>, LinkError> {
    let least = BTreeMap::from_iter(
        (0..)
            .zip(least)
            .map(|(number, it)| (TopicPartition::new(topic, number), it)),
    );
    let (partitions, began) = (Vec::from_iter(least.keys().cloned()), Instant::now());
    loop {
        // The topic may be new, or have a new ID.
        let client = round.runner.relay.refreshed(&round.here);
        let found = ends(&client, &partitions, IsolationLevel::ReadUncommitted).await;
        match least.iter().find(|(it, end)| found.get(it) < Some(end)) {
            None => return Ok(found.into_values().collect()),
            Some((partition, _)) if began.elapsed() > WAIT_MAX => {
                return Err(LinkError::NotReady(partition.to_string()));
            }
            Some(_) => sleep(CHECK_INTERVAL).await,
        }
    }
}
