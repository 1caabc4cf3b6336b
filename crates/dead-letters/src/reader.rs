//! Reads partitions record by record, with one response in memory.

use std::collections::{BTreeMap, VecDeque};

use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_platform::work::blocking;
use ottla_protocol::records::{Batch, Compression, Record, RecordIter};
use ottla_protocol::{ErrorCode, Offset};

use crate::error::LetterError;

pub(crate) struct PartitionReader {
    client: Client,
    pub(crate) partition: TopicPartition,
    /// Records before it have been returned or skipped.
    position: Offset,
    /// The end of the batches that were read.
    pub(crate) read_to: Offset,
    batches: VecDeque<Batch>,
    /// The rest of a batch, with its first offset.
    records: Option<(Offset, RecordIter)>,
    next: Option<Record>,
    decompressed_bytes_max: usize,
}

impl PartitionReader {
    pub(crate) fn new(
        client: &Client,
        partition: TopicPartition,
        from: Offset,
        decompressed_bytes_max: usize,
    ) -> Self {
        PartitionReader {
            client: client.clone(),
            partition,
            position: from,
            read_to: from,
            batches: VecDeque::new(),
            records: None,
            next: None,
            decompressed_bytes_max,
        }
    }

    /// The next record below `end`, which the partition is known to have reached. Deleted records are skipped.
    pub(crate) async fn next_before(&mut self, end: Offset) -> Result<Option<Record>, LetterError> {
        loop {
            tokio::task::coop::consume_budget().await;
            match self.peek()? {
                Some(offset) if offset >= end => return Ok(None),
                Some(offset) if offset >= self.position => {
                    self.position = Offset(offset.0.saturating_add(1));
                    return Ok(self.next.take());
                }
                Some(_) => self.next = None,
                None => match self.batches.pop_front() {
                    Some(batch) => self.unpack(batch).await?,
                    None if self.read_to >= end || !self.read().await? => return Ok(None),
                    None => {}
                },
            }
        }
    }

    /// The record at this offset, if it is still there. Quick for offsets that ascend.
    pub(crate) async fn record_at(
        &mut self,
        offset: Offset,
    ) -> Result<Option<Record>, LetterError> {
        if offset < self.position || offset > self.read_to {
            *self = PartitionReader::new(
                &self.client,
                self.partition.clone(),
                offset,
                self.decompressed_bytes_max,
            );
        }
        self.position = offset;
        self.next_before(Offset(offset.0.saturating_add(1))).await
    }

    /// The offset of the batch's next record.
    fn peek(&mut self) -> Result<Option<Offset>, LetterError> {
        if let (None, Some((at, records))) = (&self.next, &mut self.records) {
            let (at, next) = (*at, records.next().transpose());
            self.next = next.map_err(|error| self.corrupt(at, &error))?;
        }
        Ok(self.next.as_ref().map(|it| it.offset))
    }

    async fn unpack(&mut self, batch: Batch) -> Result<(), LetterError> {
        self.records = None;
        if batch.header.attributes.is_control() || batch.header.next_offset() <= self.position {
            return Ok(());
        }
        let (at, bytes_max) = (batch.header.base_offset, self.decompressed_bytes_max);
        // In a broker, this thread also answers its probes.
        let records = if batch.header.attributes.compression() != Some(Compression::None) {
            blocking(move || batch.records(bytes_max))
                .await
                .map_err(LetterError::failed)?
        } else {
            batch.records(bytes_max)
        };
        self.records = Some((at, records.map_err(|error| self.corrupt(at, &error))?));
        Ok(())
    }

    fn corrupt(&self, at: Offset, error: &dyn std::error::Error) -> LetterError {
        LetterError::Failed(format!(
            "cannot read {} at offset {at}: {error}",
            self.partition
        ))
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
                self.read_to = read
                    .batches
                    .last()
                    .map_or(from, |it| it.header.next_offset());
                self.batches = read.batches.into();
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
    let asked = BTreeMap::from([(partition.clone(), spec)]);
    let mut found = client
        .admin()
        .list_offsets(asked, IsolationLevel::ReadUncommitted)
        .await;
    Ok(found
        .remove(partition)
        .expect("every partition is in the result")?
        .offset)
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
