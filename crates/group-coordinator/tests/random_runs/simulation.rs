//! Simulated clients and a group coordinator, with faults.

use std::collections::BTreeMap;
use std::sync::Arc;

use ottla_group_coordinator::config::GroupConfig;
use ottla_group_coordinator::machine::{GroupInput, GroupStateMachine};
use ottla_group_coordinator::operations::{
    CompleteTransaction, DeleteGroups, DescribeGroup, JoinGroup, LeaveGroup, LeavingMember,
    ListGroups, OffsetCommit, OffsetCommitPartition, OffsetCommitTopic, OffsetDelete,
    OffsetDeleteTopic, OffsetFetch, SyncGroup, TopicNameAndId, TopicsDeleted,
};
use ottla_group_coordinator::record::{self, GroupRecord, TransactionalProducer};
use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_group_coordinator::volatile::GroupPhase;
use ottla_protocol::types::TopicId;
use ottla_protocol::{LeaderEpoch, Offset, ProducerEpoch};
use ottla_statemachine::RunnerLimits;
use ottla_statemachine::harness::{RequestOutcome, StateMachineHarness, TestRandom};

use super::client::{ConsumerAction, REBALANCE_MS, SESSION_MS, SimulatedConsumer};
use super::invariants;

const GROUPS: [&str; 2] = ["g", "h"];
/// How long a group needs to recover from all faults: a member without a response, a rebalance
/// without that member, a member without heartbeats, and another rebalance.
const CALM_S: i32 = 300 + 2 * (REBALANCE_MS + SESSION_MS) / 1000 + 60;

pub(crate) struct GroupSimulation {
    pub(crate) machine: StateMachineHarness<GroupStateMachine>,
    clients: Vec<SimulatedConsumer>,
    waiting_clients: BTreeMap<u64, usize>,
}

fn persist(record: &GroupRecord) -> GroupRecord {
    if let GroupRecord::TransactionMarker { .. } = record {
        return record.clone();
    }
    let encoded = record::encode(record);
    let decoded = record::decode(encoded.key.as_deref(), encoded.value.as_deref());
    let decoded = decoded.unwrap().unwrap();
    match record {
        GroupRecord::TransactionalOffset { producer, .. } => {
            record::into_transactional(decoded, *producer)
        }
        _ => decoded,
    }
}

impl GroupSimulation {
    pub(crate) fn new() -> Self {
        let config = GroupConfig {
            offsets_retention_ms: 60_000,
            offsets_retention_check_interval_ms: 7_000,
            ..GroupConfig::default()
        };
        let clients = (0..6).map(|index: usize| {
            let instance_id = index.is_multiple_of(3).then(|| format!("i{index}"));
            let version = if index == 1 { 3 } else { 9 };
            SimulatedConsumer::new(GROUPS[index % 2], instance_id, version)
        });
        Self {
            machine: StateMachineHarness::new(
                GroupCoordinatorState::new(Arc::new(config)),
                RunnerLimits::default(),
                persist,
            ),
            clients: clients.collect(),
            waiting_clients: BTreeMap::new(),
        }
    }

    /// Clients act, operators send requests, commits lag, leaders are lost and clients restart, all
    /// at random.
    pub(crate) fn run_with_faults(&mut self, random: &mut TestRandom, steps: u64) {
        for _ in 0..steps {
            match random.below(40) {
                0..16 => {
                    let index = random.below(self.clients.len());
                    self.act(index, random);
                }
                16..24 => {
                    let input = self.other_request(random);
                    self.machine.submit(input);
                }
                24..33 => self.machine.commit(1 + random.below(3)),
                33..37 => self
                    .machine
                    .advance_ms(i64::try_from(random.below(8_000)).unwrap()),
                37 => self.machine.lose_leader(random.below(3)),
                38 => {
                    let index = random.below(self.clients.len());
                    self.clients[index].reconnect();
                }
                _ => {
                    // The client restarts and has no member id.
                    let client = random.below(self.clients.len());
                    let client = &mut self.clients[client];
                    *client = SimulatedConsumer::new(
                        &client.group_id,
                        client.instance_id.clone(),
                        client.version,
                    );
                }
            }
            self.deliver_replies();
        }
    }

    /// No faults: clients follow the protocol.
    pub(crate) fn run_without_faults(&mut self, random: &mut TestRandom) {
        for _ in 0..CALM_S {
            for index in 0..self.clients.len() {
                for _ in 0..3 {
                    self.act(index, random);
                    self.machine.commit_all();
                    self.deliver_replies();
                }
            }
            self.machine.advance_ms(1_000);
            self.machine.commit_all();
            self.deliver_replies();
        }
    }

    pub(crate) fn assert_stable(&self) {
        for group_id in GROUPS {
            let group = self
                .machine
                .runner()
                .volatile_state()
                .group(group_id)
                .unwrap();
            assert_eq!(
                group.phase,
                GroupPhase::Stable,
                "{group_id} is stuck: {group:?}"
            );
            let of_group = self
                .clients
                .iter()
                .filter(|client| client.group_id == group_id);
            assert_eq!(group.members.len(), of_group.clone().count());
            for client in of_group {
                assert_eq!(client.next, ConsumerAction::Heartbeat, "{client:?}");
                assert_eq!(client.generation, group.generation);
                assert!(group.members.contains_key(&client.member_id));
            }
            let logged = self
                .machine
                .state()
                .group(group_id)
                .unwrap()
                .metadata()
                .unwrap();
            assert_eq!(logged.generation, group.generation);
        }
        assert_eq!(
            self.machine.runner().pending_count(),
            0,
            "a request was never answered"
        );
    }

    fn act(&mut self, index: usize, random: &mut TestRandom) {
        let client = &mut self.clients[index];
        let Some(input) = client.request(random) else {
            return;
        };
        let request_id = self.machine.submit(input);
        client.next = ConsumerAction::Wait;
        client.pending_request = Some(request_id);
        self.waiting_clients.insert(request_id, index);
    }

    /// Delivers the replies to the clients that still wait for them, and checks the invariants.
    fn deliver_replies(&mut self) {
        for answer in self.machine.take_completed() {
            let Some(index) = self.waiting_clients.remove(&answer.request_id) else {
                continue;
            };
            let client = &mut self.clients[index];
            if client.pending_request != Some(answer.request_id) {
                continue;
            }
            match answer.outcome {
                RequestOutcome::Reply(reply) => client.handle_reply(reply),
                RequestOutcome::Lost | RequestOutcome::Busy => client.reconnect(),
            }
        }
        invariants::check(self.machine.state(), self.machine.runner().volatile_state());
    }

    /// Requests that clients following the protocol do not send, including those of operators.
    fn other_request(&self, random: &mut TestRandom) -> GroupInput {
        let client = random.pick(&self.clients).clone();
        let group_id = (*random.pick(&GROUPS)).to_owned();
        match random.below(16) {
            0 => GroupInput::DescribeGroup(DescribeGroup { group_id }),
            1 => GroupInput::ListGroups(ListGroups::default()),
            2 => GroupInput::DeleteGroups(DeleteGroups {
                group_ids: vec![group_id],
            }),
            3 => GroupInput::OffsetFetch(OffsetFetch {
                group_id,
                member_id: None,
                member_epoch: -1,
                require_stable: true,
                topics: None,
            }),
            4 => GroupInput::OffsetDelete(OffsetDelete {
                group_id,
                topics: vec![partitions_of("t")],
            }),
            5 => {
                let topic_id = TopicId::ZERO;
                let topics = vec![TopicNameAndId {
                    name: "u".to_owned(),
                    topic_id,
                }];
                GroupInput::TopicsDeleted(TopicsDeleted { topics })
            }
            6 => GroupInput::LeaveGroup(LeaveGroup {
                group_id: client.group_id,
                members: vec![LeavingMember {
                    member_id: client.member_id,
                    instance_id: client.instance_id,
                }],
            }),
            // A client that uses another's ids, or that never returns.
            7 => GroupInput::JoinGroup(stray_join(&group_id, 9, random)),
            8 => GroupInput::JoinGroup(stray_join(&group_id, 3, random)),
            9 => GroupInput::JoinGroup(client.join(random)),
            10 => GroupInput::SyncGroup(SyncGroup {
                group_id: client.group_id,
                generation: client.generation,
                member_id: client.member_id,
                instance_id: None,
                protocol_type: None,
                protocol: None,
                assignments: Vec::new(),
            }),
            11 => GroupInput::OffsetCommit(commit(
                &SimulatedConsumer::new(&group_id, None, 9),
                random,
            )),
            12 => GroupInput::OffsetCommit(OffsetCommit {
                transaction: Some(producer(random)),
                ..commit(&SimulatedConsumer::new(&group_id, None, 9), random)
            }),
            13 => {
                let TransactionalProducer { id, epoch } = producer(random);
                GroupInput::CompleteTransaction(CompleteTransaction {
                    producer_id: id,
                    producer_epoch: epoch,
                    coordinator_epoch: LeaderEpoch(i32::try_from(random.below(2)).unwrap()),
                    commits: random.once_in(2),
                    epoch_per_transaction: random.once_in(2),
                })
            }
            _ => GroupInput::OffsetCommit(commit(&client, random)),
        }
    }
}

fn stray_join(group_id: &str, version: i16, random: &mut TestRandom) -> JoinGroup {
    let rebalance_timeout_ms = *random.pick(&[-1, 0, 1, REBALANCE_MS]);
    JoinGroup {
        rebalance_timeout_ms,
        ..SimulatedConsumer::new(group_id, None, version).join(random)
    }
}

/// One of two producers, in one of three epochs.
fn producer(random: &mut TestRandom) -> TransactionalProducer {
    TransactionalProducer {
        id: i64::try_from(random.below(2)).unwrap(),
        epoch: ProducerEpoch(i16::try_from(random.below(3)).unwrap()),
    }
}

fn partitions_of(name: &str) -> OffsetDeleteTopic {
    OffsetDeleteTopic {
        name: name.to_owned(),
        partitions: vec![0, 1],
    }
}

fn commit(client: &SimulatedConsumer, random: &mut TestRandom) -> OffsetCommit {
    let partitions = (0..1 + random.below(3)).map(|partition| OffsetCommitPartition {
        partition: i32::try_from(partition).unwrap(),
        offset: Offset(i64::try_from(random.below(1_000)).unwrap()),
        leader_epoch: LeaderEpoch(i32::try_from(random.below(3)).unwrap() - 1),
        metadata: random.once_in(2).then(|| "m".repeat(random.below(4_500))),
    });
    let partitions = partitions.collect();
    OffsetCommit {
        version: 9,
        group_id: client.group_id.clone(),
        generation: client.generation,
        member_id: client.member_id.clone(),
        instance_id: client.instance_id.clone(),
        transaction: None,
        retention_time_ms: if random.once_in(3) { 5_000 } else { -1 },
        is_memory_full: false,
        topics: vec![OffsetCommitTopic {
            name: (*random.pick(&["t", "u"])).to_owned(),
            topic_id: TopicId::ZERO,
            partitions,
        }],
    }
}
