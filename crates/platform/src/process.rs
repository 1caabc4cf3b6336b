//! Limits, resource usage and host of this process.

use std::os::fd::AsRawFd;
use std::time::Duration;

use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

/// File descriptors that client connections never use, at most; a quarter of the limit if that is less.
const KEPT_FILES_MAX: u64 = 4096;

/// From now on, this process and its children create files and directories without permissions for other users. That also
/// covers the files that libraries create. Has to be called before another thread starts.
pub fn close_new_files_to_others() {
    let inherited = umask(Mode::RWXO);
    umask(inherited | Mode::RWXO);
}

/// Makes a static program look up hosts in `/etc/hosts` and DNS, and users in `/etc/passwd`, whatever `/etc/nsswitch.conf` says.
/// Any other source is a module of the machine, which loads a second C library into the process and can crash it. Has to be
/// called before another thread starts.
#[allow(unsafe_code, reason = "no library has this function of glibc")]
pub fn avoid_name_service_modules() {
    #[cfg(all(target_os = "linux", target_env = "gnu", target_feature = "crt-static"))]
    for (database, sources) in [
        (c"hosts", c"files dns"),
        (c"passwd", c"files"),
        (c"group", c"files"),
    ] {
        unsafe extern "C" {
            fn __nss_configure_lookup(
                database: *const libc::c_char,
                sources: *const libc::c_char,
            ) -> libc::c_int;
        }
        // SAFETY: Both texts are static and end with a zero byte. The call fails only for an unknown database, or without memory.
        unsafe { __nss_configure_lookup(database.as_ptr(), sources.as_ptr()) };
    }
}

/// Raises the limit of open files as far as possible without privileges; returns the limit.
pub fn raise_open_files() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let wanted = Rlimit {
        current: limit.maximum.into_iter().chain(kernel_files_max()).min(),
        maximum: limit.maximum,
    };
    // If this is rejected, the old limit stays and is returned.
    let _ = setrlimit(Resource::Nofile, wanted);
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

/// On macOS, the hard limit is usually infinite, but the kernel allows a process only `kern.maxfilesperproc` files.
#[cfg(target_os = "macos")]
#[allow(unsafe_code, reason = "rustix cannot read the kernel's settings")]
fn kernel_files_max() -> Option<u64> {
    /// `OPEN_MAX` of macOS, which `setrlimit` always accepts.
    const FALLBACK: u64 = 10_240;
    let mut files: libc::c_int = 0;
    let mut bytes = size_of_val(&files);
    // SAFETY: The name ends with a zero byte. The call writes at most `bytes` bytes to `files`, and sets nothing, because
    // the pointer to the new value is null.
    let result = unsafe {
        libc::sysctlbyname(
            c"kern.maxfilesperproc".as_ptr(),
            (&raw mut files).cast(),
            &raw mut bytes,
            std::ptr::null_mut(),
            0,
        )
    };
    let files = u64::try_from(files).ok().filter(|_| result == 0);
    Some(files.unwrap_or(FALLBACK))
}

/// Other systems have only the hard limit.
#[cfg(not(target_os = "macos"))]
fn kernel_files_max() -> Option<u64> {
    None
}

/// Whether a connection may keep the file descriptor that was just opened. The last ones are reserved for
/// files and for connections between brokers. The operating system assigns the lowest free number, so the
/// number shows how many are open.
pub fn may_keep_descriptor(newest: &impl AsRawFd) -> bool {
    is_below_reserve(newest.as_raw_fd())
}

fn is_below_reserve(number: i32) -> bool {
    let limit = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let kept = (limit / 4).min(KEPT_FILES_MAX);
    u64::try_from(number).is_ok_and(|number| number < limit - kept)
}

/// How much address space this process can map: its limit (`ulimit -v`), or what the processor can address,
/// which is 47 bits on most and 39 on some small ones.
pub fn address_space_bytes() -> u64 {
    let allowed = getrlimit(Resource::As).current.unwrap_or(u64::MAX);
    // Stacks lie near the upper end.
    let here = 0_u8;
    let near_the_end = (&raw const here).addr() as u64;
    allowed.min(near_the_end.next_power_of_two())
}

/// How many files this process may have open; `None` if there is no limit.
pub fn open_files_max() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

/// How many segment and index files a broker may keep open: half of its limit. The simulator's number is small, so that
/// files are closed all the time, and does not depend on the machine.
pub fn segment_files_max() -> usize {
    /// More would only cost memory.
    const FILES_MAX: u64 = 128 << 10;
    if cfg!(ottla_sim) {
        return 16;
    }
    open_files_max().map_or(FILES_MAX, |limit| FILES_MAX.min(limit / 2)) as usize
}

/// Memory of this process that is in RAM; `None` where it is not available.
pub fn resident_bytes() -> Option<u64> {
    status_bytes("VmRSS:")
}

/// The part of that which no file backs.
pub fn anonymous_bytes() -> Option<u64> {
    status_bytes("RssAnon:")
}

/// Virtual memory of this process; `None` where it is not available.
pub fn virtual_bytes() -> Option<u64> {
    status_bytes("VmSize:")
}

fn status_bytes(name: &str) -> Option<u64> {
    let kib: u64 = status(name)?.strip_suffix(" kB")?.parse().ok()?;
    kib.checked_mul(1024)
}

fn status(name: &str) -> Option<String> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    Some(line.trim().to_owned())
}

/// Whether this process was started with SIGHUP ignored; `None` where this is not available.
pub fn ignores_hangup() -> Option<bool> {
    const HANGUP: u64 = 1 << 0;
    let ignored = u64::from_str_radix(&status("SigIgn:")?, 16).ok()?;
    Some(ignored & HANGUP != 0)
}

/// Unit of the times in `/proc`, the same for every Linux program.
const TICK_MS: u64 = 10;

/// Fields of `/proc/self/stat` after the program's name. The name may contain anything, so fields are
/// counted from its closing bracket.
fn stat_field(at: usize) -> Option<u64> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    let (_, fields) = stat.rsplit_once(") ")?;
    fields.split(' ').nth(at)?.parse().ok()
}

/// When this process started, since 1970; `None` where it is not available.
pub fn started_at() -> Option<Duration> {
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let mut lines = stat.lines();
    let booted = lines.find_map(|line| line.strip_prefix("btime "))?;
    let after_boot = Duration::from_millis(stat_field(19)? * TICK_MS);
    Some(Duration::from_secs(booted.trim().parse().ok()?) + after_boot)
}

/// CPU time used by this process, in user and kernel mode, to a hundredth of a second; `None` where it is
/// not available.
pub fn cpu_time() -> Option<Duration> {
    let (user, system) = (stat_field(11)?, stat_field(12)?);
    Some(Duration::from_millis((user + system) * TICK_MS))
}

/// The host name of this machine; empty if it is not valid text.
pub fn host_name() -> String {
    let names = rustix::system::uname();
    names.nodename().to_str().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_of_open_files_is_at_least_a_few() {
        assert!(raise_open_files() >= 64);
    }

    #[test]
    fn connections_cannot_use_the_last_file_descriptors() {
        let limit = i32::try_from(raise_open_files()).unwrap_or(i32::MAX);
        assert!(is_below_reserve(3) && !is_below_reserve(limit - 1));
    }

    #[test]
    fn a_process_can_address_more_than_it_uses() {
        assert!(address_space_bytes() >= 1 << 30);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_process_knows_when_it_started() {
        let now = std::time::SystemTime::now();
        let now = now.duration_since(std::time::UNIX_EPOCH).unwrap();
        let age = now.saturating_sub(started_at().unwrap());
        assert!(age < Duration::from_secs(3600), "{age:?}");
    }

    #[test]
    fn this_machine_has_a_name() {
        let name = host_name();
        assert!(!name.is_empty() && !name.contains('\0'), "{name:?}");
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_running_process_uses_memory_and_time() {
        let resident = resident_bytes().unwrap();
        assert!(resident > 100_000 && virtual_bytes().unwrap() >= resident);
        let spent = cpu_time().unwrap();
        let mut sum = 0u64;
        while cpu_time().unwrap() == spent {
            sum = std::hint::black_box(sum + 1);
        }
    }
}
