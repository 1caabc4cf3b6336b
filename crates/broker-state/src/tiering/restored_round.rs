//! The round of backups to which one topic is restored, and the positions that groups and jobs had in it.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;

use chrono::DateTime;
use ottla_protocol::extensions::jobs::ID_PREFIX;
use ottla_protocol::extensions::store_command::{RestoreTopic, RestoredPosition};
use ottla_protocol::{Offset, TopicId};
use ottla_tiering::Store;

use super::backups::{GroupOffsets, PastRound, RoundOfTopic, SavedRound};
use super::commands::StoreCommands;
use super::source_topic::DELETION_MARGIN_MS;
use super::topic_definition::TopicDefinition;

pub(super) fn time(ms: i64) -> String {
    format!(
        "{:?}",
        DateTime::from_timestamp_millis(ms).unwrap_or_default()
    )
}

/// Finds the last round that was complete at a time. It must have the topic that the request means.
pub(super) async fn round_at(
    commands: StoreCommands<'_>,
    request: &RestoreTopic,
    time_ms: i64,
) -> io::Result<RoundOfTopic> {
    let (store, delay_ms) = (
        &commands.tiering.store,
        commands.tiering.settings.delete_delay_ms,
    );
    let oldest_ms = commands
        .broker
        .clock
        .now_ms()
        .saturating_sub(delay_ms - DELETION_MARGIN_MS.min(delay_ms / 2));
    let mut rounds = PastRound::list(store).await?;
    rounds.retain(|it| it.began_ms > oldest_ms);
    find_round(store, &rounds, &request.topic, request.id, time_ms).await
}

/// Like [`round_at`], among these rounds. An ID selects the topic instead of its name.
pub(super) async fn find_round(
    store: &Store,
    rounds: &[PastRound],
    topic: &str,
    id: Option<TopicId>,
    time_ms: i64,
) -> io::Result<RoundOfTopic> {
    let name = topic.to_owned();
    let is_meant = move |found: TopicId, definition: &TopicDefinition| {
        id.map_or(definition.name == name, |it| it == found)
    };
    let last = Vec::from_iter(
        rounds
            .iter()
            .copied()
            .rfind(|it| it.completed_ms <= time_ms),
    );
    if let Some(found) = PastRound::with_topic(store, &last, is_meant.clone())
        .await?
        .pop()
    {
        return Ok(found);
    }
    let others = PastRound::with_topic(store, rounds, is_meant).await?;
    let alternatives = match &others[..] {
        [] => "No round of the last ottla.remote.delete.delay.ms has it".to_owned(),
        [only] => format!(
            "It is only in the round that was complete at {}",
            time(only.round.completed_ms)
        ),
        [first, .., last] => format!(
            "It is in {} rounds, which were complete between {} and {}",
            others.len(),
            time(first.round.completed_ms),
            time(last.round.completed_ms)
        ),
    };
    Err(io::Error::other(format!(
        "the object store has no backup of topic {topic} as it was at {}. {alternatives}",
        time(time_ms)
    )))
}

/// The number of the manifest that each partition of a topic had in a round.
pub(super) fn manifests_of(round: &SavedRound, id: TopicId) -> io::Result<BTreeMap<i32, u64>> {
    let own = round.manifests.range((id, 0)..=(id, i32::MAX));
    let numbers = BTreeMap::from_iter(own.map(|((_, partition), number)| (*partition, *number)));
    if round.partitions.get(&id) == Some(&numbers.len()) {
        return Ok(numbers);
    }
    Err(io::Error::other(format!(
        "the round of {} has no complete backup of the topic, because the topic was being restored or the brokers were being \
         upgraded: choose another time",
        time(round.time_ms)
    )))
}

/// The last round that has a topic. `newest` is the last round of all.
pub(super) async fn last_round_of(
    commands: StoreCommands<'_>,
    newest: Option<&SavedRound>,
    id: TopicId,
) -> io::Result<Option<SavedRound>> {
    if let Some(round) = newest.filter(|it| it.partitions.contains_key(&id)) {
        return Ok(Some(round.clone()));
    }
    let store = &commands.tiering.store;
    let rounds = PastRound::list(store).await?;
    let is_meant = move |found: TopicId, _: &TopicDefinition| found == id;
    match PastRound::with_topic(store, &rounds, is_meant).await?.pop() {
        Some(found) => found.round.read_offsets(store).await.map(Some),
        None => Ok(None),
    }
}

/// The positions in a topic whose restored partitions have these offsets.
pub(super) fn positions(
    saved: &GroupOffsets,
    id: TopicId,
    name: &str,
    offsets: &[Range<Offset>],
) -> Vec<RestoredPosition> {
    let commits = saved.commits.iter().filter(|(key, value)| {
        key.topic == name && (value.topic_id.is_zero() || value.topic_id == id)
    });
    let commits = commits.map(|(key, value)| RestoredPosition {
        group: key.group_id.clone(),
        is_share: false,
        partition: key.partition,
        offset: value.offset,
        metadata: value.metadata.clone(),
    });
    let shared = saved.shared.iter().filter(|(key, _)| key.topic_id == id);
    let shared = shared.map(|(key, offset)| RestoredPosition {
        group: key.group_id.clone(),
        is_share: true,
        partition: key.partition,
        offset: *offset,
        metadata: String::new(),
    });
    let known = commits.chain(shared).filter(|it| it.offset >= Offset::ZERO);
    let limited = known.filter_map(|mut position| {
        let restored = offsets.get(usize::try_from(position.partition).ok()?)?;
        // Otherwise `auto.offset.reset=latest` would skip the whole partition. A job reports such a gap itself.
        if !position.group.starts_with(ID_PREFIX) {
            position.offset = position.offset.max(restored.start);
        }
        position.offset = position.offset.min(restored.end);
        Some(position)
    });
    limited.collect()
}
