//! Moves the saved offsets of groups back to those of the last complete round, before the coordinators of a restored
//! cluster are founded from them. Doing it again changes nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use chrono::DateTime;
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::{ID_PREFIX, forwarded_topic};
use ottla_protocol::extensions::store_report::REPORTED_NAMES_MAX;
use ottla_tiering::Store;
use ottla_tiering::layout::{OFFSETS, SHARE_OFFSETS};

use super::saved_round::{GroupOffsets, SavedRound, shard_numbers};
use crate::partitions::PartitionId;
use crate::tiering::checkpoint::{self, commit_items, read_offsets};
use crate::tiering::{LOGGER, share_offsets};

struct Alignment<'a> {
    round: &'a GroupOffsets,
    /// The groups with an offset that the round lacks.
    newer: BTreeSet<String>,
    /// The groups with an offset below the start of its partition.
    raised: BTreeSet<String>,
}

impl Alignment<'_> {
    /// Chooses between the offset of the round and the one that was saved last, and returns whether it is the former.
    /// `None` if the group is to have no offset.
    fn choose(
        &mut self,
        group: &str,
        of_round: Option<Offset>,
        last: Offset,
        start: Offset,
    ) -> Option<(Offset, bool)> {
        let (offset, is_of_round) = match of_round.filter(|it| *it >= Offset::ZERO) {
            _ if last < Offset::ZERO => return Some((last, false)),
            // A group that was rewound since then stays rewound.
            Some(of_round) => (of_round.min(last), of_round <= last),
            // Without a position, the job of a waiting topic begins with the first record.
            None if forwarded_topic(group).is_some() => return None,
            None => {
                self.newer.insert(group.to_owned());
                (last, false)
            }
        };
        // Otherwise `auto.offset.reset=latest` would skip the whole partition. A job reports such a gap itself.
        if offset < start && !group.starts_with(ID_PREFIX) {
            self.raised.insert(group.to_owned());
            return Some((start, is_of_round));
        }
        Some((offset, is_of_round))
    }
}

/// `starts` has the log start offsets of the restored partitions.
pub(in crate::tiering) async fn align_offsets(
    store: &Store,
    lost: &MetadataImage,
    round: Option<&SavedRound>,
    starts: &BTreeMap<PartitionId, Offset>,
    now_ms: i64,
) -> io::Result<()> {
    let no_offsets = GroupOffsets::default();
    let mut alignment = Alignment {
        round: round.map_or(&no_offsets, |it| &it.offsets),
        newer: BTreeSet::new(),
        raised: BTreeSet::new(),
    };
    let start_of = |id: Option<PartitionId>| {
        id.and_then(|id| starts.get(&id).copied())
            .unwrap_or_default()
    };
    for number in shard_numbers(lost, CONSUMER_OFFSETS) {
        let commits = read_offsets(store, number)
            .await?
            .into_iter()
            .filter_map(|(key, last)| {
                let of_round = alignment
                    .round
                    .commits
                    .get(&key)
                    .filter(|it| it.topic_id == last.topic_id);
                let start = start_of(lost.topic(&key.topic).map(|it| (it.id, key.partition)));
                let (offset, is_of_round) = alignment.choose(
                    &key.group_id,
                    of_round.map(|it| it.offset),
                    last.offset,
                    start,
                )?;
                // The metadata of a commit belongs to its offset. That of a job has the rest of its position.
                let mut value = of_round.filter(|_| is_of_round).cloned().unwrap_or(last);
                value.offset = offset;
                Some((key, value))
            });
        let items = commit_items(commits).collect();
        checkpoint::write(store, &format!("{OFFSETS}/{number}"), items).await?;
    }
    for number in shard_numbers(lost, SHARE_GROUP_STATE) {
        let saved = share_offsets::read(store.clone(), number..number + 1).await?;
        let offsets = saved.into_iter().filter_map(|(key, last)| {
            let (of_round, start) = (
                alignment.round.shared.get(&key).copied(),
                start_of(Some((key.topic_id, key.partition))),
            );
            let (offset, _) = alignment.choose(&key.group_id, of_round, last, start)?;
            Some((key, offset))
        });
        let items = share_offsets::items(offsets).collect();
        checkpoint::write(store, &format!("{SHARE_OFFSETS}/{number}"), items).await?;
    }
    log(&alignment, round, now_ms);
    Ok(())
}

fn log(alignment: &Alignment<'_>, round: Option<&SavedRound>, now_ms: i64) {
    if let Some(round) = round {
        tracing::info!(
            target: LOGGER, time = ?DateTime::from_timestamp_millis(round.time_ms).unwrap_or_default(),
            age_seconds = now_ms.saturating_sub(round.time_ms) / 1000,
            "Groups get the offsets of the last complete round of backups, so they process later records again"
        );
    }
    let some = |groups: &'_ BTreeSet<String>| {
        Vec::from_iter(groups.iter().take(REPORTED_NAMES_MAX).cloned())
    };
    if !alignment.newer.is_empty() {
        tracing::warn!(
            target: LOGGER, count = alignment.newer.len(), groups = ?some(&alignment.newer),
            "No complete round of backups has offsets of these groups, so they get their last saved offsets, and their \
             results may be missing; to process the records again, use `ottla group reset-offsets`"
        );
    }
    if !alignment.raised.is_empty() {
        tracing::warn!(
            target: LOGGER, count = alignment.raised.len(), groups = ?some(&alignment.raised),
            "The offsets of these groups were raised to the start of their partitions, because the records before it \
             had been deleted; the results of those records may be missing"
        );
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::jobs::forwarding_group;

    use super::*;

    #[test]
    fn no_group_is_ahead_of_the_round_or_before_the_start_of_its_partition() {
        let job = forwarding_group("timers");
        // The group, its offset in the round, its last offset, the start, the result, and whether it is listed as newer or raised.
        for (group, of_round, last, start, expected, listed) in [
            ("g", Some(5), 9, 0, Some((5, true)), (0, 0)),
            ("g", Some(5), 5, 0, Some((5, true)), (0, 0)),
            ("g", Some(5), 2, 0, Some((2, false)), (0, 0)),
            ("g", Some(5), 9, 7, Some((7, true)), (0, 1)),
            ("g", None, 9, 0, Some((9, false)), (1, 0)),
            ("g", Some(-1), 9, 0, Some((9, false)), (1, 0)),
            ("g", None, -1, 7, Some((-1, false)), (0, 0)),
            (&job, None, 9, 0, None, (0, 0)),
            (&job, Some(5), 9, 7, Some((5, true)), (0, 0)),
        ] {
            let round = GroupOffsets::default();
            let mut alignment = Alignment {
                round: &round,
                newer: BTreeSet::new(),
                raised: BTreeSet::new(),
            };
            let chosen = alignment.choose(group, of_round.map(Offset), Offset(last), Offset(start));
            assert_eq!(
                chosen.map(|it| (it.0.0, it.1)),
                expected,
                "{group} {of_round:?} {last} {start}"
            );
            assert_eq!((alignment.newer.len(), alignment.raised.len()), listed);
        }
    }
}
