"""Spark reads a table through the brokers' catalog, and maintains one in Iceberg's own REST server."""

import itertools
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import Producer
from pyiceberg.catalog import load_catalog

from common import records
from common.lab import ROOT, Lab, check, free_port, require, say, until
from site_of_lake import Site

HERE = Path(__file__).resolve().parent
SUMMARY = "select count(*), count(distinct value), sum(cast(value as long)) from c.ottla.c"


def libraries(program: str) -> str:
    """Returns the class path for a program in this folder. Maven fetches its libraries at the first use."""
    classpath = ROOT / f"examples/.cache/capture-{program}.classpath"
    if not classpath.exists():
        maven = [require("mvn", "apt-get install maven"), "-q", "-f", str(HERE / "pom.xml"), "-P", program]
        subprocess.run([*maven, "dependency:build-classpath", f"-Dmdep.outputFile={classpath}"], check=True)
    return classpath.read_text()


def java(program: str) -> list[str]:
    opened = [f"--add-opens=java.base/{it}=ALL-UNNAMED" for it in ["sun.nio.ch", "java.nio", "sun.util.calendar"]]
    return ["java", "-Xmx1g", *opened, "-cp", libraries(program), str(HERE / f"{program}.java")]


def spark(lab: Lab, uri: str, *statements: str) -> list[str]:
    """Returns the first row of each result."""
    finished = subprocess.run([*java("SparkSql"), uri, *statements], capture_output=True, text=True, cwd=lab.directory)
    if finished.returncode != 0:
        # The messages of the exception and its causes, without the stack frames.
        lines = finished.stderr.partition("Exception in thread")[2].splitlines()
        raise AssertionError("\n".join(it for it in lines if not it.startswith("\t")) or finished.stderr[-4000:])
    return [it.removeprefix("row: ") for it in finished.stdout.splitlines() if it.startswith("row: ")]


def summary_of(count: int) -> str:
    return f"[{count},{count},{sum(range(count))}]"


def own_catalog(lab: Lab) -> None:
    """Reads a table with merged manifests through the brokers' catalog, with Spark and with DuckDB."""
    site = Site(lab)
    site.ottla("topic create in -p 3")
    site.ottla("capture create c --topic in --every 10ms --partition-by hour")
    producer = Producer(records.producer_settings(lab.bootstrap))
    for count in itertools.count(1):
        producer.produce("in", str(count - 1), str(count), timestamp=1_798_588_800_000 - 3_600_000 * (count % 2))
        producer.flush()
        time.sleep(0.02)
        if (lab.directory / "lake/c/metadata/v120.metadata.json").exists():
            break
    site.ottla("capture flush c")
    found = spark(lab, site.catalog_uri, "show tables in c.ottla", SUMMARY, "select count(*) from c.ottla.c where _timestamp >= '2026-12-30'")
    check(found[1:] == [summary_of(count), f"[{count // 2}]"], f"Spark reads all {count} rows through the brokers' catalog", found)
    site.database.sql(f"attach '' as c (type iceberg, endpoint '{site.catalog_uri}', authorization_type 'none')")
    check(site.database.sql(SUMMARY).fetchall() == [(count, count, sum(range(count)))], "DuckDB reads them through the catalog too")


def outside_catalog(lab: Lab) -> None:
    """Captures into Iceberg's REST server, while Spark rewrites files and expires snapshots."""
    port = free_port()
    uri, log = f"http://127.0.0.1:{port}", lab.directory / "catalog.log"
    lab.start([*java("RestCatalog"), str(port)], log=log, cwd=lab.directory)
    until("the catalog is ready", lambda: "ready" in log.read_text())
    site = Site(lab, [f"ottla.capture.catalog.uri={uri}"])
    site.ottla("topic create in -p 4")
    site.ottla("capture create c --topic in --every 8s --writers 2 --catalog")
    site.ottla("capture flush c")
    # The writers commit every few seconds, so Spark can lose the race more often than the four times that it allows by default.
    table = load_catalog("outside", type="rest", uri=uri).load_table("ottla.c")
    table.transaction().set_properties({"commit.retry.num-retries": "100", "commit.retry.max-wait-ms": "500"}).commit_transaction()
    upkeep = [
        "call c.system.rewrite_data_files(table => 'ottla.c', options => map('rewrite-all', 'true'))",
        "call c.system.expire_snapshots(table => 'ottla.c', older_than => timestamp '2100-01-01', retain_last => 1)",
    ]
    producer, count = Producer(records.producer_settings(lab.bootstrap)), 0
    with ThreadPoolExecutor() as pool:
        working = pool.submit(spark, lab, uri, *upkeep * 3, "call c.system.rewrite_manifests('ottla.c')", *upkeep)
        while not working.done():
            producer.produce("in", str(count), str(count))
            count += 1
            time.sleep(0.005)
        say(f"Spark has rewritten and expired, with these results: {working.result()}")
    producer.produce("in", str(count), "last")
    producer.flush()
    site.ottla("capture flush c")
    check(spark(lab, uri, SUMMARY) == [summary_of(count + 1)], f"Spark reads each of {count + 1} records once")
    values = table.refresh().scan().to_arrow()["value"].to_pylist()
    check(sorted(map(int, values)) == list(range(count + 1)), "so does pyiceberg")
