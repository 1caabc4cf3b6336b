//! Copies ACLs and quotas, and compares the users.

use std::collections::BTreeMap;

use ottla_client::Client;
use ottla_client::admin::{
    AclBinding, AclBindingFilter, EntityQuotas, PasswordChange, QuotaChange, QuotaEntityParts,
    ScramAlteration,
};
use ottla_protocol::extensions::links::Remedy;
use ottla_protocol::extensions::state::StateKind::{Acls, Quotas, Users};
use serde_json::json;

use super::round::Round;
use crate::error::LinkError;
use crate::rules::ownership::Relation;

const ACLS_AT_ONCE_MAX: usize = 500;

pub(super) fn acls_by_name(all: Vec<AclBinding>) -> BTreeMap<String, AclBinding> {
    let name = |it: &AclBinding| {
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
    all.into_iter()
        .map(|it| (name(&it).to_string(), it))
        .collect()
}

pub(super) fn quotas_by_name(
    all: Vec<EntityQuotas>,
) -> BTreeMap<String, (QuotaEntityParts, String, f64)> {
    let each = all.iter().flat_map(|it| {
        it.values
            .iter()
            .map(|(name, value)| (it.entity.clone(), name.clone(), *value))
    });
    each.map(|it| (json!([it.0.0, it.1]).to_string(), it))
        .collect()
}

pub(super) async fn copy_acls(round: &mut Round<'_>, source: &Client) -> Result<(), LinkError> {
    let wanted = acls_by_name(source.admin().describe_acls().await?);
    let here = acls_by_name(round.here.admin().describe_acls().await?);
    let changes = round.plan(Acls, (&wanted, &here), |_| true).await?;
    for some in changes.set.chunks(ACLS_AT_ONCE_MAX) {
        let acls = Vec::from_iter(some.iter().map(|it| wanted[it].clone()));
        for result in round.here.admin().create_acls(&acls).await? {
            round.note_failure(Acls, "an ACL", result);
        }
    }
    let filter = |it: &AclBinding| AclBindingFilter {
        resource_type: it.resource_type,
        pattern_type: it.pattern_type,
        resource_name: Some(it.resource_name.clone()),
        principal: Some(it.principal.clone()),
        host: Some(it.host.clone()),
        operation: it.operation,
        permission: it.permission,
    };
    for some in changes.removed.chunks(ACLS_AT_ONCE_MAX) {
        let filters = Vec::from_iter(some.iter().map(|it| filter(&here[it])));
        let results = round.here.admin().delete_acls(&filters).await?;
        results.into_iter().try_for_each(|it| it.map(drop))?;
    }
    round.set_owned(Acls, &changes.removed, false).await
}

pub(super) async fn copy_quotas(round: &mut Round<'_>, source: &Client) -> Result<(), LinkError> {
    let client = round.here.clone();
    let wanted = quotas_by_name(source.admin().describe_client_quotas().await?);
    let here = quotas_by_name(client.admin().describe_client_quotas().await?);
    let changes = round.plan(Quotas, (&wanted, &here), |_| true).await?;
    for (entity, name, value) in changes.set.iter().map(|it| &wanted[it]) {
        let change = [QuotaChange {
            key: name.clone(),
            value: Some(*value),
        }];
        let result = client
            .admin()
            .alter_client_quotas(entity, &change, false)
            .await;
        round.note_failure(Quotas, "a quota", result);
    }
    for (entity, name, _) in changes.conflicts.iter().map(|it| &wanted[it]) {
        let text = format!(
            "the quota {name} of {entity} is not copied, because it has been set here: make it equal to the source's, or delete it"
        );
        round.add_difference(Quotas, None, Remedy::Other, text);
    }
    for (entity, name, _) in changes.removed.iter().map(|it| &here[it]) {
        let change = [QuotaChange {
            key: name.clone(),
            value: None,
        }];
        client
            .admin()
            .alter_client_quotas(entity, &change, false)
            .await?;
    }
    round.set_owned(Quotas, &changes.removed, false).await
}

/// No broker gives out passwords, so users cannot be copied. A standby deletes those that its primary has deleted.
pub(super) async fn compare_users(round: &mut Round<'_>, source: &Client) -> Result<(), LinkError> {
    let is_standby = round.relation() == Relation::Primary;
    let wanted = match source.admin().describe_scram_users().await {
        // A source that does not list its users has none that could be named.
        Err(_) if !is_standby => return Ok(()),
        users => users?,
    };
    let here = round.here.admin().describe_scram_users().await?;
    let names = wanted.iter().map(|it| it.name.clone());
    let (shared, missing): (Vec<_>, Vec<_>) =
        names.partition(|name| here.iter().any(|it| it.name == *name));
    let text = format!(
        "passwords cannot be copied, so add these users with `ottla user create`: {}",
        missing.join(", ")
    );
    if !is_standby {
        round
            .report
            .notes
            .extend((!missing.is_empty()).then_some(text));
        return Ok(());
    } else if !missing.is_empty() {
        round.add_difference(Users, None, Remedy::Other, text);
    }
    round.set_owned(Users, &shared, true).await?;
    let obsolete = Vec::from_iter(
        round
            .owned(Users)
            .into_iter()
            .filter(|it| !shared.contains(it)),
    );
    for user in here.iter().filter(|it| obsolete.contains(&it.name)) {
        for mechanism in user.mechanisms.keys() {
            let deletion = [ScramAlteration {
                user: user.name.clone(),
                mechanism: *mechanism,
                password: PasswordChange::Delete,
            }];
            let results = round.here.admin().alter_scram_users(&deletion).await?;
            results.into_values().collect::<Result<(), _>>()?;
        }
    }
    round.set_owned(Users, &obsolete, false).await
}
