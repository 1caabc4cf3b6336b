//! Lookups, settings and parameters that programs written for Confluent's registry rely on.

use ottla_tests::registry::avro_record;
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Value, json};

use crate::product::registry::run::{NO_BODY, and, ottla, start};

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        an_avro_schema_with_its_references_written_out_is_found,
        an_import_names_what_it_cannot_parse_and_that_is_still_found,
        settings_are_stored_obeyed_and_cleared_by_null,
        reserved_fields_are_enforced_if_fields_are_validated,
        what_is_not_supported_is_rejected,
        parameters_select_what_is_listed,
        an_explicit_version_gets_a_new_id_and_an_import_is_not_normalized,
        the_registry_describes_itself_in_json,
    );
}

fn json_schema(schema: &Value) -> Value {
    json!({"schemaType": "JSON", "schema": schema.to_string()})
}

fn with_home(home: &Value) -> Value {
    json!({"schema": json!({"type": "record", "name": "P", "fields": [{"name": "home", "type": home}]}).to_string()})
}

fn an_avro_schema_with_its_references_written_out_is_found() {
    let (_broker, registry) = start();
    let address = |kind: &str| json!({"type": "record", "name": "Addr", "fields": [{"name": "city", "type": kind}]});
    registry.register("addr", &json!({"schema": address("string").to_string()}));
    let references = json!({"references": [{"name": "Addr", "subject": "addr", "version": 1}]});
    let id = registry.register("p", &and(with_home(&json!("Addr")), &references));
    let inline = with_home(&address("string"));
    assert_eq!(registry.succeed("POST /subjects/p", &inline)["id"], id);
    assert_eq!(registry.register("p", &inline), id);
    registry.fail("POST /subjects/p", &with_home(&address("bytes")), 40403);

    registry.succeed("DELETE /subjects/p", NO_BODY);
    let referrers =
        |query: &str| registry.get(&format!("/subjects/addr/versions/1/referencedby{query}"));
    assert_eq!(
        [referrers(""), referrers("?deleted=true")],
        [json!([]), json!([id])]
    );
    let found = registry.get(&format!("/schemas/ids/{id}"));
    assert_eq!(
        [&found["subject"], &found["version"], &found["deleted"]],
        [&json!("p"), &json!(1), &json!(true)]
    );

    registry.register(
        ":.c:addr",
        &json!({"schema": address("string").to_string()}),
    );
    registry.register(":.c:q", &and(with_home(&json!("Addr")), &references));
    let qualified = registry.get("/subjects/q/versions/1?referenceFormat=qualified");
    assert_eq!(
        [
            &qualified["subject"],
            &qualified["references"][0]["subject"]
        ],
        [":.c:q", ":.c:addr"]
    );
}

fn an_import_names_what_it_cannot_parse_and_that_is_still_found() {
    let (_broker, registry) = start();
    let circular = json!({"allOf": [{"$ref": "#"}]});
    let line = |subject: &str, id: i32, schema: &Value| {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1});
        format!(
            "{key}\t{}\n",
            and(
                json_schema(schema),
                &json!({"subject": subject, "version": 1, "id": id})
            )
        )
    };
    let file = line("odd", 7, &circular) + &line("good", 8, &json!({"pattern": "^(?!\\s*$).+"}));
    for option in [" --dry-run", ""] {
        let import = ottla(&format!(
            "schema import - --registry {}{option}",
            registry.address
        ));
        let warnings = import.stdin(file.clone()).succeed().stderr;
        assert!(
            warnings.contains("version 1 of odd (ID 7) cannot be parsed: the schema is circular")
                && !warnings.contains("good"),
            "{warnings}"
        );
    }
    let laid_out = json!({"schemaType": "JSON", "schema": format!("{circular:#}")});
    assert_eq!(registry.succeed("POST /subjects/odd", &laid_out)["id"], 7);
    assert_eq!(registry.register("odd", &laid_out), 7);
    registry.fail("POST /subjects/good", &laid_out, 42201);
    registry.fail("POST /subjects/new/versions?force=true", &laid_out, 42201);
    registry.fail(
        "POST /subjects/odd/versions",
        &json_schema(&json!({})),
        40901,
    );
    registry.succeed(
        "POST /subjects/odd/versions?force=true",
        &json_schema(&json!({})),
    );
}

fn settings_are_stored_obeyed_and_cleared_by_null() {
    let (_broker, registry) = start();
    let hyphen =
        json!({"schema": r#"{"type":"record","name":"A","namespace":"my-db.public","fields":[]}"#});
    registry.fail("POST /subjects/a/versions", &hyphen, 42201);
    let settings = json!({"validateNewSchemas": false, "validateFields": false, "compatibilityPolicy": "LENIENT", "compatibilityGroup": "g"});
    assert_eq!(registry.succeed("PUT /config", &settings), settings);
    assert_eq!(
        registry.get("/config"),
        and(settings, &json!({"compatibilityLevel": "BACKWARD"}))
    );
    registry.register("a", &hyphen);

    let object =
        |properties: Value| json_schema(&json!({"type": "object", "properties": properties}));
    registry.register("j", &object(json!({})));
    registry.register("j", &object(json!({"a": {"type": "string"}})));
    registry.succeed(
        "PUT /config",
        &json!({"compatibilityPolicy": null, "compatibilityGroup": null, "alias": null}),
    );
    assert_eq!(registry.get("/config").get("compatibilityGroup"), None);
    let wider = object(json!({"a": {"type": "string"}, "b": {"type": "string"}}));
    assert!(
        registry
            .fail("POST /subjects/j/versions", &wider, 40901)
            .contains("{oldSchema: '{")
    );

    registry.succeed("PUT /mode/j", &json!({"mode": "READONLY"}));
    registry.succeed("PUT /mode/j", &json!({"mode": null}));
    assert_eq!(
        registry.get("/mode/j?defaultToGlobal=true")["mode"],
        "READWRITE"
    );
}

fn reserved_fields_are_enforced_if_fields_are_validated() {
    let (_broker, registry) = start();
    let record = |fields: &[&str], reserved: &str| {
        and(
            avro_record("A", fields),
            &json!({"metadata": {"properties": {"confluent:reserved": reserved}}}),
        )
    };
    registry.register("unchecked", &record(&["a"], "a"));
    registry.succeed(
        "PUT /config",
        &json!({"validateFields": true, "compatibility": "NONE"}),
    );
    registry.register("s", &record(&["a"], "b, c"));
    assert!(
        registry
            .fail("POST /subjects/s/versions", &record(&["c"], "b,c"), 40901)
            .contains("has the field 'c'")
    );
    assert!(
        registry
            .fail("POST /subjects/s/versions", &record(&["a"], "b"), 40901)
            .contains("no longer reserves the field 'c'")
    );
    registry.fail(
        "POST /subjects/j/versions",
        &json_schema(&json!({"properties": {"$$a": {}}})),
        42201,
    );
}

fn what_is_not_supported_is_rejected() {
    let (_broker, registry) = start();
    for setting in [
        json!({"validateRules": true}),
        json!({"compatibilityPolicy": "LOGICAL"}),
        json!({"unknown": false}),
    ] {
        assert!(
            registry
                .fail("PUT /config", &setting, 422)
                .contains("is not supported")
        );
    }
    let tagged = |tags: Value| and(avro_record("A", &["a"]), &json!({"schemaTagsToAdd": tags}));
    assert!(
        registry
            .fail(
                "POST /subjects/a/versions",
                &tagged(json!([{"tags": ["PII"]}])),
                422
            )
            .contains("schemaTagsToAdd")
    );
    registry.register("a", &tagged(json!([])));
    registry.fail("GET /subjects/a/versions/1?findTags=PII", NO_BODY, 422);
}

fn parameters_select_what_is_listed() {
    let (_broker, registry) = start();
    let rules = json!({"ruleSet": {"domainRules": [{"name": "r", "type": "ENCRYPT", "mode": "WRITEREAD"}]}});
    registry.register("ruled", &and(avro_record("A", &[]), &rules));
    registry.register("plain", &avro_record("A", &["a"]));
    registry.register("plain", &avro_record("A", &[]));
    registry.register(":.c:far", &avro_record("A", &[]));
    registry.succeed("PUT /config/nick", &json!({"alias": "ruled"}));
    let listed = |query: &str, field: &str| -> Value {
        let all = registry.get(&format!("/schemas?{query}"));
        all.as_array()
            .unwrap()
            .iter()
            .map(|it| it[field].clone())
            .collect()
    };
    assert_eq!(listed("ruleType=ENCRYPT", "subject"), json!(["ruled"]));
    assert_eq!(listed("subjectPrefix=ni", "subject"), json!([]));
    assert_eq!(
        listed("subjectPrefix=ni&aliases=true", "aliases"),
        json!([["nick"]])
    );
    assert_eq!(
        registry.get("/subjects?subjectPrefix="),
        json!(["plain", "ruled"])
    );
    registry.succeed("DELETE /subjects/plain/versions/1", NO_BODY);
    assert_eq!(
        registry.get("/subjects/plain/versions?deletedAsNegative=true"),
        json!([-1, 2])
    );
}

fn an_explicit_version_gets_a_new_id_and_an_import_is_not_normalized() {
    let (_broker, registry) = start();
    let first = registry.register("a", &avro_record("A", &[]));
    let again = and(avro_record("A", &[]), &json!({"version": 2}));
    let second = registry.register("a", &again);
    assert_ne!(first, second);
    assert_eq!(registry.register("a", &again), second);
    assert_eq!(registry.register("a", &avro_record("A", &[])), second);
    assert_eq!(
        registry.get("/subjects/a/versions/2")["metadata"]["properties"],
        json!({"confluent:version": "2"})
    );

    registry.succeed("PUT /config/i", &json!({"normalize": true}));
    registry.succeed("PUT /mode/i", &json!({"mode": "IMPORT"}));
    let text = r#"{"type":"object","properties":{"b":{},"a":{}}}"#;
    registry.register(
        "i",
        &json!({"schemaType": "JSON", "schema": text, "id": 50, "version": 1}),
    );
    assert_eq!(registry.get("/schemas/ids/50")["schema"], text);
}

fn the_registry_describes_itself_in_json() {
    let (_broker, registry) = start();
    assert_eq!(registry.succeed("POST /", &json!({})), json!({}));
    assert_eq!(
        registry
            .with("Accept: application/vnd.schemaregistry.v1+json")
            .get("/"),
        json!({})
    );
    assert_eq!(registry.get("/contexts/.a/contexts"), json!(["."]));
    assert_eq!(
        registry.get("/v1/metadata/deployment"),
        json!({"attributes": []})
    );
}
