//! The `[[schema]]` sections: schemas that subjects must have, and their compatibility levels.
//!
//! Versions are only added. A schema that the subject has in any version is left alone, so a subject's history can be
//! listed in order, and a schema can refer to one that stands before it.

use std::path::{Path, PathBuf};

use ottla_http_client::Method;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::commands::backup::registry::reason;
use crate::commands::schema::file::{
    LocalSchema, SchemaReference, detect_type, parse_type, read_text, version_path,
};
use crate::commands::schema::registry::{RegistryConnection, segment};
use crate::escape::escaped;
use crate::failure::CommandError;

const LEVELS: [&str; 7] = [
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SchemaSection {
    subject: String,
    file: Option<PathBuf>,
    text: Option<String>,
    #[serde(rename = "type")]
    schema_type: Option<String>,
    compatibility: Option<String>,
    #[serde(default)]
    references: Vec<SchemaReference>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct SchemaDefinition {
    pub(super) subject: String,
    schema: LocalSchema,
    /// `None` leaves the subject's level as it is.
    compatibility: Option<&'static str>,
}

pub(super) enum SchemaChange<'a> {
    SetLevel {
        subject: &'a str,
        old: Option<String>,
        new: &'static str,
    },
    /// It cannot be checked in advance if it depends on an earlier change.
    Register {
        definition: &'a SchemaDefinition,
        can_be_checked: bool,
    },
}

impl SchemaSection {
    pub(super) fn add_to(
        self,
        definitions: &mut Vec<SchemaDefinition>,
        directory: &Path,
    ) -> Result<(), String> {
        let subject = self.subject.clone();
        let definition = self
            .read(directory)
            .map_err(|why| format!("schema {subject:?}: {why}"))?;
        let mut levels = definitions
            .iter()
            .filter(|it| it.subject == subject)
            .filter_map(|it| it.compatibility);
        if definition
            .compatibility
            .is_some_and(|own| levels.any(|it| it != own))
        {
            return Err(format!(
                "schema {subject:?} has two different compatibility levels"
            ));
        }
        definitions.push(definition);
        Ok(())
    }

    fn read(self, directory: &Path) -> Result<SchemaDefinition, String> {
        let text = match (&self.file, self.text) {
            (Some(file), None) => read_text(&directory.join(file))?,
            (None, Some(text)) => text,
            _ => return Err("specify either file or text".to_owned()),
        };
        let schema_type = self.schema_type.map_or_else(
            || detect_type(self.file.as_deref(), &text),
            |it| parse_type(&it),
        )?;
        let level = |text: String| {
            let found = LEVELS
                .into_iter()
                .find(|it| it.eq_ignore_ascii_case(text.trim()));
            found.ok_or_else(|| format!("compatibility must be one of {}", LEVELS.join(", ")))
        };
        Ok(SchemaDefinition {
            subject: self.subject,
            schema: LocalSchema {
                schema_type,
                text,
                references: self.references,
            },
            compatibility: self.compatibility.map(level).transpose()?,
        })
    }
}

pub(super) async fn plan<'a>(
    registry: &RegistryConnection,
    definitions: &'a [SchemaDefinition],
) -> Result<Vec<SchemaChange<'a>>, CommandError> {
    let mut changes: Vec<SchemaChange<'a>> = Vec::new();
    for definition in definitions {
        let SchemaDefinition {
            subject,
            schema,
            compatibility,
        } = definition;
        let sets_level = |it: &SchemaChange<'_>| matches!(it, SchemaChange::SetLevel { subject: own, .. } if own == subject);
        if let Some(new) = compatibility.filter(|_| !changes.iter().any(sets_level)) {
            let own = registry
                .find(Method::GET, &format!("/config/{}", segment(subject)), None)
                .await?;
            let old = own.and_then(|it| Some(it["compatibilityLevel"].as_str()?.to_owned()));
            if old.as_deref() != Some(new) {
                changes.push(SchemaChange::SetLevel { subject, old, new });
            }
        }
        let registers = |subject: &str| changes.iter().any(|it| it.registers(subject));
        let mut awaits_reference = false;
        for reference in schema.references.iter().filter(|it| registers(&it.subject)) {
            let path = version_path(&reference.subject, reference.version);
            awaits_reference |= reference.version.is_none()
                || registry.find(Method::GET, &path, None).await?.is_none();
        }
        let in_subject =
            |error| CommandError::Failed(format!("schema {}: {}", escaped(subject), reason(error)));
        if awaits_reference
            || schema
                .look_up(registry, subject)
                .await
                .map_err(in_subject)?
                .is_none()
        {
            let can_be_checked =
                !awaits_reference && changes.iter().all(|it| it.subject() != subject);
            changes.push(SchemaChange::Register {
                definition,
                can_be_checked,
            });
        }
    }
    Ok(changes)
}

impl SchemaChange<'_> {
    fn subject(&self) -> &str {
        match self {
            SchemaChange::SetLevel { subject, .. } => subject,
            SchemaChange::Register { definition, .. } => &definition.subject,
        }
    }

    pub(super) fn registers(&self, subject: &str) -> bool {
        matches!(self, SchemaChange::Register { .. }) && self.subject() == subject
    }

    /// Why the registry would reject it.
    pub(super) async fn rejections(&self, registry: &RegistryConnection) -> Vec<String> {
        let SchemaChange::Register {
            definition,
            can_be_checked: true,
        } = self
        else {
            return Vec::new();
        };
        let found = definition
            .schema
            .incompatibilities(registry, &definition.subject)
            .await;
        found.unwrap_or_else(|error| {
            vec![format!("schema {}: {}", definition.subject, reason(error))]
        })
    }

    pub(super) async fn make(&self, registry: &RegistryConnection) -> Result<(), String> {
        let made = match self {
            SchemaChange::SetLevel { subject, new, .. } => {
                registry
                    .call(
                        Method::PUT,
                        &format!("/config/{}", segment(subject)),
                        Some(&json!({"compatibility": new})),
                    )
                    .await
            }
            SchemaChange::Register { definition, .. } => {
                definition
                    .schema
                    .register(registry, &definition.subject)
                    .await
            }
        };
        made.map(drop)
            .map_err(|error| format!("schema {}: {}", escaped(self.subject()), reason(error)))
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let subject = escaped(self.subject());
        match self {
            SchemaChange::SetLevel { old: None, new, .. } => vec![
                format!("~ subject {subject}"),
                format!("    + compatibility = {new}"),
            ],
            SchemaChange::SetLevel {
                old: Some(old),
                new,
                ..
            } => {
                vec![
                    format!("~ subject {subject}"),
                    format!("    ~ compatibility = {new} (was {old})"),
                ]
            }
            SchemaChange::Register { .. } => vec![format!("+ a new version of subject {subject}")],
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let (action, values) = match self {
            SchemaChange::SetLevel { old, new, .. } => {
                ("alter", json!({"compatibility": {"old": old, "new": new}}))
            }
            SchemaChange::Register { definition, .. } => (
                "create",
                json!({"schema": {"old": null, "new": definition.schema.text}}),
            ),
        };
        json!({"action": action, "subject": format!("subject {}", self.subject()), "values": values})
    }
}
