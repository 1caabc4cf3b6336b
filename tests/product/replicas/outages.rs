//! What has to work while a broker or a rack is down, and when a replica has to catch up.

use std::time::Duration;

use futures::{StreamExt, stream};
use ottla_protocol::messages::describe_producers_request::TopicRequest;
use ottla_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_protocol::messages::{DescribeProducersRequest, ProduceRequest, StrBytes};
use ottla_protocol::records::{BatchBuilder, Compression, ProducerStamp};
use ottla_protocol::{NodeId, ProducerEpoch};
use ottla_tests::client::connect_to;
use ottla_tests::probe::broker_count;
use ottla_tests::wait::until;
use ottla_tests::{BrokerSettings, ClusterProcesses, Suite, standalone_cases};
use tokio::runtime::Runtime;

use crate::product::common::run::{
    SETTLED_WITHIN, expect_numbers, ottla_at, partitions_of, produce_numbers, wait_for_in_sync,
};

const TOPIC: StrBytes = StrBytes::from_static_str("t");

pub(crate) fn add(suite: &mut Suite) {
    standalone_cases!(
        suite;
        a_broker_that_has_stopped_gets_no_new_partitions,
        the_loss_of_a_rack_leaves_a_controller,
        a_new_replica_gets_the_state_of_many_producers
    );
}

fn a_broker_that_has_stopped_gets_no_new_partitions() {
    let settings = BrokerSettings::quick().with("broker.session.timeout.ms", "600000");
    let mut cluster = ClusterProcesses::start(3, settings).expect("three brokers form a cluster");
    assert!(
        cluster.brokers()[0]
            .terminate()
            .expect("it stops")
            .success()
    );
    let other = &cluster.brokers()[1];
    until("the broker is no longer listed", SETTLED_WITHIN, || {
        broker_count(other.address(), Duration::from_secs(5)).filter(|it| *it == 2)
    });
    let at = other.bootstrap();
    ottla_at(&at, "topic create t --partitions 8 --replication-factor 1").succeed();
    for partition in partitions_of(&at, "t") {
        assert_ne!(partition["replicas"], serde_json::json!([1]));
    }
}

fn the_loss_of_a_rack_leaves_a_controller() {
    let settings = |id: usize| {
        let rack = ["a", "a", "a", "b", "b", "c", "c"][id - 1];
        BrokerSettings::quick().with("broker.rack", rack)
    };
    let mut cluster = ClusterProcesses::start_with_settings(7, settings).expect("a cluster forms");
    let (at, runtime) = (cluster.bootstrap(), Runtime::new().expect("a runtime"));
    let client = runtime.block_on(connect_to(&at));
    until(
        "rack a has a minority of the voters",
        SETTLED_WITHIN,
        || {
            let voters = runtime.block_on(client.admin().describe_quorum()).ok()?;
            let in_first = (1..=3).filter_map(|it| voters.voter(NodeId(it)));
            (in_first.count() * 2 < voters.voters.len()).then_some(())
        },
    );
    // The change of the voters is committed before this one.
    ottla_at(&at, "topic create before").succeed();
    cluster.brokers()[..3].iter_mut().for_each(|it| it.kill());
    ottla_at(&at, "topic create t --replica-assignment 4:5:6").succeed();
    produce_numbers(&at, "t", 0..10);
    expect_numbers(&at, "t", 0..10);
}

/// The snapshot travels in several pieces. With `OTTLA_PRODUCERS=600000`, it is larger than a frame between brokers may be.
fn a_new_replica_gets_the_state_of_many_producers() {
    let count: i64 = std::env::var("OTTLA_PRODUCERS").map_or(20_000, |it| it.parse().unwrap());
    let settings = BrokerSettings::quick()
        .with("socket.request.max.bytes", "10485760")
        .with("log.retention.check.interval.ms", "500");
    let mut cluster = ClusterProcesses::start(2, settings).expect("two brokers form a cluster");
    let (at, runtime) = (cluster.bootstrap(), Runtime::new().expect("a runtime"));
    ottla_at(&at, "topic create t --replica-assignment 1").succeed();
    let client = runtime.block_on(connect_to(&at));
    runtime.block_on(async {
        let leader = client.connection(NodeId(1)).await.expect("it connects");
        let write = async |producer| {
            let response = leader.call_with_version(&first_batch_of(producer), 9).await;
            let topic = response.expect("it responds").responses.remove(0);
            assert_eq!(topic.partition_responses[0].error_code, 0);
        };
        let writes = stream::iter(0..count).map(write);
        writes.buffered(64).count().await
    });
    ottla_at(&at, "config alter topic t --set segment.ms=100").succeed();
    let first_segment = cluster.brokers()[0].partition_directory("t", 0);
    let first_segment = first_segment.join(format!("{:020}.log", 0));
    assert!(first_segment.exists());
    until("the first segment is deleted", SETTLED_WITHIN, || {
        produce_numbers(&at, "t", 0..1);
        ottla_at(&at, "topic trim t --before latest --yes").succeed();
        (!first_segment.exists()).then_some(())
    });
    ottla_at(
        &at,
        "partition move t --replicas 1,2 --change-replication-factor",
    )
    .succeed();
    wait_for_in_sync(&at, "t", 2);

    // A follower answers this too, as in Kafka.
    let topic = TopicRequest::default().with_name(TOPIC.into());
    let request = DescribeProducersRequest::default()
        .with_topics(vec![topic.with_partition_indexes(vec![0])]);
    let mut response = runtime.block_on(async {
        let follower = client.connection(NodeId(2)).await.expect("it connects");
        follower.call(&request).await.expect("it responds")
    });
    let producers = response
        .topics
        .remove(0)
        .partitions
        .remove(0)
        .active_producers;
    let written = producers
        .iter()
        .filter(|it| it.producer_id.0 >= FIRST_PRODUCER);
    assert_eq!(written.count() as i64, count);
}

/// Beyond the IDs that the brokers hand out.
const FIRST_PRODUCER: i64 = 1_000_000;

fn first_batch_of(producer: i64) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Compression::None).with_producer(ProducerStamp {
        producer_id: FIRST_PRODUCER + producer,
        producer_epoch: ProducerEpoch(0),
        base_sequence: 0,
        transactional: false,
    });
    let now = std::time::UNIX_EPOCH.elapsed().expect("the clock is set");
    batch.push(now.as_millis() as i64, None, None, &[]);
    let batch = batch.build().expect("nothing is compressed").to_bytes();
    let partition = PartitionProduceData::default().with_records(Some(batch));
    let topic = TopicProduceData::default().with_name(TOPIC.into());
    ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(30_000)
        .with_topic_data(vec![topic.with_partition_data(vec![partition])])
}
