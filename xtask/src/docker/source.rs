//! The stage of docker/Dockerfile that builds the program, without a Docker engine and without its base image.

use std::fs;
use std::path::{Path, PathBuf};

use crate::shell::{self, CommandResult};

/// Runs the commands of the stage on a copy of the files of its context. Returns the directory that they have assembled.
/// The directory `target` there is kept for the next run, as the stage's cache is.
pub(super) fn build() -> CommandResult<PathBuf> {
    let [source, image] =
        ["docker-source", "docker-context"].map(|it| shell::build_directory().join(it));
    copy_context(&source)?;
    shell::run(shell::command("rm").arg("-rf").arg(&image))?;
    let commands = build_commands(&read("docker/Dockerfile")?)
        .ok_or("docker/Dockerfile has no RUN instruction")?;
    let mut build = shell::command("sh");
    build
        .args(["-c", &commands.replace(" /image", " \"$1\""), "sh"])
        .arg(&image);
    for variable in ["CARGO_TARGET_DIR", "CARGO_BUILD_TARGET"] {
        build.env_remove(variable);
    }
    shell::run(build.current_dir(source))?;
    Ok(image)
}

fn read(file: &str) -> CommandResult<String> {
    fs::read_to_string(shell::root().join(file))
        .map_err(|error| format!("cannot read {file}: {error}"))
}

/// `.dockerignore` excludes everything, and then names what is included.
fn copy_context(directory: &Path) -> CommandResult {
    let script = r#"set -e; to=$1; shift; mkdir -p "$to"; find "$to" -mindepth 1 -maxdepth 1 ! -name target -exec rm -r {} +
        cp --archive --parents "$@" "$to""#;
    let ignored = read(".dockerignore")?;
    let included = ignored.lines().filter_map(|it| it.strip_prefix('!'));
    shell::run(
        shell::command("sh")
            .args(["-c", script, "sh"])
            .arg(directory)
            .args(included),
    )
}

/// The first RUN instruction, without its options.
fn build_commands(dockerfile: &str) -> Option<String> {
    let joined = dockerfile.replace("\\\n", "");
    let words = joined
        .lines()
        .find_map(|it| it.strip_prefix("RUN "))?
        .split_whitespace();
    Some(Vec::from_iter(words.skip_while(|it| it.starts_with("--mount="))).join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_context_has_the_whole_workspace_and_the_script_of_the_stage() {
        let directory = std::env::temp_dir().join(format!("ottla-context-{}", std::process::id()));
        copy_context(&directory).unwrap();
        let mut metadata = shell::cargo();
        metadata.args(["metadata", "--no-deps", "--format-version=1"]);
        let (read, has_script) = (
            shell::output_of(metadata.current_dir(&directory)),
            directory.join("docker/assemble.sh").exists(),
        );
        fs::remove_dir_all(directory).unwrap();
        assert!(read.unwrap().contains("ottla-cli") && has_script);
    }

    #[test]
    fn the_commands_of_the_stage_are_found() {
        let commands = build_commands(&read("docker/Dockerfile").unwrap()).unwrap();
        assert!(
            commands.starts_with("target=") && commands.ends_with(" /image"),
            "{commands}"
        );
    }
}
