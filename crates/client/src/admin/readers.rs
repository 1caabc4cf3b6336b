//! Finding the groups that read a topic. A group reads a topic if it has an offset for it, or if one of the
//! topic's partitions is assigned to a member.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::StreamExt;
use tokio::time::{Instant, timeout_at};

use super::{Admin, GroupListing, SHARE_GROUP};
use crate::error::ClientError;
use crate::limits::GROUPS_IN_FLIGHT_MAX;
use crate::partition::TopicPartition;
use crate::text::escape::escaped;

/// The search only serves a warning, so it does not wait for a coordinator that is down.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);
const GROUPS_NAMED_MAX: usize = 10;
const NAME_CHARACTERS_MAX: usize = 100;

/// The groups that read each topic, as far as the caller is allowed to see them.
#[derive(Debug, Default)]
pub struct TopicReaders {
    by_topic: BTreeMap<String, BTreeSet<ReadingGroup>>,
    /// False if some groups could not be checked.
    pub is_complete: bool,
}

/// Groups with members are sorted first.
#[derive(Debug, Eq, Ord, PartialEq, PartialOrd)]
struct ReadingGroup {
    is_idle: bool,
    id: String,
}

impl Admin<'_> {
    /// Checks as many groups as possible within a few seconds.
    pub async fn topic_readers(&self) -> TopicReaders {
        let deadline = Instant::now() + SEARCH_TIMEOUT;
        let mut readers = TopicReaders::default();
        let Ok(Ok(mut groups)) = timeout_at(deadline, self.list_groups(&[])).await else {
            return readers;
        };
        // If the time runs out, the groups with members matter most.
        groups.sort_by_key(is_idle);
        let mut unchecked = groups.len();
        let checks = futures::stream::iter(groups).map(|group| async move {
            let topics = self.topics_read_by(&group).await;
            (group, topics)
        });
        let mut checks = checks.buffer_unordered(GROUPS_IN_FLIGHT_MAX);
        while let Ok(Some((group, topics))) = timeout_at(deadline, checks.next()).await {
            unchecked -= usize::from(topics.is_ok());
            for topic in topics.unwrap_or_default() {
                readers.add(topic, &group.id, is_idle(&group));
            }
        }
        readers.is_complete = unchecked == 0
            && matches!(
                timeout_at(deadline, self.check_coordinators()).await,
                Ok(Ok(()))
            );
        readers
    }

    pub async fn topics_read_by(
        &self,
        group: &GroupListing,
    ) -> Result<BTreeSet<String>, ClientError> {
        let is_share = group.group_type.eq_ignore_ascii_case(SHARE_GROUP);
        let mut partitions: Vec<TopicPartition> = if is_share {
            self.share_offsets(&group.id).await?.into_keys().collect()
        } else {
            self.group_offsets(&group.id).await?.into_keys().collect()
        };
        if let Ok(described) = self.describe_group(&group.id).await {
            partitions.extend(described.members.into_iter().flat_map(|it| it.assigned));
        }
        Ok(partitions.iter().map(|it| it.topic.to_string()).collect())
    }
}

/// An old broker reports no state.
fn is_idle(group: &GroupListing) -> bool {
    matches!(group.state.as_str(), "" | "Empty" | "Dead")
}

impl TopicReaders {
    /// Names the readers of a topic for a message, such as "groups billing (active), audit". `None` if it has none.
    pub fn describe(&self, topic: &str) -> Option<String> {
        let groups = self.by_topic.get(topic)?;
        let names: Vec<String> = groups
            .iter()
            .take(GROUPS_NAMED_MAX)
            .map(ReadingGroup::label)
            .collect();
        let names = names.join(", ");
        Some(match groups.len() {
            1 => format!("group {names}"),
            count if count <= GROUPS_NAMED_MAX => format!("groups {names}"),
            count => format!("groups {names} and {} more", count - GROUPS_NAMED_MAX),
        })
    }

    fn add(&mut self, topic: String, group: &str, is_idle: bool) {
        let id = group.to_owned();
        let groups = self.by_topic.entry(topic).or_default();
        groups.insert(ReadingGroup { is_idle, id });
    }
}

impl ReadingGroup {
    fn label(&self) -> String {
        let name = match self.id.char_indices().nth(NAME_CHARACTERS_MAX) {
            Some((end, _)) => escaped(&self.id[..end]) + "…",
            None => escaped(&self.id),
        };
        if self.is_idle {
            name
        } else {
            name + " (active)"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn active_groups_come_first_and_the_text_is_escaped_and_bounded() {
        let mut readers = TopicReaders::default();
        assert_eq!(readers.describe("t"), None);
        readers.add("t".to_owned(), "a\n", true);
        assert_eq!(readers.describe("t").unwrap(), "group a\\u{a}");
        readers.add("t".to_owned(), "z", false);
        assert_eq!(readers.describe("t").unwrap(), "groups z (active), a\\u{a}");
        for length in 200..210 {
            readers.add("t".to_owned(), &"é".repeat(length), true);
        }
        assert!(readers.describe("t").unwrap().ends_with("é… and 2 more"));
    }
}
