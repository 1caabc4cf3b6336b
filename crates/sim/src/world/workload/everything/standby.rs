//! A cluster of one broker that copies all topics with a link, and the comparison of both clusters.

use std::time::Duration;

use ottla_broker::node::{Node, NodeOptions};
use ottla_client::admin::ConfigResource;
use ottla_client::{
    Client, Consumer, ConsumerConfig, IsolationLevel, OffsetSpec, StartFrom, TopicPartition,
};
use ottla_links::LinkService;
use ottla_protocol::Offset;
use ottla_protocol::extensions::links::{CLUSTER_ID, GROUPS, SERVERS, TOPICS};
use tokio::time::{sleep, timeout};
use turmoil::Sim;

use crate::link_history::LinkedLog;
use crate::world::broker::{BROKERS, CLIENT_PORT, config_of, host_name, node_options};
use crate::world::nemesis::BrokerHandle;
use crate::world::shared::RunState;
use crate::world::store::SharedStore;
use crate::world::workload::connect::{RETRY_DELAY, client_config, set_configs};

const HOST: &str = "standby";
const FETCH_MAX: Duration = Duration::from_secs(3);

pub(super) fn add_host(sim: &mut Sim<'_>, seed: u64) {
    let handle = BrokerHandle::new(seed, true, SharedStore::default());
    sim.host(HOST, move || run_host(handle.clone()));
}

async fn run_host(handle: BrokerHandle) -> turmoil::Result {
    // A host starts at the beginning of a step, so that its clock is right.
    sleep(Duration::from_millis(1)).await;
    handle.conditions.apply_here();
    let config = config_of(
        1,
        HOST,
        &[HOST.to_owned()],
        vec!["offsets.topic.num.partitions=1".to_owned()],
    );
    let service = LinkService {
        parse_schemas: |_| Err("the simulator has no schema registry".to_owned()),
    };
    let node = Node::start(NodeOptions {
        services: vec![Box::new(service)],
        ..node_options(config, &handle)
    })
    .await?;
    Err(format!("{HOST} failed: {}", node.failed().await).into())
}

async fn connect() -> Client {
    loop {
        match Client::connect(client_config(vec![HOST.to_owned()])).await {
            Ok(client) => return client,
            Err(_) => sleep(RETRY_DELAY).await,
        }
    }
}

pub(super) async fn create_link(source: &Client) {
    let servers =
        Vec::from_iter((1..=BROKERS).map(|it| format!("{}:{CLIENT_PORT}", host_name(it))))
            .join(",");
    let id = source
        .view()
        .cluster_id
        .clone()
        .expect("a broker has responded");
    let configs = format!("{SERVERS}={servers} {CLUSTER_ID}={id} {TOPICS}=* {GROUPS}=*");
    set_configs(
        &connect().await,
        &ConfigResource::Link("link".to_owned()),
        &configs,
    )
    .await;
}

/// Waits until the mirror is as long as its source, and records both.
pub(super) async fn compare(shared: &RunState, source: &Client, partition: &TopicPartition) {
    let standby = connect().await;
    loop {
        let ends = (
            stable_end(source, partition).await,
            stable_end(&standby, partition).await,
        );
        if let (Some(end), true) = (ends.0, ends.0 == ends.1)
            && let Some(copies) = read(source, partition, end)
                .await
                .zip(read(&standby, partition, end).await)
        {
            shared.with_history(|it| it.everything.copies.insert(partition.to_string(), copies));
            return;
        }
        tracing::debug!(%partition, ?ends, "The mirror is compared again");
        sleep(RETRY_DELAY).await;
    }
}

async fn stable_end(client: &Client, partition: &TopicPartition) -> Option<Offset> {
    let asked = [(partition.clone(), OffsetSpec::Latest)].into();
    let listed = client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadCommitted)
        .await;
    Some(listed.into_values().next()?.ok()?.offset)
}

async fn read(client: &Client, partition: &TopicPartition, end: Offset) -> Option<LinkedLog> {
    let config = ConsumerConfig {
        isolation: IsolationLevel::ReadCommitted,
        ..ConsumerConfig::default()
    };
    let mut consumer = Consumer::new(
        client,
        config,
        [(partition.clone(), StartFrom::Offset(Offset::ZERO))],
    );
    let (mut log, mut next) = (LinkedLog::new(), Offset::ZERO);
    while next < end {
        let fetched = timeout(FETCH_MAX, consumer.next()).await.ok()?.ok()?;
        let records = fetched
            .records()
            .map(|it| it.expect("the batch is intact"))
            .filter(|it| it.offset < end);
        log.extend(records.map(|it| {
            (
                it.offset.0,
                String::from_utf8_lossy(&it.value.unwrap_or_default()).into_owned(),
            )
        }));
        next = fetched.next_offset;
    }
    Some(log)
}
