//! The group monitor: announces the groups that are led here, starts elections where a leader is missing,
//! and changes memberships step by step.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_protocol::types::NodeId;
use tokio::task::yield_now;
use tokio::time::{sleep, sleep_until, timeout};

use super::commit_announcer::CommitAnnouncer;
use super::delay_log::DelayLog;
use super::disk_monitor::DiskMonitor;
use super::elections::{CampaignState, ElectionPlanner, GroupElectionState};
use super::handle::Cluster;
use super::in_sync::InSyncTracker;
use super::leadership_log::LeadershipLog;
use super::pass_schedule::{PassDuties, PassSchedule, early_pass_delay};
use super::registry::HostedReplica;
use super::replica_conditions::ReplicaCondition;
use crate::group_leaders::GroupLeader;
use crate::members::{MembershipStep, is_different_directory, next_step};
use crate::partition::Partition;

/// A pass visits this many groups at a time, and lets the heartbeats run in between. A heartbeat waits for about ten steps.
const GROUPS_PER_STEP: usize = 16;
/// How long a change of members may take before it is tried again.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// A new replica learns from the log that its key index lacks the records in the object store, so it can catch up before it has
/// reported that. It checks twice a second.
const INDEX_REPORT_DELAY: Duration = Duration::from_secs(3);

/// The monitor's state between passes.
#[derive(Default)]
struct GroupMonitor {
    /// The groups that are not idle.
    active: BTreeSet<u64>,
    alive: BTreeSet<NodeId>,
    delay_log: DelayLog,
    disks: DiskMonitor,
    elections: ElectionPlanner,
    in_sync: InSyncTracker,
    commit_announcer: CommitAnnouncer,
    leadership_log: LeadershipLog,
    schedule: PassSchedule,
}

/// Monitors all groups, forever.
pub(super) async fn monitor_groups(cluster: Arc<Cluster>) {
    let mut monitor = GroupMonitor::default();
    let mut due = cluster.next_tick(cluster.timing.pass_interval);
    loop {
        let is_early = tokio::select! {
            biased;
            () = sleep_until(due) => false,
            () = cluster.active_groups.pass_requested() => true,
        };
        if is_early {
            sleep(early_pass_delay(monitor.elections.leaderless_count())).await;
        }
        monitor.run_pass(&cluster, is_early).await;
        if !is_early {
            let rests = monitor.active.is_empty();
            due = cluster.next_tick(cluster.timing.pass_interval * if rests { 2 } else { 1 });
        }
    }
}

impl GroupMonitor {
    async fn run_pass(&mut self, cluster: &Arc<Cluster>, is_early: bool) {
        let now = cluster.clock.boottime();
        let (alive, (returned, restarted)) = {
            let mut liveness = cluster.liveness.lock();
            liveness.check_delay(now);
            (liveness.alive(now), liveness.take_returned())
        };
        self.disks.run_pass(cluster, now);
        let has_returned = !returned.is_empty();
        let alive_changed = has_returned || alive != self.alive;
        if alive_changed {
            self.active.extend(cluster.registry.groups());
        }
        if has_returned {
            self.schedule.broker_returned();
        } else if !self.alive.is_subset(&alive) {
            self.schedule.broker_died(self.active.len());
        }
        self.alive = alive;
        let duties = if is_early {
            PassDuties::default()
        } else {
            self.schedule.next_pass()
        };
        if duties.repeats_commits {
            self.commit_announcer.repeat();
        }
        if duties.wakes_all {
            self.active.extend(cluster.registry.groups());
        }
        let groups = self.take_active(cluster, alive_changed || duties.checks, is_early);
        let mut views = Vec::new();
        for some in groups.chunks(GROUPS_PER_STEP) {
            let (replicas, now) = (self.visit(cluster, some), cluster.clock.boottime());
            // A long pass is not a delay of this broker, because the heartbeats run between its steps.
            cluster.liveness.lock().check_delay(now);
            forget_known_commits(&replicas, &restarted);
            self.in_sync.note_restarts(&replicas, &restarted);
            if has_returned {
                retry_followers(&replicas, &returned);
            }
            if duties.checks {
                self.in_sync.check(&replicas, cluster.me(), now);
                cluster.change_members(&replicas, &self.in_sync, now);
                self.leadership_log.check(&replicas);
                let is_alive = |node: NodeId| self.alive.contains(&node.host());
                self.commit_announcer.check(&replicas, is_alive);
                for (_, replica) in &replicas {
                    replica.partition.include_live_followers(is_alive);
                }
            }
            cluster.announce_leadership(&replicas, &self.in_sync, now);
            for (group, replica) in &replicas {
                match cluster.election_view(*group, replica, now) {
                    Some(view) => views.push(view),
                    None => self.elections.forget(*group),
                }
            }
            if duties.checks {
                self.mark_idle(cluster, &replicas, now);
            }
            if some.len() == GROUPS_PER_STEP {
                yield_now().await;
            }
        }
        cluster.start_elections(&mut self.elections, views);
        if duties.checks {
            self.delay_log.check(&cluster.delays);
            self.leadership_log.end_check();
            self.commit_announcer.end_check();
            self.schedule.checked(groups.len());
            #[cfg(test)]
            {
                *cluster.completed_checks.lock() += 1;
            }
        }
    }

    /// All groups that are not idle, or only those that cannot wait for the next check.
    fn take_active(&mut self, cluster: &Cluster, all: bool, is_early: bool) -> Vec<u64> {
        let mut groups = cluster.active_groups.take_woken();
        self.active.extend(&groups);
        self.active.extend(cluster.active_groups.take_written());
        if all {
            return self.active.iter().copied().collect();
        }
        if !is_early {
            groups.extend(self.elections.waiting_groups());
        }
        groups.into_iter().collect()
    }

    /// The replicas of these groups. Forgets the groups that have none here any more.
    fn visit(&mut self, cluster: &Cluster, groups: &[u64]) -> Vec<(u64, Arc<HostedReplica>)> {
        let mut replicas = Vec::with_capacity(groups.len());
        let mut gone = Vec::new();
        for group in groups {
            match cluster.registry.get(*group) {
                // A witness only answers.
                Some(replica) if !replica.partition.log().identity().is_witness() => {
                    replica.partition.state.observers.rearm();
                    replicas.push((*group, replica));
                }
                Some(_) | None => gone.push(*group),
            }
        }
        for group in &gone {
            self.active.remove(group);
            self.elections.forget(*group);
            self.in_sync.forget(*group);
            self.commit_announcer.forget(*group);
            self.leadership_log.forget(*group);
        }
        cluster.announce(gone.into_iter().map(|group| (group, None)));
        replicas
    }

    /// Marks those of these groups as idle that need no further work.
    fn mark_idle(
        &mut self,
        cluster: &Cluster,
        replicas: &[(u64, Arc<HostedReplica>)],
        now: Duration,
    ) {
        for (group, replica) in replicas {
            let is_done = match cluster.campaign_state(*group, replica, now) {
                CampaignState::Led => true,
                CampaignState::LedLocally => self.is_settled(cluster, *group, replica),
                CampaignState::Unannounced
                | CampaignState::Leaderless
                | CampaignState::MustNotVote
                | CampaignState::ElectionPending => false,
            };
            if is_done && cluster.is_leadership_confirmed(*group, replica, now) {
                self.active.remove(group);
            }
        }
    }

    /// Whether the live followers of a group that is led here have the whole log, and its members are the planned ones. A
    /// broker's return wakes all groups.
    fn is_settled(&self, cluster: &Cluster, group: u64, replica: &HostedReplica) -> bool {
        let partition = &replica.partition;
        if partition.is_sole_replica() {
            return true;
        }
        let next_index = partition.log().state().next_index;
        let is_as_wanted = || {
            let wanted = replica.planned_members();
            wanted.is_none_or(|wanted| partition.current_members().matches(&wanted))
        };
        let is_alive = |node: NodeId| self.alive.contains(&node.host());
        self.commit_announcer.is_announced(group, next_index)
            && self
                .in_sync
                .is_fully_replicated(group, next_index, is_alive)
            && partition.state.leadership.transfer_duration().is_none()
            && !cluster.changing_members.lock().contains(&group)
            && is_as_wanted()
    }
}

/// A broker that has restarted may have lost the commit indexes that it had acknowledged.
fn forget_known_commits(replicas: &[(u64, Arc<HostedReplica>)], restarted: &BTreeSet<NodeId>) {
    for broker in restarted {
        for (_, replica) in replicas {
            replica
                .partition
                .state
                .lease_tracker
                .forget_commits_of(*broker);
        }
    }
}

/// Ends the delays after which the leaders among these replicas would try again to reach their followers on some brokers.
fn retry_followers(replicas: &[(u64, Arc<HostedReplica>)], brokers: &BTreeSet<NodeId>) {
    let partitions = replicas.iter().map(|(_, replica)| &replica.partition);
    let led =
        partitions.filter(|it| it.leader() == Some(NodeId(it.state.me.0)) && !it.is_sole_replica());
    let (led, brokers): (Vec<Partition>, _) = (led.cloned().collect(), brokers.clone());
    tokio::spawn(async move {
        for partition in led {
            partition.retry_followers(&brokers).await;
        }
    });
}

/// Has a replica bootstrap its group or start an election. Raft decides the outcome.
async fn campaign(replica: Arc<HostedReplica>) {
    let log = replica.partition.log();
    let is_empty = log.state().last.is_none() && log.read_vote().is_none();
    if is_empty && !replica.bootstrap_replicas.is_empty() {
        // Every replica that the partition was created with bootstraps the same group, with the same first
        // entry.
        replica
            .partition
            .bootstrap(&replica.bootstrap_replicas)
            .await;
    } else if replica.partition.is_transfer_stuck() {
        // The successor may only be slow, so the election is left to a later pass.
        replica.partition.step_down().await;
    } else {
        replica.partition.start_election();
    }
}

async fn run_membership_change(
    cluster: Arc<Cluster>,
    group: u64,
    partition: Partition,
    step: MembershipStep,
) {
    // A change that cannot be committed for lack of a live majority is tried again.
    let time_limit = cluster.delays.at_least(CHANGE_TIMEOUT);
    let _ = timeout(time_limit, partition.change_members(step)).await;
    let was_changing = cluster.changing_members.lock().remove(&group);
    assert!(was_changing, "a group has one change of members at a time");
}

impl Cluster {
    /// Announces which of these groups are led here: those whose leader still reaches a majority, and has a
    /// working disk.
    fn announce_leadership(
        &self,
        replicas: &[(u64, Arc<HostedReplica>)],
        sync: &InSyncTracker,
        now: Duration,
    ) {
        let claims = replicas.iter().map(|(group, replica)| {
            let partition = &replica.partition;
            let gives_up = self.must_give_up(*group, replica);
            partition.state.lease_tracker.set_given_up(gives_up);
            if !partition.is_leader() && !partition.leads_without_space() {
                return (*group, None);
            }
            // A leader whose successor did not take over rejects records until there is a new leader.
            // Without an announcement, the other replicas start an election.
            let heard = self.reaches_majority(&replica.electorate(), now)
                && !partition.is_transfer_stuck()
                && !gives_up;
            partition.state.leadership.set_majority_lost(!heard);
            let leader = heard.then(|| self.local_leader(*group, replica, sync, now));
            (*group, leader)
        });
        self.announce(claims);
    }

    fn local_leader(
        &self,
        group: u64,
        replica: &HostedReplica,
        sync: &InSyncTracker,
        now: Duration,
    ) -> GroupLeader {
        let me = self.me();
        let alive = |node: &NodeId| *node == me || self.liveness.lock().is_alive(*node, now);
        let (gate, epoch) = (
            &replica.partition.state.witness_gate,
            replica.partition.leader_epoch(),
        );
        // A broker with a new disk counts only once its new replica has replaced the old one as a voter.
        let members = replica.partition.state.membership.members();
        let has_new_disk = |node: &NodeId| {
            let present = self.admission().directory_of(*node);
            present.is_some_and(|it| is_different_directory(&it, members.voters.get(node)))
        };
        let in_sync = replica.candidates().into_iter();
        let in_sync = in_sync.filter(|node| {
            let keeps_up = || {
                sync.is_in_sync(group, *node, now, self.timing.replica_lag_max)
                    && !gate.has_passed_over(*node, epoch)
                    && !has_new_disk(node)
                    && !replica.partition.state.membership.is_joining(*node)
                    && !self.is_unusable(*node, group)
            };
            alive(node) && (*node == me || keeps_up())
        });
        GroupLeader {
            node: me,
            epoch,
            in_sync: in_sync.collect(),
        }
    }

    /// Records and announces whether groups are led here.
    fn announce(&self, claims: impl Iterator<Item = (u64, Option<GroupLeader>)>) {
        let claims: Vec<_> = claims.collect();
        for (group, leader) in &claims {
            match leader {
                Some(leader) => self.leaders.record_leader(*group, leader.clone()),
                None => self.leaders.record_resignation(*group, self.me()),
            }
        }
        if self.announcements.lock().update(claims) {
            self.announcement_changes.send_modify(|moves| *moves += 1);
        }
    }

    /// Continues the membership changes of the groups that are led here.
    fn change_members(
        self: &Arc<Self>,
        replicas: &[(u64, Arc<HostedReplica>)],
        sync: &InSyncTracker,
        now: Duration,
    ) {
        for (group, replica) in replicas {
            if replica.partition.is_sole_replica() || !replica.partition.is_leader() {
                continue;
            }
            let Some(wanted) = replica.planned_members() else {
                continue;
            };
            let log = replica.partition.log();
            let indexes_store =
                log.key_index() != Default::default() && !log.remote_list().segments.is_empty();
            let has_index = |node: NodeId| {
                let has_reported = |at| now >= at + INDEX_REPORT_DELAY;
                self.replica_condition(node, *group) != Some(ReplicaCondition::Indexing)
                    && (!indexes_store
                        || sync.first_caught_up(*group, node).is_some_and(has_reported))
            };
            let has_caught_up = |node: NodeId| {
                let mut now_has = replica.partition.follower_next_indexes().into_iter();
                let now_has = now_has.find_map(|(other, next)| (other == node).then_some(next));
                self.is_alive(node.host())
                    && has_index(node)
                    && now_has.is_some_and(|next_index| {
                        sync.has_caught_up(
                            *group,
                            node,
                            next_index,
                            now,
                            self.timing.replica_lag_max,
                        )
                    })
            };
            let members = replica.partition.current_members();
            let is_successor = |node: &NodeId| {
                wanted.voters.contains_key(node)
                    && members.voters.contains_key(node)
                    && has_caught_up(*node)
            };
            let successor = replica.candidates().into_iter().find(is_successor);
            let Some(step) = next_step(self.me(), &members, &wanted, has_caught_up, successor)
            else {
                continue;
            };
            // It could not be committed, and nor could anything after it.
            if let MembershipStep::SetVoters(voters) = &step
                && !self.reaches_majority(&Vec::from_iter(voters.iter().copied()), now)
            {
                continue;
            }
            if self.changing_members.lock().insert(*group) {
                tokio::spawn(run_membership_change(
                    Arc::clone(self),
                    *group,
                    replica.partition.clone(),
                    step,
                ));
            }
        }
    }

    fn reaches_majority(&self, replicas: &[NodeId], now: Duration) -> bool {
        let liveness = self.liveness.lock();
        let heard = replicas
            .iter()
            .filter(|node| node.host() == self.me() || liveness.is_alive(node.host(), now))
            .count();
        heard * 2 > replicas.len()
    }

    /// Starts elections for groups without a leader.
    fn start_elections(&self, elections: &mut ElectionPlanner, views: Vec<GroupElectionState>) {
        let now = self.clock.boottime();
        let alive = self.liveness.lock().alive(now);
        elections.set_excess_delay(self.delays.excess());
        for group in elections.plan(now, self.me(), views, |node| alive.contains(&node)) {
            // The planner may not have seen the group in this pass. Without a live majority, an election could succeed
            // only if the network has merely become slow, and then it would replace a leader that is alive.
            let is_due = |replica: &Arc<HostedReplica>| {
                let view = self.election_view(group, replica, now);
                let is_reached = |voters: &Vec<NodeId>| self.reaches_majority(voters, now);
                view.is_some_and(|it| it.state.delay().is_some())
                    && replica.election_quorums().iter().all(is_reached)
            };
            if let Some(replica) = self.registry.get(group).filter(is_due) {
                // It may wait for the disk, which must not delay the next pass.
                tokio::spawn(campaign(replica));
            }
        }
    }

    /// `None` if the group has a leader, or if this replica cannot become one.
    fn election_view(
        &self,
        group: u64,
        replica: &HostedReplica,
        now: Duration,
    ) -> Option<GroupElectionState> {
        let standing = self.campaign_state(group, replica, now);
        if standing.has_leader() || !replica.may_campaign(self.me()) {
            return None;
        }
        let mut candidates = replica.candidates();
        candidates.retain(|it| *it == self.me() || !self.is_unusable(*it, group));
        candidates.sort_by_cached_key(|it| self.replica_condition(*it, group).is_some());
        let partition = &replica.partition;
        let must_not_vote = partition.may_be_bound_by_lease()
            || partition.log().vote_may_be_stale()
            || self.has_unusable_disk(group);
        Some(GroupElectionState {
            group,
            state: if must_not_vote {
                CampaignState::MustNotVote
            } else if partition.state.is_election_pending() {
                CampaignState::ElectionPending
            } else {
                standing
            },
            term: partition.leader_epoch(),
            candidates,
        })
    }

    fn campaign_state(&self, group: u64, replica: &HostedReplica, now: Duration) -> CampaignState {
        let Some(leader) = replica.partition.leader() else {
            return CampaignState::Leaderless;
        };
        if leader == self.me() {
            return if replica.partition.is_transfer_stuck() {
                CampaignState::Leaderless
            } else {
                CampaignState::LedLocally
            };
        }
        let has_given_up = self.is_unusable(leader, group)
            && !self.has_announced_leadership(group, replica, leader);
        let liveness = self.liveness.lock();
        if liveness.is_dead(leader, now) || has_given_up {
            return CampaignState::Leaderless;
        }
        if liveness.is_alive(leader, now) && !self.has_announced_leadership(group, replica, leader)
        {
            CampaignState::Unannounced
        } else {
            CampaignState::Led
        }
    }

    /// Whether the leader that this replica follows has announced its leadership, or a later leader has.
    fn has_announced_leadership(
        &self,
        group: u64,
        replica: &HostedReplica,
        leader: NodeId,
    ) -> bool {
        let epoch = replica.partition.leader_epoch();
        let claim = self.leaders.get(group);
        claim.is_some_and(|claim| {
            claim.epoch > epoch || claim.epoch == epoch && claim.node == leader
        })
    }

    /// Whether a group's leader is alive and has announced its leadership.
    fn is_leadership_confirmed(&self, group: u64, replica: &HostedReplica, now: Duration) -> bool {
        replica.partition.leader().is_some_and(|leader| {
            let is_alive = leader == self.me() || self.liveness.lock().is_alive(leader, now);
            is_alive && self.has_announced_leadership(group, replica, leader)
        })
    }
}
