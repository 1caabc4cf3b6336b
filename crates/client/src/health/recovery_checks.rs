//! What copies of brokers, lost majorities and recoveries mean for a cluster. Pure.

use std::collections::BTreeSet;

use ottla_protocol::NodeId;
use ottla_protocol::extensions::recovery::RecoveryReport;

use crate::health::ClusterSurvey;
use crate::health::findings::CheckFinding;
use crate::health::findings::FindingSeverity::{Critical, Note, Warning};

pub(super) fn check(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let of_brokers = survey
        .recoveries
        .iter()
        .flat_map(|(node, report)| of_broker(*node, report));
    let of_cluster = [
        copies(survey),
        forced(survey),
        seeds(survey),
        two_replicas(survey),
    ];
    of_brokers.chain(of_cluster).flatten().collect()
}

fn of_broker(node: NodeId, report: &RecoveryReport) -> [Option<CheckFinding>; 2] {
    let reason = format!(
        "broker {node} had committed records that the partition's leader lacks; it has saved them in these directories"
    );
    let next = "read the directories with `ottla dump --records`, produce the records that you need again, and \
                then delete the directories";
    let saved = Warning.finding("records-truncated", reason, next);
    let called = report.calling_cluster.as_ref().map(|cluster| {
        Critical.finding(
            "other-cluster-calls",
            format!("cluster {cluster} expects one of its own brokers at the address of broker {node}"),
            "if this broker was meant to rejoin that cluster, stop it, set ottla.peer.seeds, and start it with an \
             empty log directory; otherwise give it another ottla.peer.listener",
        )
    });
    [saved.about(report.saved_logs.clone()), called]
}

fn copies(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let rejected = survey
        .recoveries
        .values()
        .flat_map(|it| &it.rejected_copies);
    let rejected = BTreeSet::from_iter(rejected).into_iter();
    let reason = "the cluster is rejecting copies or lost log directories of these brokers";
    let next = "stop those processes; start a broker with an empty log directory to let it rejoin, or run \
                `ottla recover copy` to use a copy in a separate cluster";
    Warning
        .finding("copy-rejected", reason, next)
        .about(rejected.map(ToString::to_string).collect())
}

fn forced(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let reason =
        "since a recovery, these partitions may acknowledge records that are on only one disk";
    let next = "start the lost brokers with empty disks, or remove them with `ottla cluster decommission`; the \
                replicas then catch up automatically";
    Warning
        .finding("recovering", reason, next)
        .about(survey.forced().iter().map(ToString::to_string).collect())
}

fn seeds(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let is_cluster = survey.cluster.brokers.len() > 1;
    let lacking = survey
        .recoveries
        .iter()
        .filter(|(_, it)| is_cluster && it.lacks_seeds);
    let reason = "with an empty disk, these brokers might not find their cluster, because they have no seeds";
    let next = "add the inter-broker addresses of the other brokers to their ottla.peer.seeds";
    Note.finding("no-seeds", reason, next)
        .about(lacking.map(|(node, _)| node.to_string()).collect())
}

fn two_replicas(survey: &ClusterSurvey) -> Option<CheckFinding> {
    let witnessed = survey.placement.witnesses.keys();
    let lenient = witnessed.filter(|it| {
        survey
            .limits
            .get(it.as_str())
            .is_some_and(|it| it.min_in_sync < 2)
    });
    let reason = "while one of their two replicas is down or slow, these topics acknowledge records that are on only \
                  one disk";
    let next = "use three replicas, or set min.insync.replicas=2 to reject writes during that time";
    Note.finding("one-disk-acknowledges", reason, next)
        .about(lenient.cloned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::checks;
    use crate::health::findings::verdict;
    use crate::health::testing::{nodes, three_brokers};

    #[track_caller]
    fn expect(change: impl FnOnce(&mut RecoveryReport), expected_verdict: &str, expected: &str) {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        change(survey.recoveries.entry(NodeId(1)).or_default());
        let found = checks::check(&survey);
        let names: Vec<&str> = found.iter().map(|it| it.check).collect();
        assert_eq!(
            (verdict(&found), &names[..]),
            (expected_verdict, &[expected][..])
        );
    }

    #[test]
    fn what_a_broker_reports_reaches_the_verdict() {
        expect(
            |it| it.saved_logs.push("/d".to_owned()),
            "degraded",
            "records-truncated",
        );
        expect(
            |it| it.calling_cluster = Some("c2".to_owned()),
            "critical",
            "other-cluster-calls",
        );
        expect(
            |it| it.rejected_copies.push(NodeId(3)),
            "degraded",
            "copy-rejected",
        );
        expect(|it| it.lacks_seeds = true, "healthy", "no-seeds");
    }

    #[test]
    fn a_forced_leader_accepts_writes_without_a_majority() {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        survey.partition_mut(0).in_sync = nodes(&[1]);
        let report = survey.recoveries.entry(NodeId(1)).or_default();
        report.forced.push(("t".to_owned(), 0));
        let names: Vec<&str> = checks::check(&survey).iter().map(|it| it.check).collect();
        assert_eq!(names, ["under-replicated", "recovering"]);
    }
}
