"""Gives a broker a small disk of its own with the bandwidth of a cloud's default disk, and a memory limit that the kernel enforces. Both need root."""

import contextlib
import os
import subprocess
from pathlib import Path

from common.lab import CannotRun, say

DISK_MIB = 1024
DISK_MIB_PER_SECOND = 125
MEMORY_MIB = 512
THROTTLE = Path("/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device")


def run(*command: str | Path) -> None:
    finished = subprocess.run(command, capture_output=True, text=True, check=False)
    if finished.returncode != 0:
        raise CannotRun(f"{command[0]} has failed, and confinement needs root: {finished.stderr.strip()}")


def mount_disk(cleanup: contextlib.ExitStack, directory: Path) -> None:
    image = directory.with_suffix(".ext4")
    directory.mkdir()
    run("truncate", f"--size={DISK_MIB}M", image)
    run("mkfs.ext4", "-q", "-m", "0", image)
    run("mount", "-o", "loop", image, directory)
    cleanup.callback(run, "umount", directory)
    if not THROTTLE.exists():
        raise CannotRun("confinement needs the blkio controller of cgroup v1")
    number = directory.stat().st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    THROTTLE.write_text(f"{device} {DISK_MIB_PER_SECOND << 20}")
    cleanup.callback(THROTTLE.write_text, f"{device} 0")


def limit_memory(cleanup: contextlib.ExitStack, name: str, memory_mib: int = MEMORY_MIB) -> list[str]:
    """Creates a control group below that of this process, and returns the words that start a command in it."""
    lines = (it.split(":", 2) for it in Path("/proc/self/cgroup").read_text().splitlines())
    own = next((path for _, controllers, path in lines if "memory" in controllers.split(",")), None)
    if own is None:
        raise CannotRun("confinement needs the memory controller of cgroup v1")
    group = Path(f"/sys/fs/cgroup/memory{own}/ottla-{os.getpid()}-{name}")
    group.mkdir()
    cleanup.callback(group.rmdir)
    (group / "memory.limit_in_bytes").write_text(str(memory_mib << 20))

    def report() -> None:
        peak_mib = int((group / "memory.max_usage_in_bytes").read_text()) >> 20
        say(f"{name} has used at most {peak_mib} of {memory_mib} MiB, including its page cache.")

    cleanup.callback(report)
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
