//! Gives the groups and jobs of a restored topic their positions, in the same way as the restore of a file.

use std::time::Duration;

use ottla_client::Client;
use ottla_client::admin::Job;
use ottla_protocol::extensions::jobs::{ID_PREFIX, forwarding_group};
use ottla_protocol::extensions::store_command::RestoredPosition;
use tokio::time::{Instant, sleep};

use super::jobs::with_topic_id;
use super::rest;
use crate::commands::backup::manifest::BackedUpGroup;
use crate::commands::store::session::POLL_INTERVAL;
use crate::failure::CommandError;

/// How long it may take until the coordinators know the new topic, and the paused jobs have left their groups.
const SETTLING_TIME_MAX: Duration = Duration::from_secs(30);

pub(super) struct TopicPositions(Vec<BackedUpGroup>);

impl TopicPositions {
    /// Leaves out the jobs that no longer exist. `readers` are those that read a topic of this name.
    pub(super) fn new(
        topic: &str,
        positions: &[RestoredPosition],
        readers: &[Job],
    ) -> TopicPositions {
        let jobs = Vec::from_iter(
            readers
                .iter()
                .map(Job::group)
                .chain([forwarding_group(topic)]),
        );
        let wanted = positions
            .iter()
            .filter(|it| !it.group.starts_with(ID_PREFIX) || jobs.contains(&it.group));
        TopicPositions(BackedUpGroup::of_positions(wanted.map(|it| (topic, it))))
    }

    pub(super) fn has(&self, group: &str) -> bool {
        self.0.iter().any(|it| it.id == group)
    }

    pub(super) fn groups(&self) -> Vec<String> {
        self.0.iter().map(|it| it.id.clone()).collect()
    }

    /// Fails if a group would not accept its offsets. Its consumers would then start at the wrong ones.
    pub(super) async fn check(&self, client: &Client) -> Result<(), CommandError> {
        let mut groups = self.0.clone();
        groups.retain(|it| !it.id.starts_with(ID_PREFIX));
        let mut rejections = rest::check_groups(client, &groups, false).await?;
        if rejections.is_empty() {
            return Ok(());
        }
        rejections.push(
            "to restore the topic without the offsets of its groups, use --skip groups".to_owned(),
        );
        Err(CommandError::rejected(&rejections))
    }

    /// With `keeps_present`, the offsets that a group has stay.
    pub(super) async fn commit(
        &self,
        client: &Client,
        keeps_present: bool,
    ) -> Result<(), CommandError> {
        let (deadline, mut failures) = (Instant::now() + SETTLING_TIME_MAX, Vec::new());
        for group in &self.0 {
            while let Err(error) = commit_group(client, group, keeps_present).await {
                let CommandError::Failed(error) = error else {
                    return Err(error);
                };
                if Instant::now() >= deadline {
                    let offsets = group
                        .offsets
                        .iter()
                        .map(|it| format!("{} in partition {}", it.offset, it.partition));
                    failures.push(format!(
                        "{error} (its offsets were {})",
                        Vec::from_iter(offsets).join(", ")
                    ));
                    break;
                }
                sleep(POLL_INTERVAL).await;
            }
        }
        if failures.is_empty() {
            return Ok(());
        }
        Err(CommandError::Failed(format!(
            "the topic is being restored, but some groups have no offsets: {}; run the command again, or set them with `ottla group reset-offsets`",
            failures.join("; ")
        )))
    }
}

async fn commit_group(
    client: &Client,
    group: &BackedUpGroup,
    keeps_present: bool,
) -> Result<(), CommandError> {
    rest::group(client, &with_topic_id(client, group).await?, keeps_present).await
}
