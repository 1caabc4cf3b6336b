//! Finds the functions whose targets have newer schemas in the files.
//!
//! A function encodes its results with the versions that were the latest when it was last changed. Applying the files must
//! give the same result as on a new cluster, so such a function is changed even if its configs are the same.

use std::collections::BTreeMap;

use ottla_client::Client;
use ottla_client::admin::ConfigResource;
use ottla_http_client::Method;
use ottla_protocol::extensions::job_definition::{FUNCTION_TO, chosen_schemas, defines_job};

use super::definitions::ClusterDefinitions;
use super::diff::PlannedChange;
use super::schemas::SchemaChange;
use crate::commands::schema::file::version_path;
use crate::commands::schema::registry::RegistryConnection;
use crate::failure::CommandError;

/// Adds the renewals before the changes that take something away, such as the permission to make them.
pub(super) async fn add_renewals(
    (client, registry): (&Client, &RegistryConnection),
    wanted: &ClusterDefinitions,
    schema_changes: &[SchemaChange<'_>],
    changes: &mut Vec<PlannedChange>,
) -> Result<(), CommandError> {
    let mut renewals = Vec::new();
    for (group, configs) in &wanted.groups {
        let Some(targets) = configs
            .get(FUNCTION_TO)
            .filter(|_| !is_redefined(group, changes))
        else {
            continue;
        };
        let mut subjects = subjects_of(targets);
        subjects.retain(|subject| wanted.schemas.iter().any(|it| it.subject == *subject));
        if subjects.is_empty() {
            continue;
        }
        let resource = ConfigResource::Group(group.clone());
        let entries = client
            .admin()
            .describe_configs(&resource, false)
            .await?
            .into_iter();
        let chosen = chosen_schemas(&BTreeMap::from_iter(
            entries.filter_map(|it| Some((it.name, it.value?))),
        ));
        let mut outdated = Vec::new();
        for subject in subjects {
            // An earlier run may have registered the schema, and failed before it came to the function.
            let is_current = !schema_changes.iter().any(|it| it.registers(&subject)) && {
                let latest = registry
                    .find(Method::GET, &version_path(&subject, None), None)
                    .await?;
                latest.and_then(|it| it["id"].as_i64())
                    == chosen.get(&subject).map(|it| i64::from(*it))
            };
            outdated.extend((!is_current).then_some(subject));
        }
        renewals.extend((!outdated.is_empty()).then(|| PlannedChange::RenewSchemas {
            group: group.clone(),
            targets: targets.clone(),
            subjects: outdated,
        }));
    }
    let takes_away = |it: &PlannedChange| {
        matches!(
            it,
            PlannedChange::CreateAcl(_)
                | PlannedChange::DeleteTopic(_)
                | PlannedChange::DeleteAcl(_)
                | PlannedChange::DeleteTenant(_)
        )
    };
    let place = changes.iter().position(takes_away).unwrap_or(changes.len());
    changes.splice(place..place, renewals);
    Ok(())
}

/// Any change of a function's definition renews its schemas.
fn is_redefined(group: &str, changes: &[PlannedChange]) -> bool {
    changes.iter().any(|change| {
        matches!(change, PlannedChange::AlterGroup(name, configs) if name == group && configs.iter().any(|it| defines_job(&it.0)))
    })
}

fn subjects_of(targets: &str) -> Vec<String> {
    let topics = targets.split(',').map(str::trim);
    topics
        .flat_map(|topic| ["key", "value"].map(|part| format!("{topic}-{part}")))
        .collect()
}
