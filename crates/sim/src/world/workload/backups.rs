//! The clients of two topics that are backed up to the object store, all on one host. The run ends with the loss of all
//! disks, and a restore whose leader is cut off.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::admin::{CommittedOffset, NewTopic};
use ottla_client::consumer::FetchOutcome;
use ottla_client::{
    Client, ConsumerConfig, IsolationLevel, OffsetSpec, Producer, ProducerConfig, ProducerRecord,
    TopicPartition,
};
use ottla_platform::sim::SimClock;
use ottla_protocol::extensions::store_command::{RequestedRound, StoreCommand};
use ottla_protocol::records::Record;
use ottla_protocol::{ErrorCode, NodeId, Offset};
use ottla_tiering::layout::backup_directory;
use tokio::time::sleep;

use super::bank::{EndOutcome, SimTransactionalProducer, TransactionVersion};
use super::connect::{RETRY_DELAY, connect};
use super::groups::{chance, now, pick, random_below, random_duration};
use super::start::must_succeed_after_heal;
use super::value_of;
use super::writer::replicate_offsets_topic;
use crate::backup_history::ApplicationState;
use crate::history::RecordValue;
use crate::world::backup_watch::surplus;
use crate::world::shared::{RunPhase, RunState};
use crate::world::store::{SharedStore, without_postponed};

pub(super) const TABLE: &str = "table";
pub(super) const JOURNAL: &str = "journal";
const GROUP: &str = "app";
pub(super) const TABLE_CONFIGS: &str = "cleanup.policy=compact internal.segment.bytes=1000 min.cleanable.dirty.ratio=0 delete.retention.ms=0 file.delete.delay.ms=0";

/// The transfers are slow, so that compaction, rounds and faults meet a copy or a restore in its middle.
pub(in crate::world) const BACKUP_SETTINGS: [&str; 5] = [
    "ottla.remote.backup=true",
    "ottla.remote.backup.interval.ms=250",
    "remote.log.manager.copy.max.bytes.per.second=12000",
    "remote.log.manager.fetch.max.bytes.per.second=3000",
    "log.cleaner.backoff.ms=100",
];

pub(super) struct BackupRun {
    pub(super) shared: RunState,
    pub(super) client: Client,
    pub(super) store: SharedStore,
}

pub(in crate::world) async fn run_backups(shared: RunState, store: SharedStore) -> turmoil::Result {
    let mut run = BackupRun {
        client: connect(&shared).await,
        shared,
        store,
    };
    let (table, journal, ()) = tokio::join!(
        run.create(TABLE, TABLE_CONFIGS),
        run.create(JOURNAL, "retention.ms=-1"),
        replicate_offsets_topic(&run.client)
    );
    run.store.lock().backups.table_directory = backup_directory(table, 0);
    run.store.lock().fault_rarity = Some(pick(&[20, 60, 300]));
    run.shared.enter(RunPhase::Faulty);
    tokio::join!(
        Box::pin(run.write_table(pick(&[10, 40, 80]))),
        Box::pin(run.commit_progress()),
        Box::pin(run.write_journal()),
        Box::pin(run.trim_journal())
    );
    Box::pin(run.end(&[table, journal])).await;
    let seen = std::mem::take(&mut run.store.lock().backups);
    run.shared.with_history(|it| it.backups = seen);
    Ok(())
}

async fn retry<T>(attempt: impl AsyncFn() -> Option<T>) -> T {
    loop {
        match attempt().await {
            Some(done) => return done,
            None => sleep(RETRY_DELAY).await,
        }
    }
}

impl BackupRun {
    pub(super) fn is_healed(&self) -> bool {
        self.shared.phase() == RunPhase::Healed
    }

    pub(super) async fn insist<T>(
        &self,
        what: &str,
        attempt: impl AsyncFn() -> Option<T>,
    ) -> Option<T> {
        must_succeed_after_heal(&self.shared, what, Box::pin(retry(attempt))).await
    }

    /// Returns the topic's ID.
    pub(super) async fn create(&self, name: &str, configs: &str) -> uuid::Uuid {
        let configs = configs.split(' ').filter_map(|it| it.split_once('='));
        let topics = [NewTopic {
            name: name.to_owned(),
            configs: configs
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
            replication_factor: Some(3),
            ..NewTopic::default()
        }];
        retry(async || {
            let created = self
                .client
                .admin()
                .create_topics(&topics, false)
                .await
                .ok()?
                .pop()?;
            created
                .err()
                .is_none_or(|it| it.code() == Some(ErrorCode::TopicAlreadyExists))
                .then_some(())?;
            Some(self.client.admin().describe_topic(name).await.ok()?.id.0)
        })
        .await
    }

    pub(super) async fn write_table(&self, keys: u64) {
        let config = ProducerConfig {
            create_topics: false,
            clock: Arc::new(SimClock::default()),
            ..ProducerConfig::default()
        };
        let producer = Producer::new(&self.client, config);
        for number in (1..).take_while(|_| !self.is_healed()) {
            let (key, value): (_, Option<RecordValue>) = (
                format!("k{}", random_below(keys)),
                (!chance(3)).then_some(number),
            );
            let text = value.map(|it| format!("{it}:"));
            let offset = retry(async || {
                let record = ProducerRecord {
                    topic: TABLE,
                    partition: Some(0),
                    key: Some(key.as_bytes()),
                    value: text.as_deref().map(str::as_bytes),
                    ..ProducerRecord::default()
                };
                producer.send(record).await.ok()?.wait().await.ok()?.offset
            });
            let offset = offset.await;
            self.store
                .lock()
                .backups
                .written
                .insert(offset.0, (key, value));
            self.shared
                .set_coordinator(self.client.view().leader(TABLE, 0).map(|it| it.0));
            sleep(random_duration(30)).await;
        }
    }

    async fn commit_progress(&self) {
        while !self.is_healed() {
            self.commit().await;
            sleep(random_duration(60)).await;
        }
    }

    async fn commit(&self) -> Option<()> {
        let written = *self.store.lock().backups.written.last_key_value()?.0;
        let offsets = [(
            TopicPartition::new(TABLE, 0),
            CommittedOffset::new(Offset(written + 1)),
        )]
        .into();
        self.client
            .admin()
            .commit_group_offsets(GROUP, &offsets)
            .await
            .ok()?
            .pop_first()?
            .1
            .ok()
    }

    /// Leaves no transaction open.
    pub(super) async fn write_journal(&self) {
        let mut numbers = 1..;
        loop {
            let Some(mut producer) =
                SimTransactionalProducer::begin(&self.client, JOURNAL, TransactionVersion::Two)
                    .await
            else {
                continue;
            };
            for number in numbers.by_ref() {
                if self.is_healed() {
                    return;
                }
                producer.key = Some(format!("k{}", number % 3));
                let is_written = producer
                    .write(JOURNAL, 0, &format!("{number}:"))
                    .await
                    .is_ok();
                let commits = is_written && chance(2);
                self.store
                    .lock()
                    .backups
                    .aborted
                    .extend((!commits).then_some(number));
                sleep(random_duration(400)).await;
                if producer.end(commits).await != Some(EndOutcome::Done) || !is_written {
                    break;
                }
            }
        }
    }

    async fn trim_journal(&self) {
        while !self.is_healed() {
            sleep(random_duration(4_000)).await;
            if let Some(end) = self
                .offset(JOURNAL, OffsetSpec::Latest)
                .await
                .filter(|_| !self.is_healed())
            {
                let offset = Offset(if chance(6) {
                    end
                } else {
                    random_below(end as u64 / 2 + 1) as i64
                });
                self.client
                    .admin()
                    .delete_records([(TopicPartition::new(JOURNAL, 0), offset)].into())
                    .await;
            }
        }
    }

    async fn offset(&self, topic: &str, spec: OffsetSpec) -> Option<i64> {
        let asked = [(TopicPartition::new(topic, 0), spec)].into();
        let found = self
            .client
            .admin()
            .list_offsets(asked, IsolationLevel::ReadCommitted)
            .await;
        Some(found.into_values().next()?.ok()?.offset.0)
    }

    pub(super) async fn read(&self, topic: &str) -> Option<Vec<Record>> {
        let config = ConsumerConfig {
            isolation: IsolationLevel::ReadCommitted,
            max_wait: Duration::from_millis(50),
            ..ConsumerConfig::default()
        };
        let (mut next, end) = (
            self.offset(topic, OffsetSpec::Earliest).await?,
            self.offset(topic, OffsetSpec::Latest).await?,
        );
        let mut records = Vec::new();
        while next < end {
            let asked = vec![(TopicPartition::new(topic, 0), Offset(next))];
            let outcome = self
                .client
                .fetch_once(self.client.view().leader(topic, 0), &config, asked)
                .await
                .pop()?
                .outcome;
            let FetchOutcome::Records(fetched) = outcome else {
                return None;
            };
            records.extend(
                fetched
                    .records()
                    .map(|it| it.expect("no broker returns corrupt records")),
            );
            next = fetched.next_offset.0;
        }
        Some(records)
    }

    async fn read_all(&self) -> Option<ApplicationState> {
        let records = self
            .insist("reading the table", async || self.read(TABLE).await)
            .await?;
        let newest = BTreeMap::from_iter(
            records
                .into_iter()
                .map(|it| (it.key.unwrap_or_default(), it.value)),
        );
        let table = newest.into_iter().filter_map(|(key, value)| {
            Some((
                String::from_utf8_lossy(&key).into_owned(),
                value_of(&value?),
            ))
        });
        let journal = self
            .insist("reading the journal", async || self.read(JOURNAL).await)
            .await?;
        let journal = journal
            .into_iter()
            .map(|it| (it.offset.0, value_of(&it.value.unwrap_or_default())));
        let offsets = self
            .insist("fetching offsets", async || {
                self.client.admin().group_offsets(GROUP).await.ok()
            })
            .await?;
        Some((
            table.collect(),
            journal.collect(),
            offsets.into_values().flatten().map(|it| it.offset.0).next(),
        ))
    }

    /// As `ottla store backup` does.
    async fn back_up(&self) -> Option<()> {
        let request = async |since_ms| {
            let command = StoreCommand::BackUp { since_ms };
            self.client
                .admin()
                .store_command::<RequestedRound>(NodeId(1), &command)
                .await
                .ok()
        };
        let since_ms = self
            .insist("requesting a round", async || request(None).await)
            .await?
            .since_ms;
        self.insist("a round", async || {
            request(Some(since_ms))
                .await
                .filter(|it| it.is_complete)
                .map(drop)
        })
        .await
    }

    async fn end(&mut self, topics: &[uuid::Uuid]) -> Option<()> {
        self.store.lock().fault_rarity = None;
        self.insist("committing", async || self.commit().await)
            .await?;
        self.insist("late writes", async || {
            self.store.lock().has_recovered().then_some(())
        })
        .await?;
        let before = self.read_all().await?;
        // A round has older offsets if their coordinator could not save them in time.
        self.insist("a round with the last offset", async || {
            self.back_up().await?;
            (self.store.lock().backups.rounds.last().map(|it| it.0) == before.2).then_some(())
        })
        .await?;
        // The nemesis takes all disks when it sees this.
        self.store.lock().lost_cluster = self.client.view().cluster_id.clone();
        self.client.close();
        sleep(RETRY_DELAY).await;
        self.client =
            must_succeed_after_heal(&self.shared, "the restore", Box::pin(connect(&self.shared)))
                .await?;
        let leader = self.insist("finding a leader", async || {
            self.client.admin().describe_topic(TABLE).await.ok()?;
            self.client.view().leader(TABLE, 0)
        });
        let leader = leader.await?;
        self.store.lock().to_isolate =
            chance(2).then(|| (now() + random_duration(1_000), leader.0));
        let after = self.read_all().await?;
        self.store.lock().backups.restored = Some([before, after]);
        self.store.lock().fault_rarity = None;
        self.insist("deleting the surplus objects of backups", async || {
            let surplus = without_postponed(surplus(&self.store.lock().objects, topics));
            tracing::debug!(?surplus, "Waiting for the sweep");
            self.back_up().await.filter(|()| surplus.is_empty())
        })
        .await
    }
}
