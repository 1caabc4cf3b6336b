//! What a round says of itself. A *difference* stops a promotion. It is also a *problem* if the link has failed at something, and
//! otherwise a *note*.

use std::fmt::Display;

use ottla_protocol::extensions::links::{LinkDifference, LinkReport, Remedy};
use ottla_protocol::extensions::state::StateKind;

use super::round::Round;
use crate::error::message;
use crate::service::LinkRunner;

/// Of each list in a report, which has to fit in one string of the protocol.
const ITEMS_MAX: usize = 10;

impl Round<'_> {
    pub(super) fn note_failure(
        &mut self,
        kind: StateKind,
        what: &str,
        result: Result<(), impl Display>,
    ) {
        if let Err(why) = result {
            self.add_problem(
                kind,
                None,
                Remedy::Other,
                format!("cannot copy {what}: {why}"),
            );
        }
    }

    pub(super) fn add_problem(
        &mut self,
        kind: StateKind,
        topic: Option<&str>,
        remedy: Remedy,
        text: String,
    ) {
        self.report.problems.push(text.clone());
        let topic = topic.map(str::to_owned);
        self.report.differences.push(LinkDifference {
            kind,
            topic,
            remedy,
            text,
        });
    }

    pub(super) fn add_difference(
        &mut self,
        kind: StateKind,
        topic: Option<&str>,
        remedy: Remedy,
        text: String,
    ) {
        if self.report.notes.last() != Some(&text) {
            self.report.notes.push(text.clone());
        }
        let topic = topic.map(str::to_owned);
        self.report.differences.push(LinkDifference {
            kind,
            topic,
            remedy,
            text,
        });
    }
}

/// Keeps the differences that concern the topics of the command that waits for the report. If those are too many, the last one
/// stands for the rest.
fn shorten(differences: &mut Vec<LinkDifference>, patterns: &[String]) {
    differences.sort_by_key(|it| (!it.concerns(patterns), it.remedy == Remedy::Wait));
    let rest = differences.split_off(differences.len().min(2 * ITEMS_MAX));
    let rest = Vec::from_iter(rest.into_iter().filter(|it| it.concerns(patterns)));
    differences.extend(rest.first().map(|first| LinkDifference {
        topic: None,
        text: format!("there are {} more differences", rest.len()),
        ..first.clone()
    }));
    differences
        .iter_mut()
        .for_each(|it| it.text = message(&it.text));
}

pub(super) fn publish(
    runner: &LinkRunner,
    link: &str,
    mut report: LinkReport,
    patterns: &[String],
) {
    shorten(&mut report.differences, patterns);
    for list in [
        &mut report.problems,
        &mut report.notes,
        &mut report.active_in_source,
        &mut report.active_here,
    ] {
        let more = list.len().saturating_sub(ITEMS_MAX);
        let shown = list.iter().take(ITEMS_MAX).map(message);
        *list = shown
            .chain((more > 0).then(|| format!("{more} more")))
            .collect();
    }
    let reports = &runner.broker.statuses.links.reports;
    let before = reports
        .lock()
        .insert(link.to_owned(), report.clone())
        .unwrap_or_default();
    match (before.source_error, report.source_error) {
        (None, Some(reason)) => {
            tracing::warn!(link, reason, "A link cannot read from its source; retrying")
        }
        (Some(_), None) => tracing::info!(link, "A link can read from its source again"),
        _ => {}
    }
    for problem in report
        .problems
        .iter()
        .filter(|it| !before.problems.contains(it))
    {
        tracing::warn!(link, problem, "A link has a problem");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shortened_report_hides_no_difference_from_the_command_that_has_asked() {
        let difference = |it: i32| LinkDifference {
            kind: StateKind::Topics,
            topic: Some(format!("t{it}")),
            remedy: Remedy::Other,
            text: String::new(),
        };
        for (pattern, expected) in [("t29", 1), ("other", 0), ("t*", 21)] {
            let (mut all, patterns) = (
                Vec::from_iter((0..30).map(difference)),
                [pattern.to_owned()],
            );
            shorten(&mut all, &patterns);
            assert_eq!(
                all.iter().filter(|it| it.concerns(&patterns)).count(),
                expected
            );
        }
    }
}
