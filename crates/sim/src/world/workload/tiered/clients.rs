//! Writes, reads, deletes and clones while there are faults. Each batch has one record, so clones end exactly.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ottla_client::admin::NewTopic;
use ottla_client::consumer::FetchOutcome;
use ottla_client::{
    Client, ConsumerConfig, IsolationLevel, OffsetSpec, Producer, ProducerConfig, ProducerRecord,
    TopicPartition,
};
use ottla_platform::sim::{SimClock, SimDisk};
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::sleep;

use crate::history::RecordValue;
use crate::tiering_history::{RecordsRead, TopicHistory};
use crate::world::shared::{RunPhase, RunState, TOPIC};
use crate::world::store::SharedStore;
use crate::world::swarm::RunConfig;
use crate::world::workload::bank::{EndOutcome, SimTransactionalProducer, TransactionVersion};
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::groups::{chance, pick, random_below, random_duration};
use crate::world::workload::value_of;
use crate::world::workload::writer::replicate_offsets_topic;

pub(super) struct TieredRun {
    pub(super) shared: RunState,
    pub(super) client: Client,
    pub(super) store: SharedStore,
    pub(super) disks: Vec<(i32, SimDisk)>,
    pub(super) may_lose_acknowledged: bool,
    producer: Producer,
    next_value: Cell<RecordValue>,
}

pub(in crate::world) async fn run_tiered(
    shared: RunState,
    swarm: RunConfig,
    store: SharedStore,
    disks: Vec<(i32, SimDisk)>,
) -> turmoil::Result {
    let client = connect(&shared).await;
    let config = ProducerConfig {
        create_topics: false,
        clock: Arc::new(SimClock::default()),
        ..ProducerConfig::default()
    };
    let may_lose_acknowledged = swarm.may_lose_acknowledged();
    let run = TieredRun {
        producer: Producer::new(&client, config),
        shared,
        client,
        store,
        disks,
        may_lose_acknowledged,
        next_value: Cell::new(1),
    };
    let settings = [
        ("remote.storage.enable", "true"),
        ("internal.segment.bytes", pick(&["3000", "5000", "10000"])),
        ("local.retention.bytes", pick(&["0", "1", "6000", "20000"])),
        ("retention.ms", "-1"),
        ("file.delete.delay.ms", "0"),
    ];
    tokio::join!(
        run.create(TOPIC, &settings),
        replicate_offsets_topic(&run.client)
    );
    run.write(TOPIC).await;
    run.store.lock().fault_rarity = Some(pick(&[20, 60, 300]));
    run.shared.enter(RunPhase::Faulty);
    // A clone never begins if its founder's disk or the records at its offset are lost.
    let is_safe = !may_lose_acknowledged && !swarm.loses_a_disk;
    let mut clients = vec![
        run.write_records().boxed_local(),
        run.read_around().boxed_local(),
    ];
    clients.extend((is_safe && chance(2)).then(|| run.write_transactions().boxed_local()));
    clients.extend((!chance(3)).then(|| run.delete_records().boxed_local()));
    clients.extend(is_safe.then(|| run.make_clones().boxed_local()));
    futures::future::join_all(clients).await;
    Box::pin(run.end()).await;
    Ok(())
}

impl TieredRun {
    fn is_healed(&self) -> bool {
        self.shared.phase() == RunPhase::Healed
    }

    pub(super) fn topic<T>(&self, name: &str, change: impl FnOnce(&mut TopicHistory) -> T) -> T {
        self.shared
            .with_history(|it| change(it.tiering.topics.entry(name.to_owned()).or_default()))
    }

    fn next_record(&self) -> (RecordValue, String) {
        let value = self.next_value.replace(self.next_value.get() + 1);
        (
            value,
            format!(
                "{value}:{}",
                ".".repeat(random_below(pick(&[300, 2_000, 2_500])) as usize)
            ),
        )
    }

    async fn create(&self, name: &str, settings: &[(&str, &str)]) {
        let configs = settings
            .iter()
            .map(|it| (it.0.to_owned(), it.1.to_owned()))
            .collect();
        let topics = [NewTopic {
            name: name.to_owned(),
            configs,
            replication_factor: (name == TOPIC).then_some(3),
            ..NewTopic::default()
        }];
        loop {
            match self
                .client
                .admin()
                .create_topics(&topics, false)
                .await
                .as_deref()
            {
                Ok([Ok(_)]) => return,
                Ok([Err(error)]) if error.code() == Some(ErrorCode::TopicAlreadyExists) => return,
                outcome => tracing::info!(?outcome, "A topic is not created yet"),
            }
            sleep(RETRY_DELAY).await;
        }
    }

    pub(super) async fn write(&self, topic: &str) -> Option<()> {
        let (value, text) = self.next_record();
        let record = ProducerRecord {
            topic,
            partition: Some(0),
            value: Some(text.as_bytes()),
            ..ProducerRecord::default()
        };
        let offset = self
            .producer
            .send(record)
            .await
            .ok()?
            .wait()
            .await
            .ok()?
            .offset?;
        self.topic(topic, |it| it.acknowledged.insert(offset.0, value));
        Some(())
    }

    pub(super) async fn offset(&self, topic: &str, spec: OffsetSpec) -> Option<i64> {
        let asked = [(TopicPartition::new(topic, 0), spec)].into();
        let found = self
            .client
            .admin()
            .list_offsets(asked, IsolationLevel::ReadCommitted)
            .await;
        Some(found.into_values().next()?.ok()?.offset.0)
    }

    pub(super) async fn fetch(&self, topic: &str, from: i64) -> Option<RecordsRead> {
        let config = ConsumerConfig {
            isolation: IsolationLevel::ReadCommitted,
            max_wait: Duration::from_millis(50),
            partition_bytes_max: pick(&[300, 1 << 20, 1 << 20]),
            ..ConsumerConfig::default()
        };
        let (leader, asked) = (
            self.client.view().leader(topic, 0),
            vec![(TopicPartition::new(topic, 0), Offset(from))],
        );
        let fetched = match self
            .client
            .fetch_once(leader, &config, asked)
            .await
            .pop()?
            .outcome
        {
            FetchOutcome::Records(fetched) => fetched,
            FetchOutcome::Failed(error @ ottla_client::consumer::ConsumerError::Corrupt { .. }) => {
                panic!("{error}")
            }
            _ => return None,
        };
        let records = fetched
            .records()
            .map(|it| it.expect("no broker returns corrupt records"));
        let values = records
            .map(|it| (it.offset.0, value_of(&it.value.unwrap_or_default())))
            .collect();
        Some(RecordsRead {
            offsets: from..fetched.next_offset.0,
            values,
        })
    }

    async fn write_records(&self) {
        while !self.is_healed() {
            self.write(TOPIC).await;
            self.shared
                .set_coordinator(self.client.view().leader(TOPIC, 0).map(|it| it.0));
            sleep(random_duration(60)).await;
        }
    }

    /// Leaves none open.
    async fn write_transactions(&self) {
        loop {
            let Some(mut producer) =
                SimTransactionalProducer::begin(&self.client, "tiered", TransactionVersion::Two)
                    .await
            else {
                continue;
            };
            loop {
                if self.is_healed() {
                    return;
                }
                let (value, text) = self.next_record();
                let is_written = producer.write(TOPIC, 0, &text).await.is_ok();
                let commits = is_written && chance(2);
                self.shared
                    .with_history(|it| it.tiering.aborted.extend((!commits).then_some(value)));
                sleep(random_duration(400)).await;
                if producer.end(commits).await != Some(EndOutcome::Done) || !is_written {
                    break;
                }
            }
        }
    }

    /// The newest records, which are local, and any others.
    async fn read_around(&self) {
        let mut end = 0;
        while !self.is_healed() {
            end = self.topic(TOPIC, |it| it.deleted_below.max(end));
            let from = if chance(2) {
                end
            } else {
                random_below(end as u64 + 1) as i64
            };
            if let Some(read) = self.fetch(TOPIC, from).await {
                end = end.max(read.offsets.end);
                self.topic(TOPIC, |it| it.reads.push(read));
            }
            sleep(random_duration(200)).await;
        }
    }

    async fn delete_records(&self) {
        while !self.is_healed() {
            sleep(random_duration(2_500)).await;
            let Some(end) = self.offset(TOPIC, OffsetSpec::Latest).await else {
                continue;
            };
            let offset = if chance(12) {
                end
            } else {
                random_below(end as u64 / 2 + 1) as i64
            };
            self.topic(TOPIC, |it| it.deleted_below = it.deleted_below.max(offset));
            self.client
                .admin()
                .delete_records([(TopicPartition::new(TOPIC, 0), Offset(offset))].into())
                .await;
        }
    }

    async fn make_clones(&self) {
        let mut source = TOPIC;
        for name in ["c1", "c2"] {
            sleep(random_duration(4_000)).await;
            let Some(end) = self.offset(source, OffsetSpec::Latest).await else {
                continue;
            };
            let end = self.topic(source, |it| it.cloned_at.unwrap_or(end));
            let cut = end - random_below(pick(&[0, end.min(5), end]) as u64 + 1) as i64;
            tracing::info!(name, source, cut, "A clone is asked for");
            self.create(name, &[("ottla.clone.of", &format!("{source}:{cut}"))])
                .await;
            while self.offset(name, OffsetSpec::Latest).await.is_none() {
                sleep(RETRY_DELAY).await;
            }
            let deleted_below = self.topic(source, |it| it.deleted_below);
            self.topic(name, |it| {
                (it.cloned_at, it.deleted_below) = (Some(cut), deleted_below)
            });
            for _ in 0..pick(&[1, 1, 8]) {
                self.write(name).await;
            }
            if self.is_healed() {
                return;
            }
            source = pick(&[TOPIC, name]);
        }
    }
}
