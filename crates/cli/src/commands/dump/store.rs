//! An object store: its owner, and the segments and backups that a restore would find. Each one's index is read and checked.

use std::collections::BTreeSet;
use std::io;

use ottla_broker_state::tiering::{
    PastRound, SavedRound, read_metadata, stored_name, stored_partition, topics_in_store,
};
use ottla_client::text::timestamps::{format_timestamp, format_timestamp_ms};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_platform::clock;
use ottla_protocol::records::Batches;
use ottla_protocol::{Offset, TopicId};
use ottla_storage::RemoteSegment;
use ottla_storage::inspect::FoundFrame;
use ottla_tiering::backup::{BackupDirectory, BackupManifest, ObjectBatches, list_topics};
use ottla_tiering::layout::{
    BACKUP_OFFSETS, ROOT, backup_segment_key, backup_topic_directory, segment_key, topic_directory,
};
use ottla_tiering::object::ObjectIndex;
use ottla_tiering::{Store, definitions, owner};
use serde_json::{Value, json};

use super::run::DumpSession;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::quantities::counted;

fn failed(error: io::Error) -> CommandError {
    CommandError::failed(format!("cannot read the object store: {error}"))
}

impl DumpSession<'_> {
    pub(super) fn store(&mut self, url: &str) -> Result<(), CommandError> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime
            .map_err(CommandError::failed)?
            .block_on(self.whole_store(url))
    }

    fn print(&mut self, line: &str, json: &Value) -> io::Result<()> {
        if self.dump.json {
            self.output.json(json)
        } else {
            self.output.line(line)
        }
    }

    async fn whole_store(&mut self, url: &str) -> Result<(), CommandError> {
        let store = Store::open(url).map_err(failed)?;
        if store.list(ROOT).await.map_err(failed)?.is_empty() {
            return Err(failed(io::Error::other(
                "no Ottla cluster has written to this location",
            )));
        }
        let owner = owner::read(&store).await.map_err(failed)?;
        let image = read_metadata(&store).await.map_err(failed)?;
        let cluster = owner
            .as_ref()
            .map(|owner| &*owner.cluster_id)
            .or(image.cluster_id())
            .unwrap_or_default();
        let (topics, users, acls) = (
            image.topic_count(),
            image.scram_users().count(),
            image.acls().count(),
        );
        self.print(
            &format!("cluster {cluster}: topics {topics}, users {users}, ACLs {acls}"),
            &json!({"cluster_id": cluster, "topics": topics, "users": users, "acls": acls}),
        )?;
        let stored = topics_in_store(&store).await.map_err(failed)?;
        for topic in image
            .topics()
            .filter(|topic| topic.is_tiered() || stored.contains(&topic.id))
        {
            for partition in (0..).take(topic.partitions.len()) {
                self.remote_partition(&store, &image, topic, partition)
                    .await?;
            }
        }
        self.backups(&store, &image).await?;
        self.rounds(&store).await?;
        self.other_topics(&store, &image, stored).await
    }

    async fn rounds(&mut self, store: &Store) -> Result<(), CommandError> {
        let rounds = PastRound::list(store).await.map_err(failed)?;
        let Some((first, last)) = rounds.first().zip(rounds.last()) else {
            return Ok(());
        };
        let line = format!(
            "topics can be restored to {} of backups, from {} to {}",
            counted(rounds.len(), "round"),
            format_timestamp_ms(first.completed_ms),
            format_timestamp_ms(last.completed_ms)
        );
        let times = Vec::from_iter(rounds.iter().map(|it| it.completed_ms));
        Ok(self.print(&line, &json!({"rounds_ms": times}))?)
    }

    /// The topics that the saved metadata lacks. `tiered` are those with a directory for segments.
    async fn other_topics(
        &mut self,
        store: &Store,
        image: &MetadataImage,
        tiered: BTreeSet<TopicId>,
    ) -> Result<(), CommandError> {
        let statuses = definitions::list(store).await.map_err(failed)?;
        let mut ids = tiered.clone();
        ids.extend(
            list_topics(store)
                .await
                .map_err(failed)?
                .into_keys()
                .map(TopicId),
        );
        for id in ids
            .into_iter()
            .filter(|id| image.topic_by_id(*id).is_none())
        {
            let directory = if tiered.contains(&id) {
                topic_directory(id.0)
            } else {
                backup_topic_directory(id.0)
            };
            let (name, is_deleted) = (
                stored_name(store, id).await.map_err(failed)?,
                image.has_recorded_deletion(id),
            );
            // The sweep marks a topic within minutes of its deletion.
            let deleted_ms = statuses.get(&id.0).and_then(|it| it.marked_ms());
            let topic = name.as_ref().map_or("this topic".to_owned(), |it| {
                format!("topic {}", escaped(it))
            });
            let reason = if is_deleted {
                let when = deleted_ms.map_or("has been deleted".to_owned(), |it| {
                    format!("was deleted at about {}", format_timestamp(it))
                });
                format!(
                    "{when}; its objects stay until the delay has passed and no clone needs them"
                )
            } else {
                "would not be restored, because it is missing from the metadata in the object store; a restore does not delete \
                 its objects".to_owned()
            };
            self.print(
                &format!("{directory}: {topic} {reason}"),
                &json!({"directory": directory, "deleted": is_deleted, "topic": name, "deleted_ms": deleted_ms}),
            )?;
        }
        Ok(())
    }

    async fn remote_partition(
        &mut self,
        store: &Store,
        image: &MetadataImage,
        topic: &TopicImage,
        partition: i32,
    ) -> Result<(), CommandError> {
        let name = format!("{}-{partition}", topic.name);
        let log = match stored_partition(image, topic, partition)
            .read(store, clock::system().now_ms())
            .await
        {
            Ok(log) => log,
            Err(error) => {
                self.report_corrupt(&name, &error.to_string());
                return Ok(());
            }
        };
        let (start, end) = (log.manifest.log_start_offset, log.manifest.next_offset);
        let (bytes, recovered) = (log.manifest.remote.size_bytes(), log.recovered_segments);
        let mut line = format!("{name}: start {start}, end {end}, {bytes} bytes");
        if recovered > 0 {
            line += &format!(
                ", including {} that no manifest lists",
                counted(recovered, "segment")
            );
        }
        let object = json!({
            "topic": &*topic.name, "partition": partition, "start_offset": start, "end_offset": end,
            "bytes": bytes, "segments_without_manifest": recovered,
        });
        self.print(&line, &object)?;
        let key_of = |segment: &RemoteSegment| segment_key(segment.object, partition);
        self.remote_segments(store, &name, &log.manifest.remote.segments, key_of, None)
            .await
    }

    async fn backups(&mut self, store: &Store, image: &MetadataImage) -> Result<(), CommandError> {
        let round = SavedRound::read(store).await.unwrap_or_else(|error| {
            self.report_corrupt(BACKUP_OFFSETS, &error.to_string());
            None
        });
        let mut directories = BTreeSet::new();
        if let Some(round) = round {
            let line = format!(
                "the last complete round of backups began at {}",
                format_timestamp(round.time_ms)
            );
            self.print(&line, &json!({"backup_round_ms": round.time_ms}))?;
            let existing = round
                .partitions
                .iter()
                .filter(|it| image.topic_by_id(*it.0).is_some());
            directories.extend(
                existing.flat_map(|(id, count)| (0..).take(*count).map(|number| (id.0, number))),
            );
        }
        let confirmed = directories.clone();
        for topic_id in list_topics(store).await.map_err(failed)?.into_keys() {
            let found = BackupDirectory::all_of(store, topic_id)
                .await
                .map_err(failed)?;
            directories.extend(found.iter().map(|it| (topic_id, it.partition)));
        }
        for (topic_id, partition) in directories {
            let (directory, topic) = (
                BackupDirectory {
                    topic_id,
                    partition,
                },
                image.topic_by_id(TopicId(topic_id)),
            );
            let name =
                topic.map_or_else(|| directory.path(), |it| format!("{}-{partition}", it.name));
            let manifest = match directory.read_newest(store).await {
                Ok(Some(manifest)) => manifest,
                Ok(None) if !confirmed.contains(&(topic_id, partition)) => continue,
                Ok(None) => {
                    self.report_corrupt(&name, &format!("{} has no manifest", directory.path()));
                    continue;
                }
                Err(error) => {
                    self.report_corrupt(&name, &error.to_string());
                    continue;
                }
            };
            let topic = topic.map(|it| &*it.name);
            self.backup(store, (&name, topic), partition, &manifest, false)
                .await?;
            for number in &manifest.kept {
                match directory.read_earlier(store, *number).await {
                    Ok(kept) => {
                        self.backup(store, (&name, topic), partition, &kept, true)
                            .await?
                    }
                    Err(error) => self.report_corrupt(&name, &error.to_string()),
                }
            }
        }
        Ok(())
    }

    async fn backup(
        &mut self,
        store: &Store,
        (name, topic): (&str, Option<&str>),
        partition: i32,
        manifest: &BackupManifest,
        is_kept: bool,
    ) -> Result<(), CommandError> {
        let (start, end, bytes) = (manifest.log_start(), manifest.end, manifest.size_bytes());
        let (kind, time) = (
            if is_kept { "kept backup" } else { "backup" },
            format_timestamp(manifest.time_ms),
        );
        let object = json!({
            "topic": topic, "partition": partition, "start_offset": start, "end_offset": end, "bytes": bytes,
            "backup_ms": manifest.time_ms, "kept": is_kept,
        });
        self.print(
            &format!("{name}: {kind} of {time}, start {start}, end {end}, {bytes} bytes"),
            &object,
        )?;
        let key_of = |segment: &RemoteSegment| backup_segment_key(segment.object, partition);
        self.remote_segments(store, name, &manifest.objects, key_of, Some(manifest.start))
            .await
    }

    async fn remote_segments(
        &mut self,
        store: &Store,
        name: &str,
        segments: &[RemoteSegment],
        key_of: impl Fn(&RemoteSegment) -> String,
        backup_start: Option<Offset>,
    ) -> Result<(), CommandError> {
        for segment in segments {
            if let Err(error) = self
                .remote_segment(store, name, &key_of(segment), segment, backup_start)
                .await?
            {
                self.report_corrupt(name, &error.to_string());
            }
        }
        Ok(())
    }

    /// The inner error is the object's. `backup_start` is the start of its backup, if it belongs to one.
    async fn remote_segment(
        &mut self,
        store: &Store,
        name: &str,
        key: &str,
        segment: &RemoteSegment,
        backup_start: Option<Offset>,
    ) -> Result<io::Result<()>, CommandError> {
        let base = segment.object.base_offset;
        let RemoteSegment {
            next_offset,
            size_bytes,
            newest_ms,
            ..
        } = *segment;
        let line = format!(
            "  {key}: start {base}, end {next_offset}, {size_bytes} bytes, up to {}",
            format_timestamp(newest_ms)
        );
        self.print(&line, &json!({"object": key, "start_offset": base, "end_offset": next_offset, "bytes": size_bytes, "newest_ms": newest_ms}))?;
        let index = match ObjectIndex::download(store, key, segment).await {
            Ok(index) if self.dump.records => index,
            checked => return Ok(checked.map(drop)),
        };
        let restored = backup_start.map(|start| ObjectBatches::new(&index, segment, start));
        for chunk in index.chunks {
            let (mut position, bytes) = match chunk.download(store, key).await {
                Ok(bytes) => (chunk.position, bytes),
                Err(error) => return Ok(Err(error)),
            };
            if restored
                .as_ref()
                .is_some_and(|it| !it.accepts(bytes.clone()))
            {
                return Ok(Err(io::Error::other(format!(
                    "{key} cannot be restored, because its records overlap those of another object; remove it \
                     from the store, and run `ottla store backup`"
                ))));
            }
            for batch in Batches(bytes)
                .flatten()
                .take_while(|it| it.header.next_offset() <= next_offset)
            {
                let found = FoundFrame {
                    position,
                    frame: batch.into(),
                    crc: Ok(()),
                };
                position += found.frame.size_bytes() as u64;
                self.frame(name, key, &found)?;
            }
        }
        Ok(Ok(()))
    }
}
