//! Which links do not protect their mirrors. The decisions are pure.

use ottla_protocol::extensions::links::{MirrorState, MirrorStatus};

use crate::admin::LinkDescription;
use crate::health::findings::CheckFinding;
use crate::health::findings::FindingSeverity::{Critical, Note, Warning};
use crate::{Client, ClientError};

/// A mirror that has not heard from its source for this long is overdue. A change of leaders takes less.
const SILENCE_MS_MAX: i64 = 30_000;
/// These are the limits of the alerts OttlaLinkBehind and OttlaLinkOffsetsOld.
const LAG_MS_MAX: i64 = 60_000;
const OFFSETS_AGE_MS_MAX: i64 = 300_000;

pub(super) async fn ask(client: &Client) -> Result<Vec<CheckFinding>, ClientError> {
    Ok(check(&describe_all(client).await?))
}

pub async fn describe_all(client: &Client) -> Result<Vec<LinkDescription>, ClientError> {
    let mut links = Vec::new();
    for name in client.admin().list_links().await? {
        links.extend(client.admin().describe_link(&name).await?);
    }
    Ok(links)
}

fn check(links: &[LinkDescription]) -> Vec<CheckFinding> {
    let names = |is_affected: fn(&LinkDescription) -> bool| {
        Vec::from_iter(
            links
                .iter()
                .filter(|it| is_affected(it))
                .map(|it| it.name.clone()),
        )
    };
    let describe = "run `ottla link describe LINK` to see why";
    [
        Critical.finding(
            "link-switchover",
            "a switchover of these links has not ended, so it may be that neither cluster accepts writes",
            "unless `ottla link switchover` is still running, run it again on the cluster that is to be the primary",
        )
        .about(names(LinkDescription::is_switching_over)),
        Warning.finding(
            "link-overdue",
            "the copies of these links are out of date, so a failover would lose what the source has accepted since",
            describe,
        )
        .about(names(is_overdue)),
        Warning.finding("link-problems", "these links cannot copy all that they select", describe)
            .about(names(|it| it.report.as_ref().is_some_and(|it| !it.problems.is_empty()))),
        Note.finding("link-paused", "these links are paused", "run `ottla link resume LINK`")
            .about(names(|it| it.settings.is_paused)),
        // It is only a note, because a record with an old timestamp looks the same for a moment.
        Note.finding("link-behind", "these links are more than a minute behind their sources", describe)
            .about(names(|it| it.lag_ms() > Some(LAG_MS_MAX))),
    ]
    .into_iter()
    .flatten()
    .collect()
}

pub fn is_overdue(link: &LinkDescription) -> bool {
    let is_cut_off = |it: &MirrorStatus| match it.state {
        MirrorState::Stopped => true,
        MirrorState::Waiting | MirrorState::Paused => {
            it.contact_age_ms.is_none_or(|it| it > SILENCE_MS_MAX)
        }
        MirrorState::Following
        | MirrorState::Starting
        | MirrorState::Promoting
        | MirrorState::Promoted => false,
    };
    let offsets_age_ms = link.report.as_ref().and_then(|it| it.offsets_age_ms);
    link.mirrors().any(|(_, it)| {
        offsets_age_ms > Some(OFFSETS_AGE_MS_MAX) || it.partitions.iter().any(is_cut_off)
    })
}

#[cfg(test)]
mod tests {
    use crate::admin::LinkedTopic;
    use ottla_protocol::extensions::links::LinkSettings;

    use super::MirrorState::*;
    use super::*;

    #[test]
    fn a_link_is_overdue_when_it_has_not_heard_from_its_source_for_a_while() {
        for (state, contact_age_ms, expected) in [
            (Following, Some(100), &[][..]),
            (Starting, None, &[]),
            (Waiting, Some(2_000), &[]),
            (Waiting, Some(40_000), &["link-overdue"]),
            (Waiting, None, &["link-overdue"]),
            (Stopped, Some(100), &["link-overdue"]),
            (Paused, Some(2_000), &["link-paused"]),
            (Paused, Some(40_000), &["link-overdue", "link-paused"]),
        ] {
            let topic = LinkedTopic {
                is_mirror: true,
                partitions: vec![MirrorStatus {
                    state,
                    contact_age_ms,
                    ..MirrorStatus::default()
                }],
                source_id: None,
            };
            let link = LinkDescription {
                name: "dr".to_owned(),
                configs: [].into(),
                settings: LinkSettings {
                    is_paused: state == Paused,
                    ..LinkSettings::default()
                },
                report: None,
                topics: [("t".to_owned(), topic)].into(),
                switchover: None,
            };
            let found = Vec::from_iter(check(&[link]).into_iter().map(|it| it.check));
            assert_eq!(found, expected, "{state:?} {contact_age_ms:?}");
        }
    }
}
