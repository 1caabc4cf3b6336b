//! Runs the tools with both brokers and compares the output line by line.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::thread;
use std::time::Duration;

use crate::compat::tool_runs::allowed::{self, UnmatchedLines};
use crate::compat::tool_runs::normalized::{self, NormalizedOutput};
use crate::compat::tool_runs::prepared_broker::PreparedBroker;
use crate::compat::tool_runs::recording::KafkaOutput;
use crate::compat::tool_runs::report::ToolRunResult;
use crate::compat::tool_runs::runs::ToolRun;

/// Longer than any tool needs on a slow and busy machine.
pub(super) const TOOL_MAX: Duration = Duration::from_secs(60);

/// Runs all command lines with Ottla. Fails if their output differs from Kafka's in a way that is
/// not allowed.
pub(crate) fn compare_both(
    run: &ToolRun,
    kafka: &KafkaOutput,
    ottla: &PreparedBroker,
) -> Result<ToolRunResult, String> {
    let (by_kafka, by_ottla) = thread::scope(|scope| {
        let by_kafka = scope.spawn(|| kafka.of(run));
        let output_of = |line: &&str| ottla.run(line, run.stdin, TOOL_MAX);
        let by_ottla: Vec<_> = run.lines.iter().map(output_of).collect();
        (by_kafka.join(), by_ottla)
    });
    let by_kafka = by_kafka.map_err(|_| "a tool did not end against Kafka")??;
    assert_eq!(by_kafka.len(), by_ottla.len(), "the recording is complete");
    let mut uses = BTreeSet::new();
    let mut codes = Vec::new();
    for (expected, output) in by_kafka.iter().zip(&by_ottla) {
        let found = normalized::normalize(output, ottla, run.view);
        let unexpected = differences(run.name, expected, &found, &mut uses);
        if !unexpected.is_empty() {
            let lines = expected.lines.join("\n");
            return Err(format!(
                "{unexpected}--- Kafka, normalized\n{lines}\n--- Ottla\n{output}"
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
