//! The fields of commands that have something to print only while a cluster changes or has failed.

use ottla_tests::client::connect_to;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Tool};
use serde_json::Value;

use super::Features;
use super::features::{ottla, walk};
use super::jobs::SETTLED_WITHIN;
use super::services::{fields, objects, run};

/// `doctor` prints these only on some machines.
const OPTIONAL_LIMITS: [&str; 2] = ["memory_limit_bytes", "address_space_bytes_max"];

pub(crate) fn collect(offers: &mut Features) {
    hanging_transaction(offers);
    // Brokers 1 to 3 are the voters of the metadata quorum.
    let settings = BrokerSettings::quick().with("broker.session.timeout.ms", "3000");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    for _ in 4..=5 {
        cluster.add_broker().expect("another broker joins");
    }
    changes(&cluster.brokers()[0], offers);
    failures(&mut cluster, offers);
}

/// Repeats a command until its output has a value at the JSON pointer, and returns that output. The exit status does not
/// matter, because some commands fail to report what they have found.
fn output_with(pointer: &str, command: impl Fn() -> Tool) -> Value {
    let what = format!("a command prints {pointer}");
    until(&what, SETTLED_WITHIN, || {
        let object = objects(&command().arg("--json").run().stdout).pop()?;
        (!object.pointer(pointer)?.is_null()).then_some(object)
    })
}

fn hanging_transaction(offers: &mut Features) {
    let broker = BrokerProcess::start(BrokerKind::Ottla, BrokerSettings::quick());
    let broker = &broker.expect("the broker starts");
    run(broker, "topic create stuck").succeed();
    let runtime = tokio::runtime::Runtime::new().expect("there are threads");
    runtime.block_on(async {
        let client = connect_to(&broker.bootstrap()).await;
        let producer = TestTransactionalProducer::begin(&client, "gone", "stuck", 0).await;
        producer.write(1, b"lost").await;
    });
    run(
        broker,
        "topic delete __transaction_state --allow-internal --yes",
    )
    .succeed();
    let found = output_with("/topic", || {
        run(broker, "transaction find-hanging --idle-for 0")
    });
    walk("transaction find-hanging", String::new(), &found, offers);
}

fn changes(broker: &BrokerProcess, offers: &mut Features) {
    for name in ["cluster add-voter", "cluster remove-voter"] {
        for options in ["4 --dry-run", "4"] {
            // A change is rejected until the previous one is complete.
            let changed = output_with("/node", || run(broker, &format!("{name} {options}")));
            walk(name, String::new(), &changed, offers);
        }
    }
    run(broker, "topic create leaving --replica-assignment 5").succeed();
    let decommission = run(broker, "cluster decommission 5 --yes");
    fields("cluster decommission", decommission, offers);

    // At this rate, the records are not copied before the test ends.
    run(broker, "topic create moving --replica-assignment 1").succeed();
    run(
        broker,
        "perf produce --topic moving -n 4000 --record-size 1000",
    )
    .succeed();
    run(
        broker,
        "partition move moving --replicas 3 --throttle 1K --no-wait",
    )
    .succeed();
    let moving = output_with("/adding/0", || run(broker, "partition moves"));
    walk("partition moves", String::new(), &moving, offers);

    let plan = run(broker, "plan capacity --sample 1s");
    fields("plan capacity", plan, offers);
}

fn failures(cluster: &mut ClusterProcesses, offers: &mut Features) {
    let peer_listener = cluster.peer_listener(0).to_owned();
    let [first, second, third, fourth, _] = cluster.brokers() else {
        panic!("the cluster has five brokers");
    };
    run(first, "topic create lost --replica-assignment 1:2:4").succeed();
    run(first, "produce lost --value 1").succeed();
    second.kill();
    fourth.kill();
    let plan = output_with("/partitions/0/action/Continue/newest_timestamp_ms", || {
        run(first, "recover partition lost --dry-run")
    });
    walk("recover partition", String::new(), &plan, offers);

    let health = output_with("/findings/0/affected/0", || run(first, "cluster health"));
    walk("cluster health", String::new(), &health, offers);
    let mut report = output_with("/machine/clock_ahead_ms", || {
        run(first, "doctor")
            .arg("--data")
            .arg(first.data_directory())
    });
    for name in OPTIONAL_LIMITS {
        report["machine"][name] = Value::Null;
    }
    walk("doctor", String::new(), &report, offers);

    third.kill();
    let plan = output_with("/metadata_from", || {
        ottla(&["recover", "majority", "--lost", "2,3,4", "--dry-run"]).args([
            "--set",
            "node.id=1",
            "--peer-listen",
            &peer_listener,
        ])
    });
    walk("recover majority", String::new(), &plan, offers);
}
