"""The memory, open files and latencies of a steady run, at its start and at its end."""

import os
import re
import statistics
import time
from pathlib import Path

from cluster import Cluster
from common.lab import check, say

SAMPLE_SECONDS = 5
HEAP, RESIDENT = "live heap of three brokers, MiB", "resident memory of three brokers, MiB"
# Memory is compared between the last two windows of this length, if the run has four of them.
WINDOW_SECONDS = 30 * 60
CHANGE_MAX = 0.05
Series = list[tuple[float, float]]


def watch(cluster: Cluster, seconds: float) -> dict[str, Series]:
    """Returns samples of the sums over all brokers."""
    samples: dict[str, Series] = {}
    began = reported = time.monotonic()
    while (now := time.monotonic()) < began + seconds:
        for index in range(len(cluster.brokers)):
            cluster.check_running(index)
        statuses = "".join(Path(f"/proc/{it.pid}/status").read_text() for it in cluster.brokers)
        metrics = "".join(cluster.metrics(it) for it in range(len(cluster.brokers)))
        heaps = re.findall(r"^ottla_memory_heap_live_bytes (\S+)", metrics, re.MULTILINE)
        sample = {
            HEAP: sum(map(float, heaps)) / 2**20,
            RESIDENT: sum(map(int, re.findall(r"VmRSS:\s+(\d+)", statuses))) / 1024,
            "anonymous memory of three brokers, MiB": sum(map(int, re.findall(r"RssAnon:\s+(\d+)", statuses))) / 1024,
            "open files of three brokers": sum(len(os.listdir(f"/proc/{it.pid}/fd")) for it in cluster.brokers),
            "threads of three brokers": sum(map(int, re.findall(r"Threads:\s+(\d+)", statuses))),
        }
        for name, value in sample.items():
            samples.setdefault(name, []).append((now, value))
        if now > reported + 60:
            reported = now
            say(f"After {(now - began) / 60:.0f} minutes: " + "; ".join(f"{name}: {value:.0f}" for name, value in sample.items()))
        time.sleep(SAMPLE_SECONDS)
    return samples


def report(samples: dict[str, Series], began: float, seconds: float) -> None:
    """Compares the first sixth of the run with the last."""
    span = seconds / 6
    say(f"{'median, p99 and maximum':48}{f'first {span / 60:.1f} minutes':>28}{f'last {span / 60:.1f} minutes':>28}")
    for name, series in samples.items():
        cells = []
        for start in [began, began + seconds - span]:
            values = sorted(value for at, value in series if start <= at < start + span)
            figures = [statistics.median(values), values[len(values) * 99 // 100], values[-1]] if values else []
            cells.append(", ".join(f"{it:.1f}" for it in figures))
        say(f"{name:48}{cells[0]:>28}{cells[1]:>28}")


def check_memory(samples: dict[str, Series], began: float, seconds: float) -> None:
    """Compares the last two windows. A short run is still warming up, so it only reports its last two quarters."""
    span, changes = min(WINDOW_SECONDS, seconds / 4), {}
    for name in [HEAP, RESIDENT]:
        starts = [began + seconds - 2 * span, began + seconds - span]
        before, last = (statistics.median(value for at, value in samples[name] if it <= at < it + span) for it in starts)
        changes[name] = last / before - 1
        say(f"{name}: {last:.1f} in the last {span / 60:.1f} minutes, and {before:.1f} before ({changes[name]:+.1%})")
    if span == WINDOW_SECONDS:
        check(all(abs(it) <= CHANGE_MAX for it in changes.values()), f"the memory has changed by at most {CHANGE_MAX:.0%}", changes)
