//! A compressed batch that each reader needs several steps for, with one oversized record in its middle.

use ottla_client::TopicPartition;
use ottla_protocol::records::{BatchBuilder, Compression};
use ottla_tests::Suite;
use ottla_tests::endpoint::{TestEndpoint, status};
use ottla_tests::registry::RegistryClient;
use serde_json::Value;

use super::lake::Lake;
use crate::product::common::job_broker::JobBroker;
use crate::product::common::records::RecordAccess;

const COUNT: usize = 120;
const OVERSIZED: usize = 70;
const REASON: &str = "the record at offset 70 has 2000013 bytes when it is decompressed";

pub(crate) fn add(suite: &mut Suite) {
    suite.standalone("jobs_read_the_records_around_an_oversized_one", jobs);
    suite.standalone("people_read_the_records_around_an_oversized_one", people);
}

/// A JSON string.
fn value_of(number: usize) -> String {
    let length = if number == OVERSIZED {
        2_000_000
    } else {
        100_000 + number
    };
    format!("\"{}\"", "x".repeat(length - 2))
}

fn readable() -> impl Iterator<Item = usize> {
    (0..COUNT).filter(|it| *it != OVERSIZED)
}

/// The topic `in` has the batch.
fn start(settings: &[(&str, &str)]) -> (Lake, JobBroker) {
    let lake = Lake(tempfile::tempdir().unwrap());
    let broker = lake.broker(&[settings, &[("ottla.reader.record.bytes.max", "1048576")]].concat());
    let mut builder = BatchBuilder::new(Compression::Zstd);
    for number in 0..COUNT {
        let key = format!("k{number}");
        builder.push(
            -1,
            Some(key.as_bytes()),
            Some(value_of(number).as_bytes()),
            &[],
        );
    }
    let (access, batch) = (
        RecordAccess::at(&broker.0.bootstrap()),
        builder.build().unwrap(),
    );
    let (admin, partition) = (access.client.admin(), TopicPartition::new("in", 0));
    assert!(
        access
            .runtime
            .block_on(admin.append_batch(&partition, &batch))
            .is_ok()
    );
    (lake, broker)
}

fn jobs() {
    let rejected = value_of(90);
    let endpoint = TestEndpoint::start(move |request, _| {
        status(if request.body == rejected {
            "422 No"
        } else {
            "200 OK"
        })
    });
    let (lake, broker) = start(&[("ottla.push.allowed.urls", &endpoint.url)]);

    broker
        .function(
            "create f --topic in --to out --from earliest",
            ".value |= length",
        )
        .succeed();
    broker.expect_job("f", REASON);
    broker.run("job skip f --yes");
    let lengths = Vec::from_iter(readable().map(|it| (value_of(it).len() - 2).to_string()));
    broker.expect_values("out", &Vec::from_iter(lengths.iter().map(String::as_str)));

    // The letter of the rejected record fits only if it is compressed.
    broker.run(
        "topic create dlq.p -c max.message.bytes=20000 -c errors.deadletterqueue.group.enable=true",
    );
    broker.run(&format!(
        "push create p --topic in --url {} --from earliest",
        endpoint.url
    ));
    broker.wait_until_idle("p");
    assert!(readable().all(|it| endpoint.requests_with(&value_of(it)).len() == 1));
    broker.expect_reasons("dlq.p", &[REASON, "HTTP status 422"]);
    assert!(broker.values("dlq.p") == ["null".to_owned(), value_of(90)]);

    broker.run("capture create c --topic in --from earliest");
    let mut errors = lake.column(&broker, "_error");
    assert_eq!(errors.len(), COUNT);
    errors.retain(|it| it != "null");
    assert!(
        matches!(&errors[..], [only] if only.contains(REASON)),
        "{errors:?}"
    );
}

fn people() {
    let (lake, broker) = start(&[]);
    let all = Vec::from_iter((0..COUNT).map(value_of));
    assert!(broker.values("in") == all);

    let http = RegistryClient::of(&broker.0);
    let json = http.with("Accept: application/vnd.kafka.json.v2+json");
    let path =
        |offset| format!("/topics/in/partitions/0/records?offset={offset}&max_bytes=1000000");
    let mut read = Vec::new();
    while read.len() < COUNT {
        if read.len() == OVERSIZED {
            let response = json.send(&format!("GET {}", path(OVERSIZED)), &Value::Null);
            assert!(
                response.status == 500 && response.body.contains(REASON),
                "{response:?}"
            );
            read.push(value_of(OVERSIZED));
        }
        let page = json.get(&path(read.len()));
        read.extend(
            page.as_array()
                .unwrap()
                .iter()
                .map(|it| it["value"].to_string()),
        );
    }
    assert!(read == all);

    let page = http.send("GET /ui/topics/in/messages", &Value::Null).body;
    for text in ["k119", "k71", REASON, "k69"] {
        assert!(page.contains(text), "no {text}");
    }

    broker.run("config alter topic in --set ottla.key.index=latest");
    assert!(broker.run("get in k71").stdout.trim() == value_of(71));
    broker.expect_error("get in k70", REASON);

    broker.run("topic trim in --before 5 --yes");
    let file = lake.0.path().join("backup");
    broker.tool("backup --data").arg(&file).succeed();
    broker
        .tool("restore --topic in --as copy")
        .arg(&file)
        .succeed();
    assert!(broker.values("copy") == all[5..]);
}
