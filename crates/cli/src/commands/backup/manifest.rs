//! Everything of a backup but its records, as its file has it in JSON.
//!
//! These types are a format on disk: a field that is added needs a default, and none is renamed.

use std::collections::BTreeMap;

use clap::ValueEnum;
use ottla_client::admin::Job;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::state::StateKind;
use ottla_protocol::extensions::store_command::RestoredPosition;
use serde::{Deserialize, Serialize};

use crate::quantities::counted;
use crate::topic_configs::ConfigValues;

/// Introduces [`BackupManifest::omitted_partitions`].
pub(in crate::commands) const OMITTED_RECORDS: &str = "in these partitions, the backup stops at the first open transaction and lacks the later records";
/// Introduces [`BackupManifest::held_partitions`].
pub(in crate::commands) const HELD_RECORDS: &str = "the backup lacks all records of these partitions, because they could not be read while their topic was growing";

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(in crate::commands) struct BackupManifest {
    pub(in crate::commands) cluster_id: String,
    pub(in crate::commands) created_ms: i64,
    pub(in crate::commands) has_data: bool,
    pub(in crate::commands) topics: Vec<BackedUpTopic>,
    pub(in crate::commands) groups: Vec<BackedUpGroup>,
    pub(in crate::commands) acls: Vec<BackedUpAcl>,
    /// Iterations by user and SCRAM mechanism. No broker gives out what a password is checked with.
    pub(in crate::commands) users: BTreeMap<String, BTreeMap<String, i32>>,
    pub(in crate::commands) quotas: Vec<BackedUpQuotas>,
    /// The dynamic defaults of all brokers.
    pub(in crate::commands) cluster_configs: ConfigValues,
    /// Those of them that are secret, and so are missing.
    pub(in crate::commands) secret_configs: Vec<String>,
    pub(in crate::commands) group_configs: BTreeMap<String, ConfigValues>,
    pub(in crate::commands) client_metrics: BTreeMap<String, ConfigValues>,
    /// The values of the configs that topics do not set themselves. Older backups have none.
    #[serde(default)]
    pub(in crate::commands) topic_defaults: ConfigValues,
    /// The output of `ottla schema export`, or `None` if the registry was not read.
    #[serde(default)]
    pub(in crate::commands) schemas: Option<String>,
    /// The configs of each tenant and namespace.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::commands) tenants: BTreeMap<String, ConfigValues>,
    /// The user of each job, by the job's group. Older backups have none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(in crate::commands) job_users: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(in crate::commands) struct BackedUpTopic {
    pub(in crate::commands) name: String,
    pub(in crate::commands) partitions: i32,
    pub(in crate::commands) replication_factor: i16,
    pub(in crate::commands) configs: ConfigValues,
    /// By partition, the number of offsets at its end that an open transaction kept out of the backup.
    #[serde(default)]
    pub(in crate::commands) omitted_offsets: BTreeMap<i32, u64>,
    /// The partitions whose records could not be read, because the topic was growing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(in crate::commands) held_partitions: Vec<i32>,
    /// The start and the end of each partition, in order. Older backups, and those without records, have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(in crate::commands) offsets: Vec<(i64, i64)>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(in crate::commands) struct BackedUpGroup {
    pub(in crate::commands) id: String,
    pub(in crate::commands) is_share: bool,
    pub(in crate::commands) offsets: Vec<BackedUpOffset>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(in crate::commands) struct BackedUpOffset {
    pub(in crate::commands) topic: String,
    pub(in crate::commands) partition: i32,
    pub(in crate::commands) offset: i64,
    pub(in crate::commands) metadata: String,
}

/// With Kafka's codes, so that those that this version does not know are kept.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(in crate::commands) struct BackedUpAcl {
    pub(in crate::commands) resource_type: i8,
    pub(in crate::commands) pattern_type: i8,
    pub(in crate::commands) resource_name: String,
    pub(in crate::commands) principal: String,
    pub(in crate::commands) host: String,
    pub(in crate::commands) operation: i8,
    pub(in crate::commands) permission: i8,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(in crate::commands) struct BackedUpQuotas {
    pub(in crate::commands) entity: BTreeMap<String, Option<String>>,
    pub(in crate::commands) values: BTreeMap<String, f64>,
}

/// What a backup or a restore can leave out.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, ValueEnum)]
pub(in crate::commands) enum BackupPart {
    /// Consumer group and share group offsets
    Groups,
    /// ACLs, including roles; a restore without them also leaves out tenants
    Acls,
    /// The names of SCRAM users
    Users,
    Quotas,
    /// Cluster-wide dynamic broker configs, group configs, client metrics configs and tenants
    Configs,
    /// The schemas and settings of the built-in schema registry
    Schemas,
}

impl BackupPart {
    /// The part with which a kind of state is backed up and restored, if it can be left out.
    pub(in crate::commands) fn of(kind: StateKind) -> Option<BackupPart> {
        match kind {
            StateKind::Offsets => Some(BackupPart::Groups),
            StateKind::Acls => Some(BackupPart::Acls),
            StateKind::Users => Some(BackupPart::Users),
            StateKind::Quotas => Some(BackupPart::Quotas),
            StateKind::Schemas => Some(BackupPart::Schemas),
            StateKind::Tenants
            | StateKind::BrokerDefaults
            | StateKind::TopicRules
            | StateKind::GroupConfigs
            | StateKind::Jobs => Some(BackupPart::Configs),
            // The options for topics and records choose these.
            StateKind::Topics | StateKind::Records => None,
            // A backup never has these.
            StateKind::DelegationTokens | StateKind::JobSecrets | StateKind::Links => None,
        }
    }

    /// What is left out: with chosen topics, also everything that belongs to the whole cluster.
    pub(in crate::commands) fn skipped(skip: &[BackupPart], topics: &[String]) -> Vec<BackupPart> {
        let all = BackupPart::value_variants().iter().copied();
        all.filter(|part| {
            skip.contains(part)
                || (!topics.is_empty() && !matches!(part, BackupPart::Groups | BackupPart::Schemas))
        })
        .collect()
    }
}

impl BackedUpGroup {
    /// The groups of these positions, each with the name of its topic.
    pub(in crate::commands) fn of_positions<'a>(
        positions: impl Iterator<Item = (&'a str, &'a RestoredPosition)>,
    ) -> Vec<BackedUpGroup> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (topic, position) in positions {
            groups
                .entry((position.group.clone(), position.is_share))
                .or_default()
                .push(BackedUpOffset {
                    topic: topic.to_owned(),
                    partition: position.partition,
                    offset: position.offset.0,
                    metadata: position.metadata.clone(),
                });
        }
        let groups = groups
            .into_iter()
            .map(|((id, is_share), offsets)| BackedUpGroup {
                id,
                is_share,
                offsets,
            });
        groups.collect()
    }
}

impl BackupManifest {
    /// The jobs whose topic is in the backup.
    pub(in crate::commands) fn jobs(&self) -> Vec<Job> {
        let forwarding = self
            .topics
            .iter()
            .filter_map(|it| Job::of_topic(&it.name, &it.configs));
        let defined = self
            .group_configs
            .iter()
            .filter_map(|(group, configs)| Job::of_group(group, configs));
        Vec::from_iter(
            forwarding
                .chain(defined.filter(|job| self.topics.iter().any(|it| *it.name == *job.topic))),
        )
    }

    /// Keeps these topics, and the groups' offsets in them.
    pub(in crate::commands) fn retain_topics(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.topics.retain(|topic| is_kept(&topic.name));
        let counts: BTreeMap<&str, i32> = self
            .topics
            .iter()
            .map(|it| (&*it.name, it.partitions))
            .collect();
        for group in &mut self.groups {
            group.offsets.retain(|it| {
                counts
                    .get(&*it.topic)
                    .is_some_and(|count| it.partition < *count)
            });
        }
        self.groups.retain(|group| !group.offsets.is_empty());
    }

    pub(in crate::commands) fn remove(&mut self, part: BackupPart) {
        match part {
            // Without its position, a job would deliver all records again.
            BackupPart::Groups => self.groups.retain(|it| it.id.starts_with(ID_PREFIX)),
            BackupPart::Acls => {
                self.acls.clear();
                self.tenants.clear();
            }
            BackupPart::Users => self.users.clear(),
            BackupPart::Quotas => self.quotas.clear(),
            BackupPart::Schemas => self.schemas = None,
            BackupPart::Configs => {
                self.cluster_configs.clear();
                self.secret_configs.clear();
                self.group_configs.clear();
                self.client_metrics.clear();
                self.tenants.clear();
            }
        }
    }

    /// For example `2 topics, 1 group, 0 ACLs, 0 users, 0 quotas`.
    pub(in crate::commands) fn summary(&self) -> String {
        let counts = self.counts().map(|(noun, count)| counted(count, noun));
        let mut counts = counts.join(", ");
        if !self.tenants.is_empty() {
            counts = format!("{counts}, {}", counted(self.tenants.len(), "tenant"));
        }
        match self.schema_count() {
            None | Some(0) => counts,
            Some(schemas) => format!("{counts}, {}", counted(schemas, "schema")),
        }
    }

    pub(in crate::commands) fn counts_json(&self) -> serde_json::Value {
        let counts = self
            .counts()
            .map(|(noun, count)| (format!("{}s", noun.to_lowercase()), count));
        let mut object: serde_json::Value = counts.into_iter().collect();
        let omitted = self
            .topics
            .iter()
            .flat_map(|it| it.omitted_offsets.values());
        let omitted = omitted.copied().fold(0, u64::saturating_add);
        object["omitted_offsets"] = serde_json::json!(omitted);
        object["held_partitions"] = serde_json::json!(self.held_partitions());
        object["tenants"] = serde_json::json!(self.tenants.len());
        object["schemas"] = serde_json::json!(self.schema_count());
        object
    }

    /// For example `orders-0 (1000 offsets)`.
    pub(in crate::commands) fn omitted_partitions(&self) -> Vec<String> {
        let mut partitions = Vec::new();
        for topic in &self.topics {
            for (partition, count) in &topic.omitted_offsets {
                let offsets = counted(*count, "offset");
                partitions.push(format!("{}-{partition} ({offsets})", topic.name));
            }
        }
        partitions
    }

    /// For example `orders-3`.
    pub(in crate::commands) fn held_partitions(&self) -> Vec<String> {
        let names = self.topics.iter().flat_map(|topic| {
            topic
                .held_partitions
                .iter()
                .map(|it| format!("{}-{it}", topic.name))
        });
        names.collect()
    }

    /// The number of versions in all subjects.
    fn schema_count(&self) -> Option<usize> {
        let lines = self.schemas.as_ref()?.lines();
        Some(
            lines
                .filter(|it| it.starts_with(r#"{"keytype":"SCHEMA""#))
                .count(),
        )
    }

    fn counts(&self) -> [(&'static str, usize); 5] {
        [
            ("topic", self.topics.len()),
            ("group", self.groups.len()),
            ("ACL", self.acls.len()),
            ("user", self.users.len()),
            ("quota", self.quotas.len()),
        ]
    }
}
