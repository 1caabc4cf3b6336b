//! Gives a benchmark a network of its own with the congestion control `reno`.
//!
//! An algorithm that paces packets, as `bbr` does, sets a timer for each large one. On loopback that can cost more CPU time
//! than the broker does.

use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

const SETTING: &str = "/proc/sys/net/ipv4/tcp_congestion_control";

/// Starts this program again in a new network namespace. Returns if `reno` is in use, or with a warning if it cannot be.
#[expect(clippy::print_stderr, reason = "the warning is for the terminal")]
pub fn use_reno() {
    if std::fs::read_to_string(SETTING).is_ok_and(|it| it.trim() == "reno") {
        return;
    }
    let probe = in_namespace().arg("true").stderr(Stdio::null()).status();
    let reason = match (probe, std::env::current_exe()) {
        (Ok(status), Ok(program)) if status.success() => {
            let arguments = std::env::args_os().skip(1);
            in_namespace()
                .arg(program)
                .args(arguments)
                .exec()
                .to_string()
        }
        _ => "it needs the programs unshare and ip, and the permission to create a namespace"
            .to_owned(),
    };
    eprintln!("warning: the benchmark runs without a network namespace and without reno: {reason}");
}

/// The command to which a program and its arguments can be added.
fn in_namespace() -> Command {
    let mut command = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        command.arg("--map-root-user");
    }
    let script =
        format!("PATH=$PATH:/usr/sbin ip link set lo up && echo reno > {SETTING} && exec \"$@\"");
    command.args(["--net", "sh", "-c", &script, "sh"]);
    command
}
