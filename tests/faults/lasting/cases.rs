//! The cases: each single fault in turn, random faults under load, and a rolling upgrade with a cut link.

use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use futures::FutureExt;
use ottla_client::admin::{AclBinding, AclBindingFilter, PartitionReassignment};
use ottla_platform::seed::Random;
use ottla_protocol::NodeId;
use rdkafka::producer::FutureRecord;

use super::clients::{self, FutureProducer, IDLE, PARTITIONS, time_for_everything, time_to_write};
use super::load::{self, Load};
use super::site::{Fault, Loss, Site};
use crate::faults::chaos::fault::FaultSet;
use crate::faults::chaos::plan::ChaosPlan;

const PROGRESS_MAX: Duration = Duration::from_secs(20);
/// By then, the controller has fenced a broker that it cannot reach.
const FENCED_AFTER: Duration = Duration::from_secs(11);
/// The topic that an ACL denies while a fault lasts.
const GUARDED: &str = "guarded";

pub(super) fn run(name: &str) -> Result<(), String> {
    let count = std::env::var("OTTLA_LASTING_BROKERS").map_or(Ok(3), |it| it.parse());
    let count = count.map_err(|error| format!("OTTLA_LASTING_BROKERS: {error}"))?;
    let released = std::env::var_os("OTTLA_RELEASED_BIN").filter(|_| name == "upgrade");
    let mut site = Site::start(count, released.map(PathBuf::from))?;
    site.create_topic(IDLE, PARTITIONS, 3);
    time_for_everything(&site.cluster.bootstrap(), "first")?;
    let outcome = match name {
        "each" => try_each_fault(&mut site),
        "random" => try_random_faults(&mut site),
        _ => upgrade_with_cut_link(&mut site),
    };
    for broker in site
        .cluster
        .brokers()
        .iter_mut()
        .filter(|_| outcome.is_err())
    {
        println!("kept: {}", broker.keep_directory().display());
    }
    outcome
}

/// Every kind of fault, with the first broker on either side, and on neither.
fn faults([first, second, third]: [usize; 3]) -> Vec<Fault> {
    let network = |loss, from, to| Fault::Network { loss, from, to };
    let mut all = Vec::new();
    for broker in [first, second] {
        all.push(Fault::Kill(broker));
        all.push(network(Loss::BothWays, Some(broker), None));
        all.push(network(Loss::BothWays, Some(broker), Some(third)));
    }
    for loss in [Loss::Packets, Loss::Connections, Loss::LargePackets] {
        let pairs = [(first, second), (second, first), (second, third)];
        all.extend(pairs.map(|(from, to)| network(loss, Some(from), Some(to))));
    }
    for (loss, broker) in [Loss::Connections, Loss::LargePackets]
        .into_iter()
        .flat_map(|it| [(it, first), (it, second)])
    {
        all.extend([
            network(loss, Some(broker), None),
            network(loss, None, Some(broker)),
        ]);
    }
    all
}

fn within_limit(fault: Fault, times: &[Duration]) -> Result<(), String> {
    let late = times.iter().find(|it| **it > PROGRESS_MAX);
    late.map_or(Ok(()), |time| Err(format!("{fault}: {time:?}")))
}

fn try_each_fault(site: &mut Site) -> Result<(), String> {
    site.create_topic(GUARDED, site.count, 3);
    let bootstrap = site.cluster.bootstrap();
    println!(
        "seconds until: all partitions are written, a new ACL applies, everything works after {FENCED_AFTER:?}"
    );
    let mut outcome = Ok(());
    let only = std::env::var("OTTLA_LASTING_ONLY").unwrap_or_default();
    let mut numbers = Vec::from_iter(only.split(',').filter_map(|it| it.parse().ok()));
    if numbers.is_empty() {
        numbers.extend(0..faults([0, 1, 2]).len());
    }
    for (round, number) in numbers.into_iter().enumerate() {
        site.settle();
        let controller = site.controller();
        let fault = faults([0, 1, 2].map(|it| (controller + it) % site.count))[number];
        let denied = clients::producer(&bootstrap, &[]);
        clients::write_to_all(&denied, GUARDED, site.count).map_err(|it| it.to_string())?;
        site.inject(fault)?;
        let (began, count) = (Instant::now(), site.count);
        let (written, obeyed) = std::thread::scope(|scope| {
            let written = scope.spawn(|| time_to_write(&bootstrap));
            let obeyed = scope.spawn(|| last_acknowledgement(&denied, count, began));
            set_denial(site, true);
            (
                written.join().expect("no panic"),
                obeyed.join().expect("no panic"),
            )
        });
        let lasting = time_for_everything(&bootstrap, &format!("after-{round}"));
        let explain = |error| format!("{fault}: {error}");
        let times = [written.map_err(explain)?, obeyed, lasting.map_err(explain)?];
        let [written, obeyed, lasting] = times.map(|it| it.as_secs_f64());
        println!(
            "{written:5.1} {obeyed:5.1} {lasting:5.1}  {number}: {fault} (controller {})",
            controller + 1
        );
        outcome = outcome.and(within_limit(fault, &times));
        site.heal()?;
        set_denial(site, false);
    }
    outcome
}

fn set_denial(site: &Site, denies: bool) {
    // The codes are those of a topic, a literal name, WRITE and DENY.
    let denial = [AclBinding {
        resource_type: 2,
        pattern_type: 3,
        resource_name: GUARDED.to_owned(),
        principal: "User:*".to_owned(),
        host: "*".to_owned(),
        operation: 4,
        permission: 2,
    }];
    let all = [AclBindingFilter {
        resource_type: 1,
        pattern_type: 1,
        resource_name: None,
        principal: None,
        host: None,
        operation: 1,
        permission: 1,
    }];
    site.ask("an ACL is changed", async |client| {
        if denies {
            client
                .admin()
                .create_acls(&denial)
                .await
                .ok()?
                .remove(0)
                .ok()
        } else {
            client.admin().delete_acls(&all).await.ok().map(drop)
        }
    });
}

/// Writes to all partitions until none has acknowledged a record for a while. Returns when the last one did.
fn last_acknowledgement(producer: &FutureProducer, partitions: usize, began: Instant) -> Duration {
    let (mut last, mut deliveries) = (Duration::ZERO, Vec::new());
    while began.elapsed() < FENCED_AFTER.max(last + Duration::from_secs(2)) && last <= PROGRESS_MAX
    {
        for partition in (0..).take(partitions) {
            let record = FutureRecord::<(), _>::to(GUARDED).payload("-");
            deliveries.extend(producer.send_result(record.partition(partition)).ok());
        }
        sleep(Duration::from_millis(100));
        deliveries.retain_mut(|delivery| {
            let outcome = delivery.now_or_never();
            if matches!(outcome, Some(Ok(Ok(_)))) {
                last = began.elapsed();
            }
            outcome.is_none()
        });
    }
    last
}

fn try_random_faults(site: &mut Site) -> Result<(), String> {
    let plan = ChaosPlan::new(FaultSet::Partition);
    println!("{:?}, OTTLA_CHAOS_SEED={}", plan.duration, plan.seed);
    let mut random = Random::new(plan.seed);
    let mut below = |limit: usize| random.below(limit as u64) as usize;
    let (load, began) = (Load::start(site), Instant::now());
    let (mut rounds, mut checks, mut longest) = (0, 0, Duration::ZERO);
    while began.elapsed() < plan.duration {
        rounds += 1;
        let mut brokers = Vec::from_iter(0..site.count);
        brokers.sort_by_cached_key(|_| below(1_000));
        if below(3) == 0 {
            move_partition(site, &brokers, below(2), below(load::PARTITIONS));
        }
        let all = faults([brokers[0], brokers[1], brokers[2]]);
        let fault = all[below(all.len())];
        site.inject(fault)?;
        sleep(Duration::from_millis(below(7_000) as u64));
        if below(3) == 0 {
            let time = time_for_everything(&site.cluster.bootstrap(), &format!("round-{rounds}"));
            let time = time.map_err(|error| format!("{fault}: {error}"))?;
            println!("{:5.1}  {fault}", time.as_secs_f64());
            within_limit(fault, &[time])?;
            (checks, longest) = (checks + 1, longest.max(time));
        }
        site.heal()?;
        if below(8) == 0 {
            site.cluster.brokers()[brokers[1]].restart()?;
        }
        sleep(Duration::from_millis(below(4_000) as u64));
    }
    println!(
        "{rounds} faults; new clients worked during {checks} of them, in at most {longest:.1?}"
    );
    load.check(site)
}

fn move_partition(site: &Site, brokers: &[usize], topic: usize, partition: usize) {
    let (topic, factor) = load::TOPICS[topic];
    let targets = brokers.iter().take(factor.unsigned_abs().into());
    let moved = [PartitionReassignment {
        topic: topic.to_owned(),
        partition: partition as i32,
        replicas: targets.map(|it| NodeId(*it as i32 + 1)).collect(),
    }];
    site.ask("a move begins", async |client| {
        client.admin().reassign(&moved).await.ok()?.remove(0).ok()
    });
}

/// The brokers at the cut link are upgraded last, because only new ones can be their relays.
fn upgrade_with_cut_link(site: &mut Site) -> Result<(), String> {
    let load = Load::start(site);
    let bootstrap = site.cluster.bootstrap();
    let cut = Fault::Network {
        loss: Loss::BothWays,
        from: Some(0),
        to: Some(1),
    };
    site.inject(cut)?;
    for index in (0..site.count).rev() {
        sleep(FENCED_AFTER);
        let broker = &mut site.cluster.brokers()[index];
        let status = broker.terminate()?;
        broker.set_program(None);
        broker.spawn()?;
        println!("broker {} was stopped ({status}) and upgraded", index + 1);
    }
    let time = time_for_everything(&bootstrap, "upgraded")?;
    println!("with the link still cut, new clients worked in {time:.1?}");
    within_limit(cut, &[time]).and(load.check(site))
}
