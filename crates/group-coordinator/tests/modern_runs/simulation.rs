//! A coordinator with one consumer group and one streams group, the course of a run, and its checks.

use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_group_coordinator::common::assignment::TaskRole;
use ottla_group_coordinator::common::cluster::ClusterFacts;
use ottla_group_coordinator::common::topics::TopicFacts;
use ottla_group_coordinator::config::GroupConfig;
use ottla_group_coordinator::machine::{GroupInput, GroupReply, GroupStateMachine};
use ottla_group_coordinator::operations::PatternsResolved;
use ottla_group_coordinator::record::{self, GroupRecord};
use ottla_group_coordinator::state::GroupCoordinatorState;
use ottla_protocol::TopicId;
use ottla_statemachine::RunnerLimits;
use ottla_statemachine::harness::{RequestOutcome, StateMachineHarness, TestRandom};
use uuid::Uuid;

use super::requests::{self, CONSUMERS, MEMBERS, STREAMS, TIMEOUT_MS};

const PARTITIONS_OF_A: usize = 4;
/// Heartbeats of each member without faults: for more than two sessions.
const CALM_ROUNDS: usize = 24;
const HEARTBEAT_MS: i64 = 5_000;

pub(crate) struct ModernSimulation {
    machine: StateMachineHarness<GroupStateMachine>,
    facts: ClusterFacts,
    random: TestRandom,
}

fn persist(record: &GroupRecord) -> GroupRecord {
    let encoded = record::encode(record);
    let decoded = record::decode(encoded.key.as_deref(), encoded.value.as_deref());
    decoded.unwrap().unwrap()
}

impl ModernSimulation {
    pub(crate) fn new(seed: u64) -> Self {
        let state = GroupCoordinatorState::new(Arc::new(GroupConfig::default()));
        let mut world = Self {
            machine: StateMachineHarness::new(state, RunnerLimits::default(), persist),
            facts: ClusterFacts::default(),
            random: TestRandom::new(seed),
        };
        world.facts.default_settings.standby_replicas = 1;
        world.create_topic("a", 1, PARTITIONS_OF_A);
        world.create_topic("changelog", 2, PARTITIONS_OF_A);
        world.tell_facts();
        world
    }

    pub(crate) fn run_with_faults(&mut self, steps: u64) {
        for _ in 0..steps {
            let (machine, random) = (&mut self.machine, &mut self.random);
            match random.below(40) {
                0..12 => _ = machine.submit(requests::odd_consumer(machine.state(), random)),
                12..20 => _ = machine.submit(requests::odd_streams(machine.state(), random)),
                20..27 => _ = machine.submit(requests::classic(machine.state(), random)),
                27..33 => machine.commit(1 + random.below(8)),
                33..38 => machine.advance_ms(*random.pick(&[1, 500, 2_000, 5_000, 20_000])),
                38 => {
                    machine.lose_leader(random.below(8));
                    self.tell_facts();
                }
                _ => self.replace_topic_b(),
            }
            self.resolve_patterns();
            self.assert_one_owner();
        }
    }

    /// Members keep their subscriptions, and those that the log does not know join: only the first
    /// that is not static must, since each brings a new assignment, which would hide a stuck group.
    pub(crate) fn run_without_faults(&mut self) {
        for _ in 0..CALM_ROUNDS {
            for member_id in MEMBERS {
                let consumer = requests::consumer(self.machine.state(), member_id);
                if consumer.sender.member_epoch > 0 || member_id == MEMBERS[1] {
                    self.machine
                        .submit(GroupInput::ConsumerHeartbeat(Box::new(consumer)));
                }
                let streams = requests::streams(self.machine.state(), member_id);
                if streams.sender.member_epoch > 0 || member_id == MEMBERS[1] {
                    self.machine
                        .submit(GroupInput::StreamsHeartbeat(Box::new(streams)));
                }
                self.machine.commit_all();
                self.resolve_patterns();
                self.assert_one_owner();
            }
            self.machine.advance_ms(HEARTBEAT_MS);
        }
    }

    pub(crate) fn assert_stable(&self) {
        let state = self.machine.state();
        let group = state.group(CONSUMERS).unwrap().consumer().unwrap();
        assert!(group.is_reconciled(), "stuck: {group:#?}");
        let subscriptions = group.members().values().map(|it| &it.subscription);
        let names = subscriptions.flat_map(|it| it.topics.iter().chain([&it.pattern]));
        let topics = names.filter_map(|it| self.facts.topics.by_name(it));
        let wanted = topics.flat_map(|it| (0..it.partition_count).map(|number| (it.id, number)));
        let currents = Vec::from_iter(group.members().keys().map(|it| group.current(it)));
        let held = currents.iter().flat_map(|it| it.held()).copied();
        assert_eq!(BTreeSet::from_iter(held), wanted.collect(), "{group:#?}");

        let group = state.group(STREAMS).unwrap().streams().unwrap();
        assert!(group.is_reconciled(), "stuck: {group:#?}");
        let currents = Vec::from_iter(group.members().keys().map(|it| group.current(it)));
        let held = currents.iter().flat_map(|it| it.held());
        let active = held.filter(|(role, _)| *role == TaskRole::Active);
        assert_eq!(active.count(), PARTITIONS_OF_A, "{group:#?}");
    }

    /// All members go silent. Only the timer of the offsets' retention stays.
    pub(crate) fn assert_nothing_stays(&mut self) {
        for _ in 0..3 {
            self.machine.advance_ms(TIMEOUT_MS.into());
        }
        let runner = self.machine.runner();
        assert_eq!(runner.volatile_state().group_count(), 0);
        assert_eq!(runner.timer_count(), 1);
    }

    fn assert_one_owner(&self) {
        let state = self.machine.state();
        if let Some(group) = state.group(CONSUMERS).and_then(|it| it.consumer()) {
            let mut held = BTreeSet::new();
            for current in group.members().keys().map(|it| group.current(it)) {
                assert!(current.held().all(|it| held.insert(*it)), "{group:#?}");
            }
        }
        if let Some(group) = state.group(STREAMS).and_then(|it| it.streams()) {
            let mut held = BTreeSet::new();
            for current in group.members().keys().map(|it| group.current(it)) {
                let mut active = current.held().filter(|it| it.0 == TaskRole::Active);
                assert!(active.all(|it| held.insert(it.clone())), "{group:#?}");
            }
        }
    }

    /// Does the jobs in the replies. An expression here is the name of a topic.
    fn resolve_patterns(&mut self) {
        for completed in self.machine.take_completed() {
            let RequestOutcome::Reply(GroupReply::ConsumerHeartbeat(Ok(reply))) = completed.outcome
            else {
                continue;
            };
            if let Some(job) = reply.pattern_job {
                let topics = job.patterns.iter().map(|pattern| {
                    let found = self.facts.topics.by_name(pattern).map(|_| pattern.clone());
                    (pattern.clone(), found.into_iter().collect())
                });
                let topics = topics.collect();
                let resolved = PatternsResolved { job, topics };
                self.machine.submit(GroupInput::PatternsResolved(resolved));
            }
        }
    }

    /// Deletes it, and mostly creates it again with another id and size.
    fn replace_topic_b(&mut self) {
        if let Some(id) = self.facts.topics.by_name("b").map(|it| it.id) {
            self.facts.topics.remove(id);
        }
        if !self.random.once_in(3) {
            let (id, partitions) = (self.random.next_u64(), 1 + self.random.below(3));
            self.create_topic("b", id, partitions);
        }
        self.tell_facts();
    }

    fn create_topic(&mut self, name: &str, id: u64, partitions: usize) {
        let id = TopicId(Uuid::from_u128(id.into()));
        let topic = TopicFacts::new(id, name.into(), partitions.try_into().unwrap());
        self.facts.topics.insert(topic);
    }

    fn tell_facts(&mut self) {
        let facts = Arc::new(self.facts.clone());
        self.machine.inform(GroupInput::Cluster(facts));
    }
}
