//! What is wrong with a cluster's object store, and what a restore from it would lose. Pure.

use ottla_protocol::NodeId;
use ottla_protocol::extensions::store_report::StoreReport;

use crate::findings::CheckFinding;
use crate::findings::FindingSeverity::{Critical, Note, Warning};
use crate::survey::ClusterSurvey;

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
        compacted(survey),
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
         `ottla store restore-topic`, and delete the rest with `ottla store prune`";
    Note.finding("store-unexplained", reason, next)
        .about(directories.cloned().collect())
}

fn compacted(survey: &ClusterSurvey) -> Option<CheckFinding> {
    if survey.stores.is_empty() {
        return None;
    }
    let topics = survey
        .topics
        .iter()
        .filter(|topic| !topic.is_internal && survey.limits_of(&topic.name).is_compacted);
    let reason = "compacted topics are not copied to the object store, so a restore would leave these topics empty";
    let next = "back up compacted topics regularly with `ottla backup FILE --data`";
    Note.finding("store-lacks-compacted", reason, next)
        .about(topics.map(|topic| topic.name.to_string()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::verdict;
    use crate::survey::testing::three_brokers;

    fn findings(change: impl FnOnce(&mut StoreReport)) -> (&'static str, Vec<&'static str>) {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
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
    }
}
