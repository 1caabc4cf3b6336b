//! Restores what is not a topic. Each step can be repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use ottla_client::admin::{
    AclBinding, CommittedOffset, ConfigResource, PasswordChange, QuotaChange, QuotaEntityParts,
    SHARE_GROUP, ScramAlteration,
};
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_metadata::acl::{ROLE_PREFIX, ResourceType};
use ottla_metadata::policy::is_cluster_policy;
use ottla_protocol::extensions::tenants::parent_of;
use ottla_protocol::{ErrorCode, Offset};
use ottla_security::sasl::ScramMechanism;
use ottla_security::secret::Secret;

use crate::commands::acl::bindings::filter_of;
use crate::commands::backup::collect::offsets_of;
use crate::commands::backup::manifest::{BackedUpGroup, BackedUpOffset, BackupManifest};
use crate::failure::CommandError;
use crate::topic_configs::alteration;

/// Sets the dynamic defaults of all brokers. Topics can be older than the rules for topics, so the rules are set only
/// `with_rules`, after the topics are complete.
pub(super) async fn cluster_configs(
    client: &Client,
    manifest: &BackupManifest,
    with_rules: bool,
    validate_only: bool,
) -> Result<(), ClientError> {
    let configs = manifest
        .cluster_configs
        .iter()
        .filter(|it| with_rules || !is_cluster_policy(it.0));
    let changes: Vec<_> = configs
        .map(|(name, value)| alteration(name, Some(value)))
        .collect();
    if changes.is_empty() {
        return Ok(());
    }
    client
        .admin()
        .alter_configs(&ConfigResource::AllBrokers, &changes, validate_only)
        .await
}

/// Defines the tenants. They come after the topics, because a tenant can own more than its limits allow, or topics that break its rules.
pub(super) async fn tenants(
    client: &Client,
    manifest: &BackupManifest,
    validate_only: bool,
) -> Result<(), ClientError> {
    // The cluster cannot check a namespace before its tenant exists.
    for (name, configs) in manifest
        .tenants
        .iter()
        .filter(|it| !validate_only || parent_of(it.0).is_none())
    {
        client
            .admin()
            .alter_tenant(name, (&BTreeMap::new(), configs), validate_only)
            .await?;
    }
    Ok(())
}

/// Sets the configs of groups and client metrics, and the quotas. Returns what the cluster has rejected.
pub(super) async fn configs_and_quotas(
    client: &Client,
    manifest: &BackupManifest,
    validate_only: bool,
) -> Vec<String> {
    let admin = client.admin();
    let groups = manifest
        .group_configs
        .iter()
        // The cluster cannot check a job before its topics exist.
        .filter(|it| {
            !validate_only || ottla_protocol::extensions::job_definition::job_source(it.1).is_none()
        })
        .map(|(id, it)| (ConfigResource::Group(id.clone()), it));
    let subscriptions = manifest
        .client_metrics
        .iter()
        .map(|(name, it)| (ConfigResource::ClientMetrics(name.clone()), it));
    let all = groups.chain(subscriptions);
    let mut outcomes = Vec::new();
    for (resource, configs) in all.filter(|(_, configs)| !configs.is_empty()) {
        let changes: Vec<_> = configs
            .iter()
            .map(|(name, value)| alteration(name, Some(value)))
            .collect();
        outcomes.push(
            admin
                .alter_configs(&resource, &changes, validate_only)
                .await,
        );
    }
    for quotas in &manifest.quotas {
        let changes: Vec<_> = quotas
            .values
            .iter()
            .map(|(key, value)| QuotaChange {
                key: key.clone(),
                value: Some(*value),
            })
            .collect();
        outcomes.push(
            admin
                .alter_client_quotas(
                    &QuotaEntityParts(quotas.entity.clone()),
                    &changes,
                    validate_only,
                )
                .await,
        );
    }
    outcomes
        .into_iter()
        .filter_map(Result::err)
        .map(|error| error.to_string())
        .collect()
}

/// Returns why groups would not accept their offsets.
pub(in crate::commands) async fn check_groups(
    client: &Client,
    groups: &[BackedUpGroup],
    keeps_present: bool,
) -> Result<Vec<String>, ClientError> {
    let mut rejections = Vec::new();
    if groups.is_empty() {
        return Ok(rejections);
    }
    if groups.iter().any(|it| it.is_share) {
        let features = client.admin().describe_features().await?;
        if !features
            .iter()
            .any(|it| it.name == "share.version" && it.level > 0)
        {
            rejections.push(
                "the backup has share groups, but the feature share.version is off".to_owned(),
            );
        }
    }
    let listed = client.admin().list_groups(&[]).await?;
    let listed: BTreeMap<&str, _> = listed.iter().map(|it| (it.id.as_str(), it)).collect();
    for group in groups {
        let Some(found) = listed.get(group.id.as_str()) else {
            continue;
        };
        let id = &group.id;
        if found.group_type.eq_ignore_ascii_case(SHARE_GROUP) != group.is_share {
            rejections.push(format!(
                "group {id} has a different type than in the backup"
            ));
        } else if !matches!(&*found.state.to_ascii_lowercase(), "" | "empty" | "dead")
            && !offsets_to_set(client, group, keeps_present)
                .await?
                .is_empty()
        {
            rejections.push(format!("group {id} has members: stop its consumers first"));
        }
    }
    Ok(rejections)
}

/// With `keeps_present`, offsets that the group has stay: its consumers may have gone on since an earlier run. An
/// offset of 0 does not stay, because it may be from the time when the topic was empty.
async fn offsets_to_set(
    client: &Client,
    group: &BackedUpGroup,
    keeps_present: bool,
) -> Result<BTreeMap<TopicPartition, CommittedOffset>, ClientError> {
    let name = |it: &BackedUpOffset| TopicPartition::new(it.topic.as_str(), it.partition);
    let mut present: BTreeMap<TopicPartition, i64> = BTreeMap::new();
    if keeps_present {
        match offsets_of(client, &group.id, group.is_share).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
            offsets => present.extend(offsets?.iter().map(|it| (name(it), it.offset))),
        }
    }
    // Leader epochs are those of the old cluster, and are left out.
    let committed = |it: &BackedUpOffset| CommittedOffset {
        metadata: it.metadata.clone(),
        ..CommittedOffset::new(Offset(it.offset))
    };
    let mut offsets: BTreeMap<_, _> = group
        .offsets
        .iter()
        .map(|it| (name(it), committed(it)))
        .collect();
    offsets.retain(|partition, wanted| {
        present
            .get(partition)
            .is_none_or(|it| *it == 0 && wanted.offset.0 != 0)
    });
    Ok(offsets)
}

pub(in crate::commands) async fn group(
    client: &Client,
    group: &BackedUpGroup,
    keeps_present: bool,
) -> Result<(), CommandError> {
    let offsets = offsets_to_set(client, group, keeps_present).await?;
    if offsets.is_empty() {
        return Ok(());
    }
    let outcomes = if group.is_share {
        let starts = offsets
            .into_iter()
            .map(|(partition, it)| (partition, it.offset))
            .collect();
        client.admin().set_share_offsets(&group.id, &starts).await
    } else {
        client
            .admin()
            .commit_group_offsets(&group.id, &offsets)
            .await
    };
    outcomes
        .and_then(|it| it.into_values().collect())
        .map_err(|error: ClientError| {
            let hint = match error.code() {
                Some(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup) => {
                    "; stop the group's consumers first"
                }
                _ => "",
            };
            CommandError::failed(format!(
                "failed to restore the offsets of group {:?}: {error}{hint}",
                group.id
            ))
        })
}

/// The users of the backup that the cluster lacks. The others keep their passwords.
pub(super) async fn missing_users(
    client: &Client,
    manifest: &BackupManifest,
) -> Result<Vec<String>, ClientError> {
    if manifest.users.is_empty() {
        return Ok(Vec::new());
    }
    let present = client.admin().describe_scram_users().await?;
    let present: BTreeSet<String> = present.into_iter().map(|user| user.name).collect();
    Ok(manifest
        .users
        .keys()
        .filter(|name| !present.contains(*name))
        .cloned()
        .collect())
}

/// Creates the users that `passwords` names, which are of the manifest.
pub(super) async fn users(
    client: &Client,
    manifest: &BackupManifest,
    passwords: &BTreeMap<String, Secret>,
) -> Result<(), ClientError> {
    let mut alterations = Vec::new();
    for (user, password) in passwords {
        for mechanism in ScramMechanism::ALL {
            let iterations = manifest.users[user].get(mechanism.name());
            let iterations = iterations.and_then(|&count| NonZeroU32::new(count.try_into().ok()?));
            alterations.extend(iterations.map(|iterations| ScramAlteration {
                user: user.clone(),
                mechanism,
                password: PasswordChange::Set {
                    password: password.clone(),
                    iterations,
                },
            }));
        }
    }
    client
        .admin()
        .alter_scram_users(&alterations)
        .await?
        .into_values()
        .collect()
}

/// Creates the ACLs that decide who may read the records: those of topics, and the members of roles. Returns the new ones.
pub(super) async fn acls_of_records(
    client: &Client,
    manifest: &BackupManifest,
) -> Result<Vec<AclBinding>, ClientError> {
    let mut acls = bindings(manifest);
    acls.retain(|it| {
        it.resource_type == ResourceType::Topic.code()
            || it.resource_type == ResourceType::User.code()
                && it.resource_name.starts_with(ROLE_PREFIX)
    });
    if !acls.is_empty() {
        let present = client.admin().describe_acls().await?;
        acls.retain(|it| !present.contains(it));
    }
    create_acls(client, &acls).await?;
    Ok(acls)
}

pub(super) async fn delete_acls(client: &Client, acls: Vec<AclBinding>) -> Result<(), ClientError> {
    let filters = acls.into_iter().map(filter_of);
    let deleted = client.admin().delete_acls(&Vec::from_iter(filters)).await?;
    deleted.into_iter().try_for_each(|it| it.map(drop))
}

pub(super) async fn acls(client: &Client, manifest: &BackupManifest) -> Result<(), ClientError> {
    create_acls(client, &bindings(manifest)).await
}

/// In one request: the first of them can shut out whoever restores.
async fn create_acls(client: &Client, acls: &[AclBinding]) -> Result<(), ClientError> {
    if acls.is_empty() {
        return Ok(());
    }
    client
        .admin()
        .create_acls(acls)
        .await?
        .into_iter()
        .collect()
}

fn bindings(manifest: &BackupManifest) -> Vec<AclBinding> {
    let acls = manifest.acls.iter().cloned().map(|acl| AclBinding {
        resource_type: acl.resource_type,
        pattern_type: acl.pattern_type,
        resource_name: acl.resource_name,
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation,
        permission: acl.permission,
    });
    acls.collect()
}
