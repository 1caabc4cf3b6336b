//! Which letters of a group are handled: the result of its ledger's entries, in their order. Pure.
//!
//! An entry is a record with the group as its key and JSON as its value:
//!
//! | entry | fields | effect |
//! |---|---|---|
//! | `claim` | `id`, target `topic`, `topic_id`, `partition`, its end offset `from`, `producer`, `epoch`, `sequence`, `letters` | the letters are pending; void unless all were open |
//! | `join` | id of a claim | another run than the claim's may send its batch |
//! | `sent` | id of a claim | its letters are redriven |
//! | `rejected` | id of a claim | its letters are open again; void after a `join` |
//! | `uncertain` | id of a claim | it cannot be found out whether its batch was written |
//! | `discard` | `id`, `letters` | those of the letters that are open or uncertain are discarded |
//!
//! `letters` has the `sources` (see [`Letter::source`]) and for each letter `[index of its source, partition, offset,
//! [partition, offset in the dead-letter topic]]`. The first three identify a record, so repetitions of a letter have
//! one state.
//!
//! A record is only ever sent in the batch of the one valid claim that has it, and whoever sends that batch uses the
//! claim's producer id and sequence, so the broker writes it once. An entry that a retry repeats changes nothing.

use std::collections::{BTreeMap, HashMap};

use ottla_protocol::{Offset, TopicId};
use serde::{Deserialize, Serialize};

use crate::letter::{Letter, LetterPlace};

/// The offsets in a block of a [`RecordSet`].
const BLOCK_OFFSETS: i64 = 64;

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum LetterState {
    Open,
    Pending,
    Redriven,
    Discarded,
    Uncertain,
    /// An earlier letter is about the same record.
    Repeated,
}

impl LetterState {
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Pending => "pending",
            Self::Redriven => "redriven",
            Self::Discarded => "discarded",
            Self::Uncertain => "uncertain",
            Self::Repeated => "repeated",
        }
    }
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LedgerEntry {
    Claim(Claim),
    Join(u64),
    Sent(u64),
    #[serde(rename = "refused")]
    Rejected(u64),
    Uncertain(u64),
    Discard {
        id: u64,
        letters: LetterList,
    },
}

/// The intent to write one batch.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Claim {
    pub(crate) id: u64,
    pub(crate) topic: String,
    pub(crate) topic_id: TopicId,
    pub(crate) partition: i32,
    /// The batch is not before this offset.
    pub(crate) from: Offset,
    pub(crate) producer: i64,
    pub(crate) epoch: i16,
    pub(crate) sequence: i32,
    pub(crate) letters: LetterList,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct LetterList {
    sources: Vec<String>,
    all: Vec<(usize, i32, Offset, LetterPlace)>,
}

/// Source, partition and offset.
type RecordName<'a> = (&'a str, i32, Offset);

pub(crate) fn name_of(letter: &Letter) -> RecordName<'_> {
    (&letter.source, letter.partition.partition, letter.offset)
}

impl LetterList {
    pub(crate) fn push(&mut self, (source, partition, offset): RecordName<'_>, place: LetterPlace) {
        let index = self
            .sources
            .iter()
            .position(|it| it == source)
            .unwrap_or_else(|| {
                self.sources.push(source.to_owned());
                self.sources.len() - 1
            });
        self.all.push((index, partition, offset, place));
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (RecordName<'_>, LetterPlace)> {
        self.all.iter().map(|&(index, partition, offset, place)| {
            (
                (
                    self.sources.get(index).map_or("", String::as_str),
                    partition,
                    offset,
                ),
                place,
            )
        })
    }
}

/// A bit for each record, in blocks by source, partition and offset.
pub(crate) struct RecordSet {
    sources: HashMap<String, HashMap<(i32, i64), u64>>,
    blocks: usize,
    blocks_max: usize,
}

impl RecordSet {
    pub(crate) fn new(blocks_max: usize) -> RecordSet {
        RecordSet {
            sources: HashMap::new(),
            blocks: 0,
            blocks_max,
        }
    }

    fn locate(partition: i32, offset: Offset) -> ((i32, i64), u64) {
        (
            (partition, offset.0.div_euclid(BLOCK_OFFSETS)),
            1 << offset.0.rem_euclid(BLOCK_OFFSETS),
        )
    }

    pub(crate) fn contains(&self, (source, partition, offset): RecordName<'_>) -> bool {
        let (block, bit) = Self::locate(partition, offset);
        self.sources
            .get(source)
            .and_then(|it| it.get(&block))
            .is_some_and(|bits| bits & bit != 0)
    }

    /// Returns whether it is new.
    pub(crate) fn insert(
        &mut self,
        (source, partition, offset): RecordName<'_>,
    ) -> Result<bool, String> {
        let (block, bit) = Self::locate(partition, offset);
        let bits = self
            .sources
            .entry(source.to_owned())
            .or_default()
            .entry(block)
            .or_default();
        self.blocks += usize::from(*bits == 0);
        if self.blocks > self.blocks_max {
            return Err(format!(
                "too many dead letters to track (more than {} offset ranges): configure a new \
                 dead-letter topic for the group",
                self.blocks_max
            ));
        }
        let is_new = *bits & bit == 0;
        *bits |= bit;
        Ok(is_new)
    }
}

pub(crate) struct Account {
    redriven: RecordSet,
    discarded: RecordSet,
    uncertain: RecordSet,
    /// Valid claims without a result, and whether another run has joined.
    pending: BTreeMap<u64, (Claim, bool)>,
    /// The records of these claims.
    claimed: HashMap<(String, i32, Offset), u64>,
}

impl Account {
    pub(crate) fn new(blocks_max: usize) -> Account {
        Account {
            redriven: RecordSet::new(blocks_max),
            discarded: RecordSet::new(blocks_max),
            uncertain: RecordSet::new(blocks_max),
            pending: BTreeMap::new(),
            claimed: HashMap::new(),
        }
    }

    pub(crate) fn state(&self, name: RecordName<'_>) -> LetterState {
        let sets = [
            (&self.redriven, LetterState::Redriven),
            (&self.discarded, LetterState::Discarded),
            (&self.uncertain, LetterState::Uncertain),
        ];
        match sets.iter().find(|(set, _)| set.contains(name)) {
            Some((_, state)) => *state,
            None if self
                .claimed
                .contains_key(&(name.0.to_owned(), name.1, name.2)) =>
            {
                LetterState::Pending
            }
            None => LetterState::Open,
        }
    }

    pub(crate) fn pending(&self) -> impl Iterator<Item = &Claim> {
        self.pending.values().map(|(claim, _)| claim)
    }

    pub(crate) fn is_pending(&self, id: u64) -> bool {
        self.pending.contains_key(&id)
    }

    /// Returns how many letters a claim or a discard has taken.
    pub(crate) fn apply(&mut self, entry: LedgerEntry) -> Result<usize, String> {
        let mut taken = 0;
        match entry {
            LedgerEntry::Claim(claim) => {
                if claim
                    .letters
                    .iter()
                    .all(|(name, _)| self.state(name) == LetterState::Open)
                {
                    taken = claim.letters.len();
                    let names = claim
                        .letters
                        .iter()
                        .map(|(it, _)| ((it.0.to_owned(), it.1, it.2), claim.id));
                    self.claimed.extend(names);
                    self.pending.insert(claim.id, (claim, false));
                }
            }
            LedgerEntry::Join(id) => drop(self.pending.entry(id).and_modify(|it| it.1 = true)),
            LedgerEntry::Rejected(id) => {
                if self
                    .pending
                    .get(&id)
                    .is_some_and(|(_, is_joined)| !is_joined)
                {
                    self.close(id);
                }
            }
            LedgerEntry::Sent(id) => {
                for (name, _) in self.close(id).iter() {
                    self.redriven.insert(name)?;
                }
            }
            LedgerEntry::Uncertain(id) => {
                for (name, _) in self.close(id).iter() {
                    self.uncertain.insert(name)?;
                }
            }
            LedgerEntry::Discard { letters, .. } => {
                for (name, _) in letters.iter() {
                    if matches!(self.state(name), LetterState::Open | LetterState::Uncertain) {
                        taken += usize::from(self.discarded.insert(name)?);
                    }
                }
            }
        }
        Ok(taken)
    }

    fn close(&mut self, id: u64) -> LetterList {
        self.claimed.retain(|_, claim| *claim != id);
        self.pending
            .remove(&id)
            .map(|(claim, _)| claim.letters)
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::LedgerEntry::{Discard, Join, Rejected, Sent, Uncertain};
    use super::*;

    fn letters(offsets: &[i64]) -> LetterList {
        let mut list = LetterList::default();
        offsets
            .iter()
            .for_each(|it| list.push(("s", 0, Offset(*it)), LetterPlace(0, Offset(0))));
        list
    }

    fn claim(id: u64, offsets: &[i64]) -> LedgerEntry {
        LedgerEntry::Claim(Claim {
            id,
            letters: letters(offsets),
            ..Claim::default()
        })
    }

    fn states(entries: &[LedgerEntry]) -> String {
        let mut account = Account::new(100);
        for entry in entries {
            account.apply(entry.clone()).unwrap();
        }
        [63, 64, 65]
            .map(|it| account.state(("s", 0, Offset(it))).name())
            .join(" ")
    }

    #[test]
    fn a_claim_that_overlaps_an_earlier_one_is_void() {
        assert_eq!(
            states(&[claim(1, &[63, 64]), claim(2, &[64, 65]), Sent(2)]),
            "pending pending open"
        );
        assert_eq!(
            states(&[claim(1, &[63]), Sent(1), claim(1, &[63]), Rejected(1)]),
            "redriven open open"
        );
    }

    #[test]
    fn a_refused_claim_frees_its_letters_unless_another_run_has_joined() {
        assert_eq!(
            states(&[
                claim(1, &[63]),
                claim(2, &[64]),
                Join(2),
                Rejected(1),
                Rejected(2),
                Join(1)
            ]),
            "open pending open"
        );
    }

    #[test]
    fn pending_letters_cannot_be_discarded_nor_discarded_ones_claimed() {
        let discard = Discard {
            id: 3,
            letters: letters(&[63, 64, 65]),
        };
        assert_eq!(
            states(&[
                claim(1, &[63]),
                claim(2, &[64]),
                Uncertain(2),
                discard,
                claim(4, &[65])
            ]),
            "pending discarded discarded"
        );
    }
}
