//! The read position of a partition, and how responses change it. Pure.

use ottla_protocol::records::{BatchError, Batches};
use ottla_protocol::{ErrorCode, LeaderEpoch, Offset};
use tokio::time::Instant;

use super::batch_filter::BatchFilter;
use super::config::{ConsumerConfig, OffsetResetPolicy, StartFrom};
use super::error::ConsumerError;
use super::fetched::FetchedRecords;
use super::request::PartitionFetchResult;
use crate::admin::ListedOffset;
use crate::error::ClientError;
use crate::partition::{OffsetSpec, TopicPartition};

/// The read position of one partition and its fetch state.
#[derive(Debug)]
pub(super) struct PartitionCursor {
    partition: TopicPartition,
    state: CursorState,
    /// The position was looked up, and no fetch has succeeded since.
    is_after_lookup: bool,
    /// That of the last batch. It is kept only if the reset policy allows the position to go back after a truncation.
    last_epoch: Option<LeaderEpoch>,
    failures: u32,
    not_before: Option<Instant>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum CursorState {
    /// An offset lookup is needed.
    LookupNeeded(OffsetSpec),
    /// An offset lookup is in progress.
    LookingUp(OffsetSpec),
    /// Ready to fetch from this offset.
    Ready(Offset),
    /// A fetch from this offset is in progress.
    Fetching(Offset),
    /// Failed, and no longer read.
    Stopped,
}

/// What the fetcher has to do after a response.
#[derive(Debug)]
pub(super) enum CursorAction {
    Nothing,
    Deliver(FetchedRecords),
    /// The leader may have moved: refresh the metadata before the next attempt.
    RefreshMetadata,
    /// Report the error; the partition is no longer read.
    Fail(ConsumerError),
}

impl PartitionCursor {
    pub(super) fn new(partition: TopicPartition, start: StartFrom) -> Self {
        PartitionCursor {
            partition,
            state: start
                .resolve()
                .map_or_else(CursorState::LookupNeeded, CursorState::Ready),
            is_after_lookup: false,
            last_epoch: None,
            failures: 0,
            not_before: None,
        }
    }

    pub(super) fn partition(&self) -> &TopicPartition {
        &self.partition
    }

    pub(super) fn last_epoch(&self) -> Option<LeaderEpoch> {
        self.last_epoch
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.state == CursorState::Stopped
    }

    /// Starts an offset lookup, if one is needed.
    pub(super) fn begin_lookup(&mut self) -> Option<OffsetSpec> {
        let CursorState::LookupNeeded(spec) = self.state else {
            return None;
        };
        self.state = CursorState::LookingUp(spec);
        Some(spec)
    }

    pub(super) fn is_ready(&self, now: Instant) -> bool {
        matches!(self.state, CursorState::Ready(_))
            && self.not_before.is_none_or(|moment| moment <= now)
    }

    /// Starts a fetch from the returned offset, if none is in progress.
    pub(super) fn begin_fetch(&mut self) -> Option<Offset> {
        let CursorState::Ready(offset) = self.state else {
            return None;
        };
        self.state = CursorState::Fetching(offset);
        Some(offset)
    }

    /// When the next fetch may start, if it is delayed.
    pub(super) fn next_attempt_at(&self, now: Instant) -> Option<Instant> {
        self.not_before
            .filter(|&moment| moment > now && matches!(self.state, CursorState::Ready(_)))
    }

    /// Applies the result of an offset lookup.
    pub(super) fn complete_lookup(
        &mut self,
        found: Result<ListedOffset, ClientError>,
    ) -> CursorAction {
        let CursorState::LookingUp(spec) = self.state else {
            return CursorAction::Nothing;
        };
        (self.is_after_lookup, self.last_epoch) = (true, None);
        match found {
            Ok(found) if found.offset >= Offset::ZERO => {
                self.state = CursorState::Ready(found.offset)
            }
            // No record has such a late timestamp: continue at the end of the log.
            Ok(_) if spec != OffsetSpec::Latest => {
                self.state = CursorState::LookupNeeded(OffsetSpec::Latest)
            }
            Ok(_) => self.state = CursorState::Ready(Offset::ZERO),
            Err(error) => {
                return self.stop(|partition| ConsumerError::Lookup { partition, error });
            }
        }
        CursorAction::Nothing
    }

    /// The whole fetch failed and is retried at `retry_at`.
    pub(super) fn retry_fetch_at(&mut self, retry_at: Instant) {
        if let CursorState::Fetching(offset) = self.state {
            self.state = CursorState::Ready(offset);
            self.failures = self.failures.saturating_add(1);
            self.not_before = Some(retry_at);
        }
    }

    /// Failed attempts since the last success.
    pub(super) fn failures(&self) -> u32 {
        self.failures
    }

    /// Stops because the topic or partition cannot be found.
    pub(super) fn fail_lookup(&mut self, error: ClientError) -> CursorAction {
        self.stop(|partition| ConsumerError::Lookup { partition, error })
    }

    /// Applies the leader's response for this partition.
    pub(super) fn complete_fetch(
        &mut self,
        response: PartitionFetchResult,
        config: &ConsumerConfig,
        retry_at: Instant,
    ) -> CursorAction {
        let CursorState::Fetching(offset) = self.state else {
            return CursorAction::Nothing;
        };
        match response.code {
            ErrorCode::None => self.read(offset, response, config),
            ErrorCode::OffsetOutOfRange => self.out_of_range(offset, config.offset_reset),
            code if means_stale_metadata(code) => {
                self.retry_fetch_at(retry_at);
                CursorAction::RefreshMetadata
            }
            code if code.retriable() => {
                self.retry_fetch_at(retry_at);
                CursorAction::Nothing
            }
            code => self.stop(|partition| ConsumerError::Rejected { partition, code }),
        }
    }

    fn out_of_range(&mut self, offset: Offset, policy: OffsetResetPolicy) -> CursorAction {
        let spec = match policy {
            OffsetResetPolicy::Earliest => OffsetSpec::Earliest,
            OffsetResetPolicy::Latest => OffsetSpec::Latest,
            OffsetResetPolicy::Fail => {
                return self.stop(|partition| ConsumerError::OutOfRange { partition, offset });
            }
        };
        tracing::info!(partition = %self.partition, offset = offset.0, ?policy, "The fetch offset is out of range and will be reset according to auto.offset.reset");
        self.state = CursorState::LookupNeeded(spec);
        CursorAction::Nothing
    }

    fn read(
        &mut self,
        offset: Offset,
        response: PartitionFetchResult,
        config: &ConsumerConfig,
    ) -> CursorAction {
        self.failures = 0;
        self.not_before = None;
        if let Some(end) = response.diverges_at {
            (self.state, self.last_epoch) = (CursorState::Ready(end.min(offset)), None);
            return CursorAction::Nothing;
        }
        let mut visibility = BatchFilter::new(config.isolation, response.aborted);
        let (mut next_offset, mut visible) = (offset, Vec::new());
        for batch in Batches(response.records) {
            let batch = match batch {
                Ok(batch) => batch,
                // The size limit may cut the last batch.
                Err(BatchError::Truncated { .. }) if next_offset > offset => break,
                Err(error) => return self.corrupt(next_offset, error.to_string()),
            };
            if config.check_crcs
                && let Err(error) = batch.verify_crc()
            {
                return self.corrupt(next_offset, error.to_string());
            }
            let is_visible = visibility.is_visible(&batch);
            if batch.header.next_offset() <= offset {
                continue;
            }
            next_offset = batch.header.next_offset();
            self.last_epoch = Some(batch.header.partition_leader_epoch)
                .filter(|it| it.0 >= 0 && config.offset_reset != OffsetResetPolicy::Fail);
            if is_visible {
                visible.push(batch);
            }
        }
        self.state = CursorState::Ready(next_offset);
        let reports_lookup = std::mem::take(&mut self.is_after_lookup) && config.reports_lookups;
        if next_offset == offset && !reports_lookup {
            return CursorAction::Nothing;
        }
        CursorAction::Deliver(FetchedRecords {
            partition: self.partition.clone(),
            next_offset,
            high_watermark: response.high_watermark,
            last_stable_offset: response.last_stable_offset,
            log_start_offset: response.log_start_offset,
            from_offset: offset,
            batches: visible,
        })
    }

    fn corrupt(&mut self, offset: Offset, reason: String) -> CursorAction {
        self.stop(|partition| ConsumerError::Corrupt {
            partition,
            offset,
            reason,
        })
    }

    fn stop(&mut self, error: impl FnOnce(TopicPartition) -> ConsumerError) -> CursorAction {
        self.state = CursorState::Stopped;
        CursorAction::Fail(error(self.partition.clone()))
    }
}

fn means_stale_metadata(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NotLeaderOrFollower
            | ErrorCode::LeaderNotAvailable
            | ErrorCode::ReplicaNotAvailable
            | ErrorCode::UnknownTopicOrPartition
            | ErrorCode::UnknownTopicId
            | ErrorCode::InconsistentTopicId
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::KafkaStorageError
    )
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use ottla_protocol::records::{BatchBuilder, Compression};

    use super::*;

    fn cursor(start: StartFrom) -> PartitionCursor {
        PartitionCursor::new(TopicPartition::new("t", 0), start)
    }

    fn records(base_offset: i64, count: usize) -> Vec<u8> {
        let mut builder = BatchBuilder::new(Compression::None);
        for _ in 0..count {
            builder.push(0, None, Some(b"v"), &[]);
        }
        let mut batch = builder.build().unwrap();
        batch.header.base_offset = Offset(base_offset);
        batch.to_bytes().to_vec()
    }

    fn answer(code: ErrorCode, records: Vec<u8>) -> PartitionFetchResult {
        PartitionFetchResult {
            code,
            high_watermark: Offset(100),
            last_stable_offset: Offset(100),
            log_start_offset: Offset(0),
            aborted: Vec::new(),
            records: Bytes::from(records),
            diverges_at: None,
        }
    }

    fn answered(
        cursor: &mut PartitionCursor,
        response: PartitionFetchResult,
        config: &ConsumerConfig,
    ) -> CursorAction {
        cursor.complete_fetch(response, config, Instant::now())
    }

    fn found(offset: i64) -> Result<ListedOffset, ClientError> {
        Ok(ListedOffset {
            offset: Offset(offset),
            timestamp: -1,
            leader_epoch: LeaderEpoch::UNKNOWN,
        })
    }

    #[test]
    fn fetching_continues_after_the_last_record() {
        let mut cursor = cursor(StartFrom::Offset(Offset(11)));
        assert_eq!(cursor.begin_fetch(), Some(Offset(11)));
        let bytes = [records(10, 3), records(13, 2)].concat();
        let CursorAction::Deliver(fetched) = answered(
            &mut cursor,
            answer(ErrorCode::None, bytes),
            &ConsumerConfig::default(),
        ) else {
            panic!("there were records");
        };
        assert_eq!(
            (fetched.records().count(), fetched.next_offset),
            (4, Offset(15))
        );
        assert_eq!(cursor.begin_fetch(), Some(Offset(15)));
    }

    #[test]
    fn a_truncated_last_batch_is_fetched_again() {
        let mut cursor = cursor(StartFrom::Offset(Offset(0)));
        cursor.begin_fetch();
        let mut bytes = [records(0, 1), records(1, 1)].concat();
        bytes.pop();
        let next = answered(
            &mut cursor,
            answer(ErrorCode::None, bytes),
            &ConsumerConfig::default(),
        );
        assert!(matches!(
            next,
            CursorAction::Deliver(FetchedRecords {
                next_offset: Offset(1),
                ..
            })
        ));
    }

    #[test]
    fn an_empty_response_keeps_the_position() {
        let mut cursor = cursor(StartFrom::Offset(Offset(7)));
        cursor.begin_fetch();
        let next = answered(
            &mut cursor,
            answer(ErrorCode::None, vec![]),
            &ConsumerConfig::default(),
        );
        assert!(matches!(next, CursorAction::Nothing));
        assert_eq!(cursor.begin_fetch(), Some(Offset(7)));
    }

    #[test]
    fn a_wrong_checksum_stops_the_partition_if_checksums_are_verified() {
        let mut bytes = records(0, 1);
        *bytes.last_mut().unwrap() ^= 1;
        let mut config = ConsumerConfig::default();
        let mut strict = cursor(StartFrom::Offset(Offset(0)));
        strict.begin_fetch();
        let next = answered(&mut strict, answer(ErrorCode::None, bytes.clone()), &config);
        assert!(matches!(
            next,
            CursorAction::Fail(ConsumerError::Corrupt { .. })
        ));
        assert!(strict.is_stopped());
        config.check_crcs = false;
        let mut lax = cursor(StartFrom::Offset(Offset(0)));
        lax.begin_fetch();
        assert!(matches!(
            answered(&mut lax, answer(ErrorCode::None, bytes), &config),
            CursorAction::Deliver(_)
        ));
    }

    #[test]
    fn an_offset_out_of_range_is_reset_or_an_error() {
        let rejection = || answer(ErrorCode::OffsetOutOfRange, vec![]);
        let mut config = ConsumerConfig {
            offset_reset: OffsetResetPolicy::Earliest,
            ..ConsumerConfig::default()
        };
        let mut moving = cursor(StartFrom::Offset(Offset(500)));
        moving.begin_fetch();
        answered(&mut moving, rejection(), &config);
        assert_eq!(moving.begin_lookup(), Some(OffsetSpec::Earliest));
        config.offset_reset = OffsetResetPolicy::Fail;
        let mut failing = cursor(StartFrom::Offset(Offset(500)));
        failing.begin_fetch();
        let next = answered(&mut failing, rejection(), &config);
        assert!(matches!(
            next,
            CursorAction::Fail(ConsumerError::OutOfRange {
                offset: Offset(500),
                ..
            })
        ));
    }

    #[test]
    fn the_position_after_deleted_records_is_reported_once() {
        let config = ConsumerConfig {
            offset_reset: OffsetResetPolicy::Earliest,
            reports_lookups: true,
            ..ConsumerConfig::default()
        };
        let fetch = |cursor: &mut PartitionCursor, code| {
            cursor.begin_fetch().unwrap();
            let action = answered(cursor, answer(code, vec![]), &config);
            let CursorAction::Deliver(fetched) = action else {
                return None;
            };
            Some(fetched.next_offset)
        };
        let mut cursor = cursor(StartFrom::Earliest);
        for log_start in [50, 100] {
            assert_eq!(cursor.begin_lookup(), Some(OffsetSpec::Earliest));
            cursor.complete_lookup(found(log_start));
            assert_eq!(fetch(&mut cursor, ErrorCode::None), Some(Offset(log_start)));
            assert_eq!(fetch(&mut cursor, ErrorCode::None), None);
            assert_eq!(fetch(&mut cursor, ErrorCode::OffsetOutOfRange), None);
        }
    }

    #[test]
    fn a_moved_leader_refreshes_the_metadata_and_delays_the_fetch() {
        let mut cursor = cursor(StartFrom::Offset(Offset(0)));
        cursor.begin_fetch();
        let now = Instant::now();
        let later = now + std::time::Duration::from_secs(1);
        let next = cursor.complete_fetch(
            answer(ErrorCode::NotLeaderOrFollower, vec![]),
            &ConsumerConfig::default(),
            later,
        );
        assert!(matches!(next, CursorAction::RefreshMetadata));
        assert!(!cursor.is_ready(now) && cursor.is_ready(later));
    }

    #[test]
    fn a_timestamp_after_all_records_means_the_end_of_the_log() {
        let mut cursor = cursor(StartFrom::Timestamp(5));
        assert_eq!(cursor.begin_lookup(), Some(OffsetSpec::Timestamp(5)));
        cursor.complete_lookup(found(-1));
        assert_eq!(cursor.begin_lookup(), Some(OffsetSpec::Latest));
        cursor.complete_lookup(found(42));
        assert_eq!(cursor.begin_fetch(), Some(Offset(42)));
    }

    #[test]
    fn other_errors_stop_the_partition() {
        let mut cursor = cursor(StartFrom::Offset(Offset(0)));
        cursor.begin_fetch();
        let rejection = answer(ErrorCode::TopicAuthorizationFailed, vec![]);
        let next = answered(&mut cursor, rejection, &ConsumerConfig::default());
        assert!(matches!(
            next,
            CursorAction::Fail(ConsumerError::Rejected { .. })
        ));
    }
}
