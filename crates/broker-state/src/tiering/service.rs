//! A broker's object store, and reads that may need it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use ottla_config::TieringSettings;
use ottla_platform::work::{DedicatedRuntime, blocking};
use ottla_protocol::{Offset, TopicId};
use ottla_replication::{FetchIsolation, Partition, ReadData};
use ottla_storage::{ReadError, TimestampOffset};
use ottla_tiering::{RemoteReader, Store, owner, read_manifest};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::backups::BackupBoard;
use super::status::StoreProblems;
use crate::context::BrokerContext;

/// The timeout for reading from the store while a recovery or the creation of a replica is waiting.
pub(super) const STORE_TIMEOUT: Duration = Duration::from_secs(10);

pub struct TieredStorage {
    pub(super) settings: TieringSettings,
    pub(super) store: Store,
    pub(super) reader: Arc<RemoteReader>,
    /// TLS and signatures of large requests must not delay producers.
    pub(super) runtime: DedicatedRuntime,
    /// As of the last check.
    is_writable: AtomicBool,
    /// The number of [`WriteInProgress`] values.
    writers: AtomicUsize,
    /// Raised to make the broker forget what it has written, for example because the store was replaced.
    revision: AtomicU64,
    /// One `ottla store` request runs at a time, so that a prune cannot delete the manifests of a topic that is being
    /// restored.
    pub(super) command_turn: Semaphore,
    /// Held while offsets are saved, so that older ones do not replace newer ones.
    pub(super) offsets_turn: tokio::sync::Mutex<()>,
    pub(super) backups: BackupBoard,
    /// Lock order: nothing else is locked while it is held.
    pub(super) problems: Mutex<StoreProblems>,
}

/// While it exists, a pause of the store is not complete.
pub(super) struct WriteInProgress<'a>(&'a AtomicUsize);

impl Drop for WriteInProgress<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// The record that a search looks for.
#[derive(Clone, Copy)]
pub enum ByTime {
    AtOrAfter(i64),
    Largest,
}

impl TieredStorage {
    /// Without a `store`, opens that of the settings.
    pub fn open(
        settings: TieringSettings,
        store: Option<Store>,
        threads: usize,
    ) -> io::Result<Arc<TieredStorage>> {
        let store = store.map_or_else(|| Store::open(&settings.url), Ok)?;
        let runtime = DedicatedRuntime::start_background("ottla-tiering", threads)?;
        let reader = RemoteReader::new(
            store.clone(),
            runtime.handle(),
            settings.cache_bytes,
            settings.reads_at_once,
            settings.fetch_bytes_per_second,
        );
        Ok(Arc::new(TieredStorage {
            settings,
            store,
            reader,
            runtime,
            is_writable: AtomicBool::new(false),
            writers: AtomicUsize::new(0),
            revision: AtomicU64::new(0),
            command_turn: Semaphore::new(1),
            offsets_turn: tokio::sync::Mutex::default(),
            backups: BackupBoard::default(),
            problems: Mutex::default(),
        }))
    }

    pub(super) fn is_writable(&self) -> bool {
        self.is_writable.load(Ordering::SeqCst)
    }

    /// Returns the previous value.
    pub(super) fn set_writable(&self, is_writable: bool) -> bool {
        self.is_writable.swap(is_writable, Ordering::SeqCst)
    }

    /// Call this before [`is_writable`](Self::is_writable), and keep the result until the writes have ended.
    pub(super) fn begin_write(&self) -> WriteInProgress<'_> {
        self.writers.fetch_add(1, Ordering::SeqCst);
        WriteInProgress(&self.writers)
    }

    /// Whether the broker is writing to the store, or may begin to.
    pub(super) fn is_writing(&self) -> bool {
        self.is_writable() || self.writers.load(Ordering::SeqCst) > 0
    }

    pub(super) fn revision(&self) -> u64 {
        self.revision.load(Ordering::Relaxed)
    }

    pub(super) fn raise_revision(&self) {
        self.revision.fetch_add(1, Ordering::Relaxed);
    }

    /// The end offset of a partition's newest manifest. `None` if it has none, or if another cluster owns the store.
    pub(crate) async fn own_stored_end(
        &self,
        cluster_id: &str,
        topic_id: TopicId,
        partition: i32,
    ) -> io::Result<Option<Offset>> {
        let cluster_id = cluster_id.to_owned();
        let reading = self.run(move |store| async move {
            let owner = owner::read(&store).await?;
            if owner.is_none_or(|it| it.cluster_id != cluster_id) {
                return Ok(None);
            }
            let manifest = read_manifest(&store, topic_id.0, partition).await?;
            Ok(manifest.map(|it| it.next_offset))
        });
        timeout(STORE_TIMEOUT, reading).await?
    }

    /// Whether the store's owner has this ID. Its backups are then those of this cluster, or of a newer state of it.
    pub(crate) async fn is_owned_by(&self, cluster_id: &str) -> io::Result<bool> {
        let reading = self.run(|store| async move { owner::read(&store).await });
        let owner = timeout(STORE_TIMEOUT, reading).await??;
        Ok(owner.is_some_and(|it| it.cluster_id == cluster_id))
    }

    /// Runs calls of the store on its own thread: a connection stays on the one that has opened it.
    pub(crate) async fn run<T: Send + 'static, F>(
        &self,
        calls: impl FnOnce(Store) -> F,
    ) -> io::Result<T>
    where
        F: Future<Output = io::Result<T>> + Send + 'static,
    {
        self.runtime
            .handle()
            .spawn(calls(self.store.clone()))
            .await?
    }
}

pub(super) fn required(tiering: Option<&Arc<TieredStorage>>) -> io::Result<&Arc<TieredStorage>> {
    tiering.ok_or_else(|| {
        io::Error::other(
            "the records are in an object store, but ottla.remote.url is not set on this broker",
        )
    })
}

impl BrokerContext {
    pub(crate) fn remote_reader(&self) -> io::Result<&Arc<RemoteReader>> {
        Ok(&required(self.storage.tiering.as_ref())?.reader)
    }

    /// After [`ReadError::Remote`]; see [`RemoteReader::read`].
    pub fn read_remote(
        &self,
        partition: &Partition,
        offset: Offset,
        max_bytes: usize,
        min_one: bool,
        isolation: FetchIsolation,
    ) -> Result<ReadData, ReadError> {
        // A response keeps its records in memory, also after the cache has dropped them.
        let memory = partition.log().directory().memory();
        let allowed = memory.copy_allowance(min_one);
        if allowed < max_bytes {
            memory.note_shortened_response();
        }
        let reader = self.remote_reader()?;
        let mut data = reader.read(
            partition,
            offset,
            max_bytes.min(allowed),
            min_one,
            isolation,
        )?;
        for part in &mut data.records.slices {
            part.bytes = memory.responses.attach(std::mem::take(&mut part.bytes));
        }
        Ok(data)
    }

    /// Searches the local and remote records below an offset.
    pub async fn search_by_time(
        &self,
        partition: &Partition,
        wanted: ByTime,
        below: Offset,
    ) -> io::Result<Option<TimestampOffset>> {
        let log = partition.log().clone();
        let local = blocking(move || match wanted {
            ByTime::AtOrAfter(timestamp) => log.offset_for_timestamp(timestamp, below),
            ByTime::Largest => log.max_timestamp(below),
        });
        let local = local.await??;
        // Afterwards, so that it has what was purged meanwhile.
        let end = partition.log().first_local_offset().min(below);
        let offsets = partition.watermarks().log_start_offset..end;
        if offsets.is_empty() {
            return Ok(local);
        }
        let TieredStorage {
            reader, settings, ..
        } = &**required(self.storage.tiering.as_ref())?;
        let remote = Box::pin(async {
            let timestamp = match wanted {
                ByTime::AtOrAfter(timestamp) => timestamp,
                ByTime::Largest => reader
                    .max_timestamp(partition, offsets.clone())
                    .await?
                    .max(local.map_or(0, |it| it.timestamp)),
            };
            reader
                .offset_for_timestamp(partition, timestamp, offsets)
                .await
        });
        Ok(timeout(settings.search_timeout, remote).await??.or(local))
    }
}
