"""Reads records through every feature. The cases need a release build, Java and kcat."""

import base64
import contextlib
import dataclasses
import json
import math
import os
import resource
import shutil
import statistics
import subprocess
import sys
import threading
import time
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path

import pyarrow.parquet
from broker import Broker, Load
from common.confinement import limit_memory
from common.lab import CannotRun, Lab, check, kill, require, say, uninterrupted_cleanup, until
from event_types import event_types
from pyiceberg.table import StaticTable

MEMORY_MIB = 256
# Its largest batches hold 1 GB.
JAVA_LOAD = Load(300_000, 9600, linger_ms=1000, batch_bytes=1_000_000)
SMALL = Load(50_000, 160)
LOADS = {
    **{f"small {it}": dataclasses.replace(SMALL, codec=it) for it in ["none", "gzip", "snappy", "lz4", "zstd"]},
    **{f"small {it}": dataclasses.replace(SMALL, format=it) for it in ["avro", "protobuf"]},
    "large": Load(40, 500_000),
    "one batch": Load(2000, 9600, linger_ms=60_000, batch_bytes=1_000_000),
}


@contextlib.contextmanager
def memory_of(pid: int, what: str) -> Iterator[None]:
    """Prints how far the anonymous memory of a process has risen meanwhile."""
    samples, is_over, began = list[int](), threading.Event(), time.monotonic()

    def sample() -> None:
        with contextlib.suppress(OSError, IndexError):
            while not samples or not is_over.wait(0.005):
                samples.append(int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0]) >> 10)

    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        yield
    finally:
        is_over.set()
        sampler.join()
    say(f"{what}: {time.monotonic() - began:.0f} s, memory from {samples[0]} to at most {max(samples)} MiB")


def confined(lab: Lab) -> None:
    """Compares every reader with Java's consumer, while the kernel limits each broker and command to 256 MiB. It needs root."""
    broker, other = (Broker(lab, it, limit_memory(lab.cleanup, it, MEMORY_MIB)) for it in ["broker", "other"])
    launcher, count = limit_memory(lab.cleanup, "commands", MEMORY_MIB), JAVA_LOAD.count

    def run_confined(command: list[str]) -> list[int]:
        process = lab.start([*launcher, *command], stdout=subprocess.PIPE)
        with memory_of(process.pid, f"ottla {command[1]}"):
            checksums = [zlib.crc32(it[:-1]) for it in process.stdout or []]
        check(process.wait() == 0, f"ottla {command[1]} has succeeded")
        return checksums

    def in_broker(what: str) -> contextlib.AbstractContextManager[None]:
        return memory_of(broker.process.pid, what)

    with in_broker("produce"):
        broker.write("t", JAVA_LOAD)
    batches = map(json.loads, subprocess.check_output([lab.program, "dump", "--json", broker.data / "t-0"]).splitlines())
    largest = max(it.get("records", 0) for it in batches) * JAVA_LOAD.trace_bytes
    expected = broker.checksums_by_java("t")
    check(len(expected) == count, f"Java has read {count} records; the largest batch holds {largest // 10**6} MB")
    check(run_confined(broker.command("consume t -f earliest -e")) == expected, "ottla consume has the same values")

    with in_broker("gateway"):
        values = (base64.b64decode(it["value"]) for page in broker.gateway_pages("t", count, "binary") for it in json.loads(page))
        check(list(map(zlib.crc32, values)) == expected, "the gateway has the same values")
    for order in ["oldest", "newest"]:
        with in_broker(f"console search, {order} first"):
            check(broker.search("t", order) == set(range(7, count, 10_000)), "the search has found exactly the matching records")
    with in_broker("index and lookups"):
        broker.ottla("config alter topic t --set ottla.key.index=latest")
        numbers = [*range(0, count, count // 10), count - 1]
        found = [zlib.crc32(broker.ottla(f"get t k{it} --timeout 30s")[:-1].encode()) for it in numbers]
        check(found == [expected[it] for it in numbers], "lookups have the same values")

    broker.ottla("topic create out -p 1")
    broker.webhook.rejected_offset = count // 2
    for kind, options in [("function", "--to out --jq ."), ("push", f"--url {broker.webhook.url}"), ("capture", "--value text")]:
        with in_broker(f"the start of a {kind}"):
            broker.ottla(f"{kind} create {kind} --topic t --from earliest {options}")
            time.sleep(3)
    broker.kill_and_start()
    with in_broker("all three jobs, after kill -9"):
        broker.wait_for_job("function")
        broker.wait_for_job("push")
        broker.ottla("capture flush capture")
    check(broker.checksums_by_java("out") == expected, "the function has written the same values")
    check([broker.webhook.checksums.get(it) for it in range(count)] == expected, "the webhook has received the same values")
    check(broker.checksums_by_java("dlq.push") == [expected[count // 2]], "the dead letter has the value that was rejected")
    check(captured(broker.tables / "capture") == expected, "the table has the same values")

    file = str(lab.directory / "backup")
    run_confined(broker.command("backup --data --topic t", file))
    run_confined(other.command("restore --topic t --as restored", file))
    check(other.checksums_by_java("restored") == expected, "the restored topic has the same values")
    with memory_of(other.process.pid, "link"):
        other.ottla(f"link create link --source {broker.address} --topic t")
        until("the link has created the topic", lambda: "t" in other.ottla("topic list").split())
        until("the link has copied all records", lambda: other.checksums_by_java("t") == expected, 300)
    say("checked: the mirror has the same values")
    broker.kill_and_start()
    check(broker.checksums_by_java("t") == expected, "the broker has started again, with the same values")


def captured(table: Path) -> list[int]:
    """The checksums of the values in the current snapshot, by offset."""
    version = (table / "metadata/version-hint.text").read_text()
    rows: list[tuple[int, int]] = []
    for task in StaticTable.from_metadata(f"{table}/metadata/v{version}.metadata.json").scan().plan_files():
        file = pyarrow.parquet.ParquetFile(task.file.file_path.removeprefix("file://"))
        for batch in file.iter_batches(1000, columns=["_offset", "value"]):
            rows += [(it["_offset"], zlib.crc32(it["value"].encode())) for it in batch.to_pylist()]
    return [it[1] for it in sorted(rows)]


def readers(broker: Broker, topic: str, load: Load) -> dict[str, Callable[[], object]]:
    file = broker.lab.directory / "output"

    def to_file(command: list[str]) -> None:
        with file.open("wb") as output:
            subprocess.run(command, stdout=output, stderr=subprocess.DEVNULL, check=True)

    def job(kind: str, *options: str) -> None:
        broker.ottla(f"{kind} create {kind}-{topic} --topic {topic} --from earliest", *options)
        if kind == "capture":
            broker.ottla(f"capture flush capture-{topic}")
        broker.wait_for_job(f"{kind}-{topic}")

    def look_up() -> None:
        broker.ottla(f"config alter topic {topic} --set ottla.key.index=latest")
        for number in range(0, load.count, load.count // 10):
            broker.look_up(topic, number)

    def back_up() -> None:
        broker.ottla(f"backup --force --data --skip schemas --topic {topic}", str(file))
        broker.ottla(f"restore --topic {topic} --as restored-{topic}", str(file))

    broker.ottla(f"topic create out-{topic} -p 1")
    if load.format != "json":
        broker.register(f"out-{topic}", load.format)
    kcat = [require("kcat", "apt-get install kcat"), "-C", "-b", broker.address, "-t", topic, "-e", "-q"]
    return {
        "kcat": lambda: to_file(kcat),
        "consume": lambda: to_file(broker.command(f"consume {topic} -f earliest -e")),
        "--decode": lambda: to_file(broker.command(f"consume {topic} -f earliest -e --decode --json")),
        "gateway": lambda: sum(map(len, broker.gateway_pages(topic, load.count, load.format))),
        "search": lambda: broker.search(topic, "newest"),
        "function": lambda: job("function", "--to", f"out-{topic}", "--jq", ".value.id += 1"),
        "push": lambda: job("push", "--url", broker.webhook.url, "--filter", '.level != "ERROR"'),
        "capture": lambda: job("capture"),
        "lookups": look_up,
        "backup": back_up,
    }


def cpu_seconds(broker: Broker, work: Callable[[], object]) -> float:
    """That of the broker, its workers and the commands."""

    def total() -> float:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return broker.cpu_seconds() + commands.ru_utime + commands.ru_stime

    before = total()
    work()
    return total() - before


def measure(lab: Lab, name: str, usual: Load) -> dict[tuple[str, int], float]:
    """The CPU time of each reader for the usual input and ten times as much, on a new broker."""
    broker, results = Broker(lab, name), {}
    for factor in [1, 10]:
        topic, load = f"times-{factor}", dataclasses.replace(usual, count=usual.count * factor)
        broker.write(topic, load)
        for reader, work in readers(broker, topic, load).items():
            try:
                results[reader, factor] = cpu_seconds(broker, work)
            except (CannotRun, OSError, subprocess.CalledProcessError) as error:
                print(f"{name}, {reader}: {error}", file=sys.stderr)
                results[reader, factor] = math.inf
    kill(broker.process)
    shutil.rmtree(broker.data)
    return results


def times(lab: Lab) -> None:
    """Prints each reader's CPU time for ten times the usual input, and its ratio to that for the usual one. ROUNDS and LOADS select less."""
    for number, name in enumerate(os.environ.get("LOADS", ",".join(LOADS)).split(",")):
        rounds = [measure(lab, f"broker-{number}-{it}", LOADS[name]) for it in range(int(os.environ.get("ROUNDS", "3")))]
        median = {cell: statistics.median(it[cell] for it in rounds) for cell in rounds[0]}
        names = [reader for reader, factor in median if factor == 1]
        if number == 0:
            say(f"| load | {' | '.join(names)} |\n{'|---' * (len(names) + 1)}|")
        cells = ("fails" if median[it, 10] == math.inf else f"{median[it, 10]:.2f} s, {median[it, 10] / median[it, 1]:.1f}\N{MULTIPLICATION SIGN}" for it in names)
        say(f"| {name} | {' | '.join(cells)} |")


CASES = [confined, times, event_types]

if __name__ == "__main__":
    chosen = [it for it in CASES if [it.__name__] == sys.argv[1:]]
    if not chosen:
        sys.exit("usage: tests/long/readers/run CASE\n" + "\n".join(f"  {it.__name__:12} {it.__doc__}" for it in CASES))
    with uninterrupted_cleanup() as cleanup:
        chosen[0](Lab(cleanup))
