//! Explores every interleaving of the rules of three members, through two terms.
//!
//! openraft is modelled by the rules of Raft, applied to the entries that it has been told of. It votes at any moment and
//! without a turn, so only [`DirectRules::admit_change`] protects the entries that it does not know. A request or response
//! can be delayed for ever, and a member can lose what it has not synced.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use super::*;

thread_local! {
    pub(super) static PLANTED: Cell<Option<PlantedBug>> = const { Cell::new(None) };
}

const MEMBERS: usize = 3;
/// Member 0 leads the first term. The others are alike, so one of them is enough as a candidate.
const CANDIDATE: usize = 1;

#[derive(Clone, Eq, Hash, PartialEq)]
struct Member {
    rules: DirectRules,
    /// The term of each entry.
    log: Vec<i32>,
    durable: usize,
    term: i32,
    is_leader: bool,
    /// How many entries openraft knows and has applied, and the last placeholder that waits in its queue.
    known: usize,
    applied: usize,
    told: Option<LogId>,
    /// How many entries a leader's openraft has replicated to each member.
    matched: [usize; MEMBERS],
}

#[derive(Clone, Copy, Eq, Hash, Ord, PartialEq, PartialOrd)]
enum Stage {
    Sent,
    Appended,
    Synced,
}

#[derive(Clone, Eq, Hash, PartialEq)]
struct Request {
    from: usize,
    to: usize,
    period: u64,
    unsent: Unsent,
    stage: Stage,
}

#[derive(Clone, Eq, Hash, PartialEq)]
struct Group {
    members: [Member; MEMBERS],
    /// A leader has at most one for each follower.
    requests: Vec<Request>,
    /// The terms of the entries that anybody has committed.
    committed: Vec<i32>,
    proposals_left: u8,
    crashes_left: u8,
    /// The last entry of the candidate, while it waits for a vote.
    candidacy: Option<LogId>,
}

/// `Err` names the invariant that a step has violated.
type Checked = Result<(), &'static str>;

fn end(length: usize) -> LogIndex {
    LogIndex(length as u64)
}

fn node(member: usize) -> NodeId {
    NodeId(member as i32)
}

fn leader_of(term: LeaderEpoch) -> Leader {
    Leader {
        term,
        node: NodeId(term.0 - 1),
    }
}

impl Member {
    fn last_of(&self, length: usize) -> LogId {
        last_before(LeaderEpoch(self.log[length - 1]), end(length))
    }

    fn hand_over(&mut self) {
        let is_lost =
            |it: &Untold| it.followed.is_some() && is_planted(PlantedBug::VoteBeforeLogIsKnown);
        let untold = self.rules.hand_over().filter(|it| !is_lost(it));
        self.told = untold.map(|it| it.last).or(self.told);
    }

    fn read_placeholders(&mut self) {
        if let Some(last) = self.told.take() {
            self.known = last.index.0 as usize + 1;
            self.rules.placeholder_appended(last);
        }
    }

    fn apply(&mut self, length: usize) {
        self.applied = self.applied.max(length);
        self.rules.applied_by_raft(end(self.applied));
    }

    fn reopen(&mut self) {
        (self.known, self.told, self.is_leader) = (self.log.len(), None, false);
        self.durable = self.known;
        self.rules = DirectRules::new(end(self.known));
        self.apply(0);
    }

    /// Returns `false` if the change has failed, and the replica was reopened.
    fn admit_change(&mut self) -> bool {
        let is_admitted = self.rules.admit_change().is_ok();
        self.rules.hand_over();
        if !is_admitted {
            self.reopen();
        }
        is_admitted
    }

    fn enter_term(&mut self, term: i32) -> bool {
        let is_admitted = self.admit_change();
        if is_admitted {
            (self.term, self.is_leader) = (term, false);
        }
        is_admitted
    }
}

impl Group {
    /// All members have applied the blank entry of the first term.
    fn new(proposals: u8, crashes: u8) -> Group {
        let member = |number| {
            let mut rules = DirectRules::new(end(1));
            rules.applied_by_raft(end(1));
            if number > 0 {
                rules.follow(leader_of(LeaderEpoch(1)), end(1), 0);
            }
            Member {
                rules,
                log: vec![1],
                durable: 1,
                term: 1,
                is_leader: number == 0,
                known: 1,
                applied: 1,
                told: None,
                matched: [1; MEMBERS],
            }
        };
        Group {
            members: std::array::from_fn(member),
            requests: Vec::new(),
            committed: vec![1],
            proposals_left: proposals,
            crashes_left: crashes,
            candidacy: None,
        }
    }

    /// A member regards its first entries as committed.
    fn commit(&mut self, member: usize, length: usize) -> Checked {
        let entries = &self.members[member].log[..length];
        let is_synced = |it: &&Member| it.durable >= length && it.log.starts_with(entries);
        if self.members.iter().filter(is_synced).count() < 2 {
            return Err("a committed entry is not on the disks of a majority");
        }
        if entries.starts_with(&self.committed) {
            self.committed = entries.to_vec();
        } else if !self.committed.starts_with(entries) {
            return Err("two different entries are committed at one index");
        }
        Ok(())
    }

    fn check_leader(&self) -> Checked {
        let leader = &self.members[CANDIDATE];
        let is_complete = !leader.is_leader || leader.log.starts_with(&self.committed);
        is_complete
            .then_some(())
            .ok_or("the new leader lacks a committed entry")
    }

    fn commit_directly(&mut self, member: usize, id: Option<LogId>) -> Checked {
        let Some(id) = id else { return Ok(()) };
        self.members[member].rules.commit(id);
        self.commit(member, id.index.0 as usize + 1)
    }

    fn acknowledge(
        &mut self,
        leader: usize,
        period: u64,
        from: Option<NodeId>,
        end: LogIndex,
    ) -> Checked {
        let rules = &mut self.members[leader].rules;
        rules.acknowledged(period, from, end);
        let candidate = rules.commit_candidate();
        self.commit_directly(leader, candidate)
    }

    fn propose(&mut self, number: usize) {
        let member = &mut self.members[number];
        if self.proposals_left == 0 || !member.is_leader {
            return;
        }
        let length = member.log.len();
        // A follower that is behind counts as dead.
        let steady = (0..MEMBERS).filter(|it| *it != number && member.matched[*it] == length);
        let steady = Vec::from_iter(steady.map(node));
        if !steady.is_empty() && member.rules.may_lead(LeaderEpoch(member.term), end(length)) {
            member.rules.lead(member.last_of(length), &steady, MEMBERS);
        }
        if let Some(id) = member.rules.append() {
            assert_eq!(id.index, end(length));
            member.log.push(id.term.0);
            self.proposals_left -= 1;
        }
    }

    /// Moves the request of a leader to a follower one stage on.
    fn replicate_directly(&mut self, from: usize, to: usize) -> Checked {
        let position = self
            .requests
            .iter()
            .position(|it| (it.from, it.to) == (from, to));
        let Some(position) = position else {
            let rules = &mut self.members[from].rules;
            let unsent = rules
                .period()
                .and_then(|it| Some((it, rules.unsent(it, node(to))?)));
            if let Some((period, unsent)) = unsent {
                rules.sent(period, node(to), unsent.end);
                self.requests.push(Request {
                    from,
                    to,
                    period,
                    unsent,
                    stage: Stage::Sent,
                });
                self.requests.sort_by_key(|it| (it.from, it.to));
            }
            return Ok(());
        };
        let Request {
            period,
            unsent,
            stage,
            ..
        } = self.requests[position];
        let (leader, follower) = (leader_of(unsent.previous.term), &mut self.members[to]);
        let before = follower.last_of(follower.log.len());
        match stage {
            Stage::Sent if follower.rules.may_follow(leader, unsent.previous, before) => {
                follower
                    .log
                    .resize(follower.log.len().max(unsent.end.0 as usize), leader.term.0);
                let (last, matching) = (
                    follower.last_of(follower.log.len()),
                    last_before(leader.term, unsent.end),
                );
                let committed = follower.rules.followed(
                    leader,
                    (before, last),
                    matching,
                    Some(unsent.committed),
                );
                let is_durable = follower.rules.is_durable(unsent.end);
                self.requests[position].stage = if is_durable {
                    Stage::Synced
                } else {
                    Stage::Appended
                };
                self.commit_directly(to, committed)
            }
            Stage::Appended => Ok(()),
            Stage::Sent if !is_planted(PlantedBug::DeclinedRequestCounts) => {
                self.requests.remove(position);
                self.members[from].hand_over();
                Ok(())
            }
            Stage::Sent | Stage::Synced => {
                self.requests.remove(position);
                self.acknowledge(from, period, Some(node(to)), unsent.end)
            }
        }
    }

    fn sync(&mut self, number: usize) -> Checked {
        let member = &mut self.members[number];
        member.durable = member.log.len();
        let last = member.last_of(member.durable);
        member.rules.synced(leader_of(last.term), last.index.next());
        for request in self
            .requests
            .iter_mut()
            .filter(|it| it.to == number && it.stage == Stage::Appended)
        {
            request.stage = Stage::Synced;
        }
        let period = member.rules.period();
        period.map_or(Ok(()), |it| {
            self.acknowledge(number, it, None, last.index.next())
        })
    }

    fn crash(&mut self, number: usize) {
        if self.crashes_left > 0 {
            self.crashes_left -= 1;
            let member = &mut self.members[number];
            member.log.truncate(member.durable);
            member.applied = member.applied.min(member.durable);
            member.reopen();
            self.requests
                .retain(|it| it.from != number && (it.to != number || it.stage == Stage::Synced));
            self.candidacy = self.candidacy.filter(|_| number != CANDIDATE);
        }
    }

    /// The candidate votes for itself, or another member votes for it.
    fn vote(&mut self, number: usize) -> Checked {
        let voter = &mut self.members[number];
        let last = voter.last_of(voter.known);
        let is_eligible = number == CANDIDATE || self.candidacy >= Some(last);
        if voter.term == 2 || !is_eligible || !voter.enter_term(2) {
            return Ok(());
        }
        // A vote is synced together with the entries before it.
        self.sync(number)?;
        self.candidacy = (number == CANDIDATE).then_some(last);
        let leader = &mut self.members[CANDIDATE];
        if number != CANDIDATE && leader.known == leader.log.len() && leader.admit_change() {
            leader.log.push(2);
            (leader.known, leader.is_leader, leader.matched) =
                (leader.log.len(), true, [0; MEMBERS]);
            leader.rules.special_appended(end(leader.known));
        }
        Ok(())
    }

    /// openraft sends a follower all entries that it knows, and gets the response.
    fn replicate_by_raft(&mut self, from: usize, to: usize) -> Checked {
        if !self.members[from].is_leader {
            return Ok(());
        }
        let Member {
            term,
            known,
            applied,
            ..
        } = self.members[from];
        let entries = self.members[from].log[..known].to_vec();
        if self.members[to].term > term {
            self.members[from].enter_term(2);
            return Ok(());
        }
        self.members[to].hand_over();
        self.members[to].read_placeholders();
        self.sync(to)?;
        let follower = &mut self.members[to];
        if follower.term < term && !follower.enter_term(term) {
            return Ok(());
        }
        if !follower.log[..follower.known].starts_with(&entries) {
            if follower.known != follower.log.len() || !follower.admit_change() {
                follower.reopen();
                return Ok(());
            }
            let blank = entries.iter().position(|it| *it == term).unwrap_or(0);
            if !follower.log.starts_with(&entries[..=blank]) {
                follower.rules.special_appended(end(blank + 1));
            }
            (follower.known, follower.durable, follower.log) = (known, known, entries);
        }
        follower.apply(applied);
        follower
            .rules
            .follow(leader_of(LeaderEpoch(term)), end(known), 0);
        let leader = &mut self.members[from];
        (leader.matched[to], leader.matched[from]) = (known, leader.durable.min(known));
        if leader.matched.iter().filter(|it| **it == known).count() >= 2 {
            leader.apply(known);
            self.commit(from, known)?;
        }
        Ok(())
    }

    /// Takes one of [`STEPS`] steps for a member. A step that is not possible changes nothing.
    fn step(&mut self, member: usize, step: usize) -> Checked {
        let other = |distance| (member + distance) % MEMBERS;
        match step {
            0 => self.propose(member),
            1 => self.members[member].hand_over(),
            2 => self.members[member].read_placeholders(),
            3 => self.crash(member),
            4 => self.sync(member)?,
            5 => self.vote(member)?,
            6 | 7 => self.replicate_directly(member, other(step - 5))?,
            _ => self.replicate_by_raft(member, other(step - 7))?,
        }
        self.forget_leftovers();
        self.check_leader()
    }

    /// Clears what no later step reads, so that states which differ only in that count as one.
    fn forget_leftovers(&mut self) {
        for member in &mut self.members {
            if member.rules.period().is_none() {
                member.rules.period = None;
            }
            if !member.is_leader {
                member.matched = [0; MEMBERS];
            }
        }
    }

    fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }
}

const STEPS: usize = 10;

/// Returns the number of states, and the most entries that were committed in one.
fn explore(start: Group) -> Result<(usize, usize), &'static str> {
    let (mut seen, mut committed_max) = (BTreeSet::from([start.fingerprint()]), 0);
    let mut open = std::collections::VecDeque::from([start]);
    while let Some(group) = open.pop_front() {
        committed_max = committed_max.max(group.committed.len());
        let mut next = group.clone();
        for choice in 0..MEMBERS * STEPS {
            next.step(choice / STEPS, choice % STEPS)?;
            if next != group {
                let next = std::mem::replace(&mut next, group.clone());
                if seen.insert(next.fingerprint()) {
                    open.push_back(next);
                }
            }
        }
    }
    Ok((seen.len(), committed_max))
}

fn check_all_interleavings(proposals: u8, crashes: u8) {
    let (states, committed) = explore(Group::new(proposals, crashes)).unwrap();
    println!("{states} states with {proposals} proposals and {crashes} crashes");
    // Each term has a blank entry.
    assert_eq!(committed, usize::from(proposals) + 2);
}

#[test]
fn no_interleaving_of_one_proposal_loses_a_committed_entry() {
    check_all_interleavings(1, 0);
}

#[test]
#[ignore = "it takes minutes, even if it is optimized"]
fn no_interleaving_of_a_crash_or_of_two_proposals_loses_a_committed_entry() {
    check_all_interleavings(1, 1);
    check_all_interleavings(2, 0);
}

#[test]
fn the_exploration_finds_each_planted_bug() {
    for bug in [
        PlantedBug::VoteBeforeLogIsKnown,
        PlantedBug::AppendAfterHigherVote,
        PlantedBug::DeclinedRequestCounts,
        PlantedBug::CommitBeyondMatching,
    ] {
        PLANTED.set(Some(bug));
        assert!(explore(Group::new(1, 0)).is_err(), "{bug:?}");
    }
}
