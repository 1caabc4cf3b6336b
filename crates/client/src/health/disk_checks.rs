//! Which disks of a cluster have failed, are stalled or are slow, and which brokers are short of memory. Pure.

use ottla_protocol::NodeId;
use ottla_protocol::extensions::disk_report::DiskReport;

use crate::admin::LogDirDescription;
use crate::health::ClusterSurvey;
use crate::health::findings::CheckFinding;
use crate::health::findings::FindingSeverity::{Critical, Warning};
use crate::text::quantities::format_bytes;

pub(super) fn check(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let of_broker = |&node: &NodeId| {
        let directories = survey.log_dirs_of(node).iter();
        let disks = directories.filter_map(move |directory| disk(survey, node, directory));
        disks
            .chain(offline_replicas(survey, node))
            .chain(memory(survey, node))
    };
    survey.log_dirs.keys().flat_map(of_broker).collect()
}

fn disk(
    survey: &ClusterSurvey,
    node: NodeId,
    directory: &LogDirDescription,
) -> Option<CheckFinding> {
    let subject = format!("the log directory {} of broker {node}", directory.path);
    Some(match &directory.disk {
        Some(DiskReport::Failed { error, advice }) => {
            Critical.finding("disk-failed", format!("{subject} has failed ({error})"), advice)
        }
        Some(DiskReport::Stalled { waited_ms }) => {
            let seconds = waited_ms / 1_000;
            let reason = format!("{subject} is stalled: a write or sync has been waiting for {seconds} s");
            let next = "check the disk and the kernel log on the broker's machine; the broker continues by itself \
                        when the disk responds. If it does not respond, stop the broker and replace the disk";
            let led = survey.partitions().filter(|(name, partition)| {
                partition.leader == Some(node) && directory.replica_bytes.contains_key(name)
            });
            let still_led = format!("{reason}, and no other broker has taken over these partitions");
            Critical
                .finding("disk-stalled", still_led, next)
                .about(led.map(|(name, _)| name.to_string()).collect())
                .unwrap_or_else(|| Warning.finding("disk-stalled", reason, next))
        }
        Some(DiskReport::Slow { flush_ms }) => Warning.finding(
            "disk-slow",
            format!("{subject} is slow: its last sync took {flush_ms} ms"),
            "run `ottla doctor --data DIRECTORY` on the broker's machine, and check whether another program uses \
             the disk or a cloud volume has used up its burst credits; otherwise replace the disk",
        ),
        Some(DiskReport::Inodes) => Critical.finding(
            "disk-space",
            format!("{subject} is rejecting writes, because its file system has almost no free inodes"),
            "delete topics or unrelated files from the volume, or enlarge it; `df -i` shows the free inodes",
        ),
        None => Critical.finding(
            "disk-failed",
            format!("{subject} has failed ({})", directory.error?.name()),
            "read the broker's log, and replace the disk",
        ),
    })
}

fn memory(survey: &ClusterSurvey, node: NodeId) -> impl Iterator<Item = CheckFinding> {
    let shortages = survey.log_dirs_of(node).iter().flat_map(|it| &it.memory);
    shortages.map(move |it| {
        let limit = format_bytes(it.limit_bytes as f64);
        let reason = format!(
            "broker {node} is short of memory in the part `{}` of its budget ({limit}), so {}",
            it.part, it.effect
        );
        Warning.finding("memory-short", reason, &it.advice)
    })
}

/// The replicas that are offline although their broker responds.
fn offline_replicas(survey: &ClusterSurvey, node: NodeId) -> Option<CheckFinding> {
    // The broker's own list is newer than the metadata, which may be from before it returned.
    let directories = survey.log_dirs.get(&node)?.as_ref().ok()?;
    let offline = survey.partitions().filter(|(name, partition)| {
        let is_open = |it: &LogDirDescription| it.replica_bytes.contains_key(name);
        partition.offline.contains(&node) && !directories.iter().any(is_open)
    });
    let next = if directories.iter().any(|it| it.error.is_some()) {
        "repair or replace the broker's failed log directory"
    } else {
        "search the broker's log for `The partition is offline`, which gives the cause"
    };
    let reason =
        format!("broker {node} is running, but its replicas of these partitions are offline");
    Warning
        .finding("offline-replicas", reason, next)
        .about(offline.map(|(name, _)| name.to_string()).collect())
}

#[cfg(test)]
mod tests {
    use ottla_protocol::ErrorCode;

    use super::*;
    use crate::health::testing::{nodes, three_brokers};

    /// The findings if broker 1 or 2 has this report. Broker 1 leads the only partition.
    fn findings(node: i32, report: DiskReport) -> Vec<String> {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        if matches!(report, DiskReport::Failed { .. }) {
            survey.log_dir_mut(node).error = Some(ErrorCode::KafkaStorageError);
            survey.log_dir_mut(node).replica_bytes.clear();
            survey.partition_mut(0).offline = nodes(&[node]);
        }
        survey.log_dir_mut(node).disk = Some(report);
        let line = |it: CheckFinding| format!("{:?} {} {:?}", it.severity, it.check, it.affected);
        check(&survey).into_iter().map(line).collect()
    }

    #[test]
    fn a_stalled_disk_is_critical_only_while_it_has_leaders() {
        let stalled = || DiskReport::Stalled { waited_ms: 6_000 };
        assert_eq!(findings(1, stalled()), [r#"Critical disk-stalled ["t-0"]"#]);
        assert_eq!(findings(2, stalled()), ["Warning disk-stalled []"]);
    }

    #[test]
    fn slow_and_failed_disks_are_named_with_the_replicas_that_are_offline() {
        let slow = DiskReport::Slow { flush_ms: 600 };
        assert_eq!(findings(1, slow), ["Warning disk-slow []"]);
        assert_eq!(findings(1, DiskReport::Inodes), ["Critical disk-space []"]);
        let (error, advice) = (String::new(), String::new());
        assert_eq!(
            findings(2, DiskReport::Failed { error, advice }),
            [
                "Critical disk-failed []",
                r#"Warning offline-replicas ["t-0"]"#
            ]
        );
    }
}
