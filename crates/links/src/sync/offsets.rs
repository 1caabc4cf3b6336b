//! Reads the offsets of groups in the source, and holds them until the mirrors have [reached](crate::rules::offsets) them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use ottla_client::admin::{CommittedOffset, GroupListing, SHARE_GROUP};
use ottla_client::limits::GROUPS_IN_FLIGHT_MAX;
use ottla_client::{Client, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_metadata::config::forwarding_targets;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::Offset;
use ottla_protocol::extensions::job_definition::{CAPTURE_TOPIC, job_targets};
use ottla_protocol::extensions::jobs::{ID_PREFIX, forwarded_topic};
use ottla_protocol::extensions::links::{MirrorState, Remedy};
use ottla_protocol::extensions::state::StateKind::{Jobs, Offsets as OffsetsKind};
use tokio::time::{Instant, sleep};

use super::commits::{Committer, GroupOffsets, Offsets, read_offsets};
use super::round::Round;
use crate::error::LinkError;
use crate::rules::offsets::{BlockedPartition, PartitionFacts, Reach, reach};
use crate::rules::ownership::Relation;

/// How long a round waits for the mirrors. Later rounds check again.
const WAIT_MAX: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// A transaction writes its markers within this time after its offsets have become visible, unless the source lists it as
/// unfinished. That list can be incomplete, because it needs a permission for each transactional ID.
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// A partition that has waited for this long is reported as blocked, and the offsets of groups are read again.
const BLOCKED_AFTER: Duration = Duration::from_secs(30);

/// It lacks the partitions whose leaders have not responded.
pub(crate) type Ends = BTreeMap<TopicPartition, Offset>;

#[derive(Default)]
pub(super) struct OffsetCopier {
    pending: Option<Snapshot>,
    committer: Committer,
    waiting_since: BTreeMap<TopicPartition, Instant>,
    /// When the last snapshot was read of which nothing was held back, or when this controller began to copy.
    complete_ms: Option<i64>,
    has_completed: bool,
    obstacle: Option<String>,
}

/// The offsets of all groups at one moment.
struct Snapshot {
    groups: Vec<GroupOffsets>,
    read_at: Instant,
    read_ms: i64,
    partitions: Vec<TopicPartition>,
    ends: Ends,
    settled_ends: Option<Ends>,
    /// Their ends here prove nothing.
    doubtful: BTreeSet<TopicPartition>,
}

impl OffsetCopier {
    /// A command gets the current offsets, even if older ones are still waiting.
    pub(super) async fn copy(
        &mut self,
        round: &mut Round<'_>,
        source: &Client,
    ) -> Result<(), LinkError> {
        let has_jobs = || {
            round
                .image()
                .job_topics()
                .any(|it| round.followed.contains_key(&it.name))
        };
        let is_asked =
            !round.link.groups.is_empty() || round.relation() == Relation::Primary || has_jobs();
        if !round.link.prefix.is_empty() || round.followed.is_empty() || !is_asked {
            *self = OffsetCopier::default();
            round.report.has_copied_offsets = true;
            return Ok(());
        }
        self.complete_ms
            .get_or_insert(round.runner.broker.clock.now_ms());
        let (problems, notes, differences) = (
            round.report.problems.len(),
            round.report.notes.len(),
            round.report.differences.len(),
        );
        if self.advance(round, Some(source)).await?.is_some() && !round.is_requested {
            return Ok(());
        }
        // The newer offsets say all that the older ones have said.
        round.report.problems.truncate(problems);
        round.report.notes.truncate(notes);
        round.report.differences.truncate(differences);
        round.report.active_here.clear();
        self.pending = Some(read_snapshot(round, source).await?);
        let began = Instant::now();
        while let Some(worst) = self.advance(round, Some(source)).await? {
            let is_settling = worst == Reach::Unsettled && round.request.is_final();
            if began.elapsed()
                > WAIT_MAX
                    + if is_settling {
                        SETTLING_TIME
                    } else {
                        Duration::ZERO
                    }
            {
                return Ok(());
            }
            sleep(CHECK_INTERVAL.max(began.elapsed() / 8)).await;
        }
        round.report.has_copied_offsets = true;
        Ok(())
    }

    /// The mirrors may have reached the ends that were read last, and the offsets here must not expire.
    pub(super) async fn continue_without_source(
        &mut self,
        round: &mut Round<'_>,
    ) -> Result<(), LinkError> {
        self.waiting_since.clear();
        if !round.link.groups.is_empty() && round.image().mirrors_of(round.name).next().is_some() {
            self.complete_ms
                .get_or_insert(round.runner.broker.clock.now_ms());
        }
        self.advance(round, None).await?;
        self.committer.keep_alive(round).await
    }

    pub(super) fn describe(&self, round: &mut Round<'_>) {
        round.report.knows_offsets_age = self.has_completed;
        round.report.offsets_read_ms = self.complete_ms;
        round.report.offsets_obstacle.clone_from(&self.obstacle);
    }

    /// Commits the pending offsets if the mirrors have reached them. Otherwise, it returns what they wait for.
    async fn advance(
        &mut self,
        round: &mut Round<'_>,
        source: Option<&Client>,
    ) -> Result<Option<Reach>, LinkError> {
        let Some(snapshot) = &mut self.pending else {
            return Ok(None);
        };
        let image = round.image();
        let mirrors = BTreeSet::from_iter(image.mirrors_of(round.name).map(|it| &it.0.name));
        let is_followed = |it: &Arc<str>| {
            mirrors.contains(it) && (source.is_none() || round.followed.contains_key(it))
        };
        snapshot.partitions.retain(|it| is_followed(&it.topic));
        for group in &mut snapshot.groups {
            group.offsets.retain(|it, _| is_followed(&it.topic));
        }
        if source.is_some() {
            snapshot.doubtful.clone_from(&round.doubtful);
        }
        let mut stable_ends = ends(
            &round.here,
            &snapshot.partitions,
            IsolationLevel::ReadCommitted,
        )
        .await;
        stable_ends.retain(|it, _| !snapshot.doubtful.contains(it));
        let facts = |snapshot: &Snapshot, it: &TopicPartition| PartitionFacts {
            source_end: snapshot.ends.get(it).copied(),
            settled_source_end: snapshot
                .settled_ends
                .as_ref()
                .and_then(|ends| ends.get(it).copied()),
            stable_end: stable_ends.get(it).copied(),
            ..PartitionFacts::default()
        };
        let open = Vec::from_iter(
            snapshot
                .partitions
                .iter()
                .filter(|it| reach(facts(snapshot, it)) != Reach::Reached)
                .cloned(),
        );
        let mut stuck = BTreeSet::new();
        if let Some(source) = source.filter(|_| !open.is_empty()) {
            snapshot.complete(source, &open).await;
            stuck = blocked_partitions(round, &open, &mut self.waiting_since).await?;
        } else if source.is_some() {
            self.waiting_since.clear();
        }
        let mut own_ends = ends(&round.here, &open, IsolationLevel::ReadUncommitted).await;
        own_ends.retain(|it, _| !snapshot.doubtful.contains(it));
        let (mut blocked, mut waiting) = (Vec::<BlockedPartition>::new(), None);
        for partition in open
            .into_iter()
            .filter(|_| !PlantedBug::OffsetsCopiedAtOnce.is_active())
        {
            let end = own_ends.get(&partition).copied();
            match reach(PartitionFacts {
                end,
                is_blocked: stuck.contains(&partition),
                ..facts(snapshot, &partition)
            }) {
                Reach::Reached => {}
                Reach::Blocked => blocked.push((partition, end)),
                Reach::Unsettled => {
                    _ = waiting.get_or_insert((
                        Reach::Unsettled,
                        format!("{partition} has an open transaction"),
                    ))
                }
                Reach::Behind => {
                    waiting = Some((Reach::Behind, format!("{partition} has not caught up")))
                }
            }
        }
        if let Some((worst, obstacle)) = waiting {
            self.obstacle = Some(obstacle);
            return Ok(Some(worst));
        }
        let snapshot = self.pending.take().expect("it was just used");
        let held = self
            .committer
            .commit_all(round, snapshot.groups, &blocked)
            .await?;
        self.obstacle = held.map(|it| format!("{it} is blocked"));
        if self.obstacle.is_none() {
            (self.complete_ms, self.has_completed) = (Some(snapshot.read_ms), true);
        }
        Ok(None)
    }

    /// A group without an offset here would start wherever its reset policy says. It gets the source's, or the mirror's end.
    pub(super) async fn fail_over(&mut self, round: &mut Round<'_>) -> Result<(), LinkError> {
        self.advance(round, None).await?;
        let Some(snapshot) = self.pending.take() else {
            return Ok(());
        };
        let mut stable = ends(
            &round.here,
            &snapshot.partitions,
            IsolationLevel::ReadCommitted,
        )
        .await;
        stable.retain(|it, _| !snapshot.doubtful.contains(it));
        for mut group in snapshot.groups {
            let here = read_offsets(&round.here, &group.id, group.is_share, &Ends::new())
                .await?
                .0;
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
            group.offsets = std::mem::take(&mut group.offsets)
                .into_iter()
                .filter_map(clamp)
                .collect();
            let result = group.commit(&round.here, &group.offsets).await;
            round.note_failure(OffsetsKind, "offsets", result);
        }
        Ok(())
    }
}

impl Snapshot {
    /// Any end that is read later serves as well as a missing one.
    async fn complete(&mut self, source: &Client, open: &[TopicPartition]) {
        if self.settled_ends.is_none() && self.read_at.elapsed() >= SETTLING_TIME {
            let listed = source.admin().list_transactions().await;
            let is_settled =
                listed.is_ok_and(|all| all.iter().all(|it| it.state != "PrepareCommit"));
            self.settled_ends = is_settled.then(Ends::new);
        }
        for known in [Some(&mut self.ends), self.settled_ends.as_mut()]
            .into_iter()
            .flatten()
        {
            let missing = Vec::from_iter(open.iter().filter(|it| !known.contains_key(it)).cloned());
            known.extend(ends(source, &missing, IsolationLevel::ReadUncommitted).await);
        }
    }
}

async fn blocked_partitions(
    round: &Round<'_>,
    open: &[TopicPartition],
    waiting_since: &mut BTreeMap<TopicPartition, Instant>,
) -> Result<BTreeSet<TopicPartition>, LinkError> {
    let topics = round
        .here
        .admin()
        .describe_link(round.name)
        .await?
        .map(|it| it.topics)
        .unwrap_or_default();
    let (before, mut blocked) = (std::mem::take(waiting_since), BTreeSet::new());
    for partition in open {
        let status = topics
            .get(&*partition.topic)
            .and_then(|it| it.partitions.get(partition.partition as usize));
        let since = before.get(partition).copied().unwrap_or_else(Instant::now);
        match status.map(|it| it.state) {
            Some(MirrorState::Stopped) => _ = blocked.insert(partition.clone()),
            Some(MirrorState::Waiting) => {
                waiting_since.insert(partition.clone(), since);
                blocked.extend((since.elapsed() >= BLOCKED_AFTER).then(|| partition.clone()));
            }
            _ => {}
        }
    }
    Ok(blocked)
}

/// Whether the link copies the offsets of a group. The position of a job belongs to its topic, and that of a capture to its table.
fn is_selected(round: &Round<'_>, id: &str, copied_jobs: &BTreeSet<String>) -> bool {
    match forwarded_topic(id) {
        Some(topic) => round.followed.contains_key(topic),
        None if round
            .groups
            .get(id)
            .is_some_and(|it| it.configs.contains_key(CAPTURE_TOPIC)) =>
        {
            false
        }
        None => round.link.selects_group(id) || copied_jobs.contains(id),
    }
}

/// A standby also asks for the groups that it has copied earlier, because a list can miss those of a coordinator that is down.
async fn list_selected(
    round: &Round<'_>,
    source: &Client,
) -> Result<BTreeMap<String, GroupListing>, LinkError> {
    let mut listed = BTreeMap::new();
    if round.relation() == Relation::Primary {
        let owned = round.owned(OffsetsKind);
        let own = round
            .here
            .admin()
            .list_groups(&[])
            .await?
            .into_iter()
            .filter(|it| owned.contains(&it.id));
        listed.extend(own.map(|it| {
            (
                it.id.clone(),
                GroupListing {
                    state: String::new(),
                    ..it
                },
            )
        }));
    }
    listed.extend(
        source
            .admin()
            .list_groups(&[])
            .await?
            .into_iter()
            .map(|it| (it.id.clone(), it)),
    );
    let copied_jobs = round.owned(Jobs);
    let gone = Vec::from_iter(
        round
            .owned(OffsetsKind)
            .into_iter()
            .filter(|it| !listed.contains_key(it)),
    );
    round.set_owned(OffsetsKind, &gone, false).await?;
    listed.retain(|id, _| is_selected(round, id, &copied_jobs));
    Ok(listed)
}

async fn read_snapshot(round: &mut Round<'_>, source: &Client) -> Result<Snapshot, LinkError> {
    let read_ms = round.runner.broker.clock.now_ms();
    let listed = list_selected(round, source).await?;
    let all = round.followed.values().flat_map(|topic| {
        (0..)
            .take(topic.partitions.len())
            .map(|it| TopicPartition::new(Arc::clone(&topic.name), it))
    });
    let partitions = Vec::from_iter(all.filter(|_| !listed.is_empty()));
    let is_share = |it: &GroupListing| it.group_type.eq_ignore_ascii_case(SHARE_GROUP);
    let mut earlier_ends = Ends::new();
    if listed.values().any(is_share) {
        earlier_ends = ends(source, &partitions, IsolationLevel::ReadUncommitted).await;
    }
    let reads = Vec::from_iter(
        listed
            .values()
            .map(|it| read_offsets(source, &it.id, is_share(it), &earlier_ends)),
    );
    let read: Vec<_> = futures::stream::iter(reads)
        .buffered(GROUPS_IN_FLIGHT_MAX)
        .collect()
        .await;
    let (mut groups, topics) = (
        Vec::new(),
        Arc::new(round.followed.keys().cloned().collect()),
    );
    for (listing, read) in listed.values().zip(read) {
        let id = listing.id.clone();
        let (mut offsets, repeated) = match read {
            Ok(read) => read,
            Err(why) => {
                round.add_problem(
                    OffsetsKind,
                    None,
                    Remedy::Other,
                    format!("cannot copy the offsets of group {id}: {why}"),
                );
                continue;
            }
        };
        offsets.retain(|it, _| round.followed.contains_key(&it.topic));
        let has_members =
            !["", "empty", "dead"].contains(&listing.state.to_ascii_lowercase().as_str());
        if has_members && !offsets.is_empty() && !id.starts_with(ID_PREFIX) {
            round.report.active_in_source.push(id.clone());
        } else if repeated > 0 && !offsets.is_empty() {
            round.report.notes.push(format!("share group {id} will get up to {repeated} finished records again, because only its start offsets can be copied"));
        }
        groups.push(for_this_cluster(
            round,
            &topics,
            (id, is_share(listing)),
            offsets,
        ));
    }
    let read_at = Instant::now();
    let ends = ends(source, &partitions, IsolationLevel::ReadUncommitted).await;
    Ok(Snapshot {
        groups,
        read_at,
        read_ms,
        partitions,
        ends,
        settled_ends: None,
        doubtful: round.doubtful.clone(),
    })
}

fn for_this_cluster(
    round: &Round<'_>,
    topics: &Arc<BTreeSet<Arc<str>>>,
    (id, is_share): (String, bool),
    mut offsets: Offsets,
) -> GroupOffsets {
    let image = round.image();
    for (partition, offset) in offsets.iter_mut().filter(|_| id.starts_with(ID_PREFIX)) {
        // The position of a job names the ID of its topic, which a mirror cannot always have.
        if let Some(mirror) = image.topic(&partition.topic) {
            offset.metadata = offset.metadata.replace(
                &round.followed[&partition.topic].id.to_string(),
                &mirror.id.to_string(),
            );
        }
    }
    let written = match forwarded_topic(&id).and_then(|it| image.topic(it)) {
        Some(topic) => forwarding_targets(&topic.configs)
            .map(str::to_owned)
            .collect(),
        None => image
            .group_configs(&id)
            .into_iter()
            .flat_map(job_targets)
            .map(str::to_owned)
            .collect(),
    };
    GroupOffsets {
        id,
        is_share,
        offsets,
        written,
        topics: Arc::clone(topics),
    }
}

pub(crate) async fn ends(
    client: &Client,
    partitions: &[TopicPartition],
    isolation: IsolationLevel,
) -> Ends {
    if partitions.is_empty() {
        return Ends::new();
    }
    let asked = partitions
        .iter()
        .map(|it| (it.clone(), OffsetSpec::Latest))
        .collect();
    let listed = client
        .admin()
        .list_offsets(asked, isolation)
        .await
        .into_iter();
    listed
        .filter_map(|(partition, it)| {
            Some((partition, it.ok()?.offset)).filter(|it| it.1 >= Offset::ZERO)
        })
        .collect()
}
