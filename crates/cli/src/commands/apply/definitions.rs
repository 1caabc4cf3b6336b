//! Tenants, topics, ACLs, quotas, group settings and schemas, as files want them or as a cluster has them.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use ottla_client::admin::{ConfigResource, ConfigSource, QuotaEntityParts, TenantConfigs};
use ottla_client::{Client, ClientError};
use ottla_metadata::acl::AclEntry;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::OPERATING_CONFIGS;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::state::StateKind;

use super::schemas::SchemaDefinition;
use crate::commands::acl::bindings;
use crate::own_tenants::OwnedNames;
use crate::topic_configs::{ConfigValues, read_topics, values_from};

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum DefinitionKind {
    Topics,
    Acls,
    Quotas,
    /// The settings of groups; the groups and their offsets are kept
    Groups,
    /// Tenants and namespaces that own nothing
    Tenants,
}

impl DefinitionKind {
    /// The definitions that `ottla apply` reads from a cluster for a kind of state.
    fn of(kind: StateKind) -> Option<DefinitionKind> {
        match kind {
            StateKind::Topics => Some(DefinitionKind::Topics),
            StateKind::Tenants => Some(DefinitionKind::Tenants),
            StateKind::Acls => Some(DefinitionKind::Acls),
            StateKind::Quotas => Some(DefinitionKind::Quotas),
            StateKind::GroupConfigs => Some(DefinitionKind::Groups),
            // A job is defined by the configs of its group or its topic, and the registry compares the schemas.
            StateKind::Jobs | StateKind::Schemas => None,
            // Files do not define these.
            StateKind::Records
            | StateKind::Users
            | StateKind::DelegationTokens
            | StateKind::BrokerDefaults
            | StateKind::TopicRules
            | StateKind::JobSecrets
            | StateKind::Offsets
            | StateKind::Links => None,
        }
    }
}

pub(super) type QuotaValues = BTreeMap<String, f64>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ClusterDefinitions {
    pub(super) tenants: BTreeMap<String, TenantConfigs>,
    pub(super) topics: BTreeMap<String, TopicDefinition>,
    pub(super) acls: BTreeSet<AclEntry>,
    pub(super) quotas: BTreeMap<QuotaEntityParts, QuotaValues>,
    pub(super) groups: BTreeMap<String, ConfigValues>,
    /// In the order of the files. Those of a cluster are not read.
    pub(super) schemas: Vec<SchemaDefinition>,
}

/// A number that is `None` is the broker's default for a new topic, and stays as it is for an old one.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct TopicDefinition {
    pub(super) partitions: Option<i32>,
    pub(super) replication_factor: Option<i16>,
    pub(super) configs: ConfigValues,
}

impl ClusterDefinitions {
    /// Reads only what `wanted` names or what is to be pruned: a team may have no rights to the rest.
    pub(super) async fn of_cluster(
        client: &Client,
        wanted: &ClusterDefinitions,
        whole: &[DefinitionKind],
    ) -> Result<Self, ClientError> {
        let mut present = ClusterDefinitions::default();
        for kind in StateKind::ALL.into_iter().filter_map(DefinitionKind::of) {
            let is_whole = whole.contains(&kind);
            match kind {
                DefinitionKind::Topics => present.read_topics(client, wanted, is_whole).await?,
                DefinitionKind::Groups => present.read_groups(client, wanted, is_whole).await?,
                DefinitionKind::Tenants if is_whole || !wanted.tenants.is_empty() => {
                    present.tenants = super::tenants::read(client).await?;
                }
                DefinitionKind::Acls if is_whole || !wanted.acls.is_empty() => {
                    match bindings::read_all(client).await {
                        Err(error)
                            if wanted.acls.is_empty()
                                && error.code() == Some(ErrorCode::SecurityDisabled) => {}
                        acls => present.acls.extend(acls?),
                    }
                }
                DefinitionKind::Quotas if is_whole || !wanted.quotas.is_empty() => {
                    let quotas = client.admin().describe_client_quotas().await?.into_iter();
                    present
                        .quotas
                        .extend(quotas.map(|it| (it.entity, it.values)));
                }
                DefinitionKind::Tenants | DefinitionKind::Acls | DefinitionKind::Quotas => {}
            }
        }
        super::state_targets::anticipate_retention(&mut present, wanted);
        Ok(present)
    }

    /// Reads the wanted topics, or all that the user owns as well.
    async fn read_topics(
        &mut self,
        client: &Client,
        wanted: &ClusterDefinitions,
        is_whole: bool,
    ) -> Result<(), ClientError> {
        let owned = if is_whole {
            Some(OwnedNames::read(client).await?)
        } else {
            None
        };
        let is_wanted = |name: &str| {
            owned.as_ref().is_some_and(|it| it.has_topic(name)) || wanted.topics.contains_key(name)
        };
        for (name, topic) in read_topics(client, is_wanted).await? {
            let definition = TopicDefinition {
                partitions: Some(topic.partitions),
                replication_factor: Some(topic.replication_factor),
                configs: topic.configs,
            };
            self.topics.insert(name, definition);
        }
        Ok(())
    }

    /// Reads the settings of the wanted groups, or of all groups that have any.
    pub(super) async fn read_groups(
        &mut self,
        client: &Client,
        wanted: &ClusterDefinitions,
        is_whole: bool,
    ) -> Result<(), ClientError> {
        let mut names = BTreeSet::from_iter(wanted.groups.keys().cloned());
        if is_whole {
            let owned = OwnedNames::read(client).await?;
            let listed = client.admin().list_config_resources().await?.into_iter();
            names.extend(listed.filter_map(|it| match it {
                ConfigResource::Group(name) if owned.has_group(&name) => Some(name),
                _ => None,
            }));
        }
        for name in names {
            let entries = client
                .admin()
                .describe_configs(&ConfigResource::Group(name.clone()), false)
                .await?;
            let mut configs = values_from(&entries, ConfigSource::Group);
            if name.starts_with(ID_PREFIX) {
                // `ottla job` sets these, and applying the files again must not undo that.
                let is_in_files = |key: &str| {
                    wanted
                        .groups
                        .get(&name)
                        .is_some_and(|it| it.contains_key(key))
                };
                configs.retain(|key, _| {
                    !OPERATING_CONFIGS.contains(&key.as_str()) || is_in_files(key)
                });
            }
            if !configs.is_empty() {
                self.groups.insert(name, configs);
            }
        }
        Ok(())
    }
}
