//! What a check has found, with what to do about it.

use serde::Serialize;

/// Names that a sentence lists; the JSON has all.
const NAMES_SHOWN_MAX: usize = 5;

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum FindingSeverity {
    /// Clients are affected now.
    Critical,
    /// One more fault will affect them.
    Warning,
    /// Worth knowing; no part of a verdict.
    Note,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct CheckFinding {
    pub severity: FindingSeverity,
    /// A name for scripts, which stays when the words change.
    pub check: &'static str,
    pub reason: String,
    /// The partitions or topics concerned.
    pub affected: Vec<String>,
    pub next_step: String,
}

impl FindingSeverity {
    pub fn finding(
        self,
        check: &'static str,
        reason: impl Into<String>,
        next_step: impl Into<String>,
    ) -> CheckFinding {
        CheckFinding {
            severity: self,
            check,
            reason: reason.into(),
            affected: Vec::new(),
            next_step: next_step.into(),
        }
    }
}

impl CheckFinding {
    /// The finding about these names; `None` without any.
    pub fn about(self, affected: Vec<String>) -> Option<CheckFinding> {
        (!affected.is_empty()).then_some(CheckFinding { affected, ..self })
    }
}

/// `healthy`, `degraded` or `critical`.
pub fn verdict(findings: &[CheckFinding]) -> &'static str {
    match findings.iter().map(|finding| finding.severity).min() {
        Some(FindingSeverity::Critical) => "critical",
        Some(FindingSeverity::Warning) => "degraded",
        Some(FindingSeverity::Note) | None => "healthy",
    }
}

pub fn is_healthy(findings: &[CheckFinding]) -> bool {
    let is_note = |finding: &CheckFinding| finding.severity == FindingSeverity::Note;
    findings.iter().all(is_note)
}

/// For example `a, b, c, d, e and 3 more`.
pub fn some_of(names: &[String]) -> String {
    let (shown, more) = names.split_at(names.len().min(NAMES_SHOWN_MAX));
    match more.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::FindingSeverity::{Critical, Note, Warning};
    use super::*;

    #[test]
    fn the_most_severe_finding_decides() {
        let names = (0..7).map(|number| format!("t-{number}")).collect();
        let offline = Critical.finding("b", "no leader", "start\u{1b}it");
        let mut findings = vec![Note.finding("a", "fine", "nothing")];
        assert_eq!(
            (verdict(&findings), is_healthy(&findings)),
            ("healthy", true)
        );
        findings.push(Warning.finding("c", "slow", "wait"));
        assert_eq!(
            (verdict(&findings), is_healthy(&findings)),
            ("degraded", false)
        );
        findings.extend(offline.about(names));
        assert_eq!(verdict(&findings), "critical");
    }
}
