//! Finds out whether the clusters agree. The controller compares all kinds of state in each round, and reports the differences.

use std::time::Duration;

use ottla_protocol::ErrorCode;
use ottla_protocol::extensions::links::{LinkDifference, LinkReport, Remedy, RoundKind};

use super::error::OperatorError;
use super::handle::{LinkHandle, Patience, not_following};

/// A difference counts once this many rounds in a row have reported one, because a single request can fail by chance.
pub(super) const ROUNDS_TO_CONFIRM: usize = 3;
pub(super) const ROUND_PAUSE: Duration = Duration::from_millis(300);

/// Where a group continues that has read further here than in the source.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum OffsetChoice {
    Source,
    Here,
}

#[derive(Clone, Debug, Default)]
pub struct ChangeOptions {
    /// Patterns. Without any, the command is for the whole link, and changes its role.
    pub topics: Vec<String>,
    pub accepts_differences: bool,
    pub offsets: Option<OffsetChoice>,
}

impl ChangeOptions {
    /// The differences that would stop a command with these options, or make it wait.
    fn obstacles<'a>(&'a self, report: &'a LinkReport) -> impl Iterator<Item = &'a LinkDifference> {
        let is_chosen = |it: &LinkDifference| {
            it.remedy == Remedy::ChooseOffsets && self.offsets == Some(OffsetChoice::Here)
        };
        report
            .differences
            .iter()
            .filter(move |it| it.concerns(&self.topics) && !is_chosen(it))
    }
}

fn texts<'a>(differences: impl Iterator<Item = &'a LinkDifference>) -> Vec<String> {
    let mut texts = Vec::from_iter(differences.map(|it| it.text.clone()));
    texts.dedup();
    texts
}

impl LinkHandle {
    /// The link only does what it does every few seconds anyway. Without the permission to ask for that, the result is the report
    /// of the last round.
    pub(super) async fn newest_report(
        &mut self,
        patterns: &[String],
    ) -> Result<LinkReport, OperatorError> {
        match self.round(RoundKind::Check, patterns).await {
            Err(OperatorError::Request(error))
                if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) =>
            {
                Ok(self.now.report.clone().unwrap_or_default())
            }
            report => report,
        }
    }

    /// All that would stop a promotion now.
    pub async fn differences(
        &mut self,
        options: &ChangeOptions,
    ) -> Result<Vec<String>, OperatorError> {
        let (mut report, mut found) = (LinkReport::default(), Vec::new());
        for _ in 0..ROUNDS_TO_CONFIRM {
            report = match self.newest_report(&options.topics).await {
                Err(paused @ OperatorError::Paused(_)) => return Ok(vec![paused.to_string()]),
                report => report?,
            };
            let is_chosen = |it: &&LinkDifference| {
                it.remedy == Remedy::ChooseOffsets && options.offsets.is_some()
            };
            found = texts(options.obstacles(&report).filter(|it| !is_chosen(it)));
            found.extend(report.source_error.clone());
            if found.is_empty() {
                let stuck = not_following(&self.now, &self.current_mirrors(&options.topics));
                found.extend(stuck.unwrap_or_else(|it| Some(it.to_string())));
            }
            if found.is_empty() || report.source_error.is_some() {
                break;
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
        self.warn_of(&report, &found);
        if let Some(why) = report
            .offsets_obstacle
            .filter(|_| !report.has_copied_offsets)
        {
            (self.notify)(&format!(
                "note: the newest offsets of groups are not copied yet, because {why}"
            ));
        }
        Ok(found)
    }

    /// Repeats rounds until the clusters agree. With `is_last`, that includes the current offsets of all groups.
    pub(super) async fn agree(
        &mut self,
        options: &ChangeOptions,
        is_last: bool,
    ) -> Result<LinkReport, OperatorError> {
        let rewinds = is_last && options.offsets == Some(OffsetChoice::Source);
        let kind = if rewinds {
            RoundKind::Rewind
        } else {
            RoundKind::Final
        };
        let (mut patience, mut failed_rounds) = (Patience::new(), 0);
        loop {
            let report = self.round(kind, &options.topics).await?;
            // The group may still be catching up in the source.
            let counts = |it: &&LinkDifference| is_last || it.remedy != Remedy::ChooseOffsets;
            let (passing, lasting): (Vec<_>, Vec<_>) = options
                .obstacles(&report)
                .filter(counts)
                .partition(|it| it.remedy == Remedy::Wait);
            let offsets = (is_last && !report.has_copied_offsets).then(|| {
                let why = report.offsets_obstacle.as_ref().or(report.problems.last());
                format!(
                    "the offsets of groups are not copied yet: {}",
                    why.map_or("a mirror is behind", String::as_str)
                )
            });
            failed_rounds = if lasting.is_empty() {
                0
            } else {
                failed_rounds + 1
            };
            let difference = lasting
                .iter()
                .chain(&passing)
                .next()
                .map(|it| it.text.clone());
            let why = match (&report.source_error, options.accepts_differences) {
                (Some(error), _) => Some(error.clone()),
                (None, true) => offsets
                    .filter(|_| report.problems.is_empty() || failed_rounds < ROUNDS_TO_CONFIRM),
                (None, false) if failed_rounds >= ROUNDS_TO_CONFIRM => {
                    return Err(OperatorError::Differences(texts(
                        lasting.into_iter().chain(passing),
                    )));
                }
                (None, false) => difference.or(offsets),
            };
            match why {
                Some(why) => patience.wait(self, why, ROUND_PAUSE).await?,
                None => return Ok(report),
            }
        }
    }
}
