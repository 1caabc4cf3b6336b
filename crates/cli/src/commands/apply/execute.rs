//! Lets the cluster check changes, and makes them.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::admin::{ConfigResource, NewPartitions, NewTopic, QuotaChange};
use ottla_client::{Client, ClientError};
use ottla_metadata::acl::AclEntry;
use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::job_definition::{
    FUNCTION_JQ, FUNCTION_PARTITIONER, FUNCTION_TO, FUNCTION_TOPIC, PLACEMENT, job_source,
    job_targets,
};
use ottla_protocol::extensions::jobs::{FORWARD_DEAD_TO, FORWARD_TO, ID_PREFIX, is_job_config};
use ottla_protocol::extensions::tenants::parent_of;

use super::diff::PlannedChange;
use crate::commands::acl::change as acl_change;
use crate::commands::function::placement::new_placement;
use crate::commands::function::trial::program_error;
use crate::countdown::Countdown;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::topic_configs::alteration;

/// What the cluster would reject. It cannot check ACLs and deletions in advance.
pub(super) async fn check(client: &Client, changes: &[PlannedChange]) -> Vec<String> {
    let mut rejections = Vec::new();
    let mut countdown = Countdown::start("checking", changes.len() as u64);
    let mut created = BTreeSet::new();
    let mut tenants = BTreeSet::new();
    for change in changes {
        // The cluster checks a change against the tenants as they are, and not as the earlier changes leave them.
        let mut is_in_changed_tenant = false;
        match change {
            PlannedChange::CreateTopic(name, _) => _ = created.insert(name.as_str()),
            PlannedChange::CreateTenant(name, _) | PlannedChange::AlterTenant(name, _) => {
                is_in_changed_tenant = parent_of(name).is_some_and(|it| tenants.contains(it));
                tenants.insert(name.as_str());
            }
            _ => {}
        }
        if let Some((job, configs)) = job_with_new_topic(change, &created) {
            let error = program_error(&configs).await;
            rejections.extend(error.map(|why| format!("function {}: {why}", escaped(job))));
        } else if !is_in_changed_tenant {
            let error = send(client, &checkable(change, &created), true).await.err();
            let error = error
                .filter(|it| tenants.is_empty() || it.code() != Some(ErrorCode::PolicyViolation));
            rejections.extend(error.map(|it| it.to_string()));
        }
        countdown.add(1);
    }
    rejections
}

/// The cluster cannot check a function or a push subscription before its topics exist. Returns its name and new configs.
fn job_with_new_topic<'a>(
    change: &'a PlannedChange,
    created: &BTreeSet<&str>,
) -> Option<(&'a str, BTreeMap<String, String>)> {
    let PlannedChange::AlterGroup(group, configs) = change else {
        return None;
    };
    let name = group.strip_prefix(ID_PREFIX)?;
    let new = configs
        .iter()
        .filter_map(|it| Some((it.0.clone(), it.2.clone()?)))
        .collect();
    let has_new_topic = job_source(&new)
        .into_iter()
        .chain(job_targets(&new))
        .any(|it| created.contains(it));
    has_new_topic.then_some((name, new))
}

/// The cluster cannot check the configs of a job whose target is still to be created, so they are left out.
fn checkable(change: &PlannedChange, created: &BTreeSet<&str>) -> PlannedChange {
    let is_new_target = |name: &str, value: &str| {
        [FORWARD_TO, FORWARD_DEAD_TO].contains(&name) && created.contains(value.trim())
    };
    let mut change = change.clone();
    match &mut change {
        PlannedChange::CreateTopic(_, topic)
            if topic.configs.iter().any(|it| is_new_target(it.0, it.1)) =>
        {
            topic.configs.retain(|name, _| !is_job_config(name));
        }
        PlannedChange::AlterConfigs(_, configs)
            if configs
                .iter()
                .any(|it| it.2.as_ref().is_some_and(|new| is_new_target(&it.0, new))) =>
        {
            configs.retain(|it| !is_job_config(&it.0));
        }
        _ => {}
    }
    change
}

/// Stops at the first error, and returns with it how many changes were made for certain.
pub(super) async fn make(
    client: &Client,
    changes: &[PlannedChange],
) -> Result<(), (usize, ClientError)> {
    let mut countdown = Countdown::start("applying", changes.len() as u64);
    let mut made = 0;
    // The first ACL of a resource can shut out whoever creates the second, so they go together.
    let are_acls = |one: &PlannedChange, next: &PlannedChange| {
        acl_of(one).is_some() && std::mem::discriminant(one) == std::mem::discriminant(next)
    };
    for together in changes.chunk_by(are_acls) {
        let acls: Vec<AclEntry> = together.iter().filter_map(acl_of).cloned().collect();
        let outcome = match &together[0] {
            PlannedChange::CreateAcl(_) => acl_change::create(client, acls, false)
                .await
                .and_then(all_succeeded),
            PlannedChange::DeleteAcl(_) => acl_change::delete(client, acls)
                .await
                .and_then(all_succeeded),
            change => {
                let change = with_placement(client, change)
                    .await
                    .map_err(|error| (made, error))?;
                send(client, &change, false).await
            }
        };
        outcome.map_err(|error| (made, error))?;
        made += together.len();
        countdown.set(made as u64);
    }
    Ok(())
}

/// A new function gets the rule for its keys, as from `ottla function create`.
async fn with_placement(
    client: &Client,
    change: &PlannedChange,
) -> Result<PlannedChange, ClientError> {
    let mut change = change.clone();
    if let PlannedChange::AlterGroup(group, configs) = &mut change {
        let new = |name: &str| configs.iter().find(|it| it.0 == name)?.2.as_deref();
        if let (Some(source), Some(targets), None) = (
            new(FUNCTION_TOPIC),
            new(FUNCTION_TO),
            new(FUNCTION_PARTITIONER).or(new(PLACEMENT)),
        ) {
            let targets = Vec::from_iter(targets.split(',').map(|it| it.trim().to_owned()));
            let placement =
                new_placement(client, (source.trim(), new(FUNCTION_JQ)), &targets).await;
            let placement = placement.map_err(|error| {
                let why = match &error {
                    CommandError::Failed(why) => Some(why.as_str()),
                    _ => None,
                };
                ClientError::rejected(format!("group {group}"), ErrorCode::InvalidConfig, why)
            })?;
            configs.extend(placement.map(|it| (PLACEMENT.to_owned(), None, Some(it))));
        }
    }
    Ok(change)
}

fn acl_of(change: &PlannedChange) -> Option<&AclEntry> {
    match change {
        PlannedChange::CreateAcl(acl) | PlannedChange::DeleteAcl(acl) => Some(acl),
        _ => None,
    }
}

fn all_succeeded<T>(outcomes: Vec<Result<T, ClientError>>) -> Result<(), ClientError> {
    outcomes
        .into_iter()
        .try_for_each(|outcome| outcome.map(drop))
}

/// Any change but one of ACLs.
async fn send(
    client: &Client,
    change: &PlannedChange,
    validate_only: bool,
) -> Result<(), ClientError> {
    let admin = client.admin();
    match change {
        PlannedChange::CreateTopic(name, topic) => {
            let topic = NewTopic {
                name: name.clone(),
                partitions: topic.partitions,
                replication_factor: topic.replication_factor,
                assignments: Vec::new(),
                configs: topic.configs.clone().into_iter().collect(),
            };
            all_succeeded(admin.create_topics(&[topic], validate_only).await?)
        }
        PlannedChange::AddPartitions { topic, new, .. } => {
            let more = NewPartitions {
                topic: topic.clone(),
                total: *new,
                assignments: Vec::new(),
            };
            all_succeeded(admin.create_partitions(&[more], validate_only).await?)
        }
        PlannedChange::AlterConfigs(name, configs)
        | PlannedChange::AlterGroup(name, configs)
        | PlannedChange::CreateTenant(name, configs)
        | PlannedChange::AlterTenant(name, configs) => {
            let changes: Vec<_> = configs
                .iter()
                .map(|(name, _, new)| alteration(name, new.as_ref()))
                .collect();
            let resource = match change {
                PlannedChange::AlterGroup(..) => ConfigResource::Group(name.clone()),
                PlannedChange::AlterConfigs(..) => ConfigResource::Topic(name.clone()),
                _ => ConfigResource::Tenant(name.clone()),
            };
            admin
                .alter_configs(&resource, &changes, validate_only)
                .await
        }
        // Setting the targets makes the cluster look up their schemas again.
        PlannedChange::RenewSchemas { group, targets, .. } => {
            let (resource, change) = (
                ConfigResource::Group(group.clone()),
                alteration(FUNCTION_TO, Some(targets)),
            );
            admin
                .alter_configs(&resource, &[change], validate_only)
                .await
        }
        PlannedChange::AlterQuotas(entity, values) => {
            let changes: Vec<_> = values
                .iter()
                .map(|(key, _, new)| QuotaChange {
                    key: key.clone(),
                    value: *new,
                })
                .collect();
            admin
                .alter_client_quotas(entity, &changes, validate_only)
                .await
        }
        PlannedChange::DeleteTopic(name) if !validate_only => {
            all_succeeded(admin.delete_topics(&[name]).await?)
        }
        PlannedChange::DeleteTenant(name) if !validate_only => {
            admin.delete_tenant(name, false, false).await
        }
        PlannedChange::DeleteTopic(_)
        | PlannedChange::DeleteTenant(_)
        | PlannedChange::CreateAcl(_)
        | PlannedChange::DeleteAcl(_) => Ok(()),
    }
}
