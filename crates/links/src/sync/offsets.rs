//! Copies the offsets of groups.
//!
//! It reads the offsets, and then the ends of all mirrored partitions. It commits the offsets here when the mirrors are stable
//! up to those ends. So the position of an application is never ahead of its output.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use ottla_client::admin::{CommittedOffset, GroupListing, SHARE_GROUP};
use ottla_client::cluster::TopicMetadata;
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::jobs::forwarded_topic;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};
use tokio::time::{Instant, sleep};

use super::round::Round;
use crate::plan::replaces_offset;

/// How long a round waits for the mirrors. Later rounds check again.
const WAIT_MAX: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

type Offsets = BTreeMap<TopicPartition, CommittedOffset>;
type Ends = BTreeMap<TopicPartition, Offset>;

#[derive(Default)]
pub(super) struct OffsetCopier {
    pending: Option<(Vec<GroupOffsets>, Ends)>,
    /// By group, the source's offsets that were dealt with last.
    copied: BTreeMap<String, Offsets>,
}

#[derive(Clone)]
struct GroupOffsets {
    id: String,
    is_share: bool,
    offsets: Offsets,
}

impl OffsetCopier {
    /// With `is_requested`, it reads the offsets anew even if older ones are still waiting.
    pub(super) async fn copy(
        &mut self,
        round: &mut Round<'_>,
        source: &Client,
        followed: &[Arc<TopicMetadata>],
        is_requested: bool,
    ) -> Result<(), ClientError> {
        if !round.link.prefix.is_empty() {
            round.report.has_copied_offsets = true;
            return Ok(());
        }
        if !self.commit_if_reached(round).await? && !is_requested {
            return Ok(());
        }
        round.report.active_here.clear();
        let groups = read_groups(
            round,
            source,
            &followed.iter().map(|it| &*it.name).collect(),
        )
        .await?;
        let partitions = followed.iter().flat_map(|topic| {
            (0..)
                .take(topic.partitions.len())
                .map(|it| TopicPartition::new(Arc::clone(&topic.name), it))
        });
        let ends = ends(
            source,
            Vec::from_iter(partitions.filter(|_| !groups.is_empty())),
            IsolationLevel::ReadUncommitted,
        )
        .await?;
        self.copied
            .retain(|id, _| groups.binary_search_by(|it| it.id.cmp(id)).is_ok());
        self.pending = Some((groups, ends));
        let deadline = Instant::now() + WAIT_MAX;
        while !self.commit_if_reached(round).await? && Instant::now() < deadline {
            sleep(CHECK_INTERVAL).await;
        }
        round.report.has_copied_offsets = self.pending.is_none();
        Ok(())
    }

    /// Returns whether nothing is pending anymore.
    pub(super) async fn commit_if_reached(
        &mut self,
        round: &mut Round<'_>,
    ) -> Result<bool, ClientError> {
        let Some((groups, wanted)) = &self.pending else {
            return Ok(true);
        };
        let stable = stable_ends(round, wanted).await?;
        if stable.iter().any(|(it, end)| *end < wanted[it])
            && !PlantedBug::OffsetsCopiedAtOnce.is_active()
        {
            return Ok(false);
        }
        let mut groups = groups.clone();
        for group in &mut groups {
            let copied = self.copied.get(&group.id);
            group.offsets.retain(|it, offset| {
                stable.contains_key(it) && copied.and_then(|all| all.get(it)) != Some(offset)
            });
        }
        groups.retain(|it| !it.offsets.is_empty());
        let (here, copied) = (&round.here, &self.copied);
        let commits = Vec::from_iter(groups.iter().map(|it| commit(here, it, copied.get(&it.id))));
        let results: Vec<_> = futures::stream::iter(commits)
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .collect()
            .await;
        let mut failure = None;
        for (group, result) in groups.into_iter().zip(results) {
            match result {
                Ok(()) => self
                    .copied
                    .entry(group.id)
                    .or_default()
                    .extend(group.offsets),
                Err(error)
                    if matches!(
                        error.code(),
                        Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup)
                    ) =>
                {
                    round.report.active_here.push(group.id)
                }
                Err(error) => failure = Some(error),
            }
        }
        self.pending = None;
        failure.map_or(Ok(true), Err)
    }

    /// A group without an offset here would start wherever its reset policy says. It gets the source's, or the mirror's end.
    pub(super) async fn fail_over(&mut self, round: &mut Round<'_>) -> Result<(), ClientError> {
        if self.commit_if_reached(round).await? {
            return Ok(());
        }
        let Some((groups, wanted)) = self.pending.take() else {
            return Ok(());
        };
        let stable = stable_ends(round, &wanted).await?;
        for mut group in groups {
            let here = offsets_of(&round.here, &group.id, group.is_share).await?;
            if group
                .offsets
                .iter()
                .any(|(it, offset)| here.get(it) != Some(offset))
            {
                round.report.notes.push(format!("the latest offsets of group {} were not copied, so it continues at earlier ones", group.id));
            }
            let clamp = |(partition, offset): (TopicPartition, CommittedOffset)| {
                let end = *stable
                    .get(&partition)
                    .filter(|_| !here.contains_key(&partition))?;
                Some((
                    partition,
                    if offset.offset <= end {
                        offset
                    } else {
                        CommittedOffset::new(end)
                    },
                ))
            };
            group.offsets = group.offsets.into_iter().filter_map(clamp).collect();
            let result = commit(&round.here, &group, None).await;
            round.note_failure("offsets", result);
        }
        Ok(())
    }
}

/// Returns them ordered by ID. The position of a job is part of its topic.
async fn read_groups(
    round: &mut Round<'_>,
    source: &Client,
    topics: &BTreeSet<&str>,
) -> Result<Vec<GroupOffsets>, ClientError> {
    let (image, link) = (round.image(), round.link);
    if link.groups.is_empty() && !image.job_topics().any(|it| topics.contains(&*it.name)) {
        return Ok(Vec::new());
    }
    let mut listed = source.admin().list_groups(&[]).await?;
    listed.retain(|it| {
        forwarded_topic(&it.id).map_or_else(|| link.selects_group(&it.id), |it| topics.contains(it))
    });
    listed.sort_by(|one, other| one.id.cmp(&other.id));
    let is_share = |it: &GroupListing| it.group_type.eq_ignore_ascii_case(SHARE_GROUP);
    let reads = Vec::from_iter(
        listed
            .iter()
            .map(|it| offsets_of(source, &it.id, is_share(it))),
    );
    let (read, mut groups): (Vec<_>, _) = (
        futures::stream::iter(reads)
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .collect()
            .await,
        Vec::new(),
    );
    for (listing, offsets) in listed.iter().zip(read) {
        let mut offsets = offsets?;
        offsets.retain(|it, _| topics.contains(&*it.topic));
        if !offsets.is_empty() {
            let has_members =
                !["", "empty", "dead"].contains(&listing.state.to_ascii_lowercase().as_str());
            round
                .report
                .active_in_source
                .extend(has_members.then(|| listing.id.clone()));
            groups.push(GroupOffsets {
                id: listing.id.clone(),
                is_share: is_share(listing),
                offsets,
            });
        }
    }
    Ok(groups)
}

/// Without leader epochs, which differ between the clusters.
async fn offsets_of(client: &Client, group: &str, is_share: bool) -> Result<Offsets, ClientError> {
    let read = async {
        if is_share {
            let all = client.admin().share_offsets(group).await?.into_iter();
            return Ok(all
                .filter_map(|(partition, it)| Some((partition, CommittedOffset::new(it.start?))))
                .collect());
        }
        let all = client.admin().group_offsets(group).await?.into_iter();
        all.map(|(partition, it)| {
            Ok((
                partition,
                CommittedOffset {
                    leader_epoch: LeaderEpoch::UNKNOWN,
                    ..it?
                },
            ))
        })
        .collect::<Result<Offsets, ClientError>>()
    };
    match read.await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => Ok(Offsets::new()),
        read => Ok(read?
            .into_iter()
            .filter(|it| it.1.offset >= Offset::ZERO)
            .collect()),
    }
}

/// The coordinator rejects this if the group has members.
async fn commit(
    here: &Client,
    group: &GroupOffsets,
    copied: Option<&Offsets>,
) -> Result<(), ClientError> {
    let (own, mut offsets) = (
        offsets_of(here, &group.id, group.is_share).await?,
        group.offsets.clone(),
    );
    offsets.retain(|it, offset| {
        replaces_offset(offset, own.get(it), copied.and_then(|all| all.get(it)))
    });
    let results = match group.is_share {
        _ if offsets.is_empty() => return Ok(()),
        true => {
            here.admin()
                .set_share_offsets(
                    &group.id,
                    &offsets.into_iter().map(|it| (it.0, it.1.offset)).collect(),
                )
                .await?
        }
        false => {
            here.admin()
                .commit_group_offsets(&group.id, &offsets)
                .await?
        }
    };
    results.into_values().collect()
}

/// The last stable offsets of those partitions that are still mirrors of the link.
async fn stable_ends(round: &Round<'_>, wanted: &Ends) -> Result<Ends, ClientError> {
    let image = round.image();
    let mirrors = BTreeSet::from_iter(image.mirrors_of(round.name).map(|it| &it.0.name));
    let partitions = Vec::from_iter(
        wanted
            .keys()
            .filter(|it| mirrors.contains(&it.topic))
            .cloned(),
    );
    ends(&round.here, partitions, IsolationLevel::ReadCommitted).await
}

async fn ends(
    client: &Client,
    partitions: Vec<TopicPartition>,
    isolation: IsolationLevel,
) -> Result<Ends, ClientError> {
    let asked = partitions
        .into_iter()
        .map(|it| (it, OffsetSpec::Latest))
        .collect();
    let listed = client
        .admin()
        .list_offsets(asked, isolation)
        .await
        .into_iter();
    let end =
        |(partition, listed): (TopicPartition, Result<ottla_client::admin::ListedOffset, _>)| {
            match listed?.offset {
                end if end >= Offset::ZERO => Ok((partition, end)),
                _ => Err(ClientError::rejected(
                    partition.to_string(),
                    ErrorCode::OffsetNotAvailable,
                    None,
                )),
            }
        };
    listed.map(end).collect()
}
