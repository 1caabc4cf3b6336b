//! `cargo xtask docs`: generates pages of the manual from the code.
//!
//! | page | from |
//! |---|---|
//! | docs/internals/compatibility.md | the table of supported APIs in `ottla-protocol` |
//! | docs/reference/settings.md, docs/reference/metrics.md | the definitions of settings and metrics in `ottla-broker` |
//!
//! Those crates render them. That runs as a separate program, so that this crate builds quickly and
//! works when others do not compile. Tests of those crates fail if a page is out of date.
//!
//! The part of docs/internals/compatibility.md after the marker is written by the suite `differential`, which
//! runs with `--differential`. With `--tools` the suite `tool_runs` writes docs/internals/tools.md.

use clap::Args;

use crate::shell::{self, CommandResult};

const PAGE: &str = "docs/internals/compatibility.md";
/// The pages that `ottla-broker` renders, with the argument for its example `reference`.
const REFERENCE_PAGES: [(&str, &str); 2] = [
    ("docs/reference/settings.md", "settings"),
    ("docs/reference/metrics.md", "metrics"),
];

/// The start of the line in the page before the part that the suite `differential` writes.
const DIFFERENTIAL_MARKER: &str = "<!-- What follows is written by";

#[derive(Args)]
pub(crate) struct DocsArgs {
    /// Also run the suite that compares Ottla with Apache Kafka, and write what it finds
    #[arg(long)]
    differential: bool,
    /// Also run Kafka's tools against both, and write what they find
    #[arg(long)]
    tools: bool,
}

/// Generates the documents.
pub(crate) fn run(arguments: &DocsArgs) -> CommandResult {
    let page = std::fs::read_to_string(shell::root().join(PAGE))
        .map_err(|error| format!("cannot read {PAGE}: {error}"))?;
    let found = page
        .find(DIFFERENTIAL_MARKER)
        .ok_or_else(|| format!("{PAGE} has no line {DIFFERENTIAL_MARKER:?}"))?;
    let apis = rendered("ottla-protocol", "compatibility", None)?;
    write(PAGE, &format!("{apis}\n{}", &page[found..]))?;
    for (page, name) in REFERENCE_PAGES {
        write(page, &rendered("ottla-broker", "reference", Some(name))?)?;
    }
    if arguments.differential {
        compare_with_kafka("differential", "DIFFERENTIAL_BLESS")?;
    }
    if arguments.tools {
        compare_with_kafka("tool_runs", "TOOL_RUNS_BLESS")?;
    }
    Ok(())
}

/// Runs a suite that writes its part of a document.
fn compare_with_kafka(suite: &str, bless: &str) -> CommandResult {
    let mut command = shell::cargo();
    command
        .args(["test", "--package", "ottla-tests", "--test", "suites"])
        .arg(format!("{suite}::"))
        .env("CI", "true") // without Kafka's jars it has to fail instead of skipping its cases
        .env(bless, "1");
    shell::run(&mut command)
}

/// What an example of a crate prints, with this argument if there is one.
fn rendered(package: &str, example: &str, argument: Option<&str>) -> CommandResult<String> {
    let mut command = shell::cargo();
    command
        .args(["run", "--quiet", "--package", package])
        .args(["--example", example, "--"])
        .args(argument);
    shell::output_of(&mut command)
}

fn write(file: &str, text: &str) -> CommandResult {
    shell::write(&shell::root().join(file), text)?;
    println!("wrote {file}");
    Ok(())
}
