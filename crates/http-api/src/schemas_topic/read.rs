//! Replays the records of `_schemas`.

use std::collections::{BTreeMap, BTreeSet};

use ottla_metadata::image::Configs;
use ottla_metadata::operations::{ImportSchemas, ImportedVersion};
use ottla_metadata::registry::{MODE, RegistryMode, SubjectName, SubjectVersion};
use serde::Deserialize;
use serde_json::{Deserializer, Map, Value};

use super::write::{setting_lines, version_line};
use crate::registry::config::ConfigFields;
use crate::registry::contract::SchemaFields;
use crate::registry::shown;

/// Different remarks on what was left out.
const IGNORED_MAX: usize = 20;

/// What is left after all records.
#[derive(Debug, Default)]
pub struct SchemasTopic {
    versions: BTreeMap<SubjectName, BTreeMap<i32, ImportedVersion>>,
    settings: BTreeMap<SubjectName, Configs>,
    ignored: BTreeSet<String>,
}

#[derive(Deserialize)]
struct SchemasKey {
    keytype: String,
    subject: Option<SubjectName>,
    version: Option<i32>,
}

impl SchemasTopic {
    /// # Errors
    /// Names the line and what is wrong with it, or an id that two schemas have.
    pub fn read(text: &str) -> Result<SchemasTopic, String> {
        let mut topic = SchemasTopic::default();
        for (line, number) in text
            .lines()
            .zip(1..)
            .filter(|(line, _)| !line.trim().is_empty())
        {
            topic
                .apply(line)
                .map_err(|why| format!("line {number}: {}", shown(&why)))?;
        }
        topic.settings.retain(|_, settings| !settings.is_empty());
        topic.check_ids()?;
        Ok(topic)
    }

    /// The kinds of records and the settings that mean nothing here.
    pub fn ignored(&self) -> &BTreeSet<String> {
        &self.ignored
    }

    /// What is left, each version and all settings of a scope as one item. Any part of them can be imported by itself.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let versions = self
            .all_versions()
            .map(|it| version_line(&it.subject, it.version, &it.schema));
        versions.chain(
            self.settings
                .iter()
                .map(|(scope, settings)| setting_lines(scope, settings)),
        )
    }

    pub fn into_import(self) -> ImportSchemas {
        ImportSchemas {
            versions: self
                .versions
                .into_values()
                .flat_map(BTreeMap::into_values)
                .collect(),
            settings: self.settings.into_iter().collect(),
            ..ImportSchemas::default()
        }
    }

    pub(super) fn all_versions(&self) -> impl Iterator<Item = &ImportedVersion> {
        self.versions.values().flat_map(BTreeMap::values)
    }

    fn apply(&mut self, line: &str) -> Result<(), String> {
        let mut keys = Deserializer::from_str(line).into_iter::<SchemasKey>();
        let key = keys.next().and_then(Result::ok);
        let key = key.ok_or(
            "expected a _schemas record key: dump the topic with a key, a tab and a value on each line",
        )?;
        let value = line[keys.byte_offset()..].trim();
        if value.is_empty() && key.keytype != "NOOP" {
            return Err("the record value is missing (use null for a tombstone)".into());
        }
        let value = serde_json::from_str(Some(value).filter(|it| !it.is_empty()).unwrap_or("null"));
        let value: Option<Map<String, Value>> =
            value.map_err(|error| format!("the record value is not a JSON object: {error}"))?;
        let subject = key.subject.clone().unwrap_or_default();
        match (&*key.keytype, value) {
            ("SCHEMA", value) => self.apply_schema(subject, key.version, value)?,
            ("CONFIG", value) => self.apply_config(subject, value.unwrap_or_default())?,
            ("MODE", None) => _ = self.settings.entry(subject).or_default().remove(MODE),
            ("MODE", Some(value)) => {
                let mode = value
                    .get(MODE)
                    .and_then(Value::as_str)
                    .and_then(RegistryMode::from_name);
                let mode = mode
                    .ok_or("the MODE record has a missing or unknown mode")?
                    .name();
                self.settings
                    .entry(subject)
                    .or_default()
                    .insert(MODE.into(), mode.into());
            }
            ("DELETE_SUBJECT", Some(value)) => {
                let last = value
                    .get("version")
                    .and_then(Value::as_i64)
                    .ok_or("the DELETE_SUBJECT record has no version")?;
                let versions = self.versions.entry(subject).or_default().values_mut();
                for imported in versions.filter(|it| i64::from(it.version.version) <= last) {
                    imported.version.is_deleted = true;
                }
            }
            ("CLEAR_SUBJECT", Some(_)) => {
                let clear = |versions: &mut BTreeMap<i32, ImportedVersion>| {
                    versions.retain(|_, it| !it.version.is_deleted)
                };
                match key.subject {
                    Some(subject) => clear(self.versions.entry(subject).or_default()),
                    None => self.versions.values_mut().for_each(clear),
                }
            }
            ("NOOP" | "CONTEXT", _) | (_, None) => {}
            (other, Some(_)) => self.ignore(format!("records of the type {}", shown(other))),
        }
        Ok(())
    }

    fn apply_schema(
        &mut self,
        subject: SubjectName,
        version: Option<i32>,
        value: Option<Map<String, Value>>,
    ) -> Result<(), String> {
        let number = version.ok_or("the key of the SCHEMA record has no version")?;
        let versions = self.versions.entry(subject.clone()).or_default();
        let Some(value) = value else {
            versions.remove(&number);
            return Ok(());
        };
        let is_deleted = value.get("deleted") == Some(&Value::Bool(true));
        let fields: SchemaFields =
            serde_json::from_value(value.into()).map_err(|error| error.to_string())?;
        let id = fields
            .id
            .filter(|_| fields.schema.is_some())
            .ok_or("the SCHEMA record must have the fields 'id' and 'schema'")?;
        let imported = ImportedVersion {
            subject,
            version: SubjectVersion {
                version: number,
                id,
                is_deleted,
            },
            schema: fields.into_stored(),
        };
        versions.insert(number, imported);
        Ok(())
    }

    fn apply_config(
        &mut self,
        scope: SubjectName,
        mut value: Map<String, Value>,
    ) -> Result<(), String> {
        // Where and when the record was written.
        value.retain(|name, _| !matches!(&**name, "offset" | "ts"));
        let fields = ConfigFields::read(value).map_err(|error| error.message)?;
        for name in fields.unsupported {
            self.ignore(format!("the setting {name}"));
        }
        let settings = self.settings.entry(scope).or_default();
        settings.retain(|name, _| name == MODE);
        settings.extend(
            fields
                .known
                .into_iter()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        Ok(())
    }

    fn ignore(&mut self, what: String) {
        if self.ignored.len() < IGNORED_MAX {
            self.ignored.insert(what);
        }
    }

    fn check_ids(&self) -> Result<(), String> {
        let mut by_id = BTreeMap::new();
        for imported in self.all_versions() {
            let first = *by_id
                .entry((imported.subject.context(), imported.version.id))
                .or_insert(imported);
            if first.schema != imported.schema {
                let [one, other] = [first, imported]
                    .map(|it| format!("version {} of {}", it.version.version, it.subject));
                return Err(format!(
                    "{one} and {other} have different schemas with the same ID {}",
                    first.version.id
                ));
            }
        }
        Ok(())
    }
}
