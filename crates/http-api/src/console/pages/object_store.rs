//! The state of the object store, for the first page.

use futures::future::join_all;
use maud::{Markup, html};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::store_report::{BackupReport, StoreReport};

use crate::console::figures::soon;
use crate::console::text::{counted, shown_message};
use crate::console::visit::PageRequest;
use crate::console::widgets::{Tone, badge, fact};

/// How many partitions that are being restored get a notice.
const NOTICES_MAX: usize = 5;

/// The reports of the brokers. There are none without a store, or if the visitor may not describe the cluster.
pub(super) struct StoreHealth(Vec<(NodeId, StoreReport)>);

impl StoreHealth {
    pub(super) async fn of(visit: &PageRequest, brokers: Vec<NodeId>) -> StoreHealth {
        if visit.broker().storage.tiering.is_none()
            || !visit.may(Operation::Describe, AclResource::Cluster)
        {
            return StoreHealth(Vec::new());
        }
        let mut asked = Vec::new();
        for node in brokers {
            asked.push(async move {
                Some((
                    node,
                    soon(visit.client().admin().describe_store(node)).await??,
                ))
            });
        }
        StoreHealth(join_all(asked).await.into_iter().flatten().collect())
    }

    fn any(&self, holds: impl Fn(&StoreReport) -> bool) -> bool {
        self.0.iter().any(|(_, report)| holds(report))
    }

    /// A broker that is cut off may not have heard of the last round.
    fn backup(&self) -> Option<&BackupReport> {
        let reports = self
            .0
            .iter()
            .filter_map(|(_, report)| report.backup.as_ref());
        reports.min_by_key(|report| (report.age_ms.is_none(), report.age_ms))
    }

    fn state(&self) -> (Tone, &'static str) {
        match () {
            () if self.any(|report| report.unusable.is_some()) => (Tone::Bad, "Unusable"),
            () if self.any(|report| !report.errors.is_empty()) => (Tone::Warning, "Failing"),
            () if self.any(|report| !report.restores.is_empty()) => (Tone::Warning, "Restoring"),
            () if self.any(|report| !report.overdue.is_empty()) => (Tone::Warning, "Behind"),
            () if self.backup().is_some_and(|it| it.is_overdue) => (Tone::Warning, "Behind"),
            () if self.any(|report| report.is_paused) => (Tone::Plain, "Paused"),
            () if self.any(|report| report.is_waiting) => (Tone::Plain, "Starting"),
            () => (Tone::Good, "In use"),
        }
    }

    pub(super) fn has_problem(&self) -> bool {
        matches!(self.state().0, Tone::Bad | Tone::Warning)
    }

    pub(super) fn fact(&self) -> Markup {
        let (tone, text) = self.state();
        let age = |it: &BackupReport| {
            it.age_ms
                .map_or("None yet".to_owned(), |ms| format!("{} s ago", ms / 1000))
        };
        html! {
            @if !self.0.is_empty() { (fact("Object store", badge(tone, text))) }
            @if let Some(backup) = self.backup() { (fact("Last backup", html! { (age(backup)) })) }
        }
    }

    pub(super) fn notices(&self) -> Markup {
        let overdue: usize = self.0.iter().map(|(_, report)| report.overdue.len()).sum();
        html! {
            @for (node, report) in &self.0 {
                @if let Some(error) = &report.unusable {
                    p.notice.bad { "Broker " (node.0) " cannot use the object store: " (shown_message(error)) }
                } @else if let Some(error) = report.errors.values().next() {
                    p.notice.warning { "Broker " (node.0) " failed to update the object store: " (shown_message(error)) }
                }
            }
            @if overdue > 0 {
                p.notice.warning { "Records of " (counted(overdue, "partition")) " are late in reaching the object store." }
            }
            @if let Some(backup) = self.backup().filter(|it| it.is_overdue) {
                p.notice.warning {
                    "The backups in the object store are overdue."
                    @if let Some(error) = &backup.round.error { " The next one fails: " (shown_message(error)) }
                    @else if let Some(name) = backup.round.delaying.first() {
                        " The next one is waiting for " (counted(backup.round.remaining, "partition")) ", such as " (name) "."
                    }
                }
            }
            @for (name, progress) in self.0.iter().flat_map(|(_, report)| &report.restores).take(NOTICES_MAX) {
                p.notice.warning {
                    "Partition " (name) " serves no clients until it is restored from its backup (" (progress.percent) "%)."
                    @if let Some(error) = &progress.error { " The restore fails: " (shown_message(error)) }
                }
            }
            @if let Some(name) = self.0.iter().find_map(|(_, report)| report.kept_backups.first()) {
                p.notice.warning {
                    "An earlier backup of partition " (name) " may have records that the partition has lost. "
                    code { "ottla cluster health" } " lists all such partitions."
                }
            }
            @if self.any(|report| report.is_paused) {
                p.notice.warning {
                    "The object store is paused, so new records stay on the brokers' disks. "
                    code { "ottla store adopt" } " resumes it."
                }
            }
        }
    }
}
