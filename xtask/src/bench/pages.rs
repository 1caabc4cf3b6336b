//! `cargo xtask bench pages`: writes the tables and the charts of the manual from the results in benches/results.
//!
//! In a page, a line such as `<!-- benchmark: bulk zstd -->` comes directly before the table of those scenarios. The name
//! `headlines` stands for the table of the README. With `ottla-only` before the names, the table leaves out Kafka.

use std::fs;

use super::figures::{BenchResults, KAFKA, OTTLA};
use super::published::DIRECTORY;
use super::{chart, rates_chart};
use crate::shell::{self, CommandResult};

const PAGES: [&str; 2] = ["README.md", "docs/reference/performance.md"];
const CHART: &str = "docs/images/performance.svg";
const RATES_CHART: &str = "docs/images/rates.svg";
const MARKER: (&str, &str) = ("<!-- benchmark: ", " -->");
/// The contenders, with the headings of their columns.
const COLUMNS: [(&str, &str); 4] = [
    (KAFKA, "Kafka"),
    ("kafka (fsync)", "Kafka fsync"),
    ("ottla (async)", "Ottla async"),
    (OTTLA, "Ottla"),
];

pub(super) fn write() -> CommandResult {
    for (file, text) in files()? {
        shell::write(&shell::root().join(file), &text)?;
        println!("wrote {file}");
    }
    Ok(())
}

/// Each file, with the text that it should have.
fn files() -> CommandResult<Vec<(&'static str, String)>> {
    let results = BenchResults::read(&shell::root().join(DIRECTORY))?;
    let mut files = vec![
        (CHART, chart::draw(&results.headlines()?)),
        (RATES_CHART, rates_chart::draw(&results)?),
    ];
    for page in PAGES {
        let text = fs::read_to_string(shell::root().join(page))
            .map_err(|error| format!("cannot read {page}: {error}"))?;
        files.push((page, with_tables(&text, &results)?));
    }
    Ok(files)
}

fn with_tables(page: &str, results: &BenchResults) -> CommandResult<String> {
    let (mut text, mut lines) = (String::new(), page.lines().peekable());
    while let Some(line) = lines.next() {
        text.extend([line, "\n"]);
        let names = line
            .strip_prefix(MARKER.0)
            .and_then(|it| it.strip_suffix(MARKER.1));
        if let Some(names) = names {
            while lines.next_if(|it| it.starts_with('|')).is_some() {}
            text.push_str(&match names {
                "headlines" => headline_table(results)?,
                _ => scenario_table(names, results)?,
            });
        }
    }
    Ok(text)
}

fn headline_table(results: &BenchResults) -> CommandResult<String> {
    let rows = results.headlines()?.into_iter();
    let rows = rows.map(|it| {
        let verdict = it.times_better.map_or(" (level)", |_| "");
        vec![it.title.to_owned(), it.kafka, it.ottla + verdict]
    });
    Ok(table(&["", "Kafka 4.4", "Ottla"], rows))
}

/// It has a column for each contender of at least one of the scenarios.
fn scenario_table(names: &str, results: &BenchResults) -> CommandResult<String> {
    let ottla_only = names.strip_prefix("ottla-only ");
    let (names, shows_kafka) = (ottla_only.unwrap_or(names), ottla_only.is_none());
    let mut rows = Vec::new();
    for name in names.split(' ') {
        let first_cells = [format!("`{name}`")]
            .into_iter()
            .chain(std::iter::repeat(String::new()));
        let published = results.rows(name)?.iter().filter(|it| it.is_published());
        rows.extend(first_cells.zip(published));
    }
    let is_measured =
        |column: &(&str, &str)| rows.iter().any(|(_, row)| row.cells.contains_key(column.0));
    let is_shown = |column: &(&str, &str)| shows_kafka || column.0 == OTTLA;
    let columns = Vec::from_iter(COLUMNS.into_iter().filter(is_measured).filter(is_shown));
    let headings = Vec::from_iter(
        ["Scenario", "Measure"]
            .into_iter()
            .chain(columns.iter().map(|it| it.1)),
    );
    let rows = rows.iter().map(|(name, row)| {
        let cells = columns.iter().map(|it| row.published(it.0, shows_kafka));
        [name.clone(), capitalized(&row.label)]
            .into_iter()
            .chain(cells)
            .collect()
    });
    Ok(table(&headings, rows))
}

/// Percentiles such as `p99` keep their small letter.
fn capitalized(label: &str) -> String {
    match label.as_bytes() {
        [first, second, ..] if first.is_ascii_lowercase() && !second.is_ascii_digit() => {
            format!("{}{}", char::from(first.to_ascii_uppercase()), &label[1..])
        }
        _ => label.to_owned(),
    }
}

fn table(headings: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let line = |cells: String| format!("| {cells} |\n").replace("  ", " ");
    let rows = String::from_iter(rows.map(|it| line(it.join(" | "))));
    format!(
        "{}{}|\n{rows}",
        line(headings.join(" | ")),
        "|---".repeat(headings.len())
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_manual_shows_the_recorded_results() {
        for (file, text) in files().unwrap() {
            let found = fs::read_to_string(shell::root().join(file)).unwrap();
            assert!(
                found == text,
                "{file} is out of date: run `cargo xtask bench pages`"
            );
        }
    }

    #[test]
    fn the_table_after_a_marker_is_replaced() {
        let cell = |contender, text| json!({"contender": contender, "text": text, "median": 1});
        let figures = json!([
            {"figure": "produce, MiB/s", "contenders": [cell(KAFKA, "1"), cell(OTTLA, "2 (2×)")]},
            {"figure": "p99, ms", "contenders": [{"contender": KAFKA, "median": null}, cell(OTTLA, "3")]},
        ]);
        let mut results = BenchResults::default();
        results.add(&json!({"scenarios": [{"name": "bulk", "figures": figures}]}));
        assert_eq!(
            with_tables("<!-- benchmark: bulk -->\n| old |\n\n| other |\n", &results).unwrap(),
            "<!-- benchmark: bulk -->\n| Scenario | Measure | Kafka | Ottla |\n|---|---|---|---|\n\
             | `bulk` | Produce, MiB/s | 1 | 2 (2×) |\n| | p99, ms | | 3 |\n\n| other |\n"
        );
        let missing = with_tables("<!-- benchmark: zstd -->\n", &results).unwrap_err();
        assert!(missing.contains("zstd has no results"), "{missing}");
    }

    #[test]
    fn brokers_are_level_if_the_rounds_disagree_and_details_are_left_out() {
        let row = |figure, kafka, ottla| {
            let cell = |contender, text| json!({"contender": contender, "text": text, "median": 1});
            json!({"figure": figure, "contenders": [cell(KAFKA, kafka), cell(OTTLA, ottla)]})
        };
        let figures = [
            row("p99.9, ms", "1 ±5%", "1 ±5% (1.00×, 0.9–1.1)"),
            row("a", "4 ±5%", "5 ±30% (1.25×, 0.984–1.43)"),
            row("b", "4 ±5%", "2 ±5% (0.500×, 0.414–0.578)"),
            row("c", "1 ±51%", "2 ±60% (2.00×, 1.10–3.00)"),
        ];
        let mut results = BenchResults::default();
        results.add(&json!({"scenarios": [{"name": "bulk", "figures": figures}]}));
        assert_eq!(
            scenario_table("bulk", &results).unwrap(),
            "| Scenario | Measure | Kafka | Ottla |\n|---|---|---|---|\n| `bulk` | a | 4 ±5% | 5 ±30% (level) |\n\
             | | b | 4 ±5% | 2 ±5% (0.500×, 0.414–0.578) |\n"
        );
    }

    #[test]
    fn figures_that_do_not_repeat_are_left_out_with_their_ratios() {
        let cell = |contender, text| json!({"contender": contender, "text": text, "median": 1});
        let figures = json!([
            {"figure": "a", "contenders": [cell(KAFKA, "1 ±50%"), cell(OTTLA, "2 ±5% (2×)")]},
            {"figure": "b", "contenders": [cell(KAFKA, "1 ±51%"), cell(OTTLA, "2 ±5% (2×)")]},
            {"figure": "c", "contenders": [cell(KAFKA, "1 ±5%"), cell(OTTLA, "2 ±124% (2×)")]},
        ]);
        let mut results = BenchResults::default();
        results.add(&json!({"scenarios": [{"name": "bulk", "figures": figures}]}));
        assert_eq!(
            scenario_table("bulk", &results).unwrap(),
            "| Scenario | Measure | Kafka | Ottla |\n|---|---|---|---|\n| `bulk` | a | 1 ±50% | 2 ±5% (2×) |\n\
             | | b | *varies* | 2 ±5% |\n| | c | 1 ±5% | *varies* |\n"
        );
        assert_eq!(
            scenario_table("ottla-only bulk", &results).unwrap(),
            "| Scenario | Measure | Ottla |\n|---|---|---|\n| `bulk` | a | 2 ±5% |\n| | b | 2 ±5% |\n| | c | *varies* |\n"
        );
    }
}
