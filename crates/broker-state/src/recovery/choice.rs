//! Decides whether the surviving members of a group can elect a leader, and otherwise chooses one. Pure.

use std::collections::BTreeMap;

use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::recovery::{ForcedLeader, PlannedAction};
use ottla_protocol::{LeaderEpoch, NodeId, Offset};
use ottla_replication::ReplicaSummary;
use uuid::Uuid;

/// How far a forced term is ahead of the survivors' terms. The missing members may have had later ones.
const TERMS_SKIPPED: i32 = 1000;

/// A replica or witness whose log has been surveyed.
#[derive(Clone, Debug)]
pub(super) struct Survivor {
    pub(super) member: NodeId,
    pub(super) directory: Uuid,
    /// Whether it may still be copying the log, and therefore does not campaign.
    pub(super) is_new: bool,
    pub(super) log: ReplicaSummary,
}

/// The surviving members of one group.
#[derive(Clone, Debug, Default)]
pub(super) struct Survivors {
    pub(super) all: Vec<Survivor>,
    /// The term of an earlier forced reconfiguration that not all members have caught up with, or 0.
    pub(super) forced_term: LeaderEpoch,
}

type Electorate = BTreeMap<NodeId, Uuid>;

impl Survivor {
    fn is_in(&self, electorate: &Electorate) -> bool {
        let directory = electorate.get(&self.member);
        directory.is_some_and(|it| it.is_nil() || *it == self.directory)
    }

    /// Whether this log has every record of another one that can be committed.
    fn has_records_of(&self, other: &Survivor) -> bool {
        let (own, other) = (&self.log, &other.log);
        // A record of a later leader comes after all that was committed before.
        let epochs = own.last_record_epoch.zip(other.last_record_epoch);
        other.last_entry <= own.last_entry
            || other.end_offset == Offset::ZERO
            || epochs
                .is_some_and(|(ours, theirs)| (theirs, other.end_offset) <= (ours, own.end_offset))
    }
}

impl Survivors {
    /// Whether Raft can elect one of them without help.
    pub(super) fn can_elect(&self) -> bool {
        let votes = |it: &&Survivor| {
            let term = it.log.last_entry.map(|(term, _)| term);
            !it.log.abstains && term.unwrap_or_default() >= self.forced_term
        };
        let mut candidates = self.replicas().filter(votes).filter(|it| !it.is_new);
        candidates.any(|candidate| {
            let is_won = |electorate: &Electorate| {
                let voters = self
                    .all
                    .iter()
                    .filter(votes)
                    .filter(|it| it.is_in(electorate));
                let granted = voters.filter(|it| it.log.last_entry <= candidate.log.last_entry);
                granted.count() * 2 > electorate.len()
            };
            let electorates = &candidate.log.electorates;
            electorates.iter().any(|it| candidate.is_in(it)) && electorates.iter().all(is_won)
        })
    }

    /// The replica with the most up-to-date log, or the first of several. It is never a witness.
    pub(super) fn best(&self) -> Option<&Survivor> {
        if PlantedBug::ForceShorterLog.is_active() {
            return self.replicas().min_by_key(|it| it.log.last_entry);
        }
        self.replicas().rev().max_by_key(|it| it.log.last_entry)
    }

    /// The decision that makes a broker the leader. `chosen` is its log, if it has one.
    pub(super) fn force(&self, node: NodeId, chosen: Option<&Survivor>) -> ForcedLeader {
        let terms = self.all.iter().map(|it| it.log.term);
        let highest = terms.fold(self.forced_term, LeaderEpoch::max);
        ForcedLeader {
            node,
            term: LeaderEpoch(highest.0.saturating_add(TERMS_SKIPPED)),
            last_entry: chosen.and_then(|it| it.log.last_entry),
        }
    }

    /// What it means to continue from a survivor's log.
    pub(super) fn describe(&self, chosen: &Survivor) -> PlannedAction {
        let is_all_known = self.have_seen_every_commit(chosen);
        let ends = self.all.iter().map(|it| it.log.end_offset);
        PlannedAction::Continue {
            broker: chosen.member,
            end_offset: chosen.log.end_offset,
            newest_timestamp_ms: chosen.log.newest_timestamp_ms,
            open_transaction_offset: chosen.log.open_transaction_offset,
            committed_end_max: ends.max().filter(|_| is_all_known),
            is_lossless: is_all_known && self.all.iter().all(|it| chosen.has_records_of(it)),
        }
    }

    /// Whether the missing voters are too few to have committed anything by themselves.
    fn have_seen_every_commit(&self, chosen: &Survivor) -> bool {
        let electorates = &chosen.log.electorates;
        let mut ahead = self
            .all
            .iter()
            .filter(|it| it.log.last_entry > chosen.log.last_entry);
        let lacks_majority = |electorate: &Electorate| {
            let present = self
                .all
                .iter()
                .filter(|it| !it.log.abstains && it.is_in(electorate));
            (electorate.len() - present.count()) * 2 <= electorate.len()
        };
        let term = chosen.log.last_entry.map(|(term, _)| term);
        term.unwrap_or_default() >= self.forced_term
            && ahead.all(|it| it.log.electorates == *electorates)
            && electorates.iter().any(lacks_majority)
    }

    fn replicas(&self) -> impl DoubleEndedIterator<Item = &Survivor> {
        self.all.iter().filter(|it| !it.member.is_witness())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WITNESS: i32 = NodeId(3).witness().0;

    /// A member whose last entry is `(term, index)` and whose records end as `(epoch, offset)` says.
    fn member(id: i32, voters: &[i32], last: (i32, u64), records: (i32, i64)) -> Survivor {
        let directory = |id: i32| Uuid::from_u128(100 + u128::from(id.unsigned_abs()));
        Survivor {
            member: NodeId(id),
            directory: directory(id),
            is_new: false,
            log: ReplicaSummary {
                last_entry: Some((LeaderEpoch(last.0), last.1)),
                term: LeaderEpoch(last.0),
                end_offset: Offset(records.1),
                last_record_epoch: Some(LeaderEpoch(records.0)),
                electorates: vec![
                    voters
                        .iter()
                        .map(|id| (NodeId(*id), directory(*id)))
                        .collect(),
                ],
                ..ReplicaSummary::default()
            },
        }
    }

    fn group(all: impl Into<Vec<Survivor>>) -> Survivors {
        Survivors {
            all: all.into(),
            ..Survivors::default()
        }
    }

    /// The chosen broker, the highest possible end of the committed records, and whether nothing is lost.
    fn outcome(survivors: &Survivors) -> (i32, Option<i64>, bool) {
        match survivors.describe(survivors.best().unwrap()) {
            PlannedAction::Continue {
                broker,
                committed_end_max,
                is_lossless,
                ..
            } => (broker.0, committed_end_max.map(|it| it.0), is_lossless),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_majority_elects_by_itself_and_a_minority_does_not() {
        let of = |id| member(id, &[1, 2, 3], (2, 9), (2, 50));
        assert!(group([of(1), of(2)]).can_elect());
        assert!(!group([of(1)]).can_elect());
        assert_eq!(outcome(&group([of(1)])), (1, None, false));
        let replaced = Survivor {
            directory: Uuid::from_u128(7),
            ..of(2)
        };
        assert!(!group([of(1), replaced]).can_elect());
    }

    #[test]
    fn a_later_term_beats_a_longer_log() {
        let voters = [1, 2, 3, 4, 5];
        let survivors = group([
            member(1, &voters, (2, 20), (2, 90)),
            member(2, &voters, (3, 12), (3, 60)),
        ]);
        let best = survivors.best().unwrap();
        let forced = survivors.force(best.member, Some(best));
        assert_eq!((forced.node, forced.term), (NodeId(2), LeaderEpoch(1003)));
        assert_eq!(forced.last_entry, Some((LeaderEpoch(3), 12)));
    }

    #[test]
    fn a_replica_that_lacks_only_blank_entries_of_the_witness_loses_nothing() {
        let voters = [1, 2, WITNESS];
        let with_witness = |records| {
            let witness = member(WITNESS, &voters, (2, 12), records);
            group([member(1, &voters, (1, 9), (1, 50)), witness])
        };
        assert!(!with_witness((1, 50)).can_elect());
        assert_eq!(outcome(&with_witness((1, 50))), (1, Some(50), true));
        assert_eq!(outcome(&with_witness((2, 70))), (1, Some(70), false));
        // The replica has other records at these offsets.
        assert_eq!(outcome(&with_witness((2, 50))), (1, Some(50), false));
    }

    #[test]
    fn both_electorates_of_a_joint_membership_must_be_won() {
        let joint = |id| {
            let mut survivor = member(id, &[1, 2, 3], (2, 9), (2, 50));
            let next = member(id, &[1, 4, 5], (2, 9), (2, 50)).log.electorates;
            survivor.log.electorates.extend(next);
            survivor
        };
        assert!(!group([joint(1), joint(2)]).can_elect());
        assert!(group([joint(1), joint(2), joint(4)]).can_elect());
    }

    #[test]
    fn replicas_that_are_behind_a_forced_term_elect_nobody() {
        let of = |id| member(id, &[1, 2, 3], (2, 9), (2, 50));
        let survivors = Survivors {
            forced_term: LeaderEpoch(1002),
            ..group([of(2), of(3)])
        };
        assert!(!survivors.can_elect());
        assert_eq!(outcome(&survivors), (2, None, false));
        assert_eq!(survivors.force(NodeId(2), None).term, LeaderEpoch(2002));
    }
}
