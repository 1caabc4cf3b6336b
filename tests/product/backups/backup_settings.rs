//! What restored records depend on: their topic's settings, and their schemas.

use ottla_client::ProducerRecord;
use ottla_client::admin::ConfigResource;
use ottla_tests::ports::free_port;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{
    BrokerKind, BrokerProcess, BrokerSettings, ClusterProcesses, Suite, folders, standalone_cases,
};
use serde_json::json;

use crate::product::common::records::RecordAccess;
use crate::product::common::run::{create_topic_with, json_lines, json_of, ottla_at, ottla_line};
use crate::product::common::tiered_topic::{DirectoryStore, eventually};

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        no_setting_rejects_or_deletes_restored_records,
        schemas_are_restored_from_and_to_the_right_registry,
        a_restore_does_not_lower_the_minimum_of_replicas,
    );
}

fn start(settings: BrokerSettings) -> BrokerProcess {
    BrokerProcess::start(BrokerKind::Ottla, settings).expect("the broker starts")
}

fn effective(access: &RecordAccess, topic: &str, name: &str) -> String {
    let (admin, topic) = (
        access.client.admin(),
        ConfigResource::Topic(topic.to_owned()),
    );
    let entries = access
        .runtime
        .block_on(admin.describe_configs(&topic, false));
    let entry = entries
        .expect("the topic exists")
        .into_iter()
        .find(|it| it.name == name);
    entry
        .and_then(|it| it.value)
        .expect("the config has a value")
}

fn no_setting_rejects_or_deletes_restored_records() {
    let stores = [DirectoryStore::new(), DirectoryStore::new()];
    let settings = BrokerSettings::quick()
        .with_store(&stores[0].url())
        .with("log.cleanup.policy", "compact")
        .with("log.retention.check.interval.ms", "3600000");
    let (source, target) = (&start(settings), &stores[1].broker());
    for line in [
        "config alter broker --default --set log.retention.ms=-1",
        "topic create state",
        "topic create expired -c cleanup.policy=delete -c retention.ms=604800000",
        "topic create forever -c cleanup.policy=delete",
        "topic create small -c cleanup.policy=delete -c internal.segment.bytes=2500",
        "topic create frozen -c cleanup.policy=delete -c remote.storage.enable=true \
         -c remote.log.copy.disable=true -c retention.ms=9000000000000 \
         -c local.retention.ms=9000000000000",
    ] {
        ottla_line(source, line).succeed();
    }
    let topics = ["state", "forever", "small", "frozen", "expired"];
    let old = RecordAccess::at(&source.bootstrap());
    for key in ["a", "b", "c"] {
        let records = topics.map(|topic| ProducerRecord {
            topic,
            timestamp: Some(1_000),
            key: Some(key.as_bytes()),
            value: Some(&[7; 1_000]),
            ..ProducerRecord::default()
        });
        old.write(&[], records);
    }
    // The source has no retention check before the backup.
    let directory = tempfile::tempdir().expect("there is room for a directory");
    let file = directory.path().join("settings.backup");
    ottla_line(source, "backup --data").arg(&file).succeed();
    let restore = |line: &str| ottla_line(target, line).arg(&file).succeed();

    // Without the old defaults, the records are older than the retention of the new cluster.

    restore("restore --topic forever --skip-config retention.ms --dry-run")
        .expect_error_text("so they are turned off")
        .expect_error_text("forever (retention.ms=604800000)");
    restore("restore --skip configs")
        .expect_error_text("state (cleanup.policy=compact, retention.ms=-1)");
    let dropped = "restore --topic expired --as dropped --keep-expired=false";
    restore(dropped).expect_error_text("delete restored records immediately");
    let new = RecordAccess::at(&target.bootstrap());
    for (topic, name, value) in [
        ("state", "cleanup.policy", "compact"),
        ("forever", "retention.ms", "-1"),
        ("expired", "retention.ms", "-1"),
        ("dropped", "retention.ms", "604800000"),
        ("small", "internal.segment.bytes", "2500"),
        ("frozen", "local.retention.ms", "9000000000000"),
    ] {
        eventually(topic, || effective(&new, topic, name) == value);
    }
    eventually(
        "retention deletes the records that the user gave up",
        || json_of(target, "topic describe dropped")[0]["partitions"][0]["start_offset"] == 3,
    );
    restore(&format!("{dropped} --resume"))
        .expect_error_text("has deleted 3 records")
        .expect_error_text(", 0 records");
    for topic in topics {
        assert_eq!(new.read(topic, 1)[0].len(), 3, "{topic}");
    }

    // This backup does not say whether its topic was compacted.
    ottla_line(source, "restore --topic orders --skip groups")
        .arg(folders::workspace().join("tests/product/upgrade/data/backup-format-1.backup"))
        .succeed()
        .expect_error_text("orders (cleanup.policy=compact)")
        .expect_error_text("schemas are not in the backup");
    assert_eq!(effective(&old, "orders", "cleanup.policy"), "delete");
}

fn schemas_are_restored_from_and_to_the_right_registry() {
    let address = format!("127.0.0.1:{}", free_port());
    let source = &start(BrokerSettings::quick().with("ottla.http.address", &address));
    // The system chooses the HTTP port of this broker, so its configs do not reveal it.
    let target = &start(BrokerSettings::quick());
    let (old, new) = (RegistryClient::of(source), RegistryClient::of(target));
    old.register("other-value", &avro_record("Other", &["age"]));
    create_topic_with(source, "prices", 1, "from before the validation\n");
    old.register("prices-value", &avro_record("Price", &["price"]));
    ottla_line(
        source,
        "config alter topic prices --set ottla.value.schema.validation=id",
    )
    .succeed();
    let directory = tempfile::tempdir().expect("there is room for a directory");
    let file = directory.path().join("schemas.backup");
    let run = |broker: &BrokerProcess, line: &str| ottla_line(broker, line).arg(&file);

    run(target, "backup --dry-run")
        .succeed()
        .expect_error_text("schemas are not in the backup");
    run(target, &format!("backup --registry {address}"))
        .fail()
        .expect_error_text("this is not the registry of cluster");
    let written = run(source, "backup --data --json").succeed();
    assert_eq!(json_lines(&written)[0]["schemas"], 2);
    run(target, "restore --dry-run")
        .fail()
        .expect_error_text("the schemas cannot be restored");
    let restore = format!("restore --registry {}", new.address);
    run(target, &restore).arg("--dry-run").succeed();
    let configured = format!("restore --dry-run -X schema.registry.url={}", new.address);
    run(target, &configured).succeed();
    assert_eq!(new.get("/subjects"), json!([]));
    run(target, &restore)
        .succeed()
        .expect_error_text("2 schemas, 1 record");
    let price = "/subjects/prices-value/versions/1";
    assert_eq!(new.get(price)["id"], 2);
    assert_eq!(new.get(price)["schema"], old.get(price)["schema"]);
    let access = RecordAccess::at(&target.bootstrap());
    eventually("validation is on again", || {
        effective(&access, "prices", "ottla.value.schema.validation") == "id"
    });

    run(source, "restore --topic prices --as other --dry-run")
        .fail()
        .expect_error_text("other-value already has schema ID 1");
    run(source, "restore --topic prices --as monday").succeed();
    assert_eq!(old.get("/subjects/monday-value/versions/1")["id"], 2);
}

fn a_restore_does_not_lower_the_minimum_of_replicas() {
    let source = start(BrokerSettings::quick().with("min.insync.replicas", "3"));
    ottla_line(&source, "topic create orders").succeed();
    let directory = tempfile::tempdir().expect("there is room for a directory");
    let file = directory.path().join("orders.backup");
    ottla_line(&source, "backup --skip schemas")
        .arg(&file)
        .succeed();
    let target = ClusterProcesses::start(2, BrokerSettings::quick()).expect("they start");
    let at = target.bootstrap();
    ottla_at(&at, "restore --replication-factor 2")
        .arg(&file)
        .succeed()
        .expect_error_text("orders (min.insync.replicas=2)");
    let new = RecordAccess::at(&at);
    eventually("the topic has the config", || {
        effective(&new, "orders", "min.insync.replicas") == "2"
    });
}
