//! Names what the patterns of a link select, but the link does not copy.
//!
//! A source leaves out of its lists what the link may not describe, so the link would never miss it. In a pair, each side
//! therefore checks for itself that the standby has every topic.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_client::cluster::TopicMetadata;
use ottla_client::{Client, ClientError};
use ottla_metadata::acl::Operation;
use ottla_metadata::config::MirrorConfig;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::extensions::links::Remedy;
use ottla_protocol::extensions::state::StateKind::{Offsets, Topics};

use super::round::Round;

/// The topics of the source.
pub(super) struct SourceTopics {
    pub(super) visible: Vec<Arc<TopicMetadata>>,
    /// In a pair, it includes those that the link may not describe.
    pub(super) names: BTreeSet<String>,
}

/// Lists the source's topics, and reports those that are left out.
pub(super) async fn list_topics(
    round: &mut Round<'_>,
    source: &Client,
) -> Result<SourceTopics, ClientError> {
    let (admin, link, mut names) = (source.admin(), round.link, BTreeSet::new());
    let is_standby = round.pairing.twin.is_some() && !round.pairing.leads;
    // The names come first, so that a new topic does not look like a hidden one.
    if is_standby {
        names.extend(admin.list_topic_names().await?);
    }
    let visible = admin.list_topics().await?;
    let described = BTreeSet::from_iter(visible.iter().map(|it| it.name.to_string()));
    for name in names.difference(&described) {
        if link.selects_topic(name) && !is_internal(name) {
            let text = format!(
                "topic {name} is not copied, because the link may not read it: give the link's user DESCRIBE, DESCRIBE_CONFIGS and READ on it in the source, or exclude it"
            );
            round.add_problem(Topics, Some(name), Remedy::Other, text);
        }
    }
    if is_standby
        && !link.groups.is_empty()
        && admin
            .cluster_operations()
            .await
            .denies(Operation::Describe.code())
    {
        let text = "the link may not list all groups: give its user DESCRIBE on the source cluster";
        round.add_problem(Offsets, None, Remedy::Other, text.to_owned());
    }
    if round.pairing.leads {
        report_missing_mirrors(round);
    } else {
        let skipped = visible.iter().filter(|it| {
            !it.is_internal && link.fits_topic(&it.name) && !link.selects_topic(&it.name)
        });
        let skipped = Vec::from_iter(skipped.map(|it| &*it.name)).join(", ");
        round.report.notes.extend((!skipped.is_empty()).then(|| {
            format!("these topics are copied only if --topic names them with their two underscores: {skipped}")
        }));
    }
    names.extend(described);
    Ok(SourceTopics { visible, names })
}

/// A primary knows all of its own topics, whatever the other link may see. A new one is missing until that link's next round.
fn report_missing_mirrors(round: &mut Round<'_>) {
    let (image, Some(twin)) = (round.image(), &round.pairing.twin) else {
        return;
    };
    let missing = image.topics().filter(|it| {
        let mirror = MirrorConfig::of(&it.configs);
        twin.settings.selects_topic(&it.name)
            && !is_internal(&it.name)
            && !it.is_set_aside()
            && !mirror.is_some_and(|it| it.is_mirror && it.link == round.name)
            && !twin.topics.contains_key(&*it.name)
    });
    let (missing, twin) = (Vec::from_iter(missing), twin.name.clone());
    for name in missing.into_iter().map(|it| &*it.name) {
        let text = format!(
            "the standby has no mirror of topic {name}: unless the topic is new, run `ottla link describe {twin}` there to see why"
        );
        round.add_difference(Topics, Some(name), Remedy::Other, text);
    }
}
