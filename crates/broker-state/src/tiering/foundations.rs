//! Gathers what the first files of a clone or a restored log are made from ([`LogFoundation`]), before it is opened.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use ottla_group_coordinator::machine::GroupStateMachine;
use ottla_group_coordinator::record::GroupRecord;
use ottla_metadata::config::{MirrorConfig, backup_source};
use ottla_metadata::image::TopicOrigin;
use ottla_metadata::reconcile::{LocalReplica, ReplicaOrigin};
use ottla_metadata::topic_name::{CONSUMER_OFFSETS, SHARE_GROUP_STATE};
use ottla_platform::clock::Clock;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::links::SET_ASIDE;
use ottla_protocol::records::Batch;
use ottla_protocol::{LeaderEpoch, NodeId, Offset};
use ottla_replication::cluster::Cluster;
use ottla_replication::{Partition, encode_members};
use ottla_share::state::ShareStateMachine;
use ottla_storage::{
    LogDirSet, LogFoundation, LogId, LogIndex, PartitionIdentity, SegmentSnapshot,
};
use ottla_tiering::backup::{BackupDirectory, BackupManifest};
use ottla_tiering::layout::VERSIONS_PER_RESTORE;
use ottla_tiering::{StoredPartition, UnlistedSegments, owner};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::backups::UNKNOWN_END;
use super::checkpoint::read_offsets;
use super::service::{STORE_TIMEOUT, TieredStorage, required};
use super::{share_offsets, stored_partition};
use crate::metadata_cache::MetadataCache;
use crate::partitions::{ReplicaManager, replica_keys};
use crate::shard::{LoggedStateMachine, batch_of_step, partition_of};

const ATTEMPTS_AT_ONCE: usize = 16;
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// Beyond the leader epochs that the clients of the lost cluster have seen.
const EPOCHS_SKIPPED: i32 = 1_000;
const RECORDS_PER_BATCH: usize = 100;

pub struct Foundations {
    peers: Arc<Cluster>,
    metadata_cache: Arc<MetadataCache>,
    directories: LogDirSet,
    clock: Arc<dyn Clock>,
    tiering: Option<Arc<TieredStorage>>,
    attempts: Semaphore,
}

/// An initial replica of a partition that does not begin empty.
struct NewLog<'a> {
    replica: &'a LocalReplica,
    origin: &'a TopicOrigin,
    /// The founder first.
    members: &'a [(NodeId, Uuid)],
    end: Offset,
}

type Build = Box<dyn FnOnce(LogFoundation) -> io::Result<()> + Send>;

fn not_yet(reason: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::WouldBlock, reason.into())
}

impl<'a> NewLog<'a> {
    fn of(replica: &'a LocalReplica) -> Option<NewLog<'a>> {
        let (origin, ReplicaOrigin::Created(members)) =
            (replica.topic_origin.as_ref()?, &replica.origin)
        else {
            return None;
        };
        Some(NewLog {
            replica,
            origin,
            members,
            end: origin.end_offset(replica.id.partition)?,
        })
    }
}

impl Foundations {
    pub fn new(
        peers: Arc<Cluster>,
        metadata_cache: Arc<MetadataCache>,
        directories: LogDirSet,
        clock: Arc<dyn Clock>,
        tiering: Option<Arc<TieredStorage>>,
    ) -> Foundations {
        Foundations {
            peers,
            metadata_cache,
            directories,
            clock,
            tiering,
            attempts: Semaphore::new(ATTEMPTS_AT_ONCE),
        }
    }

    /// Whether the replica must not lead before it has the frames of the log's founder.
    pub(crate) fn follows_founder(&self, replica: &LocalReplica) -> bool {
        NewLog::of(replica).is_some_and(|it| {
            it.members
                .first()
                .is_some_and(|founder| founder.0 != self.peers.me())
        })
    }

    /// Makes the replica's first files, if it needs any. Waits for other replicas up to `patience`.
    pub(crate) async fn prepare(
        &self,
        replica: &LocalReplica,
        hosted: &ReplicaManager,
        patience: Duration,
    ) -> io::Result<()> {
        let Some(new) = NewLog::of(replica) else {
            return Ok(());
        };
        let deadline = Instant::now() + patience;
        loop {
            let is_last = Instant::now() >= deadline;
            match Box::pin(self.attempt(&new, hosted, is_last)).await {
                Err(error) if error.kind() == ErrorKind::WouldBlock && !is_last => {
                    sleep(RETRY_PAUSE).await
                }
                done => return done,
            }
        }
    }

    async fn attempt(
        &self,
        new: &NewLog<'_>,
        hosted: &ReplicaManager,
        is_last: bool,
    ) -> io::Result<()> {
        let _turn = self.attempts.acquire().await;
        let id = &new.replica.id;
        let identity = PartitionIdentity {
            topic_id: id.topic_id.0,
            partition: id.partition,
            group_id: new.replica.group_id,
        };
        let (directories, name) = (self.directories.clone(), identity.directory_name(&id.topic));
        let place = blocking(move || {
            let directory = directories.locate(&name, identity, false)?;
            io::Result::Ok((!directory.knows(&name, identity)?).then_some((directory, name)))
        });
        let Some((directory, name)) = place.await?? else {
            return Ok(());
        };
        let is_founder = !self.follows_founder(new.replica);
        let source = match self.source(new, hosted) {
            // Then Raft copies it all.
            Err(error) if !is_founder && (is_last || error.kind() != ErrorKind::WouldBlock) => None,
            source => source?,
        };
        // Links do not cross file systems.
        let directory = source
            .as_ref()
            .map_or(directory, |it| it.log().directory().clone());
        let build = match source {
            source if !is_founder => self.join(new, source).await?,
            Some(source) => self.found_clone(new, source).await?,
            // Without a manifest, this reads the index of every segment. Each request has its own timeout.
            None => self.found_restored(new).await?,
        };
        blocking(move || build(LogFoundation::begin(directory, name, identity)?)).await?
    }

    /// This broker's replica of a clone's source, once it is ready to be linked.
    fn source(&self, new: &NewLog<'_>, hosted: &ReplicaManager) -> io::Result<Option<Partition>> {
        let Some(topic_id) = new
            .origin
            .sources
            .first()
            .filter(|_| !new.origin.is_restored)
        else {
            return Ok(None);
        };
        let (image, number) = (self.metadata_cache.current(), new.replica.id.partition);
        if image
            .partition(*topic_id, number)
            // A mirror that was created after the clone can have the ID of the clone's source.
            .filter(|it| it.group_id < new.replica.group_id)
            .and_then(|it| it.directory(self.peers.me()))
            .is_none()
        {
            return Err(io::Error::other(
                "the clone's source partition is no longer on this broker: delete the clone",
            ));
        }
        let source = hosted
            .find(*topic_id, number)
            .map_err(|_| not_yet("the clone's source partition is offline"))?
            .partition;
        // The transactions of a mirror that is set aside will never end.
        let stable = if new.replica.configs.contains_key(SET_ASIDE) {
            source.watermarks().high_watermark
        } else {
            source.watermarks().last_stable_offset
        };
        if stable < new.end {
            return Err(not_yet(format!(
                "cannot clone up to offset {}, because the last stable offset of the source partition is \
                 {stable}",
                new.end
            )));
        }
        if !source.log().close_segments_below(new.end) {
            return Err(not_yet(
                "waiting until the clone's source partition has been synced to disk",
            ));
        }
        Ok(Some(source))
    }

    async fn join(&self, new: &NewLog<'_>, source: Option<Partition>) -> io::Result<Build> {
        let mut others: Vec<NodeId> = new
            .members
            .iter()
            .chain(&new.replica.target_members)
            .map(|it| it.0)
            .collect();
        others.sort_unstable();
        others.dedup();
        for node in others {
            if let Some(founded) = self
                .peers
                .outline_of_replica(node, new.replica.group_id)
                .await
            {
                let end = new.end;
                return Ok(Box::new(move |it| {
                    it.join(&founded, source.as_ref().map(Partition::log), end)
                }));
            }
        }
        Err(not_yet(
            "waiting for another broker to create the partition's first replica",
        ))
    }

    async fn found_clone(&self, new: &NewLog<'_>, source: Partition) -> io::Result<Build> {
        let (log, mut end) = (source.log().clone(), new.end);
        // This replica's list may be older than the clone, and name objects that were deleted before it.
        let leader = self
            .peers
            .outline_of_leader(log.identity().group_id)
            .await
            .ok_or_else(|| not_yet("the clone's source partition has no leader"))?;
        let first_local = log.first_local_offset();
        if leader.log_start_offset < end && end < first_local {
            let batch = required(self.tiering.as_ref())?
                .reader
                .read_batch(&source, end);
            end = end.min(timeout(STORE_TIMEOUT, batch).await??.first_offset);
        }
        let members = encode_members(&replica_keys(new.members.iter().copied()));
        // Only a mirror that replaces another one is created with a later generation.
        let mirror = MirrorConfig::of(&new.replica.configs)
            .map(|it| it.generation)
            .filter(|it| *it > 1);
        Ok(Box::new(move |it| {
            it.found_clone(&log, &leader, (first_local, end), members, mirror)
        }))
    }

    async fn found_restored(&self, new: &NewLog<'_>) -> io::Result<Build> {
        let (tiering, id) = (required(self.tiering.as_ref())?, &new.replica.id);
        let (image, number, now_ms) = (
            self.metadata_cache.current(),
            id.partition,
            self.clock.now_ms(),
        );
        let topic = image
            .topic_by_id(id.topic_id)
            .ok_or_else(|| not_yet("the topic is not in this broker's metadata yet"))?;
        // The controller has checked for gaps. The clones that explain one may not be restored yet.
        let stored = StoredPartition {
            unlisted: if topic.is_tiered() {
                UnlistedSegments::Accept
            } else {
                UnlistedSegments::Ignore
            },
            ..stored_partition(&image, topic, number)
        };
        let (log, owner) = tiering
            .run(|store| async move {
                Ok((
                    stored.read(&store, now_ms).await?,
                    owner::read(&store).await?,
                ))
            })
            .await?;
        let mut start = log.manifest;
        let is_loaded = backup_source(&new.replica.configs).is_some()
            && prepare_for_backup(tiering, new, &mut start).await?;
        if !is_loaded && start.next_offset < new.end {
            return Err(io::Error::other(
                "the partition's manifest (its list of segments) is missing from the object store or out of \
                 date",
            ));
        }
        let batches = if &*id.topic == CONSUMER_OFFSETS {
            self.restored_offsets(tiering, number).await?
        } else if &*id.topic == SHARE_GROUP_STATE {
            let saved = tiering
                .run(|store| share_offsets::read(store, number..number + 1))
                .await?;
            batches::<ShareStateMachine>(
                &share_offsets::state_records(saved, &image, now_ms),
                now_ms,
            )
        } else if start.remote.version == 0
            && !topic.is_tiered()
            && backup_source(&new.replica.configs).is_some()
        {
            // A version above 0 would make the leader look for segments that the topic never had.
            Vec::new()
        } else {
            let restores = owner.map_or(0, |it| it.generation);
            let version = &mut Arc::make_mut(&mut start.remote).version;
            *version = (*version + VERSIONS_PER_RESTORE)
                .max(restores.saturating_mul(VERSIONS_PER_RESTORE));
            Vec::new()
        };
        let epoch = start
            .last
            .map_or(0, |it| it.term.0)
            .saturating_add(EPOCHS_SKIPPED);
        let last = LogId {
            term: LeaderEpoch(epoch),
            index: LogIndex::ZERO,
        };
        let members = encode_members(&replica_keys(new.members.iter().copied()));
        Ok(Box::new(move |it| {
            it.found_remote(&start, last, batches, members)
        }))
    }

    /// None is beyond the restored end of its partition, or the group would skip what is written there.
    async fn restored_offsets(
        &self,
        tiering: &TieredStorage,
        number: i32,
    ) -> io::Result<Vec<Batch>> {
        let commits = tiering
            .run(|store| async move { read_offsets(&store, number).await })
            .await?;
        let (image, now_ms) = (self.metadata_cache.current(), self.clock.now_ms());
        let partitions_of = |name| {
            let origin = image.topic(name).and_then(|topic| topic.origin.as_ref());
            origin.map_or(0, |origin| {
                i32::try_from(origin.end_offsets.len()).unwrap_or(i32::MAX)
            })
        };
        let mut shared = tiering
            .run(|store| share_offsets::read(store, 0..partitions_of(SHARE_GROUP_STATE)))
            .await?;
        // The two checkpoints are not of the same moment, so an ID can be in both.
        let taken: BTreeSet<&str> = commits.iter().map(|(key, _)| &*key.group_id).collect();
        let count = partitions_of(CONSUMER_OFFSETS).max(1);
        shared.retain(|(key, _)| {
            partition_of(&key.group_id, count) == number && !taken.contains(&*key.group_id)
        });
        let mut records: Vec<GroupRecord> = commits
            .into_iter()
            .filter_map(|(key, mut value)| {
                let topic = image
                    .topic(&key.topic)
                    .filter(|it| value.topic_id.is_zero() || it.id == value.topic_id)?;
                let end = topic
                    .origin
                    .as_ref()
                    .and_then(|it| it.end_offset(key.partition));
                (value.offset, value.commit_timestamp_ms) =
                    (value.offset.min(end.unwrap_or_default()), now_ms);
                Some(GroupRecord::OffsetCommit {
                    key,
                    value: Some(value),
                })
            })
            .collect();
        records.extend(share_offsets::group_records(shared, &image, now_ms));
        Ok(batches::<GroupStateMachine>(&records, now_ms))
    }
}

/// Returns whether the leader will load the partition from a backup. If so, `start` becomes the beginning of that.
async fn prepare_for_backup(
    tiering: &TieredStorage,
    new: &NewLog<'_>,
    start: &mut SegmentSnapshot,
) -> io::Result<bool> {
    let directory = BackupDirectory {
        topic_id: new.replica.id.topic_id.0,
        partition: new.replica.id.partition,
    };
    let plan = if new.end == UNKNOWN_END {
        Some(BackupManifest::default())
    } else {
        match tiering
            .run(|store| async move { directory.read_newest(&store).await })
            .await
        {
            Err(error)
                if error.kind() == ErrorKind::InvalidData && start.next_offset >= new.end =>
            {
                None
            }
            newest => newest?.filter(|it| it.is_restore_plan && it.end == new.end),
        }
    };
    Ok(plan.inspect(|plan| plan.begin_log(start)).is_some())
}

fn batches<M: LoggedStateMachine>(records: &[M::Record], now_ms: i64) -> Vec<Batch> {
    records
        .chunks(RECORDS_PER_BATCH)
        .map(|some| batch_of_step::<M>(some, now_ms).into_batch())
        .collect()
}
