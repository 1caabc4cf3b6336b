//! What has recently failed on a connection, where that changes what its client must be told next.
//!
//! **Batches in flight.** If a partition rejects a batch and accepts the producer's next one, that one is out of sequence.
//! librdkafka then raises its epoch and sends again what other partitions may have stored already. So the batches behind a
//! rejected one get the same error, which only makes the producer retry them in order.
//!
//! **Dead ends.** A client keeps asking the broker that it is connected to. If that broker cannot help, the connection is closed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ottla_protocol::messages::ProduceResponse;
use ottla_protocol::{ErrorCode, TopicId};
use parking_lot::Mutex;
use tokio::time::Instant;

/// An idempotent producer has at most this many batches of a partition in flight behind the first.
const BATCHES_BEHIND_MAX: u8 = 4;
/// The rejections of a connection are forgotten after this time without one, or when there are this many.
const REMEMBERED_FOR: Duration = Duration::from_secs(30);
const PARTITIONS_MAX: usize = 16_384;
/// A connection is closed when it has had unhelpful responses for this long. An election takes less.
const DEAD_END_AFTER: Duration = Duration::from_secs(1);

/// Clones share it.
#[derive(Clone, Debug, Default)]
pub struct RecentFailures(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// Spares most requests the lock.
    has_rejections: AtomicBool,
    is_dead_end: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    rejections: BTreeMap<ProducedPartition, Rejection>,
    rejected_at: Option<Instant>,
    /// The first and the last of the latest series of unhelpful responses.
    unhelpful: Option<(Instant, Instant)>,
}

/// A partition as a Produce request and its response name it: by the topic's name or by its ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProducedPartition {
    pub name: String,
    pub topic_id: TopicId,
    pub index: i32,
}

#[derive(Debug, Default)]
struct Rejection {
    is_unsent: bool,
    /// How many more batches may have been sent before the client knew of it.
    batches_behind: u8,
}

impl RecentFailures {
    /// Notes that a batch was rejected, because this broker does not lead its partition.
    pub fn note_not_leader(&self, partition: ProducedPartition) {
        self.rejection(&mut self.0.state.lock(), partition)
            .is_unsent = true;
    }

    /// Whether a partition has rejected a batch, and the response has not been sent yet.
    #[inline]
    pub fn has_unsent_rejection(&self, partition: impl FnOnce() -> ProducedPartition) -> bool {
        if !self.0.has_rejections.load(Ordering::Relaxed) {
            return false;
        }
        let mut state = self.0.state.lock();
        if state
            .rejected_at
            .is_none_or(|it| it.elapsed() > REMEMBERED_FOR)
        {
            state.rejections.clear();
            self.0.has_rejections.store(false, Ordering::Relaxed);
        }
        let rejection = state.rejections.get(&partition());
        rejection.is_some_and(|it| it.is_unsent)
    }

    /// To be called for each Produce response with an error, just before it is sent.
    pub fn finish_produce(&self, response: &mut ProduceResponse) {
        const RETRIED: [ErrorCode; 4] = [
            ErrorCode::NotLeaderOrFollower,
            ErrorCode::NotEnoughReplicas,
            ErrorCode::RequestTimedOut,
            ErrorCode::KafkaStorageError,
        ];
        let state = &mut *self.0.state.lock();
        for topic in &mut response.responses {
            let failed = topic.partition_responses.iter_mut();
            for answer in failed.filter(|it| it.error_code != 0) {
                let partition = ProducedPartition {
                    name: topic.name.to_string(),
                    topic_id: TopicId(topic.topic_id),
                    index: answer.index,
                };
                if RETRIED.iter().any(|it| it.code() == answer.error_code) {
                    *self.rejection(state, partition) = Rejection {
                        is_unsent: false,
                        batches_behind: BATCHES_BEHIND_MAX,
                    };
                } else if answer.error_code == ErrorCode::OutOfOrderSequenceNumber.code()
                    && let Some(earlier) = state.rejections.get_mut(&partition)
                    && earlier.batches_behind > 0
                {
                    earlier.batches_behind -= 1;
                    answer.error_code = ErrorCode::NotLeaderOrFollower.code();
                }
            }
        }
    }

    fn rejection<'a>(&self, state: &'a mut State, of: ProducedPartition) -> &'a mut Rejection {
        if state.rejections.len() >= PARTITIONS_MAX {
            state.rejections.clear();
        }
        state.rejected_at = Some(Instant::now());
        self.0.has_rejections.store(true, Ordering::Relaxed);
        state.rejections.entry(of).or_default()
    }

    /// Notes a response with an error that another broker would probably not have returned.
    pub fn note_unhelpful_response(&self) {
        let now = Instant::now();
        let series = &mut self.0.state.lock().unhelpful;
        let ongoing = series.filter(|(_, last)| now < *last + REMEMBERED_FOR);
        let first = ongoing.map_or(now, |(first, _)| first);
        *series = Some((first, now));
        if now >= first + DEAD_END_AFTER {
            self.send_elsewhere();
        }
    }

    /// Has the connection closed once it has answered the requests that it has begun.
    pub fn send_elsewhere(&self) {
        self.0.is_dead_end.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_dead_end(&self) -> bool {
        self.0.is_dead_end.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::messages::produce_response::{
        PartitionProduceResponse, TopicProduceResponse,
    };

    use super::*;

    const NOT_LEADER: ErrorCode = ErrorCode::NotLeaderOrFollower;
    const OUT_OF_ORDER: ErrorCode = ErrorCode::OutOfOrderSequenceNumber;

    fn partition(index: i32) -> ProducedPartition {
        ProducedPartition {
            name: String::new(),
            topic_id: TopicId(Default::default()),
            index,
        }
    }

    /// The error that the client is told.
    fn respond(failures: &RecentFailures, index: i32, error: ErrorCode) -> i16 {
        let answer = PartitionProduceResponse::default().with_index(index);
        let answers = vec![answer.with_error_code(error.code())];
        let topic = TopicProduceResponse::default().with_partition_responses(answers);
        let mut response = ProduceResponse::default().with_responses(vec![topic]);
        failures.finish_produce(&mut response);
        response.responses[0].partition_responses[0].error_code
    }

    #[tokio::test]
    async fn the_batches_behind_a_rejected_one_get_its_error() {
        let failures = RecentFailures::default();
        failures.note_not_leader(partition(0));
        let is_rejected = |index| failures.has_unsent_rejection(|| partition(index));
        assert!(is_rejected(0) && !is_rejected(1));
        respond(&failures, 0, NOT_LEADER);
        assert!(!is_rejected(0));
        assert_eq!(respond(&failures, 1, OUT_OF_ORDER), OUT_OF_ORDER.code());
        let told = [(); 5].map(|()| respond(&failures, 0, OUT_OF_ORDER));
        let expected = [NOT_LEADER, NOT_LEADER, NOT_LEADER, NOT_LEADER, OUT_OF_ORDER];
        assert_eq!(told, expected.map(ErrorCode::code));
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_a_dead_end_after_a_series_of_unhelpful_responses() {
        let failures = RecentFailures::default();
        for (pause_ms, is_dead_end) in [(0, false), (60_000, false), (900, false), (100, true)] {
            tokio::time::advance(Duration::from_millis(pause_ms)).await;
            failures.note_unhelpful_response();
            assert_eq!(failures.is_dead_end(), is_dead_end);
        }
    }
}
