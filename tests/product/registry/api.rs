//! Confluent's API, path by path.

use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Value, json};

use crate::product::registry::run::{NO_BODY, and, start};

fn order(fields: &[&str]) -> Value {
    avro_record("Order", fields)
}

fn set_level(registry: &RegistryClient, subject: &str, level: &str) {
    let body = json!({"compatibility": level});
    assert_eq!(
        registry.succeed(&format!("PUT /config/{subject}"), &body),
        body
    );
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_schema_is_found_by_version_id_guid_and_text_also_after_a_kill,
        errors_have_confluents_numbers,
        each_level_takes_what_it_should,
        settings_are_inherited_from_context_and_registry,
        contexts_count_their_own_ids,
        what_is_deleted_softly_can_still_be_read_by_id,
        each_language_has_references_and_compatibility,
        metadata_and_rules_are_kept_and_inherited,
    );
}

fn a_schema_is_found_by_version_id_guid_and_text_also_after_a_kill() {
    let (mut broker, registry) = start();
    let text = r#"{"type":"record","name":"Order","fields":[{"name":"a","type":"string"}]}"#;
    let id = registry.register("a%2Fb%20c", &order(&["a"]));
    assert_eq!(registry.register("a%2Fb%20c", &json!({"schema": text})), id);
    assert_eq!(registry.register("other", &order(&["a"])), id);
    assert_eq!(registry.register("other", &order(&["a", "b?"])), id + 1);
    broker.kill();
    broker.start_again().unwrap();
    let registry = RegistryClient::of(&broker);
    assert_eq!(registry.get("/subjects"), json!(["a/b c", "other"]));
    assert_eq!(
        registry.get("//subjects/?subjectPrefix=ot"),
        json!(["other"])
    );
    assert_eq!(
        registry.get("/subjects?offset=1&limit=-1"),
        json!(["other"])
    );
    assert_eq!(registry.get("/subjects/other/versions"), json!([1, 2]));
    assert_eq!(
        registry.get("/subjects/other/versions/latest")["id"],
        id + 1
    );
    let version = registry.get("/subjects/a%2Fb%20c/versions/1");
    let guid = version["guid"].as_str().unwrap();
    let schema = json!({"guid": guid, "schemaType": "AVRO", "schema": text, "subject": "a/b c", "version": 1});
    assert_eq!(version, and(schema.clone(), &json!({"id": id})));
    assert_eq!(
        registry.succeed("POST /subjects/a%2Fb%20c", &order(&["a"])),
        version
    );
    assert_eq!(registry.get("/schemas/ids/1"), schema);
    assert_eq!(registry.get("/schemas/ids/1?fetchMaxId=true")["maxId"], 2);
    assert_eq!(registry.get(&format!("/schemas/guids/{guid}")), schema);
    assert_eq!(
        registry.get(&format!("/schemas/guids/{guid}/ids")),
        json!([{"context": ".", "id": 1}])
    );
    for path in ["/schemas/ids/1/schema", "/subjects/other/versions/1/schema"] {
        assert_eq!(registry.send(&format!("GET {path}"), NO_BODY).body, text);
    }
    assert_eq!(
        registry.get("/schemas/ids/1/subjects"),
        json!(["a/b c", "other"])
    );
    assert_eq!(
        registry.get("/schemas/ids/2/versions"),
        json!([{"subject": "other", "version": 2}])
    );
    assert_eq!(registry.get("/schemas").as_array().unwrap().len(), 3);
    assert_eq!(registry.get("/schemas?latestOnly=True")[1]["version"], 2);
    assert_eq!(
        registry.get("/schemas/types"),
        json!(["JSON", "PROTOBUF", "AVRO"])
    );
    assert_eq!(registry.get("/associations/resources/-/orders"), json!([]));
    assert!(registry.get("/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"].is_string());
}

fn errors_have_confluents_numbers() {
    let (_broker, registry) = start();
    registry.register("a", &order(&["a"]));
    let message = registry.fail("GET /subjects/x/versions", NO_BODY, 40401);
    assert_eq!(message, "Subject 'x' not found.");
    let rule =
        json!({"ruleSet": {"domainRules": [{"name": "r", "type": "CEL", "mode": "UPGRADE"}]}});
    for (line, body, code) in [
        ("POST /subjects/x", order(&["a"]), 40401),
        ("GET /subjects/a/versions/2", Value::Null, 40402),
        ("GET /schemas/ids/9", Value::Null, 40403),
        ("GET /schemas/guids/nonsense", Value::Null, 40403),
        ("POST /subjects/a", order(&["b"]), 40403),
        ("GET /config/a", Value::Null, 40408),
        ("GET /mode/a", Value::Null, 40409),
        ("POST /subjects/a/versions", order(&["b"]), 40901),
        ("POST /subjects/b/versions", json!({"schema": "{"}), 42201),
        (
            "POST /subjects/b/versions",
            json!({"schema": "x", "schemaType": "XML"}),
            42201,
        ),
        ("POST /subjects/b/versions", json!({}), 42201),
        (
            "POST /subjects/b/versions",
            and(order(&[]), &json!({"version": 5})),
            42201,
        ),
        ("GET /subjects/a/versions/0", Value::Null, 42202),
        ("PUT /config", json!({"compatibility": "SIDEWAYS"}), 42203),
        ("PUT /mode", json!({"mode": "WRITEONLY"}), 42204),
        ("PUT /mode", json!({"mode": "IMPORT"}), 42205),
        (
            "POST /subjects/b/versions",
            and(order(&[]), &json!({"id": 5})),
            42205,
        ),
        ("POST /subjects/a%0Ab/versions", order(&[]), 42208),
        ("POST /subjects/b/versions", and(order(&[]), &rule), 42210),
        ("PUT /config", json!({"validateRules": true}), 422),
        ("GET /nothing", Value::Null, 404),
        ("PUT /subjects", Value::Null, 405),
    ] {
        registry.fail(line, &body, code);
    }
}

fn each_level_takes_what_it_should() {
    let (_broker, registry) = start();
    // The versions are a, then a?. Whether none, and a? with b, may follow.
    for (level, expected) in [
        ("NONE", [true, true, true]),
        ("BACKWARD", [true, false, true]),
        ("FORWARD", [true, true, true]),
        ("FULL", [true, false, true]),
        ("FORWARD_TRANSITIVE", [false, true, true]),
        ("FULL_TRANSITIVE", [false, false, true]),
    ] {
        set_level(&registry, level, level);
        registry.register(level, &order(&["a"]));
        registry.register(level, &order(&["a?"]));
        let fits = [&[][..], &["a?", "b"], &["a?", "b?"]].map(|fields| {
            let line = format!("POST /compatibility/subjects/{level}/versions");
            registry.succeed(&line, &order(fields))["is_compatible"] == true
        });
        assert_eq!(fits, expected, "{level}");
    }
    registry.register("b", &order(&[]));
    registry.register("b", &order(&["a?"]));
    let test = |path: &str| {
        registry.succeed(
            &format!("POST /compatibility/subjects/{path}"),
            &order(&["a"]),
        )
    };
    assert_eq!(test("b/versions/latest"), json!({"is_compatible": true}));
    assert_eq!(test("new/versions/latest"), json!({"is_compatible": true}));
    let messages = test("b/versions/1?verbose=true")["messages"].to_string();
    assert!(
        messages.contains("READER_FIELD_MISSING_DEFAULT_VALUE"),
        "{messages}"
    );
    set_level(&registry, "b", "BACKWARD_TRANSITIVE");
    let message = registry.fail("POST /subjects/b/versions", &order(&["a"]), 40901);
    assert!(message.contains("{oldSchemaVersion: 1}"), "{message}");
}

fn settings_are_inherited_from_context_and_registry() {
    let (_broker, registry) = start();
    let level = |path: &str| registry.get(path)["compatibilityLevel"].clone();
    assert_eq!(level("/config"), "BACKWARD");
    registry.succeed("PUT /config", &json!({"compatibility": "full"}));
    set_level(&registry, ":.test:", "NONE");
    set_level(&registry, "own", "FORWARD");
    assert_eq!(level("/config/a?defaultToGlobal=true"), "FULL");
    assert_eq!(
        level("/contexts/test/config/a?defaultToGlobal=true"),
        "NONE"
    );
    assert_eq!(
        registry.succeed("DELETE /config/own", NO_BODY),
        json!({"compatibilityLevel": "FORWARD"})
    );
    registry.fail("GET /config/own", NO_BODY, 40408);
    registry.succeed("DELETE /config", NO_BODY);
    assert_eq!(level("/config"), "BACKWARD");

    let id = registry.register("a", &order(&["a"]));
    for mode in ["READONLY", "READONLY_OVERRIDE", "FORWARD"] {
        registry.succeed("PUT /mode", &json!({"mode": mode}));
        assert_eq!(
            registry.get("/mode/a?defaultToGlobal=true"),
            json!({"mode": mode})
        );
        assert_eq!(
            registry.register("a", &order(&["a"])),
            id,
            "it is there already"
        );
        registry.fail("POST /subjects/b/versions", &order(&[]), 42205);
    }
    registry.succeed("DELETE /mode", NO_BODY);
    registry.succeed("PUT /mode/a?force=true", &json!({"mode": "IMPORT"}));
    assert_eq!(
        registry.register("a", &and(order(&["x"]), &json!({"id": 70, "version": 9}))),
        70
    );
    assert_eq!(
        registry.succeed("DELETE /mode/a", NO_BODY),
        json!({"mode": "IMPORT"})
    );
    registry.succeed("PUT /config/short", &json!({"alias": "a"}));
    assert_eq!(registry.get("/subjects/short/versions"), json!([1, 9]));
}

fn contexts_count_their_own_ids() {
    let (_broker, registry) = start();
    registry.register("a", &order(&["a"]));
    assert_eq!(registry.register(":.test:a", &order(&["b"])), 1);
    assert_eq!(
        registry.succeed("POST /contexts/.test/subjects/c/versions", &order(&["c"]))["id"],
        2
    );
    assert_eq!(registry.get("/contexts"), json!([".", ".test"]));
    assert_eq!(
        registry.get("/subjects"),
        json!([":.test:a", ":.test:c", "a"])
    );
    assert_eq!(
        registry.get("/contexts/test/subjects"),
        json!([":.test:a", ":.test:c"])
    );
    let in_test = registry.get("/contexts/test/schemas/ids/1");
    assert_eq!(registry.get("/schemas/ids/1?subject=:.test:"), in_test);
    assert_ne!(registry.get("/schemas/ids/1?subject=a"), in_test);
    registry.get("/schemas/ids/2?subject=c");
    registry.fail("GET /schemas/ids/2", NO_BODY, 40403);
    registry.fail("DELETE /contexts/test", NO_BODY, 42211);
    for path in ["a", "a?permanent=true", "c", "c?permanent=true"] {
        registry.succeed(&format!("DELETE /subjects/:.test:{path}"), NO_BODY);
    }
    assert_eq!(registry.send("DELETE /contexts/test", NO_BODY).status, 204);
    assert_eq!(registry.get("/contexts"), json!(["."]));
}

fn what_is_deleted_softly_can_still_be_read_by_id() {
    let (_broker, registry) = start();
    registry.register("a", &order(&["a"]));
    registry.register("a", &order(&[]));
    assert_eq!(
        registry.succeed("DELETE /subjects/a/versions/latest", NO_BODY),
        2
    );
    assert_eq!(
        registry.get("/subjects/a/versions?deletedOnly=true"),
        json!([2])
    );
    assert_eq!(
        registry.get("/subjects/a/versions/2?deleted=true")["deleted"],
        true
    );
    registry.fail("GET /subjects/a/versions/2", NO_BODY, 40402);
    registry.fail("DELETE /subjects/a?permanent=true", NO_BODY, 40405);
    assert_eq!(registry.succeed("DELETE /subjects/a", NO_BODY), json!([1]));
    assert_eq!(
        (
            registry.get("/subjects"),
            registry.get("/subjects?deleted=true")
        ),
        (json!([]), json!(["a"]))
    );
    registry.get("/schemas/ids/1");
    let again = registry.succeed("POST /subjects/a/versions", &order(&["a"]));
    assert_eq!((&again["id"], &again["version"]), (&json!(1), &json!(3)));
    registry.succeed("DELETE /subjects/a/versions/2?permanent=true", NO_BODY);
    registry.fail("GET /schemas/ids/2", NO_BODY, 40403);
}

fn each_language_has_references_and_compatibility() {
    let (_broker, registry) = start();
    let proto = |body: &str| format!("syntax = \"proto3\"; {body}");
    for (language, name, base, user, incompatible) in [
        (
            "AVRO",
            "Base",
            r#"{"type":"enum","name":"Base","symbols":["A"]}"#.to_owned(),
            r#"{"type":"array","items":"Base"}"#.to_owned(),
            r#"{"type":"array","items":"int"}"#.to_owned(),
        ),
        (
            "JSON",
            "base.json",
            r#"{"type":"string"}"#.to_owned(),
            r#"{"type":"array","items":{"$ref":"base.json"}}"#.to_owned(),
            r#"{"type":"array","items":{"type":"integer"}}"#.to_owned(),
        ),
        (
            "PROTOBUF",
            "base.proto",
            proto("message Base { string a = 1; }"),
            proto("import \"base.proto\"; message User { Base b = 1; }"),
            proto("message User { int32 b = 1; }"),
        ),
    ] {
        let body = |text: &str| json!({"schemaType": language, "schema": text});
        let (subject, line) = (
            format!("{language}-base"),
            format!("POST /subjects/{language}/versions"),
        );
        let references = json!({"references": [{"name": name, "subject": subject, "version": -1}]});
        registry.fail(&line, &body(&user), 42201);
        registry.fail(&line, &and(body(&user), &references), 42201);
        registry.register(&subject, &body(&base));
        let id = registry.register(language, &and(body(&user), &references));
        assert_eq!(
            registry.get(&format!("/schemas/ids/{id}"))["references"][0]["version"],
            1
        );
        assert_eq!(
            registry.get(&format!("/subjects/{subject}/versions/1/referencedby")),
            json!([id])
        );
        registry.fail(&format!("DELETE /subjects/{subject}"), NO_BODY, 42206);
        registry.fail(&line, &body(&incompatible), 40901);
    }
    let resolved = registry.get("/subjects/AVRO/versions/1?format=resolved");
    assert!(
        resolved["schema"].as_str().unwrap().contains("symbols"),
        "{resolved}"
    );
    let serialized = registry.get("/subjects/PROTOBUF-base/versions/1?format=serialized");
    let as_descriptor = json!({"schemaType": "PROTOBUF", "schema": serialized["schema"]});
    assert_eq!(
        registry.succeed(
            "POST /subjects/PROTOBUF-base?normalize=true",
            &as_descriptor
        )["version"],
        1
    );
}

fn metadata_and_rules_are_kept_and_inherited() {
    let (_broker, registry) = start();
    let metadata = |major: &str| json!({"metadata": {"properties": {"major": major}}});
    let rules = json!({"domainRules": [{"name": "r", "kind": "CONDITION", "mode": "WRITE", "type": "CEL", "expr": "true", "disabled": false}]});
    let config = json!({"compatibilityGroup": "major", "overrideRuleSet": rules});
    assert_eq!(registry.succeed("PUT /config/a", &config), config);
    let id = registry.register("a", &and(order(&["a"]), &metadata("1")));
    assert_eq!(registry.register("a", &order(&["a"])), id);
    registry.register("a", &order(&[]));
    let second = registry.get("/subjects/a/versions/2");
    assert_eq!(
        (&second["metadata"], &second["ruleSet"]),
        (&metadata("1")["metadata"], &rules)
    );
    registry.fail("POST /subjects/a/versions", &order(&["b"]), 40901);
    registry.register("a", &and(order(&["b"]), &metadata("2")));
    assert_eq!(
        registry.get("/subjects/a/metadata?key=major&value=1"),
        second
    );
    registry.register("a", &metadata("3"));
    assert_eq!(
        registry.get("/subjects/a/versions/4")["schema"],
        registry.get("/subjects/a/versions/3")["schema"]
    );
}
