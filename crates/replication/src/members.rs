//! Plans membership changes: from the members that a group has to those that it should have, one step at a
//! time. Pure.
//!
//! New members first follow as learners, and vote when they have caught up. All voters are changed together
//! in one step, when every new one has caught up. Former voters are removed once they have no vote; a
//! leader that is to be removed transfers leadership first. A leader may have no vote: one that was removed
//! from the voters before it knew could be elected because of its log. It has the whole log, so it either
//! becomes a voter or transfers leadership. A replica whose log directory has changed is a different
//! member: the old one is removed before it is added like any new member, because it has lost its vote and
//! its log.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::types::NodeId;
use uuid::Uuid;

/// A replica's identity (KIP-853): a broker and its log directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReplicaKey {
    pub node: NodeId,
    /// The log directory; nil if unknown, which matches any.
    pub directory: Uuid,
}

/// The next change that a group's leader makes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MembershipStep {
    /// Adds a learner.
    AddLearner(ReplicaKey),
    /// Makes these the only voters.
    SetVoters(BTreeSet<NodeId>),
    /// Transfers leadership to this voter, because the leader is to be removed or has no vote.
    TransferLeadership(NodeId),
    /// Removes these learners.
    RemoveLearners(BTreeSet<NodeId>),
}

impl fmt::Display for MembershipStep {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MembershipStep::AddLearner(key) => {
                write!(formatter, "non-voting replica {} added", name(&key.node))
            }
            MembershipStep::SetVoters(voters) => {
                write!(formatter, "voting replicas set to {}", list(voters))
            }
            MembershipStep::TransferLeadership(node) => {
                write!(formatter, "leadership moved to broker {node}")
            }
            MembershipStep::RemoveLearners(gone) => {
                write!(formatter, "non-voting replicas {} removed", list(gone))
            }
        }
    }
}

fn name(member: &NodeId) -> String {
    if member.is_witness() {
        format!("{} (witness)", member.host())
    } else {
        member.to_string()
    }
}

fn list(nodes: &BTreeSet<NodeId>) -> String {
    let nodes: Vec<String> = nodes.iter().map(name).collect();
    nodes.join(", ")
}

/// A group's members with their log directories.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct MemberSet {
    pub(crate) voters: BTreeMap<NodeId, Uuid>,
    pub(crate) learners: BTreeMap<NodeId, Uuid>,
    /// In a joint configuration, where a majority of both the old and the new voters is needed. A leader
    /// that started the change has lost leadership if it is still seen.
    pub(crate) is_joint: bool,
}

impl MemberSet {
    pub(crate) fn new(voters: &[ReplicaKey], learners: &[ReplicaKey]) -> MemberSet {
        let map = |keys: &[ReplicaKey]| keys.iter().map(|key| (key.node, key.directory)).collect();
        let mut members = MemberSet {
            voters: map(voters),
            learners: map(learners),
            is_joint: false,
        };
        let voters = &members.voters;
        members
            .learners
            .retain(|node, _| !voters.contains_key(node));
        members
    }

    pub(crate) fn voters(&self) -> Vec<ReplicaKey> {
        let key = |(node, directory): (&NodeId, &Uuid)| ReplicaKey {
            node: *node,
            directory: *directory,
        };
        self.voters.iter().map(key).collect()
    }

    fn all(&self) -> BTreeMap<NodeId, Uuid> {
        let all = self.voters.iter().chain(&self.learners);
        all.map(|(node, directory)| (*node, *directory)).collect()
    }

    /// Whether both have the same voters and learners, and neither is joint unless both are.
    pub(crate) fn matches(&self, others: &MemberSet) -> bool {
        self.is_joint == others.is_joint
            && is_same_set(&self.voters, &others.voters)
            && is_same_set(&self.learners, &others.learners)
    }
}

fn is_same_set(some: &BTreeMap<NodeId, Uuid>, others: &BTreeMap<NodeId, Uuid>) -> bool {
    some.keys().eq(others.keys())
        && some
            .iter()
            .all(|(node, key)| !is_different_directory(key, others.get(node)))
}

/// Whether both directories are known and differ.
pub(crate) fn is_different_directory(directory: &Uuid, other: Option<&Uuid>) -> bool {
    let known = other.filter(|other| !other.is_nil() && !directory.is_nil());
    known.is_some_and(|other| other != directory) && !PlantedBug::InitializeAfterWipe.is_active()
}

/// The next step of the leader `me` from `now` to `wanted`; `None` if there is none, or none yet.
/// `successor` has the log and takes over if `me` has to go. `has_caught_up` is not called for `me`.
pub(crate) fn next_step(
    me: NodeId,
    now: &MemberSet,
    wanted: &MemberSet,
    has_caught_up: impl Fn(NodeId) -> bool,
    successor: Option<NodeId>,
) -> Option<MembershipStep> {
    let (all_now, all_wanted) = (now.all(), wanted.all());
    let has_changed =
        |(node, key): &(&NodeId, &Uuid)| is_different_directory(key, all_wanted.get(node));
    let changed: BTreeSet<NodeId> = all_now
        .iter()
        .filter(has_changed)
        .map(|(it, _)| *it)
        .collect();
    if !changed.is_empty() {
        let votes = now.voters.keys().copied();
        let still: BTreeSet<NodeId> = votes.filter(|node| !changed.contains(node)).collect();
        return if still.len() == now.voters.len() {
            Some(MembershipStep::RemoveLearners(changed))
        } else {
            (!still.is_empty()).then_some(MembershipStep::SetVoters(still))
        };
    }
    if let Some((node, directory)) = all_wanted
        .iter()
        .find(|(node, _)| !all_now.contains_key(node))
    {
        return Some(MembershipStep::AddLearner(ReplicaKey {
            node: *node,
            directory: *directory,
        }));
    }
    let voters: BTreeSet<NodeId> = now.voters.keys().copied().collect();
    let mut wanted_voters: BTreeSet<NodeId> = wanted.voters.keys().copied().collect();
    let voters_change = now.is_joint || voters != wanted_voters;
    if voters_change && !wanted_voters.is_empty() {
        let mut new_voters = wanted_voters.difference(&voters);
        if !new_voters.all(|node| *node == me || has_caught_up(*node)) {
            return None;
        }
        if voters.contains(&me) && !wanted_voters.contains(&me) {
            wanted_voters.insert(me);
            // Two votes on one broker would fail together.
            wanted_voters.remove(&me.witness());
            if voters == wanted_voters {
                return successor.map(MembershipStep::TransferLeadership);
            }
        }
        return Some(MembershipStep::SetVoters(wanted_voters));
    }
    if !voters.contains(&me) {
        return successor.map(MembershipStep::TransferLeadership);
    }
    let gone = all_now
        .into_keys()
        .filter(|node| !all_wanted.contains_key(node));
    let gone: BTreeSet<NodeId> = gone.collect();
    (!gone.is_empty()).then_some(MembershipStep::RemoveLearners(gone))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn set(nodes: &[i32]) -> BTreeSet<NodeId> {
        nodes.iter().copied().map(NodeId).collect()
    }

    fn key(node: i32) -> ReplicaKey {
        ReplicaKey {
            node: NodeId(node),
            directory: Uuid::from_u128(node.unsigned_abs().into()),
        }
    }

    fn members(voters: &[i32], learners: &[i32]) -> MemberSet {
        let keys = |nodes: &[i32]| nodes.iter().copied().map(key).collect::<Vec<_>>();
        MemberSet::new(&keys(voters), &keys(learners))
    }

    const ME: NodeId = NodeId(1);

    #[test]
    fn a_new_member_is_a_learner_first_and_then_a_voter() {
        let wanted = members(&[1, 2], &[]);
        let step = |now: MemberSet, has: bool| next_step(ME, &now, &wanted, |_| has, None);
        assert_eq!(
            step(members(&[1], &[]), true),
            Some(MembershipStep::AddLearner(key(2)))
        );
        assert_eq!(step(members(&[1], &[2]), false), None);
        let votes = Some(MembershipStep::SetVoters(set(&[1, 2])));
        assert_eq!(step(members(&[1], &[2]), true), votes);
        assert_eq!(step(members(&[1, 2], &[]), false), None);
    }

    #[test]
    fn steps_are_logged_in_words() {
        let text = |step: MembershipStep| step.to_string();
        assert_eq!(
            text(MembershipStep::AddLearner(key(4))),
            "non-voting replica 4 added"
        );
        let voters = MembershipStep::SetVoters(set(&[1, 2, 4]));
        assert_eq!(text(voters), "voting replicas set to 1, 2, 4");
        let gone = MembershipStep::RemoveLearners(set(&[3]));
        assert_eq!(text(gone), "non-voting replicas 3 removed");
    }

    #[test]
    fn a_member_loses_its_vote_before_it_is_removed() {
        let wanted = members(&[1, 2], &[]);
        let step = |now: MemberSet| next_step(ME, &now, &wanted, |_| false, None);
        let votes = Some(MembershipStep::SetVoters(set(&[1, 2])));
        assert_eq!(step(members(&[1, 2, 3], &[])), votes);
        let forgets = Some(MembershipStep::RemoveLearners(set(&[3])));
        assert_eq!(step(members(&[1, 2], &[3])), forgets);
    }

    #[test]
    fn a_leader_that_is_removed_transfers_leadership_once_the_others_vote() {
        let wanted = members(&[2, 3], &[]);
        let step = |now: MemberSet, successor| next_step(ME, &now, &wanted, |_| true, successor);
        let votes = Some(MembershipStep::SetVoters(set(&[1, 2, 3])));
        assert_eq!(step(members(&[1], &[2, 3]), None), votes);
        let successor = Some(NodeId(2));
        let hands_over = Some(MembershipStep::TransferLeadership(NodeId(2)));
        assert_eq!(step(members(&[1, 2, 3], &[]), successor), hands_over);
        assert_eq!(step(members(&[1, 2, 3], &[]), None), None);
        let now = members(&[1, 2, 3], &[]);
        let successor = next_step(NodeId(2), &now, &wanted, |_| true, None);
        assert_eq!(successor, Some(MembershipStep::SetVoters(set(&[2, 3]))));
    }

    #[test]
    fn a_leader_whose_broker_becomes_the_witness_never_has_two_votes() {
        let (old, new) = (NodeId(3).witness().0, ME.witness().0);
        let wanted = members(&[2, 3, new], &[]);
        let step = |me, now| next_step(NodeId(me), &now, &wanted, |_| true, Some(NodeId(2)));
        let votes = |nodes: &[i32]| Some(MembershipStep::SetVoters(set(nodes)));
        assert_eq!(step(1, members(&[1, 2, old], &[3, new])), votes(&[1, 2, 3]));
        let hands_over = Some(MembershipStep::TransferLeadership(NodeId(2)));
        assert_eq!(step(1, members(&[1, 2, 3], &[old, new])), hands_over);
        assert_eq!(
            step(2, members(&[1, 2, 3], &[old, new])),
            votes(&[2, 3, new])
        );
    }

    #[test]
    fn an_unfinished_joint_configuration_is_completed() {
        let joint = MemberSet {
            is_joint: true,
            ..members(&[1, 2, 3], &[])
        };
        let step = |me, wanted: MemberSet| {
            next_step(NodeId(me), &joint, &wanted, |_| true, Some(NodeId(2)))
        };
        let all_vote = Some(MembershipStep::SetVoters(set(&[1, 2, 3])));
        assert_eq!(step(1, members(&[1, 2, 3], &[])), all_vote);
        let others_vote = Some(MembershipStep::SetVoters(set(&[2, 3])));
        assert_eq!(step(2, members(&[2, 3], &[])), others_vote);
        let hands_over = Some(MembershipStep::TransferLeadership(NodeId(2)));
        assert_eq!(step(1, members(&[2, 3], &[])), hands_over);
        assert!(!joint.matches(&members(&[1, 2, 3], &[])));
    }

    #[test]
    fn a_leader_without_a_vote_becomes_a_voter_or_transfers_leadership() {
        let now = members(&[2, 3], &[1]);
        let others_have = |node| node != ME;
        let step =
            |wanted: MemberSet, successor| next_step(ME, &now, &wanted, others_have, successor);
        let votes = Some(MembershipStep::SetVoters(set(&[1, 2, 3])));
        assert_eq!(step(members(&[1, 2, 3], &[]), None), votes);
        let successor = Some(NodeId(2));
        let hands_over = Some(MembershipStep::TransferLeadership(NodeId(2)));
        assert_eq!(step(members(&[2, 3], &[1]), successor), hands_over);
        assert_eq!(step(members(&[2, 3], &[]), successor), hands_over);
        assert_eq!(step(members(&[2, 3], &[]), None), None);
        let votes = Some(MembershipStep::SetVoters(set(&[2])));
        assert_eq!(step(members(&[2], &[3]), successor), votes);
    }

    #[test]
    fn a_voter_with_a_new_log_directory_is_removed_before_it_is_added_again() {
        let now = members(&[1, 2, 3], &[]);
        let mut wanted = now.clone();
        let emptied = Uuid::from_u128(33);
        wanted.voters.insert(NodeId(3), emptied);
        let step = |now: &MemberSet| next_step(ME, now, &wanted, |_| true, None);
        assert_eq!(step(&now), Some(MembershipStep::SetVoters(set(&[1, 2]))));
        let demoted = members(&[1, 2], &[3]);
        assert_eq!(
            step(&demoted),
            Some(MembershipStep::RemoveLearners(set(&[3])))
        );
        let replaced = ReplicaKey {
            node: NodeId(3),
            directory: emptied,
        };
        assert_eq!(
            step(&members(&[1, 2], &[])),
            Some(MembershipStep::AddLearner(replaced))
        );
    }

    proptest! {
        #[test]
        fn the_steps_reach_the_planned_members(
            now in prop::collection::btree_map(1..6, 0..2_u128, 1..5),
            wanted in prop::collection::btree_map(1..6, 0..2_u128, 1..5),
            learners in prop::collection::btree_map(6..9, 0..2_u128, 0..3),
            is_joint: bool,
            leads_without_a_vote in proptest::option::of((1..9, 0..2_u128)),
        ) {
            let of = |nodes: &BTreeMap<i32, u128>| {
                let key = |(node, disk): (&i32, &u128)| (NodeId(*node), Uuid::from_u128(disk + 1));
                nodes.iter().map(key).collect::<BTreeMap<_, _>>()
            };
            let mut now = MemberSet { voters: of(&now), is_joint, ..MemberSet::default() };
            let wanted = MemberSet { voters: of(&wanted), learners: of(&learners), is_joint: false };
            let has_its_data = |(node, key): (&NodeId, &Uuid)| {
                (!is_different_directory(key, wanted.all().get(node))).then_some(*node)
            };
            let Some(mut leader) = now.voters.iter().find_map(has_its_data) else {
                // No member still has its data, so there cannot be a leader.
                return Ok(());
            };
            for (node, key) in of(&leads_without_a_vote.into_iter().collect()) {
                let is_new = !now.voters.contains_key(&node);
                if let Some(node) = has_its_data((&node, &key)).filter(|_| is_new) {
                    now.learners.insert(node, key);
                    leader = node;
                }
            }
            for _ in 0..40 {
                let successor = wanted.voters.keys().find(|it| now.voters.contains_key(it)).copied();
                match next_step(leader, &now, &wanted, |node| node != leader, successor) {
                    None => break,
                    Some(MembershipStep::AddLearner(key)) => {
                        prop_assert!(!now.all().contains_key(&key.node));
                        now.learners.insert(key.node, key.directory);
                    }
                    Some(MembershipStep::SetVoters(voters)) => {
                        let all = now.all();
                        let has_log = |node: &NodeId| all.contains_key(node);
                        prop_assert!(voters.iter().all(has_log), "who votes has the log");
                        let stays = voters.contains(&leader) || !now.voters.contains_key(&leader);
                        prop_assert!(stays, "a leader that votes does so until it hands over");
                        let votes = |(node, _): &(NodeId, Uuid)| voters.contains(node);
                        let (voting, learning) = all.into_iter().partition(votes);
                        now = MemberSet { voters: voting, learners: learning, is_joint: false };
                    }
                    Some(MembershipStep::TransferLeadership(node)) => leader = node,
                    Some(MembershipStep::RemoveLearners(gone)) => {
                        prop_assert!(!now.is_joint, "who votes in one of two is no learner");
                        prop_assert!(gone.iter().all(|node| !now.voters.contains_key(node)));
                        now.learners.retain(|node, _| !gone.contains(node));
                    }
                }
            }
            prop_assert!(now.matches(&wanted), "{now:?}, not {wanted:?}");
        }
    }
}
