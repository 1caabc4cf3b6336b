//! What of a machine is a problem for a broker. Pure.

use ottla_client::health::checks::free_space;

use super::machine::{DiskFacts, MachineFacts};
use crate::findings::CheckFinding;
use crate::findings::FindingSeverity::{Critical, Note, Warning};
use crate::quantities::format_bytes;

/// For connections, beside the files of segments.
const CONNECTIONS_FILES: u64 = 4096;
/// A broker tolerates an hour (`message.timestamp.after.max.ms`); tokens and certificates less.
const CLOCK_AHEAD_MS_MAX: u64 = 5_000;
/// From here on, a broker treats its disk as stalled.
const STALLED_SYNC_MS: f64 = 5_000.0;
const SYNC_MS_MAX: f64 = 20.0;

pub(super) fn diagnose(machine: &MachineFacts) -> Vec<CheckFinding> {
    let mut found = Vec::new();
    let segments = machine.disk.as_ref().map_or(0, |disk| disk.segments);
    let files = CONNECTIONS_FILES + segments;
    if let Some(limit) = machine.open_files_max.filter(|limit| *limit < files) {
        found.push(Warning.finding(
            "open-files",
            format!(
                "the open file limit ({limit}) is too low for {segments} log segments plus a few \
                 thousand connections"
            ),
            format!(
                "raise the limit to {} with systemd's LimitNOFILE= or `ulimit -n`",
                (2 * files).max(65_536)
            ),
        ));
    }
    if let Some(limit) = machine.mappings_max.filter(|limit| *limit < 2 * segments) {
        found.push(Warning.finding(
            "mappings",
            format!(
                "vm.max_map_count ({limit}) is too low for {segments} memory-mapped log segments"
            ),
            format!(
                "run `sysctl -w vm.max_map_count={}`, or use larger log segments",
                4 * segments
            ),
        ));
    }
    if let Some(limit) = machine.address_space_bytes_max {
        found.push(Warning.finding(
            "address-space",
            format!("the address space is limited to {}, which may be too small because the broker \
                 memory-maps its log segments", format_bytes(limit as f64)),
            "remove the limit (systemd's LimitAS= or `ulimit -v`); limit memory with MemoryMax= instead",
        ));
    }
    if let Some(ahead_ms) = machine
        .clock_ahead_ms
        .filter(|ms| ms.unsigned_abs() > CLOCK_AHEAD_MS_MAX)
    {
        let direction = if ahead_ms > 0 { "ahead of" } else { "behind" };
        found.push(Warning.finding(
            "clock",
            format!(
                "this machine's clock is {} s {direction} the metadata leader's clock",
                ahead_ms.unsigned_abs() / 1000
            ),
            "synchronize both clocks (`timedatectl`, chrony): retention, token expiry and \
             time-based lag depend on them",
        ));
    }
    if machine.kernel.is_none() {
        found.push(Note.finding(
            "unchecked",
            "this system has no /proc, so the memory, the address space, the limit of memory mappings and the type of \
             the file system were not checked",
            "run brokers for production on Linux, with /proc mounted",
        ));
    }
    match &machine.disk {
        Some(disk) => found.extend(of_disk(disk)),
        None => found.push(Note.finding(
            "unchecked",
            "no log directory was found, so no disk was checked",
            "specify the log directory with --data",
        )),
    }
    found
}

fn of_disk(disk: &DiskFacts) -> Vec<CheckFinding> {
    let path = disk.path.display().to_string();
    let mut found = Vec::from_iter(free_space(&path, disk.free_bytes, disk.total_bytes));
    let kind = disk.file_system.as_deref().unwrap_or_default();
    let problem = match kind {
        "tmpfs" | "ramfs" => Some("which loses all data when the machine restarts"),
        "overlay" => Some("which is deleted with its container"),
        "nfs" | "nfs4" | "cifs" | "smb3" | "9p" => Some(
            "a network file system whose outages crash the broker, because log files are memory-mapped",
        ),
        _ => None,
    };
    found.extend(problem.map(|problem| {
        Warning.finding(
            "file-system",
            format!("{path} is on {kind}, {problem}"),
            "use a volume with ext4 or XFS",
        )
    }));
    found.extend(disk.is_open_to_others.then(|| {
        Warning.finding(
            "permissions",
            format!("other users of this machine can read the records, password hashes and cluster secret in {path}"),
            format!("run `chmod o-rwx {path}`"),
        )
    }));
    let faster = "use a faster disk, or dedicate a disk to the broker";
    match (&disk.sync_error, disk.sync_median_ms) {
        (Some(error), _) => found.push(Warning.finding(
            "sync",
            format!("cannot write to {path}: {error}"),
            "run this command as the broker's OS user; if you already did, the broker cannot \
             write to the directory either",
        )),
        (_, Some(ms @ STALLED_SYNC_MS..)) => {
            found.push(Critical.finding(
                "sync",
                format!("an fsync takes {ms:.0} ms, so a broker would treat the disk as stalled"),
                faster,
            ));
        }
        (_, Some(ms @ SYNC_MS_MAX..)) => {
            found.push(Warning.finding(
                "sync",
                format!("an fsync takes {ms:.0} ms, which delays writes and leader elections"),
                faster,
            ));
        }
        _ => {}
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checks(change: impl FnOnce(&mut MachineFacts, &mut DiskFacts)) -> Vec<String> {
        let mut disk = DiskFacts {
            file_system: Some("xfs".to_owned()),
            total_bytes: 1 << 40,
            free_bytes: 1 << 39,
            sync_median_ms: Some(0.4),
            ..DiskFacts::default()
        };
        let mut machine = MachineFacts {
            kernel: Some("6.1.0".to_owned()),
            open_files_max: Some(524_288),
            mappings_max: Some(65_530),
            clock_ahead_ms: Some(-300),
            ..MachineFacts::default()
        };
        change(&mut machine, &mut disk);
        machine.disk = Some(disk);
        let found = diagnose(&machine).into_iter();
        found
            .map(|it| format!("{:?} {}", it.severity, it.check))
            .collect()
    }

    #[test]
    fn each_problem_of_a_machine_is_found_alone() {
        assert_eq!(checks(|_, _| {}), [""; 0]);
        assert_eq!(checks(|it, _| it.kernel = None), ["Note unchecked"]);
        assert_eq!(
            checks(|it, _| it.open_files_max = Some(1024)),
            ["Warning open-files"]
        );
        assert_eq!(checks(|_, it| it.segments = 40_000), ["Warning mappings"]);
        assert_eq!(
            checks(|it, _| it.address_space_bytes_max = Some(1 << 32)),
            ["Warning address-space"]
        );
        assert_eq!(
            checks(|it, _| it.clock_ahead_ms = Some(-60_000)),
            ["Warning clock"]
        );
        assert_eq!(checks(|_, it| it.free_bytes = 1), ["Critical disk-space"]);
        assert_eq!(
            checks(|_, it| it.file_system = Some("tmpfs".into())),
            ["Warning file-system"]
        );
        assert_eq!(
            checks(|_, it| it.sync_median_ms = Some(30.0)),
            ["Warning sync"]
        );
        assert_eq!(
            checks(|_, it| it.sync_median_ms = Some(600.0)),
            ["Warning sync"]
        );
        assert_eq!(
            checks(|_, it| it.sync_median_ms = Some(5_000.0)),
            ["Critical sync"]
        );
        assert_eq!(
            checks(|_, it| it.sync_error = Some("denied".into())),
            ["Warning sync"]
        );
    }
}
