//! Chooses the voters of the metadata quorum. Pure.

use std::collections::{BTreeMap, BTreeSet};

use ottla_metadata::image::{BrokerRegistration, MetadataImage};
use ottla_metadata::record::VoterPolicy;
use ottla_protocol::NodeId;

/// Limit of automatically chosen voters.
const VOTERS_MAX: usize = 5;

/// Chooses the voters of the metadata quorum and its learners: an odd number of voters, as many as there are brokers for and
/// five at most. They are spread over the racks. Within that, voters stay for as long as possible. One that `is_gone` is
/// replaced only when another broker can take its place.
///
/// An administrator's choice takes precedence: a removed voter does not vote unless nobody else
/// could; an added one votes, however many voters that makes.
pub fn plan_voters(
    voters: &[NodeId],
    image: &MetadataImage,
    is_gone: impl Fn(NodeId) -> bool,
) -> (Vec<NodeId>, Vec<NodeId>) {
    let is_removed = |it: &BrokerRegistration| it.voter_policy == VoterPolicy::Never;
    let is_added = |it: &BrokerRegistration| it.voter_policy == VoterPolicy::Always;
    let votes = |it: &BrokerRegistration| voters.contains(&it.id);
    let all_are_removed = image.brokers().all(|it| is_removed(it));
    let mut able = Vec::from_iter(image.brokers().map(|it| &**it));
    able.retain(|it| all_are_removed || !is_removed(it));
    let odd = able.len().saturating_sub(1) / 2 * 2 + 1;
    let count = if needs_three_voters(&able) && !able.iter().any(|it| is_added(it)) {
        3
    } else {
        let kept = able
            .iter()
            .filter(|it| votes(it) || is_added(it) && it.is_active());
        odd.min(VOTERS_MAX).max(kept.count())
    };
    // A fenced broker does not become a voter.
    able.retain(|it| it.is_active() || votes(it));
    let mut chosen: Vec<&BrokerRegistration> = Vec::new();
    while chosen.len() < count {
        let order = |it: &BrokerRegistration| {
            let in_rack = chosen.iter().filter(|other| other.rack == it.rack).count();
            (!is_added(it), is_gone(it.id), in_rack, !votes(it), it.id)
        };
        let Some(next) = (0..able.len()).min_by_key(|at| order(able[*at])) else {
            break;
        };
        chosen.push(able.swap_remove(next));
    }
    let chosen = BTreeSet::from_iter(chosen.iter().map(|it| it.id));
    let all = image.brokers().map(|it| it.id);
    all.partition(|it| chosen.contains(it))
}

/// Whether one rack would have a majority of five voters, although three can survive the loss of any rack.
fn needs_three_voters(brokers: &[&BrokerRegistration]) -> bool {
    let mut sizes: BTreeMap<&Option<String>, usize> = BTreeMap::new();
    for broker in brokers {
        *sizes.entry(&broker.rack).or_default() += 1;
    }
    let within_minorities: usize = sizes.values().map(|it| (*it).min(VOTERS_MAX / 2)).sum();
    sizes.len() >= 3 && within_minorities < VOTERS_MAX
}

#[cfg(test)]
pub(super) mod tests {
    use ottla_metadata::record::{MetadataRecord, RegisterBrokerRecord};
    use ottla_protocol::BrokerEpoch;
    use uuid::Uuid;

    use super::*;

    /// Brokers with these ids; negative ones are fenced.
    pub(in crate::metadata_runner) fn image(brokers: &[i32]) -> MetadataImage {
        image_where(brokers, "", |_| VoterPolicy::AsNeeded)
    }

    /// `racks` has a letter for each broker, or none.
    fn image_where(
        brokers: &[i32],
        racks: &str,
        vote: impl Fn(i32) -> VoterPolicy,
    ) -> MetadataImage {
        let mut image = MetadataImage::default();
        for id in brokers {
            image.apply(&MetadataRecord::RegisterBroker(RegisterBrokerRecord {
                start_count: 1,
                record_level: 0,
                is_statically_cordoned: false,
                other_log_dirs: 0,
                replicas_max: 0,
                broker_id: NodeId(id.abs()),
                incarnation_id: Uuid::nil(),
                broker_epoch: BrokerEpoch(7),
                endpoints: Vec::new(),
                features: Vec::new(),
                rack: racks
                    .chars()
                    .nth(id.unsigned_abs() as usize - 1)
                    .map(String::from),
                fenced: *id < 0,
                in_controlled_shutdown: false,
                log_dirs: Vec::new(),
                voter_policy: vote(id.abs()),
                generation: None,
            }));
        }
        image
    }

    fn voters(now: &[i32], brokers: &[i32]) -> Vec<i32> {
        voters_where(now, brokers, &[], &[])
    }

    fn voters_where(now: &[i32], brokers: &[i32], added: &[i32], removed: &[i32]) -> Vec<i32> {
        let now: Vec<NodeId> = now.iter().copied().map(NodeId).collect();
        let image = image_where(brokers, "", |id| match () {
            () if added.contains(&id) => VoterPolicy::Always,
            () if removed.contains(&id) => VoterPolicy::Never,
            () => VoterPolicy::AsNeeded,
        });
        let (voters, learners) = plan_voters(&now, &image, |it| brokers.contains(&-it.0));
        assert_eq!(voters.len() + learners.len(), brokers.len());
        voters.into_iter().map(|node| node.0).collect()
    }

    #[test]
    fn voters_grow_with_the_cluster_and_are_an_odd_number() {
        assert_eq!(voters(&[1], &[1]), [1]);
        assert_eq!(voters(&[1], &[1, 2]), [1]);
        assert_eq!(voters(&[1], &[1, 2, 3]), [1, 2, 3]);
        assert_eq!(voters(&[2, 3, 4], &[1, 2, 3, 4]), [2, 3, 4]);
        assert_eq!(voters(&[1, 2, 3], &[1, 2, 3, 4, 5, 6]), [1, 2, 3, 4, 5]);
        assert_eq!(voters(&[1, 2], &[1, 2]), [1, 2]);
    }

    #[test]
    fn a_fenced_voter_is_replaced_only_if_there_is_another_broker() {
        assert_eq!(voters(&[1, 2, 3], &[-1, 2, 3]), [1, 2, 3]);
        assert_eq!(voters(&[1, 2, 3], &[-1, 2, 3, 4]), [2, 3, 4]);
        assert_eq!(voters(&[1, 2, 3], &[1, 2]), [1, 2]);
        assert_eq!(voters(&[1], &[1, -2, -3]), [1]);
    }

    #[test]
    fn a_removed_voter_does_not_vote_unless_nobody_else_could() {
        assert_eq!(voters_where(&[1, 2, 3], &[1, 2, 3], &[], &[3]), [1, 2]);
        assert_eq!(voters_where(&[1, 2], &[1, 2, 3], &[], &[3]), [1, 2]);
        assert_eq!(voters_where(&[1, 2], &[1, 2, 3, 4], &[], &[3]), [1, 2, 4]);
        assert_eq!(voters_where(&[1, 2], &[1, 2, 3], &[3], &[]), [1, 2, 3]);
        assert_eq!(voters_where(&[1], &[1, 2, 3], &[], &[2, 3]), [1]);
        assert_eq!(voters_where(&[1], &[1], &[], &[1]), [1]);
        assert!(voters_where(&[1, 2], &[], &[], &[]).is_empty());
    }

    #[test]
    fn an_added_voter_replaces_none_and_may_make_the_number_even() {
        assert_eq!(voters_where(&[1], &[1, 2], &[2], &[]), [1, 2]);
        let four = [1, 2, 3, 4];
        assert_eq!(voters_where(&[1, 2, 3], &four, &[4], &[]), four);
        assert_eq!(voters_where(&four, &four, &[4], &[]), four);
        let six = [1, 2, 3, 4, 5, 6];
        assert_eq!(voters_where(&six[..5], &six, &[6], &[]), six);
        assert_eq!(voters_where(&six, &six, &[6], &[]), six);
        assert_eq!(
            voters_where(&[1, 2, 3], &[1, 2, 3, -4], &[4], &[]),
            [1, 2, 3]
        );
        assert_eq!(
            voters_where(&four, &[1, 2, 3, -4, 5], &[4], &[]),
            [1, 2, 3, 4, 5]
        );
    }

    #[test]
    fn with_three_racks_none_has_a_majority_of_the_voters() {
        let plan = |now: &[i32], racks: &str| {
            let brokers = Vec::from_iter((1..).take(racks.len()));
            let image = image_where(&brokers, racks, |_| VoterPolicy::AsNeeded);
            let now = Vec::from_iter(now.iter().copied().map(NodeId));
            let (voters, _) = plan_voters(&now, &image, |_| false);
            assert_eq!(plan_voters(&voters, &image, |_| false).0, voters);
            Vec::from_iter(voters.into_iter().map(|it| it.0))
        };
        assert_eq!(plan(&[1, 4, 7], "aaabbbccc"), [1, 2, 4, 5, 7]);
        assert_eq!(plan(&[1, 2, 3, 4, 9], "aaabbbccc"), [1, 2, 4, 5, 9]);
        assert_eq!(plan(&[1, 2, 3, 4, 5], "aaabc"), [1, 4, 5]);
        assert_eq!(plan(&[1, 2, 3], "aabc"), [1, 3, 4]);
        assert_eq!(plan(&[1, 2, 3, 4, 5], "aaaabb"), [1, 2, 3, 5, 6]);
    }

    #[test]
    fn a_voter_that_has_only_just_stopped_stays() {
        let now = [1, 2, 3].map(NodeId);
        assert_eq!(plan_voters(&now, &image(&[-1, 2, 3, 4]), |_| false).0, now);
    }
}
