//! The routes of the schema registry, the gateway, the Iceberg catalog and the console, with the status
//! and the fields of their responses.

use std::collections::BTreeSet;

use ottla_tests::BrokerProcess;
use ottla_tests::registry::RegistryClient;
use serde_json::Value;

use crate::product::gateway::run::cluster_path;
use crate::product::released::features::{FeatureKind, ReleasedFeature, walk};

/// Each line has a method, a path and an optional body. Later requests depend on earlier ones.
const REGISTRY: &str = r#"
POST /subjects/seen-value/versions {"schema": "\"string\"", "metadata": {"properties": {"a": "b"}}}
POST /subjects/seen-value {"schema": "\"string\"", "metadata": {"properties": {"a": "b"}}}
GET /subjects
GET /subjects/seen-value/metadata?key=a&value=b
GET /subjects/seen-value/versions
GET /subjects/seen-value/versions/1
GET /subjects/seen-value/versions/1/schema
GET /subjects/seen-value/versions/1/referencedby
GET /schemas
GET /schemas/types
GET /schemas/ids/1
GET /schemas/ids/1/schema
GET /schemas/ids/1/subjects
GET /schemas/ids/1/versions
GET /schemas/guids/{guid}
GET /schemas/guids/{guid}/ids
POST /compatibility/subjects/seen-value/versions {"schema": "\"string\""}
POST /compatibility/subjects/seen-value/versions/1?verbose=true {"schema": "\"int\""}
PUT /config {"compatibility": "FULL"}
GET /config
DELETE /config
PUT /config/seen-value {"compatibility": "FULL"}
GET /config/seen-value
DELETE /config/seen-value
PUT /mode {"mode": "READWRITE"}
GET /mode
DELETE /mode
PUT /mode/seen-value {"mode": "READONLY"}
GET /mode/seen-value
DELETE /mode/seen-value
GET /associations/resources/-/seen
GET /v1/metadata/deployment
GET /v1/metadata/id
GET /v1/metadata/version
POST /contexts/.other/subjects/gone/versions {"schema": "\"int\""}
GET /contexts
GET /contexts/.other/subjects
DELETE /subjects/:.other:gone/versions/1
DELETE /subjects/:.other:gone?permanent=true
DELETE /contexts/other
GET /_schemas
POST /_schemas
"#;

const GATEWAY: &str = r#"
GET /brokers
GET /topics
POST /topics/web {"records": [{"key": "k", "value": "v"}]}
POST /topics/web/partitions/0 {"records": [{"key": "k", "value": "v"}]}
GET /topics/web
GET /topics/web/lookup?key=%22k%22&history=true&after=0
GET /topics/web/partitions
GET /topics/web/partitions/0
GET /topics/web/partitions/0/offsets
GET /topics/web/partitions/0/records?offset=0&timeout=30000&max_bytes=1000&isolation.level=read_committed
POST /consumers/web {"name": "a", "format": "json", "auto.offset.reset": "earliest"}
POST {instance}/assignments {"partitions": [{"topic": "web", "partition": 0}]}
GET {instance}/assignments
POST {instance}/positions/end {"partitions": [{"topic": "web", "partition": 0}]}
POST {instance}/positions {"offsets": [{"topic": "web", "partition": 0, "offset": 1}]}
POST {instance}/positions/beginning {"partitions": [{"topic": "web", "partition": 0}]}
GET {instance}/records?timeout=30000&max_bytes=1000
POST {instance}/offsets {"offsets": [{"topic": "web", "partition": 0, "offset": 0}]}
GET {instance}/offsets {"partitions": [{"topic": "web", "partition": 0}]}
DELETE {instance}/subscription
POST {instance}/subscription {"topics": ["web"]}
GET {instance}/subscription
DELETE {instance}
GET /v3/clusters
GET {cluster}
GET {cluster}/brokers
GET {cluster}/brokers/1
GET {cluster}/brokers/1/configs
GET {cluster}/brokers/1/configs/log.retention.ms
GET {cluster}/broker-configs
POST {cluster}/topics {"topic_name": "v3"}
GET {cluster}/topics
GET {cluster}/topics/web
GET {cluster}/topics/web/partitions
GET {cluster}/topics/web/partitions/0
POST {cluster}/topics/web/records {"key": {"type": "STRING", "data": "k"}, "value": {"type": "JSON", "data": 1}}
GET {cluster}/topics/web/configs
GET {cluster}/topics/web/configs/cleanup.policy
PUT {cluster}/topics/v3/configs/retention.ms {"value": "6000000"}
DELETE {cluster}/topics/v3/configs/retention.ms
POST {cluster}/topics/v3/configs:alter {"data": [{"name": "cleanup.policy", "value": "compact"}]}
PATCH {cluster}/topics/v3 {"partitions_count": 2}
DELETE {cluster}/topics/v3
GET {cluster}/consumer-groups
GET {cluster}/consumer-groups/classic
GET {cluster}/consumer-groups/classic/consumers
GET {cluster}/consumer-groups/web/lag-summary
GET {cluster}/consumer-groups/web/lags
GET {cluster}/consumer-groups/web/lags/web/partitions/0
"#;

const CATALOG: &str = "
GET /iceberg/v1/config
GET /iceberg/v1/namespaces
GET /iceberg/v1/namespaces/ottla
GET /iceberg/v1/namespaces/ottla/tables
GET /iceberg/v1/namespaces/ottla/tables/capture
";

const CONSOLE: &str = "
GET /ui/
GET /ui/brokers/1
GET /ui/topics
GET /ui/topics/seen
GET /ui/topics/seen/groups
GET /ui/topics/seen/settings
GET /ui/topics/seen/messages
GET /ui/topics/web/key?key=k
GET /ui/topics/seen/export
GET /ui/topics/seen/produce
GET /ui/topics/seen/charts
GET /ui/groups
GET /ui/groups/classic
GET /ui/groups/classic/members
GET /ui/groups/classic/settings
GET /ui/groups/classic/charts
GET /ui/jobs
GET /ui/jobs/function
GET /ui/links
GET /ui/links/old
GET /ui/tenants
GET /ui/tenants/acme
GET /ui/dead-letters
GET /ui/dead-letters/queue
GET /ui/dead-letters/queue/redrive
GET /ui/dead-letters/queue/discard
GET /ui/charts
GET /ui/schemas
GET /ui/schemas/seen-value
GET /ui/schemas/seen-value/compare
GET /ui/register-schema
GET /ui/users
GET /ui/quotas
GET /ui/acls
GET /ui/roles
GET /ui/actions/create-topic
GET /ui/actions/add-partitions/seen
GET /ui/actions/grow-topic/seen
GET /ui/actions/delete-records/seen
GET /ui/actions/delete-topic/seen
GET /ui/actions/change-setting/seen?kind=topic&setting=retention.ms
GET /ui/actions/reset-offsets/web
GET /ui/actions/delete-group/web
GET /ui/actions/pause-job/function
GET /ui/actions/resume-job/function
GET /ui/actions/skip-records/function
GET /ui/actions/change-password
GET /ui/actions/create-user
GET /ui/actions/delete-user/admin
GET /ui/actions/add-acl
POST /ui/actions/add-acl?{acl}
GET /ui/actions/remove-acl?{acl}
GET /ui/actions/set-compatibility/seen-value
GET /ui/actions/delete-subject/seen-value
POST /ui/actions/create-topic?name=made
POST /ui/actions/delete-topic/made confirmation=made
GET /ui/sign-in
GET /ui/oidc/start
GET /ui/oidc/callback
GET /ui/oidc/sign-out
POST /ui/sign-out
";

/// The method, path and form that start a session of the founding user.
const SIGN_IN: (&str, &str) = ("POST /ui/sign-in", "user=admin&password=secret");
const ACL: &str =
    "type=TOPIC&pattern=LITERAL&operation=READ&permission=ALLOW&resource=web&principal=User:bob";
const JSON_RECORDS: &str = "application/vnd.kafka.json.v2+json";

/// Sends all requests to the broker that `services` has filled.
pub(crate) fn collect(broker: &BrokerProcess, offers: &mut BTreeSet<ReleasedFeature>) {
    let http = RegistryClient::of(broker);
    for (route, body) in requests(REGISTRY).chain(requests(CATALOG)) {
        let mut line = route.to_owned();
        if route.contains("{guid}") {
            let schema = http.get("/subjects/seen-value/versions/1");
            line = route.replace("{guid}", schema["guid"].as_str().expect("it has a GUID"));
        }
        send(&http, route, &line, body, offers);
    }
    let cluster = cluster_path(&http);
    for (route, body) in requests(GATEWAY) {
        let http = if route.contains("{cluster}") {
            http.with("Content-Type: application/json")
        } else if route.starts_with("POST /topics") {
            http.with(&format!("Content-Type: {JSON_RECORDS}"))
        } else if route.contains("/records") {
            http.with(&format!("Accept: {JSON_RECORDS}"))
        } else {
            http.clone()
        };
        let line = route
            .replace("{instance}", "/consumers/web/instances/a")
            .replace("{cluster}", &cluster);
        send(&http, route, &line, body, offers);
    }
    let http = http.with("Content-Type: application/x-www-form-urlencoded");
    let (route, form) = SIGN_IN;
    let head = send(&http, route, route, form, offers);
    let cookie = head.split_once("set-cookie: ");
    let cookie = cookie.and_then(|(_, rest)| rest.split(';').next());
    let cookie = cookie.unwrap_or_else(|| panic!("the response has no cookie: {head}"));
    let http = http.with(&format!("Cookie: {cookie}"));
    for (route, body) in requests(CONSOLE) {
        send(&http, route, &route.replace("{acl}", ACL), body, offers);
    }
}

/// Splits each line into the method with the path, and the body.
fn requests(table: &str) -> impl Iterator<Item = (&str, &str)> {
    table.trim().lines().map(|line| {
        let second_space = line.match_indices(' ').nth(1);
        second_space.map_or((line, ""), |(at, _)| (&line[..at], &line[at + 1..]))
    })
}

/// Sends `line`, which is `route` with its placeholders replaced. Returns the response's headers.
fn send(
    http: &RegistryClient,
    route: &str,
    line: &str,
    body: &str,
    offers: &mut BTreeSet<ReleasedFeature>,
) -> String {
    let response = http.try_send(line, body.as_bytes());
    let response = response.unwrap_or_else(|error| panic!("{line}: {error}"));
    let status = response.status.to_string();
    offers.insert(ReleasedFeature::new(FeatureKind::Route, route, status));
    if let Ok(value) = serde_json::from_str::<Value>(&response.body) {
        walk(route, String::new(), &value, offers);
    }
    response.head
}
