//! The usual case of the assignor `uniform`: all members have the same subscription, and none has a rack. Any member can
//! then take any partition, so counting gives as good a result as a flow network does, in a fraction of the time.

use std::collections::VecDeque;

/// The member of each partition. `previous` has partitions with the member that had them. Returns `None` if it has a
/// partition twice, because the fewest moves then depend on who keeps it.
pub(super) fn assign(
    partition_count: usize,
    member_count: usize,
    previous: &[(usize, usize)],
) -> Option<Vec<usize>> {
    let (mut owners, mut counts) = (vec![None; partition_count], vec![0; member_count]);
    for &(partition, member) in previous {
        if owners[partition].replace(member).is_some() {
            return None;
        }
        counts[member] += 1;
    }
    let mut rooms = quotas(partition_count, &counts);
    for owner in &mut owners {
        *owner = owner.filter(|member| rooms[*member] > 0);
        if let Some(member) = *owner {
            rooms[member] -= 1;
        }
    }
    // The members take turns, so that each gets a part of every topic.
    let mut turns: VecDeque<usize> = (0..member_count).filter(|it| rooms[*it] > 0).collect();
    let mut next = || {
        let member = turns.pop_front().expect("the quotas cover all partitions");
        rooms[member] -= 1;
        turns.extend((rooms[member] > 0).then_some(member));
        member
    };
    Some(Vec::from_iter(
        owners.into_iter().map(|it| it.unwrap_or_else(&mut next)),
    ))
}

/// How many partitions each member gets. Those that are left over go first to members that already have more than their share.
fn quotas(partition_count: usize, previous_counts: &[usize]) -> Vec<usize> {
    let members = 0..previous_counts.len();
    let share = partition_count / members.len();
    let mut quotas = vec![share; members.len()];
    let (full, others): (Vec<_>, Vec<_>) = members.partition(|it| previous_counts[*it] > share);
    let favored = full.into_iter().chain(others);
    for member in favored.take(partition_count % quotas.len()) {
        quotas[member] += 1;
    }
    quotas
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_member_gets_only_what_the_others_have_too_much() {
        assert_eq!(assign(5, 2, &[]), Some(vec![0, 1, 0, 1, 0]));
        let previous = [(0, 1), (1, 2), (2, 1), (3, 2), (4, 1)];
        assert_eq!(assign(5, 3, &previous), Some(vec![1, 2, 1, 2, 0]));
    }

    #[test]
    fn a_partition_with_two_previous_members_is_left_to_the_flow_network() {
        assert_eq!(assign(2, 2, &[(0, 0), (0, 1)]), None);
    }
}
