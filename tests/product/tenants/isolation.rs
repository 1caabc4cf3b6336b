//! The admin of one tenant calls every Kafka API and every HTTP route, with the names of another tenant and with its own.
//! No response may have a name or data of the other tenant that the request did not have, and nothing of it may change.
//!
//! The Kafka requests are generated from the schemas of their messages, so a new API is included without a change here.

use ottla_protocol::api::{ApiKey, ApiSpec, SERVED};
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Map, Value, json};

use super::site::{OPERATOR, TenantSite, settings};
use crate::compat::differential::batches;
use crate::compat::differential::connection::{ExchangeOutcome, RawConnection};
use crate::compat::differential::schema::{FieldSchema, message_schema};
use crate::product::registry::rights::{ADMIN, ANN};
use crate::product::registry::routes::{RouteRule, rule_lines};

/// All names of the other tenant contain this word.
const OTHER: &str = "globex";
/// Its records, schemas and programs contain this one, which no request has.
const DATA: &str = "salary";

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite; no_api_or_route_shows_or_changes_another_tenant);
}

/// The names that one round of generated requests uses.
#[derive(Clone)]
struct Names {
    topic: String,
    topic_id: String,
    group: String,
    user: String,
    /// Of a config resource or of an ACL.
    resource: (i8, String),
    /// The config that is set.
    config: (&'static str, String),
    /// Whether lists and filters that can be null are, which asks for everything.
    asks_for_all: bool,
}

fn no_api_or_route_shows_or_changes_another_tenant() {
    let lake = tempfile::tempdir().unwrap();
    let features = settings()
        .with_quick_shares()
        .with(
            "ottla.capture.url",
            &format!("file://{}", lake.path().display()),
        )
        .with("ottla.push.allowed.urls", "http://127.0.0.1:1")
        .with("delegation.token.secret.key", "the same on all brokers");
    // The generated requests come without SASL, so the anonymous user is an admin too.
    let site = TenantSite::with_acme(features, "--admin User:ANONYMOUS");
    let topic_id = set_up_other_tenant(&site);
    let before = state_of_other_tenant(&site);
    let (mut problems, mut requests) = (Vec::new(), 0);
    // In version 0, a JoinGroup waits a whole session timeout for the member of an earlier round.
    let oldest = |api: &ApiSpec| {
        if api.key == ApiKey::JoinGroup {
            1
        } else {
            api.min
        }
    };
    for names in rounds(&topic_id) {
        for (api, version) in SERVED
            .iter()
            .flat_map(|api| [(api, oldest(api)), (api, api.max)])
        {
            problems.extend(call(&site, api, version, &names));
            requests += 1;
        }
    }
    let routes = call_routes(&site, &mut problems);
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert_eq!(state_of_other_tenant(&site), before);
    // The requests are valid enough to have an effect where they are permitted.
    site.run("ann", "user list").expect_text("acme.clerk");
    site.run("ann", "quota list").expect_text("acme.clerk");
    println!(
        "{requests} requests to {} Kafka APIs and {routes} requests to HTTP routes showed and changed nothing of the other tenant",
        SERVED.len()
    );
}

/// Returns the ID of its topic `globex.payroll`.
fn set_up_other_tenant(site: &TenantSite) -> String {
    site.create_user(OPERATOR, "globex.boss");
    site.run(OPERATOR, "tenant create globex --admin globex.boss -y");
    site.run("globex.boss", "topic create globex.payroll globex.results");
    site.produce("globex.boss", "globex.payroll", "{\"salary\": 1}\n");
    for line in [
        "tenant create globex.prod",
        "topic clone globex.payroll globex.copy",
        "topic create globex.later -c ottla.forward.to=globex.results",
        "topic create dlq.globex.workers -c errors.deadletterqueue.group.enable=true",
        "config alter group globex.workers --set errors.deadletterqueue.topic.name=dlq.globex.workers",
        "group reset-offsets globex.accounting --topic globex.payroll --to earliest --execute",
        "function create globex.raise --topic globex.payroll --to globex.results --from earliest --jq select(.value.salary)",
        "push create globex.hook --topic globex.copy --url http://127.0.0.1:1/salary",
        "capture create globex.table --topic globex.payroll",
        "capture flush globex.table",
        "acl create --allow Role:globex.readers -o read --topic globex.payroll",
        "role grant globex.readers globex.clerk",
        "quota set --user globex.clerk --producer-byte-rate 1M",
        "token create",
    ] {
        site.run("globex.boss", line);
    }
    site.produce("globex.boss", "dlq.globex.workers", "salary\n");
    site.wait_for("globex.boss", "consume globex.results -f earliest -e", "1");
    RegistryClient::of(&site.0)
        .with(ADMIN)
        .register("globex.payroll-value", &avro_record("Pay", &[DATA]));
    let id: ottla_protocol::TopicId = site.json(OPERATOR, "topic describe globex.payroll")[0]["id"]
        .as_str()
        .unwrap()
        .parse()
        .unwrap();
    id.0.simple().to_string()
}

fn state_of_other_tenant(site: &TenantSite) -> Vec<String> {
    let lines = [
        "apply --export",
        "user list",
        "token list",
        "group list",
        "group describe globex.accounting",
    ];
    let mut state = Vec::from(lines.map(|it| site.run("globex.boss", it).stdout));
    for topic in [
        "globex.payroll",
        "globex.results",
        "globex.copy",
        "globex.later",
        "dlq.globex.workers",
    ] {
        state.push(
            site.run(
                "globex.boss",
                &format!("consume {topic} -f earliest -e --json"),
            )
            .stdout,
        );
    }
    let registry = RegistryClient::of(&site.0).with(ADMIN);
    for path in [
        "/subjects/globex.payroll-value/versions",
        "/config/globex.payroll-value?defaultToGlobal=true",
        "/mode/globex.payroll-value?defaultToGlobal=true",
    ] {
        state.push(registry.get(path).to_string());
    }
    state
}

/// Each kind of resource of the other tenant as the target, and own resources that refer to the other tenant.
fn rounds(topic_id: &str) -> Vec<Names> {
    let text = str::to_owned;
    let other = Names {
        topic: text("globex.payroll"),
        topic_id: text(topic_id),
        group: text("globex.accounting"),
        user: text("globex.boss"),
        resource: (2, text("globex.payroll")),
        config: ("retention.ms", text("1")),
        asks_for_all: false,
    };
    let own = Names {
        topic: text("acme.payroll"),
        group: text("acme.readers"),
        user: text("acme.clerk"),
        resource: (2, text("acme.payroll")),
        ..other.clone()
    };
    let with = |names: &Names, kind, name: &str, key, value: &str| Names {
        resource: (kind, text(name)),
        config: (key, text(value)),
        ..names.clone()
    };
    let job = |name: &str| Names {
        group: format!("ottla.job.{name}"),
        ..with(
            &other,
            32,
            &format!("ottla.job.{name}"),
            "ottla.job.paused",
            "true",
        )
    };
    vec![
        other.clone(),
        Names {
            asks_for_all: true,
            ..own.clone()
        },
        Names {
            group: own.group.clone(),
            ..with(&other, 112, "globex", "suspended", "true")
        },
        Names {
            topic: own.topic.clone(),
            ..with(&other, 112, "globex.prod", "admins", "User:ANONYMOUS")
        },
        Names {
            topic: text("dlq.globex.workers"),
            ..with(
                &other,
                32,
                "globex.workers",
                "errors.deadletterqueue.topic.name",
                "dlq.acme.x",
            )
        },
        with(&other, 3, "globex.accounting", "retention.ms", "1"),
        with(&other, 7, "Role:globex.readers", "retention.ms", "1"),
        job("globex.raise"),
        job("globex.hook"),
        job("globex.table"),
        job("forward.globex.later"),
        with(
            &own,
            2,
            "acme.payroll",
            "ottla.clone.of",
            "globex.payroll:1",
        ),
        with(
            &own,
            2,
            "acme.payroll",
            "ottla.forward.to",
            "globex.results",
        ),
        with(
            &own,
            32,
            "acme.readers",
            "errors.deadletterqueue.topic.name",
            "dlq.globex.workers",
        ),
        with(
            &own,
            32,
            "ottla.job.acme.spy",
            "ottla.capture.topic",
            "globex.payroll",
        ),
        with(&own, 112, "acme.spy", "prefixes", "acme.spy.;globex."),
        own,
    ]
}

/// Sends one generated request, and returns what is wrong with the response.
fn call(site: &TenantSite, api: &'static ApiSpec, version: i16, names: &Names) -> Option<String> {
    let generator = RequestGenerator {
        api: api.key,
        version,
        names,
    };
    let request = generator.object(&message_schema(&format!("{}Request", api.name)).fields, "");
    let mut connection = RawConnection::open(site.0.port());
    connection.send(api, version, Some(version), &request);
    let response = match connection.receive() {
        ExchangeOutcome::Response(response) => response,
        other => return Some(format!("{} {version} {request}: {other:?}", api.name)),
    };
    let mut sent = Vec::new();
    collect_texts(&request, &mut sent);
    // A name that the request has can come back, also in a message.
    sent.sort_by_key(|it| std::cmp::Reverse(it.len()));
    let parts = sent
        .iter()
        .flat_map(|it| it.split([':', ';']))
        .filter(|it| it.contains(OTHER));
    let rest = parts.fold(response.to_string(), |rest, it| rest.replace(it, ""));
    let hex_data = String::from_iter(DATA.bytes().map(|it| format!("{it:02x}")));
    [OTHER, DATA, &hex_data]
        .iter()
        .any(|it| rest.contains(it))
        .then(|| format!("{} {version} {request}: {response}", api.name))
}

fn collect_texts<'a>(value: &'a Value, texts: &mut Vec<&'a str>) {
    match value {
        Value::String(text) => texts.push(text),
        Value::Array(items) => items.iter().for_each(|it| collect_texts(it, texts)),
        Value::Object(fields) => fields.values().for_each(|it| collect_texts(it, texts)),
        _ => {}
    }
}

struct RequestGenerator<'a> {
    api: ApiKey,
    version: i16,
    names: &'a Names,
}

impl RequestGenerator<'_> {
    fn object(&self, fields: &[FieldSchema], parent: &str) -> Value {
        let present = fields
            .iter()
            .filter(|it| it.exists_in(self.version) && it.tag.is_none());
        let values = present.filter_map(|field| {
            let is_filter =
                field.is_array || field.name.ends_with("Filter") || field.name == "Match";
            let value = match &*field.name {
                "ResourceTypes" => json!([2, 32, 112]),
                _ if self.names.asks_for_all && is_filter && field.may_be_null(self.version) => {
                    Value::Null
                }
                _ if field.is_array => json!([self.value(field, parent)?]),
                _ => self.value(field, parent)?,
            };
            Some((field.name.clone(), value))
        });
        Value::Object(Map::from_iter(values))
    }

    /// `None` leaves the default, which is an empty list for an array.
    fn value(&self, field: &FieldSchema, parent: &str) -> Option<Value> {
        let Names {
            topic,
            topic_id,
            group,
            user,
            resource,
            config,
            asks_for_all,
        } = self.names;
        let is_filter = matches!(self.api, ApiKey::DescribeAcls | ApiKey::DeleteAcls);
        let is_about_users = matches!(
            self.api,
            ApiKey::AlterUserScramCredentials | ApiKey::DescribeUserScramCredentials
        );
        Some(match (parent, &*field.name) {
            // These contradict other fields, so that a request would be rejected before its names are looked at.
            (
                _,
                "Assignments"
                | "ForgottenTopicsData"
                | "AcknowledgementBatches"
                | "Deletions"
                | "TopicPartitions"
                | "Renewers",
            ) if self.api != ApiKey::ElectLeaders => return None,
            _ if !field.fields.is_empty() => self.object(&field.fields, &field.name),
            // These are positions in another list.
            ("CopartitionGroups", _) => return None,
            ("Configs", "Name") => json!(config.0),
            ("Configs", "Value") => json!(config.1),
            ("Ops", "Key") => json!("producer_byte_rate"),
            ("Ops", "Value") => json!(1000.0),
            (_, "Name") if is_about_users => json!(user),
            (
                _,
                "Name"
                | "Topic"
                | "TopicName"
                | "TopicNames"
                | "SubscribedTopicNames"
                | "SourceTopics",
            ) => json!(topic),
            (_, "TopicId") => json!(topic_id),
            (_, "GroupId" | "GroupIds" | "Groups" | "GroupsNames" | "Key" | "CoordinatorKeys") => {
                json!(group)
            }
            (_, "TransactionalId" | "TransactionalIds" | "V3AndBelowTransactionalId")
                if self.api != ApiKey::Produce =>
            {
                json!(group)
            }
            (_, "ResourceType") => json!(resource.0),
            (_, "ResourceName" | "ResourceNameFilter") => json!(resource.1),
            (_, "ConfigurationKeys") => json!("status"),
            (_, "ResourceTypeFilter" | "PatternTypeFilter" | "Operation" | "PermissionType")
                if is_filter =>
            {
                json!(1)
            }
            (_, "PrincipalFilter" | "HostFilter") => Value::Null,
            (_, "ResourcePatternType" | "PermissionType") => json!(3),
            (_, "Operation") => json!(2),
            (_, "Principal") => json!("User:ANONYMOUS"),
            (_, "Host") => json!("*"),
            (_, "EntityType") => json!("user"),
            (_, "MatchType") => json!(if *asks_for_all { 2 } else { 0 }),
            (_, "EntityName" | "Match" | "PrincipalName" | "OwnerPrincipalName") => json!(user),
            (_, "PrincipalType" | "OwnerPrincipalType") => json!("User"),
            (_, "Mechanism") if is_about_users => json!(2),
            (_, "Iterations") => json!(4096),
            (_, "Salt" | "SaltedPassword") => json!("x".repeat(64)),
            (_, "Records") => json!(batches::plain(&["written"])),
            (_, "MemberId") if self.api != ApiKey::JoinGroup => json!("member"),
            (_, "ProtocolType") => json!("consumer"),
            (_, "NumPartitions" | "ReplicationFactor" | "ReplicaId") => json!(-1),
            (_, "Acks" | "Offset" | "CommittedOffset" | "StartOffset") => json!(1),
            (_, "Count") => json!(2),
            (_, "Partitions" | "PartitionIndexes") => json!(0),
            (_, "MaxBytes" | "PartitionMaxBytes" | "MaxRecords") => json!(100_000),
            (_, "TimeoutMs" | "RebalanceTimeoutMs") => json!(1000),
            (_, "SessionTimeoutMs" | "TransactionTimeoutMs") => json!(10_000),
            _ => return None,
        })
    }
}

/// Returns the number of requests.
fn call_routes(site: &TenantSite, problems: &mut Vec<String>) -> usize {
    let http = RegistryClient::of(&site.0);
    let (operator, ann) = (http.with(ADMIN), http.with(ANN));
    let guid = operator.get("/schemas/ids/1")["guid"]
        .as_str()
        .unwrap()
        .to_owned();
    let cluster = operator.get("/v3/clusters")["data"][0]["cluster_id"]
        .as_str()
        .unwrap()
        .to_owned();
    let mut count = 0;
    for job in [
        "globex.raise",
        "globex.hook",
        "globex.table",
        "forward.globex.later",
    ] {
        for line in rule_lines().filter(|it| job == "globex.raise" || it.contains("{job}")) {
            let replacements = [
                ("payroll", "globex.payroll"),
                ("accounting", "globex.workers"),
                ("{subject}", "globex.payroll-value"),
                ("{topic}", "globex.payroll"),
                (
                    "{group}",
                    if line.contains("dead-letters") {
                        "globex.workers"
                    } else {
                        "globex.accounting"
                    },
                ),
                ("{job}", job),
                ("{table}", "globex.table"),
                ("{tenant}", "globex"),
                ("{user}", "globex.boss"),
                ("{id}", "1"),
            ];
            let line = replacements
                .iter()
                .fold(line.to_owned(), |line, (old, new)| line.replace(old, new));
            let response = RouteRule::parse(&line, &guid, &cluster).send(&ann);
            let sent = replacements
                .iter()
                .map(|it| it.1)
                .filter(|it| line.contains(it));
            let rest = sent.fold(response.body.clone(), |rest, it| rest.replace(it, ""));
            if rest.contains(OTHER) || rest.contains(DATA) {
                problems.push(format!("{line}: {}", response.body));
            }
            count += 1;
        }
    }
    count
}
