//! The features that only a broker with users, ACLs, an object store and all types of groups shows:
//! the fields of more commands, the settings of each type of resource, HTTP routes and more metrics.

use std::path::Path;

use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::metrics_page::{http_address, http_get_with};
use ottla_tests::registry::RegistryClient;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Tool, idle_member};
use serde_json::{Value, json};

use crate::product::released::features::{FeatureKind, ReleasedFeature, metrics, ottla, walk};
use crate::product::released::{Features, jobs, routes};

const LISTENER: &str = "SASL_PLAINTEXT";
const CLIENT_SETTINGS: &str = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n\
                               sasl.username=admin\nsasl.password=secret\n";
/// The same user and password for HTTP.
const AUTHORIZATION: &str = "Authorization: Basic YWRtaW46c2VjcmV0";

/// Commands with `--json`, in an order in which each finds what it needs. `{dir}` is a temporary
/// directory.
const WITH_JSON: &str = "
acl create --allow Role:analyst --operation read --topic seen
role grant analyst ann
role list
acl list
acl explain User:ann read topic:seen
role revoke analyst ann
acl delete --allow Role:analyst --operation read --topic seen --yes
apply {dir}/cluster.toml --yes
cluster balance
cluster connections
cluster features
cluster log-dirs
cluster set-feature group.version 1 --dry-run
group describe classic
group describe consumer
group describe streams
group describe queue
group dead-letters list queue
group dead-letters show queue 0:0
group dead-letters discard queue --letter 0:0 --execute
group dead-letters redrive queue --letter 0:1 --execute
group reset-offsets idle --topic seen --to 1 --execute
group delete-offsets idle --topic seen --yes
health
partition move seen --replicas 1
perf e2e --topic load -n 5 --rate 1000
plan partitions --rate 20000 --per-consumer 500
top --interval 100ms
topic analyze seen
topic trim seen --before 1 --dry-run
topic clone seen copy
backup {dir}/copy.backup --data --topic copy
topic delete copy --yes
restore {dir}/copy.backup --topic copy
";

/// Commands whose findings and exit status depend on the machine, such as on its free disk space.
const WITH_FINDINGS: [&str; 2] = ["cluster health", "plan failure"];

pub(crate) fn collect(offers: &mut Features) {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let directory = directory.path();
    let broker = start(directory);
    run(&broker, "topic create seen").succeed();
    run(&broker, "topic create web --config ottla.key.index=history").succeed();
    let produce = run(&broker, "produce seen --key-separator :");
    produce.stdin("k:v\nk:w\n").succeed();
    // A link makes the registry skip IDs, so the schema that the routes ask for comes first.
    let first = json!({"schema": "\"string\"", "metadata": {"properties": {"a": "b"}}});
    RegistryClient::of(&broker).register("seen-value", &first);
    let _source = jobs::collect(&broker, offers);
    FailingQueue::rejected(&broker, "queue", 1, 3);
    idle_member::join(&broker, "classic", "seen");
    idle_member::join_as_consumer(&broker, "consumer", "seen");
    idle_member::join_as_streams(&broker, "streams", "seen");
    configs(&broker, offers);
    routes::collect(&broker, offers);
    commands(&broker, directory, offers);
    tokens(&broker, directory, offers);
    schemas(&broker, directory, offers);
    profiles(directory, offers);
    let address = http_address(&broker).expect("the log names it");
    let page = http_get_with(&address, "/metrics", AUTHORIZATION).expect("the broker responds");
    assert!(page.contains("# TYPE "), "{page}");
    metrics(&page, offers);
}

fn start(directory: &Path) -> BrokerProcess {
    let [store, tables] = ["store", "tables"].map(|name| {
        std::fs::create_dir(directory.join(name)).expect("the directory can be created");
        format!("file://{}/{name}", directory.display())
    });
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let settings = BrokerSettings::default()
        .with_store(&store)
        .with("ottla.capture.url", &tables)
        .with("ottla.push.allowed.urls", jobs::PUSH_URL)
        .with_quick_groups()
        .with_quick_shares()
        .with_listener(LISTENER)
        .with("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .with("offsets.topic.num.partitions", "1")
        .with("transaction.state.log.num.partitions", "1")
        .with("ottla.founding.user", "admin")
        .with("ottla.founding.password", "secret")
        .with("delegation.token.secret.key", "the same on all brokers")
        .with("authorizer.class.name", authorizer)
        .with("super.users", "User:ANONYMOUS")
        // The releases let anonymous clients use the HTTP port beside a SASL listener.
        .with("ottla.http.access", "anonymous")
        .with("ottla.metrics.kafka.names", "true");
    let broker = BrokerProcess::start(BrokerKind::Ottla, settings);
    broker.unwrap_or_else(|error| panic!("{error}"))
}

pub(crate) fn run(broker: &BrokerProcess, line: &str) -> Tool {
    let words: Vec<&str> = line.split(' ').collect();
    ottla(&words).args(["-b", &broker.bootstrap()])
}

pub(crate) fn objects(output: &str) -> Vec<Value> {
    let parse = |line| serde_json::from_str(line).unwrap_or_else(|_| panic!("{line:?}"));
    output.lines().map(parse).collect()
}

/// The words of a command before its options and files.
pub(crate) fn name_of(line: &str) -> &str {
    let name = line.split(" -").next().unwrap_or(line);
    name.split(" {").next().unwrap_or(name)
}

/// Adds the fields of a command's output. Returns the objects.
pub(crate) fn fields(name: &str, command: Tool, offers: &mut Features) -> Vec<Value> {
    let objects = objects(&command.arg("--json").succeed().stdout);
    assert!(!objects.is_empty(), "{name} has printed nothing");
    for object in &objects {
        walk(name, String::new(), object, offers);
    }
    objects
}

/// Unlike `--print-config`, these lists include the settings without a default. The values of the
/// broker are left out, because they contain its ports and paths.
fn configs(broker: &BrokerProcess, offers: &mut Features) {
    for (resource, name) in [("broker", "1"), ("topic", "seen"), ("group", "unused")] {
        let line = format!("config describe {resource} {name} --all --json");
        for config in objects(&run(broker, &line).succeed().stdout) {
            let name = config["name"].as_str().expect("each setting has a name");
            let is_default = resource != "broker" && config["source"] == "default";
            let default = config["value"].as_str().filter(|_| is_default);
            offers.insert(ReleasedFeature::new(
                FeatureKind::Config,
                format!("{resource} {name}"),
                default.unwrap_or_default(),
            ));
        }
    }
}

fn commands(broker: &BrokerProcess, directory: &Path, offers: &mut Features) {
    let definitions = "[[topic]]\nname = \"applied\"\n";
    std::fs::write(directory.join("cluster.toml"), definitions).expect("the file can be written");
    let directory = directory.display().to_string();
    for line in WITH_JSON.trim().lines() {
        // These members send no heartbeats, so on a busy machine their sessions may have expired.
        match line {
            "group describe consumer" => idle_member::join_as_consumer(broker, "consumer", "seen"),
            "group describe streams" => idle_member::join_as_streams(broker, "streams", "seen"),
            _ => {}
        }
        let words = line.split(' ').map(|it| it.replace("{dir}", &directory));
        let command = ottla(&[]).args(words).args(["-b", &broker.bootstrap()]);
        fields(name_of(line), command, offers);
    }
    for name in WITH_FINDINGS {
        for mut object in objects(&run(broker, name).arg("--json").run().stdout) {
            if let Some(findings) = object.get_mut("findings").and_then(Value::as_array_mut) {
                findings.clear();
            }
            walk(name, String::new(), &object, offers);
        }
    }
}

fn tokens(broker: &BrokerProcess, directory: &Path, offers: &mut Features) {
    let file = directory.join("admin.properties");
    std::fs::write(&file, CLIENT_SETTINGS).expect("the file can be written");
    let token = |action: &str| {
        ottla(&["token", action, "-b", &broker.bootstrap_with(LISTENER)])
            .arg("--command-config")
            .arg(&file)
    };
    let create = token("create").args(["--renewer", "User:ann"]);
    let created = fields("token create", create, offers);
    let id = created[0]["id"].as_str().expect("the token has an id");
    fields("token list", token("list"), offers);
    fields("token renew", token("renew").arg(id), offers);
    fields("token expire", token("expire").arg(id), offers);
}

fn schemas(broker: &BrokerProcess, directory: &Path, offers: &mut Features) {
    let address = http_address(broker).expect("the log names it");
    let schema = |action: &str| run(broker, &format!("schema {action} --registry {address}"));
    let file = directory.join("schemas.txt");
    std::fs::write(&file, schema("export").succeed().stdout).expect("the file can be written");
    let import = schema("import --dry-run").arg(&file);
    fields("schema import", import, offers);
    for action in ["register", "check"] {
        let command = schema(&format!("{action} text - --type avro")).stdin("\"string\"");
        fields(&format!("schema {action}"), command, offers);
    }
    fields("schema get", schema("get text"), offers);
    fields("schema list", schema("list"), offers);
    fields("schema compatibility", schema("compatibility"), offers);
    fields("schema mode", schema("mode"), offers);
}

fn profiles(directory: &Path, offers: &mut Features) {
    let profile = |words: &[&str]| {
        let file = directory.join("profiles.toml");
        ottla(&["profile"]).args(words).env("OTTLA_PROFILES", file)
    };
    profile(&["set", "test", "--bootstrap-servers", "broker.example:9092"]).succeed();
    fields("profile list", profile(&["list"]), offers);
    fields("profile show", profile(&["show", "test"]), offers);
}
