//! Restores what is not a topic. Each step can be repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use ottla_client::admin::{
    AclBinding, CommittedOffset, ConfigResource, PasswordChange, QuotaChange, QuotaEntityParts,
    ScramAlteration,
};
use ottla_client::{Client, ClientError, TopicPartition};
use ottla_protocol::{ErrorCode, Offset};
use ottla_security::sasl::ScramMechanism;
use ottla_security::secret::Secret;

use crate::commands::backup::collect::offsets_of;
use crate::commands::backup::manifest::{BackedUpGroup, BackedUpOffset, BackupManifest};
use crate::failure::CommandError;
use crate::topic_configs::alteration;

/// Sets the configs that are not those of topics, and the quotas. Returns what the cluster has rejected.
pub(super) async fn configs_and_quotas(
    client: &Client,
    manifest: &BackupManifest,
    validate_only: bool,
) -> Vec<String> {
    let admin = client.admin();
    let groups = manifest
        .group_configs
        .iter()
        .map(|(id, it)| (ConfigResource::Group(id.clone()), it));
    let subscriptions = manifest
        .client_metrics
        .iter()
        .map(|(name, it)| (ConfigResource::ClientMetrics(name.clone()), it));
    let all = [(ConfigResource::AllBrokers, &manifest.cluster_configs)]
        .into_iter()
        .chain(groups)
        .chain(subscriptions);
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

/// With `keeps_present`, offsets that the group has stay: its consumers may have gone on since an earlier run.
pub(super) async fn group(
    client: &Client,
    group: &BackedUpGroup,
    keeps_present: bool,
) -> Result<(), CommandError> {
    let name = |it: &BackedUpOffset| TopicPartition::new(it.topic.as_str(), it.partition);
    let mut present = BTreeSet::new();
    if keeps_present {
        match offsets_of(client, &group.id, group.is_share).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
            offsets => present.extend(offsets?.iter().map(name)),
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
    offsets.retain(|partition, _| !present.contains(partition));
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

/// In one request: the first of them can shut out whoever restores.
pub(super) async fn acls(client: &Client, manifest: &BackupManifest) -> Result<(), ClientError> {
    let acls = manifest.acls.iter().cloned().map(|acl| AclBinding {
        resource_type: acl.resource_type,
        pattern_type: acl.pattern_type,
        resource_name: acl.resource_name,
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation,
        permission: acl.permission,
    });
    match &acls.collect::<Vec<_>>()[..] {
        [] => Ok(()),
        acls => client
            .admin()
            .create_acls(acls)
            .await?
            .into_iter()
            .collect(),
    }
}
