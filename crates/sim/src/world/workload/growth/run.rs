//! Creates the topic, follows its growth, and starts and ends the clients.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use ottla_client::Client;
use ottla_client::admin::NewPartitions;
use tokio::time::{sleep, timeout};

use super::member::GroupReader;
use super::{producer, tenant};
use crate::growth_history::QUIET_TIME;
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::jobs::create_topics;
use crate::world::workload::start::AFTER_HEAL_MAX;
use crate::world::workload::{chance, now, random_below, random_duration};

pub(super) const TOPIC: &str = "growing";
pub(super) const FIRST_PARTITIONS: usize = 2;
pub(super) const PARTITIONS_MAX: usize = 8;
/// The time for the doublings that are left when the faults end.
const GROWTH_MAX: Duration = Duration::from_secs(60);

pub(in crate::world::workload) async fn run_growth(shared: RunState) -> turmoil::Result {
    let (shared, client) = (&shared, &connect(&shared).await);
    let configs = format!(
        "ottla.partitions.max={PARTITIONS_MAX} ottla.partitions.target.bytes.per.second=1 ottla.partitions.target.window.ms=1000 \
         ottla.partitions.quiet.ms={} ottla.partitions.hold.max.ms=-1",
        QUIET_TIME.as_millis()
    );
    create_topics(client, &[(TOPIC, FIRST_PARTITIONS as i32, &configs)]).await;
    tenant::create_tenant(client).await;
    let reader = GroupReader::join(shared).await;
    let partitions = &Cell::new(FIRST_PARTITIONS);
    let following = async {
        tokio::join!(
            reader.read(shared),
            tenant::compete(shared),
            follow(shared, client, partitions),
            aim_faults(shared, client)
        )
    };
    let writing = async {
        let producers =
            (0..producer::PRODUCERS).map(|it| producer::produce(shared, it, partitions));
        join_all(producers).await;
        while !has_read_all(shared) {
            sleep(RETRY_DELAY).await;
        }
    };
    let waiting = async {
        // A missing broker prevents a doubling, so the first one gets its chance before the faults.
        let doubled = async {
            while partitions.get() == FIRST_PARTITIONS {
                sleep(RETRY_DELAY).await;
            }
        };
        let _ = timeout(random_duration(8_000), doubled).await;
        shared.enter(RunPhase::Faulty);
        while shared.phase() != RunPhase::Healed {
            sleep(RETRY_DELAY).await;
        }
        sleep(AFTER_HEAL_MAX + GROWTH_MAX).await;
        let status = client.admin().growth_status(TOPIC).await;
        shared.report_no_progress(format!(
            "the topic has {} partitions, and its growth is {status:?}",
            partitions.get()
        ));
    };
    tokio::select! { biased; _ = following => {}, () = writing => {}, () = waiting => {} }
    Ok(())
}

fn has_read_all(shared: &RunState) -> bool {
    shared.with_history(|it| {
        let read = BTreeSet::from_iter(&it.growth.read);
        it.growth.written.keys().all(|it| read.contains(it))
    })
}

/// Keeps `partitions` up to date, and records until when the topic had not grown.
async fn follow(shared: &RunState, client: &Client, partitions: &Cell<usize>) {
    loop {
        if let Ok(topic) = client.admin().describe_topic(TOPIC).await {
            partitions.set(partitions.get().max(topic.partitions.len()));
        }
        // Unlike a broker's metadata, the controller's answer is never outdated.
        let (count, asked_at) = (partitions.get(), now());
        let one_more = NewPartitions {
            topic: TOPIC.to_owned(),
            total: count as i32 + 1,
            assignments: Vec::new(),
        };
        if let Ok([Ok(())]) = client
            .admin()
            .create_partitions(&[one_more], true)
            .await
            .as_deref()
        {
            shared.with_history(|it| it.growth.not_grown_at.insert(count, asked_at));
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Points the faults at the controller, or at the leader of a partition.
async fn aim_faults(shared: &RunState, client: &Client) {
    loop {
        let admin = client.admin();
        let target = if chance(2) {
            admin.describe_quorum().await.ok().map(|it| it.leader)
        } else {
            let topic = admin.describe_topic(TOPIC).await.ok();
            topic.and_then(|it| {
                it.partitions
                    .get(random_below(it.partitions.len() as u64) as usize)?
                    .leader
            })
        };
        shared.set_coordinator(target.map(|it| it.0));
        sleep(RETRY_DELAY).await;
    }
}
