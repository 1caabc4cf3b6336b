//! What happens to a release on its second day. The cluster has TLS and users, and a producer writes throughout.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use ottla_tests::{Tool, wait};

use super::load::{Load, TOPIC};
use super::release::{Release, WITHIN, chart, until};

const HOST: &str = "ottla.shop.svc";
const SECURED: &str = "tls.secretName=tls,auth.adminSecretName=admin,auth.userSecretNames={ann},\
                       external.serviceType=NodePort,external.addresses={node:31090,node:31091,node:31092}";
const DEFINITIONS: &str = "[[topic]]\nname = 'orders'\npartitions = 6\n\
                           [[acl]]\nprincipal = 'User:ann'\nallow = ['write']\ntopic = 'orders'\n";

type Operation = fn(&Release);

const OPERATIONS: [(&str, Operation); 8] = [
    ("upgrade from the released chart", upgrade_chart),
    ("evictions of all pods in turn", evict_all),
    ("lost volume, then an eviction", lose_volume),
    ("upgrade while a pod is down", upgrade_without_pod),
    ("mistyped setting", mistype),
    ("larger volumes", enlarge_volumes),
    ("added broker", add_broker),
    ("removed broker", remove_broker),
];

pub(super) fn run(released_chart: &Path) {
    let release = Release::new("shop");
    install(&release, released_chart);
    let load = Load::start(HOST, Path::new("tls.crt"), "ann");
    for (name, operation) in OPERATIONS {
        let began = Instant::now();
        operation(&release);
        release.wait_for_rollout();
        until("the cluster is healthy", || {
            release.ottla("cluster health").run().code == Some(0)
        });
        let (count, longest) = load.take_figures();
        println!(
            "{name}: {} s, {count} records acknowledged, longest wait {} ms",
            began.elapsed().as_secs(),
            longest.as_millis()
        );
        assert!(count > 0, "the producer has stopped");
    }
    let acknowledged = load.finish();

    let began = Instant::now();
    release.run("delete pods ottla-0 ottla-1 ottla-2 --grace-period 1");
    release.wait_for_rollout();
    println!("cold start of all pods: {} s", began.elapsed().as_secs());
    let read = release
        .ottla(&format!("consume {TOPIC} --from earliest --exit-at-end"))
        .succeed();
    let mut stored = Vec::from_iter(
        read.stdout
            .lines()
            .map(|it| it.parse::<u64>().expect("it is a number")),
    );
    stored.sort_unstable();
    assert!(
        stored.iter().eq(&acknowledged),
        "the topic differs from what was acknowledged"
    );
    println!(
        "all {} acknowledged records are stored exactly once",
        stored.len()
    );
}

fn install(release: &Release, chart: &Path) {
    let issued =
        rcgen::generate_simple_self_signed([HOST, "*.ottla-brokers.shop.svc"].map(str::to_owned));
    let issued = issued.expect("the names are valid");
    for (file, text) in [
        ("tls.crt", issued.cert.pem()),
        ("tls.key", issued.signing_key.serialize_pem()),
        ("initial.toml", DEFINITIONS.to_owned()),
    ] {
        fs::write(file, text).expect("there is room");
    }
    release.run("create secret generic tls --from-file tls.crt --from-file tls.key --from-file ca.crt=tls.crt");
    ["admin", "ann"]
        .into_iter()
        .for_each(|it| release.create_user_secret(it));
    release
        .helm("install", chart, &format!("image.tag=released,{SECURED}"))
        .args(["--set-file", "initialDefinitions=initial.toml"])
        .succeed();
    release.wait_for_rollout();
    release.run("wait job --all --for condition=Complete --timeout 580s");
}

fn upgrade_chart(release: &Release) {
    release.upgrade("image.tag=new").succeed();
}

fn evict_all(release: &Release) {
    for pod in ["ottla-0", "ottla-1", "ottla-2"] {
        until("the eviction is allowed", || release.evict(pod));
    }
}

fn pod_links() -> BTreeSet<String> {
    let links = fs::read_dir("/sys/class/net").expect("the node has network devices");
    links
        .flatten()
        .filter_map(|it| it.file_name().into_string().ok())
        .collect()
}

/// The new pod's network is so slow that it needs more than a minute for its copy.
fn lose_volume(release: &Release) {
    release.ottla("topic create large --partitions 3").succeed();
    let line = format!("{}\n", "x".repeat(1023));
    release
        .ottla("produce large")
        .stdin(line.repeat(57 << 10))
        .succeed();
    let before = pod_links();
    release.run("delete pvc data-ottla-0 --wait=false");
    release.run("delete pod ottla-0 --wait=false");
    let link = wait::until("the new pod has a network", WITHIN, || {
        pod_links().difference(&before).next().cloned()
    });
    let limit = |line: &str| {
        Tool::program("tc")
            .args(line.replace("LINK", &link).split(' '))
            .succeed()
    };
    limit("qdisc add dev LINK root tbf rate 4mbit burst 64k latency 50ms");
    let probe = |path: &str| {
        let url = format!("https://ottla-0.ottla-brokers.shop.svc:9680{path}");
        Tool::program("curl")
            .args(["--silent", "--max-time", "5", "--cacert", "tls.crt", &url])
            .run()
            .stdout
    };
    until("the broker serves clients", || probe("/readyz") == "ok\n");
    let is_evicted = wait::poll_at(Duration::from_secs(2), Duration::from_secs(20), || {
        release.evict("ottla-1").then_some(())
    });
    assert!(
        is_evicted.is_none(),
        "a pod was evicted while another was copying"
    );
    assert!(probe("/readyz/replicas").contains("catching up"));
    limit("qdisc delete dev LINK root");
    until("the eviction is allowed", || release.evict("ottla-1"));
}

/// The chart rejects the upgrade. When it is forced, the next broker does not stop until the missing one is back.
fn upgrade_without_pod(release: &Release) {
    release.run("cordon node");
    release.run("delete pod ottla-0");
    until("the pod counts as missing", || {
        release.field("statefulset ottla", ".status.readyReplicas") == "2"
    });
    let values = r"config.log\.retention\.hours=100,rack.enabled=true";
    let force = release.expect_rejection(values, "only 2 of 3 are ready");
    let values = format!(
        "{values},{}",
        force.expect("the error says how to force it")
    );
    // The check could not run on the cordoned node.
    release.upgrade(&values).arg("--no-hooks").succeed();
    until("the broker has waited for 15 s", || {
        release
            .run("logs ottla-2 --container ottla")
            .matches("The shutdown is waiting")
            .count()
            >= 2
    });
    release.run("uncordon node");
    release.wait_for_rollout();
    release
        .ottla("cluster describe")
        .succeed()
        .expect_text("zone-a");
}

fn mistype(release: &Release) {
    let state = || {
        (
            release.field("statefulset ottla", ".spec.template"),
            release.pod_ids(),
        )
    };
    let before = state();
    release.run(&format!(
        "create secret generic other-peers --from-literal secret={}",
        "x".repeat(40)
    ));
    let forgotten = release.helm("upgrade", &chart(), "image.tag=new").fail();
    forgotten.expect_error_text("would turn off authentication");
    for (values, reason) in [
        (r"config.log\.retention\.hour=1", "log.retention.hours"),
        ("tls.secretName=tsl", "tls.secretName names the Secret tsl"),
        ("tls.secretName=", "would turn off TLS"),
        ("peerSecretName=other-peers", "split the cluster"),
        ("peerSecretName=ottla-peer", "split the cluster"),
        ("fullnameOverride=other", "new, empty volumes"),
        ("replicas=2", "ottla cluster decommission 2"),
    ] {
        release.expect_rejection(values, reason);
    }
    assert_eq!(state(), before);
    let local = release
        .ottla("cluster health --command-config /data/admin.properties")
        .run();
    local
        .expect_text("3 of 3 brokers in service")
        .expect_text("authentication failed");
    assert!(!local.stdout.contains("recover majority"), "{local}");
}

fn enlarge_volumes(release: &Release) {
    let pods = release.pod_ids();
    release.expect_rejection("storage.size=2Gi", "Enlarge the volumes");
    release.run(r#"patch pvc data-ottla-0 data-ottla-1 data-ottla-2 --patch {"spec":{"resources":{"requests":{"storage":"2Gi"}}}}"#);
    release.run("delete statefulset ottla --cascade=orphan");
    // Kubernetes stores this as 2Gi, which the later upgrades must not take for a change.
    release.upgrade("storage.size=2048Mi").succeed();
    release.wait_for_rollout();
    assert_eq!(release.pod_ids(), pods);
}

fn add_broker(release: &Release) {
    let pods = release.pod_ids();
    release
        .upgrade("replicas=4,external.addresses={node:31090,node:31091,node:31092,node:31093}")
        .succeed();
    release.wait_for_rollout();
    release.ottla("topic create wide --partitions 8").succeed();
    assert_eq!(
        release.field("pvc data-ottla-3", ".spec.resources.requests.storage"),
        "2Gi"
    );
    assert_eq!(release.pod_ids(), pods);
}

fn remove_broker(release: &Release) {
    let pods = release.pod_ids();
    release.ottla("cluster decommission 3 --yes").succeed();
    release.upgrade("replicas=3,decommissioned={3}").succeed();
    release.run("delete pvc data-ottla-3");
    assert_eq!(release.pod_ids(), pods);
}
