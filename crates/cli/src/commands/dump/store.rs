//! An object store: its owner, and the segments that a restore would find. Each one's index is read and checked.

use std::io;

use ottla_broker_state::tiering::read_metadata;
use ottla_client::text::timestamps::format_timestamp;
use ottla_protocol::records::Batches;
use ottla_storage::RemoteSegment;
use ottla_storage::inspect::FoundFrame;
use ottla_tiering::layout::segment_key;
use ottla_tiering::object::ObjectIndex;
use ottla_tiering::{Store, owner, read_manifest};
use serde_json::{Value, json};

use super::run::DumpSession;
use crate::failure::CommandError;

impl DumpSession<'_> {
    pub(super) fn store(&mut self, url: &str) -> Result<(), CommandError> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime
            .map_err(CommandError::failed)?
            .block_on(self.topics_in_store(url))
    }

    fn print(&mut self, line: &str, json: &Value) -> io::Result<()> {
        if self.dump.json {
            self.output.json(json)
        } else {
            self.output.line(line)
        }
    }

    async fn topics_in_store(&mut self, url: &str) -> Result<(), CommandError> {
        let failed = |error| CommandError::failed(format!("cannot read the object store: {error}"));
        let store = Store::open(url).map_err(failed)?;
        let owner = owner::read(&store).await.map_err(failed)?;
        let cluster = owner
            .ok_or_else(|| {
                failed(io::Error::other(
                    "no Ottla cluster has written to this location",
                ))
            })?
            .cluster_id;
        let image = read_metadata(&store).await.map_err(failed)?;
        let (topics, users, acls) = (
            image.topic_count(),
            image.scram_users().count(),
            image.acls().count(),
        );
        self.print(
            &format!("cluster {cluster}: topics {topics}, users {users}, ACLs {acls}"),
            &json!({"cluster_id": cluster, "topics": topics, "users": users, "acls": acls}),
        )?;
        for topic in image.topics().filter(|it| it.is_tiered()) {
            for partition in (0..).take(topic.partitions.len()) {
                let manifest = read_manifest(&store, topic.id.0, partition)
                    .await
                    .map_err(failed)?
                    .unwrap_or_default();
                let (start, end, bytes) = (
                    manifest.log_start_offset,
                    manifest.next_offset,
                    manifest.remote.size_bytes(),
                );
                let name = format!("{}-{partition}", topic.name);
                self.print(&format!("{name}: start {start}, end {end}, {bytes} bytes"), &json!({"topic": &*topic.name, "partition": partition, "start_offset": start, "end_offset": end, "bytes": bytes}))?;
                for segment in &manifest.remote.segments {
                    if let Err(error) = self
                        .remote_segment(&store, &name, partition, segment)
                        .await?
                    {
                        self.report_corrupt(&name, &error.to_string());
                    }
                }
            }
        }
        Ok(())
    }

    /// The inner error is the object's.
    async fn remote_segment(
        &mut self,
        store: &Store,
        name: &str,
        partition: i32,
        segment: &RemoteSegment,
    ) -> Result<io::Result<()>, CommandError> {
        let (key, base) = (
            segment_key(segment.object, partition),
            segment.object.base_offset,
        );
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
        let chunks = match ObjectIndex::download(store, segment, partition).await {
            Ok(index) if self.dump.records => index.chunks,
            checked => return Ok(checked.map(drop)),
        };
        for chunk in chunks {
            let (mut position, bytes) = match chunk.download(store, segment, partition).await {
                Ok(bytes) => (chunk.position, bytes),
                Err(error) => return Ok(Err(error)),
            };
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
                self.frame(name, &key, &found)?;
            }
        }
        Ok(Ok(()))
    }
}
