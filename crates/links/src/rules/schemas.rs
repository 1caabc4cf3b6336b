//! The changes that make a subject of the registry equal to the source's.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_metadata::image::Configs;
use ottla_metadata::operations::{ImportSchemas, ImportedVersion};
use ottla_metadata::registry::{
    RegistryState, SchemaKey, StoredSchema, SubjectName, SubjectVersion,
};
use ottla_protocol::extensions::links::UNSENT_SUBJECT_SUFFIX;

/// An import has to fit in one batch of the metadata log.
const IMPORT_BYTES: usize = 256 << 10;

/// A subject, or a scope that has only settings.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Subject {
    versions: BTreeMap<i32, (SubjectVersion, Arc<StoredSchema>)>,
    settings: Configs,
}

/// By name.
pub(crate) type Subjects = BTreeMap<String, Subject>;

pub(crate) fn subjects_of_registry(registry: &RegistryState) -> Subjects {
    let mut all = Subjects::new();
    for name in registry.subjects() {
        let versions = registry
            .versions(name)
            .map(|it| (it.version, (it, Arc::clone(registry.schema_of(name, it)))));
        all.entry(name.as_str().to_owned()).or_default().versions = versions.collect();
    }
    for (scope, settings) in registry.all_settings() {
        all.entry(scope.as_str().to_owned()).or_default().settings = (**settings).clone();
    }
    all
}

pub(crate) fn subjects_of_imports(parts: Vec<ImportSchemas>) -> Subjects {
    let mut all = Subjects::new();
    for part in parts {
        for it in part.versions {
            let versions = &mut all.entry(it.subject.into()).or_default().versions;
            versions.insert(it.version.version, (it.version, Arc::new(it.schema)));
        }
        for (scope, settings) in part.settings.into_iter().filter(|it| !it.1.is_empty()) {
            all.entry(scope.into())
                .or_default()
                .settings
                .extend(settings);
        }
    }
    all
}

/// By context and ID.
pub(crate) type SchemasById = BTreeMap<SchemaKey, Arc<StoredSchema>>;

pub(crate) fn schemas_by_id(subjects: &Subjects) -> SchemasById {
    let all = subjects
        .iter()
        .flat_map(|(name, subject)| subject.schemas(name));
    all.map(|(key, schema)| (key, Arc::clone(schema))).collect()
}

impl Subject {
    fn schemas<'a>(
        &'a self,
        name: &str,
    ) -> impl Iterator<Item = (SchemaKey, &'a Arc<StoredSchema>)> + use<'a> {
        let subject = SubjectName::from(name.to_owned());
        let versions = self.versions.values();
        versions.map(move |it| (SchemaKey::new(subject.context(), it.0.id), &it.1))
    }

    /// Whether the source has all versions of this subject.
    pub(crate) fn is_part_of(&self, wanted: &Subject) -> bool {
        self.versions.iter().all(|(number, own)| {
            let other = wanted.versions.get(number);
            other.is_some_and(|it| it.0.id == own.0.id && it.1 == own.1)
        })
    }

    /// Whether one of its IDs stands for another schema in the source.
    pub(crate) fn contradicts(&self, name: &str, source: &SchemasById) -> bool {
        let mut own = self.schemas(name);
        own.any(|(key, schema)| source.get(&key).is_some_and(|it| it != schema))
    }

    /// Removes what the source's subject lacks. With `source_ids`, a schema whose ID the source does not have moves to another
    /// subject instead, because records that were never sent may need it.
    pub(crate) fn removal(
        &self,
        name: &str,
        wanted: &Subject,
        source_ids: Option<&SchemasById>,
    ) -> ImportSchemas {
        let (subject, mut import) = (SubjectName::from(name.to_owned()), ImportSchemas::default());
        for (number, (version, schema)) in &self.versions {
            if wanted
                .versions
                .get(number)
                .is_some_and(|it| it.0.id == version.id && it.1 == *schema)
            {
                continue;
            }
            import.removed_versions.push((subject.clone(), *version));
            if source_ids
                .is_some_and(|it| !it.contains_key(&SchemaKey::new(subject.context(), version.id)))
            {
                import.versions.push(ImportedVersion {
                    subject: format!("{name}{UNSENT_SUBJECT_SUFFIX}").into(),
                    version: SubjectVersion {
                        version: version.id.max(1),
                        ..*version
                    },
                    schema: (**schema).clone(),
                });
            }
        }
        let obsolete = self
            .settings
            .keys()
            .filter(|it| !wanted.settings.contains_key(*it));
        import.removed_settings = obsolete.map(|it| (subject.clone(), it.clone())).collect();
        import
    }

    /// Adds what this subject lacks of the source's.
    pub(crate) fn additions(&self, name: &str, wanted: &Subject) -> Vec<ImportSchemas> {
        let subject = SubjectName::from(name.to_owned());
        let (mut all, mut bytes) = (Vec::new(), IMPORT_BYTES);
        for (_, (version, schema)) in wanted
            .versions
            .iter()
            .filter(|it| self.versions.get(it.0) != Some(it.1))
        {
            if bytes + schema.size_bytes() > IMPORT_BYTES {
                all.push(ImportSchemas::default());
                bytes = 0;
            }
            bytes += schema.size_bytes();
            let version = ImportedVersion {
                subject: subject.clone(),
                version: *version,
                schema: (**schema).clone(),
            };
            all.last_mut()
                .expect("one was added")
                .versions
                .push(version);
        }
        if wanted
            .settings
            .iter()
            .any(|it| self.settings.get(it.0) != Some(it.1))
        {
            let settings = vec![(subject, wanted.settings.clone())];
            all.push(ImportSchemas {
                settings,
                ..ImportSchemas::default()
            });
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use ottla_platform::seed::Random;

    use super::*;

    fn subject(ids: &[i32]) -> Subject {
        let version = |(version, id): (i32, &i32)| {
            let schema = StoredSchema {
                guid: Default::default(),
                schema_type: "AVRO".to_owned(),
                text: id.to_string(),
                references: Vec::new(),
                metadata: None,
                rule_set: None,
            };
            (
                version,
                (
                    SubjectVersion {
                        version,
                        id: *id,
                        is_deleted: false,
                    },
                    Arc::new(schema),
                ),
            )
        };
        Subject {
            versions: (1..).zip(ids).map(version).collect(),
            settings: Configs::new(),
        }
    }

    #[test]
    fn the_removal_and_the_additions_lead_to_the_subject_of_the_source() {
        for seed in 0..300 {
            let mut random = Random::new(seed);
            let [mut here, wanted] = [(); 2].map(|()| {
                let ids = Vec::from_iter(
                    (0..random.next_u64() % 4).map(|_| (random.next_u64() % 3) as i32),
                );
                let settings = (0..random.next_u64() % 3)
                    .map(|it| (it.to_string(), (random.next_u64() % 2).to_string()));
                Subject {
                    settings: settings.collect(),
                    ..subject(&ids)
                }
            });
            let (removal, additions) = (
                here.removal("s", &wanted, None),
                here.additions("s", &wanted),
            );
            removal
                .removed_versions
                .iter()
                .for_each(|it| _ = here.versions.remove(&it.1.version));
            removal
                .removed_settings
                .iter()
                .for_each(|it| _ = here.settings.remove(&it.1));
            let added = subjects_of_imports(additions)
                .remove("s")
                .unwrap_or_default();
            assert!(
                added
                    .versions
                    .keys()
                    .all(|it| !here.versions.contains_key(it)),
                "seed {seed}"
            );
            here.versions.extend(added.versions);
            here.settings.extend(added.settings);
            assert_eq!(here, wanted, "seed {seed}");
        }
    }

    #[test]
    fn a_schema_that_was_never_sent_keeps_its_id_in_another_subject() {
        let source = Subjects::from([("s".to_owned(), subject(&[1, 20_001]))]);
        let removal = subject(&[1, 3]).removal("s", &source["s"], Some(&schemas_by_id(&source)));
        let kept = Vec::from_iter(
            removal
                .versions
                .iter()
                .map(|it| (it.subject.as_str(), it.version.id)),
        );
        assert_eq!(
            (removal.removed_versions.len(), kept),
            (1, vec![("s.ottla-unsent", 3)])
        );
    }
}
