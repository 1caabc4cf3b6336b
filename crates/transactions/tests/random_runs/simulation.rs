//! Simulated producers, a marker sender and a transaction coordinator, with faults.

use std::collections::BTreeMap;

use ottla_protocol::ErrorCode;
use ottla_statemachine::RunnerLimits;
use ottla_statemachine::harness::{RequestOutcome, StateMachineHarness, TestRandom};
use ottla_transactions::config::TransactionConfig;
use ottla_transactions::machine::{TransactionInput, TransactionReply, TransactionStateMachine};
use ottla_transactions::operations::{
    AddPartitions, EndTransaction, InitProducerId, ListTransactions, MarkersWritten,
    PreparedTransaction, ProducerIdAndEpoch, TransactionRequestError, VerifyPartitions,
};
use ottla_transactions::record::{TransactionRecord, decode, encode};
use ottla_transactions::state::TransactionCoordinatorState;

use super::invariants::TransactionInvariants;

const IDS: [&str; 3] = ["a", "b", "c"];
const TIMEOUT_MS: i32 = 20_000;

/// A producer with a transactional id; several may have the same.
#[derive(Clone, Debug)]
struct SimulatedProducer {
    id: &'static str,
    /// The producer id and epoch that it believes to have.
    producer: Option<ProducerIdAndEpoch>,
    /// Its `transaction.version`.
    version: i16,
}

/// The sender of a request, with the request if it is a producer's.
#[derive(Clone, Debug)]
enum SimulatedRequest {
    Producer(usize, TransactionInput),
    MarkerSender,
    Other,
}

pub(crate) struct TransactionSimulation {
    pub(crate) machine: StateMachineHarness<TransactionStateMachine>,
    promises: TransactionInvariants,
    clients: Vec<SimulatedProducer>,
    pending: BTreeMap<u64, SimulatedRequest>,
    /// Prepared transactions whose markers are not written yet.
    to_mark: Vec<PreparedTransaction>,
    is_taking: bool,
    fresh: i64,
    version: i16,
}

fn persist(record: &TransactionRecord) -> TransactionRecord {
    let encoded = encode(record);
    decode(encoded.key.as_deref(), encoded.value.as_deref())
        .unwrap()
        .unwrap()
}

impl TransactionSimulation {
    pub(crate) fn new(seed: u64) -> Self {
        let config = TransactionConfig {
            id_expiration_ms: 120_000,
            expiry_interval_ms: 17_000,
            abort_interval_ms: 5_000,
            ..TransactionConfig::default()
        };
        // The cluster's `transaction.version`; clients have the same or an older one.
        let version = if seed.is_multiple_of(3) { 1 } else { 2 };
        let clients = (0..6).map(|index: usize| SimulatedProducer {
            id: IDS[index % IDS.len()],
            producer: None,
            version: if index.is_multiple_of(2) { version } else { 0 },
        });
        Self {
            machine: StateMachineHarness::new(
                TransactionCoordinatorState::new(config),
                RunnerLimits::default(),
                persist,
            ),
            promises: TransactionInvariants::default(),
            clients: clients.collect(),
            pending: BTreeMap::new(),
            to_mark: Vec::new(),
            is_taking: false,
            fresh: 100,
            version,
        }
    }

    /// Producers act, markers are written, commits lag, leaders are lost and clients restart, all
    /// at random.
    pub(crate) fn run_with_faults(&mut self, random: &mut TestRandom, steps: u64) {
        for _ in 0..steps {
            match random.below(40) {
                0..18 => {
                    let index = random.below(self.clients.len());
                    self.act(index, random);
                }
                18..21 => self.take(),
                21..24 => self.mark(random),
                24..33 => self.machine.commit(1 + random.below(3)),
                33..37 => {
                    let passed = random.below(9_000);
                    self.machine.advance_ms(i64::try_from(passed).unwrap());
                }
                37 => {
                    self.machine.lose_leader(random.below(3));
                    // The marker sender of the old leader may continue for a while.
                    self.is_taking = false;
                    if random.once_in(2) {
                        self.to_mark.clear();
                    }
                }
                _ => {
                    // The client restarts and has lost its producer id.
                    let index = random.below(self.clients.len());
                    self.clients[index].producer = None;
                }
            }
            self.deliver_replies();
        }
    }

    /// No faults and no new transactions; markers are written.
    pub(crate) fn run_without_faults(&mut self, random: &mut TestRandom) {
        for _ in 0..60 {
            self.take();
            self.machine.commit_all();
            self.deliver_replies();
            while !self.to_mark.is_empty() {
                self.mark(random);
            }
            self.machine.commit_all();
            self.deliver_replies();
            self.machine.advance_ms(1_000);
        }
        self.machine.commit_all();
        self.deliver_replies();
    }

    pub(crate) fn assert_idle(&self) {
        for (id, transaction) in self.machine.state().iter() {
            assert!(
                transaction.phase.is_idle(),
                "{id} is stuck: {transaction:?}"
            );
        }
        // The marker sender always has a request waiting.
        assert!(
            self.machine.runner().pending_count() <= 1,
            "a request was never answered"
        );
    }

    fn act(&mut self, index: usize, random: &mut TestRandom) {
        let input = self.request(index, random);
        let pending = SimulatedRequest::Producer(index, input.clone());
        let request_id = self.machine.submit(input);
        self.pending.insert(request_id, pending);
    }

    fn request(&mut self, index: usize, random: &mut TestRandom) -> TransactionInput {
        let client = self.clients[index].clone();
        let transactional_id = client.id.to_owned();
        let Some(producer) = client.producer else {
            return self.init(&client, None);
        };
        match random.below(12) {
            0 => self.init(&client, Some(producer)),
            1..5 => TransactionInput::AddPartitions(AddPartitions {
                transactional_id,
                producer,
                partitions: some_partitions(random),
                client_version: client.version,
                server_version: self.version,
                waits_for_completion: random.once_in(2),
                is_stale: random.once_in(10),
            }),
            5 => TransactionInput::VerifyPartitions(VerifyPartitions {
                transactional_id,
                producer,
                partitions: some_partitions(random),
                waits_for_completion: random.once_in(2),
            }),
            6 => TransactionInput::List(ListTransactions::default()),
            7 => TransactionInput::Describe { transactional_id },
            _ => self.end(&client, producer, random.once_in(2), None),
        }
    }

    fn init(
        &mut self,
        client: &SimulatedProducer,
        expected: Option<ProducerIdAndEpoch>,
    ) -> TransactionInput {
        TransactionInput::InitProducerId(InitProducerId {
            transactional_id: client.id.to_owned(),
            timeout_ms: TIMEOUT_MS,
            expected,
            fresh_producer_id: None,
            server_version: self.version,
            is_memory_full: false,
        })
    }

    fn end(
        &self,
        client: &SimulatedProducer,
        producer: ProducerIdAndEpoch,
        commits: bool,
        fresh_producer_id: Option<i64>,
    ) -> TransactionInput {
        TransactionInput::EndTransaction(EndTransaction {
            transactional_id: client.id.to_owned(),
            producer,
            commits,
            client_version: client.version,
            server_version: self.version,
            fresh_producer_id,
            is_stale: false,
        })
    }

    fn take(&mut self) {
        if !self.is_taking {
            let request_id = self.machine.submit(TransactionInput::TakePrepared);
            self.pending
                .insert(request_id, SimulatedRequest::MarkerSender);
            self.is_taking = true;
        }
    }

    /// Reports that all markers of one transaction are written, sometimes twice.
    fn mark(&mut self, random: &mut TestRandom) {
        if self.to_mark.is_empty() {
            return;
        }
        let index = random.below(self.to_mark.len());
        let decided = if random.once_in(8) {
            self.to_mark[index].clone()
        } else {
            self.to_mark.swap_remove(index)
        };
        let completed = MarkersWritten {
            transactional_id: decided.transactional_id,
            producer: decided.producer,
            server_version: self.version,
        };
        let request_id = self
            .machine
            .submit(TransactionInput::MarkersWritten(completed));
        self.pending.insert(request_id, SimulatedRequest::Other);
    }

    /// Delivers the replies, and checks the invariants.
    fn deliver_replies(&mut self) {
        self.promises.check_log(self.machine.records());
        for answer in self.machine.take_completed() {
            let pending = self.pending.remove(&answer.request_id);
            match (pending.unwrap_or(SimulatedRequest::Other), answer.outcome) {
                (SimulatedRequest::Producer(index, input), RequestOutcome::Reply(reply)) => {
                    self.handle_reply(index, input, reply);
                }
                (
                    SimulatedRequest::MarkerSender,
                    RequestOutcome::Reply(TransactionReply::TakePrepared(decided)),
                ) => {
                    self.is_taking = false;
                    assert!(!decided.is_empty());
                    let end = self.machine.runner().committed_end().0;
                    let committed = &self.machine.records()[..usize::try_from(end).unwrap()];
                    for one in decided {
                        self.promises.check_prepared(committed, &one);
                        self.to_mark.push(one);
                    }
                }
                (SimulatedRequest::MarkerSender, RequestOutcome::Lost | RequestOutcome::Busy) => {
                    self.is_taking = false
                }
                (SimulatedRequest::MarkerSender, other) => panic!("{other:?}"),
                (SimulatedRequest::Producer(..) | SimulatedRequest::Other, _) => {}
            }
        }
    }

    fn handle_reply(&mut self, index: usize, input: TransactionInput, reply: TransactionReply) {
        match reply {
            TransactionReply::InitProducerId(Err(TransactionRequestError::NeedsProducerId))
            | TransactionReply::EndTransaction(Err(TransactionRequestError::NeedsProducerId)) => {
                self.fresh += 1;
                let again = with_producer_id(input, self.fresh);
                let request_id = self.machine.submit(again.clone());
                self.pending
                    .insert(request_id, SimulatedRequest::Producer(index, again));
            }
            TransactionReply::InitProducerId(Ok(producer)) => {
                self.clients[index].producer = Some(producer)
            }
            TransactionReply::EndTransaction(Ok(producer)) if producer.id >= 0 => {
                self.clients[index].producer = Some(producer);
            }
            TransactionReply::InitProducerId(Err(TransactionRequestError::Error(error)))
            | TransactionReply::EndTransaction(Err(TransactionRequestError::Error(error))) => {
                self.rejected(index, error)
            }
            TransactionReply::AddPartitions(Err(error))
            | TransactionReply::VerifyPartitions(Err(error)) => {
                self.rejected(index, error);
            }
            _ => {}
        }
    }

    fn rejected(&mut self, index: usize, error: ErrorCode) {
        let expected = [
            ErrorCode::ConcurrentTransactions,
            ErrorCode::ProducerFenced,
            ErrorCode::InvalidProducerIdMapping,
            ErrorCode::InvalidTxnState,
            ErrorCode::NetworkException,
        ];
        assert!(expected.contains(&error), "{error:?}");
        if error == ErrorCode::ProducerFenced || error == ErrorCode::InvalidProducerIdMapping {
            self.clients[index].producer = None;
        }
    }
}

fn with_producer_id(input: TransactionInput, fresh: i64) -> TransactionInput {
    match input {
        TransactionInput::InitProducerId(init) => {
            TransactionInput::InitProducerId(InitProducerId {
                fresh_producer_id: Some(fresh),
                ..init
            })
        }
        TransactionInput::EndTransaction(end) => TransactionInput::EndTransaction(EndTransaction {
            fresh_producer_id: Some(fresh),
            ..end
        }),
        other => other,
    }
}

fn some_partitions(random: &mut TestRandom) -> Vec<(String, i32)> {
    let count = 1 + random.below(3);
    let partitions = (0..count).map(|_| {
        let topic = (*random.pick(&["t", "u"])).to_owned();
        (topic, i32::try_from(random.below(4)).unwrap())
    });
    partitions.collect()
}
