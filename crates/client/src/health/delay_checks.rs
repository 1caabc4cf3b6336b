//! Whether brokers are short of CPU time, or the network between them is slow. Pure.

use ottla_protocol::NodeId;

use crate::health::ClusterSurvey;
use crate::health::findings::CheckFinding;
use crate::health::findings::FindingSeverity::Note;

/// Shorter delays are not reported. One or two stalls do not raise a broker's measurement so far.
const REPORTED_MS_MIN: u64 = 500;

pub(super) fn check(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let stall_ms = |node: NodeId| survey.delays.get(&node).map_or(0, |it| it.stall_ms);
    let (mut starved, mut slow) = (Vec::new(), Vec::new());
    for (node, report) in &survey.delays {
        let (peer, response_ms) = (NodeId(report.slowest_peer), report.response_ms);
        if report.stall_ms >= REPORTED_MS_MIN {
            starved.push(format!("broker {node} ({} ms)", report.stall_ms));
        } else if response_ms >= REPORTED_MS_MIN && stall_ms(peer) < REPORTED_MS_MIN {
            slow.push(format!("broker {node} to broker {peer} ({response_ms} ms)"));
        }
    }
    let short_of_cpu = Note.finding(
        "cpu-starved",
        "requests and failovers are slow because brokers have recently had to wait for a processor",
        "check the load and the CPU limits of their machines, and whether they swap",
    );
    let slow_network = Note.finding(
        "network-slow",
        "writes and failovers are slow because round trips between brokers have recently taken long",
        "check the latency and the load of the network between the brokers",
    );
    [short_of_cpu.about(starved), slow_network.about(slow)]
        .into_iter()
        .flatten()
        .collect()
}

#[cfg(test)]
mod tests {
    use ottla_protocol::extensions::delay_report::DelayReport;

    use super::*;
    use crate::health::testing::three_brokers;

    /// The findings if brokers 1 and 2 have measured these response times and stalls.
    fn findings(measured: [(u64, u64); 2]) -> Vec<String> {
        let mut survey = three_brokers(&[&[1, 2, 3]]);
        for (node, (response_ms, stall_ms)) in (1..).zip(measured) {
            let report = DelayReport {
                slowest_peer: 3 - node,
                response_ms,
                stall_ms,
            };
            survey.delays.insert(NodeId(node), report);
        }
        let line = |it: CheckFinding| format!("{}: {}", it.check, it.affected.join(", "));
        check(&survey).into_iter().map(line).collect()
    }

    #[test]
    fn the_network_is_blamed_only_if_neither_broker_has_stalled() {
        assert_eq!(findings([(400, 400), (1, 0)]), [""; 0]);
        assert_eq!(
            findings([(900, 0), (1, 0)]),
            ["network-slow: broker 1 to broker 2 (900 ms)"]
        );
        assert_eq!(
            findings([(900, 0), (900, 800)]),
            ["cpu-starved: broker 2 (800 ms)"]
        );
    }
}
