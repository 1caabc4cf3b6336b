"""Spark Structured Streaming as a source and a sink, and a batch read of a topic with aborted transactions."""

import json
import os
import time
from pathlib import Path

from common import jvm
from common.lab import check, free_port
from install import maven_version
from trial import Program, Trial, check_same

HERE = Path(__file__).parent
SOURCES = ("orders-eu", "orders-us")
# spark-submit would open these packages of the JDK.
OPENED = "sun.nio.ch java.nio java.lang java.lang.invoke java.util sun.util.calendar sun.security.action".split()


def run(trial: Trial) -> None:
    jars = jvm.classpath(HERE / "pom.xml")
    trial.installed(maven_version(jars, "spark-sql-kafka-0-10_2.13"))
    lab = trial.lab
    lab.start_cluster()
    lab.ottla("topic", "create", *SOURCES, "copies", "payments", "--partitions", "3")
    start_ms = int(time.time() - 600) * 1000

    def spark(name: str, *steps: str) -> None:
        options = [f"--add-opens=java.base/{it}=ALL-UNNAMED" for it in OPENED]
        options += ["-Xmx768m", f"-Dspark.driver.port={free_port()}", f"-Dspark.blockManager.port={free_port()}"]
        command = jvm.java(lab, jars, HERE / "Queries.java", lab.bootstrap, str(start_ms), *steps, options=options)
        trial.start(name, command, env={**os.environ, "SPARK_LOCAL_IP": "127.0.0.1"}).finish()

    _produce(trial, "early", start_ms - 1)
    expected = _produce(trial, "first", start_ms)
    spark("a streaming query", "stream")
    check_same(trial.consume("copies"), expected, "the query has copied the 100 records from its start time on")

    expected += _produce(trial, "second", start_ms + 1000)
    spark("the query from its checkpoint, and a batch query", "stream", "batch")
    check_same(trial.consume("copies"), expected, "the restarted query has copied only the 100 new records")

    written = len(trial.consume("payments", isolation="read_uncommitted"))
    check(written == 3000, "the topic of the batch query has 3000 records, with the aborted ones", written)
    read = [line for part in lab.directory.glob("payments/part-*") for line in part.read_text().splitlines()]
    committed = [f"payment-{number}" for number in range(3000) if number // 100 % 3 != 2]
    check_same(read, committed, "the batch query has read exactly the 2000 committed records")


def _produce(trial: Trial, prefix: str, timestamp_ms: int) -> list[str]:
    """Writes 50 records to each source, and returns what the query makes of them."""
    for topic in SOURCES:
        records = [{"key": str(it), "value": f"{prefix}-{it}", "timestamp": timestamp_ms} for it in range(50)]
        trial.produce(topic, map(json.dumps, records), "--input", "records")
    return [f"{topic}/{prefix}-{it}" for topic in SOURCES for it in range(50)]


SPARK = Program("spark", "topic pattern, start by time, Kafka sink, restart from a checkpoint, committed reads", run)
