//! Consumers: their groups, positions and commits.

use ottla_client::admin::NewPartitions;
use ottla_tests::wait;
use ottla_tests::{Suite, standalone_cases};
use serde_json::{Value, json};

use crate::product::gateway::run::{
    HttpConsumer, NO_BODY, PATIENCE, each, in_format, post, settings, start, start_with,
    wait_for_metric,
};

fn by_hand() -> Value {
    json!({"auto.commit.enable": "false"})
}

fn partition_0() -> Value {
    json!({"partitions": [{"topic": "t", "partition": 0}]})
}

fn at(offset: i64) -> Value {
    json!({"offsets": [{"topic": "t", "partition": 0, "offset": offset}]})
}

pub(super) fn add(suite: &mut Suite) {
    standalone_cases!(suite;
        a_consumer_joins_reads_commits_and_leaves,
        records_are_committed_automatically_once_the_client_has_asked_for_more,
        an_idle_consumer_leaves_its_group_without_committing_its_last_records,
        members_share_partitions_and_hand_them_over_without_repeating_records,
        a_subscription_follows_new_and_deleted_topics_and_new_partitions,
        assigned_partitions_are_read_from_where_the_client_says,
        wrong_requests_about_consumers_have_confluents_numbers,
        a_broker_that_stops_takes_its_consumers_out_of_their_groups,
    );
}

fn a_consumer_joins_reads_commits_and_leaves() {
    let (_broker, http, kafka) = start();
    post(&http, "t", [10, 11, 12]);
    let consumer = HttpConsumer::new(&http, "g", &by_hand()).subscribed("t");
    assert_eq!(consumer.get("/subscription"), json!({"topics": ["t"]}));
    assert_eq!(
        consumer.records(3)[2],
        json!({"topic": "t", "key": null, "value": 12, "partition": 0, "offset": 2})
    );
    assert_eq!(consumer.get("/assignments"), partition_0());
    assert_eq!(consumer.get("/records?timeout=10"), json!([]));
    assert_eq!((kafka.member_count("g"), kafka.committed("g")), (1, vec![]));
    let committed = || http.succeed(&consumer.line("GET /offsets"), &partition_0());
    assert_eq!(committed(), json!({"offsets": []}));
    consumer.change("POST /offsets", NO_BODY);
    assert_eq!(kafka.committed("g"), [3]);
    let mut first = at(0);
    first["offsets"][0]["metadata"] = json!("note");
    consumer.change("POST /offsets", &first);
    first["offsets"][0]["offset"] = json!(1);
    assert_eq!(committed(), first);
    consumer.change("DELETE", NO_BODY);
    consumer.fail("GET /records", NO_BODY, 40403);
    assert_eq!(
        (kafka.member_count("g"), kafka.committed("g")),
        (0, vec![1])
    );
    let next = HttpConsumer::new(&http, "g", NO_BODY).subscribed("t");
    assert_eq!(next.values(2), [11, 12]);
    next.change("DELETE /subscription", NO_BODY);
    assert_eq!(next.get("/subscription"), json!({"topics": []}));
    assert_eq!(
        (kafka.member_count("g"), kafka.committed("g")),
        (0, vec![3])
    );
}

fn records_are_committed_automatically_once_the_client_has_asked_for_more() {
    let (_broker, http, kafka) = start();
    post(&http, "t", [10, 11]);
    let consumer = HttpConsumer::new(&http, "g", NO_BODY).subscribed("t");
    assert_eq!(consumer.values(2), [10, 11]);
    post(&http, "t", [12]);
    assert_eq!(consumer.values(1), [12]);
    let has_committed = || (kafka.committed("g") == [2]).then_some(());
    wait::until("it commits", PATIENCE, has_committed);
}

fn an_idle_consumer_leaves_its_group_without_committing_its_last_records() {
    let (_broker, http, kafka) =
        start_with(settings().with("ottla.gateway.consumer.idle.ms", "1000"));
    post(&http, "t", [10]);
    // On a slow machine, it may expire between two of these requests.
    let consumer = wait::until("a consumer reads", PATIENCE, || {
        let consumer = HttpConsumer::new(&http, "g", NO_BODY);
        http.send(
            &consumer.line("POST /subscription"),
            &json!({"topics": ["t"]}),
        );
        let read = http.send(&consumer.line("GET /records?timeout=30000"), NO_BODY);
        (read.json()[0]["value"] == 10).then_some(consumer)
    });
    wait::until("it leaves", PATIENCE, || {
        (kafka.member_count("g") == 0).then_some(())
    });
    wait_for_metric(&http, "ottla_gateway_expired_consumers_total", |it| {
        it > 0.0
    });
    consumer.fail("GET /subscription", NO_BODY, 40403);
    assert_eq!(kafka.committed("g"), [0]);
}

fn members_share_partitions_and_hand_them_over_without_repeating_records() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 2, &[]);
    let post_to_both =
        |value| (0..2).for_each(|it| post(&http, &format!("t/partitions/{it}"), [value]));
    post_to_both(1);
    let first = HttpConsumer::new(&http, "g", NO_BODY).subscribed("t");
    assert_eq!(first.values(2), [1, 1]);
    let second = HttpConsumer::new(&http, "g", NO_BODY).subscribed("t");
    wait::until("the first gives one up", PATIENCE, || {
        assert_eq!(first.get("/records?timeout=50"), json!([]));
        (second.partitions().len() == 1).then_some(())
    });
    assert_ne!(first.partitions(), second.partitions());
    post_to_both(2);
    assert_eq!([first.values(1), second.values(1)], [[2], [2]]);
    first.change("DELETE", NO_BODY);
    post_to_both(3);
    assert_eq!(second.values(2), [3, 3]);
}

fn a_subscription_follows_new_and_deleted_topics_and_new_partitions() {
    let (_broker, http, kafka) = start();
    post(&http, "a1", [1]);
    post(&http, "b", [2]);
    let consumer = HttpConsumer::new(&http, "g", NO_BODY);
    consumer.change("POST /subscription", &json!({"topic_pattern": "a.*"}));
    assert_eq!(consumer.values(1), [1]);
    assert_eq!(consumer.get("/subscription"), json!({"topics": ["a1"]}));
    consumer.fail("POST /subscription", &json!({"topic_pattern": "("}), 40002);
    let too_long = json!({"topic_pattern": "a".repeat(100_000)});
    consumer.fail("POST /subscription", &too_long, 422);
    let consumer = consumer.subscribed("b");
    assert_eq!(consumer.values(1), [2]);

    let admin = kafka.client.admin();
    let more = [NewPartitions {
        topic: "b".into(),
        total: 2,
        ..NewPartitions::default()
    }];
    let added = kafka
        .runtime
        .block_on(admin.create_partitions(&more, false));
    added.unwrap().remove(0).unwrap();
    post(&http, "b/partitions/1", [3]);
    assert_eq!(consumer.values(1), [3]);
    let deleted = kafka.runtime.block_on(admin.delete_topics(&["b"]));
    deleted.unwrap().remove(0).unwrap();
    wait::until("its partitions are gone", PATIENCE, || {
        assert_eq!(consumer.get("/records?timeout=50"), json!([]));
        consumer.partitions().is_empty().then_some(())
    });
    post(&http, "b", [4]);
    assert_eq!(consumer.values(1), [4]);
}

fn assigned_partitions_are_read_from_where_the_client_says() {
    let (_broker, http, kafka) = start();
    post(&http, "t", [10, 11, 12]);
    let consumer = HttpConsumer::new(&http, "g", &json!({"auto.offset.reset": null}));
    consumer.change("POST /assignments", &partition_0());
    post(&http, "t", [13]);
    assert_eq!(consumer.values(1), [13]);
    consumer.change("POST /positions", &at(1));
    let page = || each(&consumer.get("/records?max_bytes=4&timeout=30000"), "value");
    assert_eq!([page(), page()], [vec![11, 12], vec![13]]);
    consumer.change("POST /positions/beginning", &partition_0());
    assert_eq!(page(), [10, 11]);
    consumer.change("POST /positions/end", &partition_0());
    consumer.change("POST /offsets", NO_BODY);
    assert_eq!(kafka.committed("g"), [4]);

    // A record that is no JSON holds the consumer until it goes past it.
    kafka.write_value("t", b"no JSON");
    post(&http, "t", [15]);
    for _ in 0..2 {
        let why = consumer.fail("GET /records?timeout=30000", NO_BODY, 40601);
        assert!(why.contains("offset 4 of t-0"), "{why}");
    }
    consumer.change("POST /positions", &at(5));
    assert_eq!(consumer.values(1), [15]);

    let strict = HttpConsumer::new(&http, "other", &json!({"auto.offset.reset": "none"}));
    strict.change("POST /assignments", &partition_0());
    strict.fail("GET /records", NO_BODY, 40903);
    strict.change("POST /positions", &at(99));
    strict.fail("GET /records?timeout=30000", NO_BODY, 40903);
    let lenient = HttpConsumer::new(&http, "other", NO_BODY);
    lenient.change("POST /assignments", &partition_0());
    lenient.change("POST /positions", &at(99));
    assert_eq!(lenient.values(4), [10, 11, 12, 13]);
}

fn wrong_requests_about_consumers_have_confluents_numbers() {
    let (_broker, http, kafka) = start();
    kafka.create("t", 1, &[]);
    for settings in [
        json!({"format": "xml"}),
        json!({"auto.offset.reset": "middle"}),
        json!({"auto.commit.enable": 1}),
        json!({"fetch.min.bytes": "many"}),
        json!({"consumer.request.timeout.ms": -5}),
        json!({"session.timeout.ms": 1}),
        json!({"name": ""}),
    ] {
        http.fail("POST /consumers/g", &settings, 42204);
    }
    http.fail(
        &format!("POST /consumers/{}", "g".repeat(256)),
        NO_BODY,
        42204,
    );
    http.fail("POST /consumers/g", &json!([]), 422);
    http.fail("DELETE /consumers/g/instances/none", NO_BODY, 40403);
    let named = json!({"name": "a/b c", "fetch.min.bytes": -1});
    let consumer = HttpConsumer::new(&http, "g%2F1", &named);
    assert_eq!(consumer.path, "/consumers/g%2F1/instances/a%2Fb%20c");
    http.fail("POST /consumers/g%2F1", &named, 40902);
    let partition = |topic, number| json!({"partitions": [{"topic": topic, "partition": number}]});
    for (line, body, code) in [
        ("GET /records", Value::Null, 40903),
        ("POST /subscription", json!({}), 40903),
        (
            "POST /subscription",
            json!({"topics": ["t"], "topic_pattern": "t"}),
            40903,
        ),
        ("POST /subscription", json!({"topics": "t"}), 422),
        (
            "POST /subscription",
            json!({"topics": ["t".repeat(300_000)]}),
            413,
        ),
        ("POST /assignments", partition("none", 0), 40401),
        ("POST /assignments", partition("t", 1), 40402),
        ("POST /positions", at(0), 40903),
        ("POST /positions", at(-1), 422),
        ("POST /positions/end", partition_0(), 40903),
        ("POST /offsets", at(i64::MAX), 422),
        ("GET /offsets", Value::Null, 422),
    ] {
        consumer.fail(line, &body, code);
    }
    consumer.change("POST /assignments", &partition_0());
    consumer.fail("POST /subscription", &json!({"topics": ["t"]}), 40903);
    let records = consumer.line("GET /records");
    in_format(&http, "avro").fail(&records, NO_BODY, 40601);
    http.with("Sec-Fetch-Site: cross-site")
        .fail(&records, NO_BODY, 40301);
    assert_eq!(
        http.send(&consumer.line("HEAD /records"), NO_BODY).status,
        405
    );
    let member = HttpConsumer::new(&http, "g%2F1", NO_BODY).subscribed("t");
    member.fail("POST /assignments", &partition_0(), 40903);
    // The group has a member now.
    consumer.fail("POST /offsets", &at(0), 40903);
}

fn a_broker_that_stops_takes_its_consumers_out_of_their_groups() {
    let (mut broker, http, kafka) = start();
    post(&http, "t", [10]);
    let consumer = HttpConsumer::new(&http, "g", NO_BODY).subscribed("t");
    assert_eq!(consumer.values(1), [10]);
    assert_eq!(consumer.get("/records?timeout=0"), json!([]));
    assert!(broker.terminate().unwrap().success());
    broker.start_again().unwrap();
    assert_eq!(
        (kafka.member_count("g"), kafka.committed("g")),
        (0, vec![1])
    );
}
