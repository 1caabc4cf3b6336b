//! Clients that request the latest offsets from any broker, whether it is the leader or not: a
//! response without an error must be correct, even from a former leader.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ottla_client::{Address, Client, ClientError};
use ottla_platform::seed::{Random, mix};
use ottla_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use ottla_protocol::messages::{
    BrokerId, ListOffsetsRequest, StrBytes, TopicName, list_offsets_request,
};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::faults::chaos::fault::BROKERS;
use crate::faults::chaos::history::{ChaosEvent, PartitionIndex, request_id};
use crate::faults::chaos::recorder::HistoryRecorder;
use crate::faults::chaos::topics;

/// The longest pause between two requests to a broker.
const PAUSE_MS_MAX: u64 = 60;
/// ListOffsets' timestamp for the latest offset.
const LATEST: i64 = -1;
/// No leader epoch.
const NO_EPOCH: i32 = -1;

/// One prober for each broker.
pub(crate) struct Probers {
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Probers {
    pub(crate) fn start(
        client: &Client,
        brokers: &[Address],
        seed: u64,
        record: &HistoryRecorder,
    ) -> Probers {
        let (stop, stopped) = watch::channel(false);
        let next_question = Arc::new(AtomicU64::new(0));
        let mut tasks = JoinSet::new();
        for (place, broker) in brokers.iter().enumerate() {
            let prober = Prober {
                client: client.with_own_connections(),
                broker: broker.clone(),
                place,
                random: Random::new(mix(seed ^ mix(place as u64 + 100))),
                next_question: Arc::clone(&next_question),
                record: record.clone(),
            };
            tasks.spawn(prober.run(stopped.clone()));
        }
        Probers { stop, tasks }
    }

    pub(crate) async fn finish(self) {
        self.stop.send_replace(true);
        self.tasks.join_all().await;
    }
}

struct Prober {
    client: Client,
    broker: Address,
    /// The broker's index.
    place: usize,
    random: Random,
    next_question: Arc<AtomicU64>,
    record: HistoryRecorder,
}

impl Prober {
    async fn run(mut self, stopped: watch::Receiver<bool>) {
        while !*stopped.borrow() {
            let pause = Duration::from_millis(self.random.below(PAUSE_MS_MAX));
            tokio::time::sleep(pause).await;
            self.ask().await;
        }
    }

    async fn ask(&mut self) {
        let place = self.random.below(topics::all().len() as u64);
        let partition = PartitionIndex(u16::try_from(place).expect("there are few partitions"));
        let number = self.next_question.fetch_add(1, Ordering::Relaxed);
        let question = request_id(number, self.place, BROKERS);
        self.record.record(ChaosEvent::ListOffsetsStarted {
            partition,
            question,
        });
        if let Ok(Some(offset)) = self.latest(partition).await {
            self.record.record(ChaosEvent::ListOffsetsCompleted {
                partition,
                question,
                offset,
            });
        }
    }

    /// The latest offset; `None` if the response has an error.
    async fn latest(&self, partition: PartitionIndex) -> Result<Option<i64>, ClientError> {
        let named = &topics::all()[partition.index()];
        let asked = ListOffsetsPartition::default()
            .with_partition_index(named.partition)
            .with_current_leader_epoch(NO_EPOCH)
            .with_timestamp(LATEST);
        let name = TopicName(StrBytes::from_string(named.topic.to_string()));
        let topic = ListOffsetsTopic::default()
            .with_name(name)
            .with_partitions(vec![asked]);
        let request = list_offsets_request::ListOffsetsRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_topics(vec![topic])
            .with_timeout_ms(1_000);
        let request = ListOffsetsRequest::from(request);
        let connection = self.client.connection_at(&self.broker).await?;
        let response = connection.call(&request).await;
        let response = response.map_err(|error| ClientError::Connection {
            broker: self.broker.clone(),
            error,
        })?;
        let result = response
            .topics
            .first()
            .and_then(|topic| topic.partitions.first());
        Ok(result
            .filter(|result| result.error_code == 0)
            .map(|result| result.offset))
    }
}
