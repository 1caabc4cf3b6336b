//! Makes mirrors writable: after the source has stopped, or at once.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_client::admin::{AlterConfigOp, ConfigResource, LinkDescription, LinkedTopic};
use ottla_client::text::durations::format_seconds;
use ottla_client::text::quantities::counted;
use ottla_client::{IsolationLevel, OffsetSpec, TopicPartition};
use ottla_metadata::config::is_true;
use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::PAUSED;
use ottla_protocol::extensions::links::{
    MIRROR, MirrorState, PRIMARY, ROLE, Remedy, RoundKind, selects,
};
use tokio::time::Instant;

use super::agreement::ChangeOptions;
use super::error::OperatorError;
use super::handle::{CHECK_INTERVAL, LinkHandle, Patience, not_following, partitions};

/// The speed of copying is measured for this long. A link that keeps up has a shorter lag.
const SAMPLE_TIME: Duration = Duration::from_secs(1);

/// The names of the jobs that read the promoted topics.
#[derive(Debug, Default)]
pub struct JobsAfterPromotion {
    pub running: Vec<String>,
    pub paused: Vec<String>,
    /// They write to topics that are still mirrors.
    pub standing_by: Vec<String>,
}

/// For a lag that has changed from `before` to `now` in this time.
pub(super) fn describe_time_left((before, now): (u64, u64), elapsed: Duration) -> String {
    match before.saturating_sub(now) {
        0 => "unknown, because the lag is not shrinking".to_owned(),
        copied => format!(
            "about {}",
            format_seconds(elapsed.as_secs_f64() * now as f64 / copied as f64)
        ),
    }
}

fn source_ends(link: &LinkDescription, mirrors: &[String]) -> Vec<Option<Offset>> {
    partitions(link, mirrors)
        .map(|it| it.2.source_end_offset)
        .collect()
}

impl LinkHandle {
    /// Whether the lag is more than that of a link that keeps up.
    pub fn is_behind(&self) -> bool {
        self.now.lag_ms() > Some(SAMPLE_TIME.as_millis() as i64)
    }

    /// Measures how long the mirrors need to catch up. It is `None` if they are not behind, or their lag is unknown.
    pub async fn time_left(&mut self) -> Result<Option<String>, OperatorError> {
        let (Some(before @ 1..), began) = (self.now.lag(), Instant::now()) else {
            return Ok(None);
        };
        tokio::time::sleep(SAMPLE_TIME).await;
        self.wait(|_| Ok(None)).await?;
        let lag = self.now.lag().filter(|_| self.is_behind());
        Ok(lag.map(|it| describe_time_left((before, it), began.elapsed())))
    }

    /// Waits until the source has had no new records for `idle` and the clusters agree. Returns the promoted topics.
    pub async fn promote(
        &mut self,
        options: &ChangeOptions,
        idle: Duration,
    ) -> Result<Vec<String>, OperatorError> {
        let mut mirrors = self.mirrors(&options.topics)?;
        // An earlier run has promoted all of them, and the source may be gone since.
        let is_done = mirrors.is_empty()
            && self
                .now
                .topics
                .keys()
                .any(|it| selects(&options.topics, it));
        if !is_done {
            not_following(&self.now, &mirrors)?;
            self.agree(options, false).await?;
            loop {
                mirrors = self.current_mirrors(&options.topics);
                self.wait_until_idle(&mirrors, idle).await?;
                self.wait_for_transactions(&mirrors).await?;
                let ends = source_ends(&self.now, &mirrors);
                let report = self.agree(options, true).await?;
                if ends == source_ends(&self.now, &self.current_mirrors(&options.topics))
                    && partitions(&self.now, &mirrors).all(|it| it.2.lag() == Some(0))
                {
                    self.warn_of(&report, &[]);
                    if !report.active_in_source.is_empty() {
                        let groups = report.active_in_source.join(", ");
                        (self.notify)(&format!(
                            "warning: these groups still have members in the source, and will repeat here what they process there from now on: {groups}"
                        ));
                    }
                    break;
                }
            }
        }
        self.make_writable(&mirrors, options).await?;
        Ok(mirrors)
    }

    /// Fails if the link knows that it lacks schemas, because the promoted records could then not be decoded.
    pub fn check_failover(&self, options: &ChangeOptions) -> Result<(), OperatorError> {
        let mut known = self.now.report.iter().flat_map(|it| &it.differences);
        match known.find(|it| it.remedy == Remedy::CopySchemas && !options.accepts_differences) {
            Some(difference) => Err(OperatorError::Differences(vec![difference.text.clone()])),
            None => Ok(()),
        }
    }

    /// Promotes the mirrors without asking the source.
    pub async fn fail_over(
        &mut self,
        mirrors: &[String],
        options: &ChangeOptions,
    ) -> Result<(), OperatorError> {
        if !mirrors.is_empty() && !self.now.settings.is_paused {
            let report = self.round(RoundKind::Failover, &options.topics).await?;
            self.warn_of(&report, &[]);
        }
        self.make_writable(mirrors, options).await
    }

    pub async fn jobs_of(&self, topics: &[String]) -> Result<JobsAfterPromotion, OperatorError> {
        let (admin, mut all) = (self.client.admin(), JobsAfterPromotion::default());
        for job in admin
            .jobs()
            .await?
            .into_iter()
            .filter(|job| topics.iter().any(|it| **it == *job.topic))
        {
            let configs = admin
                .describe_configs(&ConfigResource::Group(job.group()), false)
                .await?;
            let is_paused = configs
                .iter()
                .any(|it| it.name == PAUSED && is_true(it.value.as_ref()));
            let writes_mirror = job
                .written_topics()
                .any(|it| self.now.topics.get(it).is_some_and(|it| it.is_mirror));
            if is_paused {
                &mut all.paused
            } else if writes_mirror {
                &mut all.standing_by
            } else {
                &mut all.running
            }
            .push(job.name);
        }
        Ok(all)
    }

    async fn wait_until_idle(
        &mut self,
        mirrors: &[String],
        idle: Duration,
    ) -> Result<(), OperatorError> {
        let (mut ends, mut changed_at, mut first) = (Vec::new(), Instant::now(), None);
        self.wait(|link| {
            let (now, obstacle) = (source_ends(link, mirrors), not_following(link, mirrors)?);
            if obstacle.is_some() || now != ends {
                (ends, changed_at) = (now, Instant::now());
            }
            let lag: u64 = partitions(link, mirrors).filter_map(|it| it.2.lag()).sum();
            Ok(obstacle.or_else(|| {
                let (before, began) = *first.get_or_insert((lag, Instant::now()));
                if lag > 0 {
                    let left = describe_time_left((before, lag), began.elapsed());
                    return Some(format!(
                        "{} to copy; time left: {left}",
                        counted(lag, "offset")
                    ));
                }
                (changed_at.elapsed() < idle).then(|| {
                    format!(
                        "the source must have no new records for {}",
                        format_seconds(idle.as_secs_f64())
                    )
                })
            }))
        })
        .await
    }

    /// A promotion would abort a transaction that the source can still commit.
    async fn wait_for_transactions(&self, mirrors: &[String]) -> Result<(), OperatorError> {
        let ends = BTreeMap::from_iter(partitions(&self.now, mirrors).map(|it| {
            (
                TopicPartition::new(it.0.as_str(), it.1 as i32),
                it.2.end_offset,
            )
        }));
        let mut patience = Patience::new();
        loop {
            let asked = ends
                .keys()
                .map(|it| (it.clone(), OffsetSpec::Latest))
                .collect();
            let stable = self
                .client
                .admin()
                .list_offsets(asked, IsolationLevel::ReadCommitted)
                .await;
            let Some((partition, _)) = stable
                .iter()
                .find(|(it, end)| !end.as_ref().is_ok_and(|end| end.offset >= ends[it]))
            else {
                return Ok(());
            };
            patience
                .wait(
                    self,
                    format!("{partition} has an open transaction in the source"),
                    CHECK_INTERVAL * 4,
                )
                .await?;
        }
    }

    /// Clients are let in last, because they would take the old leader epochs for a truncation.
    async fn make_writable(
        &mut self,
        mirrors: &[String],
        options: &ChangeOptions,
    ) -> Result<(), OperatorError> {
        self.order_promotion(mirrors).await?;
        self.wait_until_promoted(mirrors).await?;
        if options.topics.is_empty() {
            self.alter(&[AlterConfigOp::new(ROLE, Some(PRIMARY))], false)
                .await?;
        }
        Ok(())
    }

    pub(super) async fn order_promotion(&self, mirrors: &[String]) -> Result<(), OperatorError> {
        let change = |it: &String| (it.clone(), vec![AlterConfigOp::new(MIRROR, None)]);
        self.alter_topics(mirrors.iter().map(change)).await
    }

    /// It also waits for the promotions that an earlier command has ordered.
    pub(super) async fn wait_until_promoted(
        &mut self,
        mirrors: &[String],
    ) -> Result<(), OperatorError> {
        self.wait(|link| {
            let is_pending = |(name, it): &(&String, &LinkedTopic)| {
                (!it.is_mirror || mirrors.contains(name)) && it.state() != MirrorState::Promoted
            };
            Ok(link
                .topics
                .iter()
                .find(is_pending)
                .map(|it| format!("topic {} is being promoted", it.0)))
        })
        .await
    }
}
