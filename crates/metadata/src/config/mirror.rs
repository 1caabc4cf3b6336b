//! The topic configs of mirrors, and of topics that are being restored.

use ottla_protocol::TopicId;
use ottla_protocol::extensions::links::{MIRROR, MIRROR_SOURCE_ID, SET_ASIDE};
use ottla_protocol::records::restored::RESTORING;

use super::{ConfigType, ConfigValidator, ConfigVisibility, Governs, TopicConfigKey};
use crate::image::Configs;

/// The generation of a mirror, and its last link. The controller sets it, and never removes it.
pub const MIRROR_HISTORY: &str = "ottla.mirror.history";
/// It follows the link in [`MIRROR_HISTORY`] if the generation has ended because a switchover was undone.
pub(crate) const REOPENED: &str = " reopened";

pub(super) const LINK: TopicConfigKey = TopicConfigKey {
    name: MIRROR,
    kind: ConfigType::String,
    default: Some(""),
    validator: ConfigValidator::Any,
    synonyms: &[],
    visibility: ConfigVisibility::WhereSet,
    governs: Governs::Storage,
    documentation: "The link that copies this topic from another cluster. Producers cannot write to such a mirror. Use the \
                    command ottla link to set and remove it.",
};
pub(super) const HISTORY: TopicConfigKey = TopicConfigKey {
    name: MIRROR_HISTORY,
    visibility: ConfigVisibility::Hidden,
    documentation: "The generation of a mirror, and its last link.",
    ..LINK
};
pub(super) const SOURCE_ID: TopicConfigKey = TopicConfigKey {
    name: MIRROR_SOURCE_ID,
    visibility: ConfigVisibility::Hidden,
    documentation: "The ID of the topic that a mirror copies.",
    ..LINK
};
pub(super) const ASIDE: TopicConfigKey = TopicConfigKey {
    name: SET_ASIDE,
    documentation: "The mirror whose records a link has set aside in this topic. The ACLs of that name apply to this \
                    topic too. It is read-only, matches no subscription pattern, and links do not copy it.",
    ..LINK
};
pub(super) const RESTORE: TopicConfigKey = TopicConfigKey {
    name: RESTORING,
    kind: ConfigType::Boolean,
    default: Some("false"),
    documentation: "Whether the topic accepts only batches that keep their offsets. The command ottla restore sets it while it \
                    writes the records, and removes it afterwards.",
    ..LINK
};

/// The configs of a topic that is or was a mirror.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MirrorConfig {
    pub link: String,
    /// It grows each time that the topic becomes a mirror. It is 1 only if the topic was created as one.
    pub generation: i32,
    /// It is false once the promotion has been ordered.
    pub is_mirror: bool,
    /// It was a mirror only for a switchover that has been undone, so no other cluster has written to it.
    pub is_reopened: bool,
    /// It is `None` if the source has no topic IDs.
    pub source_id: Option<TopicId>,
}

impl MirrorConfig {
    pub fn of(configs: &Configs) -> Option<MirrorConfig> {
        MirrorConfig::read(|name| configs.get(name).map_or("", String::as_str))
    }

    pub(super) fn read<'a>(text: impl Fn(&'static str) -> &'a str) -> Option<MirrorConfig> {
        let (generation, link) = text(MIRROR_HISTORY).split_once(' ')?;
        Some(MirrorConfig {
            link: link.strip_suffix(REOPENED).unwrap_or(link).to_owned(),
            is_reopened: link.ends_with(REOPENED),
            generation: generation.parse().ok()?,
            is_mirror: !text(MIRROR).is_empty(),
            source_id: text(MIRROR_SOURCE_ID)
                .parse()
                .ok()
                .filter(|it: &TopicId| !it.is_zero()),
        })
    }
}
