//! Runs a round every few seconds, and at once when the link's config `request` or its role changes.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::Client;
use ottla_client::admin::{AlterConfigOp, ConfigResource};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::extensions::links::{FAILOVER_REQUEST, LinkReport, LinkSettings};
use tokio::time::sleep;

use super::offsets::OffsetCopier;
use super::schemas::SchemaCopier;
use super::{security, tenants, topics};
use crate::service::{LinkRunner, POLL_INTERVAL};
use crate::source::{CLIENT_ID, Source, cannot_read, message};

const ROUND_INTERVAL: Duration = Duration::from_secs(5);
/// Of each list in a report, which has to fit in one string of the protocol.
const ITEMS_MAX: usize = 10;

/// One round of one link.
pub(super) struct Round<'a> {
    pub(super) runner: &'a LinkRunner,
    pub(super) name: &'a str,
    pub(super) link: &'a LinkSettings,
    /// This cluster, with all permissions.
    pub(super) here: Client,
    pub(super) report: LinkReport,
}

/// What a link remembers between rounds. A new controller starts without it.
#[derive(Default)]
struct Memory {
    source: Source,
    offsets: OffsetCopier,
    schemas: SchemaCopier,
    request: Option<String>,
}

pub(crate) async fn synchronize(runner: Arc<LinkRunner>, name: String) {
    let (broker, mut memory) = (&runner.broker, Memory::default());
    let mut here = runner.relay.administrator_client(CLIENT_ID);
    loop {
        let Some(link) = broker
            .metadata
            .is_controller()
            .then(|| broker.metadata_cache.current().link(&name))
            .flatten()
        else {
            broker.statuses.links.reports.lock().remove(&name);
            memory = Memory::default();
            sleep(POLL_INTERVAL).await;
            continue;
        };
        here = runner.relay.refreshed(&here);
        let report = LinkReport {
            request: link.request.clone(),
            ..LinkReport::default()
        };
        let round = Round {
            runner: &runner,
            name: &name,
            link: &link,
            here: here.clone(),
            report,
        };
        let working = async {
            let report = Box::pin(round.run(&mut memory)).await;
            publish(&runner, &name, report);
            sleep(ROUND_INTERVAL).await;
        };
        tokio::select! { biased; () = until_changed(&runner, &name, &link) => {}, () = working => {} }
    }
}

async fn until_changed(runner: &LinkRunner, name: &str, link: &LinkSettings) {
    let mut changes = runner.broker.metadata_cache.subscribe();
    while runner.broker.metadata_cache.current().link(name).as_ref() == Some(link) {
        while tokio::time::timeout(POLL_INTERVAL, changes.changed())
            .await
            .is_err()
        {
            if !runner.broker.metadata.is_controller() {
                return;
            }
        }
    }
}

fn publish(runner: &LinkRunner, link: &str, mut report: LinkReport) {
    for list in [
        &mut report.problems,
        &mut report.notes,
        &mut report.active_in_source,
        &mut report.active_here,
    ] {
        let more = list.len().saturating_sub(ITEMS_MAX);
        *list = list
            .iter()
            .take(ITEMS_MAX)
            .map(message)
            .chain((more > 0).then(|| format!("{more} more")))
            .collect();
    }
    let before = runner
        .broker
        .statuses
        .links
        .reports
        .lock()
        .insert(link.to_owned(), report.clone())
        .unwrap_or_default();
    match (before.source_error, report.source_error) {
        (None, Some(reason)) => {
            tracing::warn!(link, reason, "A link cannot read from its source; retrying")
        }
        (Some(_), None) => tracing::info!(link, "A link can read from its source again"),
        _ => {}
    }
    for problem in report
        .problems
        .iter()
        .filter(|it| !before.problems.contains(it))
    {
        tracing::warn!(link, problem, "A link has a problem");
    }
}

impl Round<'_> {
    async fn run(mut self, memory: &mut Memory) -> LinkReport {
        let is_requested = memory
            .request
            .as_ref()
            .is_some_and(|it| *it != self.link.request);
        if is_requested && self.link.request.starts_with(FAILOVER_REQUEST) {
            let result = memory.offsets.fail_over(&mut self).await;
            self.note_failure("the offsets of groups", result);
        } else if let Err(why) = self.copy(memory, is_requested).await {
            self.report.source_error = Some(why);
            // The mirrors may have reached the ends that were read last.
            let result = memory.offsets.commit_if_reached(&mut self).await;
            self.note_failure("the offsets of groups", result.map(drop));
        }
        memory.request = Some(self.link.request.clone());
        self.report
    }

    async fn copy(&mut self, memory: &mut Memory, is_requested: bool) -> Result<(), String> {
        let (source, _) = memory
            .source
            .look_up(&self.runner.broker, self.link, &[])
            .await?;
        let followed = topics::copy(self, &source).await.map_err(cannot_read)?;
        if self.link.is_primary {
            memory.offsets = OffsetCopier::default();
            return Ok(());
        }
        if self.link.copies_schemas {
            let result = memory.schemas.copy(self, &source).await;
            self.note_failure("the schemas", result);
        }
        if self.link.copies_acls {
            let result = tenants::copy_tenants(self, &source).await;
            self.note_failure("the tenants", result);
            let result = security::copy_acls(self, &source).await;
            self.note_failure("the ACLs", result);
            security::list_missing_users(self, &source).await;
        }
        if self.link.copies_quotas {
            let result = security::copy_quotas(self, &source).await;
            self.note_failure("the quotas", result);
        }
        let result = memory
            .offsets
            .copy(self, &source, &followed, is_requested)
            .await;
        self.note_failure("the offsets of groups", result);
        Ok(())
    }

    pub(super) fn note_failure(&mut self, what: &str, result: Result<(), impl Display>) {
        self.report
            .problems
            .extend(result.err().map(|why| format!("cannot copy {what}: {why}")));
    }

    pub(super) fn image(&self) -> Arc<MetadataImage> {
        self.runner.broker.metadata_cache.current()
    }

    pub(super) async fn alter_link(
        &self,
        changes: &[AlterConfigOp],
    ) -> Result<(), ottla_client::ClientError> {
        for some in changes.chunks(500) {
            self.here
                .admin()
                .alter_configs(&ConfigResource::Link(self.name.to_owned()), some, false)
                .await?;
        }
        Ok(())
    }
}
