//! Which groups have a dead-letter topic, and how many of their letters are open.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::StreamExt;
use ottla_broker_state::authorizer::{AclResource, Operation};
use ottla_dead_letters::LetterState::{Open, Pending, Uncertain};
use ottla_dead_letters::{LetterSelection, TOPIC_CONFIG};
use ottla_metadata::image::ResourceType;
use ottla_protocol::extensions::job_kind::JobKind;
use ottla_protocol::extensions::jobs::RETRY_GROUP;
use tokio::time::{Instant, timeout_at};

use super::selection;
use crate::console::pages::jobs::visible_jobs;
use crate::console::text::number;
use crate::console::visit::PageRequest;

/// For all groups of a page together. Counting reads the letters, and some of these pages refresh.
const COUNTING_TIME_MAX: Duration = Duration::from_secs(1);
const COUNTED_MAX: usize = 10_000;
const GROUPS_AT_ONCE_MAX: usize = 4;

#[derive(Default)]
pub(in crate::console) struct OpenLetters {
    pub(in crate::console) count: usize,
    /// Of the newest one that was counted.
    pub(in crate::console) last_reason: String,
    pub(in crate::console) is_complete: bool,
}

impl OpenLetters {
    pub(in crate::console) fn text(&self) -> String {
        format!(
            "{}{}",
            if self.is_complete { "" } else { "at least " },
            number(self.count)
        )
    }
}

/// The groups that the visitor may see, each with its topic.
pub(in crate::console) fn dead_letter_topics(visit: &PageRequest) -> Vec<(String, String)> {
    let groups = visit
        .image
        .resources_with_configs()
        .filter(|it| it.kind == ResourceType::Group);
    let groups = groups.filter_map(|group| {
        Some((
            group.name.clone(),
            visit.image.config(group)?.get(TOPIC_CONFIG)?.clone(),
        ))
    });
    let groups = groups.filter(|(group, topic)| {
        !topic.is_empty() && visit.may(Operation::DescribeConfigs, AclResource::Group(group))
    });
    let jobs = visible_jobs(visit)
        .filter(|it| it.kind == JobKind::Forward && !it.configs.contains_key(RETRY_GROUP));
    groups
        .chain(jobs.filter_map(|it| Some((it.group(), it.dead_letter_topic()?.to_owned()))))
        .collect()
}

/// A group is missing if it has no dead-letter topic, or if the visitor may not read that.
pub(in crate::console) async fn open_letters(
    visit: &PageRequest,
    groups: &[String],
) -> BTreeMap<String, OpenLetters> {
    let deadline = Instant::now() + COUNTING_TIME_MAX;
    let mut counting = Vec::new();
    for (group, topic) in dead_letter_topics(visit) {
        if groups.contains(&group) && visit.may(Operation::Read, AclResource::Topic(&topic)) {
            counting.push(async move {
                let mut letters = OpenLetters::default();
                if Instant::now() < deadline {
                    // What has been counted until then is shown as incomplete.
                    let _ = timeout_at(deadline, count(visit, &group, &mut letters)).await;
                }
                (group, letters)
            });
        }
    }
    futures::stream::iter(counting)
        .buffer_unordered(GROUPS_AT_ONCE_MAX)
        .collect()
        .await
}

async fn count(visit: &PageRequest, group: &str, letters: &mut OpenLetters) -> Option<()> {
    let mut queue = selection::open(visit.client().clone(), group, drop)
        .await
        .ok()?;
    let (all, mut newest_ms) = (LetterSelection::default(), i64::MIN);
    let mut scan = queue.scan(&all, &[Open, Pending, Uncertain]);
    while let Some((letter, _)) = scan.next(&mut queue).await.ok()? {
        (letters.count < COUNTED_MAX).then_some(())?;
        letters.count += 1;
        if letter.record.timestamp >= newest_ms {
            (newest_ms, letters.last_reason) = (letter.record.timestamp, letter.reason);
        }
    }
    letters.is_complete = true;
    Some(())
}
