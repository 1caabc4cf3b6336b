//! The complete rounds of the last `ottla.remote.delete.delay.ms`, each of which can be restored.
//!
//! | in `v1/rounds/` | content |
//! |---|---|
//! | `BEGAN-COMPLETED-OFFSETS-TOPICS.round` | nothing: a round with its times in ms, and the times of its two parts |
//! | `TIME.offsets` | a [`SavedRound`] without its time: the offsets of groups, and the manifest of each partition |
//! | `TIME.topics` | a [checkpoint](crate::tiering::checkpoint) with the ID and the definition of each topic, as JSON |
//!
//! A round shares each part that has not changed with the round before it, so an idle cluster writes only empty objects.
//!
//! Whatever a round names was still needed when the round began. Nothing is deleted until the delay after it was last needed,
//! so a round can be restored until the delay after its beginning. No sweep has to know the rounds.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use ottla_protocol::TopicId;
use ottla_protocol::extensions::store_command::TopicRounds;
use ottla_tiering::Store;
use ottla_tiering::layout::ROUNDS;

use super::saved_round::SavedRound;
use crate::tiering::checkpoint;
use crate::tiering::service::TieredStorage;
use crate::tiering::topic_definition::TopicDefinition;

const PARTS_AT_ONCE: usize = 4;

pub(in crate::tiering) type RoundTopics = BTreeMap<TopicId, TopicDefinition>;

/// Rounds are ordered by the time of their completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct PastRound {
    /// The round has nothing that was written after this time.
    pub completed_ms: i64,
    /// It has all that was written before this time.
    pub began_ms: i64,
    offsets_ms: i64,
    topics_ms: i64,
}

/// A round that has a certain topic.
#[derive(Debug, Clone)]
pub(in crate::tiering) struct RoundOfTopic {
    pub(in crate::tiering) round: PastRound,
    pub(in crate::tiering) topic_id: TopicId,
    pub(in crate::tiering) definition: TopicDefinition,
}

impl PastRound {
    /// In ascending order.
    pub async fn list(store: &Store) -> io::Result<Vec<PastRound>> {
        let names = store.list(ROUNDS).await?;
        let mut rounds = Vec::from_iter(names.iter().filter_map(|it| PastRound::parse(it)));
        rounds.sort_unstable();
        Ok(rounds)
    }

    /// The rounds that have a topic for which `is_meant` holds.
    pub(in crate::tiering) async fn with_topic(
        store: &Store,
        rounds: &[PastRound],
        is_meant: impl Fn(TopicId, &TopicDefinition) -> bool,
    ) -> io::Result<Vec<RoundOfTopic>> {
        let parts = BTreeMap::from_iter(rounds.iter().map(|it| (it.topics_ms, *it)));
        let reads = stream::iter(Vec::from_iter(parts.into_values())).map(|round| async move {
            io::Result::Ok((round.topics_ms, round.read_topics(store).await?))
        });
        let (mut reads, mut found) = (reads.buffered(PARTS_AT_ONCE), BTreeMap::new());
        while let Some((topics_ms, topics)) = reads.try_next().await? {
            let meant = topics
                .into_iter()
                .find(|(id, definition)| is_meant(*id, definition));
            found.extend(meant.map(|it| (topics_ms, it)));
        }
        let of_topic = rounds.iter().filter_map(|round| {
            let (topic_id, definition) = found.get(&round.topics_ms)?.clone();
            Some(RoundOfTopic {
                round: *round,
                topic_id,
                definition,
            })
        });
        Ok(of_topic.collect())
    }

    /// The rounds that each topic is in.
    pub(in crate::tiering) async fn of_each_topic(
        store: &Store,
    ) -> io::Result<BTreeMap<TopicId, TopicRounds>> {
        let rounds = PastRound::list(store).await?;
        let alike = rounds.chunk_by(|one, next| one.topics_ms == next.topics_ms);
        let reads = Vec::from_iter(alike.map(|alike| async move {
            io::Result::Ok((alike, alike[0].read_topics(store).await?))
        }));
        let mut reads = stream::iter(reads).buffered(PARTS_AT_ONCE);
        let mut found = BTreeMap::new();
        while let Some((alike, topics)) = reads.try_next().await? {
            for id in topics.into_keys() {
                let known = found.entry(id).or_insert(TopicRounds {
                    count: 0,
                    first_ms: alike[0].completed_ms,
                    last_ms: 0,
                });
                known.count += alike.len();
                known.last_ms = alike[alike.len() - 1].completed_ms;
            }
        }
        Ok(found)
    }

    pub(in crate::tiering) async fn read_offsets(self, store: &Store) -> io::Result<SavedRound> {
        let key = format!("{ROUNDS}/{}", self.offsets_name());
        let saved = store
            .get(&key, |bytes| SavedRound::decode(bytes).ok_or(()))
            .await?;
        let saved = saved
            .ok_or_else(|| io::Error::other(format!("{key} is missing from the object store")))?;
        Ok(SavedRound {
            time_ms: self.began_ms,
            ..saved
        })
    }

    /// A part that is missing or damaged has no topics, so that the other rounds can still be restored.
    pub(in crate::tiering) async fn read_topics(self, store: &Store) -> io::Result<RoundTopics> {
        let decode = |bytes: &[u8]| -> Result<RoundTopics, ()> {
            let items = checkpoint::decode(bytes).map_err(drop)?;
            items
                .iter()
                .map(|it| serde_json::from_slice::<(TopicId, TopicDefinition)>(it).map_err(drop))
                .collect()
        };
        match store
            .get(&format!("{ROUNDS}/{}", self.topics_name()), decode)
            .await
        {
            Err(error) if error.kind() == ErrorKind::InvalidData => Ok(RoundTopics::new()),
            read => Ok(read?.unwrap_or_default()),
        }
    }

    fn parse(name: &str) -> Option<PastRound> {
        let times = name
            .strip_suffix(".round")?
            .split('-')
            .map(|it| it.parse().ok());
        let [began_ms, completed_ms, offsets_ms, topics_ms] =
            times.collect::<Option<Vec<i64>>>()?.try_into().ok()?;
        Some(PastRound {
            completed_ms,
            began_ms,
            offsets_ms,
            topics_ms,
        })
    }

    fn name(self) -> String {
        let PastRound {
            completed_ms,
            began_ms,
            offsets_ms,
            topics_ms,
        } = self;
        format!("{began_ms:020}-{completed_ms:020}-{offsets_ms:020}-{topics_ms:020}.round")
    }

    fn offsets_name(self) -> String {
        format!("{:020}.offsets", self.offsets_ms)
    }

    fn topics_name(self) -> String {
        format!("{:020}.topics", self.topics_ms)
    }
}

/// What a controller has last written. A new one shares nothing with its predecessor, whose sweep may still be running.
#[derive(Default)]
pub(super) struct HistoryWriter(Option<WrittenRound>);

struct WrittenRound {
    round: PastRound,
    store_revision: u64,
    offsets: Bytes,
    topics: Bytes,
}

impl HistoryWriter {
    pub(super) async fn write(
        &mut self,
        tiering: &TieredStorage,
        saved: &SavedRound,
        topics: &RoundTopics,
        now_ms: i64,
    ) -> io::Result<()> {
        let (store, delay_ms) = (&tiering.store, tiering.settings.delete_delay_ms);
        if delay_ms == 0 {
            return Ok(());
        }
        let definitions: Result<Vec<_>, _> =
            topics.iter().map(|it| serde_json::to_vec(&it)).collect();
        let mut next = WrittenRound {
            round: PastRound {
                completed_ms: now_ms,
                began_ms: saved.time_ms,
                offsets_ms: saved.time_ms,
                topics_ms: saved.time_ms,
            },
            store_revision: tiering.revision(),
            offsets: saved.encode_as_of(0)?,
            topics: checkpoint::encode(&definitions?),
        };
        // The parts of an older round could expire before this one names them.
        let last = self.0.take().filter(|it| {
            it.store_revision == next.store_revision
                && now_ms.saturating_sub(it.round.began_ms) < delay_ms / 2
        });
        let key = |name: String| format!("{ROUNDS}/{name}");
        match last.as_ref().filter(|it| it.offsets == next.offsets) {
            Some(last) => next.round.offsets_ms = last.round.offsets_ms,
            None => {
                store
                    .put(&key(next.round.offsets_name()), vec![next.offsets.clone()])
                    .await?
            }
        }
        match last.as_ref().filter(|it| it.topics == next.topics) {
            Some(last) => next.round.topics_ms = last.round.topics_ms,
            None => {
                store
                    .put(&key(next.round.topics_name()), vec![next.topics.clone()])
                    .await?
            }
        }
        store.put(&key(next.round.name()), Vec::new()).await?;
        self.0 = Some(next);
        Ok(())
    }
}

/// Deletes the rounds whose delay is over.
pub(super) async fn sweep_rounds(tiering: &TieredStorage, now_ms: i64) -> io::Result<()> {
    let names = tiering.store.list(ROUNDS).await?;
    for name in expired(
        names,
        now_ms.saturating_sub(tiering.settings.delete_delay_ms),
    ) {
        if tiering.is_writable() {
            tiering.store.delete(&format!("{ROUNDS}/{name}")).await?;
        }
    }
    Ok(())
}

/// The rounds that began up to a time, and then the parts of that age which no later round shares.
fn expired(names: Vec<String>, until_ms: i64) -> Vec<String> {
    let rounds = names.iter().filter_map(|it| PastRound::parse(it));
    let (old, live): (Vec<_>, Vec<_>) = rounds.partition(|it| it.began_ms <= until_ms);
    let shared = BTreeSet::from_iter(
        live.iter()
            .flat_map(|it| [it.offsets_name(), it.topics_name()]),
    );
    let is_old_part = |name: &String| {
        let time = name
            .strip_suffix(".offsets")
            .or(name.strip_suffix(".topics"));
        time.and_then(|it| it.parse::<i64>().ok())
            .is_some_and(|it| it <= until_ms)
    };
    let parts = names
        .into_iter()
        .filter(|it| is_old_part(it) && !shared.contains(it));
    old.into_iter().map(PastRound::name).chain(parts).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_stays_for_as_long_as_a_round_shares_it() {
        let round = |began_ms, offsets_ms| PastRound {
            completed_ms: began_ms + 1,
            began_ms,
            offsets_ms,
            topics_ms: 10,
        };
        let (first, second, unfinished) = (round(10, 10), round(20, 20), round(30, 30));
        let names = vec![
            first.name(),
            first.offsets_name(),
            first.topics_name(),
            second.name(),
            second.offsets_name(),
            unfinished.offsets_name(),
            "notes.txt".to_owned(),
        ];
        assert_eq!(PastRound::parse(&second.name()), Some(second));
        assert!(expired(names.clone(), 9).is_empty());
        assert_eq!(expired(names.clone(), 19), names[..2]);
        assert_eq!(expired(names.clone(), 29).len(), 5);
        assert_eq!(expired(names, 30).len(), 6);
    }
}
