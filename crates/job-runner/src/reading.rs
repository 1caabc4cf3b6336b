//! Reads committed records of a job's source or targets, to find out what it has already done.

use std::ops::{ControlFlow, Range};
use std::time::Duration;

use ottla_broker_state::jobs::JobPrincipal;
use ottla_client::consumer::{ConsumerError, FetchOutcome, FetchedRecords};
use ottla_client::{Client, ConsumerConfig, IfMissing, IsolationLevel, TopicPartition};
use ottla_platform::work::blocking;
use ottla_protocol::records::Record;
use ottla_protocol::{NodeId, Offset};

use crate::failure::JobError;
use crate::instance::Instance;

const FETCH_BYTES: i32 = 256 << 10;
/// A search from the end of a partition begins with this many offsets, and each further range is this many times as long.
pub(crate) const SEARCH_OFFSETS: i64 = 8;

#[derive(Clone, Copy)]
pub(crate) struct RecordReader<'a> {
    pub(crate) job: &'a Instance,
    pub(crate) principal: &'a JobPrincipal,
}

impl RecordReader<'_> {
    /// Returns `None` if the source has no committed record at this offset.
    pub(crate) async fn source_record(self, offset: Offset) -> Result<Option<Record>, JobError> {
        let marks = self.job.partition.watermarks();
        let offsets =
            offset.max(marks.log_start_offset)..offset.next().min(marks.last_stable_offset);
        self.first(&self.job.name, offsets).await
    }

    pub(crate) async fn first(
        self,
        partition: &TopicPartition,
        offsets: Range<Offset>,
    ) -> Result<Option<Record>, JobError> {
        let take = |_, record| ControlFlow::Break(Some(record));
        self.fold(partition, offsets, None, take).await
    }

    pub(crate) async fn last(
        self,
        partition: &TopicPartition,
        offsets: Range<Offset>,
    ) -> Result<Option<Record>, JobError> {
        let take = |_, record| ControlFlow::Continue(Some(record));
        self.fold(partition, offsets, None, take).await
    }

    /// The offsets must be stable, so a broker that returns nothing is an error.
    pub(crate) async fn fold<T: Send + 'static>(
        self,
        partition: &TopicPartition,
        mut offsets: Range<Offset>,
        mut folded: T,
        add: impl Fn(T, Record) -> ControlFlow<T, T> + Clone + Send + 'static,
    ) -> Result<T, JobError> {
        let runner = &self.job.runner;
        while !offsets.is_empty() {
            let fetching = async |client: &Client| {
                client.topic(&partition.topic, IfMissing::Fail).await?;
                let leader = client.view().leader(&partition.topic, partition.partition);
                let fetched =
                    fetch_committed(client, leader, (partition, offsets.start), FETCH_BYTES)
                        .await?;
                (fetched.next_offset > offsets.start)
                    .then_some(fetched)
                    .ok_or_else(|| JobError::NoRecords(partition.clone(), offsets.start))
            };
            let fetched = Box::pin(runner.clients.with(self.principal, fetching)).await?;
            let records = fetched.records_with(&runner.broker.fetches.readers);
            let (end, add) = (offsets.end, add.clone());
            let folding = blocking(move || {
                for read in records {
                    let record = match read {
                        Err(ConsumerError::Oversized { record, .. }) => record.head,
                        read => read.map_err(|it| it.to_string())?,
                    };
                    if record.offset >= end {
                        break;
                    }
                    match add(folded, record) {
                        ControlFlow::Continue(next) => folded = next,
                        ended @ ControlFlow::Break(_) => return Ok(ended),
                    }
                }
                Ok::<_, String>(ControlFlow::Continue(folded))
            });
            match folding.await? {
                Ok(ControlFlow::Continue(next)) => folded = next,
                Ok(ControlFlow::Break(last)) => return Ok(last),
                Err(why) => return Err(JobError::unreadable(partition, &why)),
            }
            offsets.start = fetched.next_offset;
        }
        Ok(folded)
    }
}

/// A job fetches as a client does, so that permissions, quotas and the object store work as they do for a consumer.
pub(crate) async fn fetch_committed(
    client: &Client,
    leader: Option<NodeId>,
    (partition, from): (&TopicPartition, Offset),
    bytes_max: i32,
) -> Result<FetchedRecords, JobError> {
    let config = ConsumerConfig {
        isolation: IsolationLevel::ReadCommitted,
        partition_bytes_max: bytes_max,
        max_wait: Duration::from_secs(3),
        ..ConsumerConfig::default()
    };
    let wanted = vec![(partition.clone(), from)];
    let mut fetched = client.fetch_once(leader, &config, wanted).await;
    match fetched.pop().map(|it| it.outcome) {
        Some(FetchOutcome::Records(records)) => Ok(records),
        Some(FetchOutcome::Failed(error)) => Err(JobError::unreadable(partition, &error)),
        _ => Err(JobError::NoRecords(partition.clone(), from)),
    }
}
