//! The rules that decide who leads a group. Pure: the group monitor describes a replica's [`Situation`] and carries out the
//! [`Decision`]. No guarantee about records depends on them, because Raft has the last word.
//!
//! 1. A broker *names* a leader if that leader's announcement is the newest, and its broker is heard in both directions.
//! 2. A leader announces itself only while it hears a majority. If it cannot use its disk or its majority is dead, it also
//!    rejects records and lets its lease expire.
//! 3. A leader steps down if it learns of a later term, or if its entries get nowhere.
//! 4. A leader that is out of service hands over to a replica that is in service.
//! 5. A replica that names no leader of its own term or a later one campaigns, again and again. The fittest goes first.
//! 6. A pre-vote is rejected only on behalf of a named leader whose term neither side has passed.
//!
//! Every state without a named leader therefore leads to elections that nobody can block for long. `model` explores that.

use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::LeaderEpoch;
use ottla_protocol::types::NodeId;
use ottla_storage::LogIndex;

use super::elections::CampaignState;

/// How long entries may wait for a majority that is dead, ...
const WAIT_FOR_DEAD_MAX: Duration = Duration::from_secs(3);
/// ... and for one that seems to be well.
const WAIT_FOR_LIVING_MAX: Duration = Duration::from_secs(10);
/// A leader that could not commit leaves the next election to the others for this long. Its log is the longest, so it would win.
const PAUSE_AFTER_RESIGNING: Duration = Duration::from_secs(3);

/// What a broker knows about a member of a group, from the best leader to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Fitness {
    Fit,
    /// Its disk is slow or full, or its broker comes and goes.
    Hindered,
    /// Its broker is fenced or has lost touch with the controller, so clients do not use it.
    OutOfService,
    Stopping,
    /// Its disk does not respond, so it cannot vote.
    Stalled,
    /// Its log cannot be used.
    Failed,
    /// Its broker has not been heard lately, which may be the fault of this one.
    Silent,
    Dead,
}

impl Fitness {
    pub(super) fn is_heard(self) -> bool {
        self < Fitness::Silent
    }

    pub(super) fn is_in_service(self) -> bool {
        self < Fitness::OutOfService
    }

    fn can_vote(self) -> bool {
        self < Fitness::Stalled
    }
}

/// The newest announcement of a group that its leader has not withdrawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Announcement {
    pub(super) node: NodeId,
    pub(super) epoch: LeaderEpoch,
}

/// What a replica knows about its group.
pub(super) struct Situation<'a> {
    pub(super) me: NodeId,
    pub(super) term: LeaderEpoch,
    pub(super) role: Role<'a>,
    /// A majority is needed in each of these sets of voters. They are those of the newest membership in the log.
    pub(super) quorums: &'a [Vec<NodeId>],
    /// The voters that can lead, the preferred one first.
    pub(super) candidates: &'a [NodeId],
    pub(super) fitness: &'a dyn Fn(NodeId) -> Fitness,
    /// The timeout of the slowest peer.
    pub(super) peer_timeout: Duration,
}

/// What a replica is to Raft.
pub(super) enum Role<'a> {
    Leader(Leading<'a>),
    Follower(Following),
}

pub(super) struct Leading<'a> {
    /// Its first entry is committed, or only full disks prevent that.
    pub(super) is_established: bool,
    /// The latest term that an announcement or a pre-vote has shown.
    pub(super) latest_term: LeaderEpoch,
    pub(super) transfer: Transfer,
    /// If entries wait for their commit: up to where a majority has the log.
    pub(super) backlog: Option<LogIndex>,
    pub(super) in_sync: &'a [NodeId],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transfer {
    None,
    Running,
    /// The successor has not taken over in time, and the leader rejects records.
    Stuck,
}

pub(super) struct Following {
    /// The leader of this replica's term, if it knows one.
    pub(super) leader: Option<NodeId>,
    pub(super) announced: Option<Announcement>,
    /// It votes, and its log is complete enough to lead.
    pub(super) may_campaign: bool,
    /// It may be bound by an earlier lease, or its last vote may be lost.
    pub(super) must_not_vote: bool,
    pub(super) is_election_pending: bool,
}

/// What the rules remember about a replica.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Memory {
    #[default]
    Nothing,
    /// No majority has got beyond this index of its log since then.
    Backlog {
        replicated: LogIndex,
        since: Duration,
    },
    /// It has stepped down, because it could not commit.
    Resigned { at: Duration },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    /// Announce the leadership.
    Lead,
    /// The same, and transfer it to this replica.
    HandOver(NodeId),
    /// Do not announce it, because the majority is silent.
    Doubt,
    /// Do not announce it, reject records, and let the lease expire. This is undone without an election.
    Withdraw,
    /// The same, and become a follower in this term.
    StepDown(LeaderEpoch),
    /// Another replica leads.
    Follow,
    /// There is nothing that this replica can do now.
    Wait,
    /// Campaign when the planner says so. `rank` counts the replicas that go first.
    Campaign { state: CampaignState, rank: u32 },
}

/// Rule 1: whether a broker names the sender of the newest announcement as the leader.
pub(super) fn is_named(announcer: Fitness) -> bool {
    announcer.is_heard()
}

/// Rule 6. `named` is the leader that the voter's broker names, and the terms are those before the election.
pub(super) fn rejects_pre_vote(
    named: Option<Announcement>,
    own_term: LeaderEpoch,
    candidate: NodeId,
    candidate_term: LeaderEpoch,
) -> bool {
    let latest_term = if PlantedBug::LaterTermIgnored.is_active() {
        own_term
    } else {
        own_term.max(candidate_term)
    };
    named.is_some_and(|leader| leader.node != candidate && leader.epoch >= latest_term)
}

impl Situation<'_> {
    pub(super) fn decide(&self, memory: &mut Memory, now: Duration) -> Decision {
        match &self.role {
            Role::Leader(leading) => self.decide_as_leader(leading, memory, now),
            Role::Follower(following) => self.decide_as_follower(following, memory, now),
        }
    }

    /// Rules 2 to 4.
    fn decide_as_leader(&self, own: &Leading<'_>, memory: &mut Memory, now: Duration) -> Decision {
        let own_fitness = (self.fitness)(self.me);
        // A leader on a stalled disk stays if it cannot be replaced. It serves what is in memory, and continues with its disk.
        let is_replaced = own_fitness == Fitness::Stalled
            && self.others_can_elect(Fitness::can_vote)
            && !PlantedBug::StalledLeaderAnnounces.is_active();
        if own_fitness == Fitness::Failed || is_replaced {
            return Decision::Withdraw;
        }
        let is_cut_off = !self.has_majority(|it| (self.fitness)(it) != Fitness::Dead);
        let is_outdated = own.latest_term > self.term && !PlantedBug::LaterTermIgnored.is_active();
        let has_resigned = self.resigns_for_backlog(own.backlog, is_cut_off, memory, now);
        let votes_alone = self.has_majority(|it| it == self.me);
        if (is_outdated || has_resigned || own.transfer == Transfer::Stuck) && !votes_alone {
            let next_term = LeaderEpoch(self.term.0.saturating_add(1));
            return Decision::StepDown(own.latest_term.max(next_term));
        }
        if PlantedBug::CutOffLeaderServes.is_active() && own.is_established {
            return Decision::Lead;
        }
        if is_cut_off {
            Decision::Withdraw
        } else if !own.is_established {
            Decision::Wait
        } else if !self.has_majority(|it| (self.fitness)(it).is_heard()) {
            Decision::Doubt
        } else if matches!(own_fitness, Fitness::OutOfService | Fitness::Stopping)
            && own.transfer == Transfer::None
            && let Some(successor) = self.successor(own.in_sync)
            && !PlantedBug::FencedLeaderStays.is_active()
        {
            Decision::HandOver(successor)
        } else {
            Decision::Lead
        }
    }

    /// Whether entries have waited for too long. The time only counts while stepping down would help: without a majority it
    /// sends the waiting producers elsewhere, and a majority that is well can elect a better leader.
    fn resigns_for_backlog(
        &self,
        backlog: Option<LogIndex>,
        is_cut_off: bool,
        memory: &mut Memory,
        now: Duration,
    ) -> bool {
        let counts = || is_cut_off || self.others_can_elect(|it| it == Fitness::Fit);
        let Some(replicated) = backlog.filter(|_| counts()) else {
            *memory = Memory::Nothing;
            return false;
        };
        let since = match *memory {
            Memory::Backlog {
                replicated: before,
                since,
            } if before == replicated => since,
            // The step has not taken effect yet.
            Memory::Resigned { at } if now < at + PAUSE_AFTER_RESIGNING => return true,
            Memory::Nothing | Memory::Backlog { .. } | Memory::Resigned { .. } => now,
        };
        let wait_max = if is_cut_off {
            WAIT_FOR_DEAD_MAX
        } else {
            WAIT_FOR_LIVING_MAX
        };
        let resigns = now >= since + wait_max.max(self.peer_timeout);
        *memory = if resigns {
            Memory::Resigned { at: now }
        } else {
            Memory::Backlog { replicated, since }
        };
        resigns
    }

    /// Rule 5.
    fn decide_as_follower(&self, own: &Following, memory: &mut Memory, now: Duration) -> Decision {
        let pauses = matches!(*memory, Memory::Resigned { at } if now < at + PAUSE_AFTER_RESIGNING);
        if !pauses {
            *memory = Memory::Nothing;
        }
        let is_current = |it: Announcement| {
            it.node != self.me && it.epoch >= self.term && is_named((self.fitness)(it.node))
        };
        if own.announced.is_some_and(is_current) {
            *memory = Memory::Nothing;
            return Decision::Follow;
        }
        let own_fitness = (self.fitness)(self.me);
        let leader = own.leader.map(self.fitness);
        if !own.may_campaign || own_fitness == Fitness::Stopping || leader == Some(Fitness::Silent)
        {
            return Decision::Wait;
        }
        let state = if own.must_not_vote || !own_fitness.can_vote() || pauses {
            CampaignState::MustWait
        } else if own.is_election_pending {
            CampaignState::ElectionPending
        } else if !self.has_majority(|it| (self.fitness)(it).is_heard()) {
            CampaignState::NoMajority
        } else if leader.is_some_and(Fitness::can_vote) {
            CampaignState::Unannounced
        } else {
            CampaignState::Leaderless
        };
        let own_place = self.candidates.iter().position(|it| *it == self.me);
        let own_order = (own_fitness, own_place.unwrap_or(usize::MAX));
        let orders = self.candidates.iter().enumerate();
        let ahead = orders.filter(|(place, it)| ((self.fitness)(**it), *place) < own_order);
        let rank = u32::try_from(ahead.count()).expect("groups are small");
        Decision::Campaign { state, rank }
    }

    /// The fittest of the other replicas that are in sync and in service.
    fn successor(&self, in_sync: &[NodeId]) -> Option<NodeId> {
        let others = in_sync.iter().copied().filter(|it| *it != self.me);
        let fittest = others.min_by_key(|it| (self.fitness)(*it));
        fittest.filter(|it| (self.fitness)(*it).is_in_service())
    }

    /// Whether the other voters of this fitness are a majority, and one of them can lead.
    fn others_can_elect(&self, is_able: impl Fn(Fitness) -> bool) -> bool {
        let is_able = |it: NodeId| it != self.me && is_able((self.fitness)(it));
        self.has_majority(is_able) && self.candidates.iter().copied().any(is_able)
    }

    fn has_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        let mut quorums = self.quorums.iter();
        quorums.all(|voters| voters.iter().filter(|it| counts(**it)).count() * 2 > voters.len())
    }
}

#[cfg(test)]
mod model;
