//! Changes the settings of the registry, a context or a subject. The broker that was asked has checked the values.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::RegistryOutcome;
use super::change::RegistryDraft;
use crate::record::RegistrySettingRecord;
use crate::registry::{MODE, RegistryError, RegistryMode, SubjectName};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterRegistrySettings {
    pub scope: SubjectName,
    /// `None` removes a setting. Those that are not named stay.
    pub changes: BTreeMap<String, Option<String>>,
    /// Allows the mode IMPORT where there are subjects.
    pub is_forced: bool,
    /// Also changes those scopes within this one that have settings.
    pub is_recursive: bool,
}

impl AlterRegistrySettings {
    pub(super) fn decide(
        self,
        draft: &mut RegistryDraft,
    ) -> Result<RegistryOutcome, RegistryError> {
        self.scope.check_as_scope()?;
        if self.changes.keys().any(|name| name != MODE) {
            draft.check_writable(&self.scope)?;
        }
        let state = &draft.state;
        let import = RegistryMode::Import;
        let mode = self.changes.get(MODE).and_then(Option::as_deref);
        let begins_import = mode == Some(import.name()) && state.mode(&self.scope) != import;
        let is_in_use = |it: &SubjectName| self.contains(it) && state.latest(it).is_some();
        if begins_import && !self.is_forced && state.subjects().any(is_in_use) {
            let message =
                "Cannot import since found existing subjects: use force=true to import anyway.";
            return Err(RegistryError::not_permitted(message));
        }
        let mut scopes = vec![self.scope.clone()];
        if self.is_recursive {
            let all = state.all_settings().map(|(scope, _)| scope);
            scopes.extend(all.filter(|it| self.contains(it)).cloned());
        }
        for scope in &scopes {
            for (name, value) in &self.changes {
                set_setting(draft, scope, name, value.as_ref());
            }
        }
        Ok(RegistryOutcome::Done)
    }

    fn contains(&self, subject: &SubjectName) -> bool {
        if self.scope.name().is_empty() {
            self.scope.context() == subject.context()
        } else {
            self.scope == *subject
        }
    }
}

/// Returns whether it has changed.
pub(super) fn set_setting(
    draft: &mut RegistryDraft,
    scope: &SubjectName,
    name: &str,
    value: Option<&String>,
) -> bool {
    let differs = draft.state.own_settings(scope).and_then(|it| it.get(name)) != value;
    if differs {
        draft.append(RegistrySettingRecord::set(scope, name, value));
    }
    differs
}
