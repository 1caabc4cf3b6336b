//! Swaps the roles of two clusters without losing a record.
//!
//! The source's topics become mirrors first, which also makes its jobs stand by. Both sides are read-only until all records and
//! offsets are here.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::Client;
use ottla_client::admin::{AlterConfigOp, LinkDescription, LinkedTopic};
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobState};
use ottla_protocol::extensions::links::{
    MIRROR, MIRROR_SOURCE_ID, PAUSED, ROLE, RoundKind, selects,
};
use tokio::time::Instant;

use super::agreement::ChangeOptions;
use super::error::OperatorError;
use super::handle::{
    CHECK_INTERVAL, LinkHandle, Patience, names_of_links, not_following, partitions,
};

/// A switchover begins when no mirror is further behind than this.
const LAG_MS_MAX: i64 = 5000;
const LAG_MAX: u64 = 10_000;
/// How long a switchover that accepts differences waits for the jobs of the source to stand by.
const JOB_WAIT_MAX: Duration = Duration::from_secs(30);

/// The link of the standby, and the source's link back to it.
pub struct Switchover {
    pub link: LinkHandle,
    back: LinkHandle,
    options: ChangeOptions,
    has_closed_source: bool,
}

impl Switchover {
    pub async fn new(
        link: LinkHandle,
        source: Client,
        options: ChangeOptions,
    ) -> Result<Switchover, OperatorError> {
        if !link.now.settings.prefix.is_empty() {
            return Err(OperatorError::HasPrefix);
        }
        let own_id = link.client.view().cluster_id.clone().unwrap_or_default();
        for name in names_of_links(&source).await? {
            let back = LinkHandle::open(
                source.clone(),
                &name,
                link.timeout,
                (Arc::clone(&link.notify), 0),
            )
            .await?;
            if back.now.settings.cluster_id == own_id && back.now.settings.prefix.is_empty() {
                return Ok(Switchover {
                    link,
                    back,
                    options,
                    has_closed_source: false,
                });
            }
        }
        Err(OperatorError::NoLinkBack)
    }

    /// Whether this run has begun to make the source read-only.
    pub fn has_closed_source(&self) -> bool {
        self.has_closed_source
    }

    /// All that would stop the switchover now.
    pub async fn differences(&mut self) -> Result<Vec<String>, OperatorError> {
        let mut found = self.link.differences(&self.options).await?;
        found.extend(self.differences_of_links());
        found.extend(self.divided_jobs().await?);
        Ok(found)
    }

    /// Returns the topics, and for how long neither cluster has accepted writes.
    pub async fn run(&mut self) -> Result<(Vec<String>, Duration), OperatorError> {
        let options = self.options.clone();
        let mut mirrors = self.link.mirrors(&options.topics)?;
        let was_promoted =
            |(name, it): (&String, &LinkedTopic)| !it.is_mirror && selects(&options.topics, name);
        // An earlier run got as far as the promotion.
        if mirrors.is_empty() && self.link.now.topics.iter().any(was_promoted) {
            self.link.make_writable(&mirrors, &options).await?;
            return Ok((mirrors, Duration::ZERO));
        }
        self.link.agree(&options, false).await?;
        let differences = [self.differences_of_links(), self.divided_jobs().await?].concat();
        if !differences.is_empty() && !options.accepts_differences {
            return Err(OperatorError::Differences(differences));
        }
        mirrors = self.link.current_mirrors(&options.topics);
        let is_far_behind = |link: &LinkDescription| {
            partitions(link, &mirrors)
                .any(|it| it.2.lag_ms > Some(LAG_MS_MAX) && it.2.lag() > Some(LAG_MAX))
        };
        self.link
            .wait(|link| {
                Ok(not_following(link, &mirrors)?.or_else(|| {
                    is_far_behind(link).then(|| "the mirrors are catching up".to_owned())
                }))
            })
            .await?;
        let began = Instant::now();
        // The source can get a new topic until it is closed.
        let report = loop {
            self.close_source(&mirrors).await?;
            let ends =
                Vec::from_iter(partitions(&self.back.now, &mirrors).map(|it| it.2.end_offset));
            self.link
                .wait(|link| {
                    let here = partitions(link, &mirrors).map(|it| it.2.end_offset);
                    Ok(not_following(link, &mirrors)?.or_else(|| {
                        here.ne(ends.iter().copied())
                            .then(|| "the last records are being copied".to_owned())
                    }))
                })
                .await?;
            let report = self.link.agree(&options, true).await?;
            if std::mem::replace(&mut mirrors, self.link.current_mirrors(&options.topics))
                == mirrors
            {
                break report;
            }
        };
        self.link.warn_of(&report, &[]);
        self.link.make_writable(&mirrors, &options).await?;
        let pause = began.elapsed();
        // Until the other link has taken over, it could not tell a deleted schema from one that was never sent.
        if !self.back.now.settings.is_paused
            && let Err(error) = self.back.round(RoundKind::Check, &[]).await
        {
            (self.link.notify)(&format!(
                "warning: the link of the former primary has not responded: {error}"
            ));
        }
        Ok((mirrors, pause))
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

    /// Returns when the source's topics can no longer change.
    async fn close_source(&mut self, mirrors: &[String]) -> Result<(), OperatorError> {
        let topics = self.link.client.admin().list_topics().await?;
        let ids = BTreeMap::from_iter(topics.iter().map(|it| (&*it.name, it.id.to_string())));
        let conversions = mirrors.iter().map(|name| {
            let changes = [
                (MIRROR, Some(&self.back.now.name)),
                (MIRROR_SOURCE_ID, ids.get(name.as_str())),
            ];
            (
                name.clone(),
                changes
                    .map(|(key, value)| AlterConfigOp::new(key, value.map(String::as_str)))
                    .into(),
            )
        });
        self.has_closed_source = true;
        if self.options.topics.is_empty() {
            self.back
                .alter(
                    &[ROLE, PAUSED].map(|it| AlterConfigOp::new(it, None)),
                    false,
                )
                .await?;
        }
        self.back.alter_topics(&Vec::from_iter(conversions)).await?;
        self.wait_for_jobs(mirrors).await?;
        self.back.end_transactions(mirrors).await?;
        self.back
            .wait(|link| {
                let is_closed = |name: &&String| {
                    link.topics
                        .get(*name)
                        .is_some_and(|it| it.partitions.iter().all(|it| it.is_read_only))
                };
                Ok(mirrors
                    .iter()
                    .find(|it| !is_closed(it))
                    .map(|it| format!("topic {it} is not yet read-only in the source")))
            })
            .await
    }

    /// A job that still ran could do work after its position has been copied.
    async fn wait_for_jobs(&self, mirrors: &[String]) -> Result<(), OperatorError> {
        let (admin, began, mut patience) =
            (self.back.client.admin(), Instant::now(), Patience::new());
        for job in admin
            .jobs()
            .await?
            .into_iter()
            .filter(|job| mirrors.iter().any(|it| **it == *job.topic))
        {
            while admin
                .describe_job(job.clone())
                .await?
                .statuses()
                .any(|it| it.state == JobState::Running)
            {
                let why = format!(
                    "job {} is still running in the source: pause it there",
                    job.name
                );
                if began.elapsed() > JOB_WAIT_MAX && self.options.accepts_differences {
                    (self.link.notify)(&format!("warning: {why}"));
                    break;
                }
                patience.wait(&self.back, why, CHECK_INTERVAL).await?;
            }
        }
        Ok(())
    }
}

impl LinkHandle {
    /// Aborts those that are open in these topics, and waits for those that are being completed, which may have offsets of groups.
    /// Jobs end their own.
    pub(super) async fn end_transactions(&self, topics: &[String]) -> Result<(), OperatorError> {
        let (admin, mut patience) = (self.client.admin(), Patience::new());
        loop {
            let mut open = None;
            for listing in admin.list_transactions().await? {
                if listing.state.starts_with("Prepare") {
                    open = Some(listing.id);
                } else if listing.state == "Ongoing" {
                    let transaction = admin.describe_transaction(&listing.id).await?;
                    if transaction
                        .partitions
                        .iter()
                        .any(|it| topics.iter().any(|topic| **topic == *it.topic))
                    {
                        if !listing.id.starts_with(ID_PREFIX) {
                            admin.fence_producer(&transaction).await?;
                        }
                        open = Some(listing.id);
                    }
                }
            }
            let Some(id) = open else {
                return Ok(());
            };
            patience
                .wait(
                    self,
                    format!("transaction {id} has not ended"),
                    CHECK_INTERVAL,
                )
                .await?;
        }
    }
}
