//! The assignor `uniform`: the best balance over all topics; within that, the most partitions in a
//! rack that has a replica; within that, the fewest moves. So it leaves its own result alone.

use super::partitions::{AssigneeConsumer, SubscribedTopics};
use super::placement::PlacementProblem;
use super::tiers::tiers;

/// For each topic, the member of each partition.
pub(super) fn assign(
    subscribed: &SubscribedTopics<'_>,
    members: &[AssigneeConsumer<'_>],
) -> Vec<Vec<usize>> {
    let sizes = subscribed.sizes();
    let mut partitions = Vec::new();
    let mut spans = Vec::new();
    for (number, topic) in subscribed.topics.iter().enumerate() {
        spans.push(partitions.len()..partitions.len() + sizes[number]);
        partitions.extend((0..topic.partition_count).map(|at| (number, topic.racks(at))));
    }

    let mut previous = Vec::new();
    for audience in &subscribed.audiences {
        for &member in &audience.members {
            previous.extend(members[member].previous.iter().filter_map(|(id, at)| {
                let topic = subscribed.numbers.get(id)?;
                audience.topics.binary_search(topic).ok()?;
                let partition = spans[*topic].clone().nth(usize::try_from(*at).ok()?)?;
                Some((partition, member))
            }));
        }
    }

    let problem = PlacementProblem {
        topic_count: sizes.len(),
        partitions,
        member_racks: members.iter().map(|member| member.rack).collect(),
        audiences: &subscribed.audiences,
        tiers: tiers(&sizes, &subscribed.audiences),
        previous,
    };
    let owners = problem.solve();
    spans.into_iter().map(|it| owners[it].to_vec()).collect()
}
