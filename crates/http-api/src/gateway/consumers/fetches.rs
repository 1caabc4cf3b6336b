//! The fetches of a consumer: at most one for each leader, begun only while a request waits for records.
//!
//! A request ends with the first answer that has records. Those of other leaders are kept for the next requests, which take
//! them in their order. Positions move only with responses, so any answer can be dropped.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::consumer::FetchPosition;
use ottla_client::{Client, ConsumerConfig, TopicPartition};
use ottla_protocol::NodeId;
use tokio::task::{Id, JoinSet};
use tokio::time::{Instant, timeout};

use super::positions::OffsetsByPartition;
use crate::gateway::error::GatewayError;
use crate::gateway::page::BufferedFetch;
use crate::gateway::service::GatewayBuffer;

/// How long an answer may take beyond the time that its leader may wait.
const ANSWER_WAIT: Duration = Duration::from_millis(500);
/// Answers that no request takes give their memory back after this time.
const KEPT_MAX: Duration = Duration::from_secs(5);

pub(super) struct ConsumerFetches {
    /// With its own connections: fetches wait there.
    client: Client,
    buffer: GatewayBuffer,
    running: JoinSet<Result<BufferedFetch, GatewayError>>,
    /// `None` stands for the partitions whose leader is not known.
    leaders: BTreeMap<Option<NodeId>, Id>,
    /// A leader fills its answer from the first partition on, so each has its turn to be that.
    turns: BTreeMap<Option<NodeId>, usize>,
    used_at: Instant,
    /// Where the last responses have ended. A seek makes an entry useless.
    pub(super) reached: BTreeMap<TopicPartition, FetchPosition>,
}

impl ConsumerFetches {
    pub(super) fn new(client: &Client, buffer: GatewayBuffer) -> ConsumerFetches {
        ConsumerFetches {
            client: client.with_own_connections(),
            buffer,
            running: JoinSet::new(),
            leaders: BTreeMap::new(),
            turns: BTreeMap::new(),
            used_at: Instant::now(),
            reached: BTreeMap::new(),
        }
    }

    /// The next answer, which may be for earlier positions. `None` if none comes in time.
    pub(super) async fn next(
        &mut self,
        positions: OffsetsByPartition,
        config: &ConsumerConfig,
    ) -> Option<Result<BufferedFetch, GatewayError>> {
        self.used_at = Instant::now();
        self.begin(positions, config);
        let waiting = timeout(
            config.max_wait + ANSWER_WAIT,
            self.running.join_next_with_id(),
        );
        let ended = waiting.await.ok()??;
        let id = ended.as_ref().map_or_else(|it| it.id(), |it| it.0);
        self.leaders.retain(|_, it| *it != id);
        ended.ok().map(|it| it.1)
    }

    fn begin(&mut self, positions: OffsetsByPartition, config: &ConsumerConfig) {
        let view = self.client.view();
        let mut by_leader: BTreeMap<_, Vec<_>> = BTreeMap::new();
        self.reached
            .retain(|partition, it| positions.get(partition) == Some(&it.offset));
        for (partition, offset) in positions {
            let last_epoch = self.reached.get(&partition).and_then(|it| it.last_epoch);
            let leader = view.leader(&partition.topic, partition.partition);
            by_leader
                .entry(leader)
                .or_default()
                .push((partition, FetchPosition { offset, last_epoch }));
        }
        by_leader.retain(|leader, _| !self.leaders.contains_key(leader));
        for (leader, mut asked) in by_leader {
            let turn = self.turns.entry(leader).or_default();
            *turn %= asked.len();
            asked.rotate_left(*turn);
            *turn += 1;
            let (client, buffer, config) =
                (self.client.clone(), self.buffer.clone(), config.clone());
            let task = self.running.spawn(async move {
                BufferedFetch::new(
                    &buffer,
                    client.fetch_positions(leader, &config, asked).await,
                )
            });
            self.leaders.insert(leader, task.id());
        }
    }

    pub(super) fn drop_unused(&mut self) {
        if self.used_at.elapsed() > KEPT_MAX {
            self.drop_all();
        }
    }

    pub(super) fn drop_all(&mut self) {
        self.running = JoinSet::new();
        self.leaders.clear();
    }
}

impl Drop for ConsumerFetches {
    fn drop(&mut self) {
        self.client.close();
    }
}
