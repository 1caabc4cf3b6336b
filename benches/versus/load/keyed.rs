//! The load of a typical application: records with keys at a fixed rate, from a producer with its default settings. A request
//! then has one small batch for each of a few partitions.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Stdio};
use std::time::Duration;

use ottla_client::{Client, Producer, ProducerConfig, ProducerRecord};
use ottla_tests::compat::Toolchain;
use ottla_tests::folders::workspace;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use super::paced::PacedLoad;
use super::small_batches::text;
use super::topics::TOPIC;
use crate::latencies::Latencies;

/// The sender of the keyed load.
pub(crate) enum KeyedClients {
    /// Latencies end with the acknowledgement.
    Own(Producer),
    /// Latencies end when a consumer group has the record.
    Java(JavaClients),
}

pub(crate) struct JavaClients {
    process: Child,
    answers: BufReader<ChildStdout>,
}

impl KeyedClients {
    pub(crate) fn own(client: &Client) -> KeyedClients {
        KeyedClients::Own(Producer::new(client, ProducerConfig::default()))
    }

    pub(crate) fn java(bootstrap: &str, load: PacedLoad) -> Result<KeyedClients, String> {
        let toolchain = Toolchain::find()?;
        let source = workspace().join("benches/versus/java/KeyedClients.java");
        // The second compiler would take the brokers' CPU time for minutes.
        let options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
        let mut process = toolchain
            .java(
                toolchain.tools_classpath(),
                &options,
                &source.to_string_lossy(),
            )
            .args([bootstrap, TOPIC])
            .arg(load.record_bytes.to_string())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("cannot run Java: {error}"))?;
        let answers = BufReader::new(process.stdout.take().expect("it is piped"));
        Ok(KeyedClients::Java(JavaClients { process, answers }))
    }

    /// Returns the latencies, each from the time at which its record was due.
    pub(crate) async fn send(&mut self, load: PacedLoad) -> Result<Latencies, String> {
        match self {
            KeyedClients::Own(producer) => produce(producer, load).await,
            KeyedClients::Java(clients) => tokio::task::block_in_place(|| clients.send(load)),
        }
    }
}

async fn produce(producer: &Producer, load: PacedLoad) -> Result<Latencies, String> {
    let (schedule, value) = (load.schedule(), vec![b'v'; load.record_bytes]);
    // Partitions are acknowledged in any order, so each record has a task that waits for it.
    let mut deliveries = JoinSet::new();
    for number in 0..load.records() {
        let (due, key) = (schedule.of(number), number.to_be_bytes());
        sleep_until(due).await;
        let record = ProducerRecord {
            topic: TOPIC,
            key: Some(&key),
            value: Some(&value),
            ..ProducerRecord::default()
        };
        let delivery = producer.send(record).await.map_err(text)?;
        deliveries.spawn(async move { delivery.wait().await.map(|_| due.elapsed()) });
    }
    let mut latencies = Latencies::default();
    for delivered in deliveries.join_all().await {
        latencies.add(delivered.map_err(text)?);
    }
    Ok(latencies)
}

impl JavaClients {
    fn send(&mut self, load: PacedLoad) -> Result<Latencies, String> {
        let (input, mut line) = (
            self.process.stdin.as_mut().expect("it is piped"),
            String::new(),
        );
        writeln!(input, "{} {}", load.records(), load.per_second).map_err(text)?;
        if self.answers.read_line(&mut line).map_err(text)? == 0 {
            return Err("the Java clients have ended; their error is above".to_owned());
        }
        let mut latencies = Latencies::default();
        for micros in line.split_whitespace() {
            let micros: i64 = micros.parse().map_err(text)?;
            latencies.add(Duration::from_micros(micros.max(0).unsigned_abs()));
        }
        Ok(latencies)
    }
}

impl Drop for JavaClients {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}
