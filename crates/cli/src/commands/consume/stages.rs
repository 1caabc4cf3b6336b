//! Orders the partitions of topics that have doubled, so that the records of each key are printed in order.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ottla_client::{Client, TopicPartition};

/// A topic that does not respond in this time is read in any order. The consumer reports why it cannot be read.
const LAYOUT_WAIT_MAX: Duration = Duration::from_secs(2);

/// The partitions that have to be read to their ends before the others begin, in stages. Each comes after its ancestors.
pub(super) async fn parent_stages(
    client: &Client,
    partitions: &[TopicPartition],
) -> Vec<Vec<TopicPartition>> {
    let mut stages = BTreeMap::<usize, Vec<TopicPartition>>::new();
    for of_topic in partitions.chunk_by(|one, next| one.topic == next.topic) {
        let [first, _, ..] = of_topic else { continue };
        let asking = tokio::time::timeout(LAYOUT_WAIT_MAX, client.key_layout(first));
        let Ok(Ok(layout)) = Box::pin(asking).await else {
            continue;
        };
        let ancestors = |it: &TopicPartition| layout.order.counts.ancestors(it.partition);
        let parents = BTreeSet::from_iter(of_topic.iter().flat_map(ancestors));
        for parent in of_topic.iter().filter(|it| parents.contains(&it.partition)) {
            let stage = BTreeSet::from_iter(ancestors(parent)).len();
            stages.entry(stage).or_default().push(parent.clone());
        }
    }
    stages.into_values().collect()
}
