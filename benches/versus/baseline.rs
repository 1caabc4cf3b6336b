//! Compares this build with another one of Ottla. A few percent drown in what a machine does between two
//! whole scenarios: here both brokers run at the same time, and take turns of about a second.
//!
//! A virtual machine gives unused memory back to its host, and then pays for each new page. So topics are
//! small and soon deleted: most get memory that was just in use, and the median is one of those.

use std::path::Path;

use ottla_client::Client;
use ottla_tests::BrokerKind;

use crate::brokers::ContenderBrokers;
use crate::contender::Contender;
use crate::load::bulk::BulkLoad;
use crate::load::paced::send_single_records;
use crate::load::reading::read_all;
use crate::load::topics::create;
use crate::machine;
use crate::options::VersusOptions;

/// What is compared: the CPU time of the broker.
const LOADS: [&str; 5] = [
    "1 KiB records: produce, s/GiB",
    "1 KiB records: consume, s/GiB",
    "100 B records: produce, s per million",
    "100 B records: consume, s/GiB",
    "one record a request: µs/request",
];

/// For each start of the brokers, after some to warm up. An even number: the build that begins a turn pays
/// more in it.
const TURNS: u32 = 30;
const WARM_UP_TURNS: u32 = 4;
/// In each turn.
const READS: u32 = 2;
const SINGLE_RECORDS: u64 = 2_000;

/// The values of all loads.
type CpuTimes = [f64; LOADS.len()];

/// A running broker of one build.
struct RunningBuild {
    brokers: ContenderBrokers,
    client: Client,
    is_baseline: bool,
    turns: Vec<CpuTimes>,
}

/// Prints the difference for each contender that is Ottla.
pub(crate) async fn compare(options: &VersusOptions, baseline: &Path) -> Result<(), String> {
    let contenders = options.contenders.iter().copied();
    let contenders: Vec<Contender> = contenders
        .filter(|it| it.kind() == Some(BrokerKind::Ottla))
        .collect();
    if contenders.is_empty() {
        return Err("--baseline compares builds of Ottla: choose such a contender".to_owned());
    }
    // Each build has to start first equally often.
    let count = options.rounds.max(1).next_multiple_of(2);
    println!("{}\n", machine::name());
    for contender in contenders {
        let mut rounds = Vec::new();
        for round in 1..=count {
            rounds.push(measure(contender, baseline, options, round).await?);
            println!("round {round} of {count}: {contender}");
        }
        println!("\n{}", table(contender, &rounds));
    }
    Ok(())
}

/// The CPU times of the baseline and of this build. The broker that is started last pays more for memory,
/// so the builds take turns there too.
async fn measure(
    contender: Contender,
    baseline: &Path,
    options: &VersusOptions,
    round: u32,
) -> Result<[CpuTimes; 2], String> {
    let mut programs = [Some(baseline), None];
    if round.is_multiple_of(2) {
        programs.reverse();
    }
    let mut builds = Vec::new();
    for program in programs {
        builds.push(RunningBuild::start(contender, program, options.folder.as_deref()).await?);
    }
    for turn in 0..WARM_UP_TURNS + TURNS {
        builds.reverse();
        for build in &mut builds {
            let times = build.take_turn(turn).await?;
            if turn >= WARM_UP_TURNS {
                build.turns.push(times);
            }
        }
    }
    builds.sort_by_key(|build| !build.is_baseline);
    let medians = builds.iter().map(|build| {
        Client::close(&build.client);
        std::array::from_fn(|load| typical(build.turns.iter().map(|times| times[load])))
    });
    let medians: Vec<CpuTimes> = medians.collect();
    Ok([medians[0], medians[1]])
}

impl RunningBuild {
    async fn start(
        contender: Contender,
        program: Option<&Path>,
        directory: Option<&Path>,
    ) -> Result<RunningBuild, String> {
        let brokers = ContenderBrokers::start_build(contender, program, directory)?;
        let client = brokers.connect().await;
        Ok(RunningBuild {
            brokers,
            client,
            is_baseline: program.is_some(),
            turns: Vec::new(),
        })
    }

    async fn take_turn(&self, turn: u32) -> Result<CpuTimes, String> {
        let kibibytes = BulkLoad::of_gib(1.0 / 16.0);
        let tiny = BulkLoad {
            record_bytes: 100,
            records: 500_000,
            ..kibibytes
        };
        let (writing, reading) = self
            .write_and_read(&format!("bulk-{turn}"), kibibytes)
            .await?;
        let (writing_tiny, reading_tiny) =
            self.write_and_read(&format!("tiny-{turn}"), tiny).await?;
        let topic = format!("single-{turn}");
        self.create(&topic, 1).await;
        let load = async {
            send_single_records(&self.client, &topic, 0, SINGLE_RECORDS, &[b'v'; 100]).await;
            Ok(())
        };
        let ((), single) = self.brokers.measure(load).await?;
        self.delete(&topic).await?;
        Ok([
            writing * 16.0,
            reading,
            writing_tiny * 2.0,
            reading_tiny,
            single.cpu.as_secs_f64() * 1e6 / SINGLE_RECORDS as f64,
        ])
    }

    /// The seconds that writing the load takes, and those that reading a GiB of it does.
    async fn write_and_read(&self, topic: &str, load: BulkLoad) -> Result<(f64, f64), String> {
        self.create(topic, load.partitions).await;
        let writing = async { Ok(load.send(&self.client, topic).await) };
        let (_, writing) = self.brokers.measure(writing).await?;
        let reading = async {
            let mut bytes = 0;
            for _ in 0..READS {
                bytes += read_all(&self.client, topic, load.partitions).await;
            }
            Ok(bytes)
        };
        let (bytes, reading) = self.brokers.measure(reading).await?;
        self.delete(topic).await?;
        let gib = bytes as f64 / f64::from(1 << 30);
        Ok((writing.cpu.as_secs_f64(), reading.cpu.as_secs_f64() / gib))
    }

    async fn create(&self, topic: &str, partitions: i32) {
        let configs = [("file.delete.delay.ms", "0")];
        create(&self.client, topic, partitions, &configs).await;
    }

    /// The broker frees its memory within seconds.
    async fn delete(&self, topic: &str) -> Result<(), String> {
        let deleted = self.client.admin().delete_topics(&[topic]).await;
        let deleted = deleted.and_then(|results| results.into_iter().collect::<Result<(), _>>());
        deleted.map_err(|error| format!("cannot delete {topic}: {error}"))
    }
}

fn table(contender: Contender, rounds: &[[CpuTimes; 2]]) -> String {
    let mut lines = vec![format!(
        "{:<40} {:>10} {:>10}   difference ± standard error",
        format!("CPU time, {contender}"),
        "baseline",
        "this build",
    )];
    for (load, title) in LOADS.iter().enumerate() {
        let mean_of = |build: usize| mean(rounds.iter().map(|round| round[build][load]));
        let ratios = rounds
            .iter()
            .map(|[theirs, ours]| ours[load] / theirs[load]);
        let (ratio, error) = mean_with_error(&ratios.collect::<Vec<_>>());
        lines.push(format!(
            "{title:<40} {:>10.3} {:>10.3}   {:+.1} % ± {:.1}",
            mean_of(0),
            mean_of(1),
            100.0 * (ratio - 1.0),
            100.0 * error,
        ));
    }
    lines.join("\n") + "\n"
}

/// The mean of two medians: of the turns that the build began, and of the others.
fn typical(turns: impl Iterator<Item = f64> + Clone) -> f64 {
    let others = turns.clone().skip(1).step_by(2);
    f64::midpoint(median(turns.step_by(2)), median(others))
}

fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    let middle = values.len() / 2;
    f64::midpoint(values[(values.len() - 1) / 2], values[middle])
}

fn mean(values: impl ExactSizeIterator<Item = f64>) -> f64 {
    let count = values.len() as f64;
    values.sum::<f64>() / count
}

/// The mean and its standard error.
fn mean_with_error(values: &[f64]) -> (f64, f64) {
    let mean = mean(values.iter().copied());
    let squares = values
        .iter()
        .map(|value| (value - mean).powi(2))
        .sum::<f64>();
    let count = values.len() as f64;
    (mean, (squares / (count - 1.0) / count).sqrt())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_difference_is_that_of_the_rounds() {
        let round = |ratio: f64| [[2.0; LOADS.len()], [2.0 * ratio; LOADS.len()]];
        let text = table(Contender::OttlaAsync, &[round(1.1), round(0.9), round(1.3)]);
        assert!(text.contains("2.000      2.200   +10.0 % ± 11.5"), "{text}");
    }

    #[test]
    fn turns_that_a_build_begins_count_as_much_as_the_others() {
        let turns = [9.0, 1.0, 7.0, 2.0, 8.0, 100.0];
        assert_eq!(typical(turns.into_iter()), 5.0);
    }

    #[test]
    fn the_median_is_between_the_middle_two() {
        let of = |values: &[f64]| median(values.iter().copied());
        assert_eq!(
            (of(&[9.0, 1.0, 3.0]), of(&[9.0, 1.0, 3.0, 4.0])),
            (3.0, 3.5)
        );
    }
}
