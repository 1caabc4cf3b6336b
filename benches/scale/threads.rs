//! How much of a broker's work only one core can do. This stands in for a machine with many cores.
//!
//! The first broker leads all partitions, so the worker threads of a follower run little but its connections from that broker.
//! Their CPU time is attributed to those connections by the bytes that each has received.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use ottla_client::{Producer, ProducerConfig, ProducerRecord};

use crate::rig::{Outcome, PARTITIONS_PER_TOPIC, Program, topics};

const WARM_UP: Duration = Duration::from_secs(10);
const LOAD_TIME: Duration = Duration::from_secs(20);
/// One such record fills a batch of 16 KiB.
const RECORD_BYTES: usize = 16_000;
const WORKER_THREADS: &str = "tokio-";

pub(crate) async fn busiest(program: &Program) -> Outcome {
    let mut rig = program.start(3, &[("ottla.worker.threads", "8")]).await?;
    let topics = topics(1_000 / program.divisor, &[1, 2, 3]);
    rig.create(&topics).await?;
    let (producer, value) = (
        Producer::new(&rig.client, ProducerConfig::default()),
        vec![7; RECORD_BYTES],
    );
    let produce = async |time| {
        let (started, mut bytes) = (Instant::now(), 0);
        while started.elapsed() < time {
            let mut sent = Vec::new();
            for topic in &topics {
                for partition in (0..).take(PARTITIONS_PER_TOPIC) {
                    let record = ProducerRecord {
                        topic: &topic.name,
                        partition: Some(partition),
                        value: Some(&value),
                        ..ProducerRecord::default()
                    };
                    sent.push(producer.send(record).await?);
                }
            }
            for delivery in sent {
                delivery.wait().await?;
                bytes += RECORD_BYTES;
            }
        }
        Outcome::Ok(bytes)
    };
    produce(WARM_UP).await?;
    let ids = [0, 1].map(|it| rig.cluster.brokers()[it].process_id());
    let before = [thread_times(ids[0])?, thread_times(ids[1])?];
    let gib = produce(LOAD_TIME).await? as f64 / f64::from(1 << 30);
    let share = largest_connection_share(rig.cluster.peer_listener(1))?;
    for ((role, id), before) in ["leader", "follower"].into_iter().zip(ids).zip(before) {
        let mut times = thread_times(id)?;
        for (thread, time) in &mut times {
            *time -= before.get(thread).unwrap_or(&0.0);
        }
        let total: f64 = times.values().sum();
        program.report(&format!("{role}: CPU time, s/GiB"), total / gib);
        let busiest = times.iter().max_by(|a, b| a.1.total_cmp(b.1));
        let ((_, name), time) = busiest.ok_or("the broker has no threads")?;
        program.report(
            &format!("{role}: busiest thread ({name}), %"),
            100.0 * time / total,
        );
        if role == "follower" {
            let workers = times.iter().filter(|it| it.0.1.starts_with(WORKER_THREADS));
            let time = workers.map(|it| it.1).sum::<f64>() * share;
            program.report("follower: busiest connection, %", 100.0 * time / total);
        }
    }
    Ok(())
}

/// The CPU time of each thread in seconds, by its ID and name.
fn thread_times(process: u32) -> Outcome<BTreeMap<(String, String), f64>> {
    let mut times = BTreeMap::new();
    for entry in fs::read_dir(format!("/proc/{process}/task"))? {
        let path = entry?.path();
        // A thread for blocking work may have ended meanwhile.
        let read = |name| fs::read_to_string(path.join(name));
        if let (Ok(name), Ok(stat)) = (read("comm"), read("schedstat")) {
            let nanos: f64 = stat.split(' ').next().unwrap_or_default().parse()?;
            times.insert(
                (path.display().to_string(), name.trim().to_owned()),
                nanos / 1e9,
            );
        }
    }
    Ok(times)
}

/// The part of the bytes that a listener has received on its busiest connection.
fn largest_connection_share(listener: &str) -> Outcome<f64> {
    let listed = Command::new("ss")
        .args(["-tinH", "src", listener])
        .output()?;
    let listed = String::from_utf8(listed.stdout)?;
    let received = listed
        .split_whitespace()
        .filter_map(|it| it.strip_prefix("bytes_received:"));
    let bytes: Vec<f64> = received.map(str::parse).collect::<Result<_, _>>()?;
    Ok(bytes.iter().copied().fold(0.0, f64::max) / bytes.iter().sum::<f64>())
}
