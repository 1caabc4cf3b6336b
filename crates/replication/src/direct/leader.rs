//! The direct path of a leader: it appends batches, has them sent, and commits them.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use ottla_protocol::{LeaderEpoch, NodeId};
use ottla_storage::{LogId, LogIndex};

use super::bundle::BundleBuilder;
use super::handover::DirectState;
use super::outbox::Outbox;
use super::rules::{Leader, Urgency};
use crate::entry::Proposal;
use crate::partition::Partition;
use crate::throttle::PartitionThrottle;
use crate::types::{RaftNodeId, to_raft_log_id};

/// A group in an outbox, with the number of its period of direct leadership.
pub(super) struct QueuedGroup {
    pub(super) partition: Partition,
    period: u64,
}

/// A group whose request is in a bundle.
pub(super) struct SentGroup {
    pub(super) group: QueuedGroup,
    term: LeaderEpoch,
    /// The indexes after the last entry of the request, and after the last one that it commits.
    end: LogIndex,
    committed: LogIndex,
}

impl Partition {
    /// Appends a batch without openraft. Returns the proposal if openraft has to append it instead.
    pub(crate) fn append_directly(&self, proposed: Proposal) -> Option<Proposal> {
        let (state, log) = (&self.state, self.log());
        let Proposal::Batch {
            batch,
            condition,
            ticket,
        } = proposed
        else {
            return Some(proposed);
        };
        let mut direct = state.direct.state.lock();
        let period = direct.rules.period();
        let period = period.or_else(|| self.begin_period(&mut direct));
        let Some((period, id)) = period.and_then(|it| Some((it, direct.rules.append()?))) else {
            state.direct.count(|it| &it.raft_batches);
            return Some(Proposal::Batch {
                batch,
                condition,
                ticket,
            });
        };
        let outcome = log.append_leader(id, batch, condition, state.clock.now_ms());
        state.commits.appended(id.index, outcome, ticket);
        self.enqueue(&mut direct, period, Urgency::Entries);
        if direct.rules.leaves_members_out() {
            state.observers.note_append();
        }
        drop(direct);
        state.direct.count(|it| &it.direct_batches);
        let partition = self.clone();
        log.submit(Box::new(move |written| match written {
            Ok(()) => partition.acknowledge(period, None, id.index.next()),
            Err(_) => {
                // openraft gets the same error for the placeholders, and stops the group.
                partition.stop_direct_appends();
                partition.state.commits.truncated(id.index);
            }
        }));
        None
    }

    /// Begins a period of direct leadership if the group is steady, and returns its number.
    fn begin_period(&self, direct: &mut DirectState) -> Option<u64> {
        if self.state.direct.has_turns() {
            return None;
        }
        let last = self.log().state().last?;
        if !direct.rules.may_lead(last.term, last.index.next())
            || self.leading_epoch() != Some(last.term)
        {
            return None;
        }
        // The members are read last, because they follow from the entries that are applied.
        let (outboxes, voters) = if self.is_sole_replica() {
            (Vec::new(), 1)
        } else {
            self.steady_followers(last)?
        };
        let followers = Vec::from_iter(outboxes.iter().map(|it| it.node));
        direct.rules.lead(last, &followers, voters);
        direct.outboxes = outboxes;
        direct.rules.period()
    }

    /// The outboxes of the live followers and the number of voters, if those followers have the whole log and nothing
    /// else needs openraft.
    fn steady_followers(&self, last: LogId) -> Option<(Vec<Arc<Outbox>>, usize)> {
        let (state, members) = (&self.state, self.state.membership.members());
        let is_plain = !members.is_joint
            && members.learners.is_empty()
            && !members.voters.keys().any(|it| it.is_witness())
            && state.membership.is_voter()
            && !self.log().identity().is_metadata()
            && state.leadership.transfer_duration().is_none()
            && *state.throttle.read() == PartitionThrottle::default();
        let context = state.direct.context.get().filter(|_| is_plain)?;
        let (cluster, metrics) = (context.cluster.upgrade()?, self.raft.metrics());
        let mut outboxes = Vec::new();
        for (node, directory) in members.voters.iter().filter(|it| it.0.0 != state.me.0) {
            if cluster.is_dead(*node) {
                continue;
            }
            let metrics = metrics.borrow_watched();
            if *metrics.replication.as_ref()?.get(&RaftNodeId(node.0))?
                != Some(to_raft_log_id(last))
            {
                return None;
            }
            let group = self.log().identity().group_id;
            outboxes.push(cluster.outboxes().of(&cluster, *node, *directory, group)?);
        }
        let voters = members.voters.len();
        (outboxes.len() + 1 > voters / 2).then_some((outboxes, voters))
    }

    /// Hands the group over if a follower that was left out as dead is alive, so that openraft lets it catch up.
    pub(crate) fn include_live_followers(&self, is_alive: impl Fn(NodeId) -> bool) {
        let voters = self.voters();
        let rules = &mut self.state.direct.state.lock().rules;
        let is_left_out =
            |it: &NodeId| it.0 != self.state.me.0 && rules.end_of(*it).is_none() && is_alive(*it);
        if rules.period().is_some() && voters.iter().any(is_left_out) {
            self.hand_over(rules);
        }
    }

    fn enqueue(&self, direct: &mut DirectState, period: u64, urgency: Urgency) {
        for outbox in &direct.outboxes {
            if direct.rules.enqueue(outbox.node, urgency) {
                let partition = self.clone();
                outbox.push(QueuedGroup { partition, period }, urgency);
            }
        }
    }

    /// A member has synced the log up to `end`. `None` stands for this replica.
    fn acknowledge(&self, period: u64, member: Option<NodeId>, end: LogIndex) {
        let mut direct = self.state.direct.state.lock();
        direct.rules.acknowledged(period, member, end);
        let candidate = direct.rules.commit_candidate();
        let committed = candidate.and_then(|it| self.commit_directly(&mut direct.rules, it));
        if let Some(period) = committed.and(direct.rules.period()) {
            self.enqueue(&mut direct, period, Urgency::Commit);
        }
        let phase = self.log().identity().group_id;
        self.tell_raft(direct.rules.tell_if_due(phase));
        drop(direct);
        if let Some((id, high_watermark)) = committed {
            self.state.commits.applied(id, high_watermark);
        }
    }
}

impl QueuedGroup {
    /// Adds what the follower has not been sent to a bundle. The group returns to the outbox if that does not all fit.
    pub(super) fn add_to(self, bundle: &mut BundleBuilder, outbox: &Outbox) -> Option<SentGroup> {
        let (state, period, node) = (Arc::clone(&self.partition.state), self.period, outbox.node);
        // The lock keeps openraft from truncating the log meanwhile.
        let rules = &mut state.direct.state.lock().rules;
        let unsent = rules.unsent(period, node)?;
        let start = unsent.previous.index.next();
        let frames = match start < unsent.end {
            false => Some(Vec::new()),
            // Entries that are no longer in memory have to be read on another thread.
            true if !state.log.is_recent(start) => None,
            true => state.log.frames(start, unsent.end, bundle.room()).ok(),
        };
        let is_plain =
            |it: &Vec<(ottla_storage::EntryMeta, _)>| it.iter().all(|it| it.0.index_count == 1);
        let Some(frames) = frames.filter(is_plain) else {
            self.partition.hand_over(rules);
            return None;
        };
        let leader = Leader {
            term: unsent.previous.term,
            node: NodeId(state.me.0),
        };
        let end = start + frames.len() as u64;
        let is_added = bundle.add(state.log.identity().group_id, leader, unsent, frames);
        if is_added {
            rules.sent(period, node, end);
        }
        if (!is_added || end < unsent.end) && rules.enqueue(node, Urgency::Entries) {
            let partition = self.partition.clone();
            outbox.push(QueuedGroup { partition, period }, Urgency::Entries);
        }
        is_added.then_some(SentGroup {
            group: self,
            term: leader.term,
            end,
            committed: end.min(unsent.committed.index.next()),
        })
    }

    /// The follower has not taken the group's request, for whatever reason. openraft finds out which.
    pub(super) fn fail(self) {
        let rules = &mut self.partition.state.direct.state.lock().rules;
        if rules.period() == Some(self.period) {
            self.partition.hand_over(rules);
        }
    }
}

impl SentGroup {
    /// The follower has synced the entries of a request that was sent at this time of the lease's clock.
    pub(super) fn succeed(self, follower: NodeId, sent_at: Duration) {
        let QueuedGroup { partition, period } = self.group;
        let (lease, member) = (&partition.state.lease_tracker, RaftNodeId(follower.0));
        lease.record_ack(member, self.term, sent_at);
        lease.record_commit(member, self.term, self.committed);
        partition.acknowledge(period, Some(follower), self.end);
    }
}
