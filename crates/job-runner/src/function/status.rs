//! What a partition of a function reports about itself.

use ottla_job_rules::function::failures::{DEAD_LETTERS_IN_A_ROW_MAX, FailureAction};
use ottla_protocol::Offset;
use ottla_protocol::extensions::jobs::JobStatus;

use super::step::BlockedRecord;
use crate::defined::DefinedSettings;
use crate::failure::JobError;
use crate::instance::Instance;

/// `next` is the position of the session, if there is one.
pub(super) fn publish_status(
    job: &Instance,
    settings: &DefinedSettings,
    (next, blocked): (Option<Offset>, Option<&BlockedRecord>),
    error: Option<&JobError>,
) {
    let obstacle = settings
        .work
        .as_ref()
        .err()
        .cloned()
        .or(error.map(ToString::to_string));
    let blocked = blocked.filter(|_| obstacle.is_none());
    let reason = blocked.map(|BlockedRecord { offset, action, .. }| {
        let remedy = if *action == FailureAction::WaitAfterStreak {
            format!(", and the {DEAD_LETTERS_IN_A_ROW_MAX} records before it became dead letters: update the function, or continue with `ottla job resume`")
        } else if job.is_redrive {
            ": update the function, or give it a dead-letter topic that accepts the record".to_owned()
        } else {
            ": update the function, or drop the record with `ottla job skip`".to_owned()
        };
        format!("the record at offset {offset} of {} has failed{remedy}", job.name)
    });
    let status = JobStatus {
        reason: obstacle.or(reason),
        detail: blocked.map(|it| it.error.clone()),
        rejected_offset: blocked.map(|it| it.offset),
        kept_position: match error {
            Some(JobError::DoubtfulState { kept_position, .. }) => Some((**kept_position).clone()),
            _ => None,
        },
        principal: settings.principal.clone(),
        ..JobStatus::default()
    };
    // It counts as paused only when its last transaction has ended.
    let position = next.map(|it| (job.partition.clone(), it));
    job.status
        .publish_at(settings.is_paused && next.is_some(), status, position);
}
