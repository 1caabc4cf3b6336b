//! Every route of the HTTP port obeys its rule in `routes.txt`.

use ottla_tests::registry::{RegistryClient, RegistryResponse, avro_record};
use ottla_tests::{BrokerProcess, Suite, standalone_cases};
use serde_json::json;

use crate::product::registry::rights::{ADMIN, ANN, administer, settings, start};

const RULES: &str = include_str!("routes.txt");
const JSON_RECORDS: &str = "application/vnd.kafka.json.v2+json";
/// Names and data that a user without ACLs must not learn.
const SECRETS: [&str; 4] = ["payroll", "accounting", "salary", "orders"];

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite; every_route_of_the_http_port_obeys_its_permission_rule);
}

pub(crate) fn rule_lines() -> impl Iterator<Item = &'static str> {
    RULES
        .lines()
        .filter(|it| !it.is_empty() && !it.starts_with('#'))
}

pub(crate) struct RouteRule<'a> {
    method: &'a str,
    /// With names in place of the parameters, and with the query.
    target: String,
    rule: &'a str,
    body: &'a str,
}

impl<'a> RouteRule<'a> {
    pub(crate) fn parse(line: &'a str, guid: &str, cluster: &str) -> RouteRule<'a> {
        let mut parts = line.splitn(4, ' ');
        let mut next = || parts.next().unwrap_or_default();
        let (method, mut target, rule, mut body) = (next(), next().to_owned(), next(), next());
        for (parameter, name) in [
            ("{subject}", "payroll-value"),
            ("{topic}", "payroll"),
            ("{group}", "accounting"),
            ("{job}", "forward.later"),
            ("{link}", "old"),
            ("{tenant}", "finance"),
            ("{namespace}", "ottla"),
            ("{table}", "payroll"),
            ("{instance}", "reader"),
            ("{user}", "admin"),
            ("{context}", "other"),
            ("{*resource}", "resources"),
            ("{guid}", guid),
            ("{cluster}", cluster),
            ("{config}", "compression.type"),
            ("{id}", "3"),
            ("{version}", "1"),
            ("{broker}", "1"),
            ("{partition}", "0"),
        ] {
            target = target.replace(parameter, name);
        }
        if body.starts_with('?') {
            let (query, rest) = body.split_once(' ').unwrap_or((body, ""));
            target.push_str(query);
            body = rest;
        }
        RouteRule {
            method,
            target,
            rule,
            body,
        }
    }

    pub(crate) fn send(&self, http: &RegistryClient) -> RegistryResponse {
        let http = if self.target.starts_with("/ui") {
            http.with("Content-Type: application/x-www-form-urlencoded")
        } else if self.target.starts_with("/topics/") && self.method == "POST" {
            http.with(&format!("Content-Type: {JSON_RECORDS}"))
        } else {
            http.clone()
        };
        let line = format!("{} {}", self.method, self.target);
        let response = http.try_send(&line, self.body.as_bytes());
        response.unwrap_or_else(|error| panic!("{line}: {error}"))
    }

    /// What is wrong with the responses to this request.
    fn problems(&self, http: &RegistryClient) -> Vec<String> {
        let mut problems = Vec::new();
        let (anonymous, ann) = (self.send(http), self.send(&http.with(ANN)));
        let asks_to_sign_in = anonymous.head.contains("location: /ui/sign-in")
            || anonymous.status == 403 && anonymous.body.contains("You must sign in");
        if anonymous.status != 401 && !asks_to_sign_in {
            problems.push(format!("an anonymous client gets {}", anonymous.status));
        }
        let is_expected = match self.rule {
            "public" => ![401, 403].contains(&ann.status),
            "filtered" => ann.status == 200,
            "hidden" => ann.status == 404,
            "denied" => ann.status == 403,
            other => panic!("there is no rule {other}"),
        };
        if !is_expected {
            problems.push(format!("a user without ACLs gets {}", ann.status));
        }
        let is_sent = |secret: &&str| self.target.contains(secret) || self.body.contains(secret);
        let learned = SECRETS
            .into_iter()
            .filter(|it| !is_sent(it) && ann.body.contains(it));
        problems.extend(learned.map(|it| format!("a user without ACLs learns {it:?}")));
        // A route that fails for everybody would prove nothing.
        if self.method == "GET" && self.rule != "public" {
            let admin = self.send(&http.with(ADMIN));
            if (admin.status, admin.body) == (ann.status, ann.body) {
                problems.push("the administrator gets the same response".to_owned());
            }
        }
        let line = |problem| format!("{} {}: {problem}", self.method, self.target);
        problems.into_iter().map(line).collect()
    }
}

/// All that the requests try to change.
fn state(broker: &BrokerProcess, admin: &RegistryClient) -> Vec<String> {
    let commands = [
        "topic describe payroll",
        "topic list",
        "group list",
        "user list",
        "acl list",
    ];
    let mut state = Vec::from(commands.map(|it| administer(broker, it).stdout));
    for path in [
        "/_schemas",
        "/consumers/accounting/instances/reader/assignments",
    ] {
        state.push(admin.send(&format!("GET {path}"), &json!(null)).body);
    }
    state
}

fn every_route_of_the_http_port_obeys_its_permission_rule() {
    let lake = tempfile::tempdir().expect("there is room for a folder");
    let url = format!("file://{}", lake.path().display());
    let (broker, http) = start(
        settings()
            .with_quick_groups()
            .with("ottla.capture.url", &url),
    );
    let admin = http.with(ADMIN);
    assert_eq!(
        admin.register("payroll-value", &avro_record("Pay", &["salary"])),
        3
    );
    admin.succeed(
        "PUT /config/payroll-value",
        &json!({"compatibility": "FULL"}),
    );
    admin.succeed("PUT /mode/payroll-value", &json!({"mode": "READWRITE"}));
    let records = json!({"records": [{"value": "salary"}]});
    let producer = admin.with(&format!("Content-Type: {JSON_RECORDS}"));
    producer.succeed("POST /topics/payroll", &records);
    administer(
        &broker,
        "group reset-offsets accounting --topic payroll --to latest --execute",
    );
    administer(
        &broker,
        "topic create later --config ottla.forward.to=payroll",
    );
    administer(&broker, "tenant create finance");
    administer(&broker, "capture create payroll --topic payroll");
    // Nothing listens at the source's address, so the link only waits.
    administer(
        &broker,
        "link create old --source 127.0.0.1:1 --source-cluster-id gone --topic absent",
    );
    admin.succeed("POST /consumers/accounting", &json!({"name": "reader"}));
    let schema = admin.get("/schemas/ids/3");
    let guid = schema["guid"].as_str().expect("it has a GUID");

    let clusters = admin.get("/v3/clusters");
    let cluster = clusters["data"][0]["cluster_id"]
        .as_str()
        .expect("it has an ID");
    let before = state(&broker, &admin);
    let problems = Vec::from_iter(
        rule_lines().flat_map(|line| RouteRule::parse(line, guid, cluster).problems(&http)),
    );
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert_eq!(state(&broker, &admin), before);
}
