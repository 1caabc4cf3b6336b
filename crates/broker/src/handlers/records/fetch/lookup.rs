//! A Fetch request that looks up a key in one partition. It has no session.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_broker_state::access::{Access, Open, Reply};
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_broker_state::context::{BrokerContext, RequestContext};
use ottla_metadata::doubling::PartitionHold;
use ottla_metadata::image::TopicImage;
use ottla_network::server::TopicUse;
use ottla_platform::planted::PlantedBug;
use ottla_protocol::extensions::lookup::{
    LookupKind, LookupProblem, LookupReport, LookupRequest, PAGE_RECORDS_MAX, PartitionChoice,
};
use ottla_protocol::fetch::{FetchPartitionResponse, FetchResponse, FetchTopicResponse};
use ottla_protocol::messages::FetchRequest;
use ottla_protocol::{ErrorCode, Offset};
use ottla_replication::{Partition, PartitionWaiter};
use ottla_storage::KeyQuery;
use tokio::time::Instant;

use super::super::replica_lookup::replica;
use super::request::FIRST_WITH_TOPIC_IDS;

struct Lookup {
    broker: Arc<BrokerContext>,
    request: LookupRequest,
    keys: Arc<[Bytes]>,
    from: Offset,
    deadline: Instant,
    report: LookupReport,
}

enum LookupFailure {
    Code(ErrorCode),
    Problem(LookupProblem),
}

const NOT_LEADER: LookupFailure = LookupFailure::Code(ErrorCode::NotLeaderOrFollower);

pub(super) fn handle(call: RequestContext<'_>, fetch: &FetchRequest, field: Bytes) -> Reply {
    let (Some(request), [asked]) = (LookupRequest::decode(field), &fetch.topics[..]) else {
        return invalid();
    };
    let ([position], Some(keys)) = (&asked.partitions[..], request.keys()) else {
        return invalid();
    };
    let (image, number) = (call.metadata_image(), position.partition);
    let (topic, name) = if call.version() >= FIRST_WITH_TOPIC_IDS {
        let topic = image.topic_by_id(asked.topic_id.into());
        (topic, topic.map(|it| &*it.name))
    } else {
        (image.topic(&asked.topic), Some(asked.topic.as_str()))
    };
    let may_read = |name: &Option<&str>| {
        name.map(|it| call.is_authorized(Operation::Read, AclResource::Topic(it)))
    };
    let (access, mut verdicts) = call.authorize_each([name], may_read);
    let mut lookup = Lookup {
        broker: Arc::clone(call.broker),
        request,
        keys: keys.into(),
        from: Offset(position.fetch_offset.max(0)),
        deadline: Instant::now()
            + Duration::from_millis(u64::try_from(fetch.max_wait_ms).unwrap_or(0)),
        report: LookupReport::default(),
    };
    let partition = match (
        verdicts.next().and_then(|it| it.1),
        topic.filter(|it| it.partition(number).is_some()),
    ) {
        (None, _) => Err(LookupFailure::Code(ErrorCode::UnknownTopicId)),
        (Some(false), _) => Err(LookupFailure::Code(ErrorCode::TopicAuthorizationFailed)),
        (Some(true), None) => Err(LookupFailure::Code(ErrorCode::UnknownTopicOrPartition)),
        (Some(true), Some(topic)) => lookup.admit(call, topic, number),
    };
    let named = FetchTopicResponse {
        topic: asked.topic.to_string(),
        topic_id: asked.topic_id.into(),
        partitions: Vec::new(),
    };
    access.later(async move {
        let answer = match partition {
            Ok(partition) => lookup.answer(&partition).await,
            Err(failure) => Err(failure),
        };
        let partitions = vec![FetchPartitionResponse {
            partition_index: number,
            ..lookup.finish(answer)
        }];
        FetchResponse {
            responses: vec![FetchTopicResponse {
                partitions,
                ..named
            }],
            lookup: Some(Box::new(lookup.report)),
            ..FetchResponse::default()
        }
    })
}

fn invalid() -> Reply {
    Access::open(Open::Rejection).now(FetchResponse {
        error_code: ErrorCode::InvalidRequest.code(),
        lookup: Some(Box::default()),
        ..FetchResponse::default()
    })
}

impl From<LookupProblem> for LookupFailure {
    fn from(problem: LookupProblem) -> LookupFailure {
        LookupFailure::Problem(problem)
    }
}

impl Lookup {
    fn admit(
        &mut self,
        call: RequestContext<'_>,
        topic: &TopicImage,
        number: i32,
    ) -> Result<Partition, LookupFailure> {
        call.peer.used_topics.add(topic.id, TopicUse::Consume);
        self.report.partitions = topic.partitions.len();
        self.report.is_only_partition = topic.partitions.len() == 1 || topic.has_expected_offsets();
        self.report.earlier_counts = topic.earlier_counts();
        self.report.grown_at_ms = topic.grown_at_ms();
        self.report.may_have_moved_keys = topic.may_have_moved_keys();
        if self.request.kind == LookupKind::Status
            && let Some(hold) = PartitionHold::of(&topic.configs)
        {
            self.report.held_partitions = hold.held_partitions().collect();
        }
        let has_offset = self.from > Offset::ZERO || self.request.min_offset >= Offset::ZERO;
        match self.request.choice {
            PartitionChoice::First if has_offset && !self.report.is_only_partition => {
                Err(LookupProblem::NeedsPartition.into())
            }
            PartitionChoice::Partitioner if self.report.may_have_moved_keys => {
                Err(LookupProblem::KeysMove.into())
            }
            _ => Ok(replica(call, topic, number)
                .map_err(LookupFailure::Code)?
                .partition),
        }
    }

    async fn answer(
        &mut self,
        partition: &Partition,
    ) -> Result<FetchPartitionResponse, LookupFailure> {
        let epoch = partition.leading_epoch().ok_or(NOT_LEADER)?;
        if self.request.kind == LookupKind::Status {
            self.report.status = match self.broker.key_index_status(partition).await {
                Err(LookupProblem::NoIndex) => None,
                status => Some(status?),
            };
            return Ok(FetchPartitionResponse::default());
        }
        let query = KeyQuery {
            keys: Arc::clone(&self.keys),
            from: self.from,
            is_history: self.request.kind == LookupKind::History,
            records_max: self
                .keys
                .len()
                .max(self.request.records_max.clamp(1, PAGE_RECORDS_MAX) as usize),
            record_bytes_max: self.broker.fetches.readers.record_bytes_max(),
        };
        let answer = match self.wait_until_stable(partition, &query).await {
            Ok(()) => self.broker.look_up_key(partition, epoch, &query).await,
            Err(problem) => Err(problem),
        };
        let is_confirmed = PlantedBug::LookupWithoutConfirmation.is_active()
            || partition.confirm_leadership().await && partition.leading_epoch() == Some(epoch);
        if !is_confirmed {
            return Err(NOT_LEADER);
        }
        let (answer, marks) = (answer?, partition.watermarks());
        (self.report.read_through, self.report.more) = (answer.read_through.0, answer.more);
        self.report.read_bytes += answer.read_bytes;
        let records = Vec::from_iter(answer.records.iter().map(|it| it.to_bytes())).concat();
        self.broker.metrics.fetches.read_from_leader(records.len());
        Ok(FetchPartitionResponse {
            high_watermark: marks.high_watermark,
            last_stable_offset: marks.last_stable_offset,
            log_start_offset: marks.log_start_offset,
            records: partition
                .log()
                .directory()
                .memory()
                .responses
                .attach(Bytes::from(records))
                .into(),
            ..FetchPartitionResponse::default()
        })
    }

    /// The offset before the fetch offset must be stable too, or the answer would end before it begins. So must the key's
    /// records, because a producer learns of its commit before the partition does.
    async fn wait_until_stable(
        &mut self,
        partition: &Partition,
        query: &KeyQuery,
    ) -> Result<(), LookupProblem> {
        let log_end = partition.watermarks().log_end_offset;
        if self.from > log_end {
            return Err(LookupProblem::BeyondEnd {
                offset: self.from.0 - 1,
                last: log_end.0 - 1,
            });
        }
        let mut offset = self.request.min_offset.max(Offset(self.from.0 - 1));
        if self.request.kind == LookupKind::Many && !PlantedBug::StateReadBeforeFencing.is_active()
        {
            offset = offset.max(partition.watermarks().high_watermark.saturating_add(-1));
        }
        if !self.becomes_stable(partition, offset).await {
            return Err(LookupProblem::NotStable {
                offset: offset.0,
                last: partition.stable_end().0 - 1,
            });
        }
        let unstable = self.broker.unstable_key(partition, query).await?;
        self.report.read_bytes = unstable.read_bytes;
        if self.becomes_stable(partition, unstable.offset).await {
            return Ok(());
        }
        Err(LookupProblem::Unavailable {
            reason: format!(
                "it may have a record that is hidden until the transaction at offset {} has ended",
                partition.stable_end()
            ),
        })
    }

    async fn becomes_stable(&self, partition: &Partition, offset: Offset) -> bool {
        let is_over = || partition.stable_end() > offset || !partition.is_leader();
        if offset < Offset::ZERO || is_over() {
            return true;
        }
        let waiter = PartitionWaiter::new();
        let _registration = partition.register_waiter(&waiter);
        let purgatory = &self.broker.fetches.purgatory;
        purgatory.wait(&waiter, self.deadline, is_over).await
    }

    fn finish(
        &mut self,
        answer: Result<FetchPartitionResponse, LookupFailure>,
    ) -> FetchPartitionResponse {
        let lookups = &self.broker.fetches.lookups;
        if self.request.kind != LookupKind::Status {
            if answer.is_ok() {
                &lookups.answered
            } else {
                &lookups.failed
            }
            .increment();
        }
        answer.unwrap_or_else(|failure| {
            let code = match failure {
                LookupFailure::Code(code) => code,
                LookupFailure::Problem(problem) => self.report.problem.insert(problem).code(),
            };
            FetchPartitionResponse {
                error_code: code.code(),
                ..FetchPartitionResponse::default()
            }
        })
    }
}
