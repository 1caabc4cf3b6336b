//! A child process that is killed when it is dropped, with its output in a file, and measurements
//! of its resource usage.

use std::fs::{File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use nix::time::clock_getcpuclockid;
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, prlimit};

use crate::wait;

/// The running children, for [`kill_all_on_panic`].
static RUNNING: Mutex<Vec<u32>> = Mutex::new(Vec::new());

/// Makes a panic kill all children. A program that aborts on panic has to call this first, because
/// then nothing is dropped.
pub fn kill_all_on_panic() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        usual(panic);
        if let Ok(running) = RUNNING.lock() {
            running.iter().for_each(|id| send(*id, Signal::KILL));
        }
    }));
}

/// A child process, running or ended.
pub struct ChildProcess {
    child: Child,
    log: PathBuf,
}

/// The resource usage of a process.
#[derive(Clone, Copy, Debug, Default)]
pub struct ResourceUsage {
    /// User and system time of all threads.
    pub cpu: Duration,
    /// Resident memory, including mapped files.
    pub resident_bytes: u64,
    /// The most resident memory so far.
    pub peak_resident_bytes: u64,
    /// The part of the resident memory without a backing file.
    pub anonymous_bytes: u64,
}

impl ResourceUsage {
    /// What the process with this id has used so far.
    pub fn of(id: u32) -> io::Result<ResourceUsage> {
        let status = std::fs::read_to_string(format!("/proc/{id}/status"))?;
        Ok(ResourceUsage {
            cpu: cpu_time(id)?,
            resident_bytes: kibibytes(&status, "VmRSS:").ok_or(io::ErrorKind::InvalidData)?,
            peak_resident_bytes: kibibytes(&status, "VmHWM:").ok_or(io::ErrorKind::InvalidData)?,
            anonymous_bytes: kibibytes(&status, "RssAnon:").ok_or(io::ErrorKind::InvalidData)?,
        })
    }
}

/// The files and memory mappings that a process has open.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenResources {
    /// Open files, including sockets.
    pub files: usize,
    pub mappings: usize,
    /// Mappings of deleted files.
    pub mappings_of_deleted_files: usize,
}

impl ChildProcess {
    /// Starts the command with stdout and stderr appended to the log file.
    pub fn spawn(command: &mut Command, log: &Path) -> io::Result<ChildProcess> {
        let output = append_to(log)?;
        let child = command
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output)
            .spawn()?;
        RUNNING
            .lock()
            .expect("no panic while locked")
            .push(child.id());
        Ok(ChildProcess {
            child,
            log: log.to_path_buf(),
        })
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGKILL, and waits until the process has ended.
    pub fn kill(&mut self) {
        // Removed from the list first: after the wait, another process may get the id.
        if let Ok(mut running) = RUNNING.lock() {
            running.retain(|id| *id != self.child.id());
        }
        self.child.kill().ok(); // it may have ended by itself
        self.child.wait().ok();
    }

    /// Sends SIGTERM without waiting for the end.
    pub fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    pub fn signal(&self, signal: Signal) {
        send(self.child.id(), signal);
    }

    /// Waits until the process ends; `None` if it does not end in time.
    pub fn wait(&mut self, within: Duration) -> Option<ExitStatus> {
        wait::poll(within, || self.child.try_wait().ok().flatten())
    }

    /// The exit status, if the process has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Everything that was written to the log file so far.
    pub fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Limits the number of files that the process may have open; `None` allows the maximum.
    pub fn limit_files(&self, most: Option<u64>) -> io::Result<()> {
        let id = i32::try_from(self.child.id()).expect("process ids are small");
        // The child has inherited the maximum of this process.
        let maximum = getrlimit(Resource::Nofile).maximum;
        let limit = Rlimit {
            current: most.or(maximum),
            maximum,
        };
        Ok(prlimit(Pid::from_raw(id), Resource::Nofile, limit).map(drop)?)
    }

    /// The IDs of its child processes.
    pub fn children(&self) -> Vec<u32> {
        let line = format!("\nPPid:\t{}\n", self.id());
        let all = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let children = all.filter(|it| {
            std::fs::read_to_string(it.path().join("status")).is_ok_and(|it| it.contains(&line))
        });
        Vec::from_iter(children.filter_map(|it| it.file_name().to_str()?.parse().ok()))
    }

    /// The resource usage so far.
    pub fn usage(&self) -> io::Result<ResourceUsage> {
        ResourceUsage::of(self.child.id())
    }

    /// The open files and mappings, from /proc.
    pub fn open_resources(&self) -> io::Result<OpenResources> {
        let directory = Path::new("/proc").join(self.child.id().to_string());
        let maps = std::fs::read_to_string(directory.join("maps"))?;
        let of_deleted = maps.lines().filter(|line| line.ends_with(" (deleted)"));
        Ok(OpenResources {
            files: std::fs::read_dir(directory.join("fd"))?.count(),
            mappings: maps.lines().count(),
            mappings_of_deleted_files: of_deleted.count(),
        })
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.kill();
    }
}

fn send(id: u32, signal: Signal) {
    let id = i32::try_from(id).expect("process ids are small");
    if let Some(pid) = Pid::from_raw(id) {
        kill_process(pid, signal).ok(); // it may have ended by itself
    }
}

fn append_to(log: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(log)
}

/// From the clock of the process: /proc/…/stat counts in hundredths of a second, which is too coarse for
/// a benchmark of one.
fn cpu_time(id: u32) -> io::Result<Duration> {
    let id = nix::unistd::Pid::from_raw(id.cast_signed());
    Ok(clock_getcpuclockid(id)?.now()?.into())
}

fn kibibytes(status: &str, key: &str) -> Option<u64> {
    let line = status.lines().find(|line| line.starts_with(key))?;
    let number: u64 = line.split_whitespace().nth(1)?.parse().ok()?;
    number.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_finer_than_a_hundredth_of_a_second() {
        let spent = cpu_time(std::process::id()).unwrap();
        assert!(
            !spent.is_zero() && !spent.subsec_nanos().is_multiple_of(10_000_000),
            "{spent:?}"
        );
    }

    #[test]
    fn memory_is_read_in_bytes() {
        let status = "Name:\tx\nVmRSS:\t    12 kB\nRssAnon:\t 3 kB\n";
        assert_eq!(kibibytes(status, "VmRSS:"), Some(12 * 1024));
        assert_eq!(kibibytes(status, "RssAnon:"), Some(3 * 1024));
    }
}
