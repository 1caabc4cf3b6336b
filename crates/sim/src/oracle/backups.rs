//! The guarantees of backups in the object store.

use std::collections::BTreeMap;

use crate::history::RunHistory;

/// Each manifest gives the same newest value of every key as the committed log up to its end.
pub(super) fn backup_is_a_state(history: &RunHistory) -> Vec<String> {
    let history = &history.backups;
    let of_table = history
        .backups
        .iter()
        .filter(|it| it.directory == history.table_directory);
    let wrong = of_table.filter(|backup| {
        let end = backup.offsets.end;
        // An attempt of the next write can have been committed without being acknowledged.
        let with_next = history
            .written
            .range(end..)
            .next()
            .map_or(end, |it| it.0 + 1);
        [end, with_next]
            .iter()
            .all(|end| history.table_at(*end) != backup.table)
    });
    let wrong = wrong.map(|it| {
        format!(
            "the backup of {:?} has {:?}, and not {:?}",
            it.offsets,
            it.table,
            history.table_at(it.offsets.end)
        )
    });
    let lost = history
        .lost_objects
        .iter()
        .map(|key| format!("{key} is listed by the newest manifest, but is lost"));
    wrong.take(1).chain(lost).collect()
}

/// While no acknowledged record is lost, no backup is replaced by one that has less.
pub(super) fn backup_only_grows(history: &RunHistory) -> Vec<String> {
    let mut ends = BTreeMap::new();
    let replaced = history.backups.backups.iter().find(|backup| {
        ends.insert(&backup.directory, backup.offsets.end) > Some(backup.offsets.end)
            || backup.has_kept
    });
    Vec::from_iter(replaced.map(|it| {
        format!(
            "{} was replaced by a backup of {:?}",
            it.directory, it.offsets
        )
    }))
}

pub(super) fn offsets_follow_backups(history: &RunHistory) -> Vec<String> {
    let ahead = history
        .backups
        .rounds
        .iter()
        .find(|(offset, end)| offset > end);
    Vec::from_iter(ahead.map(|(offset, end)| {
        format!("a round has the offset {offset}, but the backup ends at {end}")
    }))
}

pub(super) fn backup_is_restored(history: &RunHistory) -> Vec<String> {
    let Some([before, after]) = &history.backups.restored else {
        return Vec::new();
    };
    let aborted = after
        .1
        .values()
        .find(|it| history.backups.aborted.contains(it));
    let aborted = aborted.map(|value| format!("the aborted record {value} was restored"));
    let differing = (before != after).then(|| format!("{before:?} was restored as {after:?}"));
    aborted.into_iter().chain(differing).collect()
}

#[cfg(test)]
mod tests {
    use crate::backup_history::{BackupHistory, SeenBackup};
    use crate::history::RunHistory;

    /// The invariants that a good history violates after a change. The key `a` is written, and then deleted.
    fn violated(change: impl FnOnce(&mut BackupHistory)) -> Vec<&'static str> {
        let mut backups = BackupHistory {
            written: [(0, ("a".into(), Some(7))), (2, ("a".into(), None))].into(),
            rounds: vec![(1, 1)],
            restored: Some(Default::default()),
            ..BackupHistory::default()
        };
        for end in [1, 3] {
            let table = backups.table_at(end);
            backups.backups.push(SeenBackup {
                offsets: 0..end,
                table,
                ..SeenBackup::default()
            });
        }
        change(&mut backups);
        let violations = crate::oracle::judge(&RunHistory {
            backups,
            ..RunHistory::default()
        });
        violations.iter().map(|it| it.invariant).collect()
    }

    #[test]
    fn each_guarantee_notices_its_violation() {
        assert!(violated(|_| ()).is_empty());
        assert!(violated(|it| it.backups[1].offsets.end = 2).is_empty());
        assert_eq!(
            violated(|it| it.backups[1].table = it.table_at(1)),
            ["backup_is_a_state"]
        );
        assert_eq!(violated(|it| it.backups.reverse()), ["backup_only_grows"]);
        assert_eq!(
            violated(|it| it.rounds.push((4, 3))),
            ["offsets_follow_backups"]
        );
        assert_eq!(
            violated(|it| it.restored.as_mut().unwrap()[1].2 = Some(1)),
            ["backup_is_restored"]
        );
    }
}
