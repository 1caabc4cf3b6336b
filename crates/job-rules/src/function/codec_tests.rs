//! Which bytes each target gets. The tests of the crate `schema` show that the encodings lose nothing.

use ottla_protocol::Offset;
use ottla_schema::JsonStyle;

use super::super::frames::split_types;
use super::*;

const USER: &str = r#"{"type":"record","name":"User","fields":[{"name":"email","type":"string"}]}"#;
const USER_WITH_AGE: &str = r#"{"type":"record","name":"User","fields":[{"name":"email","type":"string"},
    {"name":"age","type":"float","default":0}]}"#;
const DELETED_USER: &str =
    r#"{"type":"record","name":"Deleted","fields":[{"name":"email","type":"string"}]}"#;
const BLOB: &str =
    r#"{"type":"record","name":"Blob","fields":[{"name":"data","type":["null","bytes"]}]}"#;
const A_AND_B: &str =
    r#"syntax = "proto3"; package p; message A { string id = 1; } message B { string id = 1; }"#;
const ONLY_A: &str = r#"syntax = "proto3"; package q; message A { string id = 1; }"#;

/// The ID of a schema is its place in this list.
const SCHEMAS: [(SchemaType, &str); 11] = [
    (SchemaType::Avro, r#""string""#),
    (SchemaType::Avro, USER),
    (SchemaType::Avro, USER_WITH_AGE),
    (SchemaType::Protobuf, A_AND_B),
    (SchemaType::Protobuf, ONLY_A),
    (SchemaType::Json, r#"{"required":["email"]}"#),
    (SchemaType::Avro, r#""bytes""#),
    (SchemaType::Avro, DELETED_USER),
    (SchemaType::Avro, BLOB),
    (
        SchemaType::Protobuf,
        r#"syntax = "proto3"; message Blob { bytes data = 1; }"#,
    ),
    (
        SchemaType::Avro,
        r#"[{"type":"map","values":"int"},{"type":"record","name":"Empty","fields":[]}]"#,
    ),
];

fn schema(name: SchemaName) -> Result<Arc<Schema>, String> {
    let found = (0..).zip(SCHEMAS).find(|it| SchemaName::Id(it.0) == name);
    let (_, (schema_type, text)) = found.ok_or("it is not registered")?;
    Ok(Arc::new(Schema::parse(schema_type, text, &[]).unwrap()))
}

fn encoded(id: i32, message: Option<&str>, json: &str) -> Bytes {
    let payload =
        schema(SchemaName::Id(id))
            .unwrap()
            .encode_as(JsonStyle::Exact, message, json, 100);
    SchemaName::Id(id).prefix(&payload.unwrap()).into()
}

/// A function from `in` to `out`. The subjects of `out` have these versions.
struct Setup {
    function: FunctionDefinition,
    versions: Vec<i32>,
    source_versions: Vec<i32>,
}

impl Setup {
    fn new(format: PartFormat, versions: &[i32]) -> Setup {
        let subjects = ["out-key", "out-value"].into_iter();
        let function = FunctionDefinition {
            targets: vec!["out".to_owned()],
            program: FunctionProgram::Jq(".".to_owned()),
            env: [].into(),
            key_format: PartFormat::Text,
            value_format: format,
            key_message: None,
            value_message: None,
            runs_on_tombstones: false,
            is_stateful: false,
            target_schemas: subjects
                .filter_map(|it| Some((it.to_owned(), *versions.last()?)))
                .collect(),
        };
        Setup {
            function,
            versions: versions.to_vec(),
            source_versions: Vec::new(),
        }
    }

    fn with_codec<T>(&self, work: impl FnOnce(&FunctionCodec<'_>) -> T) -> T {
        work(&FunctionCodec {
            function: &self.function,
            source: "in",
            schemas: &|_, _, name| schema(name),
            are_distinct_events: &|_, _, _| false,
            is_in_subject: &|topic, _, name| {
                let versions = if topic == "in" {
                    &self.source_versions
                } else {
                    &self.versions
                };
                versions.iter().any(|it| SchemaName::Id(*it) == name)
            },
        })
    }

    fn records(
        &self,
        original: &Record,
        results: &[FunctionResult],
    ) -> Result<Vec<Record>, CodecError> {
        let mut records = Vec::new();
        self.with_codec(|it| it.outputs(original, results, &mut records))?;
        Ok(records.into_iter().map(|it| it.1).collect())
    }

    fn value(&self, original: &Bytes, value: ResultPart) -> Result<Bytes, CodecError> {
        let original = record(None, Some(original.clone()));
        let result = FunctionResult {
            value,
            ..FunctionResult::unchanged(&original)
        };
        Ok(self.records(&original, &[result])?.remove(0).value.unwrap())
    }

    fn expect_error(&self, original: &Bytes, value: ResultPart, words: &str) {
        let error = self.value(original, value).unwrap_err();
        assert!(
            error.to_string().contains(words) && !error.may_pass(),
            "{error}"
        );
    }
}

fn record(key: Option<Bytes>, value: Option<Bytes>) -> Record {
    Record {
        offset: Offset(4),
        timestamp: 5,
        key,
        value,
        headers: Vec::new(),
    }
}

fn json(text: &'static str) -> ResultPart {
    ResultPart::Json(text.into())
}

const B: &str = r#"{"email":"b@x"}"#;

#[test]
fn a_target_with_a_subject_gets_its_schema_whether_or_not_the_value_has_changed() {
    for id in [1, 5] {
        let setup = Setup::new(PartFormat::Json, &[id]);
        for original in [
            Bytes::from(B),
            [BYTE_ORDER_MARK, B.as_bytes()].concat().into(),
        ] {
            assert_eq!(
                setup.value(&original, ResultPart::Unchanged),
                Ok(encoded(id, None, B))
            );
            assert_eq!(setup.value(&original, json(B)), Ok(encoded(id, None, B)));
        }
        setup.expect_error(&"{}".into(), ResultPart::Unchanged, "of topic out");
    }
}

#[test]
fn a_target_without_a_subject_gets_json_unless_the_program_never_changes_values() {
    let (setup, original) = (Setup::new(PartFormat::Schema, &[]), encoded(1, None, B));
    assert_eq!(setup.value(&original, json(B)), Ok(B.into()));
    assert_eq!(setup.value(&original, ResultPart::Equal), Ok(B.into()));
    assert_eq!(setup.value(&original, ResultPart::Unchanged), Ok(original));
}

#[test]
fn a_filter_copies_each_version_of_the_subject_and_converts_other_schemas() {
    let (old, new) = (encoded(1, None, B), encoded(2, None, B));
    let both = Setup::new(PartFormat::Schema, &[1, 2]);
    assert_eq!(both.value(&old, ResultPart::Unchanged), Ok(old.clone()));
    assert_eq!(both.value(&old, ResultPart::Equal), Ok(new.clone()));
    assert_eq!(
        Setup::new(PartFormat::Schema, &[2]).value(&old, ResultPart::Unchanged),
        Ok(new.clone())
    );
    Setup::new(PartFormat::Schema, &[1]).expect_error(
        &new,
        ResultPart::Unchanged,
        "has no field 'age'",
    );
    let missing = Setup::new(PartFormat::Schema, &[99]).value(&old, json(B));
    assert!(missing.unwrap_err().may_pass());
}

#[test]
fn only_a_computed_number_is_rounded() {
    const PRECISE: &str = r#"{"email":"","age":48.13743212}"#;
    let setup = Setup::new(PartFormat::Json, &[2]);
    assert_eq!(
        setup.value(&B.into(), json(PRECISE)),
        Ok(encoded(2, None, PRECISE))
    );
    setup.expect_error(
        &PRECISE.into(),
        json(PRECISE),
        "at age: the number has more digits",
    );
}

#[test]
fn a_protobuf_message_keeps_its_type_unless_another_is_named() {
    const Z: &str = r#"{"id":"z"}"#;
    let (a, b) = (encoded(3, Some("A"), Z), encoded(3, Some("B"), Z));
    let mut setup = Setup::new(PartFormat::Schema, &[3]);
    assert_eq!(setup.value(&b, json(Z)), Ok(b.clone()));
    setup.function.value_message = Some("A".to_owned());
    assert_eq!(setup.value(&b, ResultPart::Unchanged), Ok(a.clone()));
    setup.function.value_message = Some("p.B".to_owned());
    assert_eq!(setup.value(&a, json(Z)), Ok(b.clone()));
    setup.function.value_message = Some("C".to_owned());
    setup.expect_error(&b, ResultPart::Equal, "no Protobuf message C");
    setup.function.target_schemas.clear();
    setup.expect_error(&b, json(Z), "there is no subject out-value");

    let narrow = Setup::new(PartFormat::Schema, &[4]);
    assert_eq!(
        narrow.value(&a, ResultPart::Unchanged),
        Ok(encoded(4, None, Z))
    );
    narrow.expect_error(&b, json(Z), "no message type p.B");
    narrow.expect_error(&b, ResultPart::Unchanged, "no message type p.B");
}

#[test]
fn a_tombstone_gets_the_same_key_as_the_records_that_it_deletes() {
    let key_of = |setup: &Setup, key: &Bytes, results: &[FunctionResult]| {
        setup
            .records(&record(Some(key.clone()), None), results)
            .unwrap()
            .remove(0)
            .key
            .unwrap()
    };
    let (text, typed) = (Bytes::from("k"), encoded(0, None, r#""k""#));
    let mut setup = Setup::new(PartFormat::Json, &[0]);
    let unchanged = [FunctionResult::unchanged(&record(None, None))];
    assert_eq!(key_of(&setup, &text, &unchanged), typed);
    assert_eq!(key_of(&setup, &typed, &unchanged), typed);

    setup.function.target_schemas.clear();
    setup.function.key_format = PartFormat::Schema;
    let tombstone = record(Some(typed.clone()), None);
    let result = FunctionResult {
        key: ResultPart::Equal,
        ..FunctionResult::unchanged(&tombstone)
    };
    assert_eq!(key_of(&setup, &typed, &[result]), r#""k""#);

    let mut module = Setup::new(PartFormat::Json, &[0]);
    module.function.program = FunctionProgram::Wasm(String::new());
    assert_eq!(key_of(&module, &text, &unchanged), text);
}

#[test]
fn the_header_with_the_schema_id_stays_only_with_the_original_bytes() {
    let (setup, prefixed) = (Setup::new(PartFormat::Schema, &[1]), encoded(1, None, B));
    let mut original = record(None, Some(prefixed.slice(5..)));
    original.headers.push(RecordHeader {
        key: "__value_schema_id".into(),
        value: Some(prefixed.slice(..5)),
    });
    let input = setup.with_codec(|it| it.input(&original)).unwrap();
    assert_eq!(split_types(&input.value.unwrap()).1, B);
    let unchanged = FunctionResult::unchanged(&original);
    let results = [
        FunctionResult {
            headers: Some(Vec::new()),
            ..unchanged.clone()
        },
        FunctionResult {
            value: ResultPart::Equal,
            ..unchanged
        },
    ];
    assert_eq!(
        setup.records(&original, &results),
        Ok(vec![original.clone(), record(None, Some(prefixed))])
    );
}

#[test]
fn a_result_needs_a_target_and_the_format_of_the_function() {
    let original = record(None, Some("a".into()));
    let elsewhere = FunctionResult {
        topic: Some("other".to_owned()),
        ..FunctionResult::unchanged(&original)
    };
    let (text, bytes) = (
        Setup::new(PartFormat::Text, &[]),
        Setup::new(PartFormat::Bytes, &[]),
    );
    assert!(
        text.records(&original, &[elsewhere])
            .unwrap_err()
            .to_string()
            .contains("not a target")
    );
    assert_eq!(text.value(&"a".into(), json(r#""b""#)), Ok("b".into()));
    assert_eq!(bytes.value(&"a".into(), json(r#""Yg==""#)), Ok("b".into()));
    bytes.expect_error(&"a".into(), json("1"), "base64");
}

#[test]
fn text_that_the_program_has_not_changed_is_not_taken_for_base64() {
    let (john, to_bytes) = (
        encoded(6, None, r#""Sm9obg==""#),
        Setup::new(PartFormat::Schema, &[6]),
    );
    let original = encoded(0, None, r#""John""#);
    for result in [
        ResultPart::Unchanged,
        json(r#""John""#),
        json(r#""Sm9obg==""#),
    ] {
        assert_eq!(to_bytes.value(&original, result), Ok(john.clone()));
    }
    let to_text = Setup::new(PartFormat::Schema, &[0]);
    for result in [ResultPart::Unchanged, json(r#""John""#)] {
        assert_eq!(to_text.value(&john, result), Ok(original.clone()));
    }
    let from_text = Setup::new(PartFormat::Text, &[6]);
    assert_eq!(
        from_text.value(&"John".into(), ResultPart::Unchanged),
        Ok(john)
    );
}

#[test]
fn a_record_keeps_its_avro_type_if_the_subject_has_several() {
    let user = encoded(1, None, r#"{"email":"a@x"}"#);
    for (versions, id) in [(&[1, 7][..], 1), (&[1, 2], 2), (&[7], 7)] {
        let changed = Setup::new(PartFormat::Schema, versions).value(&user, json(B));
        assert_eq!(changed, Ok(encoded(id, None, B)));
    }
    let mut only_deletions = Setup::new(PartFormat::Schema, &[7]);
    only_deletions.source_versions = vec![1, 7];
    only_deletions.expect_error(&user, json(B), "no message type User");
}

#[test]
fn a_string_or_bytes_that_move_to_another_field_keep_their_meaning_unless_they_are_literal() {
    let (text, blob) = (r#"{"email":"abcd"}"#, r#"{"data":"YWJjZA=="}"#);
    for id in [8, 9] {
        for ((from, original), (to, moved, expected)) in [
            ((1, text), (id, r#"{"data":"abcd"}"#, blob)),
            (
                (1, text),
                (id, r#"{"data":{"@literal":"abcd"}}"#, r#"{"data":"abcd"}"#),
            ),
            ((id, blob), (1, r#"{"email":"YWJjZA=="}"#, text)),
            (
                (id, blob),
                (
                    1,
                    r#"{"email":{"@literal":"YWJjZA=="}}"#,
                    r#"{"email":"YWJjZA=="}"#,
                ),
            ),
        ] {
            let result = Setup::new(PartFormat::Schema, &[to])
                .value(&encoded(from, None, original), json(moved));
            assert_eq!(result, Ok(encoded(to, None, expected)), "{moved}");
        }
    }
}

#[test]
fn the_worker_learns_which_names_are_those_of_types() {
    let original = record(None, Some(SchemaName::Id(10).prefix(&[2]).into()));
    let input = Setup::new(PartFormat::Schema, &[]).with_codec(|it| it.input(&original));
    let (types, json) = split_types(&input.unwrap().value.unwrap());
    assert!(types.branches.starts_with(b"Empty "), "{types:?}");
    assert_eq!(types.message, Some("Empty".into()));
    assert_eq!(json, r#"{"Empty":{}}"#);
}
