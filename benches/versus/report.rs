//! Formats the figures as a table and as JSON.

use std::fmt::Write as _;

use serde_json::{Value, json};

use crate::contender::Contender;
use crate::figures::{FigureRow, VersusResults};
use crate::machine;
use crate::options::VersusOptions;

/// The contender that the others are compared with.
const BASE: Contender = Contender::Kafka;

/// A table with the medians, the deviations from them, and the ratio to Kafka.
pub(crate) fn table(results: &VersusResults, contenders: &[Contender]) -> String {
    let mut text = String::new();
    let mut line = |first: &str, cells: Vec<String>| {
        write!(text, "{first:<54}").expect("a string takes all that is written");
        for cell in cells {
            write!(text, " {cell:>32}").expect("a string takes all that is written");
        }
        text.push('\n');
    };
    line("", contenders.iter().map(ToString::to_string).collect());
    for (scenario, rows) in results.scenarios() {
        line(&scenario.title(), Vec::new());
        for row in rows {
            let cells = contenders.iter().map(|contender| cell(row, *contender));
            line(&format!("  {}", row.figure.label), cells.collect());
            if row.median(Contender::Peer).is_some() {
                let cells = contenders.iter().map(|it| ratio(row, *it, Contender::Peer));
                line(
                    "    times better than the peer",
                    cells.map(Option::unwrap_or_default).collect(),
                );
            }
        }
    }
    text.push_str(
        "± the farthest value from the median; in brackets: how many times better than kafka, \
         and the worst and the best round\n",
    );
    text
}

fn cell(row: &FigureRow, contender: Contender) -> String {
    if row.has_fallen_behind(contender) {
        return "fell behind".to_owned();
    }
    let Some(median) = row.median(contender) else {
        return "–".to_owned();
    };
    let mut text = significant(median);
    if let Some(spread) = row.spread_percent(contender) {
        write!(text, " ±{spread:.0}%").expect("a string takes all that is written");
    }
    match ratio(row, contender, BASE) {
        Some(ratio) => format!("{text} ({ratio})"),
        None => text,
    }
}

/// How many times a contender is better than another one, with the spread of that.
fn ratio(row: &FigureRow, contender: Contender, than: Contender) -> Option<String> {
    let times = significant(
        row.times_better(contender, than)
            .filter(|_| contender != than)?,
    );
    Some(match row.times_better_range(contender, than) {
        Some((worst, best)) => format!("{times}×, {}–{}", significant(worst), significant(best)),
        None => format!("{times}×"),
    })
}

/// Formats a number with three significant digits.
fn significant(number: f64) -> String {
    match number.abs() {
        size if size >= 100.0 => format!("{number:.0}"),
        size if size >= 10.0 => format!("{number:.1}"),
        size if size >= 1.0 => format!("{number:.2}"),
        _ => format!("{number:.3}"),
    }
}

/// All values of all measurements.
pub(crate) fn json(results: &VersusResults, options: &VersusOptions) -> String {
    let of_row = |row: &FigureRow| {
        let of_contender = |&contender: &Contender| {
            json!({
                "contender": contender.to_string(),
                "text": cell(row, contender),
                "median": row.median(contender),
                "values": row.values(contender),
                "times_better_than_kafka": row.times_better(contender, BASE),
                "times_better_than_peer": row.times_better(contender, Contender::Peer),
            })
        };
        let contenders: Vec<Value> = options.all_contenders().iter().map(of_contender).collect();
        json!({ "figure": row.figure.label, "contenders": contenders })
    };
    let scenarios = results.scenarios().map(|(scenario, rows)| {
        let figures: Vec<Value> = rows.iter().map(of_row).collect();
        json!({ "name": scenario.name(), "scenario": scenario.title(), "figures": figures })
    });
    let scenarios: Vec<Value> = scenarios.collect();
    let whole = json!({ "description": machine::description(options), "scenarios": scenarios });
    format!("{whole:#}\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::{FELL_BEHIND, lower_is_better};
    use crate::scenario::VersusScenario;

    #[test]
    fn ratios_to_kafka_and_to_the_peer_have_their_worst_and_best_round() {
        let mut results = VersusResults::default();
        let contenders = [BASE, Contender::OttlaFsync, Contender::Peer];
        for round in [[8.0, 2.0, 3.0], [9.0, 1.0, 2.0], [6.0, 3.0, 3.0]] {
            for (contender, value) in contenders.into_iter().zip(round) {
                results.add(
                    VersusScenario::Bulk,
                    contender,
                    vec![(lower_is_better("s"), value)],
                );
            }
        }
        let table = table(&results, &contenders);
        assert!(table.contains("2.00 ±50% (4.00×, 2.00–9.00)"), "{table}");
        let to_peer = table.lines().find(|line| line.contains("than the peer"));
        assert!(to_peer.unwrap().contains("1.50×, 1.00–2.00"), "{table}");
    }

    #[test]
    fn a_contender_that_has_fallen_behind_once_has_no_latency_and_gives_no_ratio() {
        let mut results = VersusResults::default();
        for kafka in [5.0, FELL_BEHIND, 6.0] {
            for (contender, value) in [(BASE, kafka), (Contender::OttlaFsync, 2.0)] {
                results.add(
                    VersusScenario::Paced,
                    contender,
                    vec![(lower_is_better("ms"), value)],
                );
            }
        }
        let (_, rows) = results.scenarios().next().unwrap();
        assert_eq!(cell(&rows[0], BASE), "fell behind");
        assert_eq!(cell(&rows[0], Contender::OttlaFsync), "2.00 ±0%");
    }

    #[test]
    fn a_cell_has_the_median_the_spread_and_the_ratio() {
        let mut results = VersusResults::default();
        let figure = lower_is_better("s");
        results.add(VersusScenario::Start, BASE, vec![(figure, 2.5)]);
        for value in [0.05, 0.04, 0.055] {
            results.add(
                VersusScenario::Start,
                Contender::OttlaFsync,
                vec![(figure, value)],
            );
        }
        let (_, rows) = results.scenarios().next().unwrap();
        let cell = |contender| cell(&rows[0], contender);
        assert_eq!(cell(BASE), "2.50");
        assert_eq!(cell(Contender::OttlaFsync), "0.050 ±20% (50.0×)");
        assert_eq!(cell(Contender::OttlaAsync), "–");
        let table = table(&results, &Contender::USUAL);
        assert!(
            table.contains("start: From the start of the program"),
            "{table}"
        );
    }
}
