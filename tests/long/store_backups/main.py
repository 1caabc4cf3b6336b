"""The figures of backups in the object store. They need a release build and 12 GiB of free disk space."""

import json
import os
import random
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster
from common.lab import Lab, check, say, uninterrupted_cleanup, until
from proxy import SlowProxy

ALL = "ottla.remote.backup=true"
ON_DEMAND = "ottla.remote.backup.interval.ms=3600000"


def seconds(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def loss(lab: Lab) -> None:
    """Deletes all disks under a producer, just before the next round, and finds the oldest lost record."""
    interval = 10
    cluster = Cluster(lab, ALL, f"ottla.remote.backup.interval.ms={interval * 1000}")
    cluster.ottla("topic create t -p 6 -r 3")
    producer = lab.start([lab.program, "produce", "t", "--key-separator", ":", "-b", lab.bootstrap], stdin=subprocess.PIPE, bufsize=0)
    is_over = threading.Event()

    def write() -> None:
        # Each partition gets a record at each step, so its oldest lost record is hardly newer than its newest restored one.
        while producer.stdin and not is_over.wait(0.05):
            producer.stdin.write("".join(f"{key}:value\n" for key in range(60)).encode())

    threading.Thread(target=write).start()
    # The topic is in the saved metadata after 30 seconds.
    time.sleep(35)
    round_seconds = seconds(lambda: cluster.ottla("store backup"))
    time.sleep(interval - 0.5)
    is_over.set()
    lost_at = time.time()
    cluster.lose_all_disks()
    producer.kill()
    cluster.restore()
    read = until("the topic is restored", lambda: cluster.attempt("consume t -f earliest -e --json"))
    newest = {it["partition"]: it["timestamp"] for it in map(json.loads, read.splitlines())}
    age = lost_at - min(newest.values()) / 1000
    say(f"the oldest lost record was at most {age:.1f} s old, with an interval of {interval} s and a round of {round_seconds:.1f} s")
    check(len(newest) == 6 and age <= interval + round_seconds, "no older record than an interval and a round is lost")


def overwrites(lab: Lab) -> None:
    """Overwrites a table of 200 MiB ten times, while rounds and compaction run."""
    cluster, keys = Cluster(lab, ALL, "ottla.remote.backup.interval.ms=2000", "log.cleaner.backoff.ms=500"), 200 * 1024
    cluster.ottla("topic create table -p 3 -r 3 -c cleanup.policy=compact -c segment.bytes=16777216")
    for _ in range(11):
        cluster.produce("table", (f"{key:07}:{random.randbytes(508).hex()}" for key in random.sample(range(keys), keys)))
        time.sleep(3)
    cluster.ottla("store backup")
    uploaded, full = cluster.backup_mib(), sum(cluster.metric("ottla_remote_backup_full_copies_total"))
    say(f"{uploaded:.0f} MiB were uploaded for 2,200 MiB produced, which is {uploaded / 2200:.2f} times as much, with {full:.0f} full copies of 3 partitions")
    check(uploaded <= 2.5 * 2200, "at most 2.5 times the produced bytes were uploaded")


def writes(lab: Lab) -> None:
    """Counts the objects and requests of a round over 100 partitions."""
    cluster = Cluster(lab, ALL, ON_DEMAND)
    cluster.ottla("topic create t -p 100 -r 3")
    for name, count in [("new", 3000), ("slightly changed", 3000), ("idle", 0)]:
        cluster.produce("t", (f"{it}:value" for it in range(count)))
        objects, requests = cluster.backup_objects(), sum(cluster.metric("ottla_remote_requests_total"))
        took = seconds(lambda: cluster.ottla("store backup"))
        written, sent = len(cluster.backup_objects() - objects), sum(cluster.metric("ottla_remote_requests_total")) - requests
        say(f"a round over 100 {name} partitions took {took:.1f} s and {sent:.0f} requests, and created {written} objects")


def fill(cluster: Cluster, topic: str, mib: int) -> None:
    cluster.ottla(f"topic create {topic} -p 1 -r 3 -c segment.bytes=134217728 -c retention.ms=-1")
    cluster.ottla(f"perf produce --topic {topic} -n {mib * 1024} --batch-size 65536 --linger-ms 10")
    os.sync()


def memory(lab: Lab) -> None:
    """Makes a full copy of 2 GiB with a memory budget of 256 MiB."""
    cluster = Cluster(lab, ON_DEMAND, f"ottla.memory.budget.bytes={256 * 2**20}")
    fill(cluster, "t", 2048)
    before = peak = cluster.anonymous_mib()
    cluster.ottla(f"config alter topic t --set {ALL}")
    with ThreadPoolExecutor() as threads:
        backup = threads.submit(seconds, lambda: cluster.ottla("store backup"))
        while not backup.done():
            peak = max(peak, cluster.anonymous_mib())
            time.sleep(0.02)
    say(f"a full copy of {cluster.backup_mib():.0f} MiB took {backup.result():.1f} s; the largest broker had {before:.0f} MiB before it, and at most {peak:.0f} MiB")
    check(peak <= 256, "the brokers stayed within the budget")


def speed(lab: Lab) -> None:
    """Compares a full copy with a tiered upload, and a restore with `ottla restore` from a file."""
    cluster, mib = Cluster(lab, ON_DEMAND, "remote.log.manager.task.interval.ms=200"), 1024
    fill(cluster, "t", mib)

    def copied() -> float:
        return sum(cluster.metric("ottla_remote_copied_bytes_total")) / 2**20

    def restored(topic: str, line: str) -> float:
        rate = mib / seconds(lambda: cluster.ottla(line))
        cluster.ottla(f"topic delete {topic} --yes")
        os.sync()
        return rate

    cluster.ottla(f"config alter topic t --set {ALL}")
    full = mib / seconds(lambda: cluster.ottla("store backup"))
    file = lab.directory / "t.backup"
    cluster.ottla(f"backup {file} --topic t --data")
    os.sync()
    from_store = restored("a", "restore --topic t --as a")
    from_file = restored("b", f"restore {file} --topic t --as b")
    before = copied()
    cluster.ottla("config alter topic t --set remote.storage.enable=true")
    tiered = mib / seconds(lambda: until("the topic is tiered", lambda: copied() - before >= mib - 1))
    say(f"a full copy: {full:.0f} MiB/s; a tiered upload: {tiered:.0f} MiB/s; the ratio is {full / tiered:.2f}")
    say(f"a restore from the store: {from_store:.0f} MiB/s; from a file: {from_file:.0f} MiB/s; the ratio is {from_store / from_file:.2f}")


def latency(lab: Lab) -> None:
    """Compares a producer's p99 latency during a full copy with its latency alone."""
    cluster = Cluster(lab, ON_DEMAND)
    fill(cluster, "t", 2048)
    cluster.ottla("topic create load -p 3 -r 3")

    def p99() -> float:
        return float(json.loads(cluster.ottla("perf produce --topic load -n 10000 --rate 1000 --linger-ms 0 --json"))["latency_ms"]["p99"])

    # The first run waits for the writes of the fill.
    p99()
    alone = p99()
    cluster.ottla(f"config alter topic t --set {ALL}")
    with ThreadPoolExecutor() as threads:
        backup = threads.submit(seconds, lambda: cluster.ottla("store backup"))
        beside = p99()
    say(f"p99 over 10 s: {alone:.1f} ms alone, and {beside:.1f} ms beside a full copy of {backup.result():.0f} s; the ratio is {beside / alone:.2f}")


def topics(lab: Lab) -> None:
    """Restores 1,000 small topics from a store with 30 ms of latency, which throttles 15% of the requests."""
    # The new cluster waits for four of these intervals before it takes over the store.
    cluster, count = Cluster(lab, ALL, ON_DEMAND, "remote.log.manager.task.interval.ms=2000"), 1000
    names = [f"t{it}" for it in range(count)]
    for first in range(0, count, 100):
        cluster.ottla(f"topic create {' '.join(names[first : first + 100])} -p 1 -r 3")
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda name: cluster.produce(name, [f"key:{name}"]), names))
    cluster.ottla("store backup")
    cluster.lose_all_disks()
    lost_id = cluster.stored_id()
    time.sleep(8)
    os.environ["AWS_ENDPOINT"] = SlowProxy(cluster.port + 30, latency=0.03, throttled=0.15).url

    def is_complete() -> bool:
        read = cluster.attempt(f"consume {' '.join(names)} -f earliest -e")
        return sorted((read or "").split()) == sorted(names)

    ready = seconds(lambda: cluster.restore(lost_id))
    took = ready + seconds(lambda: until("all records are back", is_complete, 600))
    say(f"the cluster accepted clients after {ready:.0f} s, and the records of all {count} topics were read after {took:.0f} s")
    check(took <= 120, "the restore took at most 120 s")


CASES = [loss, overwrites, writes, memory, speed, latency, topics]

if __name__ == "__main__":
    chosen = [it for it in CASES if [it.__name__] == sys.argv[1:]]
    if not chosen:
        sys.exit("usage: tests/long/store_backups/run CASE\n" + "\n".join(f"  {it.__name__:12} {it.__doc__}" for it in CASES))
    with uninterrupted_cleanup() as cleanup:
        chosen[0](Lab(cleanup))
