//! The programs that count, and what their reports say.

use std::path::Path;
use std::process::Command;

/// Runs the broker and writes a report when it ends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CountingTool {
    Callgrind,
    /// Under callgrind, reading the clock is a system call too.
    Strace,
}

impl CountingTool {
    /// What stands before the broker's command.
    pub(crate) fn command_prefix(self, report: &Path) -> Vec<String> {
        let (words, report_option) = match self {
            CountingTool::Callgrind => (
                "valgrind --tool=callgrind --instr-atstart=no --compress-strings=no",
                "--callgrind-out-file",
            ),
            // With -D the broker stays the process that was started, and gets its signals.
            CountingTool::Strace => ("strace -D -f -c -U calls,name", "--output"),
        };
        let words = words.split(' ').map(str::to_owned);
        words
            .chain([format!("{report_option}={}", report.display())])
            .collect()
    }

    /// Starts or stops the counting in a process. Only callgrind can be switched, and strace counts all the time.
    pub(crate) fn switch(self, process_id: u32, is_on: bool) -> Result<(), String> {
        if let CountingTool::Strace = self {
            return Ok(());
        }
        let option = if is_on { "--instr=on" } else { "--instr=off" };
        let output = Command::new("callgrind_control")
            .args([option, &process_id.to_string()])
            .output();
        let output = output.map_err(|error| format!("cannot run callgrind_control: {error}"))?;
        let said =
            String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        // It reports some failures only in its output.
        if !output.status.success() || said.contains("Error") {
            return Err(format!("callgrind_control {option} has failed: {said}"));
        }
        Ok(())
    }

    /// The instructions or system calls in a report; `None` if it is not complete.
    pub(crate) fn total(self, report: &str) -> Option<u64> {
        let total = report.lines().find_map(|line| match self {
            CountingTool::Callgrind => line.strip_prefix("totals: "),
            CountingTool::Strace => line.strip_suffix(" total"),
        });
        total?.trim().parse().ok()
    }
}

/// The calls that allocate memory in a report of callgrind.
pub(crate) fn allocations(report: &str) -> u64 {
    let calls = report.lines().zip(report.lines().skip(1));
    let counts = calls.filter_map(|(callee, count)| {
        let name = callee.strip_prefix("cfn=")?;
        let count = count.strip_prefix("calls=")?.split(' ').next()?;
        let allocates = ["malloc", "calloc", "realloc", "posix_memalign"].contains(&name);
        count.parse::<u64>().ok().filter(|_| allocates)
    });
    counts.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_added_up() {
        let profile =
            "cfn=malloc\ncalls=7 3281\ncfn=free\ncalls=9 1\ncfn=realloc\ncalls=1 2\ntotals: 900\n";
        assert_eq!(
            (CountingTool::Callgrind.total(profile), allocations(profile)),
            (Some(900), 8)
        );
        assert_eq!(
            CountingTool::Strace.total("   12 read\n   14 total\n"),
            Some(14)
        );
        assert_eq!(CountingTool::Strace.total("   12 read\n"), None);
    }
}
