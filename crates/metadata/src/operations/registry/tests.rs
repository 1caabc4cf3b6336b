use uuid::Uuid;

use super::*;
use crate::machine::{MetadataInput, MetadataReply};
use crate::registry::*;
use crate::testing::{MetadataHarness, cluster};

type Decision = Result<RegistryOutcome, u32>;

fn name(text: &str) -> SubjectName {
    SubjectName::parse(text, DEFAULT_CONTEXT)
}

fn decide(harness: &mut MetadataHarness, change: RegistryChange) -> Decision {
    let alter = AlterRegistry {
        change,
        size_bytes_max: 10_000,
    };
    let MetadataReply::AlterRegistry(decided) =
        harness.execute(MetadataInput::AlterRegistry(alter))
    else {
        panic!("another reply");
    };
    let mut restored = crate::image::MetadataImage::default();
    harness
        .state()
        .to_records()
        .for_each(|record| restored.apply(&record));
    assert_eq!(restored.registry(), harness.state().registry());
    decided.map_err(|error| error.code.number())
}

/// All have the same GUID, which must not make them equal.
fn schema(text: &str) -> StoredSchema {
    StoredSchema {
        guid: Uuid::nil(),
        schema_type: "AVRO".into(),
        text: text.into(),
        references: Vec::new(),
        metadata: None,
        rule_set: None,
    }
}

fn prepared(harness: &MetadataHarness, subject: &str, text: &str) -> RegisterSchema {
    let (registry, subject) = (harness.state().registry(), name(subject));
    RegisterSchema {
        compared_with: registry.latest(&subject),
        settings: registry.effective_settings(&subject),
        subject,
        schema: schema(text),
        id: None,
        version: None,
        referenced_ids: Vec::new(),
    }
}

/// Returns version and id.
fn submit(harness: &mut MetadataHarness, register: RegisterSchema) -> Result<(i32, i32), u32> {
    match decide(harness, RegistryChange::Register(register.into()))? {
        RegistryOutcome::Registered(it) => Ok((it.version, it.id)),
        other => panic!("{other:?}"),
    }
}

fn register(harness: &mut MetadataHarness, subject: &str, text: &str) -> Result<(i32, i32), u32> {
    let register = prepared(harness, subject, text);
    submit(harness, register)
}

fn delete(
    harness: &mut MetadataHarness,
    subject: &str,
    version: Option<i32>,
    is_permanent: bool,
) -> Decision {
    let delete = DeleteVersions {
        subject: name(subject),
        version,
        is_permanent,
    };
    decide(harness, RegistryChange::Delete(delete))
}

fn purge(harness: &mut MetadataHarness, subject: &str) {
    for is_permanent in [false, true] {
        delete(harness, subject, None, is_permanent).unwrap();
    }
}

fn set_mode(harness: &mut MetadataHarness, scope: &str, mode: &str, is_forced: bool) -> Decision {
    let alter = AlterRegistrySettings {
        scope: name(scope),
        changes: [(MODE.to_owned(), Some(mode.to_owned()))].into(),
        is_forced,
        is_recursive: false,
    };
    decide(harness, RegistryChange::Settings(alter))
}

#[test]
fn equal_schemas_share_an_id_in_their_context_and_no_id_comes_back() {
    let harness = &mut cluster(1);
    assert_eq!(register(harness, "a", "x"), Ok((1, 1)));
    assert_eq!(register(harness, "a", "y"), Ok((2, 2)));
    assert_eq!(register(harness, "b", "y"), Ok((1, 2)));
    assert_eq!(register(harness, ":.test:a", "y"), Ok((1, 1)));
    let delete_context = || RegistryChange::DeleteContext(".test".into());
    assert_eq!(decide(harness, delete_context()), Err(42211));
    for subject in ["a", "b", ":.test:a"] {
        purge(harness, subject);
    }
    assert_eq!(decide(harness, delete_context()), Ok(RegistryOutcome::Done));
    let registry = harness.state().registry();
    assert_eq!(
        (registry.schema_count(), registry.contexts().count()),
        (0, 1)
    );
    assert_eq!(register(harness, "a", "x"), Ok((1, 3)));
    assert_eq!(register(harness, ":.test:a", "z"), Ok((1, 2)));
}

#[test]
fn a_schema_that_was_compared_with_something_else_is_outdated() {
    let harness = &mut cluster(1);
    let before_first = prepared(harness, "a", "y");
    register(harness, "a", "x").unwrap();
    let before_mode = prepared(harness, "a", "y");
    set_mode(harness, "", "READONLY", false).unwrap();
    for late in [before_first, before_mode] {
        assert_eq!(
            decide(harness, RegistryChange::Register(late.into())),
            Ok(RegistryOutcome::Outdated)
        );
    }
}

#[test]
fn deletion_is_soft_first_and_waits_for_those_who_refer_to_it() {
    let harness = &mut cluster(1);
    register(harness, "base", "x").unwrap();
    let mut user = prepared(harness, "user", "y");
    user.referenced_ids = vec![1];
    user.schema.references = vec![SchemaReference {
        name: "n".into(),
        subject: "base".into(),
        version: 1,
    }];
    submit(harness, user).unwrap();
    let deleted = Ok(RegistryOutcome::Deleted(vec![1]));
    for (subject, version, is_permanent, expected) in [
        ("none", None, false, Err(40401)),
        ("base", Some(2), false, Err(40402)),
        ("base", None, true, Err(40405)),
        ("base", Some(1), true, Err(40407)),
        ("base", Some(1), false, Err(42206)),
        ("user", None, false, deleted.clone()),
        ("user", None, false, Err(40404)),
        ("user", Some(1), false, Err(40406)),
        ("base", Some(1), false, deleted.clone()),
        ("base", None, true, Err(42206)),
        ("user", Some(1), true, deleted.clone()),
        ("base", None, true, deleted.clone()),
    ] {
        assert_eq!(
            delete(harness, subject, version, is_permanent),
            expected,
            "{subject} {version:?} {is_permanent}"
        );
    }
}

#[test]
fn modes_are_inherited_unless_one_overrides() {
    let harness = &mut cluster(1);
    register(harness, "a", "x").unwrap();
    set_mode(harness, "", "READONLY", false).unwrap();
    assert_eq!(register(harness, "a", "y"), Err(42205));
    assert_eq!(delete(harness, "a", None, false), Err(42205));
    set_mode(harness, "a", "READWRITE", false).unwrap();
    assert_eq!(register(harness, "a", "y"), Ok((2, 2)));
    set_mode(harness, "", "READONLY_OVERRIDE", false).unwrap();
    assert_eq!(register(harness, "a", "z"), Err(42205));
}

#[test]
fn ids_are_chosen_only_in_the_mode_import_and_never_for_another_schema() {
    let harness = &mut cluster(1);
    register(harness, "a", "x").unwrap();
    let with_id = |harness: &mut MetadataHarness, id, version, text| {
        let register = RegisterSchema {
            id: Some(id),
            version,
            ..prepared(harness, "a", text)
        };
        submit(harness, register)
    };
    assert_eq!(with_id(harness, 50, None, "y"), Err(42205));
    assert_eq!(set_mode(harness, "a", "IMPORT", false), Err(42205));
    set_mode(harness, "a", "IMPORT", true).unwrap();
    assert_eq!(register(harness, "a", "y"), Err(42205));
    assert_eq!(with_id(harness, 1, None, "y"), Err(42205));
    assert_eq!(with_id(harness, 50, Some(1), "y"), Err(42207));
    assert_eq!(with_id(harness, 50, Some(7), "y"), Ok((7, 50)));
    assert_eq!(register(harness, "b", "z"), Ok((1, 51)));
    assert_eq!(with_id(harness, i32::MAX, None, "last"), Ok((8, i32::MAX)));
    let (_, derived) = register(harness, "b", "more").unwrap();
    let (_, next) = register(harness, "b", "even more").unwrap();
    assert!(derived >= 1 << 30 && next >= 1 << 30 && derived != next);
}

#[test]
fn an_import_is_made_completely_or_not_at_all_and_can_be_repeated() {
    let harness = &mut cluster(1);
    let import = |ids: &[i32], is_dry_run| {
        let versions = ids.iter().zip(1..).map(|(&id, version)| ImportedVersion {
            subject: name("a"),
            version: SubjectVersion {
                version,
                id,
                is_deleted: false,
            },
            schema: schema(&version.to_string()),
        });
        RegistryChange::Import(ImportSchemas {
            versions: versions.collect(),
            settings: Vec::new(),
            is_dry_run,
            ..ImportSchemas::default()
        })
    };
    assert_eq!(decide(harness, import(&[5, 5], false)), Err(42205));
    assert_eq!(
        decide(harness, import(&[5, 9], true)),
        Ok(RegistryOutcome::Imported(2))
    );
    assert!(!harness.state().registry().is_used());
    assert_eq!(
        decide(harness, import(&[5, 9], false)),
        Ok(RegistryOutcome::Imported(2))
    );
    assert_eq!(
        decide(harness, import(&[5, 9], false)),
        Ok(RegistryOutcome::Imported(0))
    );
}

#[test]
fn a_full_registry_takes_nothing_until_something_is_deleted() {
    let harness = &mut cluster(1);
    register(harness, "a", &"x".repeat(9_000)).unwrap();
    assert_eq!(register(harness, "b", &"y".repeat(1_000)), Err(42209));
    purge(harness, "a");
    assert_eq!(register(harness, "b", &"y".repeat(1_000)), Ok((1, 2)));
}
