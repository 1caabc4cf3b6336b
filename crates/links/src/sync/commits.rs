//! Compares the offsets of groups with those here, and commits or deletes what differs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use ottla_client::admin::{CommittedOffset, SHARE_GROUP};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::links::{Remedy, RoundKind};
use ottla_protocol::extensions::state::StateKind::Offsets as OffsetsKind;
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};
use tokio::time::Instant;

use super::offsets::Ends;
use super::round::Round;
use crate::error::LinkError;
use crate::rules::offsets::{
    BlockedPartition, OffsetAction, blocker, offset_action, share_position,
};
use crate::rules::ownership::Relation;

/// Offsets that do not change are committed again this many times in `offsets.retention.minutes`.
const REFRESHES_PER_RETENTION: u32 = 4;

pub(super) type Offsets = BTreeMap<TopicPartition, CommittedOffset>;

/// The offsets that a group has in the source, in the topics that the link copies.
pub(super) struct GroupOffsets {
    pub(super) id: String,
    pub(super) is_share: bool,
    pub(super) offsets: Offsets,
    /// The targets of a job.
    pub(super) written: Vec<String>,
    /// The topics that the link copied when the offsets were read. Nothing is known of others.
    pub(super) topics: Arc<BTreeSet<Arc<str>>>,
}

#[derive(Default)]
pub(super) struct Committer {
    /// By group, the offsets that were last equal on both sides. They tell a reset in the source from a group that has moved here.
    copied: BTreeMap<String, Offsets>,
    refreshed_at: Option<Instant>,
}

/// What has become of the offsets of one group.
#[derive(Default)]
struct GroupOutcome {
    equal: Offsets,
    /// Each with its offset here.
    ahead: Vec<(TopicPartition, Offset)>,
    /// Each with the partition that holds it back.
    held: Vec<(TopicPartition, TopicPartition)>,
    /// Offsets that differ, and could not be changed because the group has members here.
    refused: Vec<TopicPartition>,
}

fn has_members(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(
            ErrorCode::UnknownMemberId
                | ErrorCode::NonEmptyGroup
                | ErrorCode::GroupSubscribedToTopic
        )
    )
}

impl Committer {
    fn is_refresh_due(&self, round: &Round<'_>) -> bool {
        let retention = Duration::from_millis(
            round
                .runner
                .broker
                .config
                .groups
                .offsets_retention_ms
                .unsigned_abs(),
        );
        self.refreshed_at
            .is_none_or(|it| it.elapsed() >= retention / REFRESHES_PER_RETENTION)
    }

    /// Returns a blocked partition that has held back an offset.
    pub(super) async fn commit_all(
        &mut self,
        round: &mut Round<'_>,
        groups: Vec<GroupOffsets>,
        blocked: &[BlockedPartition],
    ) -> Result<Option<TopicPartition>, LinkError> {
        if round.relation() == Relation::Primary {
            let copied = groups
                .iter()
                .filter(|it| !it.offsets.is_empty())
                .map(|it| it.id.clone());
            round
                .set_owned(OffsetsKind, &Vec::from_iter(copied), true)
                .await?;
        }
        let (refreshes, owned) = (self.is_refresh_due(round), round.owned(OffsetsKind));
        let follows_deletions =
            |id: &String| round.relation() == Relation::Primary && owned.contains(id);
        let groups = Vec::from_iter(
            groups
                .into_iter()
                .filter(|it| !it.offsets.is_empty() || follows_deletions(&it.id)),
        );
        let work = groups.iter().map(|it| {
            it.reconcile(
                round,
                self.copied.get(&it.id),
                blocked,
                (refreshes, follows_deletions(&it.id)),
            )
        });
        let results: Vec<_> = futures::stream::iter(Vec::from_iter(work))
            .buffered(GROUPS_IN_FLIGHT_MAX)
            .collect()
            .await;
        let (mut before, mut held) = (std::mem::take(&mut self.copied), None);
        for (group, result) in groups.into_iter().zip(results) {
            let mut copied = before.remove(&group.id).unwrap_or_default();
            match result {
                Ok(outcome) => {
                    held = held.or(outcome.held.first().map(|it| it.1.clone()));
                    group.report(round, &outcome);
                    copied.extend(outcome.equal);
                }
                Err(why) => round.add_problem(
                    OffsetsKind,
                    None,
                    Remedy::Other,
                    format!("cannot copy the offsets of group {}: {why}", group.id),
                ),
            }
            self.copied.insert(group.id, copied);
        }
        if refreshes {
            self.refreshed_at = Some(Instant::now());
        }
        Ok(held)
    }

    /// Commits the offsets in mirrors again, so that they outlast a long failure of the source.
    pub(super) async fn keep_alive(&mut self, round: &Round<'_>) -> Result<(), LinkError> {
        let image = round.image();
        let mirrors = BTreeSet::from_iter(image.mirrors_of(round.name).map(|it| &it.0.name));
        if !self.is_refresh_due(round) || mirrors.is_empty() || round.link.groups.is_empty() {
            return Ok(());
        }
        for group in round
            .here
            .admin()
            .list_groups(&["Empty".to_owned()])
            .await?
        {
            if round.link.selects_group(&group.id)
                && !group.group_type.eq_ignore_ascii_case(SHARE_GROUP)
            {
                let mut offsets = read_offsets(&round.here, &group.id, false, &Ends::new())
                    .await?
                    .0;
                offsets.retain(|it, _| mirrors.contains(&it.topic));
                // A group that has members by now keeps its offsets by itself.
                if !offsets.is_empty() {
                    let _ = round
                        .here
                        .admin()
                        .commit_group_offsets(&group.id, &offsets)
                        .await;
                }
            }
        }
        self.refreshed_at = Some(Instant::now());
        Ok(())
    }
}

impl GroupOffsets {
    async fn reconcile(
        &self,
        round: &Round<'_>,
        copied: Option<&Offsets>,
        blocked: &[BlockedPartition],
        (refreshes, follows_deletions): (bool, bool),
    ) -> Result<GroupOutcome, ClientError> {
        let here = read_offsets(&round.here, &self.id, self.is_share, &Ends::new())
            .await?
            .0;
        let (mut outcome, mut changed, mut refreshed) =
            (GroupOutcome::default(), Offsets::new(), Offsets::new());
        let mut older = Offsets::new();
        for (partition, offset) in &self.offsets {
            let is_rewound =
                round.request.kind == RoundKind::Rewind && round.request.selects(&partition.topic);
            let source_wins = is_rewound || round.relation() == Relation::Primary;
            let action = offset_action(
                offset,
                here.get(partition),
                copied.and_then(|it| it.get(partition)),
                source_wins,
            );
            let entry = (partition.clone(), offset.clone());
            // The source stays in use when only some topics are promoted, so the other output can still be copied. A group
            // without an offset here would start wherever its reset policy says.
            let request = &round.request;
            let is_promoted_alone = round.is_requested
                && request.is_final()
                && !request.topics.is_empty()
                && request.selects(&partition.topic);
            let may_write_anywhere = !is_promoted_alone
                && here
                    .get(partition)
                    .is_some_and(|it| it.offset < offset.offset);
            match (
                action,
                blocker(
                    (&self.id, &self.written),
                    (partition, offset.offset),
                    blocked,
                    may_write_anywhere,
                ),
            ) {
                (OffsetAction::Keep, _) => refreshed.extend([entry]),
                (OffsetAction::Ahead, _) => outcome.ahead.push((entry.0, here[partition].offset)),
                (OffsetAction::Commit, Some(blocked)) => {
                    // The older offset must not expire meanwhile.
                    older.extend(
                        here.get(partition)
                            .map(|it| (partition.clone(), it.clone())),
                    );
                    outcome.held.push((entry.0, blocked.clone()))
                }
                (OffsetAction::Commit, None) => changed.extend([entry]),
            }
        }
        let is_obsolete = |it: &&TopicPartition| {
            follows_deletions
                && round.followed.contains_key(&it.topic)
                && self.topics.contains(&it.topic)
                && !self.offsets.contains_key(it)
        };
        let obsolete = Vec::from_iter(here.keys().filter(is_obsolete).cloned());
        let changing = async {
            self.delete(
                &round.here,
                &obsolete,
                self.offsets.is_empty() && obsolete.len() == here.len(),
            )
            .await?;
            self.commit(&round.here, &changed).await
        };
        match changing.await {
            Ok(()) => outcome.equal = changed,
            Err(error) if has_members(&error) => {
                outcome.refused = changed.into_keys().chain(obsolete).collect()
            }
            // The source's group was deleted, and is now one of another type. The next round creates it.
            Err(error) if follows_deletions && error.code() == Some(ErrorCode::GroupIdNotFound) => {
                round.here.admin().delete_group(&self.id).await?;
                return Err(error);
            }
            Err(error) => return Err(error),
        }
        if refreshes && !self.is_share {
            // A group that has members keeps its offsets by itself.
            older.extend(refreshed.clone());
            let _ = self.commit(&round.here, &older).await;
        }
        outcome.equal.extend(refreshed);
        Ok(outcome)
    }

    /// Each topic gets one difference of each kind, so that a promotion of other topics is not stopped.
    fn report(&self, round: &mut Round<'_>, outcome: &GroupOutcome) {
        let (id, mut seen) = (&self.id, BTreeSet::new());
        for (partition, here) in outcome
            .ahead
            .iter()
            .filter(|it| seen.insert((0, it.0.topic.clone())))
        {
            let source = self.offsets[partition].offset;
            let text = format!(
                "group {id} is at offset {here} of {partition} here, but at {source} in the source: promote with `--offsets source` or `--offsets here`"
            );
            round.add_difference(
                OffsetsKind,
                Some(&partition.topic),
                Remedy::ChooseOffsets,
                text,
            );
        }
        for (partition, blocked) in outcome
            .held
            .iter()
            .filter(|it| seen.insert((1, it.0.topic.clone())))
        {
            let text = format!(
                "the offsets of group {id} are held back, because {blocked} cannot be copied"
            );
            round.add_difference(OffsetsKind, Some(&partition.topic), Remedy::Wait, text);
        }
        round
            .report
            .active_here
            .extend((!outcome.refused.is_empty()).then(|| id.clone()));
        // In a migration, such a group has moved here already.
        let is_standby = round.relation() == Relation::Primary;
        for partition in outcome
            .refused
            .iter()
            .filter(|it| is_standby && seen.insert((2, it.topic.clone())))
        {
            let text = match id.strip_prefix(ID_PREFIX) {
                Some(job) => format!(
                    "job {job} has run in this cluster, and its position is copied when its session has expired"
                ),
                None => format!(
                    "group {id} has members in this cluster, so its offsets cannot be copied: stop them, or wait until their sessions expire"
                ),
            };
            round.add_difference(OffsetsKind, Some(&partition.topic), Remedy::Wait, text);
        }
    }

    /// The coordinator rejects this if the group has members.
    pub(super) async fn commit(&self, here: &Client, offsets: &Offsets) -> Result<(), ClientError> {
        let results = match self.is_share {
            _ if offsets.is_empty() => return Ok(()),
            true => {
                let starts = offsets
                    .iter()
                    .map(|it| (it.0.clone(), it.1.offset))
                    .collect();
                here.admin().set_share_offsets(&self.id, &starts).await?
            }
            false => here.admin().commit_group_offsets(&self.id, offsets).await?,
        };
        results.into_values().collect()
    }

    async fn delete(
        &self,
        here: &Client,
        partitions: &[TopicPartition],
        is_whole_group: bool,
    ) -> Result<(), ClientError> {
        let results = match self.is_share {
            _ if partitions.is_empty() => return Ok(()),
            _ if is_whole_group => return here.admin().delete_group(&self.id).await,
            // A share group can lose only whole topics, and the commit that follows would not restore those that are equal.
            true => {
                let is_unused =
                    |it: &&TopicPartition| self.offsets.keys().all(|kept| kept.topic != it.topic);
                let unused = Vec::from_iter(partitions.iter().filter(is_unused).cloned());
                if unused.is_empty() {
                    return Ok(());
                }
                here.admin().delete_share_offsets(&self.id, &unused).await?
            }
            false => {
                here.admin()
                    .delete_group_offsets(&self.id, partitions)
                    .await?
            }
        };
        results.into_values().collect()
    }
}

/// Returns them without leader epochs, which differ between the clusters, and how many finished records a share group has beyond
/// them. `earlier_ends` are the ends of the partitions before the call.
pub(super) async fn read_offsets(
    client: &Client,
    group: &str,
    is_share: bool,
    earlier_ends: &Ends,
) -> Result<(Offsets, i64), ClientError> {
    let (mut offsets, mut repeated) = (Offsets::new(), 0_i64);
    let reading = async {
        if is_share {
            for (partition, it) in client.admin().share_offsets(group).await? {
                if let Some((start, finished)) =
                    share_position(it, earlier_ends.get(&partition).copied())
                {
                    repeated = repeated.saturating_add(finished);
                    offsets.insert(partition, CommittedOffset::new(start));
                }
            }
        } else {
            for (partition, it) in client.admin().group_offsets(group).await? {
                offsets.insert(
                    partition,
                    CommittedOffset {
                        leader_epoch: LeaderEpoch::UNKNOWN,
                        ..it?
                    },
                );
            }
        }
        Ok::<_, ClientError>(())
    };
    match reading.await {
        Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
        read => read?,
    }
    offsets.retain(|_, it| it.offset >= Offset::ZERO);
    Ok((offsets, repeated))
}
