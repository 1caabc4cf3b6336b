//! The requests of members: those that follow from what the log says about them, and changes that
//! make them odd or invalid.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_group_coordinator::common::assignment::{TaskRole, group_by_key};
use ottla_group_coordinator::machine::GroupInput;
use ottla_group_coordinator::operations::{
    ConsumerHeartbeat, Heartbeat, HeartbeatSender, JOIN_EPOCH, JoinGroup, MemberProtocol,
    StreamsHeartbeat, SyncGroup,
};
use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_group_coordinator::topology::{InternalTopic, Subtopology, Topology};
use ottla_protocol::TopicId;
use ottla_protocol::fields::FieldWriter;
use ottla_statemachine::harness::TestRandom;
use uuid::Uuid;

pub(crate) const CONSUMERS: &str = "consumers";
pub(crate) const STREAMS: &str = "streams";
pub(crate) const MEMBERS: [&str; 4] = ["m0", "m1", "m2", "m3"];
pub(crate) const TIMEOUT_MS: i32 = 45_000;

fn sender(group_id: &str, member_id: &str, member_epoch: i32) -> HeartbeatSender {
    HeartbeatSender {
        group_id: group_id.to_owned(),
        member_id: member_id.to_owned(),
        member_epoch: member_epoch.max(JOIN_EPOCH),
        instance_id: (member_id == MEMBERS[0]).then(|| "instance".to_owned()),
        rebalance_timeout_ms: TIMEOUT_MS,
        ..HeartbeatSender::default()
    }
}

/// Joins, subscribed to "a", or reports that the member has just what it is assigned.
pub(crate) fn consumer(state: &GroupCoordinatorState, member_id: &str) -> ConsumerHeartbeat {
    let group = state.group(CONSUMERS).and_then(|it| it.consumer());
    let current = group.map(|it| it.current(member_id)).unwrap_or_default();
    let sender = sender(CONSUMERS, member_id, current.epoch);
    let joins = sender.member_epoch == JOIN_EPOCH;
    ConsumerHeartbeat {
        sender,
        topics: joins.then(|| BTreeSet::from(["a".to_owned()])),
        owned: Some(group_by_key(current.assigned.keys().filter(|_| !joins))),
        ..ConsumerHeartbeat::default()
    }
}

/// The same for a streams group that reads "a". Two members share a process.
pub(crate) fn streams(state: &GroupCoordinatorState, member_id: &str) -> StreamsHeartbeat {
    let group = state.group(STREAMS).and_then(|it| it.streams());
    let current = group.map(|it| it.current(member_id)).unwrap_or_default();
    let sender = sender(STREAMS, member_id, current.epoch);
    let joins = sender.member_epoch == JOIN_EPOCH;
    let owned = TaskRole::ALL.map(|role| {
        let tasks = current.assigned.keys().filter(|it| !joins && it.0 == role);
        Some(group_by_key(tasks.map(|(_, task)| task)))
    });
    StreamsHeartbeat {
        sender,
        topology: joins.then(|| topology("a")),
        owned,
        process_id: Some((member_id < MEMBERS[2]).to_string()),
        ..StreamsHeartbeat::default()
    }
}

fn topology(source: &str) -> Arc<Topology> {
    let subtopology = Subtopology {
        id: "0".into(),
        source_topics: vec![source.to_owned()],
        state_changelog_topics: vec![InternalTopic {
            name: "changelog".to_owned(),
            ..InternalTopic::default()
        }],
        ..Subtopology::default()
    };
    Arc::new(Topology {
        epoch: 0,
        subtopologies: vec![subtopology],
    })
}

/// Changes one thing about the sender, in one request of three.
fn disturb(sender: &mut HeartbeatSender, random: &mut TestRandom) {
    match random.below(15) {
        0 => sender.member_epoch = *random.pick(&[-3, -2, -2, -1, -1, 0, i32::MAX, i32::MIN]),
        1 => sender.member_epoch -= 1,
        2 => {
            sender.instance_id = random
                .pick(&[None, Some("instance"), Some("")])
                .map(Into::into)
        }
        3 => sender.rebalance_timeout_ms = *random.pick(&[-1, 0, 1, i32::MAX, i32::MIN]),
        4 => sender.member_epoch = -1,
        _ => {}
    }
}

pub(crate) fn odd_consumer(state: &GroupCoordinatorState, random: &mut TestRandom) -> GroupInput {
    let mut heartbeat = consumer(state, MEMBERS[random.below(MEMBERS.len())]);
    disturb(&mut heartbeat.sender, random);
    match random.below(12) {
        0 | 1 => heartbeat.owned = None,
        2 => {
            heartbeat.owned = Some(vec![(
                TopicId(Uuid::from_u128(1)),
                vec![-1, 0, 0, i32::MAX],
            )])
        }
        3 | 4 => {
            let topics = ["a", "b", "missing"]
                .into_iter()
                .filter(|_| random.once_in(2));
            heartbeat.topics = Some(topics.map(Into::into).collect());
        }
        5 | 6 => heartbeat.pattern = Some((*random.pick(&["", "a", "b", "none", "("])).into()),
        7 => heartbeat.assignor = Some((*random.pick(&["range", "uniform", ""])).into()),
        8 if random.once_in(4) => heartbeat.sender.group_id = STREAMS.to_owned(),
        _ => {}
    }
    // An empty group would keep this type, and with it the members of the other away.
    if heartbeat.sender.group_id == STREAMS && state.group(STREAMS).is_none() {
        heartbeat.sender.group_id = CONSUMERS.to_owned();
    }
    GroupInput::ConsumerHeartbeat(Box::new(heartbeat))
}

pub(crate) fn odd_streams(state: &GroupCoordinatorState, random: &mut TestRandom) -> GroupInput {
    let mut heartbeat = streams(state, MEMBERS[random.below(MEMBERS.len())]);
    disturb(&mut heartbeat.sender, random);
    let subtopology = Arc::from(*random.pick(&["0", "1"]));
    let number = *random.pick(&[-1, 0, 1, i32::MAX]);
    match random.below(12) {
        0 | 1 => heartbeat.owned = Default::default(),
        2 => heartbeat.owned[random.below(3)] = Some(vec![(subtopology, vec![number, 0])]),
        3 => heartbeat.owned[random.below(3)] = None,
        4 => {
            let offset = *random.pick(&[i64::MIN, -1, 7, i64::MAX]);
            heartbeat.task_offsets = Some(vec![((subtopology, number), offset)]);
        }
        5 if state.group(STREAMS).is_some() => heartbeat.topology = Some(topology("b")),
        _ => {}
    }
    GroupInput::StreamsHeartbeat(Box::new(heartbeat))
}

/// A request of a classic member, which may have the id of one of the other protocol.
pub(crate) fn classic(state: &GroupCoordinatorState, random: &mut TestRandom) -> GroupInput {
    let HeartbeatSender {
        group_id,
        member_id,
        member_epoch: generation,
        instance_id,
        ..
    } = consumer(state, MEMBERS[random.below(MEMBERS.len())]).sender;
    match random.below(4) {
        0 => GroupInput::Heartbeat(Heartbeat {
            group_id,
            generation,
            member_id,
            instance_id,
        }),
        1 => GroupInput::SyncGroup(SyncGroup {
            group_id,
            generation,
            member_id,
            instance_id,
            protocol_type: None,
            protocol: None,
            assignments: Vec::new(),
        }),
        _ => GroupInput::JoinGroup(JoinGroup {
            version: *random.pick(&[3, 9]),
            group_id,
            member_id: if random.once_in(3) {
                String::new()
            } else {
                member_id
            },
            instance_id,
            client_id: "classic".to_owned(),
            client_host: String::new(),
            session_timeout_ms: TIMEOUT_MS,
            rebalance_timeout_ms: TIMEOUT_MS,
            protocol_type: "consumer".to_owned(),
            protocols: vec![classic_protocol(random)],
            member_uuid: Uuid::from_u128(random.next_u64().into()),
        }),
    }
}

/// A subscription to "a", with any of its partitions as owned.
fn classic_protocol(random: &mut TestRandom) -> MemberProtocol {
    let owned: Vec<i32> = (0..4).filter(|_| random.once_in(3)).collect();
    let mut to = FieldWriter::with_capacity(64);
    to.i16(1);
    to.old_array(&["a"], |to, it| to.old_string(it));
    to.i32(-1);
    to.old_array(&["a"], |to, topic| {
        to.old_string(topic);
        to.old_array(&owned, |to, it| to.i32(*it));
    });
    MemberProtocol {
        name: "any".to_owned(),
        metadata: to.into_bytes().into(),
    }
}
