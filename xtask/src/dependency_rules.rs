//! The dependency rules: what a crate must not depend on, as tables and a text search.
//!
//! There are two kinds of rules. A *dependency* rule reads manifests: which crates of the
//! workspace, and which guarded external crates, a crate may depend on. A *word* rule reads
//! sources: a path to an API of the operating system may only be used in the crate that wraps it.
//! Comments and test code are not searched. This is a search, not a parser: it is meant to catch an
//! honest mistake on the day it is made.

use std::path::Path;

use serde_json::Value;

use crate::shell::{self, CommandResult};

/// The crates of the workspace that each crate may depend on. Crates that are not listed may use
/// any.
const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("ottla-protocol", &[]),
    ("ottla-statemachine", &["ottla-protocol"]),
    ("ottla-platform", &[]),
    ("ottla-java-pattern", &[]),
    ("ottla-schema", &["ottla-java-pattern"]),
    ("ottla-security", &["ottla-java-pattern", "ottla-protocol"]),
    ("ottla-metadata", &["ottla-statemachine", "ottla-protocol"]),
    (
        "ottla-group-coordinator",
        &["ottla-statemachine", "ottla-protocol"],
    ),
    (
        "ottla-transactions",
        &["ottla-statemachine", "ottla-protocol"],
    ),
    ("ottla-share", &["ottla-statemachine", "ottla-protocol"]),
    (
        "ottla-job-rules",
        &["ottla-schema", "ottla-share", "ottla-protocol"],
    ),
    (
        "ottla-function-worker",
        &[
            "ottla-job-rules",
            "ottla-platform",
            "ottla-protocol",
            "ottla-schema",
        ],
    ),
    ("ottla-iceberg", &["ottla-schema", "ottla-protocol"]),
    ("ottla-storage", &["ottla-platform", "ottla-protocol"]),
    (
        "ottla-replication",
        &[
            "ottla-storage",
            "ottla-security",
            "ottla-platform",
            "ottla-protocol",
        ],
    ),
    (
        "ottla-tiering",
        &[
            "ottla-replication",
            "ottla-storage",
            "ottla-platform",
            "ottla-protocol",
        ],
    ),
    ("ottla-http-client", &["ottla-security", "ottla-platform"]),
    (
        "ottla-client",
        &[
            "ottla-http-client",
            "ottla-security",
            "ottla-protocol",
            "ottla-platform",
        ],
    ),
    (
        "ottla-dead-letters",
        &[
            "ottla-client",
            "ottla-job-rules",
            "ottla-share",
            "ottla-protocol",
            "ottla-platform",
        ],
    ),
    (
        "ottla-record-formats",
        &[
            "ottla-schema",
            "ottla-group-coordinator",
            "ottla-share",
            "ottla-transactions",
            "ottla-protocol",
        ],
    ),
    (
        "ottla-config",
        &[
            "ottla-replication",
            "ottla-group-coordinator",
            "ottla-share",
            "ottla-transactions",
            "ottla-metadata",
            "ottla-security",
            "ottla-protocol",
            "ottla-platform",
        ],
    ),
    (
        "ottla-network",
        &[
            "ottla-config",
            "ottla-metadata",
            "ottla-security",
            "ottla-platform",
            "ottla-protocol",
        ],
    ),
    (
        "ottla-service",
        &[
            "ottla-broker-state",
            "ottla-network",
            "ottla-config",
            "ottla-client",
            "ottla-replication",
            "ottla-security",
        ],
    ),
    (
        "ottla-links",
        &[
            "ottla-service",
            "ottla-broker-state",
            "ottla-network",
            "ottla-metadata",
            "ottla-client",
            "ottla-http-client",
            "ottla-replication",
            "ottla-storage",
            "ottla-platform",
            "ottla-protocol",
        ],
    ),
    (
        "ottla-job-runner",
        &[
            "ottla-service",
            "ottla-record-formats",
            "ottla-broker-state",
            "ottla-network",
            "ottla-metadata",
            "ottla-config",
            "ottla-dead-letters",
            "ottla-job-rules",
            "ottla-schema",
            "ottla-security",
            "ottla-iceberg",
            "ottla-tiering",
            "ottla-http-client",
            "ottla-client",
            "ottla-replication",
            "ottla-storage",
            "ottla-platform",
            "ottla-protocol",
        ],
    ),
    (
        "ottla-http-api",
        &[
            "ottla-http-client",
            "ottla-service",
            "ottla-broker-state",
            "ottla-network",
            "ottla-config",
            "ottla-metadata",
            "ottla-schema",
            "ottla-client",
            "ottla-dead-letters",
            "ottla-record-formats",
            "ottla-replication",
            "ottla-security",
            "ottla-platform",
            "ottla-protocol",
        ],
    ),
    (
        "ottla-broker-state",
        &[
            "ottla-network",
            "ottla-schema",
            "ottla-tiering",
            "ottla-job-rules",
            "ottla-config",
            "ottla-security",
            "ottla-replication",
            "ottla-storage",
            "ottla-group-coordinator",
            "ottla-share",
            "ottla-transactions",
            "ottla-metadata",
            "ottla-statemachine",
            "ottla-platform",
            "ottla-protocol",
        ],
    ),
];

/// Crates that only some crates may depend on (except in tests).
const RESTRICTED_DEPENDENCIES: &[(&str, &[&str])] = &[
    // Services are above the broker, so that the simulator does not compile them.
    ("ottla-http-api", &["ottla-cli"]),
    ("ottla-job-runner", &["ottla-cli", "ottla-sim"]),
    ("ottla-links", &["ottla-cli", "ottla-sim"]),
    // Users' code is parsed and run only in a process of its own.
    ("ottla-function-worker", &["ottla-cli"]),
    ("jaq-core", &["ottla-function-worker"]),
    ("wasmi", &["ottla-function-worker"]),
    // The simulator and the tests read what captures have written.
    ("parquet", &["ottla-iceberg", "ottla-sim", "ottla-tests"]),
    ("openraft", &["ottla-replication"]),
    ("openraft-rt", &["ottla-replication"]),
    ("openraft-rt-tokio", &["ottla-replication"]),
    ("object_store", &["ottla-tiering", "ottla-http-client"]),
    ("reqwest", &["ottla-http-client"]),
    ("memmap2", &["ottla-platform"]),
    (
        "rustix",
        &["ottla-platform", "ottla-tests", "ottla-benches"],
    ),
];

/// External crates that the pure crates must not depend on.
const IMPURE: &[&str] = &["tokio", "rand", "getrandom", "parking_lot"];
const PURE: &[&str] = &[
    "ottla-statemachine",
    "ottla-metadata",
    "ottla-group-coordinator",
    "ottla-transactions",
    "ottla-share",
    "ottla-job-rules",
    "ottla-schema",
    "ottla-iceberg",
    "ottla-java-pattern",
];

/// A word that may only be used in some directories.
struct WordRule {
    word: &'static str,
    /// The directories below crates/ to which the rule applies; empty for all of them.
    applies_in: &'static [&'static str],
    /// The path prefixes below crates/ where the word may be used.
    allowed_in: &'static [&'static str],
}

const WORDS: &[WordRule] = &[
    everywhere_but("openraft::", &["replication/"]),
    everywhere_but("std::fs", &["platform/", "cli/"]), // the command line reads files that users name
    everywhere_but("tokio::fs", &[]),
    everywhere_but("std::net::Tcp", &["platform/"]),
    everywhere_but("tokio::net", &["platform/"]),
    everywhere_but("SystemTime", &["platform/"]),
    everywhere_but("spawn_blocking", &["platform/"]),
    everywhere_but("std::thread", &["platform/", "cli/"]), // the simulator does not run the command line
    everywhere_but("std::time::Instant", &["platform/", "cli/"]),
    everywhere_but("std::collections::HashMap", &["platform/"]),
    everywhere_but("std::collections::HashSet", &["platform/"]),
    everywhere_but("unsafe {", &["platform/"]),
    everywhere_but("unsafe fn", &["platform/"]),
    everywhere_but("unsafe impl", &["platform/"]),
    in_pure_crates("tokio::"),
    in_pure_crates("Instant::now"),
    in_pure_crates("std::time::Instant"),
    in_pure_crates("HashMap"),
    in_pure_crates("HashSet"),
    in_pure_crates("std::env"),
    in_pure_crates("new_v4"),
];

const fn everywhere_but(word: &'static str, allowed_in: &'static [&'static str]) -> WordRule {
    WordRule {
        word,
        applies_in: &[],
        allowed_in,
    }
}

const fn in_pure_crates(word: &'static str) -> WordRule {
    WordRule {
        word,
        applies_in: &[
            "statemachine/",
            "metadata/",
            "group-coordinator/",
            "transactions/",
            "share/",
            "schema/",
            "job-rules/",
            "iceberg/",
            "java-pattern/",
        ],
        allowed_in: &[],
    }
}

/// Checks all rules and reports all violations.
pub(crate) fn check() -> CommandResult {
    let mut violations = dependency_violations(&manifests()?);
    for path in shell::project_files()? {
        let Ok(below_crates) = path.strip_prefix("crates") else {
            continue;
        };
        if is_shipped_source(below_crates) {
            violations.extend(word_violations(below_crates)?);
        }
    }
    if violations.is_empty() {
        println!("dependency rules hold");
        return Ok(());
    }
    Err(format!(
        "dependency rules are violated\n  {}",
        violations.join("\n  ")
    ))
}

fn manifests() -> CommandResult<Value> {
    let metadata = shell::output_of(shell::cargo().args([
        "metadata",
        "--no-deps",
        "--offline",
        "--format-version=1",
    ]))?;
    serde_json::from_str(&metadata).map_err(|error| format!("cargo metadata: {error}"))
}

fn dependency_violations(metadata: &Value) -> Vec<String> {
    let mut violations = Vec::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let package_name = package["name"].as_str().unwrap_or_default();
        for dependency in package["dependencies"].as_array().into_iter().flatten() {
            let dependency_name = dependency["name"].as_str().unwrap_or_default();
            let for_tests_only = dependency["kind"].as_str() == Some("dev");
            if !for_tests_only && !is_dependency_allowed(package_name, dependency_name) {
                violations.push(format!(
                    "{package_name} must not depend on {dependency_name}"
                ));
            }
        }
    }
    violations
}

fn is_dependency_allowed(package: &str, dependency: &str) -> bool {
    if PURE.contains(&package) && IMPURE.contains(&dependency) {
        return false;
    }
    if let Some((_, owners)) = RESTRICTED_DEPENDENCIES
        .iter()
        .find(|(name, _)| *name == dependency)
    {
        return owners.contains(&package);
    }
    match ALLOWED_DEPENDENCIES
        .iter()
        .find(|(name, _)| *name == package)
    {
        Some((_, allowed)) => !dependency.starts_with("ottla-") || allowed.contains(&dependency),
        None => true,
    }
}

/// Whether this is a source below `src` that is not only for tests.
fn is_shipped_source(below_crates: &Path) -> bool {
    let in_src = below_crates
        .components()
        .nth(1)
        .map(|part| part.as_os_str())
        == Some(std::ffi::OsStr::new("src"));
    let only_tests = below_crates
        .components()
        .any(|part| part.as_os_str() == "tests" || part.as_os_str() == "tests.rs");
    in_src && !only_tests && below_crates.extension().is_some_and(|ext| ext == "rs")
}

fn word_violations(below_crates: &Path) -> CommandResult<Vec<String>> {
    let path = shell::root().join("crates").join(below_crates);
    let source = std::fs::read_to_string(&path)
        .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    Ok(words_in(&below_crates.to_string_lossy(), &source))
}

/// The forbidden words in a source, with their positions.
fn words_in(below_crates: &str, source: &str) -> Vec<String> {
    let rules: Vec<&WordRule> = WORDS
        .iter()
        .filter(|rule| {
            let applies = rule.applies_in.is_empty()
                || rule
                    .applies_in
                    .iter()
                    .any(|directory| below_crates.starts_with(directory));
            applies
                && !rule
                    .allowed_in
                    .iter()
                    .any(|allowed_in| below_crates.starts_with(allowed_in))
        })
        .collect();
    shipped_lines(source)
        .flat_map(|(number, line)| {
            let code = line.split("//").next().unwrap_or_default();
            rules
                .iter()
                .filter(|rule| code.contains(rule.word))
                .map(move |rule| format!("crates/{below_crates}:{number}: {}", rule.word))
        })
        .collect()
}

/// The numbered lines before the test module, which by convention ends a file.
fn shipped_lines(source: &str) -> impl Iterator<Item = (usize, &str)> {
    let shipped = source
        .split_once("#[cfg(test)]\nmod tests {")
        .map_or(source, |(shipped, _tests)| shipped);
    shipped
        .lines()
        .enumerate()
        .map(|(index, line)| (index + 1, line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_may_only_be_used_in_its_crate() {
        let source = "use std::fs::File;\n";
        assert_eq!(
            words_in("platform/src/disk.rs", source),
            Vec::<String>::new()
        );
        assert_eq!(
            words_in("storage/src/log.rs", source),
            ["crates/storage/src/log.rs:1: std::fs"]
        );
    }

    #[test]
    fn comments_and_tests_are_not_searched() {
        let source = "// std::fs is platform's\n#[cfg(test)]\nmod tests { use std::fs; }\n";
        assert_eq!(words_in("storage/src/log.rs", source), Vec::<String>::new());
    }

    #[test]
    fn hash_maps_are_only_forbidden_where_their_order_could_matter() {
        let source = "use ottla_platform::seed::HashMap;\n";
        assert_eq!(words_in("metadata/src/image.rs", source).len(), 1);
        assert_eq!(words_in("broker/src/net.rs", source).len(), 0);
    }

    #[test]
    fn a_dependency_against_the_layering_is_rejected() {
        assert!(is_dependency_allowed("ottla-storage", "ottla-platform"));
        assert!(is_dependency_allowed("ottla-storage", "bytes"));
        assert!(!is_dependency_allowed("ottla-storage", "ottla-replication"));
        assert!(!is_dependency_allowed("ottla-broker", "openraft"));
        assert!(!is_dependency_allowed("ottla-metadata", "tokio"));
    }

    #[test]
    fn only_the_program_may_depend_on_the_http_service() {
        assert!(is_dependency_allowed("ottla-cli", "ottla-http-api"));
        for package in ["ottla-broker", "ottla-service", "ottla-sim"] {
            assert!(
                !is_dependency_allowed(package, "ottla-http-api"),
                "{package}"
            );
        }
    }
}
