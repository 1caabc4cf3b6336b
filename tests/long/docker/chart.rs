//! The Helm chart: its rendered pods run as containers, with TLS, users and initial definitions.
//!
//! This file does for them what a kubelet would. The directory `kubernetes` tests the chart on a real node.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use ottla_tests::{Tool, folders};
use serde_json::Value;

use crate::docker::container::{Container, TemporaryContainer};
use crate::docker::image::TestImage;

const NETWORK: &str = "ottla-proof-chart";
const SERVICE: &str = "ottla.shop.svc";
const DOMAIN: &str = "ottla-brokers.shop.svc";
const VALUES: &str = r#"{
    "tls": {"secretName": "tls"},
    "rack": {"enabled": false},
    "checkSettings": false,
    "shutdownWaitSeconds": 0,
    "auth": {"adminSecretName": "admin", "userSecretNames": ["ann"]},
    "external": {"addresses": ["a.example:9094", "b.example:9094", "c.example:9094"]},
    "config": {"log.retention.ms": 604800001},
    "initialDefinitions": "[[topic]]\nname = 'orders'\n[[acl]]\nprincipal = 'User:ann'\nallow = ['read', 'write']\ntopic = 'orders'"
}"#;
const YAML_TO_JSON: &str = "import json, sys, yaml; json.dump([it for it in yaml.safe_load_all(sys.stdin) if it], sys.stdout)";

/// The contents of Secrets and ConfigMaps, by name and key.
type Stores = BTreeMap<String, BTreeMap<String, String>>;

pub(crate) fn test_chart(image: &TestImage<'_>) {
    if std::process::Command::new("helm")
        .arg("version")
        .output()
        .is_err()
    {
        assert!(
            std::env::var("CI").as_deref() != Ok("true"),
            "helm is missing"
        );
        return println!("chart: skipped, because helm is missing");
    }
    unsafe_values_are_rejected();
    let rendered = helm(VALUES).succeed().stdout;
    let objects = Tool::program("/usr/bin/python3")
        .args(["-c", YAML_TO_JSON])
        .stdin(rendered)
        .succeed();
    let objects: Vec<Value> = serde_json::from_str(&objects.stdout).expect("it is JSON");
    let object = |kind| {
        objects
            .iter()
            .find(|it| it["kind"] == kind)
            .expect("the chart has one")
    };
    let mut stores = secrets();
    for kind in ["ConfigMap", "Secret"] {
        let name = text(&object(kind)["metadata"]["name"]);
        let data = serde_json::from_value(object(kind)["data"].clone());
        stores.insert(name.to_owned(), data.expect("the values are text"));
    }
    let (directory, _network) = (
        tempfile::tempdir().expect("there is room"),
        Network::create(image),
    );
    let run = |kind, name: &str| {
        run_pod(
            image,
            &object(kind)["spec"]["template"]["spec"],
            name,
            &stores,
            directory.path(),
        )
    };

    let brokers = ["ottla-0", "ottla-1", "ottla-2"].map(|name| run("StatefulSet", name));
    let TemporaryContainer(broker) = &brokers[0];
    for TemporaryContainer(broker) in &brokers {
        broker.wait_for_log("The initial topics and definitions are in place");
    }
    // The second run is that of an upgrade.
    for _ in 0..2 {
        let TemporaryContainer(job) = &run("Job", "users");
        job.docker_command("wait");
        assert_eq!(job.inspect("{{.State.ExitCode}}"), "0", "{}", job.log());
    }
    let as_user = |user: &str, line: &str| {
        let line = format!(
            "ottla {line} -b {SERVICE}:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=/etc/ottla/tls/ca.crt \
             -X sasl.mechanism=SCRAM-SHA-512 -X sasl.username={user} -X sasl.password={user}-secret"
        );
        broker.exec(&Vec::from_iter(line.split(' ')))
    };
    as_user("ann", "produce orders").stdin("one\n").succeed();
    as_user("ann", "consume orders --from earliest --exit-at-end")
        .succeed()
        .expect_lines(&["one"]);
    as_user("ann", "topic create other").fail();
    let described = as_user("admin", "topic describe orders --json").succeed();
    let described: Value = serde_json::from_str(&described.stdout).expect("it is JSON");
    assert_eq!(
        described["partitions"][0]["replicas"]
            .as_array()
            .map(Vec::len),
        Some(3),
        "{described}"
    );
    as_user("admin", "config describe broker 2")
        .succeed()
        .expect_text("604800001");
    let as_first_user = broker.exec(&["ottla", "user", "list"]).succeed();
    as_first_user.expect_text("ann");
    println!("chart: its three pods and its job run with TLS, users and ACLs");
}

fn helm(values: &str) -> Tool {
    Tool::program("helm")
        .args(["template", "ottla", "--namespace", "shop", "--values", "-"])
        .arg(folders::workspace().join("docker/chart"))
        .stdin(values)
}

fn unsafe_values_are_rejected() {
    for (values, reason) in [
        (
            "external: {addresses: ['a:1', 'b:1', 'c:1']}",
            "full access",
        ),
        ("external: {addresses: ['a:1']}", "each of the 3 brokers"),
        (
            "auth: {userSecretNames: [ann]}",
            "needs auth.adminSecretName",
        ),
        (
            "{auth: {adminSecretName: a}, serviceMonitor: {enabled: true}}",
            "Prometheus needs",
        ),
        ("decommissioned: [2]", "lower replicas"),
        ("tls: {secret: misspelt}", "secret"),
        ("podLabels: {app.kubernetes.io/name: other}", "podLabels"),
        (
            "extraVolumeMounts: [{name: keys, mountPath: /keys}]",
            "not in extraVolumes",
        ),
        (
            "external: {bootstrap: {port: 9094}}",
            "needs external.addresses",
        ),
    ] {
        helm(values).fail().expect_error_text(reason);
    }
}

fn secrets() -> Stores {
    let issued = rcgen::generate_simple_self_signed([SERVICE.to_owned(), format!("*.{DOMAIN}")]);
    let issued = issued.expect("the names are valid");
    let (certificate, key) = (issued.cert.pem(), issued.signing_key.serialize_pem());
    let tls = [
        ("tls.crt", certificate.clone()),
        ("ca.crt", certificate),
        ("tls.key", key),
    ];
    let user = |name: &str| {
        vec![
            ("username", name.to_owned()),
            ("password", format!("{name}-secret")),
        ]
    };
    let all = [
        ("tls", tls.to_vec()),
        ("admin", user("admin")),
        ("ann", user("ann")),
    ];
    let owned = |data: Vec<(&str, String)>| {
        data.into_iter()
            .map(|(key, it)| (key.to_owned(), it))
            .collect()
    };
    all.map(|(name, data)| (name.to_owned(), owned(data)))
        .into()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the field is text")
}

/// Runs the first container of a pod, with the restrictions of its security context.
fn run_pod<'a>(
    image: &TestImage<'a>,
    pod: &Value,
    name: &str,
    stores: &Stores,
    directory: &Path,
) -> TemporaryContainer<'a> {
    let container = &pod["containers"][0];
    let mut run =
        image
            .engine
            .docker(&["run", "--detach", "--network", NETWORK, "--no-healthcheck"]);
    run = run.args([
        "--read-only",
        "--cap-drop=ALL",
        "--security-opt=no-new-privileges",
    ]);
    run = run.arg(format!("--network-alias={name}.{DOMAIN}"));
    if name == "ottla-0" {
        run = run.arg(format!("--network-alias={SERVICE}"));
    }
    let mut arguments = Vec::from_iter(items(&container["args"]).map(|it| text(it).to_owned()));
    for variable in items(&container["env"]) {
        let (key, secret) = (
            text(&variable["name"]),
            &variable["valueFrom"]["secretKeyRef"],
        );
        let plain = variable["value"]
            .as_str()
            .unwrap_or("$(POD)")
            .replace("$(POD)", name);
        let value = secret["name"]
            .as_str()
            .map_or(&plain, |it| &stores[it][text(&secret["key"])]);
        run = run.arg(format!("--env={key}={value}"));
        arguments
            .iter_mut()
            .for_each(|it| *it = it.replace(&format!("$({key})"), value));
    }
    for mount in items(&container["volumeMounts"]) {
        // The image's own volume stands for the claim.
        let Some(volume) = items(&pod["volumes"]).find(|it| it["name"] == mount["name"]) else {
            continue;
        };
        let store = volume["configMap"]["name"]
            .as_str()
            .unwrap_or_else(|| text(&volume["secret"]["secretName"]));
        let files = directory.join(store);
        if fs::create_dir(&files).is_ok() {
            stores[store]
                .iter()
                .for_each(|(key, it)| fs::write(files.join(key), it).expect("there is room"));
        }
        run = run.arg(format!(
            "--volume={}:{}:ro",
            files.display(),
            text(&mount["mountPath"])
        ));
    }
    let run = run.args(["--entrypoint", text(&container["command"][0]), image.name()]);
    TemporaryContainer(Container::new(
        image.engine,
        run.args(arguments).succeed().stdout.trim(),
    ))
}

struct Network<'a>(&'a TestImage<'a>);

impl<'a> Network<'a> {
    fn create(image: &'a TestImage<'a>) -> Network<'a> {
        image
            .engine
            .docker(&["network", "create", NETWORK])
            .succeed();
        Network(image)
    }
}

impl Drop for Network<'_> {
    fn drop(&mut self) {
        self.0.engine.docker(&["network", "rm", NETWORK]).run();
    }
}
