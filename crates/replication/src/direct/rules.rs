//! The decisions of the direct path, as a pure state machine. An *end* is the index after the last entry of something.

use ottla_platform::planted::PlantedBug;
use ottla_protocol::{LeaderEpoch, NodeId};
use ottla_storage::{LogId, LogIndex};

/// A leader tells openraft of its entries each time that all of its direct followers have about this many more. The simulator's logs are short.
const TOLD_TOGETHER: u64 = if cfg!(ottla_sim) { 4 } else { 256 };
/// It hands the group over when a follower's lag keeps it from telling openraft of this many.
const UNTOLD_MAX: u64 = 4 * TOLD_TOGETHER;

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Leader {
    pub(super) term: LeaderEpoch,
    pub(super) node: NodeId,
}

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct DirectRules {
    mode: Mode,
    /// The last direct entry, until openraft has appended its placeholder.
    unknown: Option<LogId>,
    /// The end of what was committed directly. openraft need not apply it.
    committed: LogIndex,
    applied_by_raft: LogIndex,
    /// From here on, applying an entry only raises the high watermark.
    plain_from: LogIndex,
    /// Counts the events that can make openraft vote or campaign.
    interruptions: u64,
    /// This replica does not lead directly in this term or an earlier one, because it has seen a later one.
    outdated_term: Option<LeaderEpoch>,
    /// The latest period of direct leadership. It outlasts the period, because it says what openraft need not send.
    period: Option<Box<Period>>,
    periods: u64,
}

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
enum Mode {
    #[default]
    Raft,
    Leading,
    Following(Following),
    /// The replica is being closed, or its log has failed.
    Stopped,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Following {
    leader: Leader,
    durable: LogIndex,
    /// The last entry that openraft knows and that of the log, if there is anything to tell.
    untold: Option<(LogId, LogId)>,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Period {
    term: LeaderEpoch,
    start: LogIndex,
    told: LogIndex,
    durable: LogIndex,
    end: LogIndex,
    majority: usize,
    followers: Vec<Follower>,
    /// `followers` has all other members of the group.
    has_all_members: bool,
}

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Follower {
    node: NodeId,
    sent: LogIndex,
    sent_commit: LogIndex,
    acknowledged: LogIndex,
    queued: Option<Urgency>,
}

/// Why a group waits in the outbox for a follower.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub(super) enum Urgency {
    Commit,
    Entries,
}

/// What a follower has not been sent: the entries after `previous` up to `end`, and the commit index.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Unsent {
    pub(super) previous: LogId,
    pub(super) end: LogIndex,
    pub(super) committed: LogId,
}

/// What openraft has to be told: that the entries after `previous` up to `last` are in the log.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) struct Untold {
    pub(super) previous: LogId,
    pub(super) last: LogId,
    /// On a follower, who has sent them, and the last entry that was committed directly.
    pub(super) followed: Option<(Leader, Option<LogId>)>,
}

/// openraft is about to vote or to change the log without knowing all entries.
#[derive(Debug, Eq, PartialEq, thiserror::Error)]
#[error(
    "the replica has to be reopened, because it has received entries up to {0} during a change of its leader or its members"
)]
pub(super) struct UnknownEntries(LogId);

/// The exploration of all interleavings plants the same bugs as the simulator.
fn is_planted(bug: PlantedBug) -> bool {
    #[cfg(test)]
    if model::PLANTED.get() == Some(bug) {
        return true;
    }
    bug.is_active()
}

fn last_before(term: LeaderEpoch, end: LogIndex) -> LogId {
    LogId {
        term,
        index: end - 1,
    }
}

/// The hand-over to openraft.
impl DirectRules {
    /// `end` is that of a log that has just been opened.
    pub(super) fn new(end: LogIndex) -> DirectRules {
        DirectRules {
            plain_from: end,
            ..DirectRules::default()
        }
    }

    /// Ends the direct appends.
    pub(super) fn hand_over(&mut self) -> Option<Untold> {
        let untold = match &self.mode {
            Mode::Raft | Mode::Stopped => return None,
            Mode::Leading => self.period.as_mut().and_then(|it| it.tell(it.end)),
            Mode::Following(following) => following.untold.map(|(previous, last)| {
                let is_newer = self.committed > self.applied_by_raft;
                let committed = is_newer.then(|| last_before(last.term, self.committed));
                Untold {
                    previous,
                    last,
                    followed: Some((following.leader, committed)),
                }
            }),
        };
        self.mode = Mode::Raft;
        untold
    }

    /// Call this after [`hand_over`](Self::hand_over).
    pub(super) fn stop(&mut self) {
        self.mode = Mode::Stopped;
    }

    /// Something other than an append request goes to openraft.
    pub(super) fn interrupt(&mut self) {
        self.interruptions += 1;
    }

    pub(super) fn interruptions(&self) -> u64 {
        self.interruptions
    }

    /// Checks that openraft may save a vote or change the log, whatever has made it do so.
    pub(super) fn admit_change(&mut self) -> Result<(), UnknownEntries> {
        match self.unknown {
            Some(last) if !is_planted(PlantedBug::VoteBeforeLogIsKnown) => {
                self.stop();
                Err(UnknownEntries(last))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn is_unknown_to_raft(&self) -> bool {
        self.unknown.is_some()
    }

    pub(super) fn placeholder_appended(&mut self, id: LogId) {
        self.unknown = self.unknown.filter(|it| *it != id);
    }

    /// openraft has appended an entry that only it can apply.
    pub(super) fn special_appended(&mut self, end: LogIndex) {
        self.plain_from = end;
    }

    pub(super) fn applied_by_raft(&mut self, end: LogIndex) {
        self.applied_by_raft = end;
    }

    pub(super) fn committed(&self) -> LogIndex {
        self.committed
    }

    /// Call this with a result of [`commit_candidate`](Self::commit_candidate) or [`followed`](Self::followed).
    pub(super) fn commit(&mut self, id: LogId) {
        self.committed = self.committed.max(id.index.next());
    }
}

/// The leader.
impl DirectRules {
    /// Whether a leader whose log has this end may begin a period, if openraft has no other work.
    pub(super) fn may_lead(&self, term: LeaderEpoch, end: LogIndex) -> bool {
        self.mode == Mode::Raft && self.applied_by_raft == end && self.outdated_term < Some(term)
    }

    /// `followers` have the whole log, and are a majority of the voters together with this replica.
    pub(super) fn lead(&mut self, last: LogId, followers: &[NodeId], voters: usize) {
        let (end, majority) = (last.index.next(), voters / 2 + 1);
        assert!(self.may_lead(last.term, end) && followers.len() + 1 >= majority);
        let follower = |node: &NodeId| Follower {
            node: *node,
            sent: end,
            sent_commit: end,
            acknowledged: end,
            queued: None,
        };
        self.period = Some(Box::new(Period {
            term: last.term,
            start: end,
            told: end,
            durable: LogIndex::ZERO,
            end,
            majority,
            followers: followers.iter().map(follower).collect(),
            has_all_members: followers.len() + 1 == voters,
        }));
        (self.mode, self.committed) = (Mode::Leading, end);
        self.periods += 1;
    }

    /// The number of the present period. What was begun in another one has no effect.
    pub(super) fn period(&self) -> Option<u64> {
        (self.mode == Mode::Leading).then_some(self.periods)
    }

    /// Whether the latest period lacks a member. If it does not, all followers keep up until the period ends.
    pub(super) fn leaves_members_out(&self) -> bool {
        self.period.as_ref().is_some_and(|it| !it.has_all_members)
    }

    fn leading(&mut self, period: u64) -> Option<&mut Period> {
        let is_present = self.period() == Some(period);
        self.period.as_deref_mut().filter(|_| is_present)
    }

    fn follower(&mut self, period: u64, node: NodeId) -> Option<&mut Follower> {
        let followers = &mut self.leading(period)?.followers;
        followers.iter_mut().find(|it| it.node == node)
    }

    /// Returns the ID of an entry that the caller must now append, or `None` if openraft has to.
    pub(super) fn append(&mut self) -> Option<LogId> {
        let period = self.leading(self.periods)?;
        if period.end - period.told >= UNTOLD_MAX {
            return None;
        }
        period.end += 1;
        self.unknown = Some(last_before(period.term, period.end));
        self.unknown
    }

    /// Returns whether the caller has to put the group in the follower's outbox.
    pub(super) fn enqueue(&mut self, node: NodeId, urgency: Urgency) -> bool {
        let follower = self.follower(self.periods, node);
        let follower = follower.filter(|it| it.queued < Some(urgency));
        follower.map(|it| it.queued = Some(urgency)).is_some()
    }

    /// Takes the group out of the follower's outbox.
    pub(super) fn unsent(&mut self, period: u64, node: NodeId) -> Option<Unsent> {
        let committed = self.committed;
        let &mut Period { term, end, .. } = self.leading(period)?;
        let follower = self.follower(period, node)?;
        follower.queued = None;
        (follower.sent < end || follower.sent_commit < committed).then(|| Unsent {
            previous: last_before(term, follower.sent),
            end,
            committed: last_before(term, committed),
        })
    }

    pub(super) fn sent(&mut self, period: u64, node: NodeId, end: LogIndex) {
        let committed = self.committed;
        if let Some(follower) = self.follower(period, node) {
            (follower.sent, follower.sent_commit) = (end, committed.min(end));
        }
    }

    /// A member has synced the log up to `end`. `None` stands for this replica.
    pub(super) fn acknowledged(&mut self, period: u64, member: Option<NodeId>, end: LogIndex) {
        let known = match member {
            Some(node) => self.follower(period, node).map(|it| &mut it.acknowledged),
            None => self.leading(period).map(|it| &mut it.durable),
        };
        if let Some(known) = known {
            *known = end.max(*known);
        }
    }

    /// The last entry that a majority has synced, unless it is committed already. It is of the leader's own term.
    pub(super) fn commit_candidate(&self) -> Option<LogId> {
        let period = self
            .period
            .as_ref()
            .filter(|_| self.mode == Mode::Leading)?;
        let ends = || {
            let followers = period.followers.iter().map(|it| it.acknowledged);
            followers.chain([period.durable])
        };
        let has_majority =
            |end: &LogIndex| ends().filter(|it| it >= end).count() >= period.majority;
        let end = ends().filter(has_majority).max()?.min(period.end);
        (end > self.committed).then(|| last_before(period.term, end))
    }

    /// Entries that openraft is to be told of while the period goes on. It need not send them to any direct follower.
    ///
    /// Groups with different values of `phase` are due at different indexes. Otherwise, partitions that are written evenly would
    /// all be due at once, and delay their producers.
    pub(super) fn tell_if_due(&mut self, phase: u64) -> Option<Untold> {
        let committed = self.committed;
        let period = self.leading(self.periods)?;
        let ends = period.followers.iter().map(|it| it.acknowledged);
        let end = ends.fold(committed, Ord::min);
        let turn = |index: LogIndex| (index.0 + phase % TOLD_TOGETHER) / TOLD_TOGETHER;
        if turn(end) <= turn(period.told) {
            return None;
        }
        period.tell(end)
    }

    /// Call this after [`hand_over`](Self::hand_over).
    pub(super) fn outdate(&mut self, term: LeaderEpoch) {
        self.outdated_term = self.outdated_term.max(Some(term));
    }

    /// How far a follower has acknowledged the log directly. openraft still asks the follower before it relies on that.
    pub(super) fn end_of(&self, node: NodeId) -> Option<LogIndex> {
        let followers = &self.period.as_ref()?.followers;
        Some(followers.iter().find(|it| it.node == node)?.acknowledged)
    }

    /// The last entry from `start` on that no member needs to be sent.
    pub(super) fn last_sent_to_all(&self, start: LogIndex) -> Option<LogId> {
        let period = self.period.as_ref().filter(|it| it.has_all_members)?;
        let end = period.followers.iter().map(|it| it.acknowledged).min()?;
        let has_start = (period.start..end).contains(&start);
        has_start.then(|| last_before(period.term, end))
    }

    /// The members have changed, or a follower has lost entries. Call this after [`hand_over`](Self::hand_over).
    pub(super) fn retain_followers(&mut self, stays: impl Fn(NodeId) -> bool) {
        assert!(self.mode != Mode::Leading, "a period keeps its followers");
        if let Some(period) = &mut self.period {
            period.followers.retain(|it| stays(it.node));
            period.has_all_members = false;
        }
    }
}

impl Period {
    fn tell(&mut self, end: LogIndex) -> Option<Untold> {
        let told = std::mem::replace(&mut self.told, end);
        (told < end).then(|| Untold {
            previous: last_before(self.term, told),
            last: last_before(self.term, end),
            followed: None,
        })
    }
}

/// A follower.
impl DirectRules {
    /// openraft has accepted a leader's request and synced the log up to `end`. `interruptions` is from before the request.
    pub(super) fn follow(&mut self, leader: Leader, end: LogIndex, interruptions: u64) {
        let may_begin = match &self.mode {
            Mode::Raft => true,
            Mode::Following(following) => following.untold.is_none() && following.durable < end,
            Mode::Leading | Mode::Stopped => false,
        };
        if may_begin && interruptions == self.interruptions {
            self.mode = Mode::Following(Following {
                leader,
                durable: end,
                untold: None,
            });
        }
    }

    /// Whether a request can be handled directly, if openraft has no other work. `last` is the last entry of the log. The
    /// entries of the request up to that one are in the log already, because the same leader has sent them.
    pub(super) fn may_follow(&self, leader: Leader, previous: LogId, last: LogId) -> bool {
        let is_followed = match &self.mode {
            Mode::Following(following) => following.leader == leader,
            Mode::Raft => is_planted(PlantedBug::AppendAfterHigherVote),
            Mode::Leading | Mode::Stopped => false,
        };
        is_followed
            && self.plain_from <= self.applied_by_raft
            && [previous.term, last.term] == [leader.term; 2]
            && previous.index <= last.index
    }

    /// A request that ends with `matching` has changed the last entry of the log from `before` to `last`. Returns the entry
    /// that the leader's commit index commits here, if it is a new one.
    pub(super) fn followed(
        &mut self,
        leader: Leader,
        (before, last): (LogId, LogId),
        matching: LogId,
        leader_commit: Option<LogId>,
    ) -> Option<LogId> {
        if self.mode == Mode::Raft && is_planted(PlantedBug::AppendAfterHigherVote) {
            self.follow(leader, LogIndex::ZERO, self.interruptions);
        }
        let Mode::Following(following) = &mut self.mode else {
            unreachable!("the caller has checked that it may follow");
        };
        following.untold.get_or_insert((before, last)).1 = last;
        self.unknown = (last != before).then_some(last).or(self.unknown);
        let committed = if is_planted(PlantedBug::CommitBeyondMatching) {
            leader_commit.and(Some(last))?
        } else {
            leader_commit?.min(matching)
        };
        let is_new = committed.index >= self.committed.max(self.applied_by_raft);
        is_new.then_some(committed)
    }

    pub(super) fn is_durable(&self, end: LogIndex) -> bool {
        matches!(&self.mode, Mode::Following(following) if end <= following.durable)
    }

    /// The log is synced up to `end`, as it was while this replica followed `leader`.
    pub(super) fn synced(&mut self, leader: Leader, end: LogIndex) {
        if let Mode::Following(following) = &mut self.mode
            && following.leader == leader
        {
            following.durable = following.durable.max(end);
        }
    }
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
