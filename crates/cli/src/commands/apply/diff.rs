//! The changes that turn what a cluster has into what the files want. Pure.
//!
//! A tenant, a topic, a quota or a group in the files is theirs wholly: a config that they do not list is removed. Everything that they
//! do not name stays, unless its kind is pruned.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::admin::QuotaEntityParts;
use ottla_metadata::acl::{AclEntry, Operation, Permission, ResourceType};
use ottla_protocol::extensions::growth::PARTITIONS_MAX;
use ottla_protocol::extensions::partition_counts::EARLIER_PARTITION_COUNTS;
use serde_json::{Value, json};

use super::definitions::{ClusterDefinitions, DefinitionKind, QuotaValues, TopicDefinition};
use crate::commands::acl::text::sentence;
use crate::escape::escaped;
use crate::quantities::format_quantity;
use crate::topic_configs::forwarding_steps;

/// Names with their old and their new value.
pub(super) type ValueChanges<T> = Vec<(String, Option<T>, Option<T>)>;

/// In the order in which they are made: what takes something away comes last.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum PlannedChange {
    CreateTenant(String, ValueChanges<String>),
    AlterTenant(String, ValueChanges<String>),
    CreateTopic(String, TopicDefinition),
    AddPartitions {
        topic: String,
        old: i32,
        new: i32,
    },
    AlterConfigs(String, ValueChanges<String>),
    AlterGroup(String, ValueChanges<String>),
    AlterQuotas(QuotaEntityParts, ValueChanges<f64>),
    /// Makes a function use the latest versions of these subjects of its targets.
    RenewSchemas {
        group: String,
        targets: String,
        subjects: Vec<String>,
    },
    CreateAcl(AclEntry),
    DeleteTopic(String),
    DeleteAcl(AclEntry),
    DeleteTenant(String),
}

/// Fails with the reasons if something cannot be changed as wanted.
pub(super) fn diff(
    present: &ClusterDefinitions,
    wanted: &ClusterDefinitions,
    prune: &[DefinitionKind],
) -> Result<Vec<PlannedChange>, Vec<String>> {
    let (mut changes, mut rejections) = (tenant_changes(present, wanted), Vec::new());
    let mut topics = Vec::from_iter(&wanted.topics);
    topics.sort_by_cached_key(|it| {
        forwarding_steps(it.0, |name| Some(&wanted.topics.get(name)?.configs))
    });
    for (name, new) in topics {
        let Some(old) = present.topics.get(name) else {
            changes.push(PlannedChange::CreateTopic(name.clone(), new.clone()));
            continue;
        };
        // The file says with how many partitions such a topic begins.
        let may_have_grown = [old, new]
            .iter()
            .any(|it| it.configs.contains_key(PARTITIONS_MAX));
        match old.partitions.zip(new.partitions) {
            Some((old, new)) if new < old && !may_have_grown => {
                rejections.push(format!(
                    "topic {name} has {old} partitions, and the number of partitions cannot be \
                     reduced: set partitions = {old} in the file"
                ));
            }
            Some((old, new)) if new > old => changes.push(PlannedChange::AddPartitions {
                topic: name.clone(),
                old,
                new,
            }),
            _ => {}
        }
        if let Some((old, new)) = old
            .replication_factor
            .zip(new.replication_factor)
            .filter(|(old, new)| old != new)
        {
            rejections.push(format!(
                "topic {name} has replication factor {old}, but the file specifies {new}: \
                 change the topic with `ottla topic alter {name} --replication-factor {new}` first, or remove \
                 replication-factor from the file"
            ));
        }
        let mut configs = changed(&old.configs, &new.configs);
        // The controller maintains it.
        configs.retain(|it| it.0 != EARLIER_PARTITION_COUNTS || it.1.is_none());
        changes.extend(
            (!configs.is_empty()).then(|| PlannedChange::AlterConfigs(name.clone(), configs)),
        );
    }
    changes.extend(group_changes(
        present,
        wanted,
        prune.contains(&DefinitionKind::Groups),
    ));
    changes.extend(quota_changes(
        present,
        wanted,
        prune.contains(&DefinitionKind::Quotas),
    ));
    changes.extend(
        wanted
            .acls
            .difference(&present.acls)
            .cloned()
            .map(PlannedChange::CreateAcl),
    );
    if prune.contains(&DefinitionKind::Topics) {
        let unwanted = present
            .topics
            .keys()
            .filter(|name| !wanted.topics.contains_key(*name));
        changes.extend(unwanted.cloned().map(PlannedChange::DeleteTopic));
    }
    if prune.contains(&DefinitionKind::Acls) {
        if let Some(last) = present.acls.iter().find(allows_changing_acls)
            && !wanted.acls.iter().any(|acl| allows_changing_acls(&acl))
        {
            rejections.push(format!(
                "cannot prune the ACL \"{}\", because only super.users could then change \
                 ACLs: add the ACL to the files, or remove it with `ottla acl delete`",
                sentence(last)
            ));
        }
        changes.extend(
            present
                .acls
                .difference(&wanted.acls)
                .cloned()
                .map(PlannedChange::DeleteAcl),
        );
    }
    if prune.contains(&DefinitionKind::Tenants) {
        let unwanted = present
            .tenants
            .keys()
            .rev()
            .filter(|it| !wanted.tenants.contains_key(*it));
        changes.extend(unwanted.cloned().map(PlannedChange::DeleteTenant));
    }
    if rejections.is_empty() {
        Ok(changes)
    } else {
        Err(rejections)
    }
}

/// They come first, because their rules and limits apply to the topics. A tenant sorts before its namespaces.
fn tenant_changes(present: &ClusterDefinitions, wanted: &ClusterDefinitions) -> Vec<PlannedChange> {
    let changes = wanted
        .tenants
        .iter()
        .filter_map(|(name, new)| match present.tenants.get(name) {
            None => Some(PlannedChange::CreateTenant(
                name.clone(),
                changed(&BTreeMap::new(), new),
            )),
            Some(old) => {
                (old != new).then(|| PlannedChange::AlterTenant(name.clone(), changed(old, new)))
            }
        });
    changes.collect()
}

/// They come after the topics, because a group's dead-letter topic may have to exist.
fn group_changes(
    present: &ClusterDefinitions,
    wanted: &ClusterDefinitions,
    prunes: bool,
) -> Vec<PlannedChange> {
    let names = wanted
        .groups
        .keys()
        .chain(present.groups.keys().filter(|_| prunes));
    let none = BTreeMap::new();
    let changes = BTreeSet::from_iter(names).into_iter().filter_map(|name| {
        let configs = changed(
            present.groups.get(name).unwrap_or(&none),
            wanted.groups.get(name).unwrap_or(&none),
        );
        (!configs.is_empty()).then(|| PlannedChange::AlterGroup(name.clone(), configs))
    });
    changes.collect()
}

fn quota_changes(
    present: &ClusterDefinitions,
    wanted: &ClusterDefinitions,
    prunes: bool,
) -> Vec<PlannedChange> {
    let mut changes = Vec::new();
    let pruned = present.quotas.keys().filter(|_| prunes);
    for entity in wanted.quotas.keys().chain(pruned).collect::<BTreeSet<_>>() {
        let none = QuotaValues::new();
        let values = changed(
            present.quotas.get(entity).unwrap_or(&none),
            wanted.quotas.get(entity).unwrap_or(&none),
        );
        changes.extend(
            (!values.is_empty()).then(|| PlannedChange::AlterQuotas(entity.clone(), values)),
        );
    }
    changes
}

fn allows_changing_acls(acl: &&AclEntry) -> bool {
    (acl.resource_type, acl.permission) == (ResourceType::Cluster, Permission::Allow)
        && matches!(acl.operation, Operation::All | Operation::Alter)
}

fn changed<T: Clone + PartialEq>(
    old: &BTreeMap<String, T>,
    new: &BTreeMap<String, T>,
) -> ValueChanges<T> {
    let names: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    let both = names
        .into_iter()
        .map(|name| (name.clone(), old.get(name).cloned(), new.get(name).cloned()));
    both.filter(|(_, old, new)| old != new).collect()
}

impl PlannedChange {
    pub(super) fn defines_tenant(&self) -> bool {
        matches!(
            self,
            PlannedChange::CreateTenant(..) | PlannedChange::AlterTenant(..)
        )
    }

    pub(super) fn deleted_topic(&self) -> Option<&str> {
        match self {
            PlannedChange::DeleteTopic(name) => Some(name.as_str()),
            _ => None,
        }
    }

    /// The action, its subject, and the values.
    fn parts(&self) -> (&'static str, String, ValueChanges<String>) {
        let number = |name: &str, old: Option<i32>, new: Option<i32>| {
            (
                name.to_owned(),
                old.map(|it| it.to_string()),
                new.map(|it| it.to_string()),
            )
        };
        match self {
            PlannedChange::CreateTopic(name, topic) => {
                let mut values = vec![
                    number("partitions", None, topic.partitions),
                    number(
                        "replication-factor",
                        None,
                        topic.replication_factor.map(i32::from),
                    ),
                ];
                values.retain(|(_, _, new)| new.is_some());
                values.extend(changed(&BTreeMap::new(), &topic.configs));
                ("create", format!("topic {name}"), values)
            }
            PlannedChange::AddPartitions { topic, old, new } => (
                "alter",
                format!("topic {topic}"),
                vec![number("partitions", Some(*old), Some(*new))],
            ),
            PlannedChange::AlterConfigs(name, configs) => {
                ("alter", format!("topic {name}"), configs.clone())
            }
            PlannedChange::CreateTenant(name, configs) => {
                ("create", format!("tenant {name}"), configs.clone())
            }
            PlannedChange::AlterTenant(name, configs) => {
                ("alter", format!("tenant {name}"), configs.clone())
            }
            PlannedChange::DeleteTenant(name) => ("delete", format!("tenant {name}"), Vec::new()),
            PlannedChange::AlterGroup(name, configs) => {
                ("alter", format!("group {name}"), configs.clone())
            }
            PlannedChange::RenewSchemas {
                group, subjects, ..
            } => {
                let latest = |it| {
                    (
                        format!("version of subject {it}"),
                        None,
                        Some("latest".to_owned()),
                    )
                };
                (
                    "alter",
                    format!("group {group}"),
                    subjects.iter().map(latest).collect(),
                )
            }
            PlannedChange::AlterQuotas(entity, values) => {
                let text = |(name, old, new): &(String, Option<f64>, Option<f64>)| {
                    (
                        name.replace('_', "-"),
                        old.map(format_quantity),
                        new.map(format_quantity),
                    )
                };
                (
                    "alter",
                    format!("quotas of {entity}"),
                    values.iter().map(text).collect(),
                )
            }
            PlannedChange::CreateAcl(acl) => {
                ("create", format!("ACL {}", sentence(acl)), Vec::new())
            }
            PlannedChange::DeleteTopic(name) => ("delete", format!("topic {name}"), Vec::new()),
            PlannedChange::DeleteAcl(acl) => {
                ("delete", format!("ACL {}", sentence(acl)), Vec::new())
            }
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let (action, subject, values) = self.parts();
        let head = match (action, self) {
            (_, PlannedChange::DeleteTopic(_)) => format!("- {subject}, with all its records"),
            ("create", _) => format!("+ {subject}"),
            ("delete", _) => format!("- {subject}"),
            _ => format!("~ {subject}"),
        };
        let value = |change| match change {
            (name, None, Some(new)) => format!("    + {name} = {new}"),
            (name, Some(old), Some(new)) => format!("    ~ {name} = {new} (was {old})"),
            (name, old, None) => format!("    - {name} (was {})", Option::unwrap_or_default(old)),
        };
        let lines = std::iter::once(head).chain(values.into_iter().map(value));
        lines.map(|line| escaped(&line)).collect()
    }

    pub(super) fn to_json(&self) -> Value {
        let (action, subject, values) = self.parts();
        let values = values
            .into_iter()
            .map(|(name, old, new)| (name, json!({"old": old, "new": new})));
        json!({"action": action, "subject": subject, "values": Value::from_iter(values)})
    }
}

#[cfg(test)]
mod tests {
    use super::super::files::tests::{ALL_KINDS, parsed};
    use super::*;

    fn shown(
        present: &str,
        wanted: &str,
        prune: &[DefinitionKind],
    ) -> Result<Vec<String>, Vec<String>> {
        let changes = diff(&parsed(present).unwrap(), &parsed(wanted).unwrap(), prune)?;
        Ok(changes.iter().flat_map(PlannedChange::lines).collect())
    }

    #[test]
    fn what_the_files_do_not_name_stays_unless_it_is_pruned() {
        assert_eq!(
            shown(ALL_KINDS, ALL_KINDS, &[DefinitionKind::Acls]),
            Ok(vec![])
        );
        assert_eq!(shown(ALL_KINDS, "", &[]), Ok(vec![]));
        assert_eq!(
            shown(
                ALL_KINDS,
                "",
                &[DefinitionKind::Topics, DefinitionKind::Quotas]
            )
            .unwrap(),
            [
                "~ quotas of user ann, default client-id",
                "    - producer-byte-rate (was 1M)",
                "    - request-percentage (was 50.5)",
                "- topic orders.eu, with all its records",
            ]
        );
        let admin = "[[acl]]\nprincipal = 'root'\nallow = ['alter']\ncluster = true";
        assert_eq!(
            shown(ALL_KINDS, admin, &[DefinitionKind::Acls])
                .unwrap()
                .len(),
            6
        );
    }

    #[test]
    fn the_last_right_to_change_acls_is_not_pruned() {
        let rejections = shown(ALL_KINDS, "", &[DefinitionKind::Acls]).unwrap_err();
        assert!(rejections[0].contains("allow Role:admins ALL on cluster"));
    }

    #[test]
    fn a_topic_gets_exactly_the_configs_of_its_file() {
        let wanted = "[[topic]]\nname = 'orders.eu'\npartitions = 4\nconfig.retention = { ms = 5, bytes = 6 }";
        assert_eq!(
            shown(ALL_KINDS, wanted, &[]).unwrap(),
            [
                "~ topic orders.eu",
                "    ~ partitions = 4 (was 3)",
                "~ topic orders.eu",
                "    - cleanup.policy (was compact,delete)",
                "    + retention.bytes = 6",
                "    ~ retention.ms = 5 (was 1000)",
            ]
        );
    }

    #[test]
    fn fewer_partitions_and_other_replicas_are_refused_together() {
        let wanted = "[[topic]]\nname = 'orders.eu'\npartitions = 2\nreplication-factor = 3";
        let rejections = shown(ALL_KINDS, wanted, &[]).unwrap_err();
        assert!(
            rejections[0].contains("cannot be reduced")
                && rejections[1].contains("factor 1, but the file specifies 3")
        );
    }
}
