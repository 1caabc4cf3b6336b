//! The Java client and librdkafka authenticate with tickets from MIT Kerberos. Each case has a realm and a broker of its
//! own, with settings that also work for Kafka.

mod kdc;

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use ottla_tests::folders::key_store;
use ottla_tests::metrics_page::metric;
use ottla_tests::{BrokerKind, BrokerProcess, BrokerSettings, Requirement, Suite, Tool, wait};

use kdc::{Kdc, REALM};

const SERVICE: &str = "kafka/localhost";
const LISTENER: &str = "SASL_PLAINTEXT";
const DEFAULT_TYPE: &str = "aes256-cts-hmac-sha1-96";

pub(crate) fn suite() -> Suite {
    let programs = ["kcat", "krb5kdc", "kadmin.local", "kinit"].map(Requirement::Program);
    let mut suite = Suite::new(&[&programs[..], &[Requirement::KafkaTools]].concat());
    for (name, encryption_type, protocol) in [
        ("aes256_sha1", DEFAULT_TYPE, "SASL_SSL"),
        ("aes128_sha1", "aes128-cts-hmac-sha1-96", LISTENER),
        ("aes256_sha2", "aes256-cts-hmac-sha384-192", LISTENER),
        ("aes128_sha2", "aes128-cts-hmac-sha256-128", LISTENER),
    ] {
        suite.case(
            &format!("java_and_librdkafka_produce_and_consume_with_{name}"),
            move |shared| {
                produce_and_consume(&Realm::start(
                    shared.kind(),
                    encryption_type,
                    protocol,
                    |_, it| it,
                ));
            },
        );
    }
    suite.case("acls_apply_to_mapped_names_with_a_jaas_file", |shared| {
        mapped_names(shared.kind())
    });
    suite.case(
        "a_new_key_and_a_renewed_session_need_no_restart",
        |shared| rotation(shared.kind()),
    );
    suite.case("a_recorded_exchange_is_rejected", |shared| {
        replay(shared.kind())
    });
    suite.standalone("an_unusable_keytab_stops_the_start", unusable_keytab);
    suite
}

struct Realm {
    kdc: Kdc,
    broker: BrokerProcess,
    protocol: &'static str,
}

impl Realm {
    fn start(
        kind: BrokerKind,
        encryption_type: &str,
        protocol: &'static str,
        change: impl FnOnce(&Kdc, BrokerSettings) -> BrokerSettings,
    ) -> Realm {
        let kdc = Kdc::start(encryption_type);
        kdc.add(SERVICE);
        kdc.add("ann");
        let jaas = format!(
            "listener.name.{}.gssapi.sasl.jaas.config",
            protocol.to_lowercase()
        );
        let mut settings = BrokerSettings::quick()
            .with_listener(protocol)
            .with("sasl.enabled.mechanisms", "GSSAPI")
            .with("sasl.kerberos.service.name", "kafka")
            .with(&jaas, &kdc.login_module(SERVICE))
            .with("ssl.keystore.location", &key_store("keytool.p12"))
            .with("ssl.keystore.password", "secret")
            .with("group.initial.rebalance.delay.ms", "0");
        settings
            .launch
            .environment
            .push(("JDK_JAVA_OPTIONS".to_owned(), kdc.java_option()));
        let broker = BrokerProcess::start(kind, change(&kdc, settings)).unwrap();
        Realm {
            kdc,
            broker,
            protocol,
        }
    }

    fn java(&self, class: &str, principal: &str) -> Tool {
        self.java_at(&self.broker.bootstrap_with(self.protocol), class, principal)
    }

    fn java_at(&self, address: &str, class: &str, principal: &str) -> Tool {
        let settings = format!(
            "security.protocol={}\nsasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\nsasl.jaas.config={}\n\
             ssl.truststore.location={}\nssl.truststore.password=secret\n",
            self.protocol,
            self.kdc.login_module(principal),
            key_store("trust.jks"),
        );
        let file = self.kdc.file("client.properties");
        fs::write(&file, settings).unwrap();
        Tool::kafka(&format!("org.apache.kafka.tools.{class}"))
            .args(["--bootstrap-server", address, "--command-config"])
            .arg(file)
            .env("JDK_JAVA_OPTIONS", self.kdc.java_option())
    }

    /// Each run gets new tickets.
    fn kcat(&self, principal: &str, service: &str) -> Tool {
        static RUNS: AtomicU32 = AtomicU32::new(0);
        let settings = [
            format!("security.protocol={}", self.protocol),
            format!("ssl.ca.location={}", key_store("ca.pem")),
            format!("sasl.kerberos.service.name={service}"),
            format!("sasl.kerberos.keytab={}", self.kdc.keytab(principal)),
            format!("sasl.kerberos.principal={principal}@{REALM}"),
            "sasl.mechanism=GSSAPI".to_owned(),
            "broker.address.family=v4".to_owned(),
        ];
        let tickets = self
            .kdc
            .file(&format!("tickets-{}", RUNS.fetch_add(1, Ordering::Relaxed)));
        Tool::program("kcat")
            .args(["-b", &self.broker.bootstrap_with(self.protocol)])
            .args(settings.iter().flat_map(|it| ["-X", it]))
            .env("KRB5_CONFIG", self.kdc.file("krb5.conf"))
            .env("KRB5CCNAME", tickets)
    }

    /// Only Ottla's log is checked.
    fn expect_log(&self, text: &str) {
        if self.broker.kind() == BrokerKind::Ottla {
            let logged = wait::poll(Duration::from_secs(20), || {
                self.broker.log().contains(text).then_some(())
            });
            assert!(
                logged.is_some(),
                "not logged: {text}\n{}",
                self.broker.log_tail()
            );
        }
    }
}

/// librdkafka asks the broker to prove that it has the key, and the Java client does not.
fn produce_and_consume(realm: &Realm) {
    let kcat = || realm.kcat("ann", "kafka");
    kcat()
        .args(["-P", "-t", "orders"])
        .stdin("from librdkafka\n")
        .succeed();
    realm
        .java("ConsoleProducer", "ann")
        .args(["--topic", "orders"])
        .stdin("from Java\n")
        .succeed();
    let both = ["from librdkafka", "from Java"];
    kcat()
        .args(["-C", "-t", "orders", "-e", "-q"])
        .succeed()
        .expect_lines(&both);
    realm
        .java("consumer.ConsoleConsumer", "ann")
        .args([
            "--topic",
            "orders",
            "--from-beginning",
            "--max-messages",
            "2",
            "--timeout-ms",
            "60000",
        ])
        .succeed()
        .expect_lines(&both);
}

fn mapped_names(kind: BrokerKind) {
    let realm = Realm::start(kind, DEFAULT_TYPE, LISTENER, |kdc, mut settings| {
        let file = kdc.file("jaas.conf");
        fs::write(
            &file,
            format!(
                "sasl_plaintext.KafkaServer {{\n  {}\n}};\n",
                kdc.login_module(SERVICE)
            ),
        )
        .unwrap();
        let options = format!(
            "{} -Djava.security.auth.login.config={}",
            kdc.java_option(),
            file.display()
        );
        settings.launch.environment = ["KAFKA_OPTS", "JDK_JAVA_OPTIONS"]
            .map(|it| (it.to_owned(), options.clone()))
            .into();
        settings
            .configs
            .retain(|(name, _)| !name.ends_with("sasl.jaas.config"));
        settings
            .with(
                "sasl.kerberos.principal.to.local.rules",
                "RULE:[2:$1@$0](Billing@OTTLA.TEST)s/@.*/-service//L,RULE:[1:$1]",
            )
            .with(
                "authorizer.class.name",
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            )
            .with("super.users", "User:ANONYMOUS;User:billing-service")
    });
    for principal in ["Billing/host", "web/host", "other/localhost"] {
        realm.kdc.add(principal);
    }
    let produce = |principal, service| {
        realm
            .kcat(principal, service)
            .args(["-P", "-t", "orders"])
            .stdin("one\n")
    };
    produce("Billing/host", "kafka").succeed();
    produce("ann", "kafka")
        .fail()
        .expect_error_text("Topic authorization failed");
    realm.expect_log("User:ann");
    produce("web/host", "kafka").fail();
    realm.expect_log("no rule in sasl.kerberos.principal.to.local.rules applies to the client's principal (mechanism GSSAPI, user \"web/host@OTTLA.TEST\")");
    produce("Billing/host", "other").fail();
    realm.expect_log(
        "the ticket is for \"other/localhost@OTTLA.TEST\", which is not the broker's principal",
    );
}

fn rotation(kind: BrokerKind) {
    let realm = Realm::start(kind, DEFAULT_TYPE, LISTENER, |_, it| {
        it.with("connections.max.reauth.ms", "2000")
    });
    let list = || realm.kcat("ann", "kafka").arg("-L");
    list().succeed();
    realm
        .kdc
        .export_new_key(SERVICE, &realm.kdc.keytab("elsewhere"));
    list().fail();
    realm.expect_log(
        "no key in the broker's keytab decrypts the ticket (encryption type 18, key version 3)",
    );
    realm
        .kdc
        .export_new_key(SERVICE, &realm.kdc.keytab(SERVICE));
    list().succeed();
    realm
        .java("ProducerPerformance", "ann")
        .args([
            "--topic",
            "orders",
            "--num-records",
            "12",
            "--record-size",
            "1",
            "--throughput",
            "2",
        ])
        .args([
            "--command-property",
            "retries=0",
            "enable.idempotence=false",
            "--print-metrics",
        ])
        .succeed()
        .expect_text("12 records sent")
        .lines()
        .into_iter()
        .find(|line| {
            line.contains("successful-reauthentication-total") && !line.ends_with(": 0.000")
        })
        .expect("the producer has authenticated again");
}

fn replay(kind: BrokerKind) {
    let realm = Realm::start(kind, DEFAULT_TYPE, LISTENER, |_, it| {
        it.with("ottla.http.authentication", "none")
    });
    let broker = realm
        .broker
        .bootstrap_with(LISTENER)
        .replace("localhost", "127.0.0.1");
    let relay = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("localhost:{}", relay.local_addr().unwrap().port());
    let target = broker.clone();
    let recording = std::thread::spawn(move || record(&relay, &target));
    realm
        .java_at(&address, "TopicCommand", "ann")
        .arg("--list")
        .succeed();
    let recorded = recording.join().unwrap();

    let mut again = TcpStream::connect(&broker).unwrap();
    again
        .set_read_timeout(Some(Duration::from_secs(60)))
        .unwrap();
    again.write_all(&recorded).unwrap();
    let mut responses = Vec::new();
    // The broker closes the connection with requests unread, which resets it.
    let _ = again.read_to_end(&mut responses);
    assert!(
        !String::from_utf8_lossy(&responses).contains("localhost"),
        "the metadata was sent"
    );
    realm.expect_log("the client's authenticator has been used before");
    if kind == BrokerKind::Ottla {
        assert!(metric(&realm.broker, "ottla_kerberos_replay_cache_entries").unwrap() >= 1.0);
    }
}

/// Passes one connection on to the broker, and returns what the client has sent.
fn record(relay: &TcpListener, broker: &str) -> Vec<u8> {
    let (mut client, _) = relay.accept().unwrap();
    let mut server = TcpStream::connect(broker).unwrap();
    let (mut from, mut to) = (server.try_clone().unwrap(), client.try_clone().unwrap());
    std::thread::spawn(move || std::io::copy(&mut from, &mut to));
    let (mut recorded, mut buffer) = (Vec::new(), [0; 4096]);
    while let Ok(length @ 1..) = client.read(&mut buffer) {
        recorded.extend(&buffer[..length]);
        server.write_all(&buffer[..length]).unwrap();
    }
    let _ = server.shutdown(Shutdown::Both);
    recorded
}

fn unusable_keytab() {
    let kdc = Kdc::start(DEFAULT_TYPE);
    kdc.add("ann");
    let login = kdc
        .login_module("ann")
        .replace("principal=\"ann", "principal=\"kafka/localhost");
    let settings = BrokerSettings::quick().with_listener(LISTENER).with(
        "listener.name.sasl_plaintext.gssapi.sasl.jaas.config",
        &login,
    );
    let failure = BrokerProcess::start(BrokerKind::Ottla, settings.clone())
        .err()
        .unwrap();
    let reason = "ann.keytab: the keytab has no key for kafka/localhost@OTTLA.TEST; it has keys for [\"ann@OTTLA.TEST\"]";
    assert!(failure.contains(reason), "{failure}");
    // Clients of other mechanisms are served meanwhile.
    let broker = BrokerProcess::start(
        BrokerKind::Ottla,
        settings.with("sasl.enabled.mechanisms", "GSSAPI,SCRAM-SHA-512"),
    )
    .unwrap();
    assert!(broker.log().contains("GSSAPI clients cannot authenticate"));
}
