//! Runs the tools with both brokers and compares the output line by line.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::thread;
use std::time::Duration;

use crate::allowed::{self, UnmatchedLines};
use crate::normalized::{self, NormalizedOutput};
use crate::prepared_broker::PreparedBroker;
use crate::report::ToolRunResult;
use crate::runs::ToolRun;

/// Longer than any tool needs on a slow and busy machine.
const TOOL_MAX: Duration = Duration::from_secs(60);

/// Runs all command lines with both brokers. Fails if there are differences that are not allowed.
pub(crate) fn compare_both(
    run: &ToolRun,
    kafka: &PreparedBroker,
    ottla: &PreparedBroker,
) -> Result<ToolRunResult, String> {
    let mut uses = BTreeSet::new();
    let mut codes = Vec::new();
    for line in run.lines {
        let (by_kafka, by_ottla) = thread::scope(|scope| {
            let other = scope.spawn(|| kafka.run(line, run.stdin, TOOL_MAX));
            let ottla = ottla.run(line, run.stdin, TOOL_MAX);
            (other.join(), ottla)
        });
        let by_kafka = by_kafka.map_err(|_| "a tool did not end against Kafka")?;
        let expected = normalized::normalize(&by_kafka, kafka, run.view);
        let found = normalized::normalize(&by_ottla, ottla, run.view);
        let unexpected = differences(run.name, &expected, &found, &mut uses);
        if !unexpected.is_empty() {
            return Err(format!(
                "{line}\n{unexpected}--- Kafka\n{by_kafka}\n--- Ottla\n{by_ottla}"
            ));
        }
        codes.push(expected.code.unwrap_or(-1));
    }
    Ok(ToolRunResult { codes, uses })
}

/// Describes the differences that are not allowed, and records the allowed ones.
fn differences(
    run: &str,
    kafka: &NormalizedOutput,
    ottla: &NormalizedOutput,
    uses: &mut BTreeSet<usize>,
) -> String {
    let mut text = String::new();
    if kafka.code != ottla.code {
        let (kafka, ottla) = (kafka.code, ottla.code);
        writeln!(text, "exit codes: Kafka {kafka:?}, Ottla {ottla:?}")
            .expect("writing to a String does not fail");
    }
    let mut apart = apart(&kafka.lines, &ottla.lines);
    allowed::remove_allowed(run, &mut apart, uses);
    let of_kafka = apart.kafka.iter().map(|line| ("Kafka", line));
    let of_ottla = apart.ottla.iter().map(|line| ("Ottla", line));
    for (broker, line) in of_kafka.chain(of_ottla) {
        writeln!(text, "only {broker}: {line}").expect("writing to a String does not fail");
    }
    text
}

/// The lines that are not in the longest common subsequence.
fn apart<'a>(kafka: &'a [String], ottla: &'a [String]) -> UnmatchedLines<'a> {
    let (rows, columns) = (kafka.len(), ottla.len());
    // The number of common lines from each position on.
    let mut common = vec![vec![0_usize; columns + 1]; rows + 1];
    for row in (0..rows).rev() {
        for column in (0..columns).rev() {
            common[row][column] = if kafka[row] == ottla[column] {
                common[row + 1][column + 1] + 1
            } else {
                common[row + 1][column].max(common[row][column + 1])
            };
        }
    }
    let (mut row, mut column) = (0, 0);
    let mut apart = UnmatchedLines::default();
    while row < rows && column < columns {
        if kafka[row] == ottla[column] {
            (row, column) = (row + 1, column + 1);
        } else if common[row + 1][column] >= common[row][column + 1] {
            apart.kafka.push(&kafka[row]);
            row += 1;
        } else {
            apart.ottla.push(&ottla[column]);
            column += 1;
        }
    }
    apart.kafka.extend(kafka[row..].iter().map(String::as_str));
    apart
        .ottla
        .extend(ottla[column..].iter().map(String::as_str));
    apart
}
