//! The memory limit of a process's control group, which containers and systemd's `MemoryMax=` set.

use std::path::{Path, PathBuf};

const ROOT: &str = "/sys/fs/cgroup";
/// Version 1 shows a number near 2⁶³ if there is no limit.
const LIMIT_BYTES_MAX: u64 = 1 << 60;

/// The lowest limit of the group and its ancestors. `process` is a process ID or `self`, and `read` reads a text file.
pub fn memory_limit(process: &str, read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let groups = read(Path::new(&format!("/proc/{process}/cgroup")))?;
    let limits = groups.lines().flat_map(limit_files);
    let limits = limits.filter_map(|file| read(&file)?.trim().parse().ok());
    limits.filter(|it| *it < LIMIT_BYTES_MAX).min()
}

/// The memory of the machine, or this process's limit if that is lower.
pub fn usable_memory(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let info = read(Path::new("/proc/meminfo"))?;
    let total = info.strip_prefix("MemTotal:")?.split_whitespace().next()?;
    let total_bytes = total.parse::<u64>().ok()?.saturating_mul(1024);
    Some(total_bytes.min(memory_limit("self", read).unwrap_or(u64::MAX)))
}

/// The files that may limit a group. A container without a namespace for groups sees its own group at the root.
fn limit_files(line: &str) -> Vec<PathBuf> {
    let (hierarchy, file, group) = match Vec::from_iter(line.splitn(3, ':'))[..] {
        [_, "", group] => ("", "memory.max", group),
        [_, controllers, group] if controllers.split(',').any(|it| it == "memory") => {
            ("memory", "memory.limit_in_bytes", group)
        }
        _ => return Vec::new(),
    };
    let groups = Path::new(group.trim_start_matches('/')).ancestors();
    let root = Path::new(ROOT).join(hierarchy);
    groups.map(|it| root.join(it).join(file)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        memory_limit("self", |path| match path.strip_prefix(ROOT) {
            Ok(name) => Some(
                files
                    .iter()
                    .find(|it| Path::new(it.0) == name)?
                    .1
                    .to_owned(),
            ),
            Err(_) => Some(groups.to_owned()),
        })
    }

    #[test]
    fn the_lowest_limit_of_the_group_and_its_ancestors_applies() {
        assert_eq!(limit("0::/\n", &[("memory.max", "512\n")]), Some(512));
        assert_eq!(limit("0::/\n", &[("memory.max", "max\n")]), None);
        let nested = [("a/b/memory.max", "900"), ("a/memory.max", "700")];
        assert_eq!(limit("0::/a/b\n", &nested), Some(700));
    }

    #[test]
    fn version_1_is_read_too() {
        let groups = "5:cpu:/docker/x\n4:memory:/docker/x\n";
        let file = "memory/memory.limit_in_bytes";
        assert_eq!(limit(groups, &[(file, "512")]), Some(512));
        assert_eq!(limit(groups, &[(file, "9223372036854771712")]), None);
    }
}
