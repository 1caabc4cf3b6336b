//! After the faults: deletes a topic or switches tiering off, waits for disks and store to settle, reads everything, has all
//! disks lost, and reads everything again.

use std::time::Duration;

use ottla_client::admin::{AlterConfigOp, CommittedOffset, ConfigOperation, ConfigResource};
use ottla_client::{OffsetSpec, TopicPartition};
use ottla_protocol::Offset;
use tokio::time::sleep;

use super::clients::TieredRun;
use crate::tiering_history::RecordsRead;
use crate::world::shared::TOPIC;
use crate::world::workload::connect::{RETRY_DELAY, connect};
use crate::world::workload::groups::{chance, pick, random_below};
use crate::world::workload::start::must_succeed_after_heal;

const GROUP: &str = "restored";
/// Enough for a slow call to end, and for the checkpoints to be written.
const CHECKPOINT_PAUSE: Duration = Duration::from_millis(1_500);

impl TieredRun {
    async fn insist<T>(&self, what: &str, attempt: impl AsyncFn() -> Option<T>) -> Option<T> {
        let trying = async {
            loop {
                match attempt().await {
                    Some(done) => return done,
                    None => sleep(RETRY_DELAY).await,
                }
            }
        };
        must_succeed_after_heal(&self.shared, what, Box::pin(trying)).await
    }

    async fn read_whole(&self, topic: &str) -> Option<RecordsRead> {
        self.insist("reading a topic", async || {
            let (start, end) = (
                self.offset(topic, OffsetSpec::Earliest).await?,
                self.offset(topic, OffsetSpec::Latest).await?,
            );
            let mut whole = RecordsRead {
                offsets: start..start,
                ..RecordsRead::default()
            };
            while whole.offsets.end < end {
                let read = self.fetch(topic, whole.offsets.end).await?;
                whole.offsets.end = read.offsets.end;
                whole.values.extend(read.values);
            }
            Some(whole)
        })
        .await
    }

    pub(super) async fn end(mut self) -> Option<()> {
        if self.may_lose_acknowledged {
            self.topic(TOPIC, |it| (it.acknowledged, it.reads) = Default::default());
        }
        self.insist("writing", async || self.write(TOPIC).await)
            .await?;
        self.insist("late writes", async || {
            self.store.lock().has_recovered().then_some(())
        })
        .await?;
        let mut names: Vec<String> = self
            .shared
            .with_history(|it| it.tiering.topics.keys().cloned().collect());
        let mut untiered = None;
        if names.len() > 1 && chance(2) {
            let name = names.remove(random_below(names.len() as u64) as usize);
            untiered = self.give_up(name).await?;
        }
        let (of_group, committed) = (TopicPartition::new(&*names[0], 0), pick(&[0, 3, 1_000]));
        let offsets = [(of_group.clone(), CommittedOffset::new(Offset(committed)))].into();
        self.insist("committing", async || {
            self.client
                .admin()
                .commit_group_offsets(GROUP, &offsets)
                .await
                .ok()?
                .pop_first()?
                .1
                .ok()
        })
        .await?;
        sleep(CHECKPOINT_PAUSE).await;
        let all: Vec<String> = names.iter().cloned().chain(untiered).collect();
        self.insist("disks and store settling", async || {
            self.inspect(&all).then_some(())
        })
        .await?;
        let mut copied = Vec::new();
        for name in &all {
            copied.push(
                self.insist("listing offsets", async || {
                    self.offset(name, OffsetSpec::EarliestPendingUpload).await
                })
                .await?,
            );
            let whole = self.read_whole(name).await?;
            self.topic(name, |it| it.whole = Some(whole));
        }
        self.insist("manifests", async || self.inspect(&all).then_some(()))
            .await?;
        // The nemesis takes all disks when it sees this.
        self.store.lock().lost_cluster = self.client.view().cluster_id.clone();
        self.client.close();
        sleep(RETRY_DELAY).await;
        self.client =
            must_succeed_after_heal(&self.shared, "the restore", Box::pin(connect(&self.shared)))
                .await?;
        self.store.lock().fault_rarity = None;
        let mut ends = Vec::new();
        for (name, copied) in names.iter().zip(copied) {
            let restored = self.read_whole(name).await?;
            ends.push(restored.offsets.end);
            self.topic(name, |it| it.restored = Some((copied, restored)));
        }
        let mut found = self
            .insist("fetching offsets", async || {
                self.client.admin().group_offsets(GROUP).await.ok()
            })
            .await?;
        let found = found
            .remove(&of_group)
            .and_then(Result::ok)
            .map(|it| it.offset.0);
        self.shared
            .with_history(|it| it.tiering.restored_commit = Some((committed.min(ends[0]), found)));
        self.insist("disks and store settling after the restore", async || {
            self.inspect(&all).then_some(())
        })
        .await
    }

    /// Deletes a topic, or returns it with tiering switched off.
    async fn give_up(&self, name: String) -> Option<Option<String>> {
        let admin = self.client.admin();
        if chance(2) {
            tracing::info!(name, "A topic is deleted");
            let is_gone = |error: ottla_client::ClientError| {
                error.code() == Some(ottla_protocol::ErrorCode::UnknownTopicOrPartition)
            };
            return self
                .insist("deleting a topic", async || {
                    admin
                        .delete_topics(&[&name])
                        .await
                        .ok()?
                        .pop()?
                        .err()
                        .is_none_or(is_gone)
                        .then_some(None)
                })
                .await;
        }
        tracing::info!(name, "Tiering is switched off");
        let changes = [
            ("remote.storage.enable", "false"),
            ("remote.log.delete.on.disable", "true"),
        ];
        let changes = changes.map(|(name, value)| AlterConfigOp {
            name: name.to_owned(),
            operation: ConfigOperation::Set(value.to_owned()),
        });
        let resource = ConfigResource::Topic(name.clone());
        self.insist("switching off", async || {
            admin.alter_configs(&resource, &changes, false).await.ok()
        })
        .await?;
        self.insist("dropping the list", async || {
            self.offset(&name, OffsetSpec::LatestTiered)
                .await
                .filter(|it| *it < 0)
        })
        .await?;
        let start = self
            .insist("listing offsets", async || {
                self.offset(&name, OffsetSpec::Earliest).await
            })
            .await?;
        self.topic(&name, |it| it.deleted_below = it.deleted_below.max(start));
        Some(Some(name))
    }
}
