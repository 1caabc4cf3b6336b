//! Prints what checks have found.

pub(crate) use ottla_client::health::findings::{
    CheckFinding, FindingSeverity, is_healthy, some_of, verdict,
};

use crate::escape::escaped;

/// Two lines for each finding, the most severe first.
pub(crate) fn lines(findings: &[CheckFinding]) -> Vec<String> {
    let mut sorted: Vec<&CheckFinding> = findings.iter().collect();
    sorted.sort_by_key(|finding| finding.severity);
    let of_finding = |finding: &CheckFinding| {
        let severity = match finding.severity {
            FindingSeverity::Critical => "CRITICAL",
            FindingSeverity::Warning => "WARNING",
            FindingSeverity::Note => "note",
        };
        let affected = if finding.affected.is_empty() {
            String::new()
        } else {
            format!(": {}", some_of(&finding.affected))
        };
        [
            escaped(&format!("{severity:<8}  {}{affected}", finding.reason)),
            escaped(&format!("          next: {}", finding.next_step)),
        ]
    };
    sorted.into_iter().flat_map(of_finding).collect()
}

#[cfg(test)]
mod tests {
    use super::FindingSeverity::{Critical, Warning};
    use super::*;

    #[test]
    fn the_most_severe_finding_comes_first() {
        let names = (0..7).map(|number| format!("t-{number}")).collect();
        let mut findings = vec![Warning.finding("c", "slow", "wait")];
        findings.extend(
            Critical
                .finding("b", "no leader", "start\u{1b}it")
                .about(names),
        );
        assert_eq!(
            lines(&findings)[..2],
            [
                "CRITICAL  no leader: t-0, t-1, t-2, t-3, t-4 and 2 more",
                "          next: start\\u{1b}it"
            ]
        );
    }
}
