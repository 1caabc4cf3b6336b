//! Copies ACLs and quotas. A link notes in its configs what it has made, and changes or removes nothing else.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::admin::{
    AclBinding, AclBindingFilter, AlterConfigOp, EntityQuotas, QuotaChange, QuotaEntityParts,
};
use ottla_client::{Client, ClientError};
use ottla_metadata::image::ConfigResourceId;
use ottla_protocol::extensions::links::MADE_PREFIX;
use serde_json::json;

use super::round::Round;

const ACLS_AT_ONCE_MAX: usize = 500;

pub(super) async fn copy_acls(round: &mut Round<'_>, source: &Client) -> Result<(), ClientError> {
    let by_key = |all: Vec<AclBinding>| {
        let key = |it: &AclBinding| {
            json!([
                it.resource_type,
                it.pattern_type,
                it.resource_name,
                it.principal,
                it.host,
                it.operation,
                it.permission
            ])
        };
        BTreeMap::from_iter(
            all.into_iter()
                .map(|it| (format!("{MADE_PREFIX}acl.{}", key(&it)), it)),
        )
    };
    let (wanted, here) = (
        by_key(source.admin().describe_acls().await?),
        by_key(round.here.admin().describe_acls().await?),
    );
    let (keys, missing): (Vec<_>, Vec<_>) = wanted
        .iter()
        .filter(|it| !here.contains_key(it.0))
        .map(|it| (it.0, it.1.clone()))
        .unzip();
    note_made(round, keys, true).await?;
    for some in missing.chunks(ACLS_AT_ONCE_MAX) {
        for result in round.here.admin().create_acls(some).await? {
            round.note_failure("an ACL", result);
        }
    }
    let obsolete = Vec::from_iter(
        made(round, "acl.")
            .into_iter()
            .filter(|it| !wanted.contains_key(it)),
    );
    let filters =
        Vec::from_iter(
            obsolete
                .iter()
                .filter_map(|it| here.get(it))
                .map(|it| AclBindingFilter {
                    resource_type: it.resource_type,
                    pattern_type: it.pattern_type,
                    resource_name: Some(it.resource_name.clone()),
                    principal: Some(it.principal.clone()),
                    host: Some(it.host.clone()),
                    operation: it.operation,
                    permission: it.permission,
                }),
        );
    for some in filters.chunks(ACLS_AT_ONCE_MAX) {
        round
            .here
            .admin()
            .delete_acls(some)
            .await?
            .into_iter()
            .try_for_each(|it| it.map(drop))?;
    }
    note_made(round, obsolete.iter().collect(), false).await
}

pub(super) async fn copy_quotas(round: &mut Round<'_>, source: &Client) -> Result<(), ClientError> {
    let (wanted, here) = (
        quotas_by_key(source.admin().describe_client_quotas().await?),
        quotas_by_key(round.here.admin().describe_client_quotas().await?),
    );
    let made = made(round, "quota.");
    for (key, (entity, name, value)) in wanted.iter().filter(|it| here.get(it.0) != Some(it.1)) {
        if here.contains_key(key) && !made.contains(key) {
            round.report.notes.push(format!(
                "the quota {name} of {entity} is not copied, because it has been set here"
            ));
            continue;
        }
        note_made(round, vec![key], true).await?;
        let change = [QuotaChange {
            key: name.clone(),
            value: Some(*value),
        }];
        let result = round
            .here
            .admin()
            .alter_client_quotas(entity, &change, false)
            .await;
        round.note_failure("a quota", result);
    }
    let obsolete = Vec::from_iter(made.iter().filter(|it| !wanted.contains_key(*it)));
    for (entity, name, _) in obsolete.iter().filter_map(|it| here.get(*it)) {
        round
            .here
            .admin()
            .alter_client_quotas(
                entity,
                &[QuotaChange {
                    key: name.clone(),
                    value: None,
                }],
                false,
            )
            .await?;
    }
    note_made(round, obsolete, false).await
}

/// No broker gives out passwords. A source that does not list its users has none that could be named.
pub(super) async fn list_missing_users(round: &mut Round<'_>, source: &Client) {
    let (image, users) = (
        round.image(),
        source
            .admin()
            .describe_scram_users()
            .await
            .unwrap_or_default(),
    );
    let missing = Vec::from_iter(
        users
            .iter()
            .map(|it| it.name.as_str())
            .filter(|it| image.scram_user(it).is_none()),
    );
    if !missing.is_empty() {
        round.report.notes.push(format!(
            "passwords cannot be copied, so add these users with `ottla user create`: {}",
            missing.join(", ")
        ));
    }
}

fn quotas_by_key(all: Vec<EntityQuotas>) -> BTreeMap<String, (QuotaEntityParts, String, f64)> {
    let each = all.iter().flat_map(|it| {
        it.values
            .iter()
            .map(|(name, value)| (it.entity.clone(), name.clone(), *value))
    });
    each.map(|it| (format!("{MADE_PREFIX}quota.{}", json!([it.0.0, it.1])), it))
        .collect()
}

pub(super) fn made(round: &Round<'_>, kind: &str) -> BTreeSet<String> {
    let (image, prefix) = (round.image(), format!("{MADE_PREFIX}{kind}"));
    let keys = image
        .config(&ConfigResourceId::link(round.name))
        .into_iter()
        .flat_map(|it| it.keys());
    keys.filter(|it| it.starts_with(&prefix)).cloned().collect()
}

/// The note is written before a thing is made, and removed after the thing is, so that a crash leaves none without a note.
pub(super) async fn note_made(
    round: &Round<'_>,
    keys: Vec<&String>,
    is_made: bool,
) -> Result<(), ClientError> {
    let noted = made(round, "");
    let changed = keys.into_iter().filter(|it| noted.contains(*it) != is_made);
    round
        .alter_link(&Vec::from_iter(
            changed.map(|it| AlterConfigOp::new(it, is_made.then_some(""))),
        ))
        .await
}
