//! `ottla perf produce`.

use std::time::Instant;

use clap::Args;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use ottla_client::producer::{Delivery, Producer, ProducerError, ProducerRecord};
use tokio::sync::mpsc;

use super::load::{PerfLoadArgs, payload};
use super::measure::PerfStats;
use super::pace::SendSchedule;
use crate::connect::ConnectArgs;
use crate::failure::CommandError;

/// Deliveries queued between the task that sends and the one that waits for them.
const DELIVERIES_QUEUED_MAX: usize = 10_000;

/// Send records and measure how fast they are acknowledged
///
/// Latency is measured from a record's scheduled send time until it is acknowledged. With --rate, the schedule
/// is fixed in advance, so a stall adds to the latency of every record that it delays.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla perf produce --records 1000000 --record-size 100
  ottla perf produce --rate 5000 --acks 1 --topic load --partitions 12
  ottla perf produce -n 200000 --compression lz4 --linger-ms 10 --json | jq .latency_ms")]
pub(crate) struct PerfProduceArgs {
    #[command(flatten)]
    load: PerfLoadArgs,

    /// Print the summary as a JSON object
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

struct SentRecord {
    due: Instant,
    delivery: Delivery,
}

impl PerfProduceArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let (client, config) = self.load.prepare(&self.connect).await?;
        let producer = Producer::new(&client, config);
        let pace = SendSchedule::start(self.load.rate, Instant::now());
        let (sender, receiver) = mpsc::channel(DELIVERIES_QUEUED_MAX);
        let collecting = tokio::spawn(collect(
            receiver,
            self.load.record_size as usize,
            pace.started(),
        ));
        let sent = self.send(&producer, pace, sender).await;
        let collected = collecting.await.map_err(CommandError::failed)?;
        // The reason why a record was lost is more useful than the sender's error.
        let measure = collected.map_err(CommandError::failed)?;
        sent?;
        measure.print(self.json, Instant::now())?;
        producer.close().await;
        Ok(())
    }

    async fn send(
        &self,
        producer: &Producer,
        pace: SendSchedule,
        sender: mpsc::Sender<SentRecord>,
    ) -> Result<(), CommandError> {
        let value = payload(self.load.record_size as usize);
        for number in 0..self.load.records {
            let due = pace.wait(number).await;
            let record = ProducerRecord {
                topic: &self.load.topic,
                value: Some(&value),
                ..ProducerRecord::default()
            };
            let delivery = producer.send(record).await.map_err(CommandError::failed)?;
            if sender.send(SentRecord { due, delivery }).await.is_err() {
                // The waiting task has failed, and reports the reason.
                return Ok(());
            }
        }
        Ok(())
    }
}

/// Waits for the deliveries in any order. The first failure ends it.
async fn collect(
    mut receiver: mpsc::Receiver<SentRecord>,
    bytes: usize,
    started: Instant,
) -> Result<PerfStats, ProducerError> {
    let mut measure = PerfStats::start(started);
    let mut pending = FuturesUnordered::new();
    let mut has_more = true;
    while has_more || !pending.is_empty() {
        tokio::select! {
            sent = receiver.recv(), if has_more => match sent {
                Some(SentRecord { due, delivery }) => {
                    pending.push(async move { (due, delivery.wait().await) });
                }
                None => has_more = false,
            },
            Some((due, delivered)) = pending.next(), if !pending.is_empty() => {
                delivered?;
                let now = Instant::now();
                measure.arrived(bytes, Some(now.duration_since(due)));
                measure.print_interval(now);
            }
        }
    }
    Ok(measure)
}
