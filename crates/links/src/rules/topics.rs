//! What becomes of a topic of the source, and which of its configs are copied.

use ottla_metadata::config::{Governs, MirrorConfig, topic_key};
use ottla_protocol::TopicId;

/// What a topic is in the source.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum SourceRole {
    Writable,
    /// It copies a topic of this cluster.
    MirrorOfUs,
    MirrorOfOther,
    /// The source's links cannot be read.
    MirrorOfUnknown,
    SetAside,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SourceTopic {
    pub(crate) id: TopicId,
    pub(crate) role: SourceRole,
    /// The topic of this cluster that it copies or has copied.
    pub(crate) copied_id: Option<TopicId>,
    /// Its leader epochs show that it was promoted after the topic here.
    pub(crate) is_promoted: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkFacts<'a> {
    pub(crate) name: &'a str,
    pub(crate) has_prefix: bool,
    /// This cluster takes the writes, or has done so and has no successor yet.
    pub(crate) leads: bool,
    /// A switchover asks for what the source had when it became read-only.
    pub(crate) is_final_round: bool,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum TopicAction {
    Ignore,
    Create,
    /// The topic is a mirror in the source, and copying it might lead in a circle.
    SkipMirror,
    Follow,
    /// The mirror's source topic has been deleted, and this one has only its name.
    Replaced,
    /// The source has promoted its copy, so the topic here becomes a mirror.
    Fence,
    /// The topic has been promoted here, and the source's is still writable.
    Promoted,
    /// The source's topic is the same one, and the writable one is here.
    Lead,
    /// A different topic has the name here.
    Exists,
}

/// `here` is the ID of the topic with the mirror's name, and its configs if it is or was a mirror.
pub(crate) fn topic_action(
    link: LinkFacts<'_>,
    source: SourceTopic,
    here: Option<(TopicId, Option<&MirrorConfig>)>,
) -> TopicAction {
    let Some((id, mirror)) = here else {
        return match source.role {
            _ if link.leads => TopicAction::Ignore,
            SourceRole::MirrorOfUs | SourceRole::SetAside => TopicAction::Ignore,
            SourceRole::MirrorOfUnknown => TopicAction::SkipMirror,
            SourceRole::MirrorOfOther if link.has_prefix => TopicAction::SkipMirror,
            SourceRole::MirrorOfOther | SourceRole::Writable => TopicAction::Create,
        };
    };
    let own = mirror.filter(|it| it.link == link.name);
    if let Some(mirror) = own.filter(|it| it.is_mirror) {
        return match source.role {
            // In the middle of a switchover, each side is a mirror of the other.
            SourceRole::MirrorOfUs if !link.is_final_round => TopicAction::Ignore,
            _ if mirror.source_id.is_none_or(|it| it == source.id) => TopicAction::Follow,
            _ => TopicAction::Replaced,
        };
    }
    let is_related = id == source.id
        || source.copied_id == Some(id)
        || own.is_some_and(|it| it.source_id.unwrap_or(TopicId::ZERO) == source.id);
    let is_shared = is_related && mirror.is_none_or(|it| !it.is_mirror);
    match source.role {
        SourceRole::Writable if is_shared && source.is_promoted => TopicAction::Fence,
        SourceRole::Writable if is_shared && own.is_some() => TopicAction::Promoted,
        SourceRole::Writable if is_shared && !link.leads => TopicAction::Exists,
        _ if is_shared => TopicAction::Lead,
        SourceRole::Writable | SourceRole::MirrorOfOther
            if !link.leads && mirror.is_none_or(|it| !it.is_mirror) =>
        {
            TopicAction::Exists
        }
        SourceRole::Writable if !link.leads => TopicAction::Exists,
        _ => TopicAction::Ignore,
    }
}

/// What a mirror gets of a config of its source topic.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ConfigCopy {
    /// The config describes the machines of a cluster, not its records.
    Nothing,
    /// The topic's own value.
    Value,
    /// That, or else the source's default.
    ValueOrDefault,
}

/// The value of a config that Ottla does not have is wanted too, so that the link reports it.
pub(crate) fn config_copy(name: &str, has_own_retention: bool) -> ConfigCopy {
    match topic_key(name).map(|it| it.governs) {
        _ if has_own_retention && name.starts_with("retention.") => ConfigCopy::Nothing,
        Some(Governs::Acceptance | Governs::Retention) => ConfigCopy::ValueOrDefault,
        Some(Governs::LocalRetention | Governs::Uploads | Governs::Storage) => ConfigCopy::Nothing,
        Some(Governs::Other) | None => ConfigCopy::Value,
    }
}

/// Whether a config is given to a mirror of a tiered topic, which is usually larger than the disks. It stays local afterward.
pub(crate) fn is_initial_tiering_config(name: &str) -> bool {
    name == "remote.storage.enable"
        || topic_key(name).is_some_and(|it| it.governs == Governs::LocalRetention)
}

#[cfg(test)]
mod tests {
    use SourceRole::*;
    use TopicAction::*;

    use super::*;

    const STANDBY: LinkFacts<'_> = LinkFacts {
        name: "dr",
        has_prefix: false,
        leads: false,
        is_final_round: false,
    };
    const PRIMARY: LinkFacts<'_> = LinkFacts {
        leads: true,
        ..STANDBY
    };

    fn id(number: u128) -> TopicId {
        TopicId(uuid::Uuid::from_u128(number))
    }

    fn source(role: SourceRole) -> SourceTopic {
        SourceTopic {
            id: id(1),
            role,
            copied_id: None,
            is_promoted: false,
        }
    }

    fn mirror(is_mirror: bool, source: u128) -> MirrorConfig {
        MirrorConfig {
            link: "dr".to_owned(),
            generation: 1,
            is_mirror,
            is_reopened: false,
            source_id: Some(id(source)),
        }
    }

    #[test]
    fn the_mirror_of_a_third_cluster_is_copied_unless_that_could_lead_in_a_circle() {
        let actions = |link| {
            [
                Writable,
                MirrorOfOther,
                MirrorOfUnknown,
                MirrorOfUs,
                SetAside,
            ]
            .map(|it| topic_action(link, source(it), None))
        };
        assert_eq!(
            actions(STANDBY),
            [Create, Create, SkipMirror, Ignore, Ignore]
        );
        assert_eq!(
            actions(LinkFacts {
                has_prefix: true,
                ..STANDBY
            })[..2],
            [Create, SkipMirror]
        );
        assert_eq!(actions(PRIMARY), [Ignore; 5]);
    }

    #[test]
    fn a_mirror_gets_the_configs_that_concern_its_records() {
        for (name, expected) in [
            ("retention.ms", ConfigCopy::ValueOrDefault),
            ("max.message.bytes", ConfigCopy::ValueOrDefault),
            ("segment.ms", ConfigCopy::Value),
            ("ottla.forward.to", ConfigCopy::Value),
            ("local.retention.ms", ConfigCopy::Nothing),
            ("min.insync.replicas", ConfigCopy::Nothing),
            ("ottla.mirror.set.aside", ConfigCopy::Nothing),
            ("ottla.remote.backup", ConfigCopy::Nothing),
        ] {
            assert_eq!(config_copy(name, false), expected, "{name}");
        }
        assert_eq!(config_copy("retention.ms", true), ConfigCopy::Nothing);
    }

    #[test]
    fn a_mirror_follows_only_its_own_source_and_not_its_own_copy() {
        let action = |link, role, of| {
            topic_action(link, source(role), Some((id(1), Some(&mirror(true, of)))))
        };
        assert_eq!(
            [1, 2].map(|it| action(STANDBY, Writable, it)),
            [Follow, Replaced]
        );
        assert_eq!(action(STANDBY, MirrorOfUs, 1), Ignore);
        assert_eq!(
            action(
                LinkFacts {
                    is_final_round: true,
                    ..STANDBY
                },
                MirrorOfUs,
                1
            ),
            Follow
        );
    }

    #[test]
    fn only_the_promotion_of_a_related_topic_makes_one_read_only() {
        let promoted = SourceTopic {
            is_promoted: true,
            ..source(Writable)
        };
        assert_eq!(topic_action(PRIMARY, promoted, Some((id(1), None))), Fence);
        assert_eq!(topic_action(PRIMARY, promoted, Some((id(2), None))), Ignore);
        assert_eq!(topic_action(STANDBY, promoted, Some((id(2), None))), Exists);
        let copy = SourceTopic {
            copied_id: Some(id(2)),
            ..promoted
        };
        assert_eq!(topic_action(PRIMARY, copy, Some((id(2), None))), Fence);
        let former = mirror(false, 1);
        assert_eq!(
            topic_action(PRIMARY, promoted, Some((id(2), Some(&former)))),
            Fence
        );
        assert_eq!(
            topic_action(PRIMARY, source(Writable), Some((id(2), Some(&former)))),
            Promoted
        );
        assert_eq!(
            topic_action(PRIMARY, source(MirrorOfUs), Some((id(1), None))),
            Lead
        );
    }
}
