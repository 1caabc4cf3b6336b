//! The hosts of both clusters, and the faults that are injected while the operator works.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ottla_broker::node::{Node, NodeOptions};
use ottla_links::LinkService;
use ottla_platform::seed::{Random, mix};
use tokio::time::sleep;
use turmoil::Sim;

use super::operator;
use crate::history::RunHistory;
use crate::link_history::LinkHistory;
use crate::oracle::judge;
use crate::world::broker::{BROKERS, config_of, node_options};
use crate::world::nemesis::BrokerHandle;
use crate::world::run::{RunReport, SHORT_RUN_STEP, simulation};
use crate::world::store::SharedStore;
use crate::world::trace::{self, RunTrace};

/// The longest fault, and the longest pause between two.
const FAULT_MS_MAX: u64 = 3_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Region {
    /// The first primary.
    East,
    West,
}

impl Region {
    pub(super) fn other(self) -> Region {
        if self == Region::East {
            Region::West
        } else {
            Region::East
        }
    }

    pub(super) fn hosts(self) -> Vec<String> {
        let letter = if self == Region::East { 'e' } else { 'w' };
        (1..=BROKERS).map(|it| format!("{letter}{it}")).collect()
    }
}

/// What the operator and the faults share.
#[derive(Default)]
pub(super) struct Stage {
    pub(super) has_faults: Cell<bool>,
    /// All brokers of the east are down while this is set.
    pub(super) is_east_lost: Cell<bool>,
    pub(super) history: RefCell<LinkHistory>,
    /// When the application began the transaction for each of its positions.
    pub(super) begun_at: RefCell<BTreeMap<i64, tokio::time::Instant>>,
    /// The application's offset after the first switchover, if it had one.
    pub(super) switched_position: OnceCell<Option<i64>>,
}

enum Fault {
    Killed(Vec<String>),
    Interrupted,
}

struct Regions {
    sim: Sim<'static>,
    random: Random,
    handles: BTreeMap<String, BrokerHandle>,
    stage: Rc<Stage>,
    fault_count: u32,
}

pub(in crate::world) fn run(seed: u64) -> RunReport {
    let mut regions = Regions::new(seed);
    regions.sim.client(
        "operator",
        operator::run(Rc::clone(&regions.stage), seed.is_multiple_of(2)),
    );
    let stuck = Vec::from_iter(regions.run_with_faults().err().map(|it| it.to_string()));
    let history = RunHistory {
        links: regions.stage.history.take(),
        corruption_reports: trace::take_corruption_reports(),
        stuck,
        ..RunHistory::default()
    };
    let report = RunReport {
        violations: judge(&history).iter().map(ToString::to_string).collect(),
        simulated_time: regions.sim.elapsed(),
        fault_count: regions.fault_count,
        acknowledged_records: history.links.acknowledged.len(),
        group: None,
        queue: None,
        trace: RunTrace {
            events: 0,
            checksum: 0,
        },
    };
    trace::ignoring_logs(|| drop(regions));
    report
}

impl Regions {
    fn new(seed: u64) -> Regions {
        let (mut sim, mut random, mut handles) = (
            simulation(seed, SHORT_RUN_STEP),
            Random::new(mix(seed ^ 2)),
            BTreeMap::new(),
        );
        for region in [Region::East, Region::West] {
            for (broker, host) in (1..).zip(region.hosts()) {
                let handle = BrokerHandle::new(random.next_u64(), true, SharedStore::default());
                handles.insert(host.clone(), handle.clone());
                sim.host(host.clone(), move || {
                    run_host(region, broker, host.clone(), handle.clone())
                });
            }
        }
        Regions {
            sim,
            random,
            handles,
            stage: Rc::default(),
            fault_count: 0,
        }
    }

    /// Injects one fault at a time until the operator is done.
    fn run_with_faults(&mut self) -> turmoil::Result {
        let (mut fault, mut next_at, mut is_east_down) = (None, Duration::ZERO, false);
        while !self.sim.step()? {
            trace::set_time(self.sim.elapsed());
            if self.stage.is_east_lost.get() != is_east_down {
                fault.take().into_iter().for_each(|it| self.undo(it));
                is_east_down = !is_east_down;
                if is_east_down {
                    Region::East.hosts().iter().for_each(|it| self.kill(it))
                } else {
                    self.undo(Fault::Killed(Region::East.hosts()))
                }
            } else if self.sim.elapsed() >= next_at {
                next_at =
                    self.sim.elapsed() + Duration::from_millis(self.random.below(FAULT_MS_MAX));
                match fault.take() {
                    Some(fault) => self.undo(fault),
                    None if self.stage.has_faults.get() => fault = Some(self.inject(is_east_down)),
                    None => {}
                }
            }
        }
        Ok(())
    }

    fn inject(&mut self, is_east_down: bool) -> Fault {
        if !is_east_down && self.random.chance(1, 4) {
            tracing::info!("Fault: the connections between the clusters are interrupted");
            self.fault_count += 1;
            pairs().for_each(|(one, other)| self.sim.hold(one, other));
            return Fault::Interrupted;
        }
        let region = if is_east_down || self.random.chance(2, 3) {
            Region::West
        } else {
            Region::East
        };
        let mut hosts = region.hosts();
        if !self.random.chance(1, 5) {
            hosts = vec![hosts.swap_remove(self.random.below(hosts.len() as u64) as usize)];
        }
        hosts.iter().for_each(|it| self.kill(it));
        Fault::Killed(hosts)
    }

    fn undo(&mut self, fault: Fault) {
        tracing::info!("The fault ends");
        match fault {
            Fault::Killed(hosts) => hosts.into_iter().for_each(|it| self.sim.bounce(it)),
            Fault::Interrupted => pairs().for_each(|(one, other)| self.sim.release(one, other)),
        }
    }

    fn kill(&mut self, host: &str) {
        let (disk, loses_power) = (&self.handles[host].disk, self.random.chance(1, 2));
        tracing::info!(host, loses_power, "Fault: the broker is killed");
        self.fault_count += 1;
        disk.cut_power();
        trace::ignoring_logs(|| self.sim.crash(host));
        if loses_power {
            disk.power_on()
        } else {
            disk.restart_process()
        }
    }
}

/// Each host of one cluster with each of the other.
fn pairs() -> impl Iterator<Item = (String, String)> {
    Region::East.hosts().into_iter().flat_map(|east| {
        Region::West
            .hosts()
            .into_iter()
            .map(move |west| (east.clone(), west))
    })
}

async fn run_host(
    region: Region,
    broker: i32,
    host: String,
    handle: BrokerHandle,
) -> turmoil::Result {
    // A host starts at the beginning of a step, so that its clock is right.
    sleep(Duration::from_millis(1)).await;
    handle.conditions.apply_here();
    let set = [
        "offsets.topic.num.partitions=1",
        "transaction.state.log.num.partitions=1",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
        "broker.session.timeout.ms=3000",
    ];
    let config = config_of(
        broker,
        &host,
        &region.hosts(),
        set.map(str::to_owned).to_vec(),
    );
    let service = LinkService {
        parse_schemas: |_| Err("the simulator has no schema registry".to_owned()),
    };
    let node = Node::start(NodeOptions {
        services: vec![Box::new(service)],
        ..node_options(config, &handle)
    })
    .await;
    let reason = match node {
        Ok(node) => node.failed().await,
        Err(error) => error.to_string(),
    };
    Err(format!("{host} failed: {reason}").into())
}
