//! The assignor `uniform`: the best balance over all topics; within that, the most partitions in a
//! rack that has a replica; within that, the fewest moves. So it leaves its own result alone.

use super::counting;
use super::partitions::{AssigneeConsumer, SubscribedTopics};
use super::placement::PlacementProblem;
use super::tiers::tiers;

/// For each topic, the member of each partition.
pub(super) fn assign(
    subscribed: &SubscribedTopics<'_>,
    members: &[AssigneeConsumer<'_>],
) -> Vec<Vec<usize>> {
    let sizes = subscribed.sizes();
    let (mut spans, mut partition_count) = (Vec::new(), 0);
    for size in &sizes {
        spans.push(partition_count..partition_count + size);
        partition_count += size;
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

    let are_alike = subscribed.audiences.len() == 1 && members.iter().all(|it| it.rack.is_none());
    let counted = are_alike.then(|| counting::assign(partition_count, members.len(), &previous));
    let owners = counted.flatten().unwrap_or_else(|| {
        let topics = subscribed.topics.iter().enumerate();
        let partitions = topics.flat_map(|(number, topic)| {
            (0..topic.partition_count).map(move |at| (number, topic.racks(at)))
        });
        let problem = PlacementProblem {
            topic_count: sizes.len(),
            partitions: partitions.collect(),
            member_racks: members.iter().map(|member| member.rack).collect(),
            audiences: &subscribed.audiences,
            tiers: tiers(&sizes, &subscribed.audiences),
            previous,
        };
        problem.solve()
    });
    spans.into_iter().map(|it| owners[it].to_vec()).collect()
}
