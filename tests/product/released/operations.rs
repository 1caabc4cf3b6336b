//! The fields of commands that have something to print only while a cluster changes or has failed.

use ottla_tests::client::connect_to;
use ottla_tests::transactional::TestTransactionalProducer;
use ottla_tests::wait::until;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Tool};

use super::Features;
use super::features::{ottla, walk};
use super::jobs::SETTLED_WITHIN;
use super::services::{fields, objects, run};

/// `doctor` prints these only on some machines.
const OPTIONAL_LIMITS: [&str; 2] = [
    ".machine.memory_limit_bytes number",
    ".machine.address_space_bytes_max number",
];

pub(crate) fn collect(offers: &mut Features) {
    hanging_transaction(offers);
    // Brokers 1 to 3 are the voters of the metadata quorum.
    let settings = BrokerSettings::quick().with("broker.session.timeout.ms", "3000");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    cluster.add_broker().expect("a fourth broker joins");
    // With five brokers, the controller would make broker 4 a voter by itself.
    voters(&cluster.brokers()[0], offers);
    cluster.add_broker().expect("a fifth broker joins");
    changes(&cluster.brokers()[0], offers);
    failures(&mut cluster, offers);
}

/// Repeats a command until its output has the expected field, and adds the fields of that output. The exit status does not
/// matter, because some commands fail to report what they have found.
fn fields_with(name: &str, expected: &str, offers: &mut Features, command: impl Fn() -> Tool) {
    let what = format!("`ottla {name}` prints {expected}");
    offers.extend(until(&what, SETTLED_WITHIN, || {
        let mut found = Features::new();
        for object in objects(&command().arg("--json").run().stdout) {
            walk(name, String::new(), &object, &mut found);
        }
        found
            .iter()
            .any(|it| it.detail == expected)
            .then_some(found)
    }));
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
    fields_with("transaction find-hanging", ".topic string", offers, || {
        run(broker, "transaction find-hanging --idle-for 0")
    });
}

fn voters(broker: &BrokerProcess, offers: &mut Features) {
    for name in ["cluster add-voter", "cluster remove-voter"] {
        for options in ["4 --dry-run", "4"] {
            // A change is rejected until the previous one is complete.
            fields_with(name, ".node number", offers, || {
                run(broker, &format!("{name} {options}"))
            });
        }
    }
}

fn changes(broker: &BrokerProcess, offers: &mut Features) {
    run(broker, "topic create leaving --replica-assignment 5").succeed();
    let decommission = run(broker, "cluster decommission 5 --yes");
    fields("cluster decommission", decommission, offers);
    fields_with("plan capacity", ".brokers_needed number", offers, || {
        run(broker, "plan capacity --sample 1s")
    });
}

fn failures(cluster: &mut ClusterProcesses, offers: &mut Features) {
    let peer_listener = cluster.peer_listener(0).to_owned();
    let [first, second, third, fourth, _] = cluster.brokers() else {
        panic!("the cluster has five brokers");
    };
    run(first, "topic create moving --replica-assignment 1").succeed();
    run(first, "topic create lost --replica-assignment 1:2:4").succeed();
    run(first, "produce lost --value 1").succeed();
    fourth.kill();
    // This move never completes.
    run(first, "partition move moving --replicas 4 --no-wait").succeed();
    fields_with("partition moves", ".adding[] number", offers, || {
        run(first, "partition moves")
    });

    second.kill();
    let timestamp = ".partitions[].action.Continue.newest_timestamp_ms number";
    fields_with("recover partition", timestamp, offers, || {
        run(first, "recover partition lost --dry-run")
    });
    let affected = ".findings[].affected[] string";
    fields_with("cluster health", affected, offers, || {
        run(first, "cluster health")
    });
    for expected in [affected, ".machine.clock_ahead_ms number"] {
        fields_with("doctor", expected, offers, || {
            run(first, "doctor")
                .arg("--data")
                .arg(first.data_directory())
        });
    }
    offers.retain(|it| !OPTIONAL_LIMITS.contains(&it.detail.as_str()));

    third.kill();
    fields_with("recover majority", timestamp, offers, || {
        ottla(&["recover", "majority", "--lost", "2,3,4", "--dry-run"]).args([
            "--set",
            "node.id=1",
            "--peer-listen",
            &peer_listener,
        ])
    });
}
