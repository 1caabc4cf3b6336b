//! The brokers of each script, with what commands cannot set up.

use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::dead_letters::FailingQueue;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::{
    BrokerProcess, BrokerSettings, ClusterProcesses, Tool, client, folders, idle_member,
};

use crate::product::common::tiered_topic::{
    DirectoryStore, TIERED, TestTopic, eventually, local_bytes,
};
use crate::product::console::fixtures::{
    SCRIPT_MAX, browse, browse_with, node, ottla, secured, start,
};
use crate::product::security::authority::Authority;

pub(crate) fn pages() {
    // The members send no heartbeats.
    let settings = secured()
        .with_group_sessions(Duration::from_secs(900))
        .with("group.share.max.session.timeout.ms", "900000")
        .with("group.share.session.timeout.ms", "900000")
        .with("group.consumer.max.session.timeout.ms", "900000")
        .with("group.streams.max.session.timeout.ms", "900000");
    let broker = start(settings);
    ottla(&broker, "topic create orders --partitions 3").succeed();
    ottla(&broker, "topic create jobs").succeed();
    ottla(&broker, "produce orders --partition 0")
        .stdin("order\n".repeat(1200))
        .succeed();
    ottla(&broker, "produce jobs")
        .stdin("job\n".repeat(10))
        .succeed();
    for (group, offset) in [("billing", 200), ("shipping", 1150)] {
        let line = format!("group reset-offsets {group} --topic orders:0 --to {offset} --execute");
        ottla(&broker, &line).succeed();
    }
    idle_member::join(&broker, "billing", "orders");
    idle_member::join_as_consumer(&broker, "shipping", "orders");
    idle_member::join_as_streams(&broker, "totals", "orders");
    ottla(
        &broker,
        "config alter group workers --set share.auto.offset.reset=earliest",
    )
    .succeed();
    let mut worker = ShareMember::join(&broker, "workers", "jobs");
    worker.answer(10, |_| ShareAnswer::Accept);
    ottla(&broker, "produce jobs")
        .stdin("job\n".repeat(7))
        .succeed();
    browse("pages", &[&broker]);
}

pub(crate) fn actions() {
    browse("actions", &[&start(secured())]);
}

pub(crate) fn messages() {
    let settings = secured().with("ottla.http.search.bytes.max", "33554432");
    browse("messages", &[&start(settings)]);
}

pub(crate) fn records() {
    let settings = secured()
        .with("ottla.console.cluster.name", "Production")
        .with("ottla.console.cluster.color", "red");
    browse("records", &[&start(settings)]);
}

pub(crate) fn incidents() {
    let broker = start(secured().with_group_sessions(Duration::from_secs(900)));
    ottla(&broker, "topic create aborted backlog").succeed();
    ottla(&broker, "produce backlog")
        .stdin("order\n".repeat(30))
        .succeed();
    // This waits for the coordinator.
    ottla(
        &broker,
        "group reset-offsets first --topic aborted --to 0 --execute",
    )
    .succeed();
    idle_member::join(&broker, "fresh", "backlog");
    let runtime = tokio::runtime::Runtime::new().expect("a runtime starts");
    runtime.block_on(async {
        let client = client::connect(&broker).await;
        let mut producer = TestTransactionalProducer::begin(&client, "t", "aborted", 0).await;
        producer.write(1, b"never sent").await;
        producer.end(false).await;
    });
    browse("incidents", &[&broker]);
}

pub(crate) fn dead_letters() {
    let broker = start(secured());
    for group in ["by-mouse", "by-keyboard", "by-command", "untouched"] {
        FailingQueue::rejected(&broker, group, 1, 120);
    }
    browse("dead_letters", &[&broker]);
}

pub(crate) fn jobs() {
    let lake = tempfile::tempdir().unwrap();
    let url = format!("file://{}", lake.path().display());
    let (authority, trusted) = (Authority::new("trusted"), lake.path().join("ca.pem"));
    std::fs::write(&trusted, authority.certificate()).unwrap();
    let port = ottla_tests::ports::free_port();
    let settings = secured()
        .with("ottla.capture.url", &url)
        .with(
            "ottla.push.allowed.urls",
            &format!("https://localhost:{port}/"),
        )
        .with("ottla.push.ssl.ca.location", &trusted.display().to_string());
    let [good, unknown] =
        [authority, Authority::new("unknown")].map(|it| it.issue("hook", 1, 2099));
    let extra = serde_json::json!({"port": port, "good": good, "unknown": unknown});
    browse_with("jobs", &[&start(settings)], &extra.to_string());
}

pub(crate) fn charts() {
    let settings = secured()
        .with("ottla.group.lag.interval.ms", "1000")
        .with("ottla.peer.secret", "bQ3kXv9sYtR7wLm2Zc8dPf5hJn6gTa4e");
    let mut cluster = ClusterProcesses::start(3, settings).expect("the cluster starts");
    let brokers: Vec<&BrokerProcess> = cluster.brokers().iter().collect();
    browse("charts", &brokers);
}

pub(crate) fn hostile_names() {
    browse("hostile_names", &[&start(secured())]);
}

pub(crate) fn rights() {
    browse("rights", &[&start(secured())]);
}

pub(crate) fn other_sites() {
    browse("other_sites", &[&start(secured())]);
}

pub(crate) fn no_users() {
    browse("no_users", &[&start(BrokerSettings::quick())]);
}

pub(crate) fn three_brokers() {
    let mut cluster = ClusterProcesses::start(3, secured()).expect("the cluster starts");
    let brokers = cluster.brokers();
    browse(
        "three_brokers",
        &brokers.iter().collect::<Vec<&BrokerProcess>>(),
    );
    brokers[2].kill();
    browse("broker_down", &[&brokers[0]]);
}

/// Broker 3 leads the topic, of which the first 1,000 records are only in the object store. The script kills it.
pub(crate) fn failover() {
    let store = DirectoryStore::new();
    let mut cluster = ClusterProcesses::start(3, store.settings()).expect("the cluster starts");
    let brokers = cluster.brokers();
    let options = format!("--replica-assignment 3:2:1 {TIERED}");
    let topic = TestTopic::create(&brokers[0].bootstrap(), "old", &options);
    topic.produce(0..1_050);
    eventually("the disks are freed", || {
        brokers.iter().all(|it| local_bytes(it, "old") < 100_000)
    });
    let leader = brokers[2].process_id().to_string();
    browse_with("failover", &[&brokers[0]], &leader);
}

/// `behind_proxy.sh` starts the broker.
pub(crate) fn behind_proxy() {
    let (folder, node) = (tempfile::tempdir().unwrap(), node("behind_proxy"));
    let key = Authority::new("proxy").issue("proxy", 1, 2099);
    std::fs::write(folder.path().join("key.pem"), key).unwrap();
    let unshare = Tool::program("unshare")
        .args(["--net", "--pid", "--kill-child", "--mount-proc", "bash"])
        .arg(folders::workspace().join("tests/product/console/behind_proxy.sh"))
        .arg(folder.path())
        .arg(ottla_program().expect("the program can be built"))
        .args(node.get_args());
    let settings = node.get_envs().filter_map(|it| it.0.to_str().zip(it.1));
    let unshare = settings.fold(unshare, |tool, (name, value)| tool.env(name, value));
    unshare.within(SCRIPT_MAX).succeed();
}

/// Also returns the URL of the issuer, which has this path.
fn with_provider(path: &str) -> (BrokerSettings, String) {
    let [provider, console] = [(); 2].map(|()| ottla_tests::ports::free_port());
    let issuer = format!("http://127.0.0.1:{provider}{path}");
    let settings = secured()
        .with_listener("SASL_PLAINTEXT")
        .with("sasl.enabled.mechanisms", "OAUTHBEARER")
        .with(
            "sasl.oauthbearer.jwks.endpoint.url",
            &format!("http://127.0.0.1:{provider}/keys"),
        )
        .with("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "200")
        .with("sasl.oauthbearer.expected.issuer", &issuer)
        .with("sasl.oauthbearer.expected.audience", "kafka")
        .with("ottla.sasl.oauthbearer.groups.claim.name", "groups")
        .with("ottla.http.address", &format!("127.0.0.1:{console}"))
        .with("ottla.console.url", &format!("http://localhost:{console}"))
        .with("ottla.console.oidc.client.id", "console");
    (settings, issuer)
}

/// The script is the identity provider. `cargo xtask ecosystem keycloak` uses a real one.
pub(crate) fn single_sign_on() {
    let settings = with_provider("")
        .0
        .with("ottla.console.oidc.client.secret", "a secret+");
    browse("single_sign_on", &[&start(settings)]);
}

pub(crate) fn providers() {
    let (claim, audience) = (
        "sasl.oauthbearer.sub.claim.name",
        "sasl.oauthbearer.expected.audience",
    );
    let scopes = "ottla.console.oidc.scopes";
    let groups = (
        "ottla.sasl.oauthbearer.groups.claim.name",
        "https://example.com/groups",
    );
    for (name, path, own) in [
        (
            "entra",
            "/tenant/v2.0",
            [(claim, "oid"), (audience, "console")],
        ),
        (
            "okta",
            "/oauth2/default",
            [(scopes, "profile,groups"), (audience, "api://default")],
        ),
        (
            "auth0",
            "/",
            [("ottla.console.oidc.parameters", "audience=kafka"), groups],
        ),
        ("google", "", [(claim, "email"), (scopes, "email")]),
    ] {
        let (settings, issuer) = with_provider(path);
        let settings = settings.with("ottla.console.oidc.client.secret", "s");
        let settings = own.iter().fold(settings, |all, it| all.with(it.0, it.1));
        browse_with(
            "providers",
            &[&start(settings)],
            &format!("{name} {issuer}"),
        );
    }
}
