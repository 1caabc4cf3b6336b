//! A consumer group whose members read their partitions and commit their offsets.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::try_join_all;
use ottla_client::admin::CommittedOffset;
use ottla_client::consumer::{Consumer, StartFrom};
use ottla_client::membership::{ConsumerMembership, GroupSubscription};
use ottla_client::{Client, TopicPartition};
use ottla_protocol::Offset;

use super::reading::{config, next};
use crate::brokers::ContenderBrokers;

const GROUP: &str = "measured";
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(300);
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) struct BenchGroup(Vec<BenchMember>);

struct BenchMember {
    client: Client,
    membership: ConsumerMembership,
    owned: Vec<TopicPartition>,
}

impl BenchGroup {
    /// Returns when the partitions of the topic are shared out evenly.
    pub(crate) async fn join(
        brokers: &ContenderBrokers,
        topic: &str,
        partitions: i32,
        members: usize,
    ) -> Result<BenchGroup, String> {
        let all: Vec<_> = (0..partitions)
            .map(|it| TopicPartition::new(topic, it))
            .collect();
        let mut group = Vec::new();
        for _ in 0..members.min(all.len()) {
            let client = brokers.connect().await;
            let topics = GroupSubscription::Topics([topic.to_owned()].into());
            group.push(BenchMember {
                membership: ConsumerMembership::new(&client, GROUP, topics, REBALANCE_TIMEOUT),
                client,
                owned: Vec::new(),
            });
        }
        loop {
            for member in &mut group {
                member.heartbeat().await?;
                member.membership.accept_assignment();
                member.owned = all
                    .iter()
                    .filter(|it| member.membership.owns(it))
                    .cloned()
                    .collect();
            }
            let counts = group.iter().map(|it| it.owned.len());
            if counts.clone().min() == Some(all.len() / group.len())
                && counts.sum::<usize>() == all.len()
            {
                return Ok(BenchGroup(group));
            }
            tokio::time::sleep(JOIN_POLL_INTERVAL).await;
        }
    }

    /// Reads each partition from its start to its end, and commits the ends. Returns the number of records.
    pub(crate) async fn read(&mut self, starts: &[i64], ends: &[i64]) -> Result<u64, String> {
        let reading = self.0.iter_mut().map(|member| member.read(starts, ends));
        Ok(try_join_all(reading).await?.into_iter().sum())
    }
}

impl BenchMember {
    async fn heartbeat(&mut self) -> Result<(), String> {
        let sent = self.membership.heartbeat(&self.client).await;
        sent.map_err(|error| format!("a heartbeat failed: {error}"))
    }

    async fn read(&mut self, starts: &[i64], ends: &[i64]) -> Result<u64, String> {
        self.heartbeat().await?;
        let of = |offsets: &[i64], it: &TopicPartition| {
            Offset(offsets[it.partition.unsigned_abs() as usize])
        };
        let expected = self
            .owned
            .iter()
            .map(|it| (of(ends, it) - of(starts, it)).unsigned_abs());
        let expected: u64 = expected.sum();
        let from = self
            .owned
            .iter()
            .map(|it| (it.clone(), StartFrom::Offset(of(starts, it))));
        let (mut consumer, mut records) = (Consumer::new(&self.client, config(), from), 0);
        while records < expected {
            let fetched = next(&mut consumer).await;
            let counts = fetched
                .batches()
                .iter()
                .map(|it| it.header.record_count.unsigned_abs());
            records += counts.map(u64::from).sum::<u64>();
        }
        let committed = |it: &TopicPartition| (it.clone(), CommittedOffset::new(of(ends, it)));
        let offsets: BTreeMap<_, _> = self.owned.iter().map(committed).collect();
        let outcomes = self.membership.commit(&self.client, &offsets).await;
        let committing = outcomes.and_then(|it| it.into_values().collect::<Result<(), _>>());
        committing.map_err(|error| format!("a commit failed: {error}"))?;
        Ok(records)
    }
}
