//! Consumers that read all partitions from the beginning, in sessions: each starts where the
//! previous one ended, or some way before.

use std::time::Duration;

use ottla_client::consumer::{
    Consumer, ConsumerConfig, ConsumerError, FetchedRecords, OffsetResetPolicy, StartFrom,
};
use ottla_client::{Client, TopicPartition};
use ottla_platform::seed::{Random, mix};
use ottla_protocol::Offset;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::faults::chaos::history::{ChaosEvent, FINAL_READER, ReaderId};
use crate::faults::chaos::recorder::HistoryRecorder;
use crate::faults::chaos::topics::{all, index_of};
use crate::faults::chaos::value;

/// The number of readers, without the final one.
pub(crate) const READERS: u8 = 3;
const SESSION_MS_MAX: u64 = 30_000;
/// How many offsets before the last position a session may start.
const BACK_MAX: u64 = 3_000;
/// The pause after a failed session.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// By reader: the most bytes per partition of a fetch, and its min.bytes.
const FETCHES: [(i32, i32); 3] = [(1 << 20, 1), (16 << 10, 1), (256 << 10, 32 << 10)];
/// How long the final reader waits for the next records.
const NEXT_RECORDS_MAX: Duration = Duration::from_secs(60);

/// The offsets up to which to read; `None`: no end yet.
type Goal = Option<Vec<i64>>;

pub(crate) struct ChaosReaders {
    goal: watch::Sender<Goal>,
    tasks: JoinSet<()>,
}

impl ChaosReaders {
    pub(crate) fn start(client: &Client, seed: u64, record: &HistoryRecorder) -> ChaosReaders {
        let (goal, goal_receiver) = watch::channel(None);
        let mut tasks = JoinSet::new();
        for number in 0..READERS {
            let task = ReaderTask {
                reader: ReaderId(number),
                client: client.clone(),
                random: Random::new(mix(seed ^ mix(u64::from(number) + 1))),
                record: record.clone(),
                positions: vec![0; all().len()],
                session: 0,
                goal: goal_receiver.clone(),
            };
            tasks.spawn(task.run());
        }
        ChaosReaders { goal, tasks }
    }

    /// Makes the readers stop at these offsets. Returns whether they reached them in time.
    pub(crate) async fn finish(self, ends: &[i64]) -> bool {
        self.goal.send_replace(Some(ends.to_vec()));
        let mut tasks = self.tasks;
        let ended = async { while tasks.join_next().await.is_some() {} };
        tokio::time::timeout(NEXT_RECORDS_MAX, ended).await.is_ok()
    }
}

/// Reads everything once more, in one session, with a new client.
pub(crate) async fn read_all(
    client: &Client,
    record: &HistoryRecorder,
    ends: &[i64],
) -> Result<(), String> {
    let from_start = |partition: &TopicPartition| (partition.clone(), StartFrom::Earliest);
    let config = ConsumerConfig {
        offset_reset: OffsetResetPolicy::Fail,
        ..ConsumerConfig::default()
    };
    let wanted = all().iter().zip(ends).filter(|(_, end)| **end > 0);
    let wanted = wanted.map(|(partition, _)| from_start(partition));
    let mut consumer = Consumer::new(client, config, wanted);
    let mut positions = vec![0; ends.len()];
    while positions.iter().zip(ends).any(|(at, end)| at < end) {
        let fetched = tokio::time::timeout(NEXT_RECORDS_MAX, consumer.next()).await;
        let fetched = fetched
            .map_err(|_| {
                format!("no records for {NEXT_RECORDS_MAX:?} at {positions:?} of {ends:?}")
            })?
            .map_err(|error| format!("the final reader: {error}"))?;
        record_fetched(FINAL_READER, 0, &fetched, record);
        positions[index_of(&fetched.partition).index()] = fetched.next_offset.0;
    }
    Ok(())
}

struct ReaderTask {
    reader: ReaderId,
    client: Client,
    random: Random,
    record: HistoryRecorder,
    /// By partition: the next offset that this reader has not read yet.
    positions: Vec<i64>,
    session: u16,
    goal: watch::Receiver<Goal>,
}

impl ReaderTask {
    async fn run(mut self) {
        while !self.is_done() {
            self.session += 1;
            self.record.update_counts(|counts| counts.sessions += 1);
            if let Err(error) = self.read_session().await {
                self.record_error(&error);
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }

    fn is_done(&self) -> bool {
        let goal = self.goal.borrow();
        let reached = |ends: &Vec<i64>| self.positions.iter().zip(ends).all(|(at, end)| at >= end);
        goal.as_ref().is_some_and(reached)
    }

    async fn read_session(&mut self) -> Result<(), ConsumerError> {
        let until = Instant::now() + Duration::from_millis(self.random.below(SESSION_MS_MAX));
        let assignment = self.assignment();
        let mut consumer = Consumer::new(&self.client, self.config(), assignment);
        while !self.is_done() {
            tokio::select! {
                fetched = consumer.next() => {
                    let fetched = fetched?;
                    record_fetched(self.reader, self.session, &fetched, &self.record);
                    let next = &mut self.positions[index_of(&fetched.partition).index()];
                    *next = fetched.next_offset.0.max(*next);
                }
                changed = self.goal.changed() => {
                    // The sender is gone: nothing waits for the result any more.
                    if changed.is_err() {
                        return Ok(());
                    }
                }
                () = tokio::time::sleep_until(until) => return Ok(()),
            }
        }
        Ok(())
    }

    fn config(&self) -> ConsumerConfig {
        let (partition_bytes_max, min_bytes) = FETCHES[usize::from(self.reader.0) % FETCHES.len()];
        ConsumerConfig {
            partition_bytes_max,
            min_bytes,
            offset_reset: OffsetResetPolicy::Fail,
            ..ConsumerConfig::default()
        }
    }

    fn assignment(&mut self) -> Vec<(TopicPartition, StartFrom)> {
        let goes_back = self.random.chance(1, 2);
        let mut place = |(partition, at): (&TopicPartition, &i64)| {
            let back = if goes_back {
                i64::try_from(self.random.below(BACK_MAX)).expect("it is not far")
            } else {
                0
            };
            (
                partition.clone(),
                StartFrom::Offset(Offset((at - back).max(0))),
            )
        };
        all().iter().zip(&self.positions).map(&mut place).collect()
    }

    /// Records errors that must not occur: offsets that a reader has reached stay valid, and
    /// records are intact.
    fn record_error(&self, error: &ConsumerError) {
        let (reader, message) = (self.reader, error.to_string());
        let kind = match error {
            ConsumerError::OutOfRange { .. } => "offset out of range",
            ConsumerError::Corrupt { .. } | ConsumerError::Oversized { .. } => "corrupt",
            ConsumerError::Rejected { code, .. } => code.name(),
            ConsumerError::Lookup { .. } => "lookup",
            ConsumerError::Finished => "finished",
        };
        if matches!(
            error,
            ConsumerError::OutOfRange { .. } | ConsumerError::Corrupt { .. }
        ) {
            let record = &self.record;
            record.update_history(|history| {
                let during = history.circumstances(history.events.len());
                history
                    .read_failures
                    .push(format!("{reader}: {message} ({during})"));
            });
        }
        self.record.update_counts(|counts| {
            *counts.failed_sessions.entry(kind.to_owned()).or_default() += 1;
        });
    }
}

fn record_fetched(
    reader: ReaderId,
    session: u16,
    fetched: &FetchedRecords,
    record: &HistoryRecorder,
) {
    let partition = index_of(&fetched.partition);
    let mut failures = Vec::new();
    let mut events = Vec::new();
    for found in fetched.records() {
        let found = match found {
            Ok(found) => found,
            Err(error) => {
                failures.push(format!("{reader}: {error}"));
                break;
            }
        };
        let offset = found.offset;
        match value::decode(found.key.as_deref(), found.value.as_deref()) {
            Some(identity) => events.push(ChaosEvent::Read {
                reader,
                session,
                partition,
                offset: offset.0,
                record: identity,
            }),
            None => failures.push(format!(
                "{partition} at {offset}: {reader} received a record that was never sent"
            )),
        }
    }
    record.record_all(events);
    if !failures.is_empty() {
        record.update_history(|history| history.read_failures.extend(failures));
    }
}
