//! Reads partitions from their starts, to their ends if they have any.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::consumer::{Consumer, ConsumerConfig, FetchedRecords};
use ottla_client::{Client, OffsetSpec, StartFrom, TopicPartition};
use ottla_protocol::Offset;

use super::end_offsets::EndOffsets;
use super::printer::RecordPrinter;
use crate::failure::CommandError;

/// When this much has been fetched beyond the ends, the finished partitions are no longer fetched.
const SURPLUS_BYTES_MAX: usize = 8 << 20;
/// After `--timeout`, a partition has this long to show that it can be read.
const READABLE_WITHIN: Duration = Duration::from_secs(3);

pub(super) type PartitionStarts = BTreeMap<TopicPartition, StartFrom>;
pub(super) type PartitionOffsets = BTreeMap<TopicPartition, Offset>;

/// The cluster, and how it is read.
pub(super) struct RecordSource {
    pub(super) client: Client,
    pub(super) config: ConsumerConfig,
}

/// What ends the command before the partitions do.
pub(super) struct ReadLimits {
    pub(super) count: Option<u64>,
    pub(super) printed: u64,
    pub(super) timeout: Option<Duration>,
    pub(super) has_timed_out: bool,
}

pub(super) struct RangeReader<'a> {
    source: &'a RecordSource,
    consumer: Consumer,
    starts: PartitionStarts,
    ends: Option<EndOffsets>,
    surplus_bytes: usize,
}

impl RecordSource {
    pub(super) async fn offsets(
        &self,
        partitions: &[TopicPartition],
        spec: OffsetSpec,
    ) -> Result<PartitionOffsets, CommandError> {
        self.look_up(partitions.iter().map(|it| (it.clone(), spec)).collect())
            .await
    }

    async fn look_up(
        &self,
        asked: BTreeMap<TopicPartition, OffsetSpec>,
    ) -> Result<PartitionOffsets, CommandError> {
        let found = self
            .client
            .admin()
            .list_offsets(asked, self.config.isolation)
            .await;
        found
            .into_iter()
            .map(|(partition, found)| Ok((partition, found?.offset)))
            .collect()
    }

    /// Silence means that there are no more records only if the partitions can be read.
    pub(super) async fn require_readable(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<(), CommandError> {
        let client = self.client.with_call_timeout(READABLE_WITHIN);
        let asked = partitions.iter().map(|it| (it.clone(), OffsetSpec::Latest));
        let admin = client.admin();
        let found = admin.list_offsets(BTreeMap::from_iter(asked), self.config.isolation);
        let failed = found.await.into_iter().filter_map(|(partition, found)| {
            Some(format!(
                "records of {partition} may be missing: {}",
                found.err()?
            ))
        });
        match Vec::from_iter(failed) {
            reasons if reasons.is_empty() => Ok(()),
            reasons => Err(CommandError::failed(reasons.join("; "))),
        }
    }

    /// Replaces each offset with the first one at this time, if that is lower.
    pub(super) async fn limit_to_time(
        &self,
        ends: &mut PartitionOffsets,
        ms: i64,
    ) -> Result<(), CommandError> {
        let found = self
            .offsets(
                &Vec::from_iter(ends.keys().cloned()),
                OffsetSpec::Timestamp(ms),
            )
            .await?;
        for (partition, end) in ends {
            // The offset for a time after all records is negative.
            *end = found
                .get(partition)
                .filter(|it| it.0 >= 0)
                .map_or(*end, |it| (*it).min(*end));
        }
        Ok(())
    }

    /// The starts are looked up as well, because there may be nothing to read.
    pub(super) async fn ranges(
        &self,
        starts: &PartitionStarts,
        ends: PartitionOffsets,
    ) -> Result<EndOffsets, CommandError> {
        let asked = starts.iter().filter_map(|(partition, start)| match start {
            StartFrom::Earliest => Some((partition.clone(), OffsetSpec::Earliest)),
            StartFrom::Timestamp(ms) => Some((partition.clone(), OffsetSpec::Timestamp(*ms))),
            StartFrom::Offset(_) | StartFrom::Latest => None,
        });
        let found = self.look_up(asked.collect()).await?;
        Ok(EndOffsets::new(ends.into_iter().map(|(partition, end)| {
            let start = match starts.get(&partition) {
                Some(StartFrom::Offset(offset)) => *offset,
                _ => found
                    .get(&partition)
                    .copied()
                    .filter(|it| it.0 >= 0)
                    .unwrap_or(end),
            };
            (partition, start, end)
        })))
    }
}

impl ReadLimits {
    pub(super) fn remaining(&self) -> u64 {
        self.count.map_or(u64::MAX, |it| it - self.printed)
    }

    /// Returns `None` if nothing arrives in time. That is an error if records are still missing.
    pub(super) async fn wait_for<T>(
        &mut self,
        next: impl Future<Output = T>,
    ) -> Result<Option<T>, CommandError> {
        let Some(timeout) = self.timeout else {
            return Ok(Some(next.await));
        };
        let next = tokio::time::timeout(timeout, next).await;
        self.has_timed_out = next.is_err();
        match (next, self.count) {
            (Err(_), Some(count)) => Err(CommandError::Failed(format!(
                "only {} of {count} records arrived before the timeout",
                self.printed
            ))),
            (next, _) => Ok(next.ok()),
        }
    }

    /// Prints and flushes the records below `end`, as far as the count allows. Returns the offset to go on from.
    pub(super) async fn print(
        &mut self,
        fetched: &FetchedRecords,
        end: Offset,
        printer: &mut RecordPrinter,
    ) -> Result<Offset, CommandError> {
        let mut next_offset = fetched.next_offset.min(end);
        for record in fetched.records() {
            let record = record.map_err(CommandError::failed)?;
            if self.remaining() == 0 || record.offset >= end {
                next_offset = record.offset;
                break;
            }
            self.printed += u64::from(printer.print(&fetched.partition, &record).await?);
        }
        printer.output.flush()?;
        Ok(next_offset)
    }
}

impl<'a> RangeReader<'a> {
    pub(super) fn new(
        source: &'a RecordSource,
        mut starts: PartitionStarts,
        ends: Option<EndOffsets>,
    ) -> Self {
        starts.retain(|partition, _| ends.as_ref().is_none_or(|it| it.get(partition).is_some()));
        let consumer = Consumer::new(&source.client, source.config.clone(), starts.clone());
        RangeReader {
            source,
            consumer,
            starts,
            ends,
            surplus_bytes: 0,
        }
    }

    /// The next records with the end of their range; `None` when all ranges have been read.
    pub(super) async fn next(&mut self) -> Result<Option<(FetchedRecords, Offset)>, CommandError> {
        while self.ends.as_ref().is_none_or(|it| !it.are_reached()) {
            let fetched = self.consumer.next().await.map_err(CommandError::failed)?;
            let Some(ends) = &mut self.ends else {
                return Ok(Some((fetched, Offset(i64::MAX))));
            };
            if let Some(end) = ends.get(&fetched.partition) {
                ends.advance(&fetched.partition, fetched.next_offset);
                self.starts.insert(
                    fetched.partition.clone(),
                    StartFrom::Offset(fetched.next_offset),
                );
                return Ok(Some((fetched, end)));
            }
            self.surplus_bytes += fetched
                .batches()
                .iter()
                .map(|it| it.size_bytes())
                .sum::<usize>();
            if self.surplus_bytes > SURPLUS_BYTES_MAX {
                let starts = ends
                    .remaining()
                    .filter_map(|it| Some((it.clone(), *self.starts.get(it)?)));
                self.consumer =
                    Consumer::new(&self.source.client, self.source.config.clone(), starts);
                self.surplus_bytes = 0;
            }
        }
        Ok(None)
    }

    pub(super) async fn print_all(
        mut self,
        limits: &mut ReadLimits,
        printer: &mut RecordPrinter,
    ) -> Result<(), CommandError> {
        while limits.remaining() > 0 {
            let Some((fetched, end)) = limits.wait_for(self.next()).await?.transpose()?.flatten()
            else {
                break;
            };
            limits.print(&fetched, end, printer).await?;
        }
        Ok(())
    }
}
