//! What the loss of some brokers would do, beside those that are down and the links that are broken already. Pure.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::health::ClusterSurvey;
use ottla_protocol::NodeId;
use serde::Serialize;

use crate::findings::CheckFinding;
use crate::findings::FindingSeverity::Critical;
use crate::quantities::counted;

#[derive(Debug, Default, Serialize)]
pub(super) struct FailureImpact {
    /// `broker 2`, `rack a`.
    pub(super) lost: String,
    /// Partitions without a leader afterwards.
    pub(super) offline: Vec<String>,
    /// Those with a leader, but with too few replicas for `acks=all`.
    pub(super) read_only: Vec<String>,
    /// Those with no replica in sync elsewhere: with the disks, records would be gone.
    pub(super) only_copy: Vec<String>,
    /// The pairs of the other brokers that would have neither a link nor a relay.
    pub(super) disconnected: Vec<String>,
    /// `None` if the quorum is unknown.
    pub(super) metadata_has_majority: Option<bool>,
    /// How many partitions each broker would lead, if the first replica that is left takes over.
    pub(super) leaders: BTreeMap<i32, usize>,
    /// What has to be copied to replace the lost replicas.
    pub(super) bytes_to_copy: u64,
    /// Whether the other brokers are enough for these replicas, and have room for each of them.
    pub(super) others_have_room: bool,
    /// Whether the other brokers are too few for the replicas of a partition.
    pub(super) lacks_spare_broker: bool,
}

pub(super) fn impact(
    survey: &ClusterSurvey,
    name: String,
    lost: &BTreeSet<NodeId>,
) -> FailureImpact {
    let away = &survey.down() | lost;
    let brokers = survey.cluster.brokers.iter().map(|it| it.broker.id);
    let others: Vec<NodeId> = brokers.filter(|node| !away.contains(node)).collect();
    let mut impact = FailureImpact {
        lost: name,
        ..FailureImpact::default()
    };
    impact.leaders = others.iter().map(|node| (node.0, 0)).collect();
    let unreachable = others
        .iter()
        .map(|it| (*it, survey.unreachable_from(*it, &away)));
    let unreachable = BTreeMap::from_iter(unreachable);
    for (one, cut_off) in &unreachable {
        let later = cut_off.iter().filter(|it| *it > one && !away.contains(it));
        impact
            .disconnected
            .extend(later.map(|other| format!("broker {one} and broker {other}")));
    }
    for (name, partition) in survey.partitions() {
        // The replica that reaches the most voters leads.
        let witness = survey.placement.witness(&name.topic, name.partition);
        let voters = || partition.in_sync.iter().chain(&witness);
        let views = partition
            .in_sync
            .iter()
            .filter_map(|it| unreachable.get(it));
        let best = views.min_by_key(|cut_off| voters().filter(|it| cut_off.contains(it)).count());
        let away = best.unwrap_or(&away);
        let (limits, replicas) = (
            survey.limits_with_witness(&name, away),
            partition.replicas.len(),
        );
        let stays = |node: &&NodeId| partition.in_sync.contains(node) && !away.contains(node);
        let left: Vec<NodeId> = partition.replicas.iter().filter(stays).copied().collect();
        let lost_replicas = partition
            .replicas
            .iter()
            .filter(|node| lost.contains(node))
            .count();
        if lost_replicas > 0 {
            impact.bytes_to_copy += survey.size_bytes(&name) * lost_replicas as u64;
            impact.lacks_spare_broker |= replicas > others.len();
            if partition.in_sync.iter().all(|node| lost.contains(node)) {
                impact.only_copy.push(name.to_string());
            }
        }
        if left.len() < limits.needed_to_lead(replicas) {
            impact.offline.push(name.to_string());
            continue;
        }
        if left.len() < limits.needed_to_write(replicas) {
            impact.read_only.push(name.to_string());
        }
        let leader = partition
            .leader
            .filter(|it| left.contains(it))
            .unwrap_or(left[0]);
        *impact.leaders.entry(leader.0).or_default() += 1;
    }
    impact.others_have_room = crate::survey::layout_of(survey)
        .model(|_| false)
        .vacate(lost)
        .is_ok();
    impact.metadata_has_majority = survey.quorum.as_ref().ok().map(|quorum| {
        let missing = &survey.missing_voters() | lost;
        let left = || {
            quorum
                .voters
                .iter()
                .map(|it| it.node)
                .filter(|it| !missing.contains(it))
        };
        left().any(|leader| {
            let cut_off = unreachable.get(&leader).unwrap_or(&away);
            left().filter(|it| !cut_off.contains(it)).count() > quorum.voters.len() / 2
        })
    });
    impact
}

impl FailureImpact {
    pub(super) fn findings(&self) -> Vec<CheckFinding> {
        let lost = &self.lost;
        let about = |check, what: &str, names: &Vec<String>, next| {
            let reason = format!(
                "without {lost}, {} would {what}",
                counted(names.len(), "partition")
            );
            Critical.finding(check, reason, next).about(names.clone())
        };
        let spread = "wait until all replicas are in sync, or give each partition three replicas on \
             different brokers and racks";
        let majority =
            "start the voters that are down, or add voters with `ottla cluster add-voter`";
        let found = [
            about(
                "offline-partitions",
                "have no leader",
                &self.offline,
                spread,
            ),
            about(
                "under-min-isr",
                "reject writes with acks=all",
                &self.read_only,
                "wait until all replicas are in sync, add replicas, or lower min.insync.replicas",
            ),
            about(
                "only-copy",
                "have no in-sync replica left",
                &self.only_copy,
                spread,
            ),
            match self.metadata_has_majority {
                Some(true) => None,
                Some(false) => Some(Critical.finding(
                    "metadata-no-leader",
                    format!("without {lost}, the metadata quorum would have no leader"),
                    majority,
                )),
                None => Some(Critical.finding(
                    "unchecked",
                    format!(
                        "cannot determine whether the metadata quorum would keep its majority \
                         without {lost}"
                    ),
                    "see `ottla cluster health`",
                )),
            },
        ];
        let mut found = Vec::from_iter(found.into_iter().flatten());
        let reason =
            format!("without {lost} as a relay, these brokers could not connect to each other");
        let next = "repair the links that `ottla cluster health` names before you stop a broker";
        let links = Critical
            .finding("network-broken", reason, next)
            .about(self.disconnected.clone());
        found.splice(..0, links.filter(|_| !found.is_empty()));
        found
    }
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::network_report::BrokenConnection;

    use super::*;
    use ottla_client::health::testing::{GIB, nodes, three_brokers};

    fn without(survey: &ClusterSurvey, lost: &[i32]) -> FailureImpact {
        impact(
            survey,
            "them".to_owned(),
            &nodes(lost).into_iter().collect(),
        )
    }

    fn checks(impact: &FailureImpact) -> Vec<&str> {
        impact.findings().iter().map(|it| it.check).collect()
    }

    #[test]
    fn three_replicas_survive_one_broker_and_not_two() {
        let survey = three_brokers(&[&[1, 2, 3], &[2, 3, 1]]);
        let one = without(&survey, &[1]);
        assert_eq!((checks(&one), one.bytes_to_copy), (vec![], 2 * GIB));
        assert!(!one.others_have_room);
        assert_eq!(one.leaders, BTreeMap::from([(2, 2), (3, 0)]));
        assert_eq!(
            checks(&without(&survey, &[1, 2])),
            ["offline-partitions", "metadata-no-leader"]
        );
    }

    #[test]
    fn two_replicas_survive_in_kafka_unless_both_have_to_be_in_sync() {
        let mut survey = three_brokers(&[&[1, 2], &[3, 2], &[1]]);
        let in_ottla = without(&survey, &[1]);
        assert_eq!(
            (in_ottla.offline.join(" "), in_ottla.only_copy.join(" ")),
            ("t-0 t-2".into(), "t-2".into())
        );
        survey.limits_mut().needs_majority = false;
        assert!(checks(&without(&survey, &[2])).is_empty());
        survey.limits_mut().min_in_sync = 2;
        assert_eq!(without(&survey, &[2]).read_only, ["t-0", "t-1"]);
    }

    #[test]
    fn two_replicas_survive_one_broker_with_a_witness_but_not_that_one_too() {
        let mut survey = three_brokers(&[&[1, 2]]);
        survey.placement.witnesses = [("t".to_owned(), [(0, NodeId(3))].into())].into();
        assert!(
            without(&survey, &[1]).offline.is_empty() && without(&survey, &[3]).offline.is_empty()
        );
        assert_eq!(without(&survey, &[1, 3]).offline, ["t-0"]);
    }

    #[test]
    fn the_only_relay_of_a_broken_link_must_not_stop() {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        let (from, to, relay) = (NodeId(1), NodeId(2), Some(NodeId(3)));
        let report = survey.networks.entry(from).or_default();
        report.broken.push(BrokenConnection { from, to, relay });
        assert!(checks(&without(&survey, &[1])).is_empty());
        let impact = without(&survey, &[3]);
        assert_eq!(
            checks(&impact),
            ["network-broken", "offline-partitions", "metadata-no-leader"]
        );
        assert_eq!(impact.disconnected, ["broker 1 and broker 2"]);
    }

    #[test]
    fn what_is_down_or_behind_or_full_already_counts() {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        survey.partition_mut(0).in_sync = nodes(&[1, 2]);
        assert_eq!(without(&survey, &[2]).offline, ["t-0"]);
        assert!(without(&survey, &[3]).offline.is_empty());
        survey.cluster.brokers[2].is_fenced = true;
        assert_eq!(without(&survey, &[2]).metadata_has_majority, Some(false));
        let mut survey = three_brokers(&[&[1]]);
        survey.log_dir_mut(2).usable_bytes = Some(0);
        assert!(without(&survey, &[1]).others_have_room);
        survey.log_dir_mut(3).usable_bytes = Some(2 * GIB);
        assert!(!without(&survey, &[1]).others_have_room);
        // A log cannot be split.
        survey.log_dir_mut(2).usable_bytes = Some(2 * GIB);
        assert!(!without(&survey, &[1]).others_have_room);
    }
}
