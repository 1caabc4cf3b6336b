//! What is wrong with a cluster's object store, and what a restore from it would lose. Pure.

use std::collections::BTreeSet;

use ottla_protocol::NodeId;
use ottla_protocol::extensions::store_report::StoreReport;

use crate::health::ClusterSurvey;
use crate::health::findings::FindingSeverity::{Critical, Note, Warning};
use crate::health::findings::{CheckFinding, some_of};

pub(super) fn check(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let of_brokers = survey
        .stores
        .iter()
        .map(|(node, report)| access(*node, report));
    let of_cluster = [
        paused(survey),
        waiting(survey),
        overdue(survey),
        unexplained(survey),
        restores(survey),
        backup(survey),
        kept(survey),
        left_empty(survey, true),
        left_empty(survey, false),
    ];
    of_brokers.chain(of_cluster).flatten().collect()
}

fn access(node: NodeId, report: &StoreReport) -> Option<CheckFinding> {
    let next = "check the object store, ottla.remote.url and the broker's credentials; records stay on the \
                local disks until they are copied, so watch the free space";
    if let Some(error) = &report.unusable {
        let reason = format!("broker {node} cannot use the object store ({error})");
        let next = if report.is_not_owner {
            "no records are copied to the store; `ottla store adopt --dry-run` shows what taking it over would lose"
        } else {
            next
        };
        return Some(Critical.finding("store-unusable", reason, next));
    }
    let error = report.errors.values().next()?;
    let reason = format!("broker {node} failed to update the object store ({error}) for");
    Warning
        .finding("store-errors", reason, next)
        .about(report.errors.keys().cloned().collect())
}

fn paused(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let reason = "the object store is paused, so new records stay on the local disks";
    let is_paused = survey.stores.values().any(|report| report.is_paused);
    // A note, so that the brokers can be restarted one by one with a new URL. A long pause shows as `store-lag`.
    is_paused.then(|| {
        Note.finding(
            "store-paused",
            reason,
            "run `ottla store adopt` to resume it",
        )
    })
}

fn waiting(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let brokers = survey.stores.iter().filter(|(_, report)| report.is_waiting);
    let reason = "these brokers have just started, and do not write to the object store yet";
    let next = "wait; after a crash, the cluster takes up to two minutes to make sure that no copy of it is running";
    Note.finding("store-waiting", reason, next)
        .about(brokers.map(|(node, _)| node.to_string()).collect())
}

fn overdue(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let partitions = || survey.stores.values().flat_map(|report| &report.overdue);
    let minutes = partitions()
        .map(|(_, age_ms)| age_ms)
        .max()?
        .div_ceil(60_000);
    let reason = format!(
        "a restore from the object store would lose up to {minutes} min of records in these partitions"
    );
    let next = "if the object store is not paused and reports no errors, check whether a long-running transaction or a slow \
         connection delays the uploads";
    Warning
        .finding("store-lag", reason, next)
        .about(partitions().map(|(name, _)| name.clone()).collect())
}

fn unexplained(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let directories = survey
        .stores
        .values()
        .flat_map(|report| &report.unexplained);
    let reason = "these directories in the object store have segments that this cluster does not use and will not delete";
    let next = "list the objects with `ottla store prune --dry-run`; bring back a topic that you need with \
         `ottla restore --topic TOPIC`, and delete the rest with `ottla store prune`";
    Note.finding("store-unexplained", reason, next)
        .about(directories.cloned().collect())
}

fn restores(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let partitions = || survey.stores.values().flat_map(|report| &report.restores);
    let names = partitions().map(|(name, progress)| format!("{name} ({}%)", progress.percent));
    let finding = match partitions().find_map(|(name, progress)| Some((name, progress.error.as_ref()?))) {
        Some((name, error)) => Critical.finding(
            "store-restoring",
            format!("these partitions serve no clients, and the restore of {name} from the object store fails ({error})"),
            "check the object store, or copy a missing .segment object back into it; if that is lost, `ottla recover` \
             shows how to continue with what is left",
        ),
        None => Warning.finding(
            "store-restoring",
            "these partitions serve no clients until they are restored from the object store",
            "wait; clients retry until a partition is complete",
        ),
    };
    finding.about(names.collect())
}

fn backup(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let reports = survey
        .stores
        .values()
        .filter_map(|report| report.backup.as_ref());
    let report = reports.min_by_key(|report| (report.age_ms.is_none(), report.age_ms))?;
    let mut reason = match report.age_ms {
        Some(age_ms) => format!(
            "the last complete backup in the object store began {} s ago",
            age_ms / 1000
        ),
        None => "the object store has no complete backup yet".to_owned(),
    };
    reason.extend(
        report
            .round
            .error
            .iter()
            .map(|error| format!(", and the next one fails ({error})")),
    );
    let delaying = report.round.delaying.clone();
    reason
        .extend((!delaying.is_empty()).then_some("; the next one is waiting for these partitions"));
    let finding = if report.is_overdue {
        let next = "check whether the object store is paused or reports errors, and whether a partition has no leader, a \
                    long-running transaction or a large upload; until then, a restore would move groups back that far";
        Warning.finding("store-backup-overdue", reason, next)
    } else {
        Note.finding(
            "store-backup",
            reason,
            "to back up now, run `ottla store backup`",
        )
    };
    Some(CheckFinding {
        affected: delaying,
        ..finding
    })
}

fn kept(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let partitions = survey
        .stores
        .values()
        .flat_map(|report| &report.kept_backups);
    let reason = "these partitions have an earlier backup in the object store, which may have records that they have lost";
    let next = "restore it with `ottla restore --topic TOPIC --kept --as NAME`, and then delete it with `ottla store prune --topic TOPIC`";
    Warning
        .finding("store-backup-kept", reason, next)
        .about(partitions.cloned().collect())
}

/// The topics that are neither tiered nor backed up, each with the groups that would continue without its records.
fn left_empty(survey: &ClusterSurvey, is_compacted: bool) -> Option<CheckFinding> {
    if survey.stores.is_empty() {
        return None;
    }
    let topics = survey.topics.iter().filter(|topic| {
        let limits = survey.limits.get(&topic.name);
        !topic.is_internal
            && limits.is_some_and(|it| !it.is_in_store && it.is_compacted == is_compacted)
    });
    let described = topics.map(|topic| {
        let reports = survey
            .stores
            .values()
            .filter_map(|it| it.dependent_groups.get(&*topic.name));
        (topic.name.to_string(), reports.flatten().cloned())
    });
    let (names, groups): (Vec<_>, Vec<_>) = described.unzip();
    let groups = Vec::from_iter(BTreeSet::from_iter(groups.into_iter().flatten()));
    let (check, kind) = if is_compacted {
        ("store-lacks-compacted", "compacted topics")
    } else {
        ("store-lacks-topics", "topics")
    };
    let mut reason = "a restore from the object store would leave ".to_owned();
    if !groups.is_empty() {
        reason = format!(
            "the groups {} would continue without their input or state, because {reason}",
            some_of(&groups)
        );
    }
    reason += &format!("these {kind} empty, as they are neither tiered nor backed up");
    let next = "back up a topic with `ottla config alter topic TOPIC --set ottla.remote.backup=true`, or make that the \
                default with `ottla config alter broker --default --set ottla.remote.backup=true`";
    Note.finding(check, reason, next).about(names)
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::store_report::{BackupReport, RestoreProgress};

    use super::*;
    use crate::health::findings::verdict;
    use crate::health::testing::three_brokers;

    fn findings(change: impl FnOnce(&mut StoreReport)) -> (&'static str, Vec<&'static str>) {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        survey.limits_mut().is_in_store = true;
        change(survey.stores.entry(NodeId(2)).or_default());
        let found = check(&survey);
        (
            verdict(&found),
            found.iter().map(|finding| finding.check).collect(),
        )
    }

    #[test]
    fn the_verdict_includes_the_store() {
        assert_eq!(findings(|_| {}), ("healthy", vec![]));
        assert_eq!(
            findings(|report| report.unusable = Some("down".into())),
            ("critical", vec!["store-unusable"])
        );
        assert_eq!(
            findings(|report| report.errors = [("t-0".into(), "400".into())].into()),
            ("degraded", vec!["store-errors"])
        );
        assert_eq!(
            findings(|report| report.overdue = [("t-0".into(), 1)].into()),
            ("degraded", vec!["store-lag"])
        );
        assert_eq!(
            findings(|report| report.is_paused = true),
            ("healthy", vec!["store-paused"])
        );
        assert_eq!(
            findings(|report| report.is_waiting = true),
            ("healthy", vec!["store-waiting"])
        );
        assert_eq!(
            findings(|report| report.unexplained = vec!["v1/topics/a".into()]),
            ("healthy", vec!["store-unexplained"])
        );
    }

    #[test]
    fn compacted_topics_are_named_only_if_there_is_a_store() {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        survey.limits_mut().is_compacted = true;
        assert_eq!(check(&survey), []);
        survey.stores.insert(NodeId(1), StoreReport::default());
        assert_eq!(check(&survey)[0].affected, ["t"]);
        let dependent_groups = [("t".to_owned(), ["app".to_owned()].into())].into();
        survey.stores.insert(
            NodeId(2),
            StoreReport {
                dependent_groups,
                ..StoreReport::default()
            },
        );
        assert!(
            check(&survey)[0]
                .reason
                .starts_with("the groups app would continue")
        );
    }

    #[test]
    fn the_verdict_includes_backups_and_restores() {
        let backup = |is_overdue| {
            findings(|it| {
                it.backup = Some(BackupReport {
                    is_overdue,
                    ..BackupReport::default()
                })
            })
        };
        assert_eq!(
            [backup(false), backup(true)],
            [
                ("healthy", vec!["store-backup"]),
                ("degraded", vec!["store-backup-overdue"])
            ]
        );
        let restore = |error| {
            findings(|it| {
                it.restores = [("t-0".into(), RestoreProgress { percent: 5, error })].into()
            })
            .0
        };
        assert_eq!(
            [restore(None), restore(Some("missing".into()))],
            ["degraded", "critical"]
        );
        assert_eq!(
            findings(|it| it.kept_backups = vec!["t-0".into()]),
            ("degraded", vec!["store-backup-kept"])
        );
    }
}
