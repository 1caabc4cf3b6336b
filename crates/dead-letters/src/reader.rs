//! Reads partitions record by record, with one response in memory.

use std::collections::VecDeque;

use ottla_client::consumer::{ConsumerError, FetchedRecordsIter};
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_platform::work::blocking;
use ottla_protocol::records::{Compression, Record};
use ottla_protocol::{ErrorCode, Offset};

use crate::error::LetterError;

/// Records are decoded in portions that end with the one that reaches this size.
const PORTION_BYTES: usize = 512 << 10;

pub(crate) struct PartitionReader {
    client: Client,
    pub(crate) partition: TopicPartition,
    /// Records before it have been returned or skipped.
    position: Offset,
    /// The end of the batches that were read.
    pub(crate) read_to: Offset,
    /// The rest of those batches, and whether any is compressed.
    records: Option<(FetchedRecordsIter, bool)>,
    portion: VecDeque<Result<Record, ConsumerError>>,
}

impl PartitionReader {
    pub(crate) fn new(client: &Client, partition: TopicPartition, from: Offset) -> Self {
        PartitionReader {
            client: client.clone(),
            partition,
            position: from,
            read_to: from,
            records: None,
            portion: VecDeque::new(),
        }
    }

    /// The next record below `end`, which the partition is known to have reached. Deleted records are skipped.
    pub(crate) async fn next_before(&mut self, end: Offset) -> Result<Option<Record>, LetterError> {
        loop {
            tokio::task::coop::consume_budget().await;
            let offset = match self.portion.front() {
                Some(Ok(record)) => record.offset,
                Some(Err(ConsumerError::Oversized { record, .. })) => record.head.offset,
                Some(Err(error)) => {
                    return Err(LetterError::Failed(format!("cannot read {error}")));
                }
                None => {
                    if !self.decode().await? && (self.read_to >= end || !self.read().await?) {
                        return Ok(None);
                    }
                    continue;
                }
            };
            if offset >= end {
                return Ok(None);
            } else if let Some(read) = self.portion.pop_front().filter(|_| offset >= self.position)
            {
                self.position = offset.saturating_add(1);
                return read
                    .map(Some)
                    .map_err(|it| LetterError::Failed(format!("cannot read {it}")));
            }
        }
    }

    /// The record at this offset, if it is still there. Quick for offsets that ascend.
    pub(crate) async fn record_at(
        &mut self,
        offset: Offset,
    ) -> Result<Option<Record>, LetterError> {
        if offset < self.position || offset > self.read_to {
            *self = PartitionReader::new(&self.client, self.partition.clone(), offset);
        }
        self.position = offset;
        self.next_before(Offset(offset.0.saturating_add(1))).await
    }

    /// Fills the portion. Returns false if the batches that were read have no more records.
    async fn decode(&mut self) -> Result<bool, LetterError> {
        let Some((mut records, is_compressed)) = self.records.take() else {
            return Ok(false);
        };
        records.skip_to(self.position);
        let work = move || {
            let (mut portion, mut bytes) = (VecDeque::new(), 0);
            for read in records.by_ref() {
                bytes += read.as_ref().map_or(PORTION_BYTES, Record::memory_bytes);
                portion.push_back(read);
                if bytes >= PORTION_BYTES {
                    return (portion, Some((records, is_compressed)));
                }
            }
            (portion, None)
        };
        // In a broker, this thread also answers its probes.
        (self.portion, self.records) = if is_compressed {
            blocking(work).await.map_err(LetterError::failed)?
        } else {
            work()
        };
        Ok(!self.portion.is_empty())
    }

    /// Returns whether it has come further.
    async fn read(&mut self) -> Result<bool, ClientError> {
        let from = self.read_to;
        match self
            .client
            .admin()
            .read_batches(&self.partition, from)
            .await
        {
            Ok(read) => {
                let mut batches = read.batches;
                self.read_to = batches.last().map_or(from, |it| it.header.next_offset());
                batches.retain(|it| !it.header.attributes.is_control());
                let mut codecs = batches.iter().map(|it| it.header.attributes.compression());
                let is_compressed = codecs.any(|it| it != Some(Compression::None));
                let readers = &self.client.config().readers;
                let records =
                    FetchedRecordsIter::new(self.partition.clone(), batches, from, readers);
                self.records = Some((records, is_compressed));
            }
            Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                self.read_to = offset_of(&self.client, &self.partition, OffsetSpec::Earliest)
                    .await?
                    .max(from);
            }
            Err(error) => return Err(error),
        }
        Ok(self.read_to > from)
    }
}

/// Looks up one offset of a partition.
///
/// # Errors
/// The request fails.
pub async fn offset_of(
    client: &Client,
    partition: &TopicPartition,
    spec: OffsetSpec,
) -> Result<Offset, ClientError> {
    let (admin, isolation) = (client.admin(), IsolationLevel::ReadUncommitted);
    admin.list_offset(partition, spec, isolation).await
}

/// `None` for a topic that does not exist.
pub(crate) fn if_exists<T>(found: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match found {
        Err(error)
            if matches!(
                error.code(),
                Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::InvalidTopicException)
            ) =>
        {
            Ok(None)
        }
        other => other.map(Some),
    }
}
