//! What a partition's leader does for its backup.
//!
//! A manifest is created under the next number, which fails if another leader has used it. After any failure, the leader
//! reads the newest manifest again. Nothing is undone: the [cleanup](super::cleanup) deletes the objects that are left.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::time::Duration;

use ottla_platform::planted::PlantedBug;
use ottla_platform::seed::secret_bytes;
use ottla_platform::work::blocking;
use ottla_protocol::records::BatchHeader;
use ottla_protocol::{LeaderEpoch, Offset};
use ottla_replication::Partition;
use ottla_storage::{CompactionPause, ObjectId, ReadError, RemoteSegment};
use tokio::time::sleep;

use super::continuation::is_original;
use super::directory::BackupDirectory;
use super::manifest::{BackupManifest, LastBatch, LogHistory};
use super::next_step::{BackupStep, LogFacts, next_step};
use crate::copy::{CopiedObject, ObjectContent};
use crate::layout::backup_segment_key;
use crate::leader::Copier;
use crate::manifest::manifest_of;
use crate::store::{Store, StoreResult, count};

const OBJECT_BYTES_MAX: u64 = if cfg!(ottla_sim) { 1 << 10 } else { 256 << 20 };
/// A full copy keeps the log from being compacted, so it does not wait for a store that is down.
const ATTEMPTS_PER_OBJECT: usize = 3;
const VISITS_BETWEEN_SWEEPS: u32 = 12;
const LOCK_RETRY_PAUSE: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy)]
pub struct BackupRules {
    /// The topic's `max.compaction.lag.ms`.
    pub compaction_lag_ms: i64,
    /// Whether the visit checks that the objects still exist, even if that is not due.
    pub checks_objects: bool,
}

/// What a leader remembers between its visits.
#[derive(Debug, Default)]
pub struct BackupProgress {
    epoch: LeaderEpoch,
    store_revision: u64,
    /// `None` if the store has to be asked.
    baseline: Option<Baseline>,
    visits_until_sweep: u32,
    /// Why the last sweep has failed. Backups continue.
    pub sweep_error: Option<String>,
    /// Whether the backup has kept manifests.
    pub has_kept: bool,
}

/// What the next manifest builds on.
#[derive(Debug, Default)]
struct Baseline {
    /// The newest manifest. Its list of kept manifests is that of the next one.
    manifest: BackupManifest,
    /// Otherwise the next manifest needs a full copy.
    is_continued: bool,
}

/// Consecutive objects that no manifest lists yet.
#[derive(Default)]
struct Upload {
    objects: Vec<RemoteSegment>,
    has_holes: bool,
}

#[derive(Clone, Copy)]
enum UploadKind<'a> {
    Increment,
    /// The first batch can begin before the log start offset.
    FullCopy {
        first_batch: Offset,
        pause: Option<&'a CompactionPause>,
    },
}

fn interrupted() -> io::Error {
    ErrorKind::Interrupted.into()
}

impl Copier {
    /// Backs up all that is stable, and returns the end of the backup. Only one visit of a partition may run at a time.
    ///
    /// # Errors
    /// `Interrupted` if leadership, retention or a pause of the store has overtaken the visit.
    pub fn back_up<'a>(
        &'a self,
        partition: &'a Partition,
        progress: &'a mut BackupProgress,
        rules: BackupRules,
    ) -> StoreResult<'a, Offset> {
        Box::pin(async move {
            let epoch = partition.leading_epoch().ok_or_else(interrupted)?;
            let store_revision = self.catalog.store_revision();
            if (progress.epoch, progress.store_revision) != (epoch, store_revision) {
                *progress = BackupProgress {
                    epoch,
                    store_revision,
                    ..BackupProgress::default()
                };
            }
            let visited = self.visit_backup(partition, progress, rules).await;
            if visited.is_err() {
                progress.visits_until_sweep = 0;
            }
            let is_overtaken = partition.leading_epoch() != Some(epoch);
            visited.map_err(|error| if is_overtaken { interrupted() } else { error })
        })
    }

    async fn visit_backup(
        &self,
        partition: &Partition,
        progress: &mut BackupProgress,
        rules: BackupRules,
    ) -> io::Result<Offset> {
        let directory = BackupDirectory::of(partition.log());
        let Baseline {
            manifest,
            is_continued,
        } = self.baseline(partition, progress, rules).await?;
        let log = self.log_facts(partition).await?;
        let step = match next_step(&manifest, &log, rules.compaction_lag_ms) {
            _ if !is_continued => BackupStep::FullCopy,
            // A plan says nothing about the last batch of the restored log.
            BackupStep::Nothing if manifest.is_restore_plan => {
                BackupStep::Increment { merged_from: None }
            }
            step => step,
        };
        let increment = match step {
            BackupStep::Nothing => return Ok(progress.remember(manifest)),
            BackupStep::Increment { merged_from } => {
                self.increment(partition, &manifest, &log, merged_from)
                    .await?
            }
            BackupStep::FullCopy => None,
        };
        let mut next = match increment {
            Some(next) => next,
            None => self.full_copy(partition, &manifest).await?,
        };
        (next.number, next.is_restore_plan) = (manifest.number + 1, false);
        next.last_batch = last_batch(partition, next.end).await?.unwrap_or_default();
        let _turn = self.turn(partition, progress.epoch).await?;
        directory.create(&self.store, &next).await?;
        if manifest.objects.iter().any(|it| {
            next.objects
                .binary_search_by_key(&it.object, |it| it.object)
                .is_err()
        }) {
            progress.visits_until_sweep = 0;
        }
        Ok(progress.remember(next))
    }

    /// Takes the baseline out of `progress`, so that a failure makes the next visit ask the store.
    async fn baseline(
        &self,
        partition: &Partition,
        progress: &mut BackupProgress,
        rules: BackupRules,
    ) -> io::Result<Baseline> {
        let _turn = self.turn(partition, progress.epoch).await?;
        let mut baseline = match progress.baseline.take() {
            Some(known) => known,
            None => examine(&self.store, partition).await?,
        };
        if baseline.is_continued && (progress.visits_until_sweep == 0 || rules.checks_objects) {
            let swept = self
                .sweep_backup(BackupDirectory::of(partition.log()), &baseline.manifest)
                .await?;
            if let Some(object) = &swept.lost_object {
                tracing::warn!(
                    object,
                    "An object of a backup is missing from the object store; making a full copy"
                );
            }
            baseline.is_continued = swept.lost_object.is_none();
            progress.sweep_error = swept.deletion_error.map(|error| error.to_string());
            progress.visits_until_sweep = VISITS_BETWEEN_SWEEPS;
        }
        progress.visits_until_sweep = progress.visits_until_sweep.saturating_sub(1);
        Ok(baseline)
    }

    /// Waits until the partition may send requests.
    async fn turn(
        &self,
        partition: &Partition,
        epoch: LeaderEpoch,
    ) -> io::Result<tokio::sync::SemaphorePermit<'_>> {
        let turn = self.turns.acquire().await.map_err(io::Error::other)?;
        let may_write = self.catalog.may_write() && partition.leading_epoch() == Some(epoch);
        may_write.then_some(turn).ok_or_else(interrupted)
    }

    async fn log_facts(&self, partition: &Partition) -> io::Result<LogFacts> {
        let (log, time_ms, marks) = (
            partition.log().clone(),
            self.clock.now_ms(),
            partition.watermarks(),
        );
        let epoch = partition.leading_epoch().ok_or_else(interrupted)?;
        blocking(move || {
            let tiered = log.tiering().map(|_| manifest_of(log.outline(), epoch));
            let start = tiered
                .as_ref()
                .map_or(marks.log_start_offset, |it| it.next_offset);
            Ok(LogFacts {
                tiered,
                start,
                // The watermarks hide the records of a partition that is held because its topic grows.
                stable_end: log.last_stable_offset(marks.high_watermark).max(start),
                size_bytes: log.size_bytes(),
                compacted_to: log.compacted_to()?,
                time_ms,
            })
        })
        .await?
    }

    /// `None` if the log has a hole after the backup's end. Compaction may then have removed a tombstone, and a restore
    /// would bring a deleted key back.
    async fn increment(
        &self,
        partition: &Partition,
        previous: &BackupManifest,
        log: &LogFacts,
        merged_from: Option<Offset>,
    ) -> io::Result<Option<BackupManifest>> {
        let end = log.stable_end.max(previous.end);
        for from in merged_from.into_iter().chain([previous.end]) {
            let uploaded = self.upload(
                partition,
                previous.number + 1,
                from..end,
                UploadKind::Increment,
            );
            if let Some(Upload { objects, .. }) = uploaded.await? {
                let mut next = BackupManifest {
                    end,
                    time_ms: log.time_ms,
                    tiered: log.tiered.clone(),
                    ..previous.clone()
                };
                next.objects.retain(|it| it.next_offset <= from);
                next.objects.extend(objects);
                next.advance_start(log.start);
                return Ok(Some(next));
            }
        }
        Ok(None)
    }

    async fn full_copy(
        &self,
        partition: &Partition,
        previous: &BackupManifest,
    ) -> io::Result<BackupManifest> {
        let _copying = self.full_copies.acquire().await.map_err(io::Error::other)?;
        // Otherwise a key could lose its old record while its new one lies beyond the end of the copy.
        let pause = loop {
            match partition.log().pause_compaction() {
                Some(pause) => {
                    break (!PlantedBug::FullCopyWithoutLock.is_active()).then_some(pause);
                }
                None if partition.is_leader() && self.catalog.may_write() => {
                    sleep(LOCK_RETRY_PAUSE).await
                }
                None => return Err(interrupted()),
            }
        };
        let log = self.log_facts(partition).await?;
        let first = batch_at(partition, log.start..log.stable_end).await?;
        let kind = UploadKind::FullCopy {
            first_batch: first.map_or(log.start, |it| it.base_offset.min(log.start)),
            pause: pause.as_ref(),
        };
        let uploaded = self
            .upload(
                partition,
                previous.number + 1,
                log.start..log.stable_end,
                kind,
            )
            .await?;
        let Upload { objects, has_holes } = uploaded.expect("a full copy may have holes");
        count(&self.store.stats().full_copies, 1);
        Ok(BackupManifest {
            start: log.start,
            end: log.stable_end,
            objects,
            time_ms: log.time_ms,
            full_copy_ms: log.time_ms,
            // A tiered log is not compacted.
            exact_from: if has_holes && log.tiered.is_none() {
                log.stable_end
            } else {
                log.start
            },
            compacted_to: log.compacted_to,
            kept: previous.kept.clone(),
            tiered: log.tiered,
            ..BackupManifest::default()
        })
    }

    /// Uploads the objects for the manifest with this number. Returns `None` if an increment has a hole.
    async fn upload(
        &self,
        partition: &Partition,
        number: u64,
        offsets: Range<Offset>,
        kind: UploadKind<'_>,
    ) -> io::Result<Option<Upload>> {
        let (log, epoch) = (
            partition.log().identity(),
            partition.leading_epoch().ok_or_else(interrupted)?,
        );
        let mut content = ObjectContent {
            offsets,
            bytes_max: OBJECT_BYTES_MAX,
            needs_every_offset: matches!(kind, UploadKind::Increment)
                && !PlantedBug::IncrementWithHole.is_active(),
        };
        let (mut upload, mut failures) = (Upload::default(), 0);
        while !content.offsets.is_empty() {
            let _turn = self.turn(partition, epoch).await?;
            let base_offset = match kind {
                UploadKind::FullCopy {
                    pause: Some(pause), ..
                } if pause.delays_repair() => return Err(interrupted()),
                UploadKind::FullCopy { first_batch, .. } if upload.objects.is_empty() => {
                    first_batch
                }
                UploadKind::FullCopy { .. } | UploadKind::Increment => content.offsets.start,
            };
            let object = ObjectId {
                topic_id: log.topic_id,
                base_offset,
                version: number,
                nonce: u32::from_be_bytes(secret_bytes()),
            };
            let key = backup_segment_key(object, log.partition);
            match self.copy_as(partition, key, object, &content).await {
                Ok(Some(CopiedObject { segment, has_holes })) => {
                    (content.offsets.start, failures) = (segment.next_offset, 0);
                    upload.objects.push(segment);
                    upload.has_holes |= has_holes;
                }
                Ok(None) => return Ok(None),
                Err(error) if failures + 1 == ATTEMPTS_PER_OBJECT => return Err(error),
                Err(_) => failures += 1,
            }
        }
        Ok(Some(upload))
    }
}

impl BackupProgress {
    /// The number of the newest manifest, unless the last visit has failed.
    pub fn manifest_number(&self) -> Option<u64> {
        self.baseline.as_ref().map(|it| it.manifest.number)
    }

    /// Returns the manifest's end.
    fn remember(&mut self, manifest: BackupManifest) -> Offset {
        let end = manifest.end;
        self.has_kept = !manifest.kept.is_empty();
        self.baseline = Some(Baseline {
            manifest,
            is_continued: true,
        });
        end
    }
}

/// Reads the newest manifest, and compares it with the log of a leader.
async fn examine(store: &Store, partition: &Partition) -> io::Result<Baseline> {
    let directory = BackupDirectory::of(partition.log());
    let mut manifest = match directory.read_newest(store).await {
        Ok(Some(manifest)) => manifest,
        // An empty partition gets a manifest too, so that a restore can tell it from one whose manifest is lost.
        Ok(None) => return Ok(Baseline::default()),
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            tracing::warn!(%error, "The manifest of a backup is damaged; making a full copy, and keeping the other objects");
            let kept = directory.kept_after_damage(store).await?;
            let number = kept.last().copied().unwrap_or(0);
            let manifest = BackupManifest {
                number,
                kept,
                ..BackupManifest::default()
            };
            return Ok(Baseline {
                manifest,
                is_continued: false,
            });
        }
        Err(error) => return Err(error),
    };
    let history = manifest.compare_with(partition).await?;
    manifest.is_restore_plan |= partition
        .continuation()
        .is_some_and(|it| it.manifest == manifest.number);
    if history == LogHistory::Different {
        tracing::warn!(
            partition = %partition.log().name(), backup_end = manifest.end.0,
            "The partition's backup has records that its log lacks, so it is kept beside a new full copy; restore it \
             with `ottla restore --topic TOPIC --kept --as NAME`, or delete it with `ottla store prune`"
        );
        manifest.kept.push(manifest.number);
        return Ok(Baseline {
            manifest,
            is_continued: false,
        });
    }
    // A topic that was restored from another one needs objects of its own.
    let is_continued = history == LogHistory::Same
        && manifest
            .objects
            .iter()
            .all(|it| it.object.topic_id == directory.topic_id);
    Ok(Baseline {
        manifest,
        is_continued,
    })
}

impl BackupManifest {
    /// Compares the manifest with the log of a leader. Read the manifest before the call.
    pub async fn compare_with(&self, partition: &Partition) -> io::Result<LogHistory> {
        // A later leader may have written the manifest.
        if !partition.confirm_leadership().await {
            return Err(interrupted());
        }
        let marks = partition.watermarks();
        // Loaded batches have the epoch of the leader that has loaded them.
        let loaded = partition
            .continuation()
            .filter(|it| it.manifest == self.number);
        Ok(match () {
            () if self.end <= marks.log_start_offset => LogHistory::Same,
            () if loaded.is_some_and(|it| it.end_offset < self.end) => LogHistory::Different,
            () if self.end > marks.high_watermark => LogHistory::Different,
            () => match last_batch(partition, self.end).await? {
                None => LogHistory::Different,
                Some(_) if self.is_restore_plan || loaded.is_some() => LogHistory::Same,
                Some(found) => self.last_batch.compare(found),
            },
        })
    }
}

/// Describes the batch before an offset. `None` if the offset is in the middle of a batch, where no backup of this log ends.
async fn last_batch(partition: &Partition, end: Offset) -> io::Result<Option<LastBatch>> {
    let marks = partition.watermarks();
    if end <= marks.log_start_offset {
        return Ok(Some(LastBatch::default()));
    }
    // If retention passes the offset before the batch is read, the read fails.
    let epoch = partition.log().epoch_for_offset(end - 1);
    let header = batch_at(partition, end - 1..marks.high_watermark).await?;
    Ok(match header.filter(|it| it.base_offset < end) {
        Some(header) if header.next_offset() > end => None,
        Some(header) => Some(LastBatch {
            epoch,
            crc: header.crc,
            is_original: is_original(&header),
        }),
        None => Some(LastBatch {
            epoch,
            ..LastBatch::default()
        }),
    })
}

/// The header of the first local batch that ends after the start of these offsets, and not after their end.
async fn batch_at(
    partition: &Partition,
    offsets: Range<Offset>,
) -> io::Result<Option<BatchHeader>> {
    let log = partition.log().clone();
    match blocking(move || log.read(offsets.start, 1, true, offsets.end)).await? {
        Ok(read) => Ok(read
            .slices
            .first()
            .and_then(|it| BatchHeader::parse(&it.bytes))),
        Err(ReadError::Remote) => Ok(None),
        Err(ReadError::OffsetOutOfRange { .. }) => Err(interrupted()),
        Err(error) => Err(io::Error::other(error)),
    }
}
