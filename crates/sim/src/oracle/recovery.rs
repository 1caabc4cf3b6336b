//! The guarantees about copies, recoveries and bad disks.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::history::{RecordValue, RunHistory};
use crate::recovery_history::{DirectoryKind, RecoveryHistory};

/// The time to detect a bad disk, to elect other leaders, and for the client to find them.
const WAIT_WITH_BAD_DISK_MAX: Duration = Duration::from_secs(20);

/// No broker serves clients on a copy whose original has been used since.
pub(super) fn stale_copy_never_joins(history: &RunHistory) -> Vec<String> {
    started_on(&history.recovery, DirectoryKind::StaleCopy)
}

/// Every acknowledged record is readable or in a saved log, unless its only disks are gone.
pub(super) fn committed_kept_or_saved(history: &RunHistory) -> Vec<String> {
    let history = &history.recovery;
    let is_gone = |value: &RecordValue| {
        let mut recoveries = history.recovery.iter();
        recoveries.any(|it| {
            !it.have_disks_returned && it.before.contains(value) && !it.surviving.contains(value)
        })
    };
    // Only a recovery may take acknowledged records out of a log.
    let is_saved =
        |value: &RecordValue| history.recovery.is_some() && history.saved.contains(value);
    let kept = history.acknowledged.iter().filter(|it| !is_saved(it));
    unreadable(
        history,
        kept.filter(|it| !is_gone(it)),
        "were acknowledged and not saved",
    )
}

/// All brokers that serve clients belong to the same cluster.
pub(super) fn one_cluster(history: &RunHistory) -> Vec<String> {
    let starts = &history.recovery.starts;
    let others = starts
        .iter()
        .filter(|it| it.cluster_id != starts[0].cluster_id);
    others
        .map(|it| format!("{} serves another cluster, {:?}", it.host, it.cluster_id))
        .collect()
}

/// A recovery keeps every acknowledged record that a surviving disk has.
pub(super) fn recovery_keeps_surviving_records(history: &RunHistory) -> Vec<String> {
    let history = &history.recovery;
    let surviving = history
        .recovery
        .iter()
        .flat_map(|it| it.before.intersection(&it.surviving));
    unreadable(history, surviving, "were on a surviving disk")
}

/// What a recovery has given up decides nothing afterwards: a revoked directory does not serve, and a replica that returns
/// causes no second history.
pub(super) fn revoked_never_commits(history: &RunHistory) -> Vec<String> {
    let history = &history.recovery;
    let later = history
        .recovery
        .iter()
        .flat_map(|it| history.acknowledged.difference(&it.before));
    let mut found = unreadable(history, later, "were acknowledged after the recovery");
    found.extend(started_on(history, DirectoryKind::Revoked));
    found
}

/// One bad disk does not keep a partition with three replicas from acknowledging records.
pub(super) fn progress_with_one_bad_disk(history: &RunHistory) -> Vec<String> {
    let wait = history
        .recovery
        .wait_with_bad_disk
        .filter(|it| *it > WAIT_WITH_BAD_DISK_MAX);
    Vec::from_iter(wait.map(|it| format!("another broker took over only after {} s", it.as_secs())))
}

fn started_on(history: &RecoveryHistory, directory: DirectoryKind) -> Vec<String> {
    let starts = history.starts.iter().filter(|it| it.directory == directory);
    starts
        .map(|it| {
            format!(
                "{} serves clients on a directory of the kind {directory:?}",
                it.host
            )
        })
        .collect()
}

fn unreadable<'a>(
    history: &RecoveryHistory,
    expected: impl Iterator<Item = &'a RecordValue>,
    why: &str,
) -> Vec<String> {
    let Some(readable) = &history.readable else {
        return Vec::new();
    };
    let missing: BTreeSet<_> = expected.filter(|it| !readable.contains(it)).collect();
    let text = |first| {
        format!(
            "{} records from {first} on {why}, but cannot be read",
            missing.len()
        )
    };
    Vec::from_iter(missing.first().map(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oracle::judge;
    use crate::recovery_history::{CompletedStart, Recovered};

    /// Record 2 was lost with its disk, and 3 was acknowledged after the recovery.
    #[track_caller]
    fn expect(change: impl FnOnce(&mut RecoveryHistory), expected: &[&str]) {
        let start = CompletedStart {
            host: "b1".to_owned(),
            directory: DirectoryKind::Current,
            cluster_id: Some("c".to_owned()),
        };
        let mut recovery = RecoveryHistory {
            starts: vec![start; 2],
            acknowledged: [1, 2, 3].into(),
            recovery: Some(Recovered {
                before: [1, 2].into(),
                surviving: [1].into(),
                have_disks_returned: false,
            }),
            readable: Some([1, 3].into()),
            ..RecoveryHistory::default()
        };
        change(&mut recovery);
        let found = judge(&RunHistory {
            recovery,
            ..RunHistory::default()
        });
        assert_eq!(
            found.iter().map(|it| it.invariant).collect::<Vec<_>>(),
            expected
        );
    }

    #[test]
    fn only_current_directories_of_one_cluster_serve() {
        expect(|_| (), &[]);
        expect(
            |it| it.starts[1].directory = DirectoryKind::StaleCopy,
            &["stale_copy_never_joins"],
        );
        expect(
            |it| it.starts[1].directory = DirectoryKind::Revoked,
            &["revoked_never_commits"],
        );
        expect(|it| it.starts[1].cluster_id = None, &["one_cluster"]);
    }

    #[test]
    fn a_disk_that_returns_saves_what_was_given_up() {
        let returns =
            |it: &mut RecoveryHistory| it.recovery.as_mut().unwrap().have_disks_returned = true;
        expect(returns, &["committed_kept_or_saved"]);
        expect(
            |it| {
                returns(it);
                it.saved.insert(2);
            },
            &[],
        );
    }

    #[test]
    fn saving_does_not_excuse_the_loss_of_surviving_or_later_records() {
        for (value, invariant) in [
            (1, "recovery_keeps_surviving_records"),
            (3, "revoked_never_commits"),
        ] {
            let only_saved = |it: &mut RecoveryHistory| {
                it.readable.as_mut().unwrap().remove(&value);
                it.saved.insert(value);
            };
            expect(only_saved, &[invariant]);
        }
    }

    #[test]
    fn a_bad_disk_may_only_cause_a_pause() {
        expect(
            |it| it.wait_with_bad_disk = Some(Duration::from_secs(8)),
            &[],
        );
        expect(
            |it| it.wait_with_bad_disk = Some(Duration::from_secs(30)),
            &["progress_with_one_bad_disk"],
        );
    }
}
