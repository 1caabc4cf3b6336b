//! Reads partitions record by record, with one response in memory.

use std::collections::{BTreeMap, VecDeque};

use ottla_client::limits::INFLATED_BYTES_MAX;
use ottla_client::{Client, ClientError, IsolationLevel, OffsetSpec, TopicPartition};
use ottla_protocol::records::{Batch, Record};
use ottla_protocol::{ErrorCode, Offset};

use crate::failure::CommandError;

pub(super) struct PartitionReader {
    client: Client,
    pub(super) partition: TopicPartition,
    /// Records before it have been returned or skipped.
    position: Offset,
    /// The end of the batches that were read.
    read_to: Offset,
    batches: VecDeque<Batch>,
    records: VecDeque<Record>,
}

impl PartitionReader {
    pub(super) fn new(client: &Client, partition: TopicPartition, from: Offset) -> Self {
        PartitionReader {
            client: client.clone(),
            partition,
            position: from,
            read_to: from,
            batches: VecDeque::new(),
            records: VecDeque::new(),
        }
    }

    /// The next record below `end`, which the partition is known to have reached. Deleted records are skipped.
    pub(super) async fn next_before(
        &mut self,
        end: Offset,
    ) -> Result<Option<Record>, CommandError> {
        loop {
            match self.records.front().map(|it| it.offset) {
                Some(offset) if offset >= end => return Ok(None),
                Some(offset) if offset >= self.position => {
                    self.position = Offset(offset.0.saturating_add(1));
                    return Ok(self.records.pop_front());
                }
                Some(_) => drop(self.records.pop_front()),
                None => match self.batches.pop_front() {
                    Some(batch) => self.unpack(&batch)?,
                    None if self.read_to >= end || !self.read().await? => return Ok(None),
                    None => {}
                },
            }
        }
    }

    /// The record at this offset, if it is still there. Quick for offsets that ascend.
    pub(super) async fn record_at(
        &mut self,
        offset: Offset,
    ) -> Result<Option<Record>, CommandError> {
        if offset < self.position || offset > self.read_to {
            *self = PartitionReader::new(&self.client, self.partition.clone(), offset);
        }
        self.position = offset;
        self.next_before(Offset(offset.0.saturating_add(1))).await
    }

    fn unpack(&mut self, batch: &Batch) -> Result<(), CommandError> {
        if batch.header.attributes.is_control() || batch.header.next_offset() <= self.position {
            return Ok(());
        }
        let at = batch.header.base_offset;
        let corrupt = |error: String| {
            CommandError::Failed(format!("{} at offset {at}: {error}", self.partition))
        };
        let records = batch
            .records(INFLATED_BYTES_MAX)
            .map_err(|it| corrupt(it.to_string()))?;
        self.records = records
            .collect::<Result<_, _>>()
            .map_err(|it| corrupt(it.to_string()))?;
        Ok(())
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

pub(super) async fn offset_of(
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
pub(super) fn if_exists<T>(found: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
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
