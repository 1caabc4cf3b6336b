//! `cargo xtask verify`: the checks that must pass before a merge, the fastest first.

use clap::Args;

use crate::shell::{self, CommandResult};
use crate::{conventions, dependency_rules, shared_build, sim};

#[derive(Args)]
pub(crate) struct VerifyArgs {
    /// Run only the checks that need no build: conventions, dependencies, format and licences
    #[arg(long)]
    quick: bool,
    /// Leave out `cargo test`
    #[arg(long)]
    skip_tests: bool,
    /// Leave out `cargo deny`, which has to be installed
    #[arg(long)]
    skip_deny: bool,
    /// Leave out the lints and tests of the code that only the simulator builds
    #[arg(long)]
    skip_sim: bool,
    /// Lint and test with these features, such as `ottla-tests/rdkafka`
    #[arg(long, default_value = "")]
    features: String,
}

/// Runs all checks, and stops at the first that fails.
pub(crate) fn run(arguments: &VerifyArgs) -> CommandResult {
    conventions::check()?;
    dependency_rules::check()?;
    shared_build::check()?;
    shell::run(shell::cargo().args(["fmt", "--all", "--check"]))?;
    if !arguments.skip_deny {
        deny()?;
    }
    if arguments.quick {
        return Ok(());
    }
    lint(&arguments.features)?;
    if !arguments.skip_sim {
        sim::lint()?;
    }
    if !arguments.skip_tests {
        let features = ["--features", &arguments.features];
        shell::run(shell::cargo().args(["test", "--workspace"]).args(features))?;
        if !arguments.skip_sim {
            sim::test()?;
        }
    }
    println!("verified");
    Ok(())
}

/// Lints the workspace with its fail points, and the fuzz targets, which are a workspace of their
/// own. The tests and the simulator compile the code without fail points.
fn lint(features: &str) -> CommandResult {
    const STRICT: [&str; 4] = ["--all-targets", "--", "-D", "warnings"];
    let mut workspace = shell::cargo();
    workspace
        .args(["clippy", "--workspace", "--features", features])
        .args(["--features", "ottla-cli/faults"]);
    shell::run(workspace.args(STRICT))?;
    let mut fuzz = shell::cargo();
    fuzz.args([
        "clippy",
        "--manifest-path",
        "fuzz/Cargo.toml",
        "--target-dir",
    ])
    .arg(shell::target_directory()?);
    shell::run(fuzz.args(STRICT))
}

/// Checks only licences, bans and sources: security advisories need a download and do not depend on
/// the commit.
fn deny() -> CommandResult {
    shell::run(cargo_deny()?.args(["check", "licenses", "bans", "sources"]))
}

pub(crate) fn cargo_deny() -> CommandResult<std::process::Command> {
    if shell::find_program("cargo-deny").is_none() {
        return Err(
            "cargo-deny is missing: run `cargo install --locked cargo-deny`, or give `verify` the option --skip-deny".into(),
        );
    }
    let mut command = shell::cargo();
    command.arg("deny");
    Ok(command)
}
