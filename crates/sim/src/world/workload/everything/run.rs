//! Starts the clients of each feature, and connects the features.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use futures::FutureExt;
use ottla_client::admin::ConfigResource;
use ottla_client::{Client, TopicPartition};
use ottla_protocol::extensions::tenants::{PREFIXES, TenantLimit};
use tokio::time::{sleep, timeout};
use turmoil::Sim;

use super::{schemas, standby};
use crate::oracle::captures::captured_once;
use crate::world::shared::RunState;
use crate::world::store::SharedStore;
use crate::world::swarm::RunConfig;
use crate::world::workload::connect::{RETRY_DELAY, connect, set_configs};
use crate::world::workload::groups::pick;
use crate::world::workload::start::{AFTER_HEAL_MAX, must_succeed_after_heal};
use crate::world::workload::{bank, compacted_writer, growth, jobs, queue};

/// The topics that are tiered, and compared with their mirrors.
const TIERED_TOPICS: [&str; 8] = [
    "bank",
    "copy",
    "raw",
    "cooked",
    "side",
    "now",
    "growing",
    schemas::TOPIC,
];
/// The time in which the clients create their groups and jobs.
const SET_UP_TIME: Duration = Duration::from_secs(2);
/// The capture notices within this time what the last client has received.
const AFTERMATH: Duration = Duration::from_secs(1);

/// Returns the names of the clients' hosts.
pub(in crate::world) fn start_everything(
    sim: &mut Sim<'_>,
    seed: u64,
    swarm: &RunConfig,
    shared: &RunState,
    store: SharedStore,
) -> Vec<String> {
    assert_eq!(swarm.bankers, 1);
    let clients = [
        ("banker", bank::transfer(shared.clone(), 0).boxed_local()),
        ("forwarder", bank::forward(shared.clone()).boxed_local()),
        ("auditor", bank::audit(shared.clone()).boxed_local()),
        (
            "keeper",
            compacted_writer::write_keys(shared.clone()).boxed_local(),
        ),
        ("queue", queue::run_queue(shared.clone()).boxed_local()),
        ("jobs", jobs::run_jobs(shared.clone()).boxed_local()),
        (
            "functions",
            jobs::run_functions(shared.clone()).boxed_local(),
        ),
        ("growth", growth::run_growth(shared.clone()).boxed_local()),
        ("typed", schemas::write(shared.clone()).boxed_local()),
    ];
    let names = Vec::from_iter(clients.iter().map(|it| it.0.to_owned()));
    let running = Rc::new(Cell::new(clients.len()));
    for (name, client) in clients {
        let running = Rc::clone(&running);
        sim.client(
            name,
            client.inspect(move |_| running.set(running.get() - 1)),
        );
    }
    standby::add_host(sim, seed);
    sim.client("operator", operate(shared.clone(), store, running));
    names
}

async fn operate(
    shared: RunState,
    store: SharedStore,
    running: Rc<Cell<usize>>,
) -> turmoil::Result {
    let (shared, client) = (&shared, &connect(&shared).await);
    let tiering = format!(
        "remote.storage.enable=true retention.ms=-1 file.delete.delay.ms=0 internal.segment.bytes={} local.retention.bytes={}",
        pick(&[2_000, 5_000]),
        pick(&[0, 4_000])
    );
    for topic in TIERED_TOPICS {
        set_configs(client, &ConfigResource::Topic(topic.to_owned()), &tiering).await;
    }
    // The limits are never reached, but the brokers measure against them.
    let tenant = format!(
        "{PREFIXES}={} {}=1000000000 {}=1000000000",
        schemas::PREFIX,
        TenantLimit::Storage.config(),
        TenantLimit::ProduceRate.config()
    );
    set_configs(
        client,
        &ConfigResource::Tenant(schemas::PREFIX.trim_end_matches('.').to_owned()),
        &tenant,
    )
    .await;
    standby::create_link(client).await;
    let waiting = async {
        sleep(SET_UP_TIME).await;
        store.lock().fault_rarity = Some(pick(&[60, 300, 2_000]));
        shared.release_start();
        while running.get() > 0 {
            sleep(RETRY_DELAY).await;
        }
        sleep(AFTERMATH).await;
        let capturing = async {
            while !shared.with_history(|it| captured_once(it).is_empty()) {
                sleep(RETRY_DELAY).await;
            }
        };
        // The oracle reports what is missing.
        let _ = timeout(AFTER_HEAL_MAX, capturing).await;
    };
    tokio::select! { biased; () = jobs::capture_delivered_records(shared, client, &store) => {}, () = waiting => {} }
    must_succeed_after_heal(
        shared,
        "copying all topics to the standby",
        Box::pin(compare_all(shared, client)),
    )
    .await;
    Ok(())
}

async fn compare_all(shared: &RunState, client: &Client) {
    for name in TIERED_TOPICS {
        let topic = loop {
            match client.admin().describe_topic(name).await {
                Ok(topic) => break topic,
                Err(_) => sleep(RETRY_DELAY).await,
            }
        };
        for number in 0..topic.partitions.len() as i32 {
            standby::compare(shared, client, &TopicPartition::new(name, number)).await;
        }
    }
}
