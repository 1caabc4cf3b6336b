//! Brokers with many replicas.

use std::time::{Duration, Instant};

use ottla_protocol::NodeId;
use tokio::time::sleep;

use crate::rig::{Outcome, Program, Rig, topics, write};

/// Logs close their files, and freed memory is returned, within this time.
const SETTLING_TIME: Duration = Duration::from_secs(25);
const IDLE_TIME: Duration = Duration::from_secs(60);
const MOVES_TIME: Duration = Duration::from_secs(30);

/// Creates idle partitions, and reports what they cost.
async fn fill(program: &Program, rig: &mut Rig, partitions: usize) -> Outcome {
    let (brokers, empty_bytes) = (rig.cluster.brokers().len(), rig.memory_bytes()?);
    rig.create(&topics(partitions, &[])).await?;
    sleep(SETTLING_TIME).await;
    let cpu = rig.cpu_during(IDLE_TIME).await?.as_secs_f64() / IDLE_TIME.as_secs_f64();
    let bytes = (rig.memory_bytes()? - empty_bytes) / (partitions * brokers) as f64;
    let subject = format!("{partitions} partitions, replication factor {brokers}");
    program.report(
        &format!("{subject}: memory of a replica, KiB"),
        bytes / 1024.0,
    );
    program.report(
        &format!("{subject}: idle CPU time of a broker, ms/s"),
        cpu * 1000.0 / brokers as f64,
    );
    Ok(())
}

pub(crate) async fn idle(program: &Program) -> Outcome {
    let mut rig = program.start(1, &[]).await?;
    fill(program, &mut rig, 50_000 / program.divisor).await?;
    let (broker, started) = (&mut rig.cluster.brokers()[0], Instant::now());
    let status = broker.terminate()?;
    program.report(
        &format!("stop with {status}, s"),
        started.elapsed().as_secs_f64(),
    );
    broker.start_again()?;
    rig.wait_until_led(None).await?;
    program.report("start: CPU time, s", rig.cpu()?.as_secs_f64());
    Ok(())
}

pub(crate) async fn failover(program: &Program) -> Outcome {
    let (mut rig, killed) = (program.start(3, &[]).await?, NodeId(3));
    fill(program, &mut rig, 20_000 / program.divisor).await?;
    // The newest topic has the highest group IDs, so its elections would be the last.
    let listed = rig.client.admin().list_topics().await?;
    let newest = listed.iter().max_by_key(|it| (it.name.len(), &it.name));
    let newest = newest.ok_or("there is no topic")?;
    let mut leaders = (0..).zip(&newest.partitions);
    let led = leaders.find(|it| it.1.leader == Some(killed));
    let (partition, producer) = (led.ok_or("the broker leads nothing")?.0, rig.producer());
    write(&producer, &newest.name, partition, b"before").await?;
    rig.cluster.brokers()[2].kill();
    let (started, before) = (Instant::now(), rig.cpu()?);
    write(&producer, &newest.name, partition, b"after").await?;
    program.report(
        "failover: a producer waits, s",
        started.elapsed().as_secs_f64(),
    );
    rig.wait_until_led(Some(killed)).await?;
    program.report("failover: CPU time, s", (rig.cpu()? - before).as_secs_f64());
    Ok(())
}

pub(crate) async fn deletion(program: &Program) -> Outcome {
    for partitions in [2_000, 20_000].map(|it| it / program.divisor) {
        let (mut rig, topics) = (program.start(1, &[]).await?, topics(partitions, &[]));
        rig.create(&topics).await?;
        sleep(SETTLING_TIME).await;
        let (names, before) = (
            Vec::from_iter(topics.iter().map(|it| &*it.name)),
            rig.cpu()?,
        );
        for outcome in rig.client.admin().delete_topics(&names).await? {
            outcome?;
        }
        rig.wait_until_quiet().await?;
        let cpu = (rig.cpu()? - before).as_secs_f64();
        program.report(&format!("deleting {partitions} replicas: CPU time, s"), cpu);
    }
    Ok(())
}

pub(crate) async fn moves(program: &Program) -> Outcome {
    let configs = [("ottla.balance.interval.ms", "5000")];
    let mut rig = program.start(3, &configs).await?;
    let partitions = 10_000 / program.divisor;
    rig.create(&topics(partitions, &[])).await?;
    rig.cluster.add_broker()?;
    let moved = async || {
        sleep(Duration::from_secs(2)).await;
        let topics = rig.client.admin().list_topics().await?;
        let all = topics.iter().flat_map(|it| &it.partitions);
        let moved = all.filter(|it| it.replicas.len() == 3 && it.replicas.contains(&NodeId(4)));
        Outcome::Ok(moved.count())
    };
    let mut first = 0;
    while first == 0 {
        first = moved().await?;
    }
    // The new broker gets three quarters of the partitions.
    let (started, mut last) = (Instant::now(), first);
    while started.elapsed() < MOVES_TIME && last < partitions / 2 {
        last = moved().await?;
    }
    let rate = (last - first) as f64 / started.elapsed().as_secs_f64();
    program.report("moves of empty partitions per second", rate);
    Ok(())
}
