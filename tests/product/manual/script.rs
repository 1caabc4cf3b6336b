//! Runs the script of a page.

use std::fs::File;
use std::os::unix::fs::symlink;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use ottla_tests::broker::ottla_program;
use ottla_tests::compat::{self, Toolchain};
use ottla_tests::wait;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};

use crate::product::manual::page::ManualPage;

/// How long a page may take.
const WITHIN: Duration = Duration::from_secs(300);

/// Runs all commands of a page; the error has the failed block and the output of all.
pub(crate) fn run(page: &ManualPage) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("{}: {error}", page.name);
    let program = ottla_program()?;
    let mut directory = tempfile::Builder::new();
    directory.prefix("ottla-manual-");
    directory.disable_cleanup(std::env::var_os("OTTLA_KEEP").is_some());
    let directory = directory.tempdir().map_err(failed)?;
    let path = |name: &str| directory.path().join(name);
    // In its own directory: the build directory has other programs, and `OTTLA_BIN` another name.
    std::fs::create_dir(path("bin")).map_err(failed)?;
    symlink(program, path("bin/ottla")).map_err(failed)?;
    std::fs::create_dir(path("work")).map_err(failed)?;
    std::fs::write(path("page"), page.script()).map_err(failed)?;
    let output = File::create(path("output")).map_err(failed)?;

    let mut search_path = std::env::var("PATH").unwrap_or_default();
    if page.runs("python3") {
        // The virtual environment of the Python test program has Kafka's client.
        let python = compat::python_program()?;
        let directory = Path::new(python.get_program()).with_file_name("");
        search_path = format!("{}:{search_path}", directory.display());
    }
    let search_path = format!("{}:{search_path}", path("bin").display());
    let mut command = Command::new("bash");
    command
        .arg("-e")
        .arg(path("page"))
        .current_dir(path("work"))
        .env_clear()
        .env("PATH", search_path)
        .env("HOME", path("work"))
        .stdin(Stdio::null())
        .stdout(output.try_clone().map_err(failed)?)
        .stderr(output);
    if page.runs("java") {
        command.env("CLASSPATH", Toolchain::find()?.suites_classpath());
    }
    let Err(reason) = run_as_group(command) else {
        return Ok(());
    };
    let read = |name| std::fs::read_to_string(path(name)).unwrap_or_default();
    Err(format!(
        "{}:{}: this block {reason}\n--- output of the page\n{}",
        page.name,
        read("page.line").trim(),
        read("output")
    ))
}

/// Runs a command to its end, and then kills everything that it has started. The error says how it
/// failed.
fn run_as_group(mut command: Command) -> Result<(), String> {
    let mut leader = command
        .process_group(0)
        .spawn()
        .map_err(|error| format!("cannot run: {error}"))?;
    let group = Pid::from_child(&leader);
    // The leader is not reaped yet: until then no other process can get its id, which is the group's.
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    let ended = wait::poll(WITHIN, || waitid(WaitId::Pid(group), options).ok()?);
    kill_process_group(group, Signal::KILL)
        .map_err(|error| format!("cannot be killed: {error}"))?;
    let status = leader.wait().map_err(|error| error.to_string())?;
    match ended {
        None => Err(format!("has not ended after {WITHIN:?}")),
        Some(_) if status.success() => Ok(()),
        Some(_) => Err(format!("failed with {status}")),
    }
}
