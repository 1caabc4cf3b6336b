//! The guarantees of tiered storage, clones and restores.

use crate::history::RunHistory;
use crate::tiering_history::{RecordsRead, TopicHistory};

/// Every replica has each offset that was not deleted, on its disk or in an object that is there and intact.
pub fn log_is_covered(history: &RunHistory) -> Vec<String> {
    let early = history.tiering.deleted_too_early.iter();
    let mut found: Vec<_> = early
        .map(|key| format!("{key} was deleted while its manifest named it"))
        .collect();
    for (name, topic) in &history.tiering.topics {
        for replica in &topic.replicas {
            let mut covered = replica.log_start_offset;
            for (offsets, is_intact) in &replica.objects {
                if offsets.contains(&covered) && *is_intact {
                    covered = offsets.end;
                }
            }
            let listed = replica.objects.last().map_or(0, |it| it.0.end);
            if replica.log_start_offset > topic.deleted_below {
                found.push(format!(
                    "{name} begins at {} on b{}, but only {} records were deleted",
                    replica.log_start_offset, replica.broker, topic.deleted_below
                ));
            } else if covered < replica.first_local_offset.max(listed) {
                found.push(format!(
                    "b{} has no object for offset {covered} of {name}",
                    replica.broker
                ));
            }
        }
    }
    found
}

pub fn store_holds_no_more(history: &RunHistory) -> Vec<String> {
    history
        .tiering
        .surplus_objects
        .iter()
        .map(|key| format!("{key} is left in the store"))
        .collect()
}

/// Objects that the cluster cannot explain stay in the store.
pub fn deletion_was_recorded(history: &RunHistory) -> Vec<String> {
    let deleted = history.tiering.deleted_without_record.iter();
    deleted
        .map(|key| format!("{key} was deleted without a recorded decision"))
        .collect()
}

/// A topic returns what was acknowledged and what was read before, wherever it is now, and nothing that was aborted.
pub fn tiered_reads_stay(history: &RunHistory) -> Vec<String> {
    let mut found = Vec::new();
    for (name, topic) in &history.tiering.topics {
        let mut values = topic
            .reads
            .iter()
            .chain(&topic.whole)
            .flat_map(|it| &it.values);
        let aborted = values.find(|(_, value)| history.tiering.aborted.contains(value));
        found.extend(
            aborted.map(|(offset, _)| format!("the aborted record at {offset} of {name} was read")),
        );
        let changed = topic
            .whole
            .as_ref()
            .and_then(|whole| first_contradiction(topic, whole, topic.deleted_below, i64::MAX));
        found.extend(changed.map(|offset| format!("offset {offset} of {name} has changed")));
    }
    found
}

pub fn clone_is_prefix(history: &RunHistory) -> Vec<String> {
    let topics = &history.tiering.topics;
    let differing = topics.iter().filter_map(|(name, clone)| {
        let (source, cut, whole) = (
            topics.values().find(|it| it.cloned_at.is_none())?,
            clone.cloned_at?,
            clone.whole.as_ref()?,
        );
        let is_own = |value| clone.acknowledged.values().any(|it| it == value);
        let beyond = whole
            .values
            .range(cut..)
            .find(|(_, value)| !is_own(*value))
            .map(|it| *it.0);
        let offset = first_contradiction(source, whole, clone.deleted_below, cut).or(beyond)?;
        Some(format!(
            "{name}, cloned at {cut}, is wrong at offset {offset}"
        ))
    });
    differing.collect()
}

pub fn restored_is_equal(history: &RunHistory) -> Vec<String> {
    let differing = history.tiering.topics.iter().filter_map(|(name, topic)| {
        let (whole, (copied, restored)) = (topic.whole.as_ref()?, topic.restored.as_ref()?);
        let is_equal = restored.offsets.start == whole.offsets.start
            && restored.offsets.end >= *copied
            && first_difference(whole, restored, i64::MAX).is_none();
        (!is_equal).then(|| {
            format!(
                "{name} had {:?}, copied up to {copied}; it came back with other records, {:?}",
                whole.offsets, restored.offsets
            )
        })
    });
    let commit = history
        .tiering
        .restored_commit
        .filter(|(wanted, found)| Some(*wanted) != *found);
    differing
        .chain(
            commit.map(|(wanted, found)| format!("the group's offset is {found:?}, not {wanted}")),
        )
        .collect()
}

/// An offset below `end` at which `whole` contradicts what is known of a topic.
fn first_contradiction(
    known: &TopicHistory,
    whole: &RecordsRead,
    deleted_below: i64,
    end: i64,
) -> Option<i64> {
    let mut kept = known
        .acknowledged
        .range(whole.offsets.start.min(deleted_below)..)
        .take_while(|it| *it.0 < end);
    let lost = kept
        .find(|(offset, value)| whole.values.get(offset) != Some(value))
        .map(|it| *it.0);
    lost.or_else(|| {
        known
            .reads
            .iter()
            .chain(&known.whole)
            .find_map(|read| first_difference(read, whole, end))
    })
}

fn first_difference(one: &RecordsRead, other: &RecordsRead, end: i64) -> Option<i64> {
    let mut common =
        one.offsets.start.max(other.offsets.start)..one.offsets.end.min(other.offsets.end).min(end);
    common.find(|offset| one.values.get(offset) != other.values.get(offset))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tiering_history::TieredReplica;

    fn read(values: &[crate::history::RecordValue]) -> RecordsRead {
        RecordsRead {
            offsets: 0..values.len() as i64,
            values: (0..).zip(values.iter().copied()).collect(),
        }
    }

    /// The invariants that a good history violates after a change of its topic or its clone.
    fn violated(change: impl FnOnce(&mut TopicHistory, &mut TopicHistory)) -> Vec<&'static str> {
        let replica = TieredReplica {
            first_local_offset: 2,
            objects: vec![(0..1, true), (1..2, true)],
            ..TieredReplica::default()
        };
        let mut topic = TopicHistory {
            acknowledged: [(2, 12)].into(),
            reads: vec![read(&[10])],
            whole: Some(read(&[10, 11, 12])),
            replicas: vec![replica],
            restored: Some((2, read(&[10, 11]))),
            ..TopicHistory::default()
        };
        let mut clone = TopicHistory {
            cloned_at: Some(2),
            whole: Some(read(&[10, 11])),
            ..TopicHistory::default()
        };
        change(&mut topic, &mut clone);
        let mut history = RunHistory::default();
        history.tiering.topics = [("t".into(), topic), ("c".into(), clone)].into();
        crate::oracle::judge(&history)
            .iter()
            .map(|it| it.invariant)
            .collect()
    }

    #[test]
    fn each_guarantee_notices_its_violation() {
        assert!(violated(|_, _| ()).is_empty());
        assert_eq!(
            violated(|it, _| it.replicas[0].objects[0].1 = false),
            ["log_is_covered"]
        );
        assert_eq!(
            violated(|it, _| it.replicas[0].log_start_offset = 2),
            ["log_is_covered"]
        );
        assert_eq!(
            violated(|it, _| it.whole = Some(read(&[10, 11]))),
            ["tiered_reads_stay"]
        );
        assert_eq!(
            violated(|_, it| it.whole = Some(read(&[10, 9]))),
            ["clone_is_prefix"]
        );
        assert_eq!(
            violated(|_, it| it.whole = Some(read(&[10, 11, 12]))),
            ["clone_is_prefix"]
        );
        assert_eq!(
            violated(|it, _| it.restored = Some((2, read(&[10])))),
            ["restored_is_equal"]
        );
        assert_eq!(
            violated(|it, _| it.restored = Some((2, read(&[10, 9])))),
            ["restored_is_equal"]
        );
    }
}
