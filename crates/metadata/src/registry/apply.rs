//! Applies the registry's records, and lists those that recreate a state.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};

use super::schema::ENTRY_BYTES;
use super::state::{ContextState, UsedSchema, VersionKey};
use super::{DEFAULT_CONTEXT, RegistryState, SchemaKey, StoredSchema, SubjectVersion};
use crate::record::{
    MetadataRecord, RegistrySettingRecord, SchemaContextRecord, SchemaRecord, SubjectVersionRecord,
};

impl RegistryState {
    /// Other records than the registry's change nothing.
    pub(crate) fn apply(&mut self, record: &MetadataRecord) {
        match record {
            MetadataRecord::Schema(record) => self.apply_schema(record),
            MetadataRecord::SubjectVersion(record) => self.apply_version(record),
            MetadataRecord::RegistrySetting(record) => self.apply_setting(record),
            MetadataRecord::SchemaContext(record) => {
                let context = self.context(&record.context);
                context.last_id = context.last_id.max(record.last_id);
                context.is_deleted = record.is_deleted;
            }
            _ => return,
        }
        self.context(DEFAULT_CONTEXT);
    }

    pub(crate) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        // A new field does not compile until it is listed here.
        let RegistryState {
            contexts,
            subjects,
            schemas,
            settings,
            // `apply` derives these.
            guids: _,
            referrers: _,
            size_bytes: _,
        } = self;
        let schemas = schemas.iter().map(|(key, used)| {
            MetadataRecord::Schema(SchemaRecord {
                key: key.clone(),
                schema: Arc::clone(&used.schema),
            })
        });
        let versions = subjects.iter().flat_map(|(subject, versions)| {
            let versions = versions.values();
            versions.map(move |version| SubjectVersionRecord::set(subject, *version))
        });
        let settings = settings.iter().flat_map(|(scope, settings)| {
            let settings = settings.iter();
            settings.map(move |(name, value)| RegistrySettingRecord::set(scope, name, Some(value)))
        });
        let contexts = contexts.iter().map(|(context, state)| {
            MetadataRecord::SchemaContext(SchemaContextRecord {
                context: context.to_string(),
                last_id: state.last_id,
                is_deleted: state.is_deleted,
            })
        });
        schemas.chain(versions).chain(settings).chain(contexts)
    }

    fn context(&mut self, context: &str) -> &mut ContextState {
        if !self.contexts.contains_key(context) {
            self.size_bytes += ENTRY_BYTES + context.len();
        }
        self.contexts.entry(context.into()).or_default()
    }

    fn apply_schema(&mut self, SchemaRecord { key, schema }: &SchemaRecord) {
        if self.schemas.contains_key(key) {
            return;
        }
        let context = self.context(&key.context);
        context.last_id = context.last_id.max(key.id);
        context.is_deleted = false;
        let with_guid = self.guids.entry(schema.guid).or_default();
        with_guid.insert(key.clone());
        for target in targets(key, schema) {
            let referrers = self.referrers.entry(target).or_default();
            referrers.insert(key.clone());
        }
        self.size_bytes += schema.size_bytes();
        let used = UsedSchema {
            schema: Arc::clone(schema),
            versions: OrdSet::new(),
        };
        self.schemas.insert(key.clone(), used);
    }

    fn apply_version(&mut self, record: &SubjectVersionRecord) {
        let SubjectVersion { version, id, .. } = record.version;
        let subject = &record.subject;
        let key = SchemaKey::new(subject.context(), id);
        let before = self.version(subject, version);
        let Some(used) = self.schemas.get_mut(&key) else {
            return;
        };
        let size_bytes = ENTRY_BYTES + subject.as_str().len();
        match (before, record.is_removed) {
            (None, true) => {}
            (Some(before), _) if before.id != id => {}
            (_, false) => {
                used.versions.insert((subject.clone(), version));
                let versions = self.subjects.entry(subject.clone()).or_default();
                versions.insert(version, record.version);
                self.size_bytes += if before.is_none() { size_bytes } else { 0 };
            }
            (Some(_), true) => {
                used.versions.remove(&(subject.clone(), version));
                if used.versions.is_empty() {
                    self.remove_schema(&key);
                }
                let versions = self.subjects.entry(subject.clone()).or_default();
                versions.remove(&version);
                if versions.is_empty() {
                    self.subjects.remove(subject);
                }
                self.size_bytes -= size_bytes;
            }
        }
    }

    fn remove_schema(&mut self, key: &SchemaKey) {
        let Some(UsedSchema { schema, .. }) = self.schemas.remove(key) else {
            return;
        };
        remove_from_index(&mut self.guids, &schema.guid, key);
        for target in targets(key, &schema) {
            remove_from_index(&mut self.referrers, &target, key);
        }
        self.size_bytes -= schema.size_bytes();
    }

    fn apply_setting(&mut self, record: &RegistrySettingRecord) {
        let RegistrySettingRecord { scope, name, value } = record;
        let size_bytes = |value: &String| ENTRY_BYTES + scope.as_str().len() + value.len();
        let settings = Arc::make_mut(self.settings.entry(scope.clone()).or_default());
        let before = match value {
            Some(value) => settings.insert(name.clone(), value.clone()),
            None => settings.remove(name),
        };
        if settings.is_empty() {
            self.settings.remove(scope);
        }
        self.size_bytes += value.as_ref().map_or(0, size_bytes);
        self.size_bytes -= before.as_ref().map_or(0, size_bytes);
    }
}

/// The versions that a schema refers to.
fn targets(key: &SchemaKey, schema: &StoredSchema) -> impl Iterator<Item = VersionKey> {
    let references = schema.references.iter();
    references.map(|it| (it.subject_from(&key.context), it.version))
}

fn remove_from_index<K: Ord + Clone>(
    index: &mut OrdMap<K, OrdSet<SchemaKey>>,
    entry: &K,
    key: &SchemaKey,
) {
    if let Some(keys) = index.get_mut(entry) {
        keys.remove(key);
        if keys.is_empty() {
            index.remove(entry);
        }
    }
}
