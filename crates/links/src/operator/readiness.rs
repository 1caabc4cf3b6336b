//! What a switchover does while the primary still accepts writes: it compares the clusters from both sides, and lets the standby
//! catch up.

use std::time::Duration;

use ottla_client::text::quantities::counted;
use ottla_client::{IsolationLevel, TopicPartition};
use ottla_protocol::extensions::links::LinkDifference;
use ottla_protocol::extensions::state::StateKind;
use tokio::time::{Instant, sleep};

use super::agreement::{ROUND_PAUSE, ROUNDS_TO_CONFIRM};
use super::error::OperatorError;
use super::handle::{Patience, not_following, partitions};
use super::promote::describe_time_left;
use super::switchover::Switchover;
use crate::sync::ends;

/// The standby has caught up if it reaches the ends of the primary within this time.
const PASS_GOAL: Duration = Duration::from_millis(250);
/// A longer time is accepted up to this one, if waiting does not shorten it.
const PASS_MAX: Duration = Duration::from_secs(2);
/// The clusters are compared again if catching up has taken longer than this.
const COMPARISON_AGE_MAX: Duration = Duration::from_secs(5);
/// Closing and promoting take about a second, and another one for each such number of partitions.
const PARTITIONS_PER_SECOND: u64 = 200;

/// Whether to close the primary after a pass that has taken this long. The last records take about as long as the next pass would.
fn has_caught_up(took: Duration, before: Option<Duration>) -> bool {
    took <= PASS_GOAL || (took <= PASS_MAX && before.is_some_and(|it| took > it.mul_f64(0.9)))
}

impl Switchover {
    /// All that would stop the switchover now.
    pub async fn differences(&mut self) -> Result<Vec<String>, OperatorError> {
        let mut found = self.link.differences(&self.options).await?;
        found.extend(self.differences_of_pair().await?);
        Ok(found)
    }

    /// A rough estimate. It does not depend on the lag, because the standby catches up first.
    pub fn expected_pause(&self) -> Duration {
        let mirrors = self.link.current_mirrors(&self.options.topics);
        let count = partitions(&self.link.now, &mirrors).count() as u64;
        Duration::from_secs(1 + count / PARTITIONS_PER_SECOND)
    }

    /// Returns when the clusters agree, and the last records can be copied in a moment.
    pub(super) async fn wait_until_ready(&mut self) -> Result<(), OperatorError> {
        self.compare().await?;
        let began = Instant::now();
        self.catch_up().await?;
        if began.elapsed() > COMPARISON_AGE_MAX {
            self.compare().await?;
            self.catch_up().await?;
        }
        Ok(())
    }

    async fn compare(&mut self) -> Result<(), OperatorError> {
        self.link.agree(&self.options, false).await?;
        let differences = self.differences_of_pair().await?;
        if differences.is_empty() || self.options.accepts_differences {
            return Ok(());
        }
        Err(OperatorError::Differences(differences))
    }

    /// Each pass waits for the records that the primary had at its beginning. So it measures the lag of the whole link in time,
    /// whatever the sizes of the records and the number of partitions are.
    async fn catch_up(&mut self) -> Result<(), OperatorError> {
        let (mut patience, mut before) = (Patience::new(), None);
        loop {
            let took = self.copy_current_records().await?;
            if has_caught_up(took, before.replace(took)) {
                return Ok(());
            }
            let why = format!(
                "the standby has needed {:.1} s for the newest records, so the primary still accepts writes",
                took.as_secs_f64()
            );
            patience.wait(&self.link, why, Duration::ZERO).await?;
        }
    }

    /// Returns the least time that this has taken. The time for reading the status does not count.
    async fn copy_current_records(&mut self) -> Result<Duration, OperatorError> {
        let mirrors = self.link.current_mirrors(&self.options.topics);
        let name =
            |topic: &String, number: usize| TopicPartition::new(topic.as_str(), number as i32);
        let all = Vec::from_iter(partitions(&self.link.now, &mirrors).map(|it| name(it.0, it.1)));
        let mut goals = ends(&self.back.client, &all, IsolationLevel::ReadUncommitted).await;
        let (began, mut first) = (Instant::now(), None);
        let (mut took, mut read_after) = (Duration::ZERO, Duration::ZERO);
        self.link
            .wait(|link| {
                // The user may lack the permission to read an end, but the link knows a recent one.
                let left = partitions(link, &mirrors).map(|(topic, number, it)| {
                    let known = it.source_end_offset.unwrap_or(it.end_offset);
                    let goal = *goals.entry(name(topic, number)).or_insert(known);
                    u64::try_from(goal - it.end_offset).unwrap_or(0)
                });
                let left = left.fold(0, u64::saturating_add);
                let progress = (*first.get_or_insert(left), left);
                let why = not_following(link, &mirrors)?.or_else(|| {
                    (left > 0).then(|| {
                        format!(
                            "the standby has {} to copy, and the primary still accepts writes; time left: {}",
                            counted(left, "offset"),
                            describe_time_left(progress, began.elapsed())
                        )
                    })
                });
                if why.is_some() {
                    took = std::mem::replace(&mut read_after, began.elapsed());
                }
                Ok(why)
            })
            .await?;
        Ok(took)
    }

    /// The differences that the link of the standby cannot see.
    async fn differences_of_pair(&mut self) -> Result<Vec<String>, OperatorError> {
        let mut found = self.differences_of_links();
        found.extend(self.divided_jobs().await?);
        found.extend(self.differences_from_primary().await?);
        Ok(found)
    }

    /// Those that the link of the primary reports in several rounds, between which the standby can create mirrors of new topics.
    async fn differences_from_primary(&mut self) -> Result<Vec<String>, OperatorError> {
        let (patterns, mut lasting) = (&self.options.topics, None::<Vec<String>>);
        for _ in 0..ROUNDS_TO_CONFIRM {
            if self.back.now.settings.is_paused || lasting.as_ref().is_some_and(Vec::is_empty) {
                break;
            } else if lasting.is_some() && !self.link.now.settings.is_paused {
                self.link.newest_report(patterns).await?;
                sleep(ROUND_PAUSE).await;
            }
            let report = self.back.newest_report(patterns).await?;
            let counts =
                |it: &LinkDifference| it.kind == StateKind::Topics && it.concerns(patterns);
            let of_topics = report.differences.into_iter().filter(counts);
            let texts = of_topics.map(|it| it.text).chain(report.source_error);
            let texts = texts.map(|it| format!("the link of the primary reports: {it}"));
            let is_lasting = |it: &String| lasting.as_ref().is_none_or(|all| all.contains(it));
            lasting = Some(texts.filter(is_lasting).collect());
        }
        Ok(lasting.unwrap_or_default())
    }

    /// A job runs only where all of its topics are writable.
    async fn divided_jobs(&self) -> Result<Vec<String>, OperatorError> {
        let mut found = Vec::new();
        if self.options.topics.is_empty() {
            return Ok(found);
        }
        let (all, chosen) = (
            self.link.current_mirrors(&[]),
            self.link.current_mirrors(&self.options.topics),
        );
        for job in self.link.client.admin().jobs().await? {
            let topics = job.written_topics().chain([&*job.topic]).map(str::to_owned);
            let (moved, left): (Vec<_>, Vec<_>) = topics
                .filter(|it| all.contains(it))
                .partition(|it| chosen.contains(it));
            if !moved.is_empty() && !left.is_empty() {
                found.push(format!(
                    "job {} would run in neither cluster: add its other topics to --topic: {}",
                    job.name,
                    left.join(",")
                ));
            }
        }
        Ok(found)
    }

    /// What the other link does not copy would be outdated at the next switchover.
    fn differences_of_links(&self) -> Vec<String> {
        let (own, back, name) = (
            &self.link.now.settings,
            &self.back.now.settings,
            &self.back.now.name,
        );
        let options = [
            ("--acls", own.copies_acls && !back.copies_acls),
            ("--quotas", own.copies_quotas && !back.copies_quotas),
            ("--schemas", own.copies_schemas() && !back.copies_schemas()),
            ("--group", !own.groups.is_empty() && back.groups.is_empty()),
        ];
        let missing = options.into_iter().filter(|it| it.1);
        let mut found = Vec::from_iter(missing.map(|(option, _)| format!("the source's link {name} lacks {option}, so it would copy less than this one: add that with `ottla link alter` in the source")));
        let report = self
            .link
            .now
            .report
            .as_ref()
            .filter(|it| it.source_error.is_none());
        if report.is_some_and(|it| it.is_paired == Some(false)) {
            found.push("this link does not know that its source is the primary: give it DESCRIBE_CONFIGS on the source cluster, and create the source's link with --primary".to_owned());
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_primary_stays_open_while_waiting_shortens_the_pause() {
        for (took_ms, before_ms, expected) in [
            (100, None, true),
            (1_000, None, false),
            (1_000, Some(90_000), false),
            (1_000, Some(1_050), true),
            (5_000, Some(5_000), false),
        ] {
            let (took, before) = (
                Duration::from_millis(took_ms),
                before_ms.map(Duration::from_millis),
            );
            assert_eq!(has_caught_up(took, before), expected, "{took:?} {before:?}");
        }
    }
}
