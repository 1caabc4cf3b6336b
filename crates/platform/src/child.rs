//! Child processes that run users' code: how the broker starts one, and how the child confines itself.

use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::Stdio;
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use rustix::process::{Resource, Rlimit, setpriority_process, setrlimit};
use tokio::io::{AsyncRead, AsyncWrite};

const NICENESS: i32 = 10;
/// The limit of CPU time is set again at most this often, which spares most records a system call.
const REARM_INTERVAL: Duration = Duration::from_millis(5);

/// The standard streams of a child. Dropping it kills the child.
pub struct ChildPipes {
    pub input: Box<dyn AsyncWrite + Send + Unpin>,
    pub output: Box<dyn AsyncRead + Send + Unpin>,
    pub errors: Box<dyn AsyncRead + Send + Unpin>,
    pub ended: BoxFuture<'static, ChildEnd>,
}

/// Why a child has ended.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum ChildEnd {
    /// It has used up the time of its [`CpuLimit`].
    OutOfTime,
    /// It has exited or aborted, for example because it had no more memory or stack.
    Crashed,
    /// Another process, or the operating system, has stopped it.
    Killed,
}

/// Starts this program again, with an empty environment.
///
/// # Errors
/// The process cannot be created.
pub fn start_own_program(arguments: &[&str]) -> io::Result<ChildPipes> {
    // An upgrade may have replaced the file.
    let program = if cfg!(target_os = "linux") {
        "/proc/self/exe".into()
    } else {
        std::env::current_exe()?
    };
    let mut command = std::process::Command::new(program);
    command.arg0("ottla").args(arguments).env_clear();
    command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = tokio::process::Command::from(command)
        .kill_on_drop(true)
        .spawn()?;
    let missing = || io::Error::other("the process has no pipe");
    Ok(ChildPipes {
        input: Box::new(child.stdin.take().ok_or_else(missing)?),
        output: Box::new(child.stdout.take().ok_or_else(missing)?),
        errors: Box::new(child.stderr.take().ok_or_else(missing)?),
        ended: async move {
            match child.wait().await.map(|it| it.signal()) {
                Ok(Some(libc::SIGPROF)) => ChildEnd::OutOfTime,
                Ok(None | Some(libc::SIGABRT | libc::SIGSEGV | libc::SIGBUS | libc::SIGILL)) => {
                    ChildEnd::Crashed
                }
                Ok(Some(_)) | Err(_) => ChildEnd::Killed,
            }
        }
        .boxed(),
    })
}

/// Lowers the priority of this process and limits its memory. It can then open no file or socket.
///
/// On macOS, the memory is not limited: the system is reported to reject a limit this small, and then no worker would start.
///
/// # Errors
/// A limit cannot be set.
pub fn confine(memory_bytes: u64) -> io::Result<()> {
    // If the machine runs out of memory, Linux ends this process first. Other systems have no such file.
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
    // This fails if the priority is already lower.
    let _ = setpriority_process(None, NICENESS);
    let memory = (!cfg!(target_os = "macos")).then_some((Resource::Data, memory_bytes));
    let others = [(Resource::Core, 0), (Resource::Nofile, 0)];
    for (resource, limit) in memory.into_iter().chain(others) {
        let limit = Some(
            limit.min(
                rustix::process::getrlimit(resource)
                    .maximum
                    .unwrap_or(u64::MAX),
            ),
        );
        setrlimit(
            resource,
            Rlimit {
                current: limit,
                maximum: limit,
            },
        )?;
    }
    Ok(())
}

/// Ends this process when a piece of work takes too much CPU time. Waiting, and other processes, do not count.
pub struct CpuLimit {
    limit: Duration,
    armed_at: Option<Instant>,
}

impl CpuLimit {
    pub fn new(limit: Duration) -> CpuLimit {
        CpuLimit {
            limit,
            armed_at: None,
        }
    }

    /// Begins the next piece of work.
    pub fn restart(&mut self) {
        if self
            .armed_at
            .is_none_or(|it| it.elapsed() >= REARM_INTERVAL)
        {
            end_after_cpu_time(self.limit + REARM_INTERVAL);
            self.armed_at = Some(Instant::now());
        }
    }
}

#[allow(unsafe_code, reason = "rustix has no timer for CPU time")]
fn end_after_cpu_time(time: Duration) {
    let timer = libc::itimerval {
        it_interval: libc::timeval {
            tv_sec: 0,
            tv_usec: 0,
        },
        it_value: libc::timeval {
            tv_sec: time.as_secs() as _,
            tv_usec: time.subsec_micros() as _,
        },
    };
    // SAFETY: The first call installs no handler, but the default action, which ends the process. The second reads only
    // `timer`, which outlives it, and accepts a null pointer for the previous value.
    unsafe {
        libc::signal(libc::SIGPROF, libc::SIG_DFL);
        libc::setitimer(libc::ITIMER_PROF, &raw const timer, std::ptr::null_mut());
    }
}

/// Measures real time in a child, which the simulator does not run.
pub struct Stopwatch(Instant);

impl Stopwatch {
    pub fn start() -> Stopwatch {
        Stopwatch(Instant::now())
    }

    pub fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// Blocks the child's only thread.
pub fn sleep(time: Duration) {
    std::thread::sleep(time);
}
