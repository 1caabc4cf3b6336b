//! Which jobs have missed records, or are waiting or paused. Pure.

use ottla_protocol::extensions::jobs::JobState;

use super::findings::{CheckFinding, FindingSeverity};
use crate::admin::JobDescription;

pub(super) fn check(jobs: impl Iterator<Item = JobDescription>) -> Vec<CheckFinding> {
    let (missing, mut others): (Vec<_>, Vec<_>) = jobs.partition(|it| it.missed().is_some());
    others.retain(|it| matches!(it.state(), JobState::Waiting | JobState::Paused));
    let names = |jobs: Vec<JobDescription>| jobs.into_iter().map(|it| it.job.name).collect();
    let missed = FindingSeverity::Warning.finding(
        "jobs-missed",
        "these jobs have stopped, because retention or compaction could not wait for them any longer",
        "run `ottla job describe JOB` to see what is missing, and `ottla job skip JOB` to continue",
    );
    let reason = "these jobs are not delivering their records";
    let stopped = FindingSeverity::Note.finding("jobs", reason, "run `ottla job list` to see why");
    let found = [missed.about(names(missing)), stopped.about(names(others))];
    found.into_iter().flatten().collect()
}
