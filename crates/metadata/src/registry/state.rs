//! All subjects, schemas and settings. Clones share their data.
//!
//! Invariants: each version names a schema of its subject's context, and each schema has a version; a subject has a
//! version; a context's last id is at least each id that it ever had.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use uuid::Uuid;

use super::schema::ENTRY_BYTES;
use super::{RegistryMode, SchemaKey, StoredSchema, SubjectName, SubjectVersion};
use crate::image::Configs;

/// The setting with a scope's [`RegistryMode`].
pub const MODE: &str = "mode";
/// The setting with the subject that another one stands for.
pub const ALIAS: &str = "alias";

pub(super) type VersionKey = (SubjectName, i32);

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct RegistryState {
    /// Empty until the first record of the registry.
    pub(super) contexts: OrdMap<Arc<str>, ContextState>,
    pub(super) subjects: OrdMap<SubjectName, OrdMap<i32, SubjectVersion>>,
    pub(super) schemas: OrdMap<SchemaKey, UsedSchema>,
    pub(super) guids: OrdMap<Uuid, OrdSet<SchemaKey>>,
    /// The schemas that refer to each version.
    pub(super) referrers: OrdMap<VersionKey, OrdSet<SchemaKey>>,
    /// Of the registry, of contexts and of subjects.
    pub(super) settings: OrdMap<SubjectName, Arc<Configs>>,
    pub(super) size_bytes: usize,
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct ContextState {
    pub(super) last_id: i32,
    /// It is not listed, but its ids are not given out again.
    pub(super) is_deleted: bool,
}

#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct UsedSchema {
    pub(super) schema: Arc<StoredSchema>,
    pub(super) versions: OrdSet<VersionKey>,
}

impl RegistryState {
    /// Whether the metadata log has records of the registry.
    pub fn is_used(&self) -> bool {
        !self.contexts.is_empty()
    }

    /// What counts towards the limit of the whole registry.
    pub fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    /// The part of [`size_bytes`](Self::size_bytes) that the versions, schemas and settings of these subjects take.
    pub fn size_bytes_of(&self, subjects: &BTreeSet<&SubjectName>) -> usize {
        let (mut counted, mut size_bytes) = (BTreeSet::new(), 0);
        for &subject in subjects {
            let entry_bytes = ENTRY_BYTES + subject.as_str().len();
            for version in self.versions(subject) {
                size_bytes += entry_bytes;
                if counted.insert((subject.context(), version.id)) {
                    size_bytes += self.schema_of(subject, version).size_bytes();
                }
            }
            let settings = self
                .own_settings(subject)
                .into_iter()
                .flat_map(|it| it.values());
            size_bytes += settings
                .map(|value| entry_bytes + value.len())
                .sum::<usize>();
        }
        size_bytes
    }

    pub fn schema_count(&self) -> usize {
        self.schemas.len()
    }

    pub fn contexts(&self) -> impl Iterator<Item = &str> {
        let listed = self.contexts.iter().filter(|(_, it)| !it.is_deleted);
        listed.map(|(context, _)| &**context)
    }

    /// The highest id that the context ever had; 0 before the first.
    pub fn last_id(&self, context: &str) -> i32 {
        self.contexts.get(context).map_or(0, |it| it.last_id)
    }

    /// Those with versions, soft-deleted or not, ordered by name.
    pub fn subjects(&self) -> impl Iterator<Item = &SubjectName> {
        self.subjects.keys()
    }

    /// Soft-deleted ones too, the oldest first.
    pub fn versions<'a>(
        &'a self,
        subject: &SubjectName,
    ) -> impl DoubleEndedIterator<Item = SubjectVersion> + use<'a> {
        let versions = self.subjects.get(subject).into_iter();
        versions.flat_map(|versions| versions.values().copied())
    }

    /// Those that are not deleted, the oldest first.
    pub fn live_versions<'a>(
        &'a self,
        subject: &SubjectName,
    ) -> impl DoubleEndedIterator<Item = SubjectVersion> + use<'a> {
        self.versions(subject).filter(|it| !it.is_deleted)
    }

    pub fn latest(&self, subject: &SubjectName) -> Option<SubjectVersion> {
        self.live_versions(subject).next_back()
    }

    pub fn version(&self, subject: &SubjectName, version: i32) -> Option<SubjectVersion> {
        self.subjects.get(subject)?.get(&version).copied()
    }

    pub fn schema(&self, key: &SchemaKey) -> Option<&Arc<StoredSchema>> {
        self.schemas.get(key).map(|used| &used.schema)
    }

    /// The schema of a version that this state has returned.
    pub fn schema_of(&self, subject: &SubjectName, version: SubjectVersion) -> &Arc<StoredSchema> {
        let schema = self.schema(&SchemaKey::new(subject.context(), version.id));
        schema.expect("each version has its schema")
    }

    /// The versions that have this schema, ordered by subject.
    pub fn versions_with<'a>(
        &'a self,
        key: &SchemaKey,
    ) -> impl Iterator<Item = (&'a SubjectName, SubjectVersion)> + use<'a> {
        let used = self.schemas.get(key).into_iter();
        used.flat_map(|used| &used.versions)
            .filter_map(|(subject, version)| Some((subject, self.version(subject, *version)?)))
    }

    /// Whether a version of the subject that is not deleted has this schema.
    pub fn is_live_in(&self, subject: &SubjectName, key: &SchemaKey) -> bool {
        let Some(used) = self.schemas.get(key) else {
            return false;
        };
        let of_subject = (subject.clone(), i32::MIN)..=(subject.clone(), i32::MAX);
        let mut versions = used.versions.range(of_subject);
        versions.any(|(_, it)| self.version(subject, *it).is_some_and(|it| !it.is_deleted))
    }

    /// In all contexts.
    pub fn keys_with_guid(&self, guid: Uuid) -> impl Iterator<Item = &SchemaKey> {
        self.guids.get(&guid).into_iter().flatten()
    }

    /// The id that an equal schema has in the context.
    pub fn id_of(&self, context: &str, schema: &StoredSchema) -> Option<i32> {
        let is_equal = |key: &SchemaKey| self.schema(key).is_some_and(|it| **it == *schema);
        let mut keys = self.keys_with_guid(schema.guid);
        keys.find(|key| &*key.context == context && is_equal(key))
            .map(|key| key.id)
    }

    /// The schemas that refer to a version.
    pub fn referrers<'a>(
        &'a self,
        subject: &SubjectName,
        version: i32,
    ) -> impl Iterator<Item = &'a SchemaKey> + use<'a> {
        let referrers = self.referrers.get(&(subject.clone(), version));
        referrers.into_iter().flatten()
    }

    /// The registry, the contexts and the subjects that have settings, with those.
    pub fn all_settings(&self) -> impl Iterator<Item = (&SubjectName, &Arc<Configs>)> {
        self.settings.iter()
    }

    /// What is set for exactly this scope.
    pub fn own_settings(&self, scope: &SubjectName) -> Option<&Arc<Configs>> {
        self.settings.get(scope)
    }

    /// What applies: the scope's own settings, then those of its context, then those of the registry.
    pub fn effective_settings(&self, scope: &SubjectName) -> Configs {
        let settings = self.inherited(scope).flat_map(|it| it.iter());
        let mut settings: Configs = settings.map(|(a, b)| (a.clone(), b.clone())).collect();
        settings.insert(MODE.to_owned(), self.mode(scope).name().to_owned());
        settings
    }

    pub fn mode(&self, scope: &SubjectName) -> RegistryMode {
        let modes = self.inherited(scope);
        let modes = modes.filter_map(|it| RegistryMode::from_name(it.get(MODE)?));
        modes.fold(RegistryMode::default(), |above, own| match above {
            RegistryMode::ReadOnlyOverride => above,
            _ => own,
        })
    }

    /// The subject that this one stands for: itself, unless it is an alias.
    pub fn resolve_alias(&self, subject: SubjectName) -> SubjectName {
        match self.settings.get(&subject).and_then(|it| it.get(ALIAS)) {
            Some(target) => SubjectName::parse(target, subject.context()),
            None => subject,
        }
    }

    /// The weakest first.
    fn inherited(&self, scope: &SubjectName) -> impl Iterator<Item = &Arc<Configs>> {
        let context = SubjectName::of_context(scope.context());
        let scopes = [SubjectName::default(), context, scope.clone()];
        scopes.into_iter().filter_map(|it| self.settings.get(&it))
    }
}
