//! What a partition's leader does with the store: one change of the remote list after the other, each followed by a manifest.
//!
//! Nothing is undone after a failure. The log decides whether a change counts, and the [sweep](crate::sweep) deletes the rest.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ottla_platform::clock::Clock;
use ottla_platform::planted::PlantedBug;
use ottla_platform::seed::secret_bytes;
use ottla_platform::work::blocking;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_replication::Partition;
use ottla_storage::{ObjectId, REMOTE_SEGMENTS_MAX, RemoteChange, RemoteEdit, RemoteList};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use uuid::Uuid;

use crate::layout::segment_key;
use crate::store::{Store, StoreResult};
use crate::throttle::Throttle;
use crate::upload_window::UploadWindow;

pub(crate) const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// A sweep comes at least after so many changes, or visits without any: writes may land late, and clones go.
const STEPS_BETWEEN_SWEEPS: u32 = 20;
/// How many objects one step checks before their local segments are deleted.
const CHECKS_PER_STEP_MAX: usize = 16;

/// What the controller knows of a topic after it was asked. A broker's own metadata may be too old to delete by.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TopicStatus {
    pub exists: bool,
    pub is_tiered: bool,
    /// Clones may need the partition's objects that begin below it.
    pub shared_below: Offset,
}

pub trait TopicCatalog: Send + Sync {
    fn status(&self, topic_id: Uuid, partition: i32) -> StoreResult<'_, TopicStatus>;
    /// Whether a topic is being restored from the backup of this one.
    fn is_restore_source(&self, topic_id: Uuid) -> StoreResult<'_, bool>;
    /// Whether this cluster owned the store when that was last checked.
    fn may_write(&self) -> bool;
    /// Changes when the store may no longer be as this broker has left it.
    fn store_revision(&self) -> u64;
}

/// The broker's settings for writing to the store.
#[derive(Debug, Clone, Copy)]
pub struct CopierSettings {
    pub partitions_at_once: usize,
    pub bytes_per_second: u64,
    /// `ottla.remote.max.lag.ms`.
    pub lag_ms_max: i64,
    /// `ottla.remote.delete.delay.ms`.
    pub delete_delay_ms: i64,
}

/// Shared by all partitions that a broker leads.
pub struct Copier {
    pub(crate) store: Store,
    pub(crate) catalog: Arc<dyn TopicCatalog>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) throttle: Throttle,
    pub(crate) upload_window: Arc<UploadWindow>,
    pub(crate) settings: CopierSettings,
    /// Taken for each step, so that one partition holds up no other.
    pub(crate) turns: Semaphore,
    /// Taken for a whole full copy of a backup, during which the log is not compacted.
    pub(crate) full_copies: Semaphore,
}

/// What a leader remembers between its visits.
#[derive(Debug, Default)]
pub struct LeaderProgress {
    pub(crate) epoch: LeaderEpoch,
    store_revision: u64,
    /// Version and log start offset of the manifest that it has written.
    pub(crate) manifest: Option<(u64, Offset)>,
    steps_until_sweep: u32,
    /// Why the last sweep could not delete an object. Copying continues.
    pub(crate) deletion_error: Option<String>,
    /// Why this visit could not release a local segment. Copying continues.
    check_error: Option<String>,
    /// Whether the last sweep kept segments that are neither part of the log nor known to be deleted.
    pub has_unexplained_objects: bool,
}

impl Copier {
    pub fn new(
        store: Store,
        catalog: Arc<dyn TopicCatalog>,
        clock: Arc<dyn Clock>,
        settings: CopierSettings,
    ) -> Copier {
        Copier {
            store,
            catalog,
            clock,
            throttle: Throttle::new(settings.bytes_per_second),
            upload_window: UploadWindow::new(),
            settings,
            turns: Semaphore::new(settings.partitions_at_once),
            full_copies: Semaphore::new(settings.partitions_at_once.div_ceil(2)),
        }
    }

    /// Does all that is due. Only one visit of a partition may run at a time.
    pub fn visit<'a>(
        &'a self,
        partition: &'a Partition,
        progress: &'a mut LeaderProgress,
    ) -> StoreResult<'a, ()> {
        Box::pin(async move {
            let Some(epoch) = partition.leading_epoch() else {
                return Ok(());
            };
            let store_revision = self.catalog.store_revision();
            if (progress.epoch, progress.store_revision) != (epoch, store_revision) {
                *progress = LeaderProgress {
                    epoch,
                    store_revision,
                    ..LeaderProgress::default()
                };
            }
            // Only once in a visit, so that a busy partition does not get a new segment after each upload.
            let log = partition.log();
            log.close_segment_to_copy(self.clock.now_ms(), self.settings.lag_ms_max);
            progress.check_error = None;
            let Err(error) = self.take_steps(partition, progress).await else {
                let error = progress
                    .check_error
                    .as_deref()
                    .or(progress.deletion_error.as_deref());
                return error.map_or(Ok(()), |text| Err(io::Error::other(text)));
            };
            progress.steps_until_sweep = 0;
            let is_overtaken = error.kind() == io::ErrorKind::Interrupted
                || partition.leading_epoch() != Some(epoch);
            if is_overtaken { Ok(()) } else { Err(error) }
        })
    }

    async fn take_steps(
        &self,
        partition: &Partition,
        progress: &mut LeaderProgress,
    ) -> io::Result<()> {
        let mut has_changed = false;
        loop {
            let _turn = self.turns.acquire().await.map_err(io::Error::other)?;
            if !self.catalog.may_write() {
                return Ok(());
            }
            let mut has_undecided = false;
            if progress.steps_until_sweep == 0 {
                has_undecided = self.sweep(partition, progress).await?;
                (progress.steps_until_sweep, has_changed) = (STEPS_BETWEEN_SWEEPS, false);
            }
            progress.steps_until_sweep -= 1;
            self.write_manifest(partition, progress).await?;
            let list = partition.log().remote_list();
            let edit = self.next_edit(partition, &list, progress).await?;
            match edit.or(has_undecided.then_some(RemoteEdit::DropBelow(Offset::ZERO))) {
                Some(edit) => {
                    self.commit(partition, progress.epoch, list.version, edit)
                        .await?;
                    has_changed = true;
                }
                None if has_changed => progress.steps_until_sweep = 0,
                None => return Ok(()),
            }
        }
    }

    async fn next_edit(
        &self,
        partition: &Partition,
        list: &RemoteList,
        progress: &mut LeaderProgress,
    ) -> io::Result<Option<RemoteEdit>> {
        let (log, marks, now_ms) = (
            partition.log().clone(),
            partition.watermarks(),
            self.clock.now_ms(),
        );
        let identity = log.identity();
        // A version above 0 also says that the directory is to be swept, even if tiering is switched off.
        if list.version == 0
            || list.segments_from(marks.log_start_offset).len() < list.segments.len()
        {
            return Ok(Some(RemoteEdit::DropBelow(marks.log_start_offset)));
        }
        if log.tiering().is_none() {
            if list.segments.is_empty() || !self.is_switched_off(partition).await? {
                return Ok(None);
            }
            let deleted = timeout(
                COMMIT_TIMEOUT,
                partition.delete_records(list.local_start_offset),
            )
            .await?;
            return deleted
                .map(|_| Some(RemoteEdit::DropBelow(Offset::MAX)))
                .map_err(io::Error::other);
        }
        let plan = move || {
            io::Result::Ok((
                log.local_retention_target(now_ms)?,
                log.next_to_copy(now_ms, marks.last_stable_offset)?,
            ))
        };
        let (local_start, to_copy) = blocking(plan).await??;
        if let Some(wanted) = local_start.filter(|_| progress.check_error.is_none()) {
            match self.check_objects_below(partition, list, wanted).await {
                Ok(checked) => return Ok(Some(RemoteEdit::RaiseLocalStart(checked))),
                Err(error) => progress.check_error = Some(error.to_string()),
            }
        }
        match to_copy {
            None => Ok(None),
            Some(_) if list.segments.len() >= REMOTE_SEGMENTS_MAX => {
                Err(io::Error::other(format!(
                    "the partition has reached the limit of {REMOTE_SEGMENTS_MAX} segments in the object \
                     store: lower the topic's retention, and raise segment.bytes"
                )))
            }
            Some(offsets) => {
                let object = ObjectId {
                    topic_id: identity.topic_id,
                    base_offset: offsets.start,
                    version: list.version,
                    nonce: u32::from_be_bytes(secret_bytes()),
                };
                Ok(Some(RemoteEdit::Add(
                    self.copy(partition, object, offsets.end).await?,
                )))
            }
        }
    }

    /// Checks the objects whose local segments are about to be deleted. Returns the offset, at most `end`, below which
    /// all of them are in the store.
    async fn check_objects_below(
        &self,
        partition: &Partition,
        list: &RemoteList,
        end: Offset,
    ) -> io::Result<Offset> {
        let on_disk = list.segments_from(list.local_start_offset);
        let released =
            &on_disk[..on_disk.partition_point(|segment| segment.object.base_offset < end)];
        for segment in released.iter().take(CHECKS_PER_STEP_MAX) {
            self.ensure_stored(partition, segment).await?;
        }
        Ok(released
            .get(CHECKS_PER_STEP_MAX)
            .map_or(end, |segment| segment.object.base_offset))
    }

    pub(crate) async fn is_switched_off(&self, partition: &Partition) -> io::Result<bool> {
        let log = partition.log().identity();
        let status = self.catalog.status(log.topic_id, log.partition).await?;
        Ok(status.exists && !status.is_tiered)
    }

    async fn commit(
        &self,
        partition: &Partition,
        epoch: LeaderEpoch,
        version: u64,
        edit: RemoteEdit,
    ) -> io::Result<()> {
        let log = partition.log();
        if let RemoteEdit::Add(segment) = edit {
            // The sweep decides by this version whether an object can still be listed.
            assert_eq!(
                segment.object.version, version,
                "an object is named after the list that it extends"
            );
            log.plant_local_start(segment.next_offset);
        }
        let change = RemoteChange {
            topic_id: log.identity().topic_id,
            epoch,
            version,
            edit,
        };
        let is_committed = tokio::select! {
            biased;
            () = partition.wait_until_leadership_lost(epoch) => false,
            outcome = timeout(COMMIT_TIMEOUT, partition.change_remote_list(change)) => matches!(outcome, Ok(Ok(()))),
        };
        if is_committed {
            return Ok(());
        }
        if let RemoteEdit::Add(segment) = edit
            && PlantedBug::CleanUpUnknownOutcome.is_active()
        {
            self.store
                .delete(&segment_key(segment.object, log.identity().partition))
                .await?;
        }
        // A partition without a majority is reported elsewhere.
        Err(io::ErrorKind::Interrupted.into())
    }
}
