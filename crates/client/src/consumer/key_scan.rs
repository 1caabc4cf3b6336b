//! Finds the records of a key by reading a partition.

use std::time::Duration;

use bytes::Bytes;
use ottla_protocol::extensions::lookup::LookupProblem;
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::{Instant, sleep};

use super::lookup_page::PAGE_BYTES_MAX;
use super::{ConsumerConfig, FetchOutcome, KeyLookup, LookupError, LookupPage};
use crate::client::Client;
use crate::error::ClientError;
use crate::partition::{IsolationLevel, OffsetSpec, TopicPartition};

/// How often a scan looks whether a transaction has ended.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

impl Client {
    /// Gives the same answer as [`look_up_in`](Self::look_up_in) by reading the partition, so it needs no index. It waits for a
    /// transaction that hides a record of the key, but not for `min_offset`. `progress` gets the size of each fetch.
    pub async fn scan_for_key(
        &self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
        mut progress: impl FnMut(usize),
    ) -> Result<LookupPage, LookupError> {
        let (begun, committed) = (Instant::now(), IsolationLevel::ReadCommitted);
        let mut stable_end = self
            .offset_of(partition, OffsetSpec::Latest, committed)
            .await?;
        let unstable = KeyLookup {
            is_history: false,
            after: Some(stable_end.saturating_add(-1)),
            min_offset: None,
            ..lookup.clone()
        };
        let reading = self.scan(
            partition,
            &unstable,
            IsolationLevel::ReadUncommitted,
            &mut progress,
        );
        let hidden = Box::pin(reading).await?.records.pop();
        while hidden.as_ref().is_some_and(|it| it.offset >= stable_end) {
            if begun.elapsed() >= lookup.timeout {
                let reason = format!(
                    "it may have a record that is hidden until the transaction at offset {stable_end} has ended"
                );
                return Err(LookupError::Problem(
                    partition.clone(),
                    LookupProblem::Unavailable { reason },
                ));
            }
            sleep(CHECK_INTERVAL).await;
            stable_end = self
                .offset_of(partition, OffsetSpec::Latest, committed)
                .await?;
        }
        Box::pin(self.scan(partition, lookup, committed, &mut progress)).await
    }

    async fn offset_of(
        &self,
        partition: &TopicPartition,
        spec: OffsetSpec,
        isolation: IsolationLevel,
    ) -> Result<Offset, ClientError> {
        let asked = [(partition.clone(), spec)].into();
        let mut listed = self.admin().list_offsets(asked, isolation).await;
        let found = listed
            .remove(partition)
            .expect("each partition has a result");
        found.map(|it| it.offset)
    }

    async fn scan(
        &self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
        isolation: IsolationLevel,
        progress: &mut impl FnMut(usize),
    ) -> Result<LookupPage, LookupError> {
        let offset = async |spec| self.offset_of(partition, spec, isolation).await;
        let (start, end) = (
            offset(OffsetSpec::Earliest).await?,
            offset(OffsetSpec::Latest).await?,
        );
        if let Some(offset) = lookup.after.max(lookup.min_offset).filter(|it| *it >= end) {
            return Err(LookupError::Problem(
                partition.clone(),
                LookupProblem::NotStable {
                    offset: offset.0,
                    last: end.0 - 1,
                },
            ));
        }
        let mut page = LookupPage {
            partition: partition.clone(),
            records: Vec::new(),
            read_through: Offset(end.0 - 1),
            more: false,
            log_start_offset: start,
        };
        let config = ConsumerConfig {
            isolation,
            ..ConsumerConfig::default()
        };
        let (mut next, mut page_bytes, mut advanced_at) =
            (lookup.first_offset().max(start), 0, Instant::now());
        while next < end {
            let leader = self.view().leader(&partition.topic, partition.partition);
            let fetched = match self
                .fetch_once(leader, &config, vec![(partition.clone(), next)])
                .await
                .remove(0)
                .outcome
            {
                FetchOutcome::Records(fetched) => fetched,
                FetchOutcome::Failed(error) => return Err(error.into()),
                FetchOutcome::Empty | FetchOutcome::Retry
                    if advanced_at.elapsed() < self.config().call_timeout =>
                {
                    continue;
                }
                FetchOutcome::Empty | FetchOutcome::Retry => {
                    return Err(ClientError::rejected(
                        partition.to_string(),
                        ErrorCode::RequestTimedOut,
                        None,
                    )
                    .into());
                }
            };
            let fetched_bytes: usize = fetched.batches().iter().map(|it| it.size_bytes()).sum();
            for record in fetched.records() {
                let record = record?;
                if record.offset >= end || !lookup.keys().any(|it| record.key.as_ref() == Some(it))
                {
                    continue;
                } else if !lookup.is_history {
                    page.records.clear();
                } else if page.records.len() >= lookup.records_max.max(1) as usize
                    || page_bytes >= PAGE_BYTES_MAX
                {
                    return Ok(LookupPage {
                        read_through: Offset(record.offset.0 - 1),
                        more: true,
                        ..page
                    });
                }
                // A record keeps its whole response in memory.
                page_bytes += (fetched_bytes / 16).max(record.value.as_ref().map_or(0, Bytes::len));
                page.records.push(record);
            }
            progress(fetched_bytes);
            (next, advanced_at) = (fetched.next_offset, Instant::now());
        }
        Ok(page)
    }
}
