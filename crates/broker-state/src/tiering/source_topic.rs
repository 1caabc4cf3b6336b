//! The topics that the store can bring back one by one, and which of them a request means.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::config::is_true;
use ottla_metadata::image::MetadataImage;
use ottla_protocol::TopicId;
use ottla_protocol::extensions::store_command::{RestoreTopic, SourceState};
use ottla_tiering::definitions;

use super::backups::StoredBackups;
use super::commands::StoreCommands;
use super::topic_definition::{DEFINITIONS_AT_ONCE, TopicDefinition};
use super::topics_in_store;

/// A topic whose objects are due for deletion within this time is not restored, so that no sweep overtakes the restore.
pub(super) const DELETION_MARGIN_MS: i64 = 60_000;
const CANDIDATES_NAMED_MAX: usize = 10;
pub(super) const TIERED: &str = "remote.storage.enable";

/// A topic that has objects or a definition in the store.
#[derive(Debug, Clone)]
pub(super) struct SourceTopic {
    pub(super) id: TopicId,
    pub(super) state: SourceState,
    pub(super) definition: TopicDefinition,
    pub(super) is_due_for_deletion: bool,
    /// Whether it is restored as a tiered topic.
    pub(super) is_tiered: bool,
    pub(super) has_backup: bool,
}

pub(super) async fn find_sources(
    commands: StoreCommands<'_>,
    image: &MetadataImage,
    backups: &StoredBackups,
) -> io::Result<Vec<SourceTopic>> {
    let StoreCommands { broker, tiering } = commands;
    let (store, defaults) = (&tiering.store, broker.dynamic_config.topic_defaults());
    let statuses = definitions::list(store).await?;
    let mut ids: BTreeSet<TopicId> = topics_in_store(store).await?;
    ids.extend(statuses.keys().copied().map(TopicId));
    ids.extend(backups.topics.keys().copied().map(TopicId));
    let (mut sources, mut gone) = (Vec::new(), Vec::new());
    for id in ids {
        match image.topic_by_id(id) {
            Some(topic) if topic.is_tiered() || backups.has_directory(id) => {
                sources.push(SourceTopic {
                    id,
                    state: SourceState::Existing,
                    definition: TopicDefinition::of(topic, &defaults.configs),
                    is_due_for_deletion: false,
                    is_tiered: topic.is_tiered(),
                    has_backup: backups.has_directory(id),
                })
            }
            Some(_) => {}
            None => gone.push((id, statuses.get(&id.0).cloned().unwrap_or_default())),
        }
    }
    let soon_ms = broker.clock.now_ms().saturating_add(DELETION_MARGIN_MS);
    let reads = stream::iter(gone).map(|(id, status)| async move {
        let is_deleted = image.has_recorded_deletion(id);
        let definition = TopicDefinition::read_if_intact(store, id)
            .await?
            .unwrap_or_default();
        let (has_backup, delay_ms) = (backups.has_directory(id), tiering.settings.delete_delay_ms);
        let is_due = status.is_due(soon_ms, delay_ms)
            || backups
                .topics
                .get(&id.0)
                .is_some_and(|it| it.is_due(soon_ms, delay_ms));
        io::Result::Ok(SourceTopic {
            id,
            state: if is_deleted {
                SourceState::Deleted
            } else {
                SourceState::Unknown
            },
            is_tiered: !has_backup || is_true(definition.configs.get(TIERED)),
            has_backup,
            definition,
            is_due_for_deletion: is_deleted && is_due,
        })
    });
    sources.extend(
        reads
            .buffered(DEFINITIONS_AT_ONCE)
            .try_collect::<Vec<_>>()
            .await?,
    );
    Ok(sources)
}

/// Finds the topic that the request means. `restored_from` is the source of the topic that has the new name, if that
/// topic was restored.
pub(super) fn select<'a>(
    stored: &'a [SourceTopic],
    request: &RestoreTopic,
    restored_from: Option<TopicId>,
) -> Result<&'a SourceTopic, String> {
    let is_meant = |source: &&SourceTopic| match request.id {
        Some(id) => source.id == id,
        None => source.definition.name == request.topic,
    };
    let candidates: Vec<_> = stored.iter().filter(is_meant).collect();
    if let Some(source) = candidates
        .iter()
        .find(|source| Some(source.id) == restored_from)
    {
        return Ok(source);
    }
    let source = match candidates[..] {
        [source] => source,
        [] => {
            let wanted = request
                .id
                .map_or(request.topic.clone(), |id| format!("with the ID {id}"));
            let others = stored
                .iter()
                .filter(|source| source.state != SourceState::Existing);
            let others = describe(&others.collect::<Vec<_>>());
            let hint = if others.is_empty() {
                ""
            } else {
                ". Besides the existing topics, it has: "
            };
            return Err(format!(
                "the object store has no tiered topic {wanted}, and no backup of such a topic{hint}{others}"
            ));
        }
        _ => {
            return Err(format!(
                "the object store has several topics with this name, so select one with --id: {}",
                describe(&candidates)
            ));
        }
    };
    // The new topic would make its unknown sources count as deleted.
    let is_unknown_source = |other: &&SourceTopic| {
        source.is_tiered
            && other.state == SourceState::Unknown
            && source.definition.sources.contains(&other.id)
    };
    if source.is_due_for_deletion {
        Err("the topic was deleted, and ottla.remote.delete.delay.ms is over or nearly over, so its objects are being \
             deleted"
            .to_owned())
    } else if let Some(other) = stored.iter().find(is_unknown_source) {
        Err(format!(
            "the topic is a clone of a topic that this cluster does not know, so restore that topic first: {}",
            describe(&[other])
        ))
    } else {
        Ok(source)
    }
}

fn describe(sources: &[&SourceTopic]) -> String {
    let described = sources.iter().take(CANDIDATES_NAMED_MAX).map(|source| {
        let name = Some(&*source.definition.name).filter(|name| !name.is_empty());
        format!(
            "{} (ID {}, {})",
            name.unwrap_or("a topic without a saved name"),
            source.id,
            source.state
        )
    });
    let mut text = described.collect::<Vec<_>>().join(", ");
    if sources.len() > CANDIDATES_NAMED_MAX {
        write!(text, " and {} more", sources.len() - CANDIDATES_NAMED_MAX)
            .expect("a string takes everything");
    }
    text
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn id(number: u128) -> TopicId {
        TopicId(Uuid::from_u128(number))
    }

    #[test]
    fn a_name_must_mean_exactly_one_topic_that_is_safe_to_restore() {
        let source = |number, name: &str, state, sources: &[u128]| SourceTopic {
            id: id(number),
            state,
            definition: TopicDefinition {
                name: name.to_owned(),
                sources: sources.iter().copied().map(id).collect(),
                ..TopicDefinition::default()
            },
            is_due_for_deletion: name == "expired",
            is_tiered: true,
            has_backup: false,
        };
        let stored = [
            source(1, "twice", SourceState::Deleted, &[]),
            source(2, "twice", SourceState::Existing, &[1]),
            source(3, "", SourceState::Unknown, &[]),
            source(4, "clone", SourceState::Unknown, &[3]),
            source(5, "expired", SourceState::Deleted, &[]),
        ];
        for (topic, by_id, restored_from, expected) in [
            ("twice", None, None, Err("select one with --id")),
            ("twice", Some(1), None, Ok(1)),
            ("twice", None, Some(1), Ok(1)),
            ("any", Some(3), None, Ok(3)),
            ("clone", None, None, Err("restore that topic first")),
            ("expired", None, None, Err("are being deleted")),
            ("other", None, None, Err("a topic without a saved name")),
        ] {
            let request = RestoreTopic {
                topic: topic.to_owned(),
                id: by_id.map(id),
                name: topic.to_owned(),
                ..RestoreTopic::default()
            };
            match (select(&stored, &request, restored_from.map(id)), expected) {
                (Ok(found), Ok(number)) => assert_eq!(found.id, id(number)),
                (Err(text), Err(part)) => assert!(text.contains(part), "{text}"),
                (found, _) => panic!("{topic}: {found:?}"),
            }
        }
    }
}
