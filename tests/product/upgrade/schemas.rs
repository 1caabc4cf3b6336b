//! Schemas, which data directories have from the archive `registry` on.

use ottla_tests::BrokerProcess;
use ottla_tests::registry::{RegistryClient, avro_record};
use serde_json::{Value, json};

/// The names of those archives begin like this.
pub(crate) const ARCHIVES_WITH_SCHEMAS: [&str; 2] = ["registry", "format-5"];

/// Writes each kind of record. Changes nothing if they are there.
pub(crate) fn fill(broker: &BrokerProcess) {
    let registry = RegistryClient::of(broker);
    if registry.get("/subjects") != json!([]) {
        return;
    }
    registry.register("base", &avro_record("Base", &["a"]));
    let mut user =
        json!({"schema": r#"["null","Base"]"#, "metadata": {"properties": {"owner": "ann"}}});
    user["references"] = json!([{"name": "Base", "subject": "base", "version": 1}]);
    registry.register("user", &user);
    registry.register(":.gone:a", &avro_record("A", &[]));
    for line in [
        "DELETE /subjects/user",
        "DELETE /subjects/:.gone:a",
        "DELETE /subjects/:.gone:a?permanent=true",
    ] {
        registry.succeed(line, &Value::Null);
    }
    assert_eq!(
        registry.send("DELETE /contexts/gone", &Value::Null).status,
        204
    );
    registry.succeed("PUT /config/base", &json!({"compatibility": "FULL"}));
}

pub(crate) fn check(broker: &BrokerProcess) {
    let registry = RegistryClient::of(broker);
    assert_eq!(registry.get("/subjects"), json!(["base"]));
    assert_eq!(registry.get("/contexts"), json!(["."]));
    assert_eq!(
        registry.get("/config/base"),
        json!({"compatibilityLevel": "FULL"})
    );
    assert_eq!(registry.register("base", &avro_record("Base", &["a"])), 1);
    let user = registry.get("/subjects/user/versions/1?deleted=true&format=resolved");
    assert_eq!(
        (&user["id"], &user["metadata"]["properties"]["owner"]),
        (&json!(2), &json!("ann"))
    );
    assert!(
        user["schema"]
            .as_str()
            .is_some_and(|text| text.contains("fields")),
        "{user}"
    );
}
