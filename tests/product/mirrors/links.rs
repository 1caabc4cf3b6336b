//! Mirrors, what else a link copies, and a migration.

use ottla_tests::metrics_page::metric;
use ottla_tests::share_member::{ShareAnswer, ShareMember};
use ottla_tests::{BrokerKind, ClusterProcesses, Requirement, Suite};

use crate::product::common::link_site::{Site, settings, start, start_kind, with_authorizer};
use crate::product::common::records::RecordAccess;
use crate::product::common::run::{expect_numbers, json_lines, produce_numbers};
use crate::product::common::tiered_topic::eventually;

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("link_migrates_from_ottla", || migration(BrokerKind::Ottla));
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "link_migrates_from_kafka",
        || migration(BrokerKind::Kafka),
    );
    suite.standalone("link_moves_a_queue_from_ottla", || queue(BrokerKind::Ottla));
    suite.standalone_needing(
        &[Requirement::KafkaTools],
        "link_moves_a_queue_from_kafka",
        || queue(BrokerKind::Kafka),
    );
    suite.standalone(
        "link_continues_while_leaders_are_killed_on_both_sides",
        killed_leaders,
    );
    suite.standalone(
        "link_copies_acls_and_quotas_and_removes_only_its_own",
        security,
    );
    suite.standalone("link_copies_schemas_with_their_ids", schemas);
    suite.standalone(
        "link_with_a_prefix_in_each_direction_copies_nothing_twice",
        prefixes,
    );
    suite.standalone("link_copies_a_job_paused_with_its_position", jobs);
    suite.standalone(
        "link_authenticates_with_tls_and_scram_and_hides_its_secrets",
        secured,
    );
}

fn migration(kind: BrokerKind) {
    let ((_source, old), (mut broker, new)) = (start_kind(kind, settings()), start(settings()));
    old.run("topic create trimmed -c retention.ms=30d");
    // The records of its transactions have the timestamp 0.
    old.run("topic create paid -c retention.ms=-1");
    old.run("topic create stamped -c message.timestamp.type=LogAppendTime");
    old.run("topic create latest -c cleanup.policy=compact -c segment.ms=100 -c min.cleanable.dirty.ratio=0.01");
    produce_numbers(&old.0, "trimmed", 0..1000);
    old.run("topic trim trimmed --before 700 --yes");
    old.run("produce stamped --value one -z zstd");
    for (id, commits) in [("kept", true), ("aborted", false), ("last", true)] {
        old.transaction(id, "paid", Some(commits));
    }
    [0..50, 10..20, 0..50]
        .into_iter()
        .for_each(|it| produce_numbers(&old.0, "latest", it));
    eventually("the source is compacted", || {
        old.run("produce latest --key k --value v");
        old.values("latest").iter().filter(|it| *it != "v").count() == 50
    });
    old.run("config alter topic latest --set min.compaction.lag.ms=1d");
    old.run("consume trimmed -f earliest -g billing -n 10");

    new.link_to(&old, "");
    ["trimmed", "stamped", "paid"]
        .into_iter()
        .for_each(|it| new.expect_records_of(&old, it));
    new.wait_until_caught_up();
    new.run(&format!("link verify dr --source {}", old.0))
        .expect_text("equal");
    let verified = json_lines(&new.run("link verify dr --topic trimmed --json"));
    assert_eq!(verified[0]["equal"], 300);
    new.run("config describe topic trimmed")
        .expect_text("2592000000");
    new.expect_error("produce paid --value x", "read-only mirror of link dr");
    new.expect_error("topic trim paid --before 1 --yes", "POLICY_VIOLATION");
    new.expect_error("link delete dr --yes", "still has mirrors");
    assert_eq!(
        metric(&broker, r#"ottla_link_lag_records{link="dr"}"#),
        Ok(0.0)
    );

    // The state of a mirror survives both kinds of restart.
    broker.restart().expect("the broker restarts");
    old.run("topic create later -p 2");
    old.run("config alter topic trimmed --yes --unset retention.ms");
    produce_numbers(&old.0, "later", 0..100);
    new.expect_records_of(&old, "later");
    broker.kill();
    broker.start_again().expect("the broker starts again");
    old.run("consume trimmed -g billing -n 5");
    // A rehearsal reads records that the application in the source has yet to process.
    eventually("the offset is copied", || {
        new.offset_of("billing") == Some(715)
    });
    new.run("consume trimmed -g billing -n 100");
    let ahead = "group billing is at offset 815 of trimmed-0 here, but at 715 in the source";
    new.expect_error("link promote dr --idle 500ms", ahead);
    new.run("link promote dr --idle 500ms --offsets source")
        .expect_error_text("promoted 5 topics");
    assert!(
        !new.run("config describe topic trimmed")
            .stdout
            .contains("2592000000")
    );
    assert_eq!(new.offset_of("billing"), Some(715));
    new.run("produce paid --value here");
    assert_eq!(new.values("paid"), ["kept", "last", "here"]);
    old.run("produce paid --value forgotten");
    new.wait_for(
        "link describe dr",
        "the source has records in paid-0 from offset 6 on",
    );
    new.run("link delete dr --yes");
    broker.restart().expect("the broker restarts");
    new.run("produce paid --value later");
}

/// The share group must not get the aborted record, nor the acknowledged ones without a warning.
fn queue(kind: BrokerKind) {
    let ((source, old), (broker, new)) = (start_kind(kind, settings()), start(settings()));
    produce_numbers(&old.0, "work", 0..10);
    old.run("config alter group workers --set share.auto.offset.reset=earliest --set share.isolation.level=read_committed");
    let mut worker = ShareMember::join(&source, "workers", "work");
    worker.answer(10, |_| ShareAnswer::Accept);
    worker.leave();
    old.transaction("aborted", "work", Some(false));
    old.run("produce work --value new");
    new.link_to(&old, "");
    let promoted = new.run("link promote dr --idle 500ms");
    new.run("config describe group workers")
        .expect_text("read_committed");
    let access = RecordAccess::at(&new.0);
    let offsets = access
        .runtime
        .block_on(access.client.admin().share_offsets("workers"));
    let start = offsets.expect("the group is copied").pop_first();
    let start = start.and_then(|it| it.1.start).expect("it has a start").0;
    if start < 10 {
        promoted.expect_error_text("workers");
    }
    let mut worker = ShareMember::join(&broker, "workers", "work");
    worker.answer(10 - start + 1, |offset| {
        assert_ne!(offset, 10, "the aborted record is delivered");
        ShareAnswer::Accept
    });
}

fn killed_leaders() {
    let mut clusters =
        [0; 2].map(|_| ClusterProcesses::start(3, settings()).expect("the cluster starts"));
    let [old, new] = clusters.each_ref().map(|it| Site(it.bootstrap()));
    old.run("topic create t -p 3 -r 3");
    new.link_to(&old, "");
    for round in 0..4 {
        let broker = &mut clusters[round as usize % 2].brokers()[round as usize % 3];
        produce_numbers(&old.0, "t", round * 400..round * 400 + 200);
        broker.kill();
        produce_numbers(&old.0, "t", round * 400 + 200..(round + 1) * 400);
        new.expect_records_of(&old, "t");
        broker.start_again().expect("the broker starts again");
    }
    new.run("link promote dr --idle 500ms");
    produce_numbers(&new.0, "t", 1600..1700);
    expect_numbers(&new.0, "t", 0..1700);
}

fn security() {
    let ((_source, old), (_broker, new)) = (start(with_authorizer()), start(with_authorizer()));
    for (site, user) in [
        (&old, "ann"),
        (&old, "both"),
        (&new, "both"),
        (&new, "local"),
    ] {
        site.run(&format!(
            "acl create --allow User:{user} --operation read --topic orders"
        ));
    }
    old.run("user create ann");
    old.run("quota set --user ann --producer-byte-rate 1000");
    new.link_to(&old, "--acls --quotas");
    new.wait_for("acl list", "User:ann");
    new.wait_for("quota list --json", "1000");
    new.run("link describe dr")
        .expect_text("`ottla user create`: ann");
    old.run("acl delete --topic orders --yes");
    old.run("quota delete --user ann");
    eventually("the copies are removed", || {
        !new.run("acl list").stdout.contains("User:ann")
            && !new.run("quota list --json").stdout.contains("ann")
    });
    new.run("acl list")
        .expect_text("User:both")
        .expect_text("User:local");
}

fn schemas() {
    let ((source, old), (broker, new)) = (start(settings()), start(settings()));
    let [old_url, new_url] = [&source, &broker].map(|it| {
        format!(
            "http://{}",
            ottla_tests::metrics_page::http_address(it).expect("the log names it")
        )
    });
    let register = |site: &Site, url: &str, subject: &str| {
        site.tool(&format!(
            "schema register {subject} - --type avro --registry {url}"
        ))
    };
    register(&old, &old_url, "first")
        .stdin(r#""int""#)
        .succeed();
    register(&old, &old_url, "second")
        .stdin(r#""string""#)
        .succeed();
    let export = old
        .run(&format!("schema export --registry {old_url}"))
        .stdout;
    old.tool("produce _schemas -k \t").stdin(export).succeed();
    new.link_to(&old, "--schemas");
    new.wait_for(&format!("schema get --id 2 --registry {new_url}"), "string");
    register(&new, &new_url, "own")
        .stdin(r#""long""#)
        .fail()
        .expect_error_text("read-only while link dr");
    register(&old, &old_url, "third")
        .stdin(r#""double""#)
        .succeed();
    new.run(&format!("link alter dr --source-registry {old_url}"));
    new.wait_for(&format!("schema get --id 3 --registry {new_url}"), "double");
    new.run("link promote dr --idle 100ms");
    register(&new, &new_url, "own")
        .stdin(r#""long""#)
        .succeed()
        .expect_text("0001");
}

fn prefixes() {
    let ((_one, eu), (_other, us)) = (start(settings()), start(settings()));
    eu.run("produce orders --value eu");
    us.run("produce orders --value us");
    us.run(&format!(
        "link create dr --source {} --topic * --prefix eu.",
        eu.0
    ));
    eu.run(&format!(
        "link create dr --source {} --topic * --prefix us.",
        us.0
    ));
    us.run("link alter dr --rate 10M");
    eventually("both sides have both records", || {
        us.values("eu.orders") == ["eu"] && eu.values("us.orders") == ["us"]
    });
    [&eu, &us]
        .into_iter()
        .for_each(|it| assert_eq!(it.link()["topics"].as_array().map(Vec::len), Some(1)));
}

fn jobs() {
    let ((_source, old), (_broker, new)) = (start(settings()), start(settings()));
    old.run("topic create now");
    old.run("topic create later -c ottla.forward.to=now");
    old.run("produce later --value delivered");
    eventually("it is delivered", || old.values("now") == ["delivered"]);
    old.run("job pause forward.later");
    old.run("produce later --value pending");
    new.link_to(&old, "");
    new.wait_for("job list", "paused");
    new.run("link promote dr --idle 100ms");
    assert_eq!(new.values("now"), ["delivered"]);
    new.run("job resume forward.later");
    eventually("only the pending record is delivered", || {
        new.values("now") == ["delivered", "pending"]
    });
}

fn secured() {
    let file = |name: &str| {
        format!(
            "{}/crates/security/tests/key_stores/{name}",
            ottla_tests::folders::workspace().display()
        )
    };
    let source_settings = settings()
        .with_listener("SASL_SSL")
        .with("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .with("listener.name.sasl_ssl.ssl.client.auth", "required")
        .with("ssl.keystore.location", &file("plain.pem"))
        .with("ssl.keystore.type", "PEM")
        .with("ssl.truststore.location", &file("ca.pem"))
        .with("ssl.truststore.type", "PEM");
    let ((source, old), (broker, new), folder) = (
        start(source_settings),
        start(settings()),
        tempfile::tempdir().expect("there is room"),
    );
    let password = old.run("user create linker").stdout.trim().to_owned();
    old.run("produce orders --value one");
    let config = |password: &str| {
        let (path, keys, trust) = (
            folder.path().join("source.properties"),
            file("key.jks"),
            file("trust.p12"),
        );
        let text = format!(
            "security.protocol=SASL_SSL\r\nsasl.mechanism=SCRAM-SHA-256\r\nsasl.username=linker\r\nsasl.password={password}\r\n\
             ssl.keystore.location={keys}\r\nssl.keystore.password=secret\r\nssl.key.password=key-secret\r\nssl.truststore.location={trust}\r\nssl.truststore.password=secret\r\n"
        );
        std::fs::write(&path, text).expect("there is room");
        format!(
            "--source {} --source-config {}",
            source.bootstrap_with("SASL_SSL"),
            path.display()
        )
    };
    new.expect_error(
        &format!("link create dr --topic * {}", config("wrong")),
        "authentication failed",
    );
    new.run(&format!("link create dr --topic * {}", config(&password)));
    new.expect_records_of(&old, "orders");
    let described = new
        .run("link describe dr")
        .expect_text("sasl.password=(hidden)")
        .stdout
        .clone();
    let metadata = broker.partition_directory("__cluster_metadata", 0);
    let dumped = crate::product::common::run::offline(&["dump", "--records"])
        .arg(metadata)
        .succeed()
        .expect_text("sasl.password")
        .stdout
        .clone();
    assert!(
        [described, dumped, broker.log()]
            .iter()
            .all(|it| !it.contains(&password) && !it.contains("PRIVATE KEY"))
    );

    new.run(&format!("link alter dr {}", config("wrong")))
        .expect_error_text("authentication failed");
    new.wait_for("link describe dr", "orders-0: cannot read from the source");
    new.run(&format!("link alter dr --source {}", old.0));
    assert!(new.link()["configs"].get("sasl.password").is_none());
}
