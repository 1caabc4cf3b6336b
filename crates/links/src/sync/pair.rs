//! Finds out whether the source is the primary of this cluster, and keeps the notes of what the link [owns](crate::rules::ownership).
//!
//! Two clusters are a *pair* if each has a link to the other, and one of those has had the role of the primary. The notes are
//! hidden configs of the link. A note is written before a thing is made, and removed after the thing is, so that a crash leaves
//! none without a note.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::admin::{AlterConfigOp, ConfigResource, LinkDescription};
use ottla_client::{Client, ClientError};
use ottla_metadata::image::ConfigResourceId;
use ottla_protocol::extensions::job_definition::job_source;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::links::{
    IS_PAIRED, MADE_JOB_PREFIX, MADE_SUBJECT_PREFIX, MIRROR, SET_ASIDE, WAS_PRIMARY,
};
use ottla_protocol::extensions::state::StateKind;

use super::round::Round;
use super::{configs, security};
use crate::error::LinkError;
use crate::rules::ownership::{Changes, Relation, compare};
use crate::rules::schemas::subjects_of_registry;

/// The link has taken over, and has not yet looked for schemas that were never sent.
pub(super) const MAY_HAVE_UNSENT_SCHEMAS: &str = "made.unsent";

#[derive(Default)]
pub(super) struct Pairing {
    /// The source's links to this cluster and to others. It is `None` if they cannot be read.
    pub(super) source_links: Option<Vec<LinkDescription>>,
    /// The one of them that makes the pair.
    pub(super) twin: Option<LinkDescription>,
    /// This cluster is the primary, or was, and the source has not become it yet.
    pub(super) leads: bool,
}

/// The prefix of the notes for a kind of state. Released links have those of ACLs, quotas and tenants.
fn note_prefix(kind: StateKind) -> &'static str {
    match kind {
        StateKind::Acls => "made.acl.",
        StateKind::Quotas => "made.quota.",
        StateKind::Tenants => "made.tenant.",
        StateKind::Schemas => MADE_SUBJECT_PREFIX,
        StateKind::Users => "made.user.",
        StateKind::GroupConfigs => "made.config.",
        StateKind::Offsets => "made.group.",
        StateKind::Jobs | StateKind::JobSecrets => MADE_JOB_PREFIX,
        StateKind::Topics => "made.topic.",
        StateKind::Records
        | StateKind::DelegationTokens
        | StateKind::BrokerDefaults
        | StateKind::TopicRules
        | StateKind::Links => unreachable!("a link notes no {}", kind.name()),
    }
}

async fn links_of(source: &Client) -> Result<Vec<LinkDescription>, ClientError> {
    let mut all = Vec::new();
    for name in source.admin().list_links().await? {
        all.extend(source.admin().link_settings(&name).await?);
    }
    Ok(all)
}

impl Round<'_> {
    pub(super) fn relation(&self) -> Relation {
        match self.pairing.twin {
            Some(_) => Relation::Primary,
            None => Relation::Independent,
        }
    }

    pub(super) async fn find_pairing(&mut self, source: &Client) -> Result<(), LinkError> {
        let (image, was_primary) = (
            self.image(),
            self.has_note(WAS_PRIMARY) || self.link.is_primary,
        );
        let source_links = match links_of(source).await {
            Ok(links) => Some(links),
            Err(error) if self.has_note(IS_PAIRED) && !error.is_unsupported() => {
                return Err(error.into());
            }
            Err(_) => None,
        };
        let is_twin = |it: &&LinkDescription| {
            Some(it.settings.cluster_id.as_str()) == image.cluster_id()
                && it.settings.prefix.is_empty()
                && self.link.prefix.is_empty()
                && (it.settings.is_primary || was_primary || self.has_note(IS_PAIRED))
        };
        let twin = source_links.iter().flatten().find(is_twin).cloned();
        let is_source_primary = twin.as_ref().is_some_and(|it| it.settings.is_primary);
        (self.report.is_paired, self.report.is_source_primary) =
            (Some(twin.is_some()), is_source_primary);
        let own = image.switchover_status(self.name).unwrap_or_default();
        let other = twin.as_ref().and_then(|it| it.switchover.as_ref());
        self.report.has_unfinished_switchover =
            other.is_some_and(|it| own.unfinished(it).is_some());
        self.set_note(IS_PAIRED, twin.is_some()).await?;
        let leads = self.link.is_primary || (was_primary && twin.is_some() && !is_source_primary);
        self.pairing = Pairing {
            source_links,
            twin,
            leads,
        };
        if was_primary && !leads {
            self.take_over().await?;
        }
        Ok(())
    }

    /// A former primary owns all that the other link was copying, because the new primary may have removed any of it since.
    async fn take_over(&self) -> Result<(), LinkError> {
        let (image, admin) = (self.image(), self.here.admin());
        let Some(twin) = self.pairing.twin.as_ref().map(|it| &it.settings) else {
            return self.set_note(WAS_PRIMARY, false).await;
        };
        let status = image.switchover_status(self.name).unwrap_or_default();
        let has_switched_over = status.closing().is_some_and(|it| it.topics.is_empty());
        for kind in StateKind::ALL {
            let mut names = match kind {
                StateKind::Acls if twin.copies_acls => {
                    Vec::from_iter(security::acls_by_name(admin.describe_acls().await?).into_keys())
                }
                StateKind::Quotas if twin.copies_quotas => Vec::from_iter(
                    security::quotas_by_name(admin.describe_client_quotas().await?).into_keys(),
                ),
                StateKind::Tenants if twin.copies_acls => admin.list_tenants().await?,
                StateKind::Schemas if twin.copies_schemas() => {
                    self.set_note(MAY_HAVE_UNSENT_SCHEMAS, true).await?;
                    Vec::from_iter(subjects_of_registry(image.registry()).into_keys())
                }
                StateKind::GroupConfigs => configs::configured_groups(&self.here).await?,
                StateKind::Offsets => {
                    Vec::from_iter(admin.list_groups(&[]).await?.into_iter().map(|it| it.id))
                }
                // The other link did not copy these.
                StateKind::Acls | StateKind::Quotas | StateKind::Tenants | StateKind::Schemas => {
                    continue;
                }
                // The other cluster may never have had them, so only those that both had were noted.
                StateKind::Jobs | StateKind::JobSecrets | StateKind::Users => continue,
                // A switchover has made mirrors of all topics that the new primary has had, so it has deleted none of the others.
                StateKind::Topics if has_switched_over => continue,
                StateKind::Topics => {
                    let is_copied =
                        |name: &str| twin.selects_topic(name) && self.link.selects_topic(name);
                    let writable = image.topics().filter(|it| {
                        is_copied(&it.name)
                            && [MIRROR, SET_ASIDE]
                                .iter()
                                .all(|name| !it.configs.contains_key(*name))
                    });
                    Vec::from_iter(writable.map(|it| it.id.to_string()))
                }
                StateKind::Records
                | StateKind::DelegationTokens
                | StateKind::BrokerDefaults
                | StateKind::TopicRules
                | StateKind::Links => continue,
            };
            if matches!(kind, StateKind::GroupConfigs | StateKind::Offsets) {
                names.retain(|it| twin.selects_group(it) && !it.starts_with(ID_PREFIX));
            }
            self.set_owned(kind, &names, true).await?;
        }
        // Nobody has seen a job that was never sent, so it must not start by itself. The source decides about one that it has.
        let owned = self.owned(StateKind::Jobs);
        for (group, configs) in image.defined_jobs().filter(|it| !owned.contains(it.0)) {
            if job_source(configs).is_some_and(|it| twin.selects_topic(it)) {
                admin.set_job_paused(group, true, false).await?;
            }
        }
        self.set_note(WAS_PRIMARY, false).await
    }

    /// A primary notes the jobs and users that its standby has too, so that it can follow their deletion later.
    pub(super) async fn note_what_both_have(&self, source: &Client) -> Result<(), LinkError> {
        let image = self.image();
        if self.pairing.twin.is_none() {
            return Ok(());
        }
        let listed = source.admin().list_config_resources().await?;
        let jobs = image.defined_jobs().map(|it| it.0.to_owned());
        let jobs = jobs.filter(|it| listed.contains(&ConfigResource::Group(it.clone())));
        self.set_owned(StateKind::Jobs, &Vec::from_iter(jobs), true)
            .await?;
        if self.link.copies_acls {
            let users = source
                .admin()
                .describe_scram_users()
                .await
                .unwrap_or_default();
            let users = users
                .into_iter()
                .map(|it| it.name)
                .filter(|it| image.scram_user(it).is_some());
            self.set_owned(StateKind::Users, &Vec::from_iter(users), true)
                .await?;
        }
        Ok(())
    }

    /// Compares, and notes what the link owns from now on. The caller makes the changes, and disowns what it has removed.
    pub(super) async fn plan<V: PartialEq>(
        &self,
        kind: StateKind,
        (wanted, here): (&BTreeMap<String, V>, &BTreeMap<String, V>),
        is_in_scope: impl Fn(&str) -> bool,
    ) -> Result<Changes, LinkError> {
        let mut owned = self.owned(kind);
        owned.retain(|it| is_in_scope(it));
        let changes = compare(wanted, here, &owned, self.relation());
        self.set_owned(kind, &changes.adopted, true).await?;
        self.set_owned(kind, &changes.forgotten, false).await?;
        Ok(changes)
    }

    pub(super) fn owned(&self, kind: StateKind) -> BTreeSet<String> {
        let image = self.image();
        let notes = image
            .config(&ConfigResourceId::link(self.name))
            .into_iter()
            .flat_map(|it| it.keys());
        notes
            .filter_map(|it| Some(it.strip_prefix(note_prefix(kind))?.to_owned()))
            .collect()
    }

    pub(super) async fn set_owned(
        &self,
        kind: StateKind,
        names: &[String],
        is_owned: bool,
    ) -> Result<(), LinkError> {
        let notes = names.iter().map(|it| format!("{}{it}", note_prefix(kind)));
        let changed = notes.filter(|it| self.has_note(it) != is_owned);
        self.alter_link(&Vec::from_iter(
            changed.map(|it| AlterConfigOp::new(&it, is_owned.then_some(""))),
        ))
        .await
    }

    pub(super) fn has_note(&self, name: &str) -> bool {
        self.image().link_note(self.name, name).is_some()
    }

    pub(super) async fn set_note(&self, name: &str, is_set: bool) -> Result<(), LinkError> {
        if self.has_note(name) == is_set {
            return Ok(());
        }
        self.alter_link(&[AlterConfigOp::new(name, is_set.then_some(""))])
            .await
    }
}
