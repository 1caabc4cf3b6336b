//! The controller's questions about a topic that grows, and this broker's answers. They travel as JSON.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::join_all;
use ottla_metadata::doubling::{KeySample, ParentReport, PartitionHold, ReaderReport};
use ottla_metadata::image::{MetadataImage, TopicImage};
use ottla_network::server::TopicUse;
use ottla_platform::work::blocking;
use ottla_protocol::extensions::growth::GrowthStatus;
use ottla_protocol::{Offset, TopicId};
use serde::{Deserialize, Serialize};

use super::parent_log::{sample_keys, unread_records};
use super::{idle_producers, readers};
use crate::context::BrokerContext;

/// A topic as the controller knows it. A broker whose metadata differs does not answer.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct TopicSize {
    pub(crate) topic_id: TopicId,
    pub(crate) partitions: usize,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) enum GrowthQuestion {
    /// Asks the group coordinators. During a hold, they also give their groups offsets in the new partitions.
    Readers(TopicSize),
    Parents(ParentQuestion),
    /// Announces the status of topics.
    Statuses(Vec<(TopicId, GrowthStatus)>),
}

/// Asks the leaders of the parents.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct ParentQuestion {
    pub(crate) topic: TopicSize,
    /// By parent, the offset of the slowest active group.
    pub(crate) positions: BTreeMap<i32, Offset>,
    /// Whether all brokers know the new partitions. Only then does a client that requests metadata get them for certain.
    pub(crate) is_known_everywhere: bool,
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct GrowthAnswer {
    pub(crate) readers: ReaderReport,
    pub(crate) parents: BTreeMap<i32, ParentReport>,
}

pub(crate) async fn answer(
    broker: &Arc<BrokerContext>,
    question: GrowthQuestion,
) -> Option<GrowthAnswer> {
    let (image, mut answer) = (broker.metadata_cache.current(), GrowthAnswer::default());
    match question {
        GrowthQuestion::Readers(size) => {
            answer.readers = readers::report(broker, &image, size.find(&image)?).await;
        }
        GrowthQuestion::Parents(question) => {
            answer.parents = report_parents(broker, question.topic.find(&image)?, &question).await;
        }
        GrowthQuestion::Statuses(statuses) => {
            let known = statuses.into_iter().filter(|it| image.is_growing(it.0));
            broker.statuses.growth.statuses.lock().extend(known);
        }
    }
    Some(answer)
}

impl TopicSize {
    fn find(self, image: &MetadataImage) -> Option<&TopicImage> {
        let topic = image.topic_by_id(self.topic_id)?;
        (topic.partitions.len() == self.partitions).then_some(topic)
    }
}

async fn report_parents(
    broker: &BrokerContext,
    topic: &TopicImage,
    question: &ParentQuestion,
) -> BTreeMap<i32, ParentReport> {
    let hold = PartitionHold::of(&topic.configs);
    if let Some(hold) = hold.as_ref().filter(|_| question.is_known_everywhere)
        && broker
            .statuses
            .growth
            .announced
            .lock()
            .insert(topic.id, hold.parents)
            != Some(hold.parents)
    {
        if hold.keeps_order {
            broker
                .statuses
                .growth
                .note_doubling(topic.id, broker.clock.monotonic());
            let image = broker.metadata_cache.current();
            if image.brokers().count() > 1 {
                let position = image
                    .brokers()
                    .take_while(|it| it.id != broker.node_id)
                    .count();
                tokio::spawn(idle_producers::refresh(
                    broker.metrics.connections.clone(),
                    position,
                ));
            }
        }
        for used in [TopicUse::Produce, TopicUse::Consume, TopicUse::Describe] {
            broker.metrics.connections.close_users_of(topic.id, used);
        }
    }
    let parents = match &hold {
        None => Vec::from_iter((0..).take(topic.partitions.len())),
        Some(hold) if hold.keeps_order => hold
            .held_partitions()
            .map(|it| hold.parent_of(it))
            .collect(),
        Some(_) => Vec::new(),
    };
    let led = parents.into_iter().filter_map(|number| {
        let partition = broker.partitions.find(topic.id, number).ok()?.partition;
        Some((
            number,
            partition.leading_epoch()?,
            partition,
            question.positions.get(&number).copied(),
        ))
    });
    let (led, count, takes_samples) = (Vec::from_iter(led), topic.partitions.len(), hold.is_none());
    let read = blocking(move || {
        Vec::from_iter(led.into_iter().map(|(number, epoch, partition, position)| {
            let report = ParentReport {
                unread: position.map(|it| unread_records(&partition, it)),
                sample: if takes_samples {
                    sample_keys(&partition, number as usize, count)
                } else {
                    KeySample::NoRecords
                },
                ..ParentReport::default()
            };
            (number, epoch, partition, report)
        }))
    });
    let parents = hold.map(|it| it.parents);
    let confirmed = read.await.unwrap_or_default().into_iter().map(
        async |(number, epoch, partition, mut report)| {
            // The timestamps of producers can be much older than their records.
            if let Some(unread) = report
                .unread
                .as_mut()
                .filter(|it| it.timestamp_ms.is_some())
            {
                let place = Some(((topic.id, number), unread.offset));
                let ages = broker.groups.lag_meter.ages(vec![place]).await;
                let written_ms = ages[0].map(|it| broker.clock.now_ms() - (it * 1000.0) as i64);
                unread.timestamp_ms = unread.timestamp_ms.max(written_ms);
            }
            let progress = broker
                .statuses
                .growth
                .searches
                .lock()
                .get(&(topic.id, number))
                .copied();
            if let Some(progress) =
                progress.filter(|it| (Some(it.parents), it.epoch) == (parents, epoch))
            {
                (report.cut, report.stale_producer) = (progress.cut, progress.stale_producer);
            }
            // A former leader has not seen what producers have sent to the new one.
            let leads =
                partition.confirm_leadership().await && partition.leading_epoch() == Some(epoch);
            leads.then_some((number, report))
        },
    );
    join_all(Vec::from_iter(confirmed))
        .await
        .into_iter()
        .flatten()
        .collect()
}
