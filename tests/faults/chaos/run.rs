//! A run: clients work, faults come and go, everything is healed, and the history is checked.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ottla_client::admin::NewTopic;
use ottla_client::{Address, Client, ClientConfig};
use ottla_platform::seed::Random;

use crate::faults::chaos::cluster::ChaosCluster;
use crate::faults::chaos::fault::{FaultRound, FaultSet};
use crate::faults::chaos::judge;
use crate::faults::chaos::plan::ChaosPlan;
use crate::faults::chaos::probers::Probers;
use crate::faults::chaos::producers::{CODECS, ChaosProducers};
use crate::faults::chaos::readers::{self, ChaosReaders, READERS};
use crate::faults::chaos::recorder::HistoryRecorder;
use crate::faults::chaos::recovery;
use crate::faults::chaos::summary::Summary;
use crate::faults::chaos::topics::{self, ChaosTopic, TIERED, TOPICS};
use crate::faults::chaos::transaction_clients::{self, TransactionClients};

/// The request timeout and the connect timeout of the clients.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The time limit for the latest offsets of all partitions at the end.
const ENDS_WITHIN: Duration = Duration::from_secs(60);

/// Runs the test; the error lists the violated invariants.
pub(crate) fn run(plan: &ChaosPlan) -> Result<(), String> {
    println!(
        "nemesis {}, {:?}, OTTLA_CHAOS_SEED={}",
        plan.nemesis.name(),
        plan.duration,
        plan.seed
    );
    let runtime = tokio::runtime::Runtime::new().expect("a runtime can be started");
    let mut world = ChaosCluster::start(plan)?;
    let outcome = runtime.block_on(run_with_faults(plan, &mut world));
    // Clients may still wait for responses; the test does not.
    runtime.shutdown_background();
    if outcome.is_err() {
        println!(
            "the brokers' folders are kept: {}",
            world.keep_directories().join(" ")
        );
    }
    outcome
}

async fn run_with_faults(plan: &ChaosPlan, world: &mut ChaosCluster) -> Result<(), String> {
    let began = Instant::now();
    let client = connect(&world.bootstrap()).await?;
    create_topics(&client, plan.nemesis == FaultSet::Store).await?;
    let record = HistoryRecorder::new(CODECS.len(), READERS);
    let producers = ChaosProducers::start(&client, plan.seed, &record);
    let readers = ChaosReaders::start(&client, plan.seed, &record);
    let probers = Probers::start(&client, &world.addresses(), plan.seed, &record);
    let transfers = TransactionClients::start(&client, &world.bootstrap(), plan.seed, &record);
    let mut summary = Summary::new(*plan);
    let outcome = inject_faults(plan, world, &record, &mut summary).await;
    if let Err(words) = &outcome {
        record.update_history(|history| history.broker_failures.push(words.clone()));
    }
    producers.finish().await;
    let has_transfers = transfers.is_some();
    if let Some(transfers) = transfers {
        transfers.finish().await;
    }
    match final_read(world, readers, &record).await {
        Ok(()) => record.update_history(|history| history.is_completely_read = true),
        Err(words) => record.update_history(|history| history.read_failures.push(words)),
    }
    if has_transfers && let Err(words) = final_read_committed(world, &record).await {
        record.update_history(|history| history.read_failures.push(words));
    }
    probers.finish().await;
    if let Err(words) = tokio::task::block_in_place(|| {
        world
            .wait_until_repaired()
            .and(world.report_store())
            .and(world.report_power_cuts())
    }) {
        record.update_history(|history| history.read_failures.push(words));
    }
    let failures = world.unexpected_ends();
    record.update_history(|history| history.broker_failures.extend(failures));
    let (history, counts) = record.take();
    let findings = judge::judge(&history);
    summary.print(began.elapsed(), &history, &counts, world, &findings);
    if findings.is_empty() {
        Ok(())
    } else {
        let texts: Vec<String> = findings.iter().map(ToString::to_string).collect();
        Err(format!("seed {}: {}", plan.seed, texts.join("\n")))
    }
}

/// Injects faults until the time is over or a partition does not recover. An error means that a
/// broker did not restart.
async fn inject_faults(
    plan: &ChaosPlan,
    world: &mut ChaosCluster,
    record: &HistoryRecorder,
    summary: &mut Summary,
) -> Result<(), String> {
    let mut random = Random::new(plan.seed);
    if !wait_for_recovery(record, summary, "the start".to_owned()).await {
        return Ok(());
    }
    let began = Instant::now();
    while began.elapsed() < plan.duration {
        let round = FaultRound::draw(plan.nemesis, plan.is_brief(), &mut random);
        tokio::time::sleep(round.pause_before).await;
        let at = began.elapsed().as_secs_f64();
        for fault in &round.faults {
            summary.count(fault);
            record.add_note(format!("{at:.1} s: {fault}"));
            tokio::task::block_in_place(|| world.inject(fault))?;
        }
        tokio::time::sleep(round.duration).await;
        tokio::task::block_in_place(|| world.heal())?;
        let ended = began.elapsed().as_secs_f64();
        record.add_note(format!("{ended:.1} s: healed"));
        let deaths = world.unexpected_ends();
        if !deaths.is_empty() {
            return Err(deaths.join("\n"));
        }
        let after = format!("{:?} at {at:.1} s", round.faults);
        if round.waits_for_recovery && !wait_for_recovery(record, summary, after).await {
            return Ok(());
        }
    }
    wait_for_recovery(record, summary, "the end of all faults".to_owned()).await;
    Ok(())
}

/// Waits until everything works again, and adds the times to the history. Returns whether it does.
async fn wait_for_recovery(record: &HistoryRecorder, summary: &mut Summary, after: String) -> bool {
    let recovery = recovery::wait_for_recovery(record, after).await;
    let longest = recovery::longest(&recovery);
    summary.recovered(longest, &recovery.after);
    record.update_history(|history| history.recoveries.push(recovery));
    longest.is_some()
}

async fn final_read(
    world: &ChaosCluster,
    readers: ChaosReaders,
    record: &HistoryRecorder,
) -> Result<(), String> {
    let client = connect(&world.bootstrap()).await?;
    let ends = ends(&client).await?;
    record.update_history(|history| history.ends.clone_from(&ends));
    let reached_end = readers.finish(&ends).await;
    if !reached_end {
        return Err(format!("not all readers have reached {ends:?}"));
    }
    readers::read_all(&client, record, &ends).await
}

async fn final_read_committed(
    world: &ChaosCluster,
    record: &HistoryRecorder,
) -> Result<(), String> {
    let client = connect(&world.bootstrap()).await?;
    transaction_clients::read_all(&client, record).await
}

async fn ends(client: &Client) -> Result<Vec<i64>, String> {
    let requests: BTreeMap<_, _> = topics::all()
        .iter()
        .map(|partition| (partition.clone(), ottla_client::OffsetSpec::Latest))
        .collect();
    let isolation = ottla_client::IsolationLevel::ReadUncommitted;
    let request = async { client.admin().list_offsets(requests, isolation).await };
    let mut responses = tokio::time::timeout(ENDS_WITHIN, request)
        .await
        .map_err(|_| format!("no latest offsets within {ENDS_WITHIN:?}"))?;
    let end = |partition| match responses.remove(partition) {
        Some(Ok(found)) => Ok(found.offset.0),
        Some(Err(error)) => Err(format!("no latest offset of {partition}: {error}")),
        None => Err(format!("no latest offset of {partition}")),
    };
    topics::all().iter().map(end).collect()
}

async fn connect(bootstrap: &str) -> Result<Client, String> {
    let addresses = Address::parse_list(bootstrap).expect("they are addresses");
    let config = ClientConfig {
        request_timeout: REQUEST_TIMEOUT,
        connect_timeout: CONNECT_TIMEOUT,
        ..ClientConfig::new(addresses)
    };
    let client = Client::connect(config).await;
    client.map_err(|error| format!("cannot connect to {bootstrap}: {error}"))
}

async fn create_topics(client: &Client, are_tiered: bool) -> Result<(), String> {
    let text = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
    let bank = ChaosTopic {
        name: transaction_clients::BANK,
        partitions: transaction_clients::PARTITIONS,
        configs: TOPICS[0].configs,
    };
    for topic in TOPICS.into_iter().chain([bank]) {
        let name = topic.name;
        let topic = NewTopic {
            name: name.to_owned(),
            partitions: Some(topic.partitions),
            replication_factor: Some(3),
            configs: topic
                .configs
                .iter()
                .chain(TIERED.iter().filter(|_| are_tiered))
                .map(text)
                .collect(),
            ..NewTopic::default()
        };
        let created = client.admin().create_topics(&[topic], false).await;
        let created = created.and_then(|mut outcomes| outcomes.remove(0));
        created.map_err(|error| format!("cannot create {name}: {error}"))?;
    }
    Ok(())
}
