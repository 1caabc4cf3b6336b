//! Generations, by which a log directory proves that it is not an old copy.
//!
//! A broker advances its generation in three steps: it saves a proposal, the controller commits the proposal, and the
//! broker saves it as confirmed. A crash can come between any two, so the cluster may know the proposal or any
//! confirmed generation. A copy lacks the generations that followed it, and cannot guess their random IDs.

use serde::{Deserialize, Serialize};

/// The number of confirmed generations whose IDs a broker remembers.
pub const GENERATIONS_KEPT: usize = 32;

/// One state of a broker's first log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// The first generation of a directory has the number 1.
    pub number: u64,
    /// A random number, which tells apart two copies that have advanced equally often.
    pub id: u64,
}

/// The recent generations of a directory. It is saved and sent as JSON, so the names of the fields must not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GenerationHistory {
    /// The number of the newest confirmed generation, or 0 if there is none.
    confirmed: u64,
    /// The IDs of the newest confirmed generations, oldest first.
    ids: Vec<u64>,
    /// The ID of the next generation, which the controller may or may not have committed.
    proposed: Option<u64>,
}

impl GenerationHistory {
    /// Proposes the next generation. An earlier proposal stays, because it may still be committed.
    pub fn propose(&mut self, random_id: u64) {
        self.proposed.get_or_insert(random_id);
    }

    pub fn proposal(&self) -> Option<Generation> {
        Some(Generation {
            number: self.confirmed.saturating_add(1),
            id: self.proposed?,
        })
    }

    /// Notes that the controller has committed this generation, if it is the proposal.
    pub fn confirm(&mut self, committed: Generation) {
        if self.proposal() != Some(committed) {
            return;
        }
        self.confirmed = committed.number;
        self.proposed = None;
        self.ids.push(committed.id);
        let forgotten = self.ids.len().saturating_sub(GENERATIONS_KEPT);
        self.ids.drain(..forgotten);
    }

    /// Whether the directory has, or has had, a generation that the cluster knows. One that is too old to be
    /// remembered counts as included.
    pub fn includes(&self, known: Generation) -> bool {
        let Some(age) = self.confirmed.checked_sub(known.number) else {
            return self.proposal() == Some(known);
        };
        let age = usize::try_from(age).unwrap_or(usize::MAX);
        let id = self.ids.iter().rev().nth(age);
        id.is_none_or(|id| *id == known.id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advance(history: &mut GenerationHistory, id: u64) -> Generation {
        history.propose(id);
        let proposal = history.proposal().unwrap();
        history.confirm(proposal);
        proposal
    }

    #[test]
    fn both_generations_are_valid_after_a_crash_during_an_advance() {
        let mut history = GenerationHistory::default();
        let first = advance(&mut history, 10);
        history.propose(20);
        history.propose(30);
        let second = Generation { number: 2, id: 20 };
        assert_eq!(history.proposal(), Some(second));
        assert!(history.includes(first) && history.includes(second));
    }

    #[test]
    fn a_copy_stays_outdated_however_often_it_advances() {
        let mut original = GenerationHistory::default();
        advance(&mut original, 10);
        let mut copy = original.clone();
        let known = advance(&mut original, 20);
        assert!(original.includes(known));
        for id in 100..110 {
            copy.propose(id);
            assert!(!copy.includes(known));
            advance(&mut copy, id);
            assert!(!copy.includes(known));
        }
    }

    #[test]
    fn a_broker_that_was_away_for_long_accepts_the_others() {
        let mut history = GenerationHistory::default();
        let first = advance(&mut history, 10);
        for id in 0..100 {
            advance(&mut history, id);
            assert!(history.includes(first));
        }
        assert_eq!(history.ids.len(), GENERATIONS_KEPT);
    }

    #[test]
    fn only_the_proposal_is_confirmed() {
        let mut history = GenerationHistory::default();
        history.propose(10);
        let before = history.clone();
        history.confirm(Generation { number: 1, id: 11 });
        assert_eq!(history, before);
    }
}
