//! An object store as the source of a restore. It is only read.
//!
//! A thread downloads the records, and passes them on in the format of a backup file. The rest of the command therefore does not
//! know the difference.

use std::io::{self, BufWriter, Cursor, Read, Write};
use std::pin::pin;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

use futures::TryStreamExt;
use ottla_broker_state::tiering::StoredCluster;
use ottla_client::TopicPartition;
use ottla_client::text::timestamps::format_timestamp_ms;
use ottla_platform::clock;
use ottla_tiering::Store;
use ottla_tiering::backup::read_backups;

use super::store_manifest::manifest_of;
use crate::commands::backup::file::BackupWriter;
use crate::commands::backup::manifest::BackupManifest;
use crate::escape::escaped;
use crate::failure::CommandError;
use crate::findings::some_of;
use crate::scan::ScannedBatch;

const PIECE_BYTES: usize = 256 << 10;
/// A larger batch is a piece of its own.
const PIECES_AHEAD_MAX: usize = 16;

/// One moment of a store. Each reading returns the same records.
pub(super) struct StoreBackup {
    url: String,
    cluster: StoredCluster,
    manifest: BackupManifest,
}

impl StoreBackup {
    /// Selects these topics, or all, and says which moment it has found.
    pub(super) async fn open(
        url: &str,
        topics: &[String],
        time_ms: Option<i64>,
        adds_newest: bool,
    ) -> Result<Arc<StoreBackup>, CommandError> {
        let now_ms = clock::system().now_ms();
        let read = async {
            StoredCluster::read(&Store::open(url)?, topics, time_ms, adds_newest, now_ms).await
        };
        let cluster = Box::pin(read).await.map_err(|error| {
            CommandError::Failed(escaped(&format!(
                "cannot restore from the object store: {error}"
            )))
        })?;
        if let Some(round) = cluster.round {
            message!(
                "using the round of backups that was complete at {}",
                format_timestamp_ms(round.completed_ms)
            );
        }
        let empty = cluster.topics.iter().filter(|it| !it.has_copy);
        if let names @ [_, ..] = &Vec::from_iter(empty.map(|it| it.name.clone()))[..] {
            message!(
                "warning: these topics are restored empty, because they had no backup: {}",
                escaped(&some_of(names))
            );
        }
        Ok(Arc::new(StoreBackup {
            url: url.to_owned(),
            manifest: manifest_of(&cluster, now_ms),
            cluster,
        }))
    }

    pub(super) fn manifest(&self) -> &BackupManifest {
        &self.manifest
    }

    /// The time that selects the same round again.
    pub(super) fn round_time(&self) -> Option<String> {
        self.cluster
            .round
            .map(|it| format_timestamp_ms(it.completed_ms))
    }

    pub(super) fn size_bytes(&self) -> u64 {
        let partitions = self.cluster.topics.iter().flat_map(|it| &it.partitions);
        let objects = partitions.flat_map(|it| it.tiered_segments().iter().chain(&it.objects));
        objects.map(|it| it.size_bytes).sum()
    }

    /// The thread ends when the result is dropped.
    pub(super) fn as_file(self: &Arc<Self>) -> impl Read + Send + use<> {
        let ((sender, pieces), backup) = (sync_channel(PIECES_AHEAD_MAX), Arc::clone(self));
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            let output = PieceWriter(sender.clone());
            if let Err(error) = runtime.and_then(|it| it.block_on(backup.download(output))) {
                // Otherwise the reader has gone.
                let _ = sender.send(Err(io::Error::other(error)));
            }
        });
        PieceReader {
            pieces,
            current: Cursor::default(),
        }
    }

    async fn download(&self, output: PieceWriter) -> io::Result<()> {
        // The connections of a store belong to the runtime that has opened them.
        let store = Store::open(&self.url)?;
        let mut writer = BackupWriter::new(
            BufWriter::with_capacity(PIECE_BYTES, output),
            &self.manifest,
        )?;
        let partitions = Vec::from_iter(self.cluster.topics.iter().flat_map(|topic| {
            (0..)
                .zip(&topic.partitions)
                .map(|(number, it)| (TopicPartition::new(topic.name.as_str(), number), it))
        }));
        let mut chunks = pin!(read_backups(
            &store,
            partitions.iter().map(|(name, it)| (name.partition, *it))
        ));
        while let Some(chunk) = chunks.try_next().await? {
            let (partition, backup) = &partitions[chunk.backup];
            for batch in chunk.batches {
                writer.write(&ScannedBatch {
                    partition: partition.clone(),
                    from: backup.log_start(),
                    batch,
                })?;
            }
        }
        writer.finish().map(drop)
    }
}

struct PieceWriter(SyncSender<io::Result<Vec<u8>>>);

impl Write for PieceWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0
            .send(Ok(bytes.to_vec()))
            .map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct PieceReader {
    pieces: Receiver<io::Result<Vec<u8>>>,
    current: Cursor<Vec<u8>>,
}

impl Read for PieceReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.position() == self.current.get_ref().len() as u64
            && let Ok(piece) = self.pieces.recv()
        {
            self.current = Cursor::new(piece?);
        }
        self.current.read(buffer)
    }
}
