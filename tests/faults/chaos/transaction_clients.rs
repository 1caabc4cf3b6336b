//! Transactions: Java producers write the same number to several partitions of a topic, and
//! read_committed consumers read them (`compat/java/Transfers.java`).

use std::io::{BufRead, BufReader};
use std::process::{Child, ChildStdin, Stdio};
use std::thread::JoinHandle;
use std::time::Duration;

use ottla_client::admin::ListedOffset;
use ottla_client::consumer::FetchedRecords;
use ottla_client::{Client, Consumer, ConsumerConfig, IsolationLevel, StartFrom, TopicPartition};
use ottla_protocol::Offset;
use ottla_tests::compat::Toolchain;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::faults::chaos::history::ChaosTransaction;
use crate::faults::chaos::recorder::HistoryRecorder;

/// The topic of the transactions.
pub(crate) const BANK: &str = "bank";
pub(crate) const PARTITIONS: i32 = 3;
const PRODUCERS: u32 = 4;
/// The final read ends after this time without records.
const QUIET: Duration = Duration::from_secs(3);
/// How long transactions may stay open after the end of all faults: one may have to reach its
/// timeout.
const TRANSACTIONS_END_WITHIN: Duration = Duration::from_secs(60);
/// How long the JVM may take to stop.
const STOP_MAX: Duration = Duration::from_secs(90);
/// The pause before a failed read is retried.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The producers and a consumer.
pub(crate) struct TransactionClients {
    jvm: Child,
    /// The JVM runs until this is closed.
    stdin: Option<ChildStdin>,
    output_thread: Option<JoinHandle<()>>,
    stop: watch::Sender<bool>,
    consumer_task: tokio::task::JoinHandle<()>,
}

impl TransactionClients {
    /// Starts the clients; `None`, and a line on stdout, if there is no Java.
    pub(crate) fn start(
        client: &Client,
        bootstrap: &str,
        seed: u64,
        record: &HistoryRecorder,
    ) -> Option<TransactionClients> {
        let toolchain = match Toolchain::find_with_suites() {
            Ok(toolchain) => toolchain,
            Err(reason) => {
                println!("running without transactions: {reason}");
                return None;
            }
        };
        let options = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
        let mut command = toolchain.java(toolchain.suites_classpath(), &options, "Transfers");
        command.args([bootstrap, BANK]);
        command.args([
            PARTITIONS.to_string(),
            PRODUCERS.to_string(),
            seed.to_string(),
        ]);
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let spawned = spawned.stderr(Stdio::null()).spawn();
        let mut jvm = spawned.unwrap_or_else(|error| panic!("cannot run java: {error}"));
        let stdout = BufReader::new(jvm.stdout.take().expect("stdout is piped"));
        let recorder = record.clone();
        let output_thread = std::thread::spawn(move || {
            for line in stdout.lines().map_while(Result::ok) {
                record_line(&recorder, &line);
            }
        });
        let (stop, stopped) = watch::channel(false);
        let consumer_task = tokio::spawn(read(client.clone(), record.clone(), stopped));
        Some(TransactionClients {
            stdin: jvm.stdin.take(),
            jvm,
            output_thread: Some(output_thread),
            stop,
            consumer_task,
        })
    }

    /// Stops the producers, and waits for all of their output.
    pub(crate) async fn finish(mut self) {
        drop(self.stdin.take());
        let output_thread = self.output_thread.take().expect("it is finished once");
        let recorder = tokio::task::spawn_blocking(move || output_thread.join());
        let recorder = timeout(STOP_MAX, recorder).await;
        assert!(recorder.is_ok(), "the JVM does not stop");
        self.stop.send_replace(true);
        (&mut self.consumer_task).await.expect("it only reads");
    }
}

impl Drop for TransactionClients {
    fn drop(&mut self) {
        self.jvm.kill().ok(); // it may have ended by itself
        self.jvm.wait().ok();
    }
}

/// Records a line of the producers' output.
fn record_line(record: &HistoryRecorder, line: &str) {
    let mut words = line.split(' ');
    let number = words.next().and_then(|word| word.parse::<usize>().ok());
    let (Some(number), Some(verb)) = (number, words.next()) else {
        panic!("not a transaction: {line}");
    };
    let rest = words.next().unwrap_or_default();
    record.update_history(|history| {
        let transfers = &mut history.transactions;
        if transfers.len() <= number {
            transfers.resize(number + 1, ChaosTransaction::default());
        }
        let transfer = &mut transfers[number];
        match (verb, rest) {
            ("begins", list) => {
                let partitions = list.split(',').map(|one| one.parse().expect("a partition"));
                transfer.partitions = partitions.collect();
            }
            ("is", "committed") => transfer.is_committed = true,
            ("is", "aborted") => transfer.is_aborted = true,
            _ => panic!("unknown state of a transaction: {line}"),
        }
    });
}

/// Reads committed records during the faults; after an error it continues at its last position.
async fn read(client: Client, record: HistoryRecorder, mut stopped: watch::Receiver<bool>) {
    let mut positions = vec![0; partitions().len()];
    while !*stopped.borrow() {
        let mut consumer = consumer(&client, &positions);
        let has_failed = loop {
            tokio::select! {
                fetched = consumer.next() => match fetched {
                    Ok(fetched) => {
                        let numbers = numbers(&fetched);
                        record.update_history(|history| history.committed_reads.extend(numbers));
                        positions[place_of(&fetched.partition)] = fetched.next_offset.0;
                    }
                    Err(_broken) => break true,
                },
                _ = stopped.changed() => break false,
            }
        };
        if has_failed {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

/// Reads all committed records, after all transactions have ended.
///
/// # Errors
/// Some transactions stay open, or a read fails.
pub(crate) async fn read_all(client: &Client, record: &HistoryRecorder) -> Result<(), String> {
    let began = Instant::now();
    loop {
        let last = ends(client, IsolationLevel::ReadUncommitted).await;
        let stable = ends(client, IsolationLevel::ReadCommitted).await;
        if last.is_ok() && last == stable {
            break;
        }
        if began.elapsed() > TRANSACTIONS_END_WITHIN {
            return Err(format!(
                "{BANK} ends at {last:?}, but its last stable offsets are {stable:?}"
            ));
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    let mut consumer = consumer(client, &vec![0; partitions().len()]);
    let mut all = vec![Vec::new(); partitions().len()];
    while let Ok(fetched) = timeout(QUIET, consumer.next()).await {
        let fetched = fetched.map_err(|error| format!("the final reader: {error}"))?;
        all[place_of(&fetched.partition)].extend(numbers(&fetched));
    }
    record.update_history(|history| history.final_transactions = all);
    Ok(())
}

fn partitions() -> Vec<TopicPartition> {
    (0..PARTITIONS)
        .map(|number| TopicPartition::new(BANK, number))
        .collect()
}

fn place_of(partition: &TopicPartition) -> usize {
    usize::try_from(partition.partition).expect("they are numbered from 0")
}

fn consumer(client: &Client, positions: &[i64]) -> Consumer {
    let config = ConsumerConfig {
        isolation: IsolationLevel::ReadCommitted,
        ..ConsumerConfig::default()
    };
    let from = positions.iter().map(|at| StartFrom::Offset(Offset(*at)));
    Consumer::new(client, config, partitions().into_iter().zip(from))
}

fn numbers(fetched: &FetchedRecords) -> Vec<usize> {
    let number = |value: Option<&[u8]>| {
        let text = std::str::from_utf8(value?).ok()?;
        text.parse().ok()
    };
    let records = fetched.records().map(|record| {
        let record = record.unwrap_or_else(|error| panic!("{BANK}: {error}"));
        number(record.value.as_deref()).expect("only numbers are written")
    });
    records.collect()
}

async fn ends(client: &Client, isolation: IsolationLevel) -> Result<Vec<i64>, String> {
    let latest = ottla_client::OffsetSpec::Latest;
    let requests = partitions()
        .into_iter()
        .map(|partition| (partition, latest));
    let admin = client.admin();
    let responses = admin.list_offsets(requests.collect(), isolation).await;
    let end = |answer: Result<ListedOffset, _>| match answer {
        Ok(found) => Ok(found.offset.0),
        Err(error) => Err(format!("{error:?}")),
    };
    responses.into_values().map(end).collect()
}
