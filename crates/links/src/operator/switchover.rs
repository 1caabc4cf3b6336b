//! Swaps the roles of two clusters without losing a record.
//!
//! 1. The command claims both links, and [ends](super::ending) a switchover that an earlier one has left unfinished.
//! 2. It waits until the standby is [ready](super::readiness).
//! 3. It makes mirrors of the primary's topics, which also makes its jobs stand by. Both sides are read-only until all records
//!    and offsets are here.
//! 4. It stores in the standby's link that the promotion begins. A failure before that undoes the switchover.
//! 5. It promotes the mirrors.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ottla_client::Client;
use ottla_client::admin::AlterConfigOp;
use ottla_protocol::extensions::jobs::{ID_PREFIX, JobState};
use ottla_protocol::extensions::links::{
    MIRROR, MIRROR_SOURCE_ID, PART, PAUSED, ROLE, SwitchoverPart, SwitchoverStep, selects,
};
use tokio::time::Instant;

use super::agreement::ChangeOptions;
use super::ending::{Ending, complete};
use super::error::OperatorError;
use super::handle::{
    CHECK_INTERVAL, LinkHandle, Patience, names_of_links, not_following, partitions,
};

/// How long a switchover that accepts differences waits for the jobs of the source to stand by.
const JOB_WAIT_MAX: Duration = Duration::from_secs(30);

/// The link of the standby, and the source's link back to it.
pub struct Switchover {
    pub link: LinkHandle,
    pub(super) back: LinkHandle,
    pub(super) options: ChangeOptions,
}

pub struct SwitchedOver {
    pub topics: Vec<String>,
    /// For how long neither cluster has accepted writes.
    pub pause: Duration,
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
                if link.now.switchover.is_none() || back.now.switchover.is_none() {
                    return Err(OperatorError::OlderRelease);
                }
                return Ok(Switchover {
                    link,
                    back,
                    options,
                });
            }
        }
        Err(OperatorError::NoLinkBack)
    }

    /// Returns `None` if this cluster is already the primary, or has become it by the end of an earlier switchover.
    pub async fn run(&mut self) -> Result<Option<SwitchedOver>, OperatorError> {
        self.claim().await?;
        self.end_unfinished().await?;
        let patterns = &self.options.topics;
        let is_promoted = match patterns[..] {
            [] => self.link.now.settings.is_primary,
            _ => self.link.now.topics.keys().any(|it| selects(patterns, it)),
        };
        if is_promoted && self.link.current_mirrors(patterns).is_empty() {
            return Ok(None);
        }
        self.link.mirrors(patterns)?;
        self.wait_until_ready().await?;
        let (began, mut topics) = (
            Instant::now(),
            self.link.current_mirrors(&self.options.topics),
        );
        match Box::pin(self.swap(&mut topics)).await {
            Ok(()) => {}
            Err(OperatorError::TakenOver) => return Err(OperatorError::TakenOver),
            Err(error) => match Box::pin(self.recover()).await {
                Ok(Some(Ending::Completed)) => {}
                Ok(Some(Ending::Undone) | None) => return Err(error),
                Err(later) => {
                    (self.link.notify)(&format!("warning: {error}"));
                    return Err(later);
                }
            },
        }
        let pause = began.elapsed();
        self.back.take_over().await;
        Ok(Some(SwitchedOver { topics, pause }))
    }

    /// `mirrors` also gets those that are created meanwhile.
    async fn swap(&mut self, mirrors: &mut Vec<String>) -> Result<(), OperatorError> {
        let (id, patterns) = (
            self.link.claim.unwrap_or_default(),
            self.options.topics.clone(),
        );
        let part = |step| {
            let part = SwitchoverPart {
                id,
                step,
                topics: patterns.clone(),
            };
            AlterConfigOp::new(PART, Some(&part.encode()))
        };
        self.link
            .alter(&[part(SwitchoverStep::Waiting)], false)
            .await?;
        let mut closing = vec![part(SwitchoverStep::Closing)];
        if patterns.is_empty() {
            closing.extend([ROLE, PAUSED].map(|it| AlterConfigOp::new(it, None)));
        }
        self.back.alter(&closing, false).await?;
        // The source can get a new topic until it is closed.
        let report = loop {
            self.close_source(mirrors).await?;
            self.wait_for_last_records(mirrors).await?;
            let report = self.link.agree(&self.options, true).await?;
            if std::mem::replace(mirrors, self.link.current_mirrors(&patterns)) == *mirrors {
                break report;
            }
        };
        self.link.warn_of(&report, &[]);
        self.link
            .alter(&[part(SwitchoverStep::Promoting)], false)
            .await?;
        complete(&mut self.link, mirrors, &patterns).await
    }

    async fn wait_for_last_records(&mut self, mirrors: &[String]) -> Result<(), OperatorError> {
        let ends = Vec::from_iter(partitions(&self.back.now, mirrors).map(|it| it.2.end_offset));
        self.link
            .wait(|link| {
                let here = partitions(link, mirrors).map(|it| it.2.end_offset);
                Ok(not_following(link, mirrors)?.or_else(|| {
                    here.ne(ends.iter().copied())
                        .then(|| "the last records are being copied".to_owned())
                }))
            })
            .await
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
        self.back.alter_topics(conversions).await?;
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
