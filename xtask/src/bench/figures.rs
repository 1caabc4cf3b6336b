//! Reads the figures that `versus --json` has written, and selects the headlines.

use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use serde_json::Value;

use crate::shell::CommandResult;

/// Kafka and Ottla with their default settings, as `versus` names them.
pub(super) const KAFKA: &str = "kafka";
pub(super) const OTTLA: &str = "ottla (fsync)";

/// The text of a latency that was not measured, because the brokers could not keep up.
const FELL_BEHIND: &str = "fell behind";

/// A figure is published only if no round has differed from its median by more than this.
const SPREAD_PERCENT_MAX: u32 = 50;

/// The figures whose labels begin with one of these are only in the raw results.
const DETAILS: [&str; 9] = [
    "p99.9",
    "slowest of",
    "idle anonymous memory",
    "anonymous memory afterward",
    "remaining data",
    "consume, % of",
    "consume, records/s",
    "consume, CPU µs/record",
    "the same with a minimal client",
];

/// The rows of the README and of the chart: the title, the unit, the scenario and its figure. They must repeat.
const HEADLINES: [[&str; 4]; 6] = [
    [
        "Memory of an idle broker",
        "MiB",
        "start",
        "idle memory, MiB",
    ],
    [
        "Producing small batches to 1,000 partitions",
        "records/s",
        "small-1000",
        "produce, records/s",
    ],
    [
        "CPU time for each of those records",
        "µs",
        "small-1000",
        "produce, CPU µs/record",
    ],
    [
        "Disk writes for each of those records",
        "bytes",
        "small-1000",
        "written to the disk, bytes/record",
    ],
    [
        "CPU time for a keyed record with three replicas",
        "µs",
        "keyed-100",
        "CPU µs/record",
    ],
    [
        "Failover after a broker is killed",
        "s",
        "cluster-deaths",
        "time from kill -9 to the next acknowledged write, s",
    ],
];

/// The rows of each scenario.
#[derive(Default)]
pub(super) struct BenchResults(BTreeMap<String, Vec<ResultRow>>);

pub(super) struct ResultRow {
    pub(super) label: String,
    /// Only the contenders that were measured.
    pub(super) cells: BTreeMap<String, ResultCell>,
}

pub(super) struct ResultCell {
    /// The median, followed by the spread and the ratio to Kafka.
    text: String,
    times_better: Option<f64>,
}

pub(super) struct Headline {
    pub(super) title: &'static str,
    pub(super) kafka: String,
    pub(super) ottla: String,
    /// Below 1, Kafka is better. It is `None` if the two are level.
    pub(super) times_better: Option<f64>,
}

impl BenchResults {
    pub(super) fn read(directory: &Path) -> CommandResult<BenchResults> {
        let mut results = BenchResults::default();
        let files = fs::read_dir(directory)
            .map_err(|error| format!("cannot read {}: {error}", directory.display()))?;
        let files = files.flatten().map(|it| it.path());
        for file in files.filter(|it| it.extension().is_some_and(|it| it == "json")) {
            let failed =
                |error: &dyn std::fmt::Display| format!("cannot read {}: {error}", file.display());
            let text = fs::read_to_string(&file).map_err(|error| failed(&error))?;
            results.add(&serde_json::from_str(&text).map_err(|error| failed(&error))?);
        }
        Ok(results)
    }

    pub(super) fn add(&mut self, file: &Value) {
        for scenario in items(&file["scenarios"]) {
            let rows = items(&scenario["figures"]).map(ResultRow::new);
            self.0.insert(text(&scenario["name"]), rows.collect());
        }
    }

    pub(super) fn rows(&self, scenario: &str) -> CommandResult<&[ResultRow]> {
        let rows = self.0.get(scenario).map(Vec::as_slice);
        rows.ok_or_else(|| {
            format!("the scenario {scenario} has no results: run `cargo xtask bench all`")
        })
    }

    pub(super) fn headlines(&self) -> CommandResult<Vec<Headline>> {
        let headline = |[title, unit, scenario, label]: [&'static str; 4]| {
            let row = self.rows(scenario)?.iter().find(|it| it.label == label);
            let headline = row.and_then(|row| {
                let (kafka, ottla) = (row.repeatable(KAFKA)?, row.repeatable(OTTLA)?);
                Some(Headline {
                    title,
                    kafka: format!("{} {unit}", rounded(kafka.median())?),
                    ottla: format!("{} {unit}", rounded(ottla.median())?),
                    times_better: (!ottla.is_level()).then_some(ottla.times_better?),
                })
            });
            headline.ok_or_else(|| {
                format!("the results of {scenario} lack a figure {label:?} that repeats for Kafka and Ottla")
            })
        };
        HEADLINES.into_iter().map(headline).collect()
    }
}

impl ResultRow {
    fn new(figure: &Value) -> ResultRow {
        let measured = items(&figure["contenders"])
            .filter(|it| !it["median"].is_null() || it["text"] == FELL_BEHIND);
        let cells = measured.map(|it| {
            let cell = ResultCell {
                text: text(&it["text"]),
                times_better: it["times_better_than_kafka"].as_f64(),
            };
            (text(&it["contender"]), cell)
        });
        ResultRow {
            label: text(&figure["figure"]),
            cells: cells.collect(),
        }
    }

    /// The text of a cell. It is compared with Kafka's figure only if that is shown and repeats.
    pub(super) fn published(&self, contender: &str, shows_kafka: bool) -> String {
        let is_compared = shows_kafka && self.repeatable(KAFKA).is_some();
        match self.cells.get(contender) {
            None => String::new(),
            Some(cell) if !cell.repeats() => "*varies*".to_owned(),
            Some(cell) if !is_compared => cell.without_ratio().to_owned(),
            Some(cell) if cell.is_level() => format!("{} (level)", cell.without_ratio()),
            Some(cell) => cell.text.clone(),
        }
    }

    /// Whether users decide by this figure, and it repeats for at least one broker.
    pub(super) fn is_published(&self) -> bool {
        !DETAILS.iter().any(|it| self.label.starts_with(it))
            && self.cells.values().any(ResultCell::repeats)
    }

    fn repeatable(&self, contender: &str) -> Option<&ResultCell> {
        self.cells.get(contender).filter(|it| it.repeats())
    }
}

impl ResultCell {
    /// The result of a single round has no spread, and counts as repeating.
    pub(super) fn repeats(&self) -> bool {
        let spread = self.text.split(['±', '%']).nth(1);
        spread.is_none_or(|it| it.parse().is_ok_and(|it: u32| it <= SPREAD_PERCENT_MAX))
    }

    /// Whether the rounds disagree about who is ahead.
    fn is_level(&self) -> bool {
        let range = self.text.strip_suffix(')').and_then(|it| {
            let (worst, best) = it.rsplit_once(", ")?.1.split_once('–')?;
            Some(worst.parse().ok()?..=best.parse().ok()?)
        });
        range.is_some_and(|it: RangeInclusive<f64>| it.contains(&1.0))
    }

    fn without_ratio(&self) -> &str {
        self.text.split(" (").next().unwrap_or_default()
    }

    pub(super) fn median(&self) -> &str {
        self.text.split(' ').next().unwrap_or_default()
    }
}

/// The number with two significant digits, and with commas between thousands.
fn rounded(number: &str) -> Option<String> {
    let number: f64 = format!("{:.1e}", number.parse::<f64>().ok()?)
        .parse()
        .ok()?;
    let mut text = number.to_string();
    if number >= 1e3 {
        (1..text.len())
            .rev()
            .skip(2)
            .step_by(3)
            .for_each(|at| text.insert(at, ','));
    }
    Some(text)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    #[test]
    fn headlines_have_two_digits() {
        for (number, shown) in [
            ("47858", "48,000"),
            ("1234567", "1,200,000"),
            ("368", "370"),
            ("0.107", "0.11"),
        ] {
            assert_eq!(super::rounded(number).unwrap(), shown);
        }
    }
}
