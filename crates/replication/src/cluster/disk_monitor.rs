//! Watches this broker's disks for the group monitor, and decides what a bad disk means for its replicas.
//!
//! | Disk | Leaders | Other replicas |
//! |---|---|---|
//! | failed | stop announcing themselves | reject requests |
//! | stalled | stop announcing themselves and renewing their leases, if the other voters can elect a leader | the same |
//! | slow | hand over only if they have a witness, see [`delays_commits`] | campaign last |
//! | overloaded: producers keep waiting for it | hand over | campaign last |
//! | full | hand over, or else reject records, see [`crate::room`] | campaign last |
//!
//! Replicas also campaign last for a while after a stall or a slow period has ended. This runs on the control thread, and
//! never waits for a disk.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::types::NodeId;
use ottla_storage::{DiskCondition, DiskProbe, DiskSpace, LogDir};
use tokio::task::JoinHandle;

use super::handle::Cluster;
use super::replica_conditions::{Conditions, ReplicaCondition, decode_report};
use crate::room::lacks_majority_with_space;
use crate::transport::{PeerError, RemoteBroker};
use crate::witness::{PATIENCE, replica_group};

/// A stall counts once it has been seen for this long: after a pause of the whole process, every disk seems stalled.
const STALL_CONFIRMED_AFTER: Duration = Duration::from_millis(200);
/// A disk is overloaded when producers have waited for it for this long, without a pause of the following length.
const OVERLOADED_AFTER: Duration = Duration::from_secs(10);
const OVERLOAD_PAUSE: Duration = Duration::from_secs(2);
/// How long replicas remain suspect after their disk has recovered.
const SUSPECT_FOR: Duration = Duration::from_secs(300);
/// The main runtime is blocked if it has not run a task for this long during a stall.
const RUNTIME_BLOCKED_AFTER: Duration = Duration::from_secs(2);
/// How often the replicas on a bad disk are listed again, and slow leaders try to hand over.
const LISTING_INTERVAL: Duration = Duration::from_secs(1);
const HAND_OVER_INTERVAL: Duration = Duration::from_secs(10);

/// This many leaders can send as fast as they can before a follower has to reject records for lack of memory.
const CONNECTIONS_PER_BUDGET: usize = 4;

/// What is remembered of one disk. Pure.
#[derive(Debug, Default)]
struct DiskHistory {
    stall_seen_at: Option<Duration>,
    suspect_until: Duration,
    is_slow: bool,
    space: DiskSpace,
    /// How often producers have waited for the disk, and when the latest series of waits began and ended.
    waits: u64,
    waiting: Option<(Duration, Duration)>,
    condition: Option<ReplicaCondition>,
}

impl DiskHistory {
    fn observe(&mut self, disk: DiskCondition, now: Duration) {
        self.stall_seen_at = disk.is_stalled().then(|| self.stall_seen_at.unwrap_or(now));
        let is_confirmed = |seen_at| now >= seen_at + STALL_CONFIRMED_AFTER;
        let is_stalled = self.stall_seen_at.is_some_and(is_confirmed);
        self.is_slow = matches!(disk, DiskCondition::Slow { .. });
        if is_stalled || self.is_slow || self.is_overloaded() {
            self.suspect_until = now + SUSPECT_FOR;
        }
        self.condition = if disk == DiskCondition::Failed {
            Some(ReplicaCondition::Offline)
        } else if is_stalled {
            Some(ReplicaCondition::Stalled)
        } else {
            (now < self.suspect_until).then_some(ReplicaCondition::Suspect)
        };
    }

    /// Takes the count of the producers' waits.
    fn observe_waits(&mut self, waits: u64, now: Duration) {
        self.waiting
            .take_if(|(_, last)| now > *last + OVERLOAD_PAUSE);
        if std::mem::replace(&mut self.waits, waits) != waits {
            self.waiting = Some((self.waiting.map_or(now, |it| it.0), now));
        }
    }

    fn is_overloaded(&self) -> bool {
        self.waiting
            .is_some_and(|(first, last)| last >= first + OVERLOADED_AFTER)
    }

    /// Whether leaders on this disk may have a reason to hand over.
    fn hinders_leaders(&self) -> bool {
        self.is_slow || self.is_overloaded() || self.space != DiskSpace::Enough
    }

    fn is_stalled(&self) -> bool {
        self.condition == Some(ReplicaCondition::Stalled)
    }
}

/// Whether commits would be faster if a replica on this disk were a follower.
///
/// A commit needs any majority, with or without the leader, so the slow replica's role normally makes no difference. A
/// witness is the exception. It stands in for a slow follower for as long as that lags, but for a slow leader only after
/// each commit has waited in vain.
fn delays_commits(disk: DiskCondition, voters: &[NodeId]) -> bool {
    matches!(disk, DiskCondition::Slow { flush_time } if flush_time > PATIENCE)
        && voters.iter().any(|it| it.is_witness())
}

/// The monitor's state between passes.
#[derive(Default)]
pub(super) struct DiskMonitor {
    /// In the order of [`Cluster::disks`].
    disks: Vec<(DiskProbe, DiskHistory)>,
    /// A task that was given to the main runtime during a stall, and when.
    runtime_check: Option<(JoinHandle<()>, Duration)>,
    is_runtime_blocked: bool,
    next_listing: Duration,
    next_hand_over: Duration,
    next_space_check: Duration,
}

impl DiskMonitor {
    pub(super) fn run_pass(&mut self, cluster: &Cluster, now: Duration) {
        let added = cluster.disks.lock()[self.disks.len()..].to_vec();
        self.disks
            .extend(added.into_iter().map(|it| (it, DiskHistory::default())));
        let mut has_changed = false;
        for (probe, history) in &mut self.disks {
            let (before, was_stalled, was_slow) =
                (history.condition, history.is_stalled(), history.is_slow);
            let disk = probe.condition().unwrap_or(DiskCondition::Healthy);
            history.observe_waits(probe.producer_waits(), now);
            history.observe(disk, now);
            has_changed |= history.condition != before;
            let space = probe.space();
            has_changed |= std::mem::replace(&mut history.space, space) != space;
            log_change(probe, history, was_stalled, was_slow);
        }
        let is_blocked = self.check_runtime(cluster, now);
        has_changed |= std::mem::replace(&mut self.is_runtime_blocked, is_blocked) != is_blocked;
        let has_bad_disk = self
            .disks
            .iter()
            .any(|(_, it)| it.condition.is_some() || it.space != DiskSpace::Enough);
        if has_changed || has_bad_disk && now >= self.next_listing {
            self.next_listing = now + LISTING_INTERVAL;
            let open = self.list_replicas(cluster);
            let changed = cluster.conditions.write().set_open(open);
            cluster.conditions_changed(changed);
        }
        // Members and live brokers change without a report.
        if now >= self.next_space_check {
            self.next_space_check = now + LISTING_INTERVAL;
            let groups = cluster.conditions.read().groups_with_full_members();
            groups
                .into_iter()
                .for_each(|it| cluster.update_full_members(it));
        }
        if self.disks.iter().any(|(_, it)| it.hinders_leaders()) && now >= self.next_hand_over {
            self.next_hand_over = now + HAND_OVER_INTERVAL;
            let is_overloaded = |directory: &LogDir| {
                let mut disks = self.disks.iter();
                disks.any(|(probe, history)| probe.is_of(directory) && history.is_overloaded())
            };
            cluster.hand_over_from_bad_disks(is_overloaded);
        }
    }

    /// Whether a stalled disk blocks the main runtime, whose threads make small writes themselves. The replicas on all
    /// disks are stalled then.
    fn check_runtime(&mut self, cluster: &Cluster, now: Duration) -> bool {
        if !self.disks.iter().any(|(_, it)| it.is_stalled()) {
            self.runtime_check = None;
            return false;
        }
        if let Some((task, since)) = &self.runtime_check
            && !task.is_finished()
        {
            return now >= *since + RUNTIME_BLOCKED_AFTER;
        }
        self.runtime_check = Some((cluster.main_runtime.spawn(async {}), now));
        false
    }

    fn list_replicas(&self, cluster: &Cluster) -> Conditions {
        let condition = |group| {
            let replica = cluster.registry.get(group)?;
            let directory = replica.partition.log().directory();
            let (_, history) = self.disks.iter().find(|(it, _)| it.is_of(directory))?;
            let log = replica.partition.log();
            let needs_space = || !log.identity().is_witness() && !log.may_use_reserve();
            let condition = match (history.condition, history.space) {
                (Some(condition), _) if condition.is_unusable() => condition,
                _ if self.is_runtime_blocked => ReplicaCondition::Stalled,
                (_, DiskSpace::Full) if needs_space() => ReplicaCondition::Full,
                (_, DiskSpace::Exhausted) if needs_space() => ReplicaCondition::Exhausted,
                (condition, _) => condition?,
            };
            Some((group, condition))
        };
        let groups = cluster.registry.groups().into_iter();
        groups.filter_map(condition).collect()
    }
}

fn log_change(probe: &DiskProbe, history: &DiskHistory, was_stalled: bool, was_slow: bool) {
    let directory = probe.path.display();
    if history.is_stalled() && !was_stalled {
        tracing::warn!(
            %directory,
            "The disk is stalled: a write or sync has not returned for several seconds. Other brokers take over \
             its partitions where they can; check the disk and the kernel log"
        );
    } else if was_stalled && history.condition == Some(ReplicaCondition::Suspect) {
        tracing::info!(%directory, "The stalled disk responds again");
    }
    if history.is_slow && !was_slow {
        tracing::warn!(
            %directory,
            "The disk is slow: its syncs take half a second or more; check what else uses the disk, or replace it"
        );
    }
}

impl Cluster {
    /// What is known to be wrong with a broker's replica of a group.
    pub fn replica_condition(&self, node: NodeId, group: u64) -> Option<ReplicaCondition> {
        self.conditions.read().of(self.me(), node, group)
    }

    /// Sets the groups whose replicas on this broker cannot be opened, and tells the other brokers.
    pub fn set_offline_replicas(&self, groups: BTreeSet<u64>) {
        let changed = self.conditions.write().set_offline(groups);
        self.conditions_changed(changed);
    }

    /// Has the monitor watch this directory, unless it does already.
    pub(super) fn watch_disk(&self, directory: &LogDir) {
        let mut disks = self.disks.lock();
        if !disks.iter().any(|it| it.is_of(directory)) {
            disks.push(directory.probe());
            let share = directory.memory().replication.limit_bytes()
                / CONNECTIONS_PER_BUDGET
                / self.endpoint.lanes();
            self.connection_bytes_max.store(share, Ordering::Relaxed);
        }
    }

    /// Whether the disk of an open replica here is stalled or has failed.
    pub(super) fn has_unusable_disk(&self, group: u64) -> bool {
        let condition = self.conditions.read().of_open(group);
        condition.is_some_and(ReplicaCondition::is_unusable)
    }

    fn hand_over_from_bad_disks(&self, is_overloaded: impl Fn(&LogDir) -> bool) {
        for group in self.registry.groups() {
            let Some(partition) = self.registry.partition(group) else {
                continue;
            };
            let (directory, condition) = (
                partition.log().directory(),
                self.replica_condition(self.me(), group),
            );
            let is_hindered = delays_commits(directory.condition(), &partition.voters())
                || is_overloaded(directory)
                || condition.is_some_and(ReplicaCondition::is_full);
            if is_hindered {
                self.hand_over(group, "the slow or full disk delays the partition's writes");
            }
        }
    }

    /// Transfers leadership to a replica that is in sync and has no condition, if this broker leads and there is one.
    fn hand_over(&self, group: u64, reason: &str) {
        let Some(partition) = self.registry.partition(group).filter(|it| it.is_leader()) else {
            return;
        };
        let in_sync = self
            .leader(group)
            .map_or_else(Arc::default, |it| it.in_sync);
        let is_better =
            |it: &NodeId| self.is_steady(*it) && self.replica_condition(*it, group).is_none();
        if let Some(successor) = in_sync.iter().copied().find(is_better) {
            tracing::info!(partition = %partition.log().name(), %successor, "Transferring leadership, because {reason}");
            tokio::spawn(async move { partition.transfer_leadership(successor).await });
        }
    }

    /// Sets the groups whose replicas on this broker build their key indexes from the object store, and tells the other
    /// brokers. Such a replica hands over its leadership, unless it has only just begun.
    pub fn set_indexing_replicas(&self, groups: &BTreeSet<u64>) {
        let changed = self.conditions.write().set_indexing(groups.clone());
        for group in groups
            .iter()
            .filter(|it| changed.binary_search(it).is_err())
        {
            self.hand_over(*group, "this replica's key index is not complete");
        }
        self.conditions_changed(changed);
    }

    /// Handles a peer's report about its replicas.
    pub(super) fn handle_report(
        &self,
        from: &RemoteBroker,
        body: &[u8],
    ) -> Result<Bytes, PeerError> {
        let report = decode_report(body).ok_or(PeerError::Malformed)?;
        self.set_report(from, report);
        Ok(Bytes::new())
    }

    /// Forgets what an earlier process of this peer has reported.
    pub(super) fn forget_outdated_report(&self, from: &RemoteBroker) {
        let is_outdated = self
            .conditions
            .read()
            .is_outdated(from.node, from.incarnation);
        if is_outdated {
            self.set_report(from, Conditions::new());
        }
    }

    fn set_report(&self, from: &RemoteBroker, report: Conditions) {
        let changed = self
            .conditions
            .write()
            .set_peer(from.node, from.incarnation, report);
        self.conditions_changed(changed);
    }

    /// Tells the replica of a group here which members are on full disks.
    fn update_full_members(&self, group: u64) {
        let Some(partition) = self.registry.partition(group) else {
            return;
        };
        let (voters, condition) = (partition.voters(), |it| self.replica_condition(it, group));
        // This replica's own disk is checked with each proposal, without the delay of a report.
        let is_full =
            |it: NodeId| it != self.me() && condition(it).is_some_and(ReplicaCondition::is_full);
        let is_alive = |it: NodeId| it.host() == self.me() || self.is_alive(it.host());
        let members = partition.state.membership.members();
        let members = members
            .voters
            .keys()
            .chain(members.learners.keys())
            .copied();
        let exhausted = members.filter(|it| condition(*it) == Some(ReplicaCondition::Exhausted));
        let lacks_majority = lacks_majority_with_space(&voters, is_full, is_alive);
        partition
            .state
            .full_members
            .set(lacks_majority, exhausted.collect());
    }

    fn conditions_changed(&self, groups: Vec<u64>) {
        if groups.is_empty() {
            return;
        }
        for group in groups {
            self.update_full_members(group);
            self.active_groups.wake(replica_group(group));
        }
        self.active_groups.request_pass();
    }
}

#[cfg(test)]
mod tests {
    use super::ReplicaCondition::{Offline, Stalled, Suspect};
    use super::*;

    const STALLED: DiskCondition = DiskCondition::Stalled {
        waited: Duration::from_secs(5),
    };

    fn slow(ms: u64) -> DiskCondition {
        let flush_time = Duration::from_millis(ms);
        DiskCondition::Slow { flush_time }
    }

    #[test]
    fn a_disk_is_overloaded_while_producers_keep_waiting_for_it() {
        let mut history = DiskHistory::default();
        let mut is_overloaded_at = |second, waits| {
            history.observe_waits(waits, Duration::from_secs(second));
            history.is_overloaded()
        };
        assert!((1..=10).all(|second| !is_overloaded_at(second, second)));
        assert!(is_overloaded_at(11, 11));
        assert!(is_overloaded_at(13, 11));
        assert!(!is_overloaded_at(14, 12), "a pause ends the series");
    }

    #[test]
    fn replicas_are_suspect_for_five_minutes_after_a_confirmed_stall_or_a_slow_period() {
        let mut history = DiskHistory::default();
        for (at_ms, disk, expected) in [
            (0, STALLED, None),
            (100, DiskCondition::Healthy, None),
            (1_000, STALLED, None),
            (1_200, STALLED, Some(Stalled)),
            (1_300, DiskCondition::Healthy, Some(Suspect)),
            (301_100, DiskCondition::Healthy, Some(Suspect)),
            (301_200, DiskCondition::Healthy, None),
            (400_000, slow(600), Some(Suspect)),
            (699_000, DiskCondition::Healthy, Some(Suspect)),
            (699_100, DiskCondition::Failed, Some(Offline)),
        ] {
            history.observe(disk, Duration::from_millis(at_ms));
            assert_eq!(history.condition, expected, "at {at_ms} ms");
        }
    }

    #[test]
    fn a_slow_leader_delays_commits_only_if_a_witness_could_stand_in_for_it() {
        let three = [1, 2, 3].map(NodeId);
        let with_witness = [NodeId(1), NodeId(2), NodeId(3).witness()];
        assert!(delays_commits(slow(2_500), &with_witness));
        assert!(!delays_commits(slow(600), &with_witness));
        assert!(!delays_commits(slow(2_500), &three));
        assert!(!delays_commits(slow(2_500), &three[..2]));
    }
}
