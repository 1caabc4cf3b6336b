//! Which brokers are running but cannot connect to each other. Pure.

use std::collections::BTreeSet;

use ottla_protocol::extensions::network_report::BrokenConnection;

use crate::health::ClusterSurvey;
use crate::health::findings::CheckFinding;
use crate::health::findings::FindingSeverity::Warning;

/// What to do about a problem that broken connections explain.
pub(super) const REPAIR_NETWORK: &str = "check the network, the firewall rules, the name resolution and the MTU between those \
     brokers; the log of the broker that cannot connect has the reason";

/// The broken connections between brokers that are running.
pub(super) fn broken_connections(survey: &ClusterSurvey) -> BTreeSet<BrokenConnection> {
    let running = survey.running();
    let all = survey.networks.values().flat_map(|it| &it.broken);
    let mut broken: BTreeSet<BrokenConnection> = all.copied().collect();
    broken.retain(|it| running.contains(&it.from) && running.contains(&it.to));
    broken
}

pub(super) fn check(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let describe = |BrokenConnection { from, to, relay }| match relay {
        Some(relay) => format!("broker {from} to broker {to} (relayed by broker {relay})"),
        None => format!("broker {from} to broker {to}"),
    };
    let broken = broken_connections(survey).into_iter().map(describe);
    let reason = "these brokers are running, but cannot connect to each other";
    let found = Warning.finding("network-broken", reason, REPAIR_NETWORK);
    Vec::from_iter(found.about(broken.collect()))
}

#[cfg(test)]
mod tests {
    use ottla_protocol::NodeId;
    use ottla_protocol::extensions::network_report::NetworkReport;

    use super::*;
    use crate::health::Unanswered;
    use crate::health::checks;
    use crate::health::testing::three_brokers;

    /// Broker 1 cannot connect to broker 3, and names no leaders.
    fn with_broken_connection() -> ClusterSurvey {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        let broken = BrokenConnection {
            from: NodeId(1),
            to: NodeId(3),
            relay: None,
        };
        let report = NetworkReport {
            broken: vec![broken],
            ..NetworkReport::default()
        };
        survey.networks.insert(NodeId(1), report);
        survey.partition_mut(0).leader = None;
        survey.quorum = Err(Unanswered::Failed(String::new()));
        survey
    }

    fn suggests_recovery(survey: &ClusterSurvey) -> usize {
        let found = checks::check(survey);
        found
            .iter()
            .filter(|it| it.next_step.contains("ottla recover"))
            .count()
    }

    #[test]
    fn a_broken_connection_is_named_and_no_data_is_given_up_while_a_majority_runs() {
        let survey = with_broken_connection();
        assert_eq!(check(&survey)[0].affected, ["broker 1 to broker 3"]);
        assert_eq!(suggests_recovery(&survey), 0);
    }

    #[test]
    fn the_network_is_not_blamed_for_brokers_that_are_not_running() {
        let mut survey = with_broken_connection();
        for node in [2, 3] {
            let silent = Err(Unanswered::Failed(String::new()));
            survey.log_dirs.insert(NodeId(node), silent);
        }
        assert!(check(&survey).is_empty());
        assert_eq!(suggests_recovery(&survey), 2);
    }
}
