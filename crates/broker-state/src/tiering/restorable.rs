//! Lists what can be restored from a store. Nothing here writes to it.

use std::collections::BTreeSet;
use std::io;

use futures::{StreamExt, TryStreamExt, stream};
use ottla_metadata::image::MetadataImage;
use ottla_metadata::topic_name::is_internal;
use ottla_protocol::TopicId;
use ottla_protocol::extensions::store_command::{RestorableTopic, SourceState};
use ottla_tiering::backup::list_topics;
use ottla_tiering::{Store, definitions};

use super::backups::PastRound;
use super::stored_topic::topics_in_store;
use super::topic_definition::{DEFINITIONS_AT_ONCE, stored_name};

/// The topics of the store and those of `image`, which is the metadata of its cluster. They are sorted by name.
///
/// # Errors
/// The store cannot be read.
pub async fn list_restorable(
    store: &Store,
    image: &MetadataImage,
) -> io::Result<Vec<RestorableTopic>> {
    let mut stored = topics_in_store(store).await?;
    let backups = list_topics(store).await?.into_iter();
    stored.extend(
        backups
            .filter(|(_, it)| it.has_directory)
            .map(|(id, _)| TopicId(id)),
    );
    let statuses = definitions::list(store).await?;
    let rounds = PastRound::of_each_topic(store).await?;
    let ids = BTreeSet::from_iter(image.topics().map(|it| it.id).chain(stored.iter().copied()));
    let describe = async |id: TopicId| {
        let (name, state) = match image.topic_by_id(id) {
            Some(topic) => (Some(topic.name.to_string()), SourceState::Existing),
            None if image.has_recorded_deletion(id) => {
                (stored_name(store, id).await?, SourceState::Deleted)
            }
            None => (stored_name(store, id).await?, SourceState::Unknown),
        };
        let has_records = stored.contains(&id);
        io::Result::Ok(RestorableTopic {
            name,
            id,
            state,
            deleted_ms: statuses.get(&id.0).and_then(|it| it.marked_ms()),
            has_records,
            rounds: rounds.get(&id).copied().filter(|_| has_records),
        })
    };
    let reads = Vec::from_iter(ids.into_iter().map(describe));
    let mut topics: Vec<_> = stream::iter(reads)
        .buffered(DEFINITIONS_AT_ONCE)
        .try_collect()
        .await?;
    topics.retain(|it| !it.name.as_deref().is_some_and(is_internal));
    topics.sort_by_cached_key(|it| (it.name.clone(), it.rounds.map(|it| it.first_ms)));
    Ok(topics)
}
