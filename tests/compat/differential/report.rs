//! Writes the generated section of docs/internals/compatibility.md, or checks that it is up to date.

use std::fmt::{self, Write as _};

use ottla_protocol::ErrorCode;
use ottla_protocol::api::SERVED;
use ottla_tests::document::GeneratedSection;

use crate::compat::differential::allowed::{ALLOWED, AllowedDifference, AllowedRule};
use crate::compat::differential::findings::{ComparisonResults, Denial};

const SECTION: GeneratedSection = GeneratedSection {
    path: "docs/internals/compatibility.md",
    // The part above is generated from the table of supported APIs.
    marker: "<!-- What follows is written by `cargo xtask docs --differential`. Do not edit. -->\n",
    bless: "DIFFERENTIAL_BLESS",
    command: "cargo xtask docs --differential",
};

/// Checks the results of all scenarios: every supported version was compared, every allowed
/// difference was needed, and the document has the current results.
pub(crate) fn check_results(
    findings: &ComparisonResults,
    kafka_version: &str,
) -> Result<(), String> {
    let uncompared = findings.uncompared_versions(SERVED);
    if !uncompared.is_empty() {
        return Err(format!(
            "supported versions that no scenario compares: {uncompared:?}"
        ));
    }
    let unused: Vec<&str> = (0..ALLOWED.len())
        .filter(|entry| !findings.allowed.contains(entry))
        // Values that depend on chance or a clock may happen to be equal.
        .filter(|entry| {
            !matches!(
                ALLOWED[*entry].rule,
                AllowedRule::NonNegative | AllowedRule::Exists
            )
        })
        .map(|entry| ALLOWED[entry].field)
        .collect();
    if !unused.is_empty() {
        return Err(format!(
            "allowed differences that did not occur: {unused:?}"
        ));
    }
    let section = render(findings, kafka_version).expect("writing to a String does not fail");
    SECTION.check_or_write(&section)
}

fn render(findings: &ComparisonResults, kafka_version: &str) -> Result<String, fmt::Error> {
    let mut text = String::new();
    let exchanges: usize = findings
        .counts
        .values()
        .map(|counts| counts.exchanges)
        .sum();
    writeln!(
        text,
        "\n## Compared with Apache Kafka\n\n\
         A test suite sends the same requests to Apache Kafka {kafka_version} and to Ottla, and compares the responses field by\n\
         field. It covers every supported version of every API, with both valid and invalid requests: {exchanges} exchanges,\n\
         plus {} frames that are not valid requests. The suite fails on any difference that is\n\
         not listed below.\n\n\
         Generated ids (such as topic ids and member ids), ports and directories are replaced with placeholders before the\n\
         comparison. The order of array elements is compared only where Kafka guarantees it. Kafka's command-line tools are\n\
         compared in [tools.md](tools.md).",
        findings.raw_exchanges
    )?;
    write_differences(&mut text)?;
    write_inexact_fields(&mut text)?;
    write_rejections(&mut text, findings)?;
    write_counts(&mut text, findings)?;
    Ok(text)
}

/// Writes the allowed differences for which both brokers' results are known.
fn write_differences(text: &mut String) -> fmt::Result {
    writeln!(
        text,
        "\n### Differences in responses\n\n\
         In a field name, `*` stands for any prefix. Names in parentheses limit the row to those elements.\n\n\
         | API | Field | Apache Kafka | Ottla | Explanation |\n|---|---|---|---|---|"
    )?;
    for entry in ALLOWED {
        let (kafka, ottla) = match entry.rule {
            AllowedRule::Exactly(kafka, ottla) => {
                (value_text(entry, kafka), value_text(entry, ottla))
            }
            AllowedRule::OnlyKafka => ("present", "absent"),
            AllowedRule::OnlyOttla => ("absent", "present"),
            AllowedRule::Exists | AllowedRule::Presence | AllowedRule::NonNegative => continue,
        };
        let cells = api_and_field(entry);
        writeln!(text, "| {cells} | {kafka} | {ottla} | {} |", entry.why)?;
    }
    Ok(())
}

/// Writes the fields whose values are not compared, such as ids, times and messages.
fn write_inexact_fields(text: &mut String) -> fmt::Result {
    writeln!(
        text,
        "\n### Fields that are not compared exactly\n\n\
         Most of these fields hold ids, times or message text, which are expected to vary.\n\n\
         | API | Field | What is checked | Explanation |\n|---|---|---|---|"
    )?;
    for entry in ALLOWED {
        let check = match entry.rule {
            AllowedRule::Exists => "present in both",
            AllowedRule::Presence => "null in both or in neither",
            AllowedRule::NonNegative => "not negative",
            AllowedRule::Exactly(..) | AllowedRule::OnlyKafka | AllowedRule::OnlyOttla => continue,
        };
        let cells = api_and_field(entry);
        writeln!(text, "| {cells} | {check} | {} |", entry.why)?;
    }
    Ok(())
}

fn write_rejections(text: &mut String, findings: &ComparisonResults) -> fmt::Result {
    writeln!(
        text,
        "\n### Authorization errors\n\n\
         This table shows the error that each broker returns to a client that has every permission except those in the\n\
         last column. If only part of a request is denied, the error appears in that part of the response.\n\n\
         | API | Apache Kafka | Ottla | Missing permission |\n|---|---|---|---|"
    )?;
    for (rejection, rights) in &findings.rejections {
        let rights = Vec::from_iter(rights.iter().map(String::as_str)).join(", ");
        let Denial { api, kafka, ottla } = rejection;
        let (kafka, ottla) = (outcome_text(kafka), outcome_text(ottla));
        writeln!(
            text,
            "| {} | {kafka} | {ottla} | {rights} |",
            api.spec().name
        )?;
    }
    Ok(())
}

fn write_counts(text: &mut String, findings: &ComparisonResults) -> fmt::Result {
    writeln!(
        text,
        "\n### Coverage\n\n\
         This table shows how many versions and exchanges are compared for each API.\n\n\
         | API | Versions | Exchanges |\n|---|---:|---:|"
    )?;
    for (api, counts) in &findings.counts {
        writeln!(
            text,
            "| {} | {} | {} |",
            api.spec().name,
            counts.versions.len(),
            counts.exchanges
        )?;
    }
    Ok(())
}

/// The first two cells of an entry's row.
fn api_and_field(entry: &AllowedDifference) -> String {
    let api = entry.api.map_or("all", |api| api.spec().name);
    let field = match entry.field {
        "(the whole answer)" => "whole response".to_owned(),
        field => format!("`{field}`"),
    };
    match entry.elements {
        [] => format!("{api} | {field}"),
        names => format!("{api} | {field} ({})", names.join(", ")),
    }
}

/// A value as the page shows it: an error code appears by its name.
fn value_text(entry: &AllowedDifference, value: &'static str) -> &'static str {
    match value.parse::<i16>() {
        Ok(code) if entry.field.ends_with("ErrorCode") => ErrorCode::from_code(code).name(),
        _ => outcome_text(value),
    }
}

/// The page's wording for the outcome of an exchange. Any other text is returned unchanged.
fn outcome_text(outcome: &str) -> &str {
    match outcome {
        "an answer" => "responds",
        "never answers" => "sends no response",
        other => other,
    }
}
