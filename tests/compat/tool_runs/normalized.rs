//! Normalises the output of a tool: it removes what always differs between two brokers, such as
//! ports, directories, generated ids, current times and rates, and the padding of tables.

use ottla_tests::ToolOutput;
use serde::{Deserialize, Serialize};

use crate::compat::tool_runs::prepared_broker::PreparedBroker;
use crate::compat::tool_runs::runs::ComparisonMode;

/// kafka-verifiable-consumer prints this event if its first assignment arrives before the metadata with the topic's name. The
/// order of these two responses depends on timing, with either broker.
const EMPTY_ASSIGNMENT: &str = r#""name":"partitions_assigned","partitions":[]}"#;

/// The parts of a tool's result that are compared.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct NormalizedOutput {
    pub(crate) code: Option<i32>,
    /// The lines of stdout; if the tool failed, also the exception in its output.
    pub(crate) lines: Vec<String>,
}

/// Normalises the result of a tool.
pub(crate) fn normalize(
    finished: &ToolOutput,
    side: &PreparedBroker,
    view: ComparisonMode,
) -> NormalizedOutput {
    let replacements = [
        (side.broker.bootstrap(), "ADDRESS"),
        (side.broker.data_directory().display().to_string(), "DATA"),
        (side.directory.path().display().to_string(), "FOLDER"),
        (side.broker.port().to_string(), "PORT"),
    ];
    let mut text = finished.stdout.clone();
    for (name, placeholder) in &replacements {
        text = text.replace(name, placeholder);
    }
    let mut lines: Vec<String> = text
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .filter(|line| !line.is_empty() && !line.ends_with(EMPTY_ASSIGNMENT))
        .map(|line| with_sorted_offsets(without_rate(with_placeholders(&line))))
        .map(with_sorted_members)
        .collect();
    match view {
        ComparisonMode::Lines => {}
        ComparisonMode::AnyOrder => lines.sort_unstable(),
        ComparisonMode::NoNumbers => {
            lines = lines.iter().map(|line| without_numbers(line)).collect()
        }
    }
    if finished.code != Some(0) {
        lines.extend(exception(finished).map(|name| format!("blames {name}")));
    }
    NormalizedOutput {
        code: finished.code,
        lines,
    }
}

/// The first exception in the output that is not just a wrapper.
fn exception(finished: &ToolOutput) -> Option<String> {
    let ToolOutput { stdout, stderr, .. } = finished;
    [stderr, stdout]
        .iter()
        .flat_map(|text| text.split(|c: char| !c.is_alphanumeric()))
        .find(|word| {
            word.len() > "Exception".len()
                && word.ends_with("Exception")
                && !matches!(*word, "ExecutionException" | "CompletionException")
        })
        .map(str::to_owned)
}

/// Removes the rate from the last line of kafka-verifiable-producer.
fn without_rate(mut line: String) -> String {
    const NAME: &str = "\"avg_throughput\":";
    if let Some(at) = line.find(NAME) {
        line.truncate(at + NAME.len());
        line.push_str("RATE}");
    }
    line
}

/// kafka-verifiable-producer prints the members of an event in the order in which the JVM lists their methods, which varies.
fn with_sorted_members(line: String) -> String {
    if !line.contains(r#""name":"producer_send_success""#) {
        return line;
    }
    let mut members: Vec<&str> = line.trim_matches(['{', '}']).split(',').collect();
    members.sort_unstable();
    format!("{{{}}}", members.join(","))
}

/// kafka-verifiable-share-consumer prints acknowledged offsets in the order of a set, which each JVM chooses anew.
fn with_sorted_offsets(line: String) -> String {
    const NAME: &str = "\"offsets\":[";
    let parts = line
        .split_once(NAME)
        .and_then(|(before, rest)| Some((before, rest.split_once(']')?)));
    let Some((before, (offsets, after))) = parts else {
        return line;
    };
    let mut offsets: Vec<&str> = offsets.split(',').collect();
    offsets.sort_unstable();
    format!("{before}{NAME}{}]{after}", offsets.join(","))
}

/// Replaces words that depend on the broker or the time.
fn with_placeholders(line: &str) -> String {
    let is_word_char = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
    let mut text = String::with_capacity(line.len());
    let mut rest = line;
    while let Some(start) = rest.find(is_word_char) {
        let word = &rest[start..];
        let length = word.find(|c| !is_word_char(c)).unwrap_or(word.len());
        text.push_str(&rest[..start]);
        text.push_str(&placeholder(&word[..length]));
        rest = &word[length..];
    }
    text + rest
}

fn placeholder(word: &str) -> String {
    const UUID_CHARS: usize = 36;
    let has = |kind: fn(&char) -> bool| word.chars().any(|c| kind(&c));
    let is_number = word.bytes().all(|byte| byte.is_ascii_digit());
    if word.len() == 13 && is_number && word.starts_with("1") && !word.starts_with("17000000") {
        return "TIME".to_owned();
    }
    // Topic ids and cluster ids: 16 bytes in base64.
    if word.len() == 22 && has(char::is_ascii_uppercase) && has(char::is_ascii_lowercase) {
        return "ID".to_owned();
    }
    match word.len().checked_sub(UUID_CHARS) {
        Some(at) if is_uuid(&word[at..]) => format!("{}UUID", &word[..at]),
        _ => word.to_owned(),
    }
}

fn is_uuid(word: &str) -> bool {
    let groups: Vec<usize> = word.split('-').map(str::len).collect();
    groups == [8, 4, 4, 4, 12] && word.bytes().all(|b| b == b'-' || b.is_ascii_hexdigit())
}

/// Replaces every number, with its fraction, by N.
fn without_numbers(line: &str) -> String {
    let mut text = String::with_capacity(line.len());
    let mut is_in_number = false;
    for c in line.chars() {
        if c.is_ascii_digit() {
            if !is_in_number {
                text.push('N');
            }
            is_in_number = true;
        } else if !(is_in_number && c == '.') {
            is_in_number = false;
            text.push(c);
        }
    }
    text
}
