//! The health of the cluster on the first page. The checks are those of `ottla cluster health`.

use std::sync::Arc;
use std::time::Duration;

use maud::{Html, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_client::admin::LogDirDescription;
use ottla_client::cluster::TopicMetadata;
use ottla_client::health::findings::{CheckFinding, FindingSeverity, some_of, verdict};
use ottla_client::health::{ClusterSurvey, Surveyor, UNCHECKED, Unanswered, ask};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::disk_report::DiskReport;

use super::jobs::visible_jobs;
use crate::console::paths;
use crate::console::text::{sentence, shown_message};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, fact, problem, with_code};

const WAIT_MAX: Duration = Duration::from_secs(2);
/// With more topics in trouble, all topics are surveyed.
const SINGLE_TOPICS_MAX: usize = 50;
/// These notes are about topics that are not in trouble, which the page does not survey.
const LEFT_OUT: [&str; 4] = [
    "no-spare-replica",
    "leaders-displaced",
    "store-lacks-topics",
    "store-lacks-compacted",
];
const ABOUT_PARTITIONS: [&str; 4] = [
    "offline-partitions",
    "under-min-isr",
    "under-replicated",
    "offline-replicas",
];

pub(super) struct ClusterHealth {
    survey: Result<ClusterSurvey, Unanswered>,
    findings: Vec<CheckFinding>,
}

impl ClusterHealth {
    /// `troubled` has the topics with a partition that is not healthy.
    pub(super) async fn of(visit: &PageRequest, troubled: &[Arc<str>]) -> ClusterHealth {
        let surveyor = Surveyor {
            client: visit.client(),
            wait_max: WAIT_MAX,
            may_describe_cluster: visit.may(Operation::Describe, AclResource::Cluster),
        };
        let mut survey = surveyor.take(described(visit, troubled).await).await;
        // How bad a stalled disk is depends on all partitions that it has.
        if survey.as_ref().is_ok_and(has_stalled_disk) {
            survey = surveyor.take(None).await;
        }
        let mut findings = Vec::new();
        if let Ok(survey) = &survey {
            let jobs = Vec::from_iter(visible_jobs(visit));
            findings = surveyor
                .findings(survey, std::future::ready(Ok(jobs)))
                .await;
        }
        // The table of brokers shows the free space.
        findings.retain(|it| {
            !LEFT_OUT.contains(&it.check)
                && (it.check, it.severity) != ("disk-space", FindingSeverity::Note)
        });
        findings.sort_by_key(|it| it.severity);
        ClusterHealth { survey, findings }
    }

    pub(super) fn badge(&self) -> Html {
        match verdict(&self.findings) {
            "healthy" if self.survey.is_err() => badge(Tone::Bad, "Not checked"),
            "healthy" if self.findings.iter().any(|it| it.check == UNCHECKED) => {
                badge(Tone::Plain, "Not fully checked")
            }
            "healthy" => badge(Tone::Good, "Healthy"),
            "degraded" => badge(Tone::Warning, "Degraded"),
            _ => badge(Tone::Bad, "Critical"),
        }
    }

    pub(super) fn notices(&self) -> Html {
        let unhealthy =
            paths::with_query(paths::TOPICS, &[("unhealthy", "on"), ("internal", "on")]);
        html! {
            @if let Err(error) = &self.survey { (problem(&format!("The cluster could not be checked: {}.", error.reason()))) }
            @for finding in &self.findings {
                p.notice.bad[finding.severity == FindingSeverity::Critical].warning[finding.severity == FindingSeverity::Warning] data-check=(finding.check) {
                    @let affected = if finding.affected.is_empty() { String::new() } else { format!(": {}", some_of(&finding.affected)) };
                    strong { (shown_message(&sentence(&format!("{}{affected}", finding.reason)))) } " "
                    @if ABOUT_PARTITIONS.contains(&finding.check) { a href=(unhealthy) { "Show the topics" } }
                    @else if finding.check.starts_with("jobs") { a href=(paths::JOBS) { "Show the jobs" } }
                    @else if finding.check.starts_with("link-") { a href=(paths::LINKS) { "Show the links" } }
                    br; (with_code(&sentence(&finding.next_step)))
                }
            }
        }
    }

    pub(super) fn disks_of(&self, node: NodeId) -> &[LogDirDescription] {
        self.survey.as_ref().map_or(&[], |it| it.log_dirs_of(node))
    }

    /// A broker that is cut off may not have heard of the last round.
    pub(super) fn backup_fact(&self) -> Html {
        let reports = self
            .survey
            .iter()
            .flat_map(|it| it.stores.values())
            .filter_map(|it| it.backup.as_ref());
        html! {
            @if let Some(backup) = reports.min_by_key(|it| (it.age_ms.is_none(), it.age_ms)) {
                (fact("Last backup", backup.age_ms.map_or("None yet".to_owned(), |ms| format!("{} s ago", ms / 1000))))
            }
        }
    }
}

/// `None` stands for all topics.
async fn described(visit: &PageRequest, names: &[Arc<str>]) -> Option<Vec<Arc<TopicMetadata>>> {
    (names.len() <= SINGLE_TOPICS_MAX).then_some(())?;
    let admin = visit.client().admin();
    let asked = Vec::from_iter(
        names
            .iter()
            .map(|it| ask(WAIT_MAX, admin.describe_topic(it))),
    );
    futures::future::try_join_all(asked).await.ok()
}

fn has_stalled_disk(survey: &ClusterSurvey) -> bool {
    let mut directories = survey.log_dirs.values().flatten().flatten();
    directories.any(|it| matches!(it.disk, Some(DiskReport::Stalled { .. })))
}
