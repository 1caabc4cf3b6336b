//! Which groups would continue without their state or their input if a restore left a topic empty. Pure.

use std::collections::{BTreeMap, BTreeSet};

use ottla_metadata::topic_name::is_repartition_topic;
use ottla_protocol::extensions::store_report::REPORTED_NAMES_MAX;

const GROUPS_PER_TOPIC_MAX: usize = 10;

/// By topic. Both the topics and their groups are limited in number.
pub(super) type DependentGroups = BTreeMap<String, BTreeSet<String>>;

/// Adds a group that has offsets in the topics `read`. It depends on those of them that are `empty`, and on the internal
/// topics that Kafka Streams has named after it.
pub(super) fn add_dependent<'a>(
    found: &mut DependentGroups,
    empty: &BTreeSet<&'a str>,
    group: &str,
    read: impl IntoIterator<Item = &'a str>,
) {
    let prefix = format!("{group}-");
    let named = empty.range::<str, _>((
        std::ops::Bound::Included(&*prefix),
        std::ops::Bound::Unbounded,
    ));
    let named = named.copied().take_while(|it| it.starts_with(&prefix));
    let own = named.filter(|it| it.ends_with("-changelog") || is_repartition_topic(it));
    for topic in own.chain(read.into_iter().filter(|it| empty.contains(it))) {
        if found.len() < REPORTED_NAMES_MAX || found.contains_key(topic) {
            let groups = found.entry(topic.to_owned()).or_default();
            groups.extend((groups.len() < GROUPS_PER_TOPIC_MAX).then(|| group.to_owned()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_depends_on_what_it_reads_and_on_its_changelogs() {
        let empty = [
            "app-counts-changelog",
            "app-words-repartition",
            "app-output",
            "apple-a-changelog",
            "table",
        ]
        .into();
        let mut found = DependentGroups::new();
        add_dependent(&mut found, &empty, "app", ["tiered", "table"]);
        assert_eq!(
            Vec::from_iter(found.keys()),
            ["app-counts-changelog", "app-words-repartition", "table"]
        );
        (0..99).for_each(|it| add_dependent(&mut found, &empty, &it.to_string(), ["table"]));
        assert_eq!(found["table"].len(), GROUPS_PER_TOPIC_MAX);
    }
}
