//! A new version of a subject.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::RegistryOutcome;
use super::change::RegistryDraft;
use crate::image::Configs;
use crate::record::{MetadataRecord, SchemaRecord, SubjectVersionRecord};
use crate::registry::{
    RegistryError, RegistryErrorCode, RegistryMode, RegistryState, SchemaKey, StoredSchema,
    SubjectName, SubjectVersion,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisterSchema {
    pub subject: SubjectName,
    pub schema: StoredSchema,
    /// Only in the mode IMPORT.
    pub id: Option<i32>,
    pub version: Option<i32>,
    /// The latest version when the schema was compared. Others can only have been deleted since, which allows more.
    pub compared_with: Option<SubjectVersion>,
    /// The subject's effective settings at that time.
    pub settings: Configs,
    /// The id that each reference named at that time.
    pub referenced_ids: Vec<i32>,
}

impl RegisterSchema {
    pub(super) fn decide(
        self,
        draft: &mut RegistryDraft,
    ) -> Result<RegistryOutcome, RegistryError> {
        let (state, subject) = (&draft.state, &self.subject);
        subject.check()?;
        let referenced = self.schema.references.iter().map(|reference| {
            let target = state.version(
                &reference.subject_from(subject.context()),
                reference.version,
            );
            target.filter(|it| !it.is_deleted).map(|it| it.id)
        });
        if state.latest(subject) != self.compared_with
            || state.effective_settings(subject) != self.settings
            || !referenced.eq(self.referenced_ids.iter().copied().map(Some))
        {
            return Ok(RegistryOutcome::Outdated);
        }
        draft.check_writable(subject)?;
        let is_import = state.mode(subject) == RegistryMode::Import;
        let last = state.versions(subject).next_back();
        let next = last.map_or(0, |it| it.version).checked_add(1);
        let next = next.ok_or_else(|| {
            RegistryError::not_permitted(format!(
                "Subject {subject} has run out of version numbers."
            ))
        })?;
        let id = match (self.id, is_import) {
            (Some(id), true) => id,
            (None, false) => match state.id_of(subject.context(), &self.schema) {
                Some(id) => id,
                None => new_id(state, subject.context(), &self.schema),
            },
            (Some(_), false) => {
                let message = format!(
                    "Subject {subject} is not in import mode, so the request must not specify a schema ID."
                );
                return Err(RegistryError::not_permitted(message));
            }
            (None, true) => {
                let message = format!(
                    "Subject {subject} is in import mode, so the request must specify a schema ID."
                );
                return Err(RegistryError::not_permitted(message));
            }
        };
        if !is_import && self.version.is_some_and(|version| version != next) {
            return Err(RegistryError::invalid_schema(format!(
                "Version is not one more than previous version: the next one is {next}."
            )));
        }
        let version = SubjectVersion {
            version: self.version.unwrap_or(next),
            id,
            is_deleted: false,
        };
        add_version(draft, subject, version, self.schema)?;
        Ok(RegistryOutcome::Registered(version))
    }
}

/// Adds the version, and the schema if its id is new. Returns whether anything has changed.
pub(super) fn add_version(
    draft: &mut RegistryDraft,
    subject: &SubjectName,
    version: SubjectVersion,
    schema: StoredSchema,
) -> Result<bool, RegistryError> {
    let SubjectVersion {
        version: number,
        id,
        ..
    } = version;
    if number < 1 || id < 0 {
        let message = format!("Invalid version {number} or schema ID {id} for subject {subject}.");
        return Err(RegistryError::new(
            RegistryErrorCode::InvalidVersion,
            message,
        ));
    }
    let before = draft.state.version(subject, number);
    if let Some(other) = before.filter(|it| it.id != id) {
        let message = format!(
            "Version {number} of subject {subject} already has schema ID {}, not {id}.",
            other.id
        );
        return Err(RegistryError::new(
            RegistryErrorCode::IdDoesNotMatch,
            message,
        ));
    }
    let key = SchemaKey::new(subject.context(), id);
    match draft.state.schema(&key) {
        Some(known) if **known == schema => {}
        Some(_) => {
            return Err(RegistryError::not_permitted(format!(
                "Overwrite new schema with id {id} is not permitted: the schema with that ID \
                 differs from the one given for version {number} of {subject}."
            )));
        }
        None => {
            let schema = Arc::new(schema);
            draft.append(MetadataRecord::Schema(SchemaRecord { key, schema }));
        }
    }
    if before != Some(version) {
        draft.append(SubjectVersionRecord::set(subject, version));
    }
    Ok(before != Some(version))
}

/// The ID after the highest one that the context has ever had.
///
/// If an import has taken the highest possible one, the ID is derived from the schema's content instead. It then
/// lies among a billion IDs, so it is very unlikely to be that of a different schema that was deleted.
fn new_id(state: &RegistryState, context: &str, schema: &StoredSchema) -> i32 {
    const DERIVED_MIN: i32 = 1 << 30;
    state.last_id(context).checked_add(1).unwrap_or_else(|| {
        let derived = DERIVED_MIN + (schema.guid.as_u128() % (1 << 30)) as i32;
        let mut ids = (derived..=i32::MAX).chain(DERIVED_MIN..derived);
        let free = ids.find(|id| state.schema(&SchemaKey::new(context, *id)).is_none());
        free.expect("no registry has a billion schemas")
    })
}
