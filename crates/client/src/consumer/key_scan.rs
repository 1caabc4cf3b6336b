//! Finds the records of a key by reading a partition.

use bytes::Bytes;
use ottla_protocol::extensions::lookup::LookupProblem;
use ottla_protocol::{ErrorCode, Offset};
use tokio::time::Instant;

use super::lookup_page::PAGE_BYTES_MAX;
use super::{ConsumerConfig, FetchOutcome, KeyLookup, LookupError, LookupPage};
use crate::client::Client;
use crate::error::ClientError;
use crate::partition::{IsolationLevel, OffsetSpec, TopicPartition};

impl Client {
    /// Gives the same answer as [`look_up_in`](Self::look_up_in) by reading the partition, so it needs no index. It does not
    /// wait for `min_offset`. `progress` gets the size of each fetch.
    pub async fn scan_for_key(
        &self,
        partition: &TopicPartition,
        lookup: &KeyLookup,
        mut progress: impl FnMut(usize),
    ) -> Result<LookupPage, LookupError> {
        let offset = async |spec| {
            let mut listed = self
                .admin()
                .list_offsets(
                    [(partition.clone(), spec)].into(),
                    IsolationLevel::ReadCommitted,
                )
                .await;
            listed
                .remove(partition)
                .expect("each partition has a result")
                .map(|it| it.offset)
        };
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
            isolation: IsolationLevel::ReadCommitted,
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
