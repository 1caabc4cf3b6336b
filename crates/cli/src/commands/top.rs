//! `ottla top`.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use clap::Args;
use futures::future::join_all;
use ottla_client::Client;
use ottla_client::cluster::ClusterView;
use ottla_platform::clock::{Clock, SystemClock};
use ottla_protocol::NodeId;
use ottla_protocol::extensions::traffic_report::{TrafficCounts, TrafficReport};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use crate::connect::ConnectArgs;
use crate::durations::parse_duration;
use crate::failure::CommandError;
use crate::output::Output;
use crate::quantities::{counted, format_bytes};
use crate::table;
use crate::topic_names::fits;

const REPORT_WAIT_MAX: Duration = Duration::from_secs(5);

/// Show the partitions and clients with the most traffic, and who is throttled
///
/// The rates are those since the previous update, and add up all brokers. THROTTLED is the share of that time for which a
/// quota or a tenant's limit held the client up, on the broker where it was largest. In a terminal, the command refreshes
/// until you press Ctrl-C. Otherwise it prints one update. This command needs Ottla brokers.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  ottla top
  ottla top --topic orders --rows 50             compare the partitions of one topic
  ottla top --interval 30s --json | jq '.clients[] | select(.throttled_ratio > 0)'")]
pub(crate) struct TopArgs {
    /// Show only the partitions of this topic, in which * stands for any text
    #[arg(short, long, value_name = "TOPIC", default_value = "*")]
    topic: String,

    /// The maximum number of partitions, and of clients, to show
    #[arg(long, value_name = "COUNT", default_value_t = 10)]
    rows: usize,

    /// The time between updates
    #[arg(short, long, value_name = "TIME", default_value = "2s", value_parser = parse_duration)]
    interval: Duration,

    /// Exit after this many updates
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
    count: Option<u64>,

    /// Print one JSON object for each update, with all partitions and clients that had traffic
    #[arg(long)]
    json: bool,

    #[command(flatten)]
    connect: ConnectArgs,
}

/// The counters of the brokers that have responded, each with its time.
type Sample = BTreeMap<NodeId, (Instant, TrafficReport)>;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Rates {
    produced_bytes_per_second: f64,
    fetched_bytes_per_second: f64,
    produced_records_per_second: f64,
    throttled_ratio: f64,
}

impl TopArgs {
    pub(super) async fn run(self) -> Result<(), CommandError> {
        let client = self.connect.client_without_settings().await?;
        let is_terminal = io::stdout().is_terminal();
        let count = self.count.unwrap_or(if is_terminal { u64::MAX } else { 1 });
        let updates = async {
            let (mut before, _) = sample(&client).await?;
            for _ in 0..count {
                sleep(self.interval).await;
                let (after, notes) = sample(&client).await?;
                self.print(&before, &after, is_terminal)?;
                notes.iter().for_each(|note| message!("warning: {note}"));
                before = after;
            }
            Ok(())
        };
        tokio::select! {
            _ = tokio::signal::ctrl_c() => Ok(()),
            result = Box::pin(updates) => result,
        }
    }

    fn print(&self, before: &Sample, after: &Sample, is_terminal: bool) -> io::Result<()> {
        let mut partitions = rates(before, after, |it| &it.partitions);
        partitions.retain(|((topic, _), _)| fits(&self.topic, topic));
        let (clients, mut output) = (rates(before, after, |it| &it.clients), Output::new());
        if self.json {
            let partitions = partitions.iter().map(|((topic, number), it)| {
                with_rates(json!({"topic": topic, "partition": number, "produced_records_per_second": it.produced_records_per_second}), it)
            });
            let clients = clients.iter().map(|((user, id), it)| {
                with_rates(
                    json!({"user": user, "client_id": id, "throttled_ratio": it.throttled_ratio}),
                    it,
                )
            });
            output.json(&json!({
                "timestamp": SystemClock::default().now_ms(),
                "partitions": Value::from_iter(partitions), "clients": Value::from_iter(clients),
            }))?;
            return output.finish();
        }
        if is_terminal {
            // Clears the screen.
            output.bytes(b"\x1b[H\x1b[2J")?;
        }
        let heads = [
            "TOPIC",
            ">PARTITION",
            ">PRODUCED/S",
            ">FETCHED/S",
            ">RECORDS/S",
        ];
        output.lines(&self.lines(&heads, "partition", &partitions, |it| {
            format!("{:.0}", it.produced_records_per_second)
        }))?;
        let heads = [
            "USER",
            "CLIENT ID",
            ">PRODUCED/S",
            ">FETCHED/S",
            ">THROTTLED",
        ];
        output.lines(&self.lines(&heads, "client", &clients, |it| {
            format!("{:.0} %", it.throttled_ratio * 100.0)
        }))?;
        output.finish()
    }

    fn lines<T: ToString>(
        &self,
        heads: &[&str],
        noun: &str,
        all: &[((String, T), Rates)],
        last_cell: fn(&Rates) -> String,
    ) -> Vec<String> {
        let rows = all.iter().take(self.rows).map(|((first, second), it)| {
            let [produced, fetched] =
                [it.produced_bytes_per_second, it.fetched_bytes_per_second].map(format_bytes);
            vec![
                first.clone(),
                second.to_string(),
                produced,
                fetched,
                last_cell(it),
            ]
        });
        let mut lines = table::lines(heads, &Vec::from_iter(rows));
        if all.len() > self.rows {
            lines.push(format!(
                "and {} with less traffic",
                counted(all.len() - self.rows, noun)
            ));
        }
        lines.push(String::new());
        lines
    }
}

fn with_rates(mut object: Value, rates: &Rates) -> Value {
    object["produced_bytes_per_second"] = json!(rates.produced_bytes_per_second);
    object["fetched_bytes_per_second"] = json!(rates.fetched_bytes_per_second);
    object
}

/// Asks all brokers, and says what the sample lacks. It fails only if no broker has responded.
async fn sample(client: &Client) -> Result<(Sample, Vec<String>), CommandError> {
    // Brokers come and go while the command runs.
    let brokers = client.admin().describe_cluster().await?.brokers.into_iter();
    let serving = brokers
        .filter(|it| !it.is_fenced)
        .map(|it| (it.broker.id, it.broker));
    let mut view = ClusterView::clone(&client.view());
    view.brokers = serving.collect();
    let client = client.with_view(view);
    let (admin, view) = (client.admin(), client.view());
    let asked = view.brokers.keys().map(async |&node| {
        match timeout(REPORT_WAIT_MAX, admin.describe_traffic(node)).await {
            Ok(Ok(Some(report))) => Ok((node, (Instant::now(), report))),
            Ok(Ok(None)) => Err(format!("broker {node} does not report its traffic: it runs Apache Kafka or an older version of Ottla")),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!("broker {node} is not responding")),
        }
    });
    let (mut sample, mut notes) = (Sample::new(), Vec::new());
    for outcome in join_all(asked).await {
        match outcome {
            Ok((node, report)) => {
                let omitted = report.1.omitted;
                notes.extend((omitted > 0).then(|| {
                    format!(
                        "broker {node} has left out its {omitted} smallest partitions and clients"
                    )
                }));
                sample.insert(node, report);
            }
            Err(note) => notes.push(note),
        }
    }
    match notes.first() {
        Some(note) if sample.is_empty() => Err(CommandError::failed(note)),
        _ => Ok((sample, notes)),
    }
}

/// Those with traffic between two samples. The throttled ones come first, and then the largest.
fn rates<K: Clone + Ord>(
    before: &Sample,
    after: &Sample,
    rows: fn(&TrafficReport) -> &Vec<(K, TrafficCounts)>,
) -> Vec<(K, Rates)> {
    let mut sums = BTreeMap::<K, Rates>::new();
    for (node, (now, report)) in after {
        let Some((then, earlier)) = before.get(node) else {
            continue;
        };
        let (seconds, is_complete) = ((*now - *then).as_secs_f64(), earlier.omitted == 0);
        let earlier = BTreeMap::from_iter(rows(earlier).iter().cloned());
        for (key, counts) in rows(report) {
            let Some(old) = earlier
                .get(key)
                .copied()
                .or(is_complete.then(TrafficCounts::default))
            else {
                continue;
            };
            // A counter that has gone back has started again.
            let rate = |of: fn(&TrafficCounts) -> u64| {
                of(counts).checked_sub(of(&old)).unwrap_or(of(counts)) as f64 / seconds
            };
            let sum = sums.entry(key.clone()).or_default();
            sum.produced_bytes_per_second += rate(|it| it.produced_bytes);
            sum.fetched_bytes_per_second += rate(|it| it.fetched_bytes);
            sum.produced_records_per_second += rate(|it| it.produced_records);
            sum.throttled_ratio = sum
                .throttled_ratio
                .max(rate(|it| it.throttled_ms) / 1000.0)
                .min(1.0);
        }
    }
    let mut all = Vec::from_iter(sums.into_iter().filter(|(_, it)| *it != Rates::default()));
    all.sort_by_key(|(_, it)| {
        let bytes = it.produced_bytes_per_second + it.fetched_bytes_per_second;
        Reverse((it.throttled_ratio > 0.0, bytes as u64))
    });
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_add_up_the_brokers_that_were_asked_twice() {
        let start = Instant::now();
        let sample = |seconds, brokers: &[(i32, u64, u64)]| {
            Sample::from_iter(brokers.iter().map(|&(node, produced_bytes, throttled_ms)| {
                let counts = TrafficCounts {
                    produced_bytes,
                    throttled_ms,
                    ..TrafficCounts::default()
                };
                let report = TrafficReport {
                    clients: vec![(("ann".to_owned(), "app".to_owned()), counts)],
                    ..TrafficReport::default()
                };
                (NodeId(node), (start + Duration::from_secs(seconds), report))
            }))
        };
        let before = sample(0, &[(1, 1_000, 0), (2, 900, 0)]);
        let after = sample(2, &[(1, 1_600, 1_000), (2, 200, 500), (3, 5_000, 0)]);
        let found = rates(&before, &after, |it| &it.clients)[0].1;
        assert_eq!(
            (found.produced_bytes_per_second, found.throttled_ratio),
            (400.0, 0.5)
        );
        let unchanged = sample(2, &[(1, 1_000, 0)]);
        assert_eq!(rates(&before, &unchanged, |it| &it.clients), []);
    }
}
