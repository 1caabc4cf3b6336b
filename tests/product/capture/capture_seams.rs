//! Captures together with permissions, an S3 server, and an outside catalog that needs tokens.

use std::sync::{Arc, Mutex};

use ottla_iceberg::metadata::TableMetadata;
use ottla_protocol::extensions::job_definition::TimePartitioning;
use ottla_tests::endpoint::{PushedRequest, TestEndpoint};
use ottla_tests::registry::RegistryClient;
use ottla_tests::s3::{MINIO, S3Server, StoreFault, URL};
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Suite};
use serde_json::{Value, json};

use crate::product::common::authorized_broker::AuthorizedBroker;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::run::{SETTLED_WITHIN, expect_usage_error};

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone(
        "capture_and_its_table_in_the_catalog_need_the_permission_to_read",
        permissions,
    );
    suite.standalone(
        "capture_renews_its_token_and_survives_a_lost_response_of_an_outside_catalog",
        outside_catalog,
    );
    suite.case_needing(
        &[MINIO],
        "capture_in_s3_needs_conditional_writes_and_survives_failures",
        failing_store,
    );
}

fn permissions() {
    let lake = tempfile::tempdir().unwrap();
    let url = format!("file://{}", lake.path().display());
    let settings = BrokerSettings::quick().with("ottla.capture.url", &url);
    let broker = AuthorizedBroker::start(BrokerKind::Ottla, settings);
    let words = |line: &'static str| Vec::from_iter(line.split(' '));
    let admin = |line| broker.admin(&words(line)).succeed();
    let ann = |line| broker.user("ann", "secret", &words(line));
    let create = "capture create c --topic in --every 100ms";
    let creating = broker.admin(&words("user create ann --password-file -"));
    creating.stdin("secret\n").succeed();
    broker.wait_for("ann", "secret");
    admin("topic create in secret");
    admin("capture create hidden --topic secret");
    admin("capture flush hidden");
    admin("acl create --allow User:ann --topic in --topic secret --operation describe");
    admin("acl create --allow User:ann --group ottla.job.c --operation read,describe-configs");
    ann(create)
        .fail()
        .expect_error_text("GROUP_AUTHORIZATION_FAILED");
    admin("acl create --allow User:ann --group ottla.job.c --operation alter-configs");
    ann(create)
        .fail()
        .expect_error_text("User:ann does not have the READ permission on topic in");
    admin("acl create --allow User:ann --topic in --operation read");
    ann(create).succeed();
    admin("produce in --value 1");
    ann("capture flush c").succeed();
    ann("capture view c").succeed();

    let (anonymous, tables) = (
        RegistryClient::of(&broker.broker),
        "/iceberg/v1/namespaces/ottla/tables",
    );
    let catalog = anonymous.with("Authorization: Basic YW5uOnNlY3JldA=="); // ann:secret
    let status = |client: &RegistryClient, name: &str| {
        let line = format!("GET {tables}/{name}");
        client.send(&line, &Value::Null).status
    };
    assert_eq!(
        catalog.get(tables)["identifiers"],
        json!([{"namespace": ["ottla"], "name": "c"}])
    );
    assert_eq!(
        ["c", "hidden", "missing"].map(|it| status(&catalog, it)),
        [200, 404, 404]
    );
    assert_eq!(status(&anonymous, "c"), 401);

    admin("acl create --deny User:ann --topic in --operation read");
    until("the capture waits", SETTLED_WITHIN, || {
        let described = admin("job describe c").stdout;
        described
            .contains("READ permission on topic in")
            .then_some(())
    });
    assert_eq!(catalog.get(tables)["identifiers"], json!([]));
    assert_eq!(status(&catalog, "c"), 404);
    ann("capture view c")
        .fail()
        .expect_error_text("requires the READ permission");
}

/// An Iceberg REST catalog with one table, which numbers the columns in its own way. It accepts only the token that it has issued
/// last.
#[derive(Default)]
struct TestCatalog {
    is_client_known: bool,
    tokens: u32,
    table: Option<Value>,
    /// The next snapshot is committed, but the response is an error.
    loses_response: bool,
}

impl TestCatalog {
    fn respond(&mut self, request: &PushedRequest) -> (u16, Value) {
        let error = |status, message| (status, json!({"error": {"message": message}}));
        let line = request
            .line
            .replace("/hook/v1", "")
            .replace(" HTTP/1.1", "");
        if line == "POST /oauth/tokens" {
            let form = "grant_type=client_credentials&scope=all&audience=lake&client_id=broker&client_secret=a%26b%3Ac";
            if !self.is_client_known || request.body != form {
                return (401, json!({"error": "invalid_client"}));
            }
            self.tokens += 1;
            return (
                200,
                json!({"access_token": self.tokens.to_string(), "expires_in": 3600}),
            );
        }
        if request.headers.get("authorization") != Some(&format!("Bearer {}", self.tokens)) {
            return error(401, "the token has expired");
        }
        let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
        match &*line {
            "GET /config?warehouse=lake" => return (200, json!({"overrides": {"prefix": "p"}})),
            "POST /p/namespaces" => return error(409, "the namespace exists"),
            "POST /p/namespaces/ottla/tables" => {
                let identity = (
                    "u".to_owned(),
                    body["location"].as_str().unwrap().to_owned(),
                );
                let mut table = json!(TableMetadata::new(identity, TimePartitioning::Day, 0));
                table["properties"] = body["properties"].clone();
                assert_eq!(body["stage-create"], false);
                table["last-column-id"] = json!(renumber(&mut table["schemas"][0], 20));
                table["partition-specs"][0]["fields"][0]["source-id"] = json!(23);
                self.table = Some(table);
            }
            "POST /p/namespaces/ottla/tables/c" => {
                let table = self.table.as_mut().unwrap();
                let updates = body["updates"].as_array().unwrap();
                updates.iter().for_each(|it| update(table, it));
                if std::mem::take(&mut self.loses_response) {
                    return error(504, "the outcome is unknown");
                }
            }
            "GET /p/namespaces/ottla/tables/c" => {}
            _ => return error(400, &line),
        }
        match &self.table {
            Some(table) => (200, json!({"metadata": table})),
            None => error(404, "there is no such table"),
        }
    }
}

/// Numbers depth first, as Nessie does. Returns the last ID.
fn renumber(column_type: &mut Value, mut last: u64) -> u64 {
    if let Some(id) = column_type.get_mut("element-id") {
        *id = json!(last + 1);
        return renumber(&mut column_type["element"], last + 1);
    }
    let fields = column_type.get_mut("fields").and_then(Value::as_array_mut);
    for field in fields.into_iter().flatten() {
        field["id"] = json!(last + 1);
        last = renumber(&mut field["type"], last + 1);
    }
    last
}

fn update(table: &mut Value, update: &Value) {
    match update["action"].as_str().unwrap() {
        "set-properties" => {
            let properties = table["properties"].as_object_mut().unwrap();
            properties.extend(update["updates"].as_object().unwrap().clone());
        }
        "add-schema" => {
            table["schemas"] = json!([update["schema"]]);
            table["current-schema-id"] = update["schema"]["schema-id"].clone();
            table["last-column-id"] = update["last-column-id"].clone();
        }
        // The catalog expires all earlier snapshots at once.
        "add-snapshot" => {
            table["snapshots"] = json!([update["snapshot"]]);
            table["last-sequence-number"] = update["snapshot"]["sequence-number"].clone();
        }
        "set-snapshot-ref" => table["current-snapshot-id"] = update["snapshot-id"].clone(),
        other => assert_eq!(other, "set-current-schema"),
    }
}

fn outside_catalog() {
    let (lake, catalog) = (
        tempfile::tempdir().unwrap(),
        Arc::<Mutex<TestCatalog>>::default(),
    );
    let shared = Arc::clone(&catalog);
    let server = TestEndpoint::start(move |request, _| {
        let (status, body) = shared.lock().unwrap().respond(request);
        let body = body.to_string();
        format!(
            "HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        )
    });
    let broker = JobBroker::with_settings(&[
        (
            "ottla.capture.url",
            &format!("file://{}", lake.path().display()),
        ),
        ("ottla.capture.catalog.uri", &server.url),
        ("ottla.capture.catalog.warehouse", "lake"),
        ("ottla.capture.catalog.credential", "broker:a&b:c"),
        ("ottla.capture.catalog.scope", "all"),
        ("ottla.capture.catalog.oauth2.parameters", "audience=lake"),
    ]);
    let (create, state) = (
        "capture create c --topic in --catalog --every 100ms",
        || catalog.lock().unwrap(),
    );
    broker.expect_error(create, "cannot get a token for the catalog");
    state().is_client_known = true;
    broker.run(create);
    capture_record(&broker, 1);
    assert_eq!(state().tokens, 1);
    expect_usage_error(broker.tool("capture view c"), "--table");
    broker.run("capture view c --table lake.kafka.c");
    state().tokens += 1;
    capture_record(&broker, 2);
    assert_eq!(state().tokens, 3);
    state().loses_response = true;
    capture_record(&broker, 3);
    assert!(!state().loses_response);

    state().is_client_known = false;
    state().tokens += 1;
    broker.feed("4");
    broker.expect_job("c", "cannot get a token for the catalog");
    assert!(!broker.0.log().contains("a&b"));
    assert_eq!(broker.job("c")["pending_records"], 1);
    state().is_client_known = true;
    capture_record(&broker, 5);

    // Another program adds a column and a partition field, and writes its manifest list to another folder.
    let (mut changing, elsewhere) = (state(), lake.path().join("list.avro"));
    let table = changing.table.as_mut().unwrap();
    let column = json!({"id": 99, "name": "u", "required": false, "type": "uuid"});
    let field = json!({"name": "b", "transform": "bucket[4]", "source-id": 99, "field-id": 1001});
    table["schemas"][0]["fields"]
        .as_array_mut()
        .unwrap()
        .push(column);
    table["partition-specs"]
        .as_array_mut()
        .unwrap()
        .push(json!({"spec-id": 1, "fields": [field]}));
    (table["last-column-id"], table["default-spec-id"]) = (json!(99), json!(1));
    let list = &mut table["snapshots"][0]["manifest-list"];
    std::fs::rename(&list.as_str().unwrap()["file://".len()..], &elsewhere).unwrap();
    *list = json!(format!("file:{}", elsewhere.display()));
    drop(changing);
    capture_record(&broker, 6);

    // It gives the name of one column to another.
    let mut changing = state();
    let columns = &mut changing.table.as_mut().unwrap()["schemas"][0]["fields"];
    assert!(!columns.to_string().contains("_2\""), "{columns}");
    (columns[5]["name"], columns[8]["name"]) = (json!("_raw"), json!("_tombstone"));
    drop(changing);
    broker.feed("7");
    broker.expect_job(
        "c",
        "_tombstone is not the one that the capture has created",
    );
}

/// Writes a record, and checks that the table then has this many rows.
fn capture_record(broker: &JobBroker, rows: u64) {
    broker.feed(&rows.to_string());
    let job = until("the record is captured", SETTLED_WITHIN, || {
        Some(broker.job("c"))
            .filter(|it| it["pending_records"] == 0 && it["table"]["rows"].as_u64() >= Some(rows))
    });
    assert_eq!(job["table"]["rows"], rows);
}

fn failing_store(_: &BrokerProcess) {
    let server = S3Server::start().expect("MinIO starts");
    let mut settings = BrokerSettings::quick().with("ottla.capture.url", URL);
    settings.launch.environment = server.environment();
    let broker = JobBroker(BrokerProcess::start(BrokerKind::Ottla, settings).expect("it starts"));
    let create = "capture create c --topic in --every 100ms";
    broker.run("topic create in");
    server.proxy().ignores_conditions = true;
    broker.expect_error(create, "the object store ignores conditional writes");
    server.proxy().ignores_conditions = false;
    broker.run(create);
    capture_record(&broker, 1);

    server.proxy().only = "PUT /bucket/some/prefix/c/metadata/v";
    server.proxy().fault = Some((StoreFault::AnswerLost, 100));
    broker.feed("2");
    until("a response is lost", SETTLED_WITHIN, || {
        (server.proxy().faulty_requests > 0).then_some(())
    });
    server.proxy().fault = None;
    capture_record(&broker, 3);

    server.proxy().only = "";
    server.proxy().fault = Some((StoreFault::Denied, 100));
    broker.feed("4");
    broker.expect_job("c", "403");
    server.proxy().fault = None;
    capture_record(&broker, 5);
}
