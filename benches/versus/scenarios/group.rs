//! A large group of the consumer protocol: what its heartbeats cost, how long a join takes, and its memory.
//!
//! The members consume nothing. Each has a connection of its own, and sends what a Java consumer would.

use std::time::{Duration, Instant};

use ottla_client::BrokerConnection;
use ottla_protocol::ErrorCode;
use ottla_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use ottla_protocol::messages::{ConsumerGroupHeartbeatRequest, StrBytes};
use tokio::task::JoinSet;
use tokio::time::{interval_at, sleep};

use super::common_figures::{add_latencies, mib};
use super::idle::{connect, measure_idle};
use crate::brokers::ContenderBrokers;
use crate::figures::{Figure, MeasuredFigures, lower_is_better};
use crate::latencies::Latencies;
use crate::load::topics::{self, TOPIC};

const CPU: Figure = lower_is_better("CPU µs/heartbeat");
const JOIN: Figure = lower_is_better("time to join, ms");
const JOIN_MAX: Figure = lower_is_better("slowest of 10 joins, ms");
const MEMORY: Figure = lower_is_better("anonymous memory for the group, MiB");

const GROUP: &str = "measured";
const MEMBERS: usize = 1_000;
const TOPICS: usize = 10;
const PARTITIONS: i32 = 1_000;
const JOINS: usize = 10;
/// 25 times as often as by default, so that the heartbeats outweigh what an idle broker does.
const PERIOD: Duration = Duration::from_millis(200);
/// In each step of the warm-up.
const WARM_UP_ROUNDS: usize = 25;
const MEASURED_ROUNDS: usize = 100;
/// A little more than the default time between two assignments.
const ASSIGNMENT_INTERVAL: Duration = Duration::from_millis(1_100);

struct BenchMember {
    connection: BrokerConnection,
    /// Its next heartbeat.
    request: ConsumerGroupHeartbeatRequest,
    partition_count: usize,
}

pub(crate) async fn measure(brokers: &ContenderBrokers) -> Result<MeasuredFigures, String> {
    let client = brokers.connect().await;
    for name in topic_names() {
        topics::create(&client, &name, PARTITIONS, &[]).await;
    }
    let found = client.admin().find_coordinator(GROUP).await;
    found.map_err(|error| error.to_string())?;
    let connections = connect(brokers, MEMBERS + JOINS).await?.into_iter();
    let mut members: Vec<_> = connections.enumerate().map(BenchMember::new).collect();
    let late = members.split_off(MEMBERS);
    let before = measure_idle(brokers).await?.after.anonymous_bytes;
    settle(&mut members).await?;
    let added_bytes = brokers.usage()?.anonymous_bytes.saturating_sub(before);

    let step = async || {
        members = keep_alive(std::mem::take(&mut members), WARM_UP_ROUNDS)
            .await?
            .0;
        Ok((MEMBERS * WARM_UP_ROUNDS) as u64)
    };
    brokers.warm_up(step).await?;
    let measured = brokers.measure(keep_alive(members, MEASURED_ROUNDS));
    let ((mut members, mut latencies), watched) = measured.await?;
    let mut joins = Latencies::default();
    for mut member in late {
        let begun = Instant::now();
        member.beat().await?;
        joins.add(begun.elapsed());
        members.push(member);
        settle(&mut members).await?;
    }

    let each = watched.cpu.as_secs_f64() * 1e6 / (MEMBERS * MEASURED_ROUNDS) as f64;
    let mut turn = vec![(CPU, each)];
    add_latencies(&mut turn, &mut latencies);
    turn.extend(joins.at_permille(500).map(|it| (JOIN, it)));
    turn.extend(joins.at_permille(999).map(|it| (JOIN_MAX, it)));
    turn.push((MEMORY, mib(added_bytes)));
    Ok(turn)
}

fn topic_names() -> impl Iterator<Item = String> {
    (0..TOPICS).map(|number| format!("{TOPIC}-{number}"))
}

/// Sends heartbeats until all partitions are shared out evenly, and the next assignment would be computed at once.
async fn settle(members: &mut [BenchMember]) -> Result<(), String> {
    let total = TOPICS * PARTITIONS as usize;
    loop {
        let mut has_changed = false;
        for member in &mut *members {
            has_changed |= member.beat().await?;
        }
        let counts = members.iter().map(|it| it.partition_count);
        let is_even = counts.clone().min() == Some(total / members.len());
        if !has_changed && is_even && counts.sum::<usize>() == total {
            sleep(ASSIGNMENT_INTERVAL).await;
            return Ok(());
        }
    }
}

/// The members send unchanged heartbeats, spread evenly over each period.
async fn keep_alive(
    members: Vec<BenchMember>,
    rounds: usize,
) -> Result<(Vec<BenchMember>, Latencies), String> {
    let start = tokio::time::Instant::now();
    let mut tasks = JoinSet::new();
    for (number, mut member) in (0..).zip(members) {
        let mut ticks = interval_at(start + PERIOD * number / MEMBERS as u32, PERIOD);
        tasks.spawn(async move {
            let mut latencies = Latencies::default();
            for _ in 0..rounds {
                ticks.tick().await;
                let begun = Instant::now();
                if member.beat().await? {
                    return Err("a stable group has changed".to_owned());
                }
                latencies.add(begun.elapsed());
            }
            Ok((member, latencies))
        });
    }
    let (mut members, mut all) = (Vec::new(), Latencies::default());
    for outcome in tasks.join_all().await {
        let (member, latencies) = outcome?;
        members.push(member);
        all.merge(latencies);
    }
    Ok((members, all))
}

impl BenchMember {
    fn new((number, connection): (usize, BrokerConnection)) -> Self {
        let topics = topic_names().map(|name| StrBytes::from_string(name).into());
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(StrBytes::from_static_str(GROUP).into())
            .with_member_id(StrBytes::from_string(format!("{number:022}")))
            .with_rebalance_timeout_ms(300_000)
            .with_subscribed_topic_names(Some(topics.collect()))
            .with_topic_partitions(Some(Vec::new()));
        Self {
            connection,
            request,
            partition_count: 0,
        }
    }

    /// Returns whether the member got a new epoch or assignment, or has to try again.
    async fn beat(&mut self) -> Result<bool, String> {
        let response = self.connection.call(&self.request).await;
        let response = response.map_err(|error| error.to_string())?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            code if code.retriable() => return Ok(true),
            code => return Err(format!("a heartbeat got {}", code.name())),
        }
        let has_changed =
            response.assignment.is_some() || response.member_epoch != self.request.member_epoch;
        let owned = response.assignment.map(|assignment| {
            let topics = assignment.topic_partitions;
            self.partition_count = topics.iter().map(|it| it.partitions.len()).sum();
            let topics = topics.into_iter().map(|it| {
                TopicPartitions::default()
                    .with_topic_id(it.topic_id)
                    .with_partitions(it.partitions)
            });
            topics.collect()
        });
        self.request.member_epoch = response.member_epoch;
        self.request.rebalance_timeout_ms = -1;
        self.request.subscribed_topic_names = None;
        self.request.topic_partitions = owned;
        Ok(has_changed)
    }
}
