//! `ottla schema import` and `export`.

use std::fmt::Write as _;

use ottla_tests::Tool;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{Suite, standalone_cases};
use serde_json::json;

use crate::product::registry::run::{NO_BODY, and, ottla, start};

/// As Confluent's registry writes them. The first schema has a default that would be rejected today.
const RECORDS: &str = r#"{"keytype":"NOOP","magic":0}	null
{"keytype":"SCHEMA","subject":"a","version":3,"magic":1}	{"subject":"a","version":3,"id":41,"schema":"{\"type\":\"record\",\"name\":\"A\",\"fields\":[{\"name\":\"ü\",\"type\":\"string\",\"default\":null}]}","deleted":false}
{"keytype":"SCHEMA","subject":"p","version":1,"magic":1}	{"subject":"p","version":1,"id":42,"schemaType":"PROTOBUF","schema":"syntax = \"proto3\"; message P { string a = 1; }","deleted":false}
{"keytype":"CONFIG","subject":null,"magic":0}	{"compatibilityLevel":"FULL"}
{"keytype":"MODE","subject":"p","magic":0}	{"mode":"READONLY","subject":"p"}
"#;

fn schema(line: &str, registry: &RegistryClient) -> Tool {
    ottla(&format!("schema {line} --registry {}", registry.address))
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        the_records_of_another_registry_come_back_equal_and_its_clients_go_on,
        an_export_is_imported_with_equal_ids_guids_and_settings,
        a_conflict_in_the_last_part_stops_the_import_before_the_first,
    );
}

fn the_records_of_another_registry_come_back_equal_and_its_clients_go_on() {
    let (_broker, registry) = start();
    let utf16 = "\u{feff}".to_owned() + &RECORDS.replace('\n', "\r\n");
    let utf16: Vec<u8> = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    schema("import - --dry-run", &registry)
        .stdin(RECORDS)
        .succeed()
        .expect_text("would import 4");
    assert_eq!(registry.get("/subjects"), json!([]));
    schema("import -", &registry)
        .stdin(utf16)
        .succeed()
        .expect_text("imported 4");
    let again = schema("import - --json", &registry)
        .stdin(RECORDS)
        .succeed();
    again.expect_text(r#""imported":0,"unchanged":4"#);
    assert_eq!(
        schema("export", &registry).succeed().stdout,
        RECORDS.split_once('\n').unwrap().1
    );
    for (subject, id) in [("a", 41), ("p", 42)] {
        let stored = registry.get(&format!("/schemas/ids/{id}"));
        assert_eq!(registry.register(subject, &stored), id);
    }
    registry.fail(
        "POST /subjects/new/versions",
        &registry.get("/schemas/ids/41"),
        42201,
    );
    assert_eq!(registry.register("a", &avro_record("A", &[])), 43);
}

fn an_export_is_imported_with_equal_ids_guids_and_settings() {
    let ((_one, from), (_other, to)) = (start(), start());
    from.register(":.test:base", &avro_record("Base", &[]));
    let more = json!({
        "references": [{"name": "Base", "subject": "base", "version": 1}],
        "metadata": {"properties": {"owner": "ann"}},
    });
    from.register(":.test:user", &and(avro_record("User", &[]), &more));
    from.register("gone", &avro_record("Gone", &[]));
    from.succeed("DELETE /subjects/gone", NO_BODY);
    from.succeed(
        "PUT /config/:.test:",
        &json!({"normalize": true, "defaultMetadata": more["metadata"]}),
    );
    let exported = schema("export", &from).succeed().stdout;
    schema("import -", &to).stdin(exported.clone()).succeed();
    assert_eq!(schema("export", &to).succeed().stdout, exported);
    let all = "/schemas?subjectPrefix=:*:&deleted=true";
    assert_eq!(
        (to.get(all), from.get(all).as_array().unwrap().len()),
        (from.get(all), 3)
    );
}

fn a_conflict_in_the_last_part_stops_the_import_before_the_first() {
    let (_broker, registry) = start();
    let mut records = String::new();
    for id in 2..2000 {
        let (key, doc) = (
            json!({"keytype": "SCHEMA", "subject": format!("s{id}"), "version": 1}),
            "x".repeat(1000),
        );
        writeln!(
            records,
            "{key}\t{}",
            json!({"id": id, "schema": json!({"type": "int", "doc": doc}).to_string()})
        )
        .unwrap();
    }
    registry.register("taken", &avro_record("A", &[]));
    let conflict = r#"{"keytype":"SCHEMA","subject":"z","version":1} {"id":1,"schema":"\"int\""}"#;
    let rejected = schema("import -", &registry)
        .stdin(records.clone() + conflict)
        .fail();
    rejected.expect_error_text("id 1 is not permitted");
    assert_eq!(registry.get("/subjects"), json!(["taken"]));
    let cut = schema("import -", &registry)
        .stdin(&records[..records.len() - 50])
        .run();
    assert!(
        cut.code == Some(2) && cut.stderr.contains("line 1998"),
        "{cut}"
    );
    schema("import -", &registry)
        .stdin(records)
        .succeed()
        .expect_text("imported 1998");
}
