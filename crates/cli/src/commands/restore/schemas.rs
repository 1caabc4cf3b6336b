//! Restores the schemas of a backup with their IDs.
//!
//! A whole restore imports the whole registry. A restore of some topics goes into a cluster that is in use, so it only
//! adds the versions that those topics need, and changes no settings and no existing version.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::Client;
use ottla_http_api::schemas_topic::SchemasTopic;
use ottla_metadata::registry::{SchemaReference, SubjectName};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::commands::backup::brokers::ClusterBrokers;
use crate::commands::backup::registry::{export, find, reason};
use crate::commands::schema::import::{parts, send};
use crate::commands::schema::registry::RegistryConnection;
use crate::failure::CommandError;

/// An import that the registry has checked.
pub(super) struct SchemaImport {
    registry: RegistryConnection,
    parts: Vec<String>,
}

impl SchemaImport {
    /// With `only_adds`, the versions that the registry has are left out.
    pub(super) async fn check(
        client: &Client,
        brokers: &ClusterBrokers,
        url: Option<&str>,
        schemas: &str,
        only_adds: bool,
    ) -> Result<SchemaImport, String> {
        let registry = find(client, brokers, url).await?;
        let topic = if only_adds {
            SchemasTopic::read(&missing_from(&export(client, &registry).await?, schemas))?
        } else {
            SchemasTopic::read(schemas)?
        };
        let parts = parts(topic.lines());
        send(&registry, &parts, true).await.map_err(reason)?;
        Ok(SchemaImport { registry, parts })
    }

    pub(super) async fn run(&self) -> Result<(), CommandError> {
        send(&self.registry, &self.parts, false).await?;
        Ok(())
    }
}

/// The value of a `SCHEMA` line of an export.
#[derive(Clone, Deserialize, Serialize)]
struct ExportedVersion {
    subject: SubjectName,
    version: i32,
    id: i32,
    deleted: bool,
    #[serde(default)]
    references: Vec<SchemaReference>,
    #[serde(flatten)]
    schema: Map<String, Value>,
}

impl ExportedVersion {
    fn key(&self) -> (SubjectName, i32) {
        (self.subject.clone(), self.version)
    }

    fn line(&self) -> String {
        let key = json!({"keytype": "SCHEMA", "subject": self.subject, "version": self.version});
        format!("{key}\t{}\n", json!(self))
    }
}

fn versions(schemas: &str) -> BTreeMap<(SubjectName, i32), ExportedVersion> {
    let parsed = schemas.lines().filter_map(|line| {
        let version: ExportedVersion = serde_json::from_str(line.split_once('\t')?.1).ok()?;
        Some((version.key(), version))
    });
    parsed.collect()
}

/// Selects the subjects that are named after these topics, the other schemas whose IDs occur in their records, and
/// everything that those refer to. With `new_name`, the topic's subjects are named after that.
pub(super) fn of_topics(
    schemas: &str,
    topics: &[String],
    new_name: Option<&str>,
    ids: &BTreeSet<i32>,
) -> String {
    let all = versions(schemas);
    let (mut pending, mut other_ids) = (Vec::new(), ids.clone());
    for version in all.values() {
        if let Some((topic, part @ ("key" | "value"))) = version.subject.name().rsplit_once('-')
            && topics.iter().any(|it| it == topic)
        {
            let name = format!("{}-{part}", new_name.unwrap_or(topic));
            other_ids.remove(&version.id);
            pending.push(ExportedVersion {
                subject: SubjectName::parse(&name, version.subject.context()),
                ..version.clone()
            });
        }
    }
    pending.extend(
        all.values()
            .filter(|it| other_ids.contains(&it.id))
            .cloned(),
    );
    let mut selected = BTreeMap::new();
    while let Some(version) = pending.pop() {
        if selected.insert(version.key(), version.line()).is_none() {
            for reference in &version.references {
                let subject = SubjectName::parse(&reference.subject, version.subject.context());
                pending.extend(all.get(&(subject, reference.version)).cloned());
            }
        }
    }
    selected.into_values().collect()
}

/// A version that is present with another ID or schema counts as missing, so that the registry reports the conflict.
fn missing_from(present: &str, schemas: &str) -> String {
    let (present, mut wanted) = (versions(present), versions(schemas));
    wanted.retain(|key, version| {
        present.get(key).is_none_or(|it| {
            (it.id, &it.schema, &it.references)
                != (version.id, &version.schema, &version.references)
        })
    });
    wanted.values().map(ExportedVersion::line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(subject: &str, id: i32, refers_to: &str) -> String {
        let value = json!({
            "subject": subject, "version": 1, "id": id, "deleted": false, "schema": "\"int\"",
            "references": [{"name": "n", "subject": refers_to, "version": 1}],
        });
        format!("{{}}\t{value}\n")
    }

    #[test]
    fn a_topic_needs_its_subjects_the_ids_in_its_records_and_their_references() {
        let schemas = [
            line("a-value", 1, "money"),
            line("b-value", 1, "money"),
            line("money", 2, "money"),
            line("record", 3, "money"),
            line("unused", 4, "money"),
        ];
        let ids = BTreeSet::from([1, 3, 9]);
        let selected = of_topics(&schemas.concat(), &["a".to_owned()], Some("c"), &ids);
        assert_eq!(SchemasTopic::read(&selected).unwrap().lines().count(), 3);
        let selected = versions(&selected);
        let subjects: Vec<&str> = selected.keys().map(|it| it.0.as_str()).collect();
        assert_eq!(subjects, ["c-value", "money", "record"]);
    }

    #[test]
    fn a_soft_deleted_version_stays_deleted_but_a_conflict_is_not_hidden() {
        let wanted = line("a", 1, "b");
        assert_eq!(missing_from(&wanted.replace("false", "true"), &wanted), "");
        assert_ne!(missing_from(&wanted.replace("int", "long"), &wanted), "");
        assert_ne!(missing_from("", &wanted), "");
    }
}
