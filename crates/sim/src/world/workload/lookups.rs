//! Looks up keys of a compacted table and of a tiered journal with transactions, while the writers of the workload
//! `backups` fill them. Every broker is asked, so that a former leader gets requests too.

use std::time::Duration;

use ottla_client::TopicPartition;
use ottla_client::consumer::KeyLookup;
use ottla_protocol::records::Record;
use ottla_protocol::{NodeId, Offset};
use tokio::time::{sleep, timeout};

use super::backups::{BackupRun, JOURNAL, TABLE, TABLE_CONFIGS};
use super::connect::connect;
use super::groups::{chance, pick, random_below, random_duration};
use super::value_of;
use crate::lookup_history::{FoundRecord, SeenLookup};
use crate::world::shared::{RunPhase, RunState};
use crate::world::store::SharedStore;

const JOURNAL_CONFIGS: &str = "ottla.key.index=history retention.ms=-1 remote.storage.enable=true internal.segment.bytes=1000 local.retention.bytes=0";

pub(in crate::world) async fn run_lookups(shared: RunState, store: SharedStore) -> turmoil::Result {
    let run = BackupRun {
        client: connect(&shared).await,
        shared,
        store,
    };
    let table_configs = format!("{TABLE_CONFIGS} ottla.key.index=latest");
    tokio::join!(
        run.create(TABLE, &table_configs),
        run.create(JOURNAL, JOURNAL_CONFIGS)
    );
    run.store.lock().fault_rarity = Some(pick(&[20, 60, 300]));
    run.shared.enter(RunPhase::Faulty);
    let readers = (0..12).map(|it| Box::pin(run.keep_looking_up(NodeId(it % 3 + 1))));
    tokio::join!(
        Box::pin(run.write_table(pick(&[3, 10, 40]))),
        Box::pin(run.write_journal()),
        futures::future::join_all(readers)
    );
    run.store.lock().fault_rarity = None;
    for topic in [TABLE, JOURNAL] {
        let ask_leader = async || {
            run.client.admin().describe_topic(topic).await.ok()?;
            run.look_up(&run.client, run.client.view().leader(topic, 0)?, topic)
                .await
        };
        run.insist("looking up a key", ask_leader).await;
    }
    let journal = run
        .insist("reading the journal", async || run.read(JOURNAL).await)
        .await;
    let written = std::mem::take(&mut run.store.lock().backups.written);
    run.shared.with_history(|it| {
        it.backups.written = written;
        it.lookups.journal = journal.map(|it| it.iter().map(found).collect());
    });
    Ok(())
}

fn found(record: &Record) -> FoundRecord {
    let key = String::from_utf8_lossy(record.key.as_deref().unwrap_or_default()).into_owned();
    (
        record.offset.0,
        key,
        record.value.as_ref().map(|it| value_of(it)),
    )
}

impl BackupRun {
    async fn keep_looking_up(&self, broker: NodeId) {
        let client = self.client.with_own_connections();
        while !self.is_healed() {
            let topic = if chance(3) { JOURNAL } else { TABLE };
            let _ = timeout(Duration::from_secs(5), self.look_up(&client, broker, topic)).await;
            sleep(random_duration(60)).await;
        }
    }

    async fn look_up(
        &self,
        client: &ottla_client::Client,
        broker: NodeId,
        topic: &str,
    ) -> Option<()> {
        let is_history = topic == JOURNAL;
        let (key, acknowledged) = (
            format!("k{}", random_below(3)),
            self.store
                .lock()
                .backups
                .written
                .last_key_value()
                .map(|it| *it.0),
        );
        let lookup = KeyLookup {
            is_history,
            after: (is_history && chance(2) && !self.is_healed())
                .then(|| Offset(random_below(20) as i64)),
            records_max: pick(&[1, 4, 1000]),
            timeout: Duration::from_millis(100),
            ..KeyLookup::of(key.clone())
        };
        let page = client
            .look_up_at(broker, &TopicPartition::new(topic, 0), &lookup)
            .await
            .ok()?;
        let seen = SeenLookup {
            key,
            is_history,
            after: lookup.after.map_or(-1, |it| it.0),
            acknowledged: acknowledged.filter(|_| !is_history),
            read_through: page.read_through.0,
            records: page.records.iter().map(found).collect(),
        };
        self.shared.with_history(|it| it.lookups.seen.push(seen));
        Some(())
    }
}
