//! Runs other programs in the workspace root, and prints each command.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

/// The result of a command; the error is a message for the terminal.
pub(crate) type CommandResult<T = ()> = Result<T, String>;

/// The workspace's root directory, known at compile time.
pub(crate) fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("xtask lies directly below the workspace root")
}

/// The build directory that contains this program: cargo puts a CACHEDIR.TAG at its top.
pub(crate) fn build_directory() -> PathBuf {
    let program = std::env::current_exe().expect("the operating system knows what it is running");
    program
        .ancestors()
        .find(|directory| directory.join("CACHEDIR.TAG").is_file())
        .map_or_else(|| root().join("target"), Path::to_path_buf)
}

/// Cargo's target directory, without the subdirectory that it adds for `--target`.
pub(crate) fn target_directory() -> CommandResult<PathBuf> {
    let mut metadata = cargo();
    metadata.args(["metadata", "--no-deps", "--offline", "--format-version=1"]);
    let metadata: Value = serde_json::from_str(&output_of(&mut metadata)?)
        .map_err(|error| format!("cargo metadata: {error}"))?;
    let target = metadata["target_directory"].as_str();
    let target = target.ok_or("cargo metadata has no target_directory")?;
    Ok(PathBuf::from(target))
}

/// A command that runs in the workspace root.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root());
    command
}

/// The `cargo` that started this program.
pub(crate) fn cargo() -> Command {
    command(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// Prints the command, runs it with this terminal's output, and fails when it fails.
pub(crate) fn run(command: &mut Command) -> CommandResult {
    println!("$ {}", shown(command));
    let status = command
        .status()
        .map_err(|error| format!("cannot run `{}`: {error}", shown(command)))?;
    if status.success() {
        Ok(())
    } else {
        Err(format!("`{}` ended with {status}", shown(command)))
    }
}

/// Runs the command quietly and returns its stdout; the error includes its stderr.
pub(crate) fn output_of(command: &mut Command) -> CommandResult<String> {
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("cannot run `{}`: {error}", shown(command)))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(format!(
        "`{}` ended with {}\n{}{}",
        shown(command),
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    ))
}

/// Builds the broker for release, and returns its path.
pub(crate) fn release_program() -> CommandResult<PathBuf> {
    run(cargo().args([
        "build",
        "--release",
        "--package",
        "ottla-cli",
        "--no-default-features",
    ]))?;
    Ok(build_directory().join("release").join("ottla"))
}

/// The program in `OTTLA_BIN`, or else an optimized build.
pub(crate) fn broker_under_test() -> CommandResult<PathBuf> {
    given_program()?.map_or_else(release_program, Ok)
}

/// The absolute path of the program in `OTTLA_BIN`, if that is set.
pub(crate) fn given_program() -> CommandResult<Option<PathBuf>> {
    let program = std::env::var_os("OTTLA_BIN").map(std::path::absolute);
    program
        .transpose()
        .map_err(|error| format!("OTTLA_BIN: {error}"))
}

pub(crate) fn write(file: &Path, text: &str) -> CommandResult {
    std::fs::write(file, text).map_err(|error| format!("cannot write {}: {error}", file.display()))
}

/// Makes it an empty directory.
pub(crate) fn clear_directory(directory: &Path) -> CommandResult {
    let removed = if directory.exists() {
        std::fs::remove_dir_all(directory)
    } else {
        Ok(())
    };
    let created = removed.and_then(|()| std::fs::create_dir_all(directory));
    created.map_err(|error| format!("cannot empty {}: {error}", directory.display()))
}

/// The first executable of this name on PATH.
pub(crate) fn find_program(name: &str) -> Option<PathBuf> {
    find_programs(name).into_iter().next()
}

/// All executables of this name on PATH, in its order.
pub(crate) fn find_programs(name: &str) -> Vec<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .map(|directory| directory.join(name))
        .filter(|candidate| candidate.is_file())
        .collect()
}

/// The files that git tracks, and new ones that it does not ignore, relative to the root.
pub(crate) fn project_files() -> CommandResult<Vec<PathBuf>> {
    let listing =
        output_of(command("git").args(["ls-files", "--cached", "--others", "--exclude-standard"]))?;
    Ok(listing
        .lines()
        .map(PathBuf::from)
        .filter(|path| root().join(path).is_file())
        .collect())
}

fn shown(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let name = program.file_name().unwrap_or(program.as_os_str());
    std::iter::once(name)
        .chain(command.get_args())
        .map(|part| part.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ")
}
