//! Connections between brokers: with certificates, and with a secret that a running cluster gets.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use ottla_client::admin::NewTopic;
use ottla_client::{Address, Client, ClientConfig};
use ottla_tests::client::{connect_to, end_offsets};
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, Tool, standalone_cases,
    wait,
};
use tokio::runtime::Runtime;

use crate::product::security::authority::Authority;
use crate::product::security::running_cluster::is_in_sync;
use crate::product::security::steady_writer::{TOPIC, write};

const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const OLD: &str = "bQ3kXv9sYtR7wLm2Zc8dPf5hJn6gTa4e";
const NEW: &str = "uE1rOi0pAq9wSl8dKf7jHg6yZt5xCv4b";
const IN_SYNC_WITHIN: Duration = Duration::from_secs(60);
const LOGGED_WITHIN: Duration = Duration::from_secs(10);

pub(crate) fn add_to(suite: &mut Suite) {
    standalone_cases!(suite;
        a_single_broker_with_acls_admits_only_brokers_that_were_given_its_secret,
        brokers_with_acls_and_no_secret_do_not_start,
    );
    suite
        .case(
            "a_running_cluster_is_encrypted_and_gets_another_secret",
            |shared| {
                if shared.kind() == BrokerKind::Ottla {
                    switched_over();
                }
            },
        )
        .case(
            "only_brokers_can_connect_to_the_port_of_brokers",
            |shared| {
                if shared.kind() == BrokerKind::Ottla {
                    by_certificate();
                }
            },
        );
}

fn enable_acls(broker: &mut BrokerProcess) {
    broker.set_config("authorizer.class.name", AUTHORIZER);
    broker.set_config("super.users", "User:ANONYMOUS");
}

fn a_single_broker_with_acls_admits_only_brokers_that_were_given_its_secret() {
    let cluster = ClusterProcesses::stopped(2, BrokerSettings::quick()).expect("there is room");
    let seed = cluster.peer_listener(0).to_owned();
    let mut brokers = cluster.into_brokers();
    let (mut second, mut first) = (brokers.remove(1), brokers.remove(0));
    enable_acls(&mut first);
    first.set_config("ottla.peer.seeds", "");
    first.start_again().expect("it needs no secret");

    second.set_config("ottla.peer.seeds", &seed);
    second.spawn().expect("it runs");
    let log = wait::until(
        "the second broker has tried to join",
        IN_SYNC_WITHIN,
        || {
            let log = second.log();
            (log.contains("has not joined") || log.contains("for an existing cluster"))
                .then_some(log)
        },
    );
    assert!(
        !log.contains("for an existing cluster"),
        "it has joined: {log}"
    );
    second.kill();

    for broker in [&mut first, &mut second] {
        broker.set_config("ottla.peer.secret", OLD);
    }
    first.restart().expect("it starts again");
    second.start_again().expect("it joins");
}

fn brokers_with_acls_and_no_secret_do_not_start() {
    let mut cluster = ClusterProcesses::start(3, BrokerSettings::quick()).expect("they start");
    let seeds = cluster.peer_listener(1).to_owned();
    let first = &mut cluster.brokers()[0];
    first.terminate().expect("it stops");
    enable_acls(first);
    let directory = first.data_directory();
    let identity = || ["meta.properties", "generation"].map(|it| fs::read(directory.join(it)).ok());
    let before = identity();
    for (seeds, cause) in [(&*seeds, "ottla.peer.seeds="), ("", "also has broker 2")] {
        first.set_config("ottla.peer.seeds", seeds);
        first.start_again().expect_err("the broker needs a secret");
        first.kill();
        let log = first.log_since_start();
        assert!(
            log.contains(cause) && log.contains("set ottla.peer.secret"),
            "{log}"
        );
        assert_eq!(identity(), before);
        assert!(directory.join(".clean_shutdown").exists());
    }
    first.set_config("ottla.peer.secret", OLD);
    first.set_config("ottla.peer.security", "both");
    first.start_again().expect("it rejoins the others");
}

fn switched_over() {
    let settings = BrokerSettings::quick().with("default.replication.factor", "3");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    let at = cluster.bootstrap();
    let runtime = Runtime::new().expect("a runtime");
    let client = runtime.block_on(connect_to(&at));
    let topic = NewTopic {
        name: TOPIC.to_owned(),
        ..NewTopic::default()
    };
    let created = runtime.block_on(client.admin().create_topics(&[topic], false));
    created
        .expect("the cluster answers")
        .remove(0)
        .expect("a new topic");

    let is_over = AtomicBool::new(false);
    let written = thread::scope(|scope| {
        let writing = scope.spawn(|| {
            let runtime = Runtime::new().expect("a runtime");
            let bootstrap = Address::parse_list(&at).expect("addresses");
            runtime.block_on(write(ClientConfig::new(bootstrap), &is_over))
        });
        let rounds = [
            ("both", OLD.to_owned()),
            ("auto", OLD.to_owned()),
            ("auto", format!("{OLD},{NEW}")),
            ("auto", format!("{NEW},{OLD}")),
            ("auto", NEW.to_owned()),
        ];
        for (security, secret) in rounds {
            for broker in cluster.brokers() {
                broker.set_config("ottla.peer.security", security);
                broker.set_config("ottla.peer.secret", &secret);
                broker.restart().expect("it starts again");
                wait::until("all replicas are in sync", IN_SYNC_WITHIN, || {
                    runtime.block_on(is_in_sync(&client)).then_some(())
                });
            }
        }
        is_over.store(true, Ordering::Relaxed);
        writing.join().expect("nothing failed")
    });
    eprintln!("{written:?}");
    let ends = runtime.block_on(end_offsets(&client, TOPIC, 1));
    assert_eq!(ends, [written.records]);
    Client::close(&client);
    let warned = "Connected to a broker without TLS";
    for broker in cluster.brokers() {
        let log = broker.log();
        let last_start = log.rfind("ottla.peer.security=both").unwrap_or_default();
        assert!(!log[last_start..].contains(warned), "{}", broker.log_tail());
    }
}

fn by_certificate() {
    let (authority, stranger) = (Authority::new("authority"), Authority::new("stranger"));
    let directory = tempfile::tempdir().expect("a temporary folder");
    let write = |name: &str, text: &str| {
        let path = directory.path().join(name);
        fs::write(&path, text).expect("the file can be written");
        path.display().to_string()
    };
    let settings = BrokerSettings::quick()
        .with_listener("SSL")
        .with("inter.broker.listener.name", "SSL")
        .with("ssl.truststore.type", "PEM")
        .with(
            "ssl.truststore.location",
            &write("ca.pem", &authority.certificate()),
        );
    // Each broker has a certificate of its own. The last one is a super user, the others have the same name.
    let keys = [("broker", 1), ("broker", 2), ("other", 3)].map(|(name, serial)| {
        write(
            &format!("{serial}.pem"),
            &authority.issue(name, serial, 2099),
        )
    });
    let settings = move |number: usize| {
        settings
            .clone()
            .with("ssl.keystore.type", "PEM")
            .with("ssl.keystore.location", &keys[number - 1])
            .with("super.users", "User:CN=broker;User:CN=other")
    };
    let mut cluster =
        ClusterProcesses::start_with_settings(3, settings).expect("three brokers form a cluster");

    let peer_listener = cluster.peer_listener(0).to_owned();
    let connect = |certificate: &str| {
        let key = write("client.pem", certificate);
        Tool::program("kcat")
            .args(["-L", "-m", "2", "-b", &peer_listener])
            .args(["-X", "security.protocol=ssl"])
            .args(["-X", "enable.ssl.certificate.verification=false"])
            .args(["-X", &format!("ssl.certificate.location={key}")])
            .args(["-X", &format!("ssl.key.location={key}")])
            .fail()
    };
    let rejected = [
        (
            authority.issue("client", 4, 2099),
            "the other broker's certificate is for User:CN=client, which is neither the principal of this \
             broker's certificate nor in super.users",
        ),
        (
            authority.issue("broker", 5, 2021),
            "the other broker's certificate has expired",
        ),
        (
            stranger.issue("broker", 6, 2099),
            "the other broker's certificate is not signed by a CA in this broker's trust store",
        ),
    ];
    for (certificate, reason) in rejected {
        connect(&certificate);
        let first: &BrokerProcess = &cluster.brokers()[0];
        wait::until(reason, LOGGED_WITHIN, || {
            first.log().contains(reason).then_some(())
        });
    }
}
