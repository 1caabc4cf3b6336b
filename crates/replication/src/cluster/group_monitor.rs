//! The group monitor: applies the [rules](super::rules) to the groups that have a replica here, announces those that are led
//! here, starts elections, and changes memberships step by step.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::seed::HashMap;
use ottla_protocol::types::NodeId;
use ottla_storage::LogIndex;
use tokio::task::yield_now;
use tokio::time::{sleep, sleep_until, timeout};

use super::commit_announcer::CommitAnnouncer;
use super::delay_log::DelayLog;
use super::disk_monitor::DiskMonitor;
use super::elections::{ElectionPlanner, GroupElectionState};
use super::handle::Cluster;
use super::in_sync::InSyncTracker;
use super::leadership_log::LeadershipLog;
use super::pass_schedule::{PassDuties, PassSchedule, early_pass_delay};
use super::registry::HostedReplica;
use super::replica_conditions::ReplicaCondition;
use super::rules::{Decision, Memory};
use super::situation::{Surroundings, Verdict};
use super::standing::Brokers;
use crate::group_leaders::GroupLeader;
use crate::members::{MembershipStep, next_step};
use crate::partition::Partition;

/// A pass visits this many groups at a time, and lets the heartbeats run in between. A heartbeat waits for about ten steps.
const GROUPS_PER_STEP: usize = 16;
/// A pass visits this many of the groups that a change of the brokers affects, so that the first elections need not wait for all.
const AFFECTED_PER_PASS: usize = 400;
/// How long a former leader waits to learn from its successor what has become of its entries. Their producers then have to retry.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(1);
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
    /// Idle groups that a change of the brokers may affect, and that no pass has visited since. The most urgent is last.
    affected: Vec<u64>,
    /// As of the start of the last pass.
    brokers: Brokers,
    /// Of the few groups about which the rules remember something.
    memories: HashMap<u64, Memory>,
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
        let (returned, restarted) = {
            let mut liveness = cluster.liveness.write();
            liveness.check_delay(now);
            liveness.take_returned()
        };
        self.disks.run_pass(cluster, now);
        cluster.update_status(now);
        let before = std::mem::replace(&mut self.brokers, cluster.brokers(now));
        let has_returned = !returned.is_empty();
        let brokers_changed = has_returned || self.brokers != before;
        if has_returned {
            self.active.extend(cluster.registry.groups());
        } else if brokers_changed {
            self.note_affected(cluster, &before);
        }
        if has_returned {
            self.schedule.broker_returned();
        } else if self.brokers.has_lost_one_since(&before) {
            self.schedule
                .broker_died(self.active.len() + self.affected.len());
        }
        let duties = if is_early {
            PassDuties::default()
        } else {
            self.schedule.next_pass(cluster.registry.len())
        };
        if duties.repeats_commits {
            self.commit_announcer.repeat();
        }
        if duties.wakes_all {
            self.active.extend(cluster.registry.groups());
        }
        let groups = self.take_active(cluster, brokers_changed || duties.checks, is_early);
        let mut views = Vec::new();
        for some in groups.chunks(GROUPS_PER_STEP) {
            let (replicas, now) = (self.visit(cluster, some), cluster.clock.boottime());
            // A long pass is not a delay of this broker, because the heartbeats run between its steps.
            cluster.liveness.write().check_delay(now);
            forget_known_commits(&replicas, &restarted);
            self.in_sync.note_restarts(&replicas, &restarted);
            if has_returned {
                retry_followers(&replicas, &returned);
            }
            if duties.checks {
                self.in_sync.check(&replicas, cluster.me(), now);
                cluster.change_members(&replicas, &self.in_sync, now);
                self.leadership_log.check(&replicas);
                let is_alive = |node: NodeId| self.brokers.is_alive(node);
                self.commit_announcer.check(&replicas, is_alive);
                for (_, replica) in &replicas {
                    replica.partition.include_live_followers(is_alive);
                }
            }
            self.apply_rules(cluster, &replicas, duties.checks, &mut views);
            if some.len() == GROUPS_PER_STEP {
                yield_now().await;
            }
        }
        self.start_elections(cluster, views);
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

    /// Finds the groups that have to be visited because brokers have failed, or have changed their standing.
    fn note_affected(&mut self, cluster: &Cluster, before: &Brokers) {
        let (me, is_same) = (cluster.me(), |node| {
            self.brokers.of(node) == before.of(node)
        });
        let unvisited = BTreeSet::from_iter(self.affected.drain(..));
        let urgency = |group: u64| {
            let leader = cluster.leaders.get(group).map(|it| it.node);
            // A follower has nothing to do about other followers.
            let is_safe = leader.is_some_and(|it| it != me && is_same(it) && is_same(me));
            if is_safe && !unvisited.contains(&group) {
                return None;
            }
            let is_in_use = cluster.registry.get(group)?.partition.log().is_awake();
            Some((is_in_use, leader != Some(me), Reverse(group)))
        };
        let mut affected =
            Vec::from_iter(cluster.registry.groups().into_iter().filter_map(urgency));
        affected.sort_unstable();
        self.affected = affected.into_iter().map(|(.., group)| group.0).collect();
    }

    /// All groups that are not idle, or only those that cannot wait for the next check.
    fn take_active(&mut self, cluster: &Cluster, all: bool, is_early: bool) -> Vec<u64> {
        let mut groups = cluster.active_groups.take_woken();
        self.active.extend(&groups);
        self.active.extend(cluster.active_groups.take_written());
        let left = self.affected.len().saturating_sub(AFFECTED_PER_PASS);
        groups.extend(self.affected.split_off(left));
        if left > 0 {
            cluster.active_groups.request_pass();
        }
        if all {
            groups.extend(&self.active);
        } else if !is_early {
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
            self.memories.remove(group);
            self.elections.forget(*group);
            self.in_sync.forget(*group);
            self.commit_announcer.forget(*group);
            self.leadership_log.forget(*group);
        }
        cluster.announce(gone.into_iter().map(|group| (group, None)));
        replicas
    }

    /// Applies the rules to these replicas, and adds those that have to campaign to `views`. A check also marks those groups
    /// as idle that need no further work.
    fn apply_rules(
        &mut self,
        cluster: &Cluster,
        replicas: &[(u64, Arc<HostedReplica>)],
        is_check: bool,
        views: &mut Vec<GroupElectionState>,
    ) {
        let now = cluster.clock.boottime();
        let brokers = cluster.brokers(now);
        let mut announcements = Vec::with_capacity(replicas.len());
        for (group, replica) in replicas {
            let verdict = self.decide(cluster, &brokers, *group, replica);
            replica.partition.carry_out(verdict.decision);
            announcements.push((*group, verdict.announcement));
            match verdict.decision {
                Decision::Campaign { state, rank } => views.push(GroupElectionState {
                    is_in_use: replica.partition.log().is_awake(),
                    group: *group,
                    state,
                    term: replica.partition.leader_epoch(),
                    rank,
                }),
                _ => self.elections.forget(*group),
            }
            if self.elections.time_without_leader(*group, now) > SUCCESSOR_TIMEOUT {
                replica.partition.state.commits.truncated(LogIndex::ZERO);
            }
            let is_idle = || match verdict.decision {
                Decision::Follow => true,
                Decision::Lead => self.is_settled(cluster, *group, replica),
                _ => false,
            };
            if is_check && is_idle() {
                self.active.remove(group);
            } else if !self.active.contains(group) && !is_idle() {
                self.active.insert(*group);
            }
        }
        cluster.announce(announcements.into_iter());
    }

    fn decide(
        &mut self,
        cluster: &Cluster,
        brokers: &Brokers,
        group: u64,
        replica: &HostedReplica,
    ) -> Verdict {
        let surroundings = Surroundings {
            cluster,
            brokers,
            in_sync: &self.in_sync,
            now: cluster.clock.boottime(),
        };
        let mut memory = self.memories.remove(&group).unwrap_or_default();
        let verdict = surroundings.decide(group, replica, &mut memory);
        if memory != Memory::Nothing {
            self.memories.insert(group, memory);
        }
        verdict
    }

    fn start_elections(&mut self, cluster: &Cluster, views: Vec<GroupElectionState>) {
        let now = cluster.clock.boottime();
        self.elections.set_excess_delay(cluster.delays.excess());
        self.elections.hurry(cluster.active_groups.take_awaited());
        let due = self.elections.plan(now, views);
        if due.is_empty() {
            return;
        }
        let brokers = cluster.brokers(now);
        for group in due {
            let Some(replica) = cluster.registry.get(group) else {
                continue;
            };
            // The planner may not have seen the group in this pass.
            let decision = self.decide(cluster, &brokers, group, &replica).decision;
            if matches!(decision, Decision::Campaign { state, .. } if state.delay().is_some()) {
                // It may wait for a lock, which must not delay the next pass.
                tokio::spawn(async move { replica.partition.start_election() });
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
        let is_alive = |node: NodeId| self.brokers.is_alive(node);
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
                (node.host() == self.me() || self.is_alive(node.host()))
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
        let liveness = self.liveness.read();
        let heard = replicas
            .iter()
            .filter(|node| node.host() == self.me() || liveness.is_alive(node.host(), now))
            .count();
        heard * 2 > replicas.len()
    }
}
