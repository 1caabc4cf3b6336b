"""The figures of captures. They need a release build."""

import io
import json
import os
import random
import re
import time
from pathlib import Path

import fastavro
import pyarrow
import pyarrow.parquet
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from common import records
from common.lab import Lab, say
from site_of_lake import Site

FIELDS = [(f"n{it}", "long") for it in range(10)] + [(f"x{it}", "double") for it in range(5)] + [(f"s{it}", "string") for it in range(15)]
SCHEMA = {"type": "record", "name": "Event", "fields": [{"name": name, "type": kind} for name, kind in FIELDS]}


def fill(lab: Lab, topic: str, count: int) -> float:
    """Writes Avro records of about 1 KiB, and returns their size in MiB. They repeat only after 30 MiB."""
    number = SchemaRegistryClient({"url": lab.registry}).register_schema(f"{topic}-value", Schema(json.dumps(SCHEMA), "AVRO"))
    words, parsed, values = [random.randbytes(3).hex() for _ in range(2000)], fastavro.parse_schema(SCHEMA), []
    draw = {"long": lambda: random.getrandbits(30), "double": random.random, "string": lambda: " ".join(random.choices(words, k=9))[:60]}
    for _ in range(30_000):
        out = io.BytesIO()
        fastavro.schemaless_writer(out, parsed, {name: draw[kind]() for name, kind in FIELDS})
        values.append(b"\0" + number.to_bytes(4) + out.getvalue())
    producer = Producer({**records.producer_settings(lab.bootstrap), "linger.ms": 100})
    for it in range(count):
        producer.produce(topic, values[it % len(values)], str(it))
        if it % 50_000 == 0:
            producer.flush()
    producer.flush()
    return count * len(values[0]) / 2**20


def cpu_seconds(site: Site) -> float:
    fields = [Path(f"/proc/{it.pid}/stat").read_text().rsplit(")")[-1].split() for it in site.brokers]
    return sum(int(it[11]) + int(it[12]) for it in fields) / os.sysconf("SC_CLK_TCK")


def speed(lab: Lab) -> None:
    """Compares the CPU time with that of a consumer that writes Parquet with pyarrow."""
    site, count = Site(lab), 400_000
    site.ottla("topic create in -p 6 -r 3")
    mib, parsed = fill(lab, "in", count), fastavro.parse_schema(SCHEMA)
    consumer = Consumer({**records.settings(lab.bootstrap), "group.id": "pyarrow", "enable.auto.commit": False})
    consumer.assign([TopicPartition("in", it, 0) for it in range(6)])
    before, writer, done = cpu_seconds(site) + time.process_time(), None, 0
    while done < count:
        rows = [
            {"_kafka_partition": it.partition(), "_offset": it.offset(), "_timestamp": it.timestamp()[1], "_key": it.key()}
            | fastavro.schemaless_reader(io.BytesIO(it.value()[5:]), parsed)
            for it in consumer.consume(min(16_000, count - done), 30)
        ]
        table, done = pyarrow.Table.from_pylist(rows), done + len(rows)
        writer = writer or pyarrow.parquet.ParquetWriter(lab.directory / "pyarrow.parquet", table.schema, compression="zstd")
        writer.write_table(table)
    of_pyarrow = mib / (cpu_seconds(site) + time.process_time() - before)
    consumer.close()
    before = cpu_seconds(site)
    site.ottla("capture create c --topic in")
    site.ottla("capture flush c")
    of_capture = mib / (cpu_seconds(site) - before)
    assert site.query("c", "count(s14)") == [(count,)]
    say(f"MiB per CPU second, brokers included: capture {of_capture:.0f}, pyarrow {of_pyarrow:.0f}, ratio {of_capture / of_pyarrow:.1f}")


def memory(lab: Lab) -> None:
    """Measures the brokers' growth while they capture 1,000 partitions, with two sizes of the backlog."""
    site = Site(lab)
    site.ottla("topic create in -p 1000 -r 1")

    def anonymous_mib() -> list[int]:
        return [int(re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{it.pid}/status").read_text())[0]) // 1024 for it in site.brokers]

    for name, more in [("small", 80_000), ("large", 720_000)]:
        fill(lab, "in", more)
        for index in range(3):
            site.kill_and_start(index)
        site.ottla("consume in --last 1 --value-format hex")
        before, growth = anonymous_mib(), 0
        site.ottla(f"capture create {name} --topic in")
        flush = lab.start([lab.program, "capture", "flush", name, "-b", lab.bootstrap], log=lab.directory / "flush.log")
        while True:
            growth = max(growth, *(now - first for now, first in zip(anonymous_mib(), before)))
            if flush.poll() is not None:
                break
            time.sleep(0.02)
        say(f"{site.query(name, 'count(*)')[0][0]} records: no broker grew by more than {growth} MiB")
        site.ottla(f"job delete {name} --yes")


def producers(lab: Lab) -> None:
    """Measures the latency of a producer, with and without a capture that works through a backlog."""
    site = Site(lab)
    site.ottla("topic create in other -p 6 -r 3")
    fill(lab, "in", 600_000)
    producer = Producer({**records.producer_settings(lab.bootstrap), "linger.ms": 0})

    def p99_ms() -> float:
        times = []
        for it in range(4000):
            begun = time.monotonic()
            records.deliver(producer, "other", str(it), bytes(1000))
            times.append(time.monotonic() - begun)
        return sorted(times)[len(times) * 99 // 100] * 1000

    p99_ms()
    without = p99_ms()
    for name in "abcdefgh":
        lab.start([lab.program, "capture", "create", name, "--topic", "in", "-b", lab.bootstrap], log=lab.directory / "create.log")
    time.sleep(2)
    during = p99_ms()
    is_busy = any(json.loads(it)["pending_records"] != 0 for it in site.ottla("job list --json").splitlines())
    say(f"p99 {without:.1f} ms without, {during:.1f} ms during a capture, ratio {during / without:.2f}; busy until the end: {is_busy}")


def commits(lab: Lab) -> None:
    """Measures the metadata file during 10,000 commits."""
    site, metadata = Site(lab), lab.directory / "lake/c/metadata"
    site.ottla("topic create in -p 6 -r 3")
    site.ottla("capture create c --topic in --every 10ms")
    producer, count = Producer({**records.producer_settings(lab.bootstrap), "linger.ms": 0}), 0
    for wanted in [2000, 5000, 10_000]:
        while not (metadata / f"v{wanted}.metadata.json").exists():
            records.deliver(producer, "in", str(count), b"x")
            count += 1
            time.sleep(0.005)
        say(f"after {wanted} commits, the metadata file has {(metadata / f'v{wanted}.metadata.json').stat().st_size} bytes")
    site.ottla("capture flush c")
    assert site.query("c", "count(*)") == [(count,)]
