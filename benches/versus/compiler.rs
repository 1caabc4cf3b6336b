//! Reads how much CPU time the compilers of a JVM have used.

use std::fs;
use std::time::Duration;

/// The kernel keeps 15 characters of the names "C1 CompilerThread0" and "C2 CompilerThread0".
const THREAD_NAME: &str = " CompilerThre";

/// It is zero for a process that is not a JVM.
pub(crate) fn compiler_time(process_id: u32) -> Duration {
    let threads = fs::read_dir(format!("/proc/{process_id}/task"))
        .into_iter()
        .flatten()
        .flatten();
    let times = threads.filter_map(|thread| {
        let read = |name| fs::read_to_string(thread.path().join(name)).ok();
        read("comm").filter(|it| it.contains(THREAD_NAME))?;
        cpu_time(&read("stat")?)
    });
    times.sum()
}

/// The user and the system time in a line of `/proc/PID/stat`. They follow the name, which can have spaces.
fn cpu_time(stat: &str) -> Option<Duration> {
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks = times
        .map(|it| it.parse::<u64>().ok())
        .sum::<Option<u64>>()?;
    Some(Duration::from_millis(
        ticks * 1_000 / rustix::param::clock_ticks_per_second(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_times_are_found_after_a_name_with_spaces() {
        let ticks = rustix::param::clock_ticks_per_second();
        let stat = format!("7 (C2 CompilerThre) S 1 7 7 0 -1 0 5 0 0 0 {ticks} {ticks} 9 9 20");
        assert_eq!(cpu_time(&stat), Some(Duration::from_secs(2)));
        assert_eq!(compiler_time(std::process::id()), Duration::ZERO);
    }
}
