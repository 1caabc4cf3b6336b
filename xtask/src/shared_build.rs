//! Checks that the program and the tests share one build.
//!
//! Cargo enables the features that the selected packages ask for. If a test enables one more feature of a library, Cargo builds
//! that library again, and every crate that depends on it.

use std::collections::BTreeSet;

use crate::shell::{self, CommandResult};

/// The options of `cargo tree` that select what the program alone is built from.
const PROGRAM: &[&str] = &["--package=ottla-cli", "--edges=normal,build"];
/// The commands that have to reuse that build, with the options that select their packages.
const COMMANDS: [(&str, &[&str]); 4] = [
    ("cargo run", &["--edges=normal,build"]),
    ("cargo test", &["--edges=normal,build,dev"]),
    (
        "cargo test --workspace",
        &["--workspace", "--edges=normal,build,dev"],
    ),
    (
        ".ci/run",
        &[
            "--workspace",
            "--features=ottla-tests/rdkafka",
            "--edges=normal,build,dev",
        ],
    ),
];

pub(crate) fn check() -> CommandResult {
    let program = tree(PROGRAM)?;
    for (command, options) in COMMANDS {
        let differences = differences(&program, &tree(options)?);
        if !differences.is_empty() {
            return Err(format!(
                "`{command}` builds these packages with other features than the program does, so they are built twice. \
                 Add the features to `shared-build` in crates/cli/Cargo.toml.\n  {}",
                differences.join("\n  ")
            ));
        }
    }
    println!("the program and the tests share one build");
    Ok(())
}

/// Returns lines of the form `PACKAGE|FEATURES`.
fn tree(options: &[&str]) -> CommandResult<String> {
    let mut tree = shell::cargo();
    tree.args(["tree", "--locked", "--prefix=none", "--format={p}|{f}"]);
    shell::output_of(tree.args(options))
}

/// Describes each package of the program that the other build does not have with the same features.
fn differences(program: &str, other: &str) -> Vec<String> {
    let other = packages(other);
    let describe = |(package, features): &(&str, &str)| {
        let variants = other.iter().filter(|it| it.0 == *package).map(|it| it.1);
        let variants = Vec::from_iter(variants).join("] and [");
        format!("{package} has [{variants}] instead of [{features}]")
    };
    packages(program).difference(&other).map(describe).collect()
}

/// A package occurs twice if macros or build scripts use it with other features.
fn packages(tree: &str) -> BTreeSet<(&str, &str)> {
    let lines = tree.lines().map(|line| line.trim_end_matches(" (*)"));
    lines.filter_map(|line| line.rsplit_once('|')).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_may_add_packages_but_no_features() {
        let program = "tokio v1|net,time\nbytes v1|\ntokio v1|net,time (*)\n";
        let more_packages = "proptest v1|std\n\ntokio v1|net,time\nbytes v1| (*)\n";
        assert_eq!(differences(program, more_packages), [""; 0]);
        assert_eq!(
            differences(program, "tokio v1|net,test-util,time\nbytes v1|\n"),
            ["tokio v1 has [net,test-util,time] instead of [net,time]"]
        );
    }
}
