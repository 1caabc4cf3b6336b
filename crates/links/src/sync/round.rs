//! Runs a round every few seconds, and at once when the link's config `request` or its role changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ottla_client::admin::{AlterConfigOp, ConfigResource};
use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, TopicPartition};
use ottla_metadata::image::MetadataImage;
use ottla_protocol::extensions::links::{
    LinkDifference, LinkReport, LinkSettings, RoundKind, RoundRequest,
};
use ottla_protocol::extensions::state::StateKind;
use tokio::time::sleep;

use super::configs::SourceGroups;
use super::jobs::JobCopier;
use super::offsets::OffsetCopier;
use super::pair::Pairing;
use super::report::publish;
use super::schemas::SchemaCopier;
use super::{configs, security, tenants, topics};
use crate::error::{LinkError, cannot_read, message};
use crate::rules::requests::plan_round;
use crate::service::{LinkRunner, POLL_INTERVAL};
use crate::source::{CLIENT_ID, Source};

const ROUND_INTERVAL: Duration = Duration::from_secs(5);

/// One round of one link.
pub(super) struct Round<'a> {
    pub(super) runner: &'a LinkRunner,
    pub(super) name: &'a str,
    pub(super) link: &'a LinkSettings,
    /// This cluster, with all permissions.
    pub(super) here: Client,
    /// It is the default unless a command has asked for this round.
    pub(super) request: RoundRequest,
    pub(super) is_requested: bool,
    pub(super) pairing: Pairing,
    /// The source's topics that have mirrors, by their names in the source.
    pub(super) followed: BTreeMap<Arc<str>, Arc<TopicMetadata>>,
    /// The partitions whose offsets may stand for other records here than in the source.
    pub(super) doubtful: BTreeSet<TopicPartition>,
    pub(super) groups: SourceGroups,
    pub(super) report: LinkReport,
}

/// What a link remembers between rounds. A new controller starts without it, so nothing here may stand for the state of a cluster.
#[derive(Default)]
struct Memory {
    source: Source,
    offsets: OffsetCopier,
    schemas: SchemaCopier,
    jobs: JobCopier,
    request: Option<String>,
    /// Those of the last round that has reached the source, which a failover wants to know.
    differences: Vec<LinkDifference>,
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
        let planned = plan_round(&link.request, memory.request.as_deref());
        let round = Round {
            runner: &runner,
            name: &name,
            link: &link,
            here: here.clone(),
            request: planned.request,
            is_requested: planned.is_requested,
            pairing: Pairing::default(),
            followed: BTreeMap::new(),
            doubtful: BTreeSet::new(),
            groups: SourceGroups::default(),
            report: LinkReport {
                request: planned.reported,
                ..LinkReport::default()
            },
        };
        let working = async {
            let patterns = round.request.topics.clone();
            let report = Box::pin(round.run(&mut memory)).await;
            publish(&runner, &name, report, &patterns);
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

impl Round<'_> {
    async fn run(mut self, memory: &mut Memory) -> LinkReport {
        if self.request.kind == RoundKind::Failover {
            let result = Box::pin(memory.offsets.fail_over(&mut self)).await;
            self.note_failure(StateKind::Offsets, "the offsets of groups", result);
        } else if let Err(why) = Box::pin(self.copy(memory)).await {
            if let LinkError::OtherCluster { found, .. } = &why {
                self.report.other_cluster_id = Some(message(found));
            }
            self.report.source_error = Some(message(why));
            let result = Box::pin(memory.offsets.continue_without_source(&mut self)).await;
            self.note_failure(StateKind::Offsets, "the offsets of groups", result);
            self.report.differences.clone_from(&memory.differences);
        } else {
            memory.differences.clone_from(&self.report.differences);
        }
        memory.offsets.describe(&mut self);
        memory.request = Some(self.link.request.clone());
        self.report
    }

    /// An error means that the source cannot be read.
    async fn copy(&mut self, memory: &mut Memory) -> Result<(), LinkError> {
        let (source, _) = memory
            .source
            .look_up(&self.runner.broker, self.link, &[])
            .await?;
        self.find_pairing(&source).await.map_err(cannot_read)?;
        Box::pin(topics::copy(self, &source))
            .await
            .map_err(cannot_read)?;
        if self.pairing.leads {
            let result = Box::pin(self.note_what_both_have(&source)).await;
            self.note_failure(StateKind::Jobs, "the names of jobs and users", result);
        }
        for kind in StateKind::ALL {
            let result = Box::pin(self.copy_kind(kind, &source, memory)).await;
            self.note_failure(kind, &format!("the {}", kind.name()), result);
        }
        Ok(())
    }

    /// A primary copies only what belongs to its mirrors, of which it has some after a switchover of chosen topics.
    async fn copy_kind(
        &mut self,
        kind: StateKind,
        source: &Client,
        memory: &mut Memory,
    ) -> Result<(), LinkError> {
        let (link, follows) = (self.link, !self.pairing.leads);
        match kind {
            StateKind::Schemas if follows && link.copies_schemas() => {
                let began_ms = self.runner.broker.cluster_time_ms();
                Box::pin(memory.schemas.copy(self, source)).await?;
                let is_equal = self.report.differences.iter().all(|it| it.kind != kind);
                self.report.schemas_read_ms = is_equal.then_some(began_ms);
                Ok(())
            }
            StateKind::Tenants if follows && link.copies_acls => {
                Box::pin(tenants::copy_tenants(self, source)).await
            }
            StateKind::Acls if follows && link.copies_acls => {
                Box::pin(security::copy_acls(self, source)).await
            }
            StateKind::Users if follows && link.copies_acls => {
                Box::pin(security::compare_users(self, source)).await
            }
            StateKind::Quotas if follows && link.copies_quotas => {
                Box::pin(security::copy_quotas(self, source)).await
            }
            StateKind::BrokerDefaults | StateKind::TopicRules if follows => {
                Box::pin(configs::compare_defaults(self, source, kind)).await
            }
            StateKind::GroupConfigs => Box::pin(configs::copy_group_configs(self, source)).await,
            StateKind::Jobs => Box::pin(memory.jobs.copy(self)).await,
            StateKind::Offsets => Box::pin(memory.offsets.copy(self, source)).await,
            // The link was not asked to copy these.
            StateKind::Schemas
            | StateKind::Tenants
            | StateKind::Acls
            | StateKind::Users
            | StateKind::Quotas
            | StateKind::BrokerDefaults
            | StateKind::TopicRules => Ok(()),
            // Topics came first, the followers copy the records, and secrets are compared with their jobs.
            StateKind::Topics | StateKind::Records | StateKind::JobSecrets => Ok(()),
            // Each cluster has its own.
            StateKind::DelegationTokens | StateKind::Links => Ok(()),
        }
    }

    pub(super) fn image(&self) -> Arc<MetadataImage> {
        self.runner.broker.metadata_cache.current()
    }

    pub(super) async fn alter_link(&self, changes: &[AlterConfigOp]) -> Result<(), LinkError> {
        let link = ConfigResource::Link(self.name.to_owned());
        for some in changes.chunks(500) {
            self.here.admin().alter_configs(&link, some, false).await?;
        }
        Ok(())
    }
}
