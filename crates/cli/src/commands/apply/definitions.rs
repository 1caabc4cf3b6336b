//! Topics, ACLs and quotas, as files want them or as a cluster has them.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use ottla_client::admin::QuotaEntityParts;
use ottla_client::{Client, ClientError};
use ottla_metadata::acl::AclEntry;
use ottla_protocol::ErrorCode;

use crate::commands::acl::bindings;
use crate::topic_configs::{ConfigValues, read_topics};

#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum DefinitionKind {
    Topics,
    Acls,
    Quotas,
}

pub(super) type QuotaValues = BTreeMap<String, f64>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ClusterDefinitions {
    pub(super) topics: BTreeMap<String, TopicDefinition>,
    pub(super) acls: BTreeSet<AclEntry>,
    pub(super) quotas: BTreeMap<QuotaEntityParts, QuotaValues>,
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
        let is_wanted = |name: &str| {
            whole.contains(&DefinitionKind::Topics) || wanted.topics.contains_key(name)
        };
        for (name, topic) in read_topics(client, is_wanted).await? {
            let definition = TopicDefinition {
                partitions: Some(topic.partitions),
                replication_factor: Some(topic.replication_factor),
                configs: topic.configs,
            };
            present.topics.insert(name, definition);
        }
        if whole.contains(&DefinitionKind::Acls) || !wanted.acls.is_empty() {
            match bindings::read_all(client).await {
                Err(error)
                    if wanted.acls.is_empty()
                        && error.code() == Some(ErrorCode::SecurityDisabled) => {}
                acls => present.acls.extend(acls?),
            }
        }
        if whole.contains(&DefinitionKind::Quotas) || !wanted.quotas.is_empty() {
            let quotas = client.admin().describe_client_quotas().await?.into_iter();
            present
                .quotas
                .extend(quotas.map(|it| (it.entity, it.values)));
        }
        Ok(present)
    }
}
