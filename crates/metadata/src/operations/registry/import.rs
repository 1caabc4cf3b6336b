//! Takes over what another registry has stored, with its ids. It can be repeated: what is there already stays.
//!
//! Modes do not apply, since they are among what is imported, and references may lead to versions that come later.

use serde::{Deserialize, Serialize};

use super::RegistryOutcome;
use super::change::RegistryDraft;
use super::register::add_version;
use super::settings::set_setting;
use crate::image::Configs;
use crate::record::{MetadataRecord, SubjectVersionRecord};
use crate::registry::{RegistryError, StoredSchema, SubjectName, SubjectVersion};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportSchemas {
    pub versions: Vec<ImportedVersion>,
    pub settings: Vec<(SubjectName, Configs)>,
    pub is_dry_run: bool,
    /// The versions that a link deletes permanently, before anything is added.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_versions: Vec<(SubjectName, SubjectVersion)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_settings: Vec<(SubjectName, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedVersion {
    pub subject: SubjectName,
    pub version: SubjectVersion,
    pub schema: StoredSchema,
}

impl ImportSchemas {
    pub(super) fn decide(
        self,
        draft: &mut RegistryDraft,
    ) -> Result<RegistryOutcome, RegistryError> {
        for (subject, version) in self.removed_versions {
            draft.append(MetadataRecord::SubjectVersion(SubjectVersionRecord {
                subject,
                version,
                is_removed: true,
            }));
        }
        for (scope, name) in &self.removed_settings {
            set_setting(draft, scope, name, None);
        }
        let mut changed = 0;
        for imported in self.versions {
            imported.subject.check()?;
            let added = add_version(draft, &imported.subject, imported.version, imported.schema)?;
            changed += usize::from(added);
        }
        for (scope, settings) in &self.settings {
            scope.check_as_scope()?;
            let set = settings.iter();
            let set = set.filter(|(name, value)| set_setting(draft, scope, name, Some(value)));
            changed += usize::from(set.count() > 0);
        }
        Ok(RegistryOutcome::Imported(changed))
    }
}
