//! Writes the generated part of docs/internals/tools.md, or checks that it is up to date.

use std::collections::BTreeSet;
use std::fmt::{self, Write as _};

use ottla_tests::document::GeneratedSection;

use crate::compat::tool_runs::allowed::ALLOWED;
use crate::compat::tool_runs::runs::ToolRun;

const SECTION: GeneratedSection = GeneratedSection {
    path: "docs/internals/tools.md",
    marker: "<!-- What follows is written by `cargo xtask docs --tools`. Do not edit. -->\n",
    bless: "TOOL_RUNS_BLESS",
    command: "cargo xtask docs --tools",
};

/// The result of a run in which the output of both brokers was the same, except for allowed differences.
pub(crate) struct ToolRunResult {
    /// The exit codes of the command lines.
    pub(crate) codes: Vec<i32>,
    /// Indexes in [`ALLOWED`].
    pub(crate) uses: BTreeSet<usize>,
}

/// Checks that every allowed difference was needed, and that the document has the current results.
pub(crate) fn check_results(
    outcomes: &[(&ToolRun, ToolRunResult)],
    kafka_version: &str,
) -> Result<(), String> {
    let used: BTreeSet<usize> = outcomes
        .iter()
        .flat_map(|(_, outcome)| &outcome.uses)
        .copied()
        .collect();
    let unused: Vec<&str> = (0..ALLOWED.len())
        .filter(|entry| !used.contains(entry))
        .map(|entry| ALLOWED[entry].why)
        .collect();
    if !unused.is_empty() {
        return Err(format!(
            "allowed differences that did not occur: {unused:?}"
        ));
    }
    let section = render(outcomes, kafka_version).expect("writing to a String does not fail");
    SECTION.check_or_write(&section)
}

fn render(
    outcomes: &[(&ToolRun, ToolRunResult)],
    kafka_version: &str,
) -> Result<String, fmt::Error> {
    let same = outcomes.iter().filter(|(_, it)| it.uses.is_empty()).count();
    let allowed = outcomes.len() - same;
    let mut text = String::new();
    writeln!(
        text,
        "\n## Results\n\n\
         Of {} runs with the tools of Apache Kafka {kafka_version}, {same} give the same output for both brokers, and {allowed} differ only\n\
         as listed under [Known differences](#known-differences).\n\n\
         | Run | Exit codes | Output |\n|---|---|---|",
        outcomes.len()
    )?;
    for (run, outcome) in outcomes {
        write_row(&mut text, run, outcome)?;
    }
    writeln!(
        text,
        "\n## Known differences\n\n\
         The test suite fails on any difference that is not listed here. In the patterns, `*` matches text that is the same\n\
         in both outputs, and `…` matches any text. A pattern that starts with `blames` gives the exception that the tool\n\
         reports. An empty cell means that the output has no corresponding line.\n\n\
         | No. | Run | Output with Apache Kafka | Output with Ottla | Explanation |\n|---:|---|---|---|---|"
    )?;
    for (index, entry) in ALLOWED.iter().enumerate() {
        writeln!(
            text,
            "| {} | {} | {} | {} | {} |",
            index + 1,
            entry.runs,
            code(entry.kafka),
            code(entry.ottla),
            entry.why
        )?;
    }
    Ok(text)
}

fn write_row(text: &mut String, run: &ToolRun, outcome: &ToolRunResult) -> fmt::Result {
    let numbers: Vec<String> = outcome
        .uses
        .iter()
        .map(|entry| (entry + 1).to_string())
        .collect();
    let found = match numbers.as_slice() {
        [] => "same".to_owned(),
        numbers => format!("same except for {}", numbers.join(", ")),
    };
    let codes: Vec<String> = outcome.codes.iter().map(i32::to_string).collect();
    let codes = codes.join(", ");
    writeln!(text, "| {} | {codes} | {found} |", run.name)
}

fn code(line: &str) -> String {
    match line {
        "" => String::new(),
        line => format!("`{}`", line.replace('|', "\\|")),
    }
}
