//! The only member of a consumer group with `auto.offset.reset=latest`. It reads each partition from any replica, and stalls in
//! each now and then, so that a child would overtake its parent if it could.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use ottla_client::admin::CommittedOffset;
use ottla_client::consumer::FetchOutcome;
use ottla_client::membership::{ConsumerMembership, GroupSubscription};
use ottla_client::{
    Client, ClientError, ConsumerConfig, IsolationLevel, OffsetSpec, TopicPartition,
};
use ottla_protocol::{NodeId, Offset};
use tokio::time::sleep;

use super::run::{FIRST_PARTITIONS, PARTITIONS_MAX, TOPIC};
use crate::world::broker::BROKERS;
use crate::world::shared::RunState;
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::jobs::numbers_in;
use crate::world::workload::{chance, random_below, random_duration};

const GROUP: &str = "ordered";
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(300);
const STALL_MS_MAX: u64 = 5_000;

/// The next offset of each partition that has been assigned.
type Positions = RefCell<BTreeMap<TopicPartition, Offset>>;

pub(super) struct GroupReader {
    client: Client,
    membership: ConsumerMembership,
    positions: Positions,
}

impl GroupReader {
    /// Returns when the group has committed offsets, from which on a doubling waits for it.
    pub(super) async fn join(shared: &RunState) -> GroupReader {
        let client = connect(shared).await;
        let subscription = GroupSubscription::Topics([TOPIC.to_owned()].into());
        let mut membership =
            ConsumerMembership::new(&client, GROUP, subscription, REBALANCE_TIMEOUT);
        let positions = Positions::default();
        while keep_up(&client, &mut membership, &positions).await.ok() != Some(FIRST_PARTITIONS) {
            sleep(RETRY_DELAY).await;
        }
        GroupReader {
            client,
            membership,
            positions,
        }
    }

    /// Runs until it is dropped.
    pub(super) async fn read(mut self, shared: &RunState) {
        let (client, positions) = (&self.client, &self.positions);
        let partitions = (0..PARTITIONS_MAX as i32)
            .map(|it| read_partition(shared, positions, TopicPartition::new(TOPIC, it)));
        let member = async {
            loop {
                let committed = keep_up(client, &mut self.membership, positions).await;
                tracing::debug!(
                    ?committed,
                    "The member has sent its heartbeat and its offsets"
                );
                sleep(RETRY_DELAY + random_duration(400)).await;
            }
        };
        tokio::join!(join_all(partitions), member);
    }
}

/// Sends a heartbeat, finds the start of new partitions, and commits. Returns the number of committed offsets.
async fn keep_up(
    client: &Client,
    membership: &mut ConsumerMembership,
    positions: &Positions,
) -> Result<usize, ClientError> {
    membership.heartbeat(client).await?;
    membership.accept_assignment();
    for partition in (0..PARTITIONS_MAX as i32).map(|it| TopicPartition::new(TOPIC, it)) {
        let is_new = membership.owns(&partition) && !positions.borrow().contains_key(&partition);
        if is_new && let Some(start) = start_of(client, &partition).await? {
            positions.borrow_mut().insert(partition, start);
        }
    }
    let offsets = positions.borrow().clone().into_iter();
    let offsets = offsets
        .map(|(partition, offset)| (partition, CommittedOffset::new(offset)))
        .collect();
    let outcomes = membership.commit(client, &offsets).await?;
    Ok(outcomes.values().filter(|it| it.is_ok()).count())
}

async fn start_of(
    client: &Client,
    partition: &TopicPartition,
) -> Result<Option<Offset>, ClientError> {
    let committed = client
        .admin()
        .group_offsets(GROUP)
        .await?
        .remove(partition)
        .transpose()?;
    if let Some(committed) = committed.filter(|it| it.offset >= Offset::ZERO) {
        return Ok(Some(committed.offset));
    }
    let asked = [(partition.clone(), OffsetSpec::Latest)].into();
    let mut ends = client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadUncommitted)
        .await;
    Ok(ends.remove(partition).transpose()?.map(|it| it.offset))
}

async fn read_partition(shared: &RunState, positions: &Positions, partition: TopicPartition) {
    while !positions.borrow().contains_key(&partition) {
        sleep(RETRY_DELAY).await;
    }
    let (client, config) = (connect(shared).await, ConsumerConfig::default());
    loop {
        sleep(random_duration(if chance(12) { STALL_MS_MAX } else { 300 })).await;
        let broker = NodeId(1 + random_below(BROKERS as u64) as i32);
        let asked = vec![(partition.clone(), positions.borrow()[&partition])];
        let FetchOutcome::Records(fetched) = client
            .fetch_once(Some(broker), &config, asked)
            .await
            .remove(0)
            .outcome
        else {
            continue;
        };
        for record in fetched.records() {
            let numbers = numbers_in(record.expect("the batch is intact").value.as_deref());
            shared.with_history(|it| it.growth.read.push((numbers[0], numbers[1])));
        }
        positions
            .borrow_mut()
            .insert(partition.clone(), fetched.next_offset);
    }
}
