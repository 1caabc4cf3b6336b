//! ConsumerGroupHeartbeat and StreamsGroupHeartbeat, in the terms that their members share.

use ottla_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use ottla_protocol::messages::streams_group_heartbeat::{
    Subtopology, TaskIds, TopicInfo, Topology,
};
use ottla_protocol::messages::{
    ConsumerGroupHeartbeatRequest, StreamsGroupHeartbeatRequest, TopicName,
};

use super::group::{TIMEOUT_MS, TOPICS, Unit, Units, by_topic, group_id, text};
use super::link::REQUEST_MAX;
use super::member::Member;
use crate::world::swarm::GroupKind;

const VERSION: i16 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Subscription {
    /// The positions of the topics that it comes to.
    pub(super) topics: &'static [usize],
    /// If there is none, the topics are named.
    pattern: Option<&'static str>,
    assignor: Option<&'static str>,
}

impl Subscription {
    pub(super) const ALL: [Subscription; 8] = [
        Subscription::of(&[0, 1], None, None),
        Subscription::of(&[0, 1], None, Some("uniform")),
        Subscription::of(&[0, 1], None, Some("range")),
        Subscription::of(&[0], None, None),
        Subscription::of(&[1], None, Some("range")),
        Subscription::of(&[0, 1], Some("in-.*"), None),
        Subscription::of(&[1], Some("in-[b-z]"), None),
        Subscription::of(&[], Some("nothing-.*"), None),
    ];

    const fn of(
        topics: &'static [usize],
        pattern: Option<&'static str>,
        assignor: Option<&'static str>,
    ) -> Subscription {
        Subscription {
            topics,
            pattern,
            assignor,
        }
    }
}

/// What is `None` has not changed.
#[derive(Default)]
pub(super) struct HeartbeatFields<'a> {
    pub(super) is_full: bool,
    pub(super) subscription: Option<Subscription>,
    pub(super) owned: Option<&'a Units>,
}

pub(super) struct HeartbeatAnswer {
    pub(super) error_code: i16,
    pub(super) epoch: i32,
    pub(super) assigned: Option<Units>,
}

/// `None` if there is no response.
pub(super) async fn send(
    member: &mut Member,
    fields: HeartbeatFields<'_>,
) -> Option<HeartbeatAnswer> {
    let timeout_ms = if fields.is_full {
        TIMEOUT_MS.into()
    } else {
        -1
    };
    match member.group.kind {
        GroupKind::Streams => send_streams(member, fields, timeout_ms).await,
        GroupKind::Consumer | GroupKind::Migrating => {
            send_consumer(member, fields, timeout_ms).await
        }
    }
}

async fn send_consumer(
    member: &mut Member,
    fields: HeartbeatFields<'_>,
    rebalance_timeout_ms: i32,
) -> Option<HeartbeatAnswer> {
    let ids = member.group.topic_ids.clone();
    let owned = fields.owned.map(|units| {
        let topics = by_topic(units, false).into_iter().map(|(topic, numbers)| {
            TopicPartitions::default()
                .with_topic_id(ids[topic].0)
                .with_partitions(numbers)
        });
        topics.collect()
    });
    let subscription = fields.subscription;
    let names = subscription.map(|it| {
        let named = it.topics.iter().filter(|_| it.pattern.is_none());
        named.map(|it| TopicName(text(TOPICS[*it].0))).collect()
    });
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(group_id())
        .with_member_id(member.id.clone())
        .with_member_epoch(member.epoch)
        .with_instance_id(member.instance_id.clone())
        .with_rebalance_timeout_ms(rebalance_timeout_ms)
        .with_subscribed_topic_names(names)
        .with_subscribed_topic_regex(subscription.map(|it| text(it.pattern.unwrap_or_default())))
        .with_server_assignor(subscription.and_then(|it| it.assignor).map(text))
        .with_topic_partitions(owned);
    let response = member.call(&request, VERSION, REQUEST_MAX).await?;
    let assigned = response.assignment.map(|assignment| {
        let units = assignment.topic_partitions.into_iter().flat_map(|it| {
            let topic = ids.iter().position(|id| id.0 == it.topic_id);
            let topic = topic.expect("only topics of the subscription are assigned");
            it.partitions
                .into_iter()
                .map(move |it| Unit::active(topic, it))
        });
        units.collect()
    });
    Some(HeartbeatAnswer {
        error_code: response.error_code,
        epoch: response.member_epoch,
        assigned,
    })
}

async fn send_streams(
    member: &mut Member,
    fields: HeartbeatFields<'_>,
    rebalance_timeout_ms: i32,
) -> Option<HeartbeatAnswer> {
    let process = member.group.process_of(member.number);
    let request = StreamsGroupHeartbeatRequest {
        group_id: group_id(),
        member_id: member.id.clone(),
        member_epoch: member.epoch,
        instance_id: member.instance_id.clone(),
        rebalance_timeout_ms,
        topology: (member.epoch == 0).then(topology),
        active_tasks: fields.owned.map(|it| task_ids(it, false)),
        standby_tasks: fields.owned.map(|it| task_ids(it, true)),
        warmup_tasks: fields.owned.map(|_| Vec::new()),
        process_id: fields.is_full.then(|| text(format!("process-{process}"))),
        ..StreamsGroupHeartbeatRequest::default()
    };
    let response = member.call(&request, VERSION, REQUEST_MAX).await?;
    let tasks = response.active_tasks.zip(response.standby_tasks);
    let assigned = tasks.map(|(active, standby)| units(active, false).chain(units(standby, true)));
    Some(HeartbeatAnswer {
        error_code: response.error_code,
        epoch: response.member_epoch,
        assigned: assigned.map(Iterator::collect),
    })
}

/// A subtopology for each topic. The first has a changelog, which the brokers have to create.
fn topology() -> Topology {
    let subtopologies = TOPICS.iter().enumerate().map(|(position, (name, _))| {
        let changelog = (position == 0).then(|| TopicInfo {
            name: text("changelog"),
            replication_factor: 1,
            ..TopicInfo::default()
        });
        Subtopology {
            subtopology_id: text(position.to_string()),
            source_topics: vec![text(*name)],
            state_changelog_topics: changelog.into_iter().collect(),
            ..Subtopology::default()
        }
    });
    Topology {
        subtopologies: subtopologies.collect(),
        ..Topology::default()
    }
}

fn task_ids(units: &Units, is_standby: bool) -> Vec<TaskIds> {
    let topics = by_topic(units, is_standby).into_iter();
    let ids = topics.map(|(topic, partitions)| TaskIds {
        subtopology_id: text(topic.to_string()),
        partitions,
        ..TaskIds::default()
    });
    ids.collect()
}

fn units(tasks: Vec<TaskIds>, is_standby: bool) -> impl Iterator<Item = Unit> {
    tasks.into_iter().flat_map(move |ids| {
        let topic = ids.subtopology_id.parse().expect("it is of the topology");
        ids.partitions.into_iter().map(move |partition| Unit {
            topic,
            partition,
            is_standby,
        })
    })
}
