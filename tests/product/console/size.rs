//! Prints how long each page takes with `OTTLA_CONSOLE_SIZE` topics and as many groups. No time fails the test.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use futures::StreamExt;
use ottla_client::TopicPartition;
use ottla_client::admin::{CommittedOffset, NewTopic};
use ottla_protocol::Offset;
use ottla_tests::registry::{RegistryClient, avro_record};
use ottla_tests::{BrokerProcess, client, wait};

use crate::product::console::fixtures::{PATIENCE, secured, start};

const SIZE_DEFAULT: usize = 120;
const RUNS: usize = 5;

/// With the rows that each has, if that is known.
const PAGES: &[(&str, Option<usize>)] = &[
    ("/ui/", None),
    ("/ui/brokers/1", Some(100)),
    ("/ui/topics", Some(100)),
    ("/ui/topics?sort=partitions&order=descending", Some(100)),
    ("/ui/topics?page=2", None),
    ("/ui/topics?q=TOPIC-00007", Some(1)),
    ("/ui/topics/topic-00007", Some(1)),
    ("/ui/topics/topic-00007/groups", Some(1)),
    ("/ui/topics/topic-00007/settings", None),
    ("/ui/topics/topic-00007/messages", None),
    ("/ui/topics/topic-00007/charts", Some(3)),
    ("/ui/charts", Some(16)),
    ("/ui/dead-letters", Some(0)),
    ("/ui/groups", Some(100)),
    ("/ui/groups?q=group-00007", Some(1)),
    ("/ui/groups/group-00007", Some(1)),
    ("/ui/groups/group-00007/members", Some(0)),
    ("/ui/schemas", Some(1)),
    ("/ui/users", Some(1)),
    ("/ui/acls", None),
    ("/schemas/ids/1", None),
    ("/subjects/topic-00007-value/versions/latest", None),
];

pub(crate) fn large_cluster() {
    let size = std::env::var("OTTLA_CONSOLE_SIZE")
        .map_or(SIZE_DEFAULT, |it| it.parse().expect("it is a number"));
    let broker = start(secured());
    fill(&broker, size);
    // Not a super user, so that ACLs are looked at.
    let admin = RegistryClient::of(&broker).with("Authorization: Basic YWRtaW46c2VjcmV0");
    admin.register("topic-00007-value", &avro_record("Order", &[]));
    println!("\n{size} topics and groups; median and longest of {RUNS} requests in ms");
    for (path, rows) in PAGES {
        let get = || {
            admin
                .try_send(&format!("GET {path}"), &[])
                .expect("the broker answers")
        };
        wait::until(&format!("{path} has {rows:?} rows"), PATIENCE, || {
            let page = get();
            let found = page.body.matches("<tr><td").count();
            (page.status == 200 && rows.is_none_or(|rows| rows == found)).then_some(())
        });
        let mut times: [Duration; RUNS] = std::array::from_fn(|_| {
            let begun = Instant::now();
            assert_eq!(get().status, 200, "{path}");
            begun.elapsed()
        });
        times.sort();
        let [median, longest] = [RUNS / 2, RUNS - 1].map(|at| times[at].as_secs_f64() * 1000.0);
        println!("{median:8.2} {longest:8.2}  {path}");
    }
}

/// Each group has an offset in a topic of its own.
fn fill(broker: &BrokerProcess, size: usize) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime starts");
    runtime.block_on(async {
        let client = client::connect(broker).await;
        let admin = &client.admin();
        let topic = |number| NewTopic {
            name: format!("topic-{number:05}"),
            partitions: Some(1),
            ..NewTopic::default()
        };
        let topics: Vec<NewTopic> = (0..size).map(topic).collect();
        for some in topics.chunks(200) {
            for created in admin
                .create_topics(some, false)
                .await
                .expect("the broker answers")
            {
                created.expect("the topic is created");
            }
            // So that requests do not pile up while logs are made.
            client::end_offsets(&client, &some[some.len() - 1].name, 1).await;
        }
        let commits = topics.iter().enumerate().map(|(number, topic)| async move {
            let offsets = BTreeMap::from([(
                TopicPartition::new(&*topic.name, 0),
                CommittedOffset::new(Offset::ZERO),
            )]);
            let committed = admin
                .commit_group_offsets(&format!("group-{number:05}"), &offsets)
                .await;
            assert!(
                committed
                    .expect("the broker answers")
                    .values()
                    .all(Result::is_ok)
            );
        });
        futures::stream::iter(commits)
            .buffer_unordered(16)
            .count()
            .await;
    });
}
