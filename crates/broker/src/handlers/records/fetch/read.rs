//! One pass over the partitions of a fetch.
//!
//! Partitions are read in the session's order until the request's byte limit is reached. The first
//! batch of the first partition with data is returned whatever its size; otherwise a small limit
//! would block a consumer forever. An error of one partition does not affect the others.
//!
//! Consumers of versions that support a preferred read replica (KIP-392) can also read from
//! followers: everything that the follower knows to be committed, while it knows of a live leader.
//! A follower without a leader gets no new records, so its consumers are told to look for the
//! leader.

use std::sync::Arc;
use std::time::Duration;

use ottla_broker_state::access::Access;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_broker_state::errors::read_error;
use ottla_broker_state::fetch_session::{FetchPosition, FetchTarget, FetchTopicKey};
use ottla_broker_state::leader::{self, LeaderAddresses};
use ottla_broker_state::partitions::{OpenReplica, ReplicaUnavailable};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_network::server::TopicUse;
use ottla_protocol::messages::FetchRequest;
use ottla_protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, TopicId};
use ottla_replication::{
    FetchIsolation, Partition, PartitionWaiter, ProgressWatch, ReadData, WaiterRegistration,
    Watermarks,
};
use ottla_storage::{EpochEnd, ReadError};

use super::super::replica_lookup::{check_epoch, compare_epochs, isolation};
use super::replica_selection::RackAwareSelection;

/// First version with the replica id in another field.
const FIRST_WITH_REPLICA_STATE: i16 = 15;
/// First version whose response can contain the current leader.
const FIRST_WITH_LEADERS: i16 = 16;
/// First version whose clients know KAFKA_STORAGE_ERROR.
const FIRST_WITH_STORAGE_ERRORS: i16 = 6;
/// First version with the consumer's rack, which may read from followers.
const FIRST_WITH_RACK: i16 = 11;

#[derive(Clone, Copy)]
pub(super) struct FetchRequestLimits {
    bytes_max: usize,
    bytes_min: usize,
    pub(super) isolation: FetchIsolation,
    /// The request claims to come from a replica, but this broker's replicas never use Fetch.
    from_replica: bool,
    /// Whether a follower may serve the request.
    from_followers: bool,
    knows_storage_errors: bool,
}

impl FetchRequestLimits {
    pub(super) fn of(
        call: RequestContext<'_>,
        request: &FetchRequest,
    ) -> Result<FetchRequestLimits, ErrorCode> {
        let version = call.version();
        let allowed = call.fetch_bytes_max();
        let bytes_max = usize::try_from(request.max_bytes).unwrap_or(0).min(allowed);
        let replica_id = if version >= FIRST_WITH_REPLICA_STATE {
            request.replica_state.replica_id
        } else {
            request.replica_id
        };
        Ok(FetchRequestLimits {
            bytes_max,
            bytes_min: usize::try_from(request.min_bytes)
                .unwrap_or(0)
                .min(bytes_max),
            isolation: isolation(request.isolation_level)?,
            from_replica: replica_id.0 >= 0,
            from_followers: replica_id.0 < 0 && version >= FIRST_WITH_RACK,
            knows_storage_errors: version >= FIRST_WITH_STORAGE_ERRORS,
        })
    }
}

/// A fetch with its partitions, which can be read repeatedly.
pub(super) struct PendingFetch {
    pub(super) broker: Arc<BrokerContext>,
    pub(super) limits: FetchRequestLimits,
    pub(super) requested: Vec<RequestedPartition>,
    /// Set if the consumer has a rack and the broker is configured to consider it.
    nearest: Option<RackAwareSelection>,
    /// Set for versions whose response can contain them.
    pub(super) hints: Option<LeaderAddresses>,
}

/// A requested partition.
pub(super) struct RequestedPartition {
    pub(super) target: FetchTarget,
    /// The current topic of that name, unless the partition is rejected before it is read.
    pub(super) topic: Result<TopicId, ErrorCode>,
}

/// The result for a partition.
pub(super) enum ReadResult {
    Data {
        data: ReadData,
        /// It was read from the leader.
        is_leader: bool,
        /// Began before the read.
        watch: ProgressWatch,
    },
    /// The consumer's log diverges from this one.
    Diverging(EpochEnd, Watermarks),
    /// The consumer should read from another replica.
    PreferredReplica(NodeId, Watermarks),
    Failed(ErrorCode),
    /// It was rejected without a read.
    Rejected(ErrorCode),
}

/// The results, in the order of the partitions.
pub(super) struct ReadPass {
    pub(super) results: Vec<ReadResult>,
    totals: PassTotals,
}

#[derive(Default)]
struct PassTotals {
    bytes: usize,
    /// A result has to be returned immediately.
    is_urgent: bool,
    has_storage_error: bool,
    /// A partition has nothing until a download has ended.
    awaits_store: bool,
}

/// [`Partition::read`] or [`Partition::read_cached`].
type ReadFunction =
    fn(&Partition, Offset, usize, bool, FetchIsolation) -> Result<ReadData, ReadError>;

impl PendingFetch {
    pub(super) fn new(
        call: RequestContext<'_>,
        image: &MetadataImage,
        targets: Vec<FetchTarget>,
        limits: FetchRequestLimits,
        nearest: Option<RackAwareSelection>,
    ) -> (Access, Self) {
        let mut finder = TopicFinder {
            call,
            image,
            limits,
            last: None,
        };
        let (access, targets) = call.authorize_each(targets, |target| finder.admit(target));
        let wanted = targets.map(|(target, topic)| RequestedPartition { target, topic });
        let mut wanted: Vec<RequestedPartition> = wanted.collect();
        // Rejected partitions come last in a response, as in Kafka's.
        wanted.sort_by_key(|wanted| wanted.topic.is_err());
        let reading = PendingFetch {
            broker: Arc::clone(call.broker),
            limits,
            requested: wanted,
            nearest: nearest.filter(|_| limits.from_followers),
            hints: (call.version() >= FIRST_WITH_LEADERS).then(|| LeaderAddresses::new(call)),
        };
        (access, reading)
    }

    /// Reads without blocking; `None` if a partition needs its disk.
    pub(super) fn read_cached(&self) -> Option<ReadPass> {
        Some(self.read_with(Partition::read_cached)).filter(|round| !round.totals.has_storage_error)
    }

    pub(super) fn read_once(&self) -> ReadPass {
        self.read_with(Partition::read)
    }

    /// Reads again, except for partitions that were read to their end and have not changed. Returns whether that is
    /// enough; if not, the pass is left without records, which would keep deleted segments on the disk.
    pub(super) fn try_complete(&self, round: &mut ReadPass) -> bool {
        round.totals = PassTotals::default();
        for (wanted, found) in self.requested.iter().zip(&mut round.results) {
            let offset = wanted.target.request.fetch_offset;
            if !found.is_still_at_end(offset, self.limits.isolation) {
                *found = self.read_partition(Partition::read, wanted, &mut round.totals);
            }
        }
        if round.is_enough(self) {
            return true;
        }
        for found in &mut round.results {
            if let ReadResult::Data { data, .. } = found {
                data.records.slices.clear();
            }
        }
        false
    }

    fn read_with(&self, read: ReadFunction) -> ReadPass {
        let mut totals = PassTotals::default();
        let requested = self.requested.iter();
        let results = requested.map(|wanted| self.read_partition(read, wanted, &mut totals));
        ReadPass {
            results: results.collect(),
            totals,
        }
    }

    fn read_partition(
        &self,
        read: ReadFunction,
        wanted: &RequestedPartition,
        totals: &mut PassTotals,
    ) -> ReadResult {
        let found = match wanted.topic {
            Err(code) => return ReadResult::Rejected(code),
            Ok(topic_id) => self.try_read(read, wanted, topic_id, totals),
        };
        totals.has_storage_error |= matches!(found, Err(ErrorCode::KafkaStorageError));
        match &found {
            Ok(ReadResult::Data { data, .. }) => totals.bytes += data.records.size_bytes,
            _ => totals.is_urgent = true,
        }
        found.unwrap_or_else(|code| self.failure(code))
    }

    fn failure(&self, code: ErrorCode) -> ReadResult {
        match code {
            // Retriable, unlike a code that the client does not know.
            ErrorCode::KafkaStorageError if !self.limits.knows_storage_errors => {
                ReadResult::Failed(ErrorCode::NotLeaderOrFollower)
            }
            code => ReadResult::Failed(code),
        }
    }

    fn try_read(
        &self,
        read: ReadFunction,
        wanted: &RequestedPartition,
        topic_id: TopicId,
        totals: &mut PassTotals,
    ) -> Result<ReadResult, ErrorCode> {
        let FetchTarget { key, request, .. } = &wanted.target;
        if let FetchTopicKey::Id(asked) = key.topic
            && asked != topic_id
        {
            return Err(ErrorCode::InconsistentTopicId);
        }
        let replica = self.find(topic_id, key.partition)?;
        let watch = replica.partition.watch_progress();
        let is_leader = replica.partition.can_serve_reads();
        if is_leader {
            check_epoch(&replica, request.current_leader_epoch)?;
            self.check_fetcher(request.current_leader_epoch)?;
            if let Some(preferred_replica) =
                self.preferred_replica(topic_id, key.partition, &replica, request)
            {
                return Ok(ReadResult::PreferredReplica(
                    preferred_replica,
                    replica.partition.watermarks(),
                ));
            }
        } else {
            self.check_follower(topic_id, key.partition, &replica, request)?;
        }
        if let Some(epoch) = request.last_fetched_epoch
            && let Some(diverging) = diverging(&replica, epoch, request.fetch_offset)?
        {
            return Ok(ReadResult::Diverging(
                diverging,
                replica.partition.watermarks(),
            ));
        }
        let left = self.limits.bytes_max.saturating_sub(totals.bytes);
        let bytes_max = usize::try_from(request.max_bytes).unwrap_or(0).min(left);
        let min_one = totals.bytes == 0;
        let read = read(
            &replica.partition,
            request.fetch_offset,
            bytes_max,
            min_one,
            self.limits.isolation,
        );
        let read = match read {
            Err(ReadError::Remote) => {
                let read = self.broker.read_remote(
                    &replica.partition,
                    request.fetch_offset,
                    bytes_max,
                    min_one,
                    self.limits.isolation,
                );
                // Waiting would not bring more.
                let has_records = read.as_ref().is_ok_and(|it| it.records.size_bytes > 0);
                totals.is_urgent |= has_records;
                totals.awaits_store |= !has_records;
                read
            }
            read => read,
        };
        let data = read.map_err(|error| read_error(&error))?;
        Ok(ReadResult::Data {
            data,
            is_leader,
            watch,
        })
    }

    /// The replica that the consumer should read from instead of this one, which leads.
    fn preferred_replica(
        &self,
        topic_id: TopicId,
        partition: i32,
        replica: &OpenReplica,
        request: &FetchPosition,
    ) -> Option<NodeId> {
        let nearest = self.nearest.as_ref()?;
        let image = self.broker.metadata_cache.current();
        let topic = image.topic_by_id(topic_id)?;
        let offset = request.fetch_offset;
        nearest.preferred_follower(&self.broker, topic, partition, replica, offset)
    }

    /// Checks that a follower may serve the request. The consumer's epoch is compared with the
    /// newest one that the follower has been notified of, which may be ahead of its log.
    fn check_follower(
        &self,
        topic_id: TopicId,
        partition: i32,
        replica: &OpenReplica,
        request: &FetchPosition,
    ) -> Result<(), ErrorCode> {
        let image = self.broker.metadata_cache.current();
        let topic = image.topic_by_id(topic_id);
        let leader = topic.and_then(|topic| leader::find_leader(&self.broker, topic, partition));
        let own = replica.partition.leader_epoch();
        let current = leader.as_ref().map_or(own, |leader| leader.epoch.max(own));
        compare_epochs(current, request.current_leader_epoch)?;
        let is_led = leader.is_some_and(|leader| leader.node != self.broker.node_id);
        if self.limits.from_followers && is_led {
            Ok(())
        } else {
            Err(ErrorCode::NotLeaderOrFollower)
        }
    }

    fn find(&self, topic_id: TopicId, partition: i32) -> Result<OpenReplica, ErrorCode> {
        self.broker
            .partitions
            .find(topic_id, partition)
            .map_err(|absence| match absence {
                ReplicaUnavailable::NotHosted if self.is_deleted(topic_id) => {
                    ErrorCode::UnknownTopicOrPartition
                }
                ReplicaUnavailable::NotHosted => ErrorCode::NotLeaderOrFollower,
                ReplicaUnavailable::Offline => ErrorCode::KafkaStorageError,
            })
    }

    /// The topic existed when the request arrived.
    fn is_deleted(&self, topic_id: TopicId) -> bool {
        let image = self.broker.metadata_cache.current();
        image.topic_by_id(topic_id).is_none()
    }

    /// No other broker replicates these partitions by Fetch.
    fn check_fetcher(&self, current_leader_epoch: Option<LeaderEpoch>) -> Result<(), ErrorCode> {
        match (self.limits.from_replica, current_leader_epoch) {
            (false, _) => Ok(()),
            (true, Some(_)) => Err(ErrorCode::UnknownLeaderEpoch),
            (true, None) => Err(ErrorCode::NotLeaderOrFollower),
        }
    }
}

impl ReadResult {
    fn is_still_at_end(&self, offset: Offset, isolation: FetchIsolation) -> bool {
        let ReadResult::Data { data, watch, .. } = self else {
            return false;
        };
        offset >= data.watermarks.readable_end(isolation) && !watch.has_changed()
    }
}

impl ReadPass {
    /// Has `waiter` woken by the partitions that were read.
    pub(super) fn register(&self, waiter: &Arc<PartitionWaiter>) -> Vec<WaiterRegistration> {
        let register = |found: &ReadResult| match found {
            ReadResult::Data { watch, .. } => Some(watch.register(waiter)),
            _ => None,
        };
        self.results.iter().filter_map(register).collect()
    }

    /// How long the fetch may wait, if its client has allowed `asked`.
    pub(super) fn wait_max(&self, reading: &PendingFetch, asked: Duration) -> Duration {
        let tiering = reading
            .broker
            .config
            .tiering
            .as_ref()
            .filter(|_| self.totals.awaits_store && self.totals.bytes == 0);
        tiering.map_or(asked, |it| it.fetch_wait.max(asked))
    }

    /// Whether the response can be sent before the deadline.
    pub(super) fn is_enough(&self, reading: &PendingFetch) -> bool {
        self.totals.is_urgent
            || self.totals.bytes
                >= reading
                    .limits
                    .bytes_min
                    .max(self.totals.awaits_store.into())
            || reading.requested.iter().all(|wanted| wanted.topic.is_err())
    }
}

/// Finds the topics of partitions; consecutive partitions of a topic share one lookup.
struct TopicFinder<'a> {
    call: RequestContext<'a>,
    image: &'a MetadataImage,
    limits: FetchRequestLimits,
    last: Option<(Arc<str>, Result<&'a TopicImage, ErrorCode>)>,
}

impl TopicFinder<'_> {
    /// Returns the topic to read for a partition, or why it is rejected. These errors do not make
    /// the response urgent.
    fn admit(&mut self, target: &FetchTarget) -> Result<TopicId, ErrorCode> {
        let name = target.name.as_ref().ok_or(ErrorCode::UnknownTopicId)?;
        let topic = match &self.last {
            Some((last, topic)) if Arc::ptr_eq(last, name) => *topic,
            _ => {
                let topic = self.find(name);
                self.last = Some((Arc::clone(name), topic));
                topic
            }
        }?;
        if topic.partition(target.key.partition).is_none() {
            return Err(ErrorCode::UnknownTopicOrPartition);
        }
        Ok(topic.id)
    }
}

impl<'a> TopicFinder<'a> {
    fn find(&self, name: &str) -> Result<&'a TopicImage, ErrorCode> {
        let allowed = if self.limits.from_replica {
            self.call
                .is_authorized(Operation::ClusterAction, AclResource::Cluster)
        } else {
            self.call
                .is_authorized(Operation::Read, AclResource::Topic(name))
        };
        if !allowed {
            return Err(ErrorCode::TopicAuthorizationFailed);
        }
        let topic = self
            .image
            .topic(name)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?;
        self.call.peer.used_topics.add(topic.id, TopicUse::Consume);
        Ok(topic)
    }
}

/// The offset to truncate to, for a consumer that last fetched in `epoch` and whose log diverges
/// from this one.
fn diverging(
    replica: &OpenReplica,
    epoch: LeaderEpoch,
    fetch_offset: Offset,
) -> Result<Option<EpochEnd>, ErrorCode> {
    let end = replica.partition.epoch_end(epoch);
    if end.epoch < LeaderEpoch(0) || end.end_offset < Offset::ZERO {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    if fetch_offset < replica.partition.watermarks().log_start_offset {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    Ok((end.epoch < epoch || end.end_offset < fetch_offset).then_some(end))
}
