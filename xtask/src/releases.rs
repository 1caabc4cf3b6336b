//! Builds the program of an earlier release, for the tests of upgrades.

use std::path::{Path, PathBuf};

use crate::shell::{self, CommandResult};

/// The commits of the releases from which a rolling upgrade must work, oldest first. `d77db9b5` is 0.3.0.
pub(crate) const RELEASES: [&str; 1] = ["d77db9b5"];
pub(crate) const LATEST_RELEASE: &str = RELEASES[RELEASES.len() - 1];

/// Returns the path of the program, which is kept for the next call.
pub(crate) fn program_of(commit: &str) -> CommandResult<PathBuf> {
    let directory = shell::build_directory().join("releases");
    let (program, source) = (
        directory.join(format!("ottla-{commit}")),
        directory.join("source"),
    );
    if program.exists() {
        return Ok(program);
    }
    extract(commit, &source)?;
    let mut build = shell::cargo();
    build
        .args([
            "build",
            "--release",
            "--locked",
            "--package",
            "ottla-cli",
            "--target-dir",
            "target",
        ])
        .current_dir(&source)
        .env("OTTLA_COMMIT", commit)
        .env_remove("CARGO_BUILD_TARGET"); // It would change the path of the program.
    shell::run(&mut build)?;
    std::fs::rename(source.join("target/release/ottla"), &program)
        .map_err(|error| format!("cannot keep {}: {error}", program.display()))?;
    shell::clear_directory(&source)?;
    Ok(program)
}

/// Replaces the contents of a directory by the files of a commit, or of `COMMIT:DIRECTORY`.
pub(crate) fn extract(tree: &str, directory: &Path) -> CommandResult {
    shell::clear_directory(directory)?;
    let archive = directory.with_extension("tar");
    shell::run(
        shell::command("git")
            .args(["archive", tree, "--output"])
            .arg(&archive),
    )?;
    shell::run(
        shell::command("tar")
            .arg("-xf")
            .arg(&archive)
            .current_dir(directory),
    )?;
    std::fs::remove_file(&archive)
        .map_err(|error| format!("cannot remove {}: {error}", archive.display()))
}
