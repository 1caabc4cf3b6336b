//! A client that reassigns replicas, elects preferred leaders, and changes the voters of the
//! metadata partition.

use std::time::Duration;

use ottla_client::Client;
use ottla_client::admin::PartitionReassignment;
use ottla_platform::sim::with_random;
use ottla_protocol::NodeId;
use tokio::time::{Instant, sleep};

use super::connect::{RETRY_DELAY, connect};
use super::start::must_succeed_after_heal;
use crate::world::broker::BROKERS;
use crate::world::shared::{PARTITIONS, RunPhase, RunState, TOPIC, random_partition};

/// The longest pause between two requests.
const PAUSE_MS_MAX: u64 = 5_000;
/// After this time without faults, no request that has timed out is still on its way.
const REPEAT_AFTER: Duration = Duration::from_secs(15);

/// Reassigns replicas until all faults are healed, and then puts them back.
pub(super) async fn reassign_replicas(shared: RunState) -> turmoil::Result {
    let client = connect(&shared).await;
    // The first writer waits until the partitions are where it has put them.
    while shared.has_witnesses() && shared.phase() == RunPhase::Starting {
        sleep(RETRY_DELAY).await;
    }
    while shared.phase() != RunPhase::Healed {
        sleep(Duration::from_millis(with_random(|it| {
            it.below(PAUSE_MS_MAX)
        })))
        .await;
        match with_random(|random| random.below(6)) {
            0 => _ = client.admin().elect_preferred_leaders().await,
            1 => change_voters(&client).await,
            _ => {
                let replicas = random_brokers();
                let moved = reassign(&client, random_partition(), replicas.clone()).await;
                tracing::debug!(?replicas, moved, "A reassignment was requested");
            }
        }
    }
    let last = move_home(&client, &shared);
    must_succeed_after_heal(
        &shared,
        "getting all replicas of all partitions in sync",
        last,
    )
    .await;
    shared.reassignments_done();
    Ok(())
}

/// Puts the partitions on the brokers where they belong, and waits for their replicas and witnesses.
pub(super) async fn move_home(client: &Client, shared: &RunState) {
    request_homes(client, shared).await;
    let mut repeat_at = Some(Instant::now() + REPEAT_AFTER);
    while !are_all_in_sync(client, shared).await {
        // A reassignment that has timed out may take effect after a later one. Asking for the same target again changes
        // nothing, so this does not help a move that is stuck.
        if repeat_at.take_if(|at| Instant::now() >= *at).is_some() {
            request_homes(client, shared).await;
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn request_homes(client: &Client, shared: &RunState) {
    for partition in 0..PARTITIONS {
        while !reassign(client, partition, shared.home_of(partition)).await {
            sleep(RETRY_DELAY).await;
        }
    }
}

fn all_brokers() -> Vec<NodeId> {
    (1..=BROKERS).map(NodeId).collect()
}

/// Two or three brokers, in a random order.
fn random_brokers() -> Vec<NodeId> {
    let mut brokers = all_brokers();
    let (rotation, count) =
        with_random(|random| (random.below(3) as usize, 2 + random.below(2) as usize));
    brokers.rotate_left(rotation);
    brokers.truncate(count);
    brokers
}

/// Returns whether the reassignment was accepted.
async fn reassign(client: &Client, partition: i32, replicas: Vec<NodeId>) -> bool {
    let reassignment = PartitionReassignment {
        topic: TOPIC.to_owned(),
        partition,
        replicas,
    };
    let outcomes = client.admin().reassign(&[reassignment]).await;
    outcomes.is_ok_and(|results| results.iter().all(Result::is_ok))
}

async fn are_all_in_sync(client: &Client, shared: &RunState) -> bool {
    if shared.has_witnesses() {
        let placement = client
            .admin()
            .describe_placement()
            .await
            .ok()
            .flatten()
            .unwrap_or_default();
        if (1..PARTITIONS).any(|partition| placement.witness(TOPIC, partition).is_none()) {
            return false;
        }
    }
    let described = client.admin().describe_topic(TOPIC).await;
    described.is_ok_and(|topic| {
        (0..).zip(&topic.partitions).all(|(number, one)| {
            let count = shared.home_of(number).len();
            one.replicas.len() == count && one.in_sync.len() == count
        })
    })
}

/// Removes one of three voters of the metadata partition.
async fn change_voters(client: &Client) {
    let Ok(quorum) = client.admin().describe_quorum().await else {
        return;
    };
    if quorum.voters.len() < 3 {
        return;
    }
    let number = with_random(|random| random.below(quorum.voters.len() as u64)) as usize;
    let removed = client.admin().remove_voter(&quorum.voters[number]).await;
    tracing::debug!(voter = ?quorum.voters[number], ?removed, "A voter of the metadata partition was removed");
}
