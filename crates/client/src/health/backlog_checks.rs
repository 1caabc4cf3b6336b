//! Which moves do not gain, and which groups have lost records. Pure.

use crate::health::ClusterSurvey;
use crate::health::findings::CheckFinding;
use crate::health::findings::FindingSeverity::{Note, Warning};
use crate::text::quantities::counted;

pub const STALLED_ADVICE: &str = "raise the throttle above the partitions' produce rate, start the \
    brokers of the new replicas and make room on their disks, or run `ottla partition cancel`";

pub(super) fn check(survey: &ClusterSurvey) -> Vec<CheckFinding> {
    let copies = survey.backlogs.iter().flat_map(|it| &it.copies);
    let stalled = copies.filter(|it| it.is_stalled);
    let stalled = Warning
        .finding(
            "move-stalled",
            "the new replicas of these partitions are not gaining on their leaders",
            STALLED_ADVICE,
        )
        .about(
            stalled
                .map(|it| format!("{}-{}", it.topic, it.partition))
                .collect(),
        );
    let expired = survey.backlogs.iter().flat_map(|it| &it.expired);
    let expired = expired.map(|(group, topic, records)| {
        format!("{group} ({} of {topic})", counted(*records, "record"))
    });
    // It is only a note, so that a forgotten group does not hold up a rolling restart.
    let expired = Note
        .finding(
            "records-expired",
            "records were deleted before these groups had committed them",
            "start more consumers or raise the retention, and see `ottla group lag`; delete a group that is no longer used",
        )
        .about(expired.collect());
    stalled.into_iter().chain(expired).collect()
}
