//! A consumer that fails at every attempt, and writes each record to its retry topic again.

use ottla_client::IsolationLevel;
use tokio::time::sleep;

use super::link::{PartitionWriter, RecordReader, now_ms, numbers_in};
use crate::world::shared::{RunPhase, RunState};
use crate::world::workload::random_duration;

pub(super) const RETRY: &str = "retry";
pub(super) const AGAIN: &str = "again";
pub(super) const DEAD: &str = "dead";

const ATTEMPT: &str = "ottla-attempt";
const PAUSE_MS_MAX: u64 = 600;

/// Writes the records that have failed for the first time.
pub(super) async fn fail(shared: &RunState) {
    shared.with_history(|it| it.jobs.expected_retries = vec![(AGAIN, 1), (AGAIN, 2), (DEAD, 3)]);
    let mut writer = PartitionWriter::new(shared, RETRY, 0).await;
    for value in (0..).take_while(|_| shared.phase() != RunPhase::Healed) {
        shared.with_history(|it| it.jobs.retried.insert(value, Vec::new()));
        writer
            .append(|it| {
                it.push(
                    now_ms(),
                    None,
                    Some(format!("{value:<200}").as_bytes()),
                    &[],
                )
            })
            .await;
        sleep(random_duration(PAUSE_MS_MAX)).await;
    }
}

pub(super) async fn receive(shared: &RunState) {
    let mut writer = PartitionWriter::new(shared, RETRY, 0).await;
    let mut reader = RecordReader::new(
        shared,
        [(AGAIN, 0), (DEAD, 0)],
        IsolationLevel::ReadUncommitted,
    )
    .await;
    loop {
        let (topic, record) = reader.next().await;
        let attempt = record
            .headers
            .iter()
            .find(|it| it.key == ATTEMPT.as_bytes())
            .and_then(|it| it.value.as_deref());
        let seen = (
            if *topic == *AGAIN { AGAIN } else { DEAD },
            numbers_in(attempt).pop().unwrap_or(0) as i64,
        );
        shared.with_history(|it| {
            it.jobs
                .retried
                .entry(numbers_in(record.value.as_deref())[0])
                .or_default()
                .push(seen)
        });
        if seen.0 == AGAIN {
            writer
                .append(|it| {
                    it.push(
                        now_ms(),
                        None,
                        record.value.as_deref(),
                        &[(ATTEMPT, attempt)],
                    )
                })
                .await;
        }
    }
}
