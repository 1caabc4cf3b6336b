//! The steps of a restore, and a check for each of them.
//!
//! The ACLs that protect the records come first. The cluster's defaults and the schemas follow, because topics and records
//! depend on them. Topics get their final configs when records and offsets are complete. Quotas and the other ACLs come
//! last, because they may slow down or shut out whoever restores.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::Client;
use ottla_client::admin::Job;
use ottla_metadata::acl::Operation;
use ottla_protocol::ErrorCode;
use ottla_security::secret::Secret;

use super::contents::BackupContents;
use super::schemas::SchemaImport;
use super::settings::{SettingRules, dynamic_defaults};
use super::source::RestoreSource;
use super::target::RestoreProgress;
use super::topics::PlannedTopic;
use super::{batches, jobs, records, rest, topics};
use crate::commands::backup::manifest::BackupManifest;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::own_tenants::own_tenants;
use crate::permissions::{NeededResource, denied};

pub(super) struct RestorePlan {
    pub(super) manifest: BackupManifest,
    pub(super) contents: BackupContents,
    pub(super) progress: RestoreProgress,
    pub(super) rules: SettingRules,
    pub(super) topics: Vec<PlannedTopic>,
    pub(super) schemas: Option<SchemaImport>,
    /// The jobs that the cluster already has, and that read a restored topic.
    pub(super) live_jobs: Vec<Job>,
    /// Of the users to be created.
    pub(super) passwords: BTreeMap<String, Secret>,
    pub(super) users_without_password: Vec<String>,
}

impl RestorePlan {
    /// Returns why the cluster would reject the restore. The schemas have been checked already.
    pub(super) async fn check(&self, client: &Client) -> Result<Vec<String>, CommandError> {
        let manifest = &self.manifest;
        let defaults = dynamic_defaults(&manifest.cluster_configs);
        let mut rejections = topics::check(client, &self.topics, &defaults).await?;
        let cluster = rest::cluster_configs(client, manifest, true, true).await;
        rejections.extend(cluster.err().map(|error| error.to_string()));
        rejections.extend(
            rest::tenants(client, manifest, true)
                .await
                .err()
                .map(|error| error.to_string()),
        );
        rejections.extend(rest::configs_and_quotas(client, manifest, true).await);
        rejections
            .extend(rest::check_groups(client, &manifest.groups, self.rules.is_resumed).await?);
        rejections.extend(jobs::check(client, manifest).await);
        let acls = client.admin().describe_acls().await.err();
        if acls.as_ref().and_then(|it| it.code()) != Some(ErrorCode::SecurityDisabled) {
            let (jobs, is_admin) = (manifest.jobs(), !own_tenants(client).await.is_empty());
            let mut needed = self.permissions(&jobs);
            needed.retain(|it| !is_admin || !matches!(it.1, NeededResource::Cluster));
            let missing = denied(client, needed).await;
            if !missing.is_empty() {
                rejections.push(format!("permission denied: you need {}", some_of(&missing)));
            }
        }
        if !manifest.acls.is_empty() {
            rejections.extend(acls.map(|error| error.to_string()));
        }
        Ok(rejections)
    }

    /// The permissions for the requests that the cluster cannot validate in advance.
    fn permissions<'a>(&'a self, jobs: &'a [Job]) -> Vec<(Operation, NeededResource<'a>)> {
        let mut needed = Vec::new();
        if !self.manifest.acls.is_empty() || !self.passwords.is_empty() {
            needed.push((Operation::Alter, NeededResource::Cluster));
        }
        for planned in self.topics.iter().filter(|it| it.needs_records) {
            let topic = NeededResource::Topic(&planned.topic.name);
            needed.extend([(Operation::Write, topic), (Operation::AlterConfigs, topic)]);
        }
        let mut consumed = BTreeSet::new();
        for job in jobs {
            consumed.insert(&*job.topic);
            needed.extend(
                job.written_topics()
                    .map(|it| (Operation::Write, NeededResource::Topic(it))),
            );
        }
        for group in &self.manifest.groups {
            needed.push((Operation::Read, NeededResource::Group(&group.id)));
            consumed.extend(group.offsets.iter().map(|it| it.topic.as_str()));
        }
        for topic in consumed {
            needed.push((Operation::Read, NeededResource::Topic(topic)));
        }
        needed
    }

    /// Only the cluster knows the user's name and groups, so the ACLs are tried out, and removed if they shut the user out.
    async fn protect_records(&self, client: &Client) -> Result<(), CommandError> {
        let created = rest::acls_of_records(client, &self.manifest).await?;
        if created.is_empty() {
            return Ok(());
        }
        let jobs = self.manifest.jobs();
        let mut needed = self.permissions(&jobs);
        needed.retain(|it| matches!(it.1, NeededResource::Topic(_)));
        let missing = denied(client, needed).await;
        if missing.is_empty() {
            return Ok(());
        }
        rest::delete_acls(client, created).await?;
        Err(CommandError::failed(format!(
            "the backup's ACLs must be in place before its records, but they would deny you {}: restore as a super user",
            some_of(&missing)
        )))
    }

    pub(super) async fn execute(
        &self,
        client: &Client,
        source: RestoreSource<'_>,
    ) -> Result<(), CommandError> {
        let manifest = &self.manifest;
        self.protect_records(client).await?;
        rest::cluster_configs(client, manifest, false, false).await?;
        if let Some(schemas) = &self.schemas {
            schemas.run().await?;
        }
        jobs::pause_all(client, manifest, &self.live_jobs).await?;
        topics::create(client, &self.topics).await?;
        if self.contents.keeps_offsets {
            batches::append(client, source, &self.contents, &self.progress).await?;
            jobs::continue_tables(client, &self.live_jobs).await?;
        } else {
            records::produce(client, source, &self.contents, &self.progress).await?;
        }
        for group in &manifest.groups {
            rest::group(
                client,
                &jobs::with_topic_id(client, group).await?,
                self.rules.is_resumed,
            )
            .await?;
        }
        rest::users(client, manifest, &self.passwords).await?;
        topics::finish(client, &self.topics).await?;
        if let Some(rejection) = rest::configs_and_quotas(client, manifest, false)
            .await
            .pop()
        {
            return Err(CommandError::Failed(rejection));
        }
        rest::cluster_configs(client, manifest, true, false).await?;
        rest::tenants(client, manifest, false).await?;
        Ok(rest::acls(client, manifest).await?)
    }
}
