//! Runs the whole suite in namespaces of its own: its changes to networks and mounts stay in there,
//! and disappear with its processes.

use std::os::unix::process::CommandExt;
use std::process::Command;

use ottla_tests::{Requirement, Tool};

use crate::faults::chaos::fault::FaultSet;
use crate::faults::chaos::power;

/// Set for the process that already runs inside the namespaces.
const INSIDE: &str = "OTTLA_CHAOS_INSIDE";
/// The programs that are needed to create and configure the namespaces.
const PROGRAMS: [&str; 5] = ["unshare", "nsenter", "mount", "ip", "iptables"];
/// A directory that is empty inside the namespaces; `ip` keeps the names of network namespaces here.
pub(crate) const PRIVATE: &str = "/run";

/// The reason why the namespaces that this nemesis needs cannot be created; `None` if they can.
pub(crate) fn missing(nemesis: FaultSet) -> Option<String> {
    if !nemesis.needs_network_namespaces() && !nemesis.needs_file_systems() {
        return None;
    }
    if !rustix::process::geteuid().is_root() {
        return Some("only root can have networks and file systems of its own".to_owned());
    }
    let for_power_cuts = power::PROGRAMS
        .into_iter()
        .filter(|_| nemesis == FaultSet::PowerCut);
    let mut needs = PROGRAMS
        .into_iter()
        .chain(for_power_cuts)
        .map(Requirement::Program);
    needs.find_map(Requirement::missing_reason)
}

/// Restarts this program inside new namespaces, if the nemesis needs them and it is not there yet.
/// The process keeps its id, its arguments and its output.
pub(crate) fn enter(nemesis: FaultSet) -> Result<(), String> {
    if !nemesis.needs_network_namespaces() && !nemesis.needs_file_systems() {
        return Ok(());
    }
    if std::env::var_os(INSIDE).is_some() {
        return set_up();
    }
    let this =
        std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--"]).arg(this);
    let error = command
        .args(std::env::args_os().skip(1))
        .env(INSIDE, "1")
        .exec();
    Err(format!("cannot run {command:?}: {error}"))
}

fn set_up() -> Result<(), String> {
    run_command("mount", &["-t", "tmpfs", "tmpfs", PRIVATE])?;
    run_command("ip", &["link", "set", "lo", "up"])
}

/// Runs a program and returns an error unless it succeeds.
pub(crate) fn run_command(program: &str, arguments: &[&str]) -> Result<(), String> {
    let finished = Tool::program(program).args(arguments).run();
    match finished.code {
        Some(0) => Ok(()),
        _ => Err(finished.to_string()),
    }
}
