"""Several engines read the same rows from a table, in a directory and in Azure's emulator."""

import datetime
import json
import os
import subprocess
from pathlib import Path

import datafusion
from azure.storage.blob import BlobServiceClient
from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from pyiceberg_core.datafusion import IcebergDataFusionTable
from pyiceberg_core.manifest import read_manifest_entries

import spark
from common import records
from common.lab import ROOT, CannotRun, Lab, check, free_port, require, until
from files import DAY_MS, FIRST_DAY_MS
from site_of_lake import Site

FIELDS = [{"name": "n", "type": "long"}, {"name": "city", "type": "string"}, {"name": "day", "type": {"type": "int", "connect.name": "io.debezium.time.Date"}}]
# Each round has records for five days, and a commit of its own.
DAYS, ROUND = 5, 50


def write(site: Site, rounds: range) -> None:
    serialize = AvroSerializer(SchemaRegistryClient({"url": site.lab.registry}), json.dumps({"type": "record", "name": "R", "fields": FIELDS}))
    producer = Producer(records.producer_settings(site.lab.bootstrap))
    for number in rounds:
        for it in range(number * ROUND, (number + 1) * ROUND):
            value = serialize({"n": it, "city": f"city {it % DAYS}", "day": it}, SerializationContext("in", MessageField.VALUE))
            producer.produce("in", value, str(it), timestamp=FIRST_DAY_MS + it % DAYS * DAY_MS + it)
        producer.flush()
        if number == 0:
            site.ottla("capture create c --topic in")
        site.ottla("capture flush c")


def filled(lab: Lab, rounds: int, url: str = "", environment: dict[str, str] | None = None) -> Site:
    site = Site(lab, url=url, environment=environment)
    site.ottla("topic create in -p 3 -c retention.ms=-1")
    write(site, range(rounds))
    return site


def compare_readers(site: Site, rounds: int) -> None:
    """The filter begins within the second day, and ends with the third."""
    start, end = (datetime.datetime.fromtimestamp((FIRST_DAY_MS + it) / 1000, datetime.UTC).isoformat() for it in (DAY_MS + 100, 3 * DAY_MS))
    condition, table = f"_timestamp >= '{start}' and _timestamp < '{end}'", site.table("c")
    expected = [it for it in range(rounds * ROUND) if it % DAYS == 2 or it % DAYS == 1 and it >= 100]
    context = datafusion.SessionContext()
    context.register_table("c", IcebergDataFusionTable(["ottla", "c"], table.metadata_location, {}))
    found = {
        "pyiceberg": table.scan(row_filter=f'"_timestamp" >= \'{start}\' and "_timestamp" < \'{end}\'').to_arrow()["n"].to_pylist(),
        "DuckDB": [it[0] for it in site.query("c", "n", condition)],
        "iceberg-rust": context.sql(f"select n from c where {condition}").to_pydict()["n"],
        "Spark": json.loads(spark.spark(site.lab, site.catalog_uri, f"select to_json(collect_list(n)) from c.ottla.c where {condition}")[0])[0],
    }
    for reader, rows in found.items():
        check(sorted(rows) == expected, f"{reader} returns the {len(expected)} rows in a range of time", len(rows))
    manifests = [Path(it.manifest_path.removeprefix("file://")).read_bytes() for it in table.current_snapshot().manifests(table.io)]
    days = {entry.data_file.partition[0].value() for it in manifests for entry in read_manifest_entries(it).entries()}
    check(days == {FIRST_DAY_MS // DAY_MS + it for it in range(DAYS)}, "iceberg-rust reads the partition values of the manifests", days)
    check(table.inspect.entries().num_rows > 0, "pyiceberg lists the entries")


def time_filter(lab: Lab) -> None:
    """Reads a table with merged and new files with pyiceberg, DuckDB, iceberg-rust and Spark."""
    site = filled(lab, 6)
    table = site.table("c")
    operations = [it.summary.operation.value for it in table.snapshots()]
    check("replace" in operations[:-1], f"the table has these snapshots: {operations}")
    compare_readers(site, 6)
    planned = [len(list(table.scan(row_filter=it).plan_files())) for it in ("city = 'nowhere'", "city = 'city 3'", "true")]
    check(planned[0] == 0 and planned[1] * DAYS == planned[2], "a filter on text skips the files that cannot match", planned)
    counts = [table.scan(snapshot_id=it.snapshot_id).to_arrow().num_rows for it in table.snapshots()]
    check(sorted(set(counts)) == [ROUND * it for it in range(1, 7)], "each earlier snapshot can still be read", counts)


def released_table(lab: Lab) -> None:
    """Continues a table of the program that OTTLA_RELEASED_BIN names, during a rolling upgrade."""
    if "OTTLA_RELEASED_BIN" not in os.environ:
        raise CannotRun("set OTTLA_RELEASED_BIN to the program of the latest release")
    current, lab.program = lab.program, os.environ["OTTLA_RELEASED_BIN"]
    site = filled(lab, 3)
    columns, lab.program = site.table("c").schema(), current
    for index in range(3):
        site.kill_and_start(index)
        write(site, range(3 + index, 4 + index))
    until("the files are merged", lambda: any(it.summary.operation.value == "replace" for it in site.table("c").snapshots()))
    check(site.table("c").schema() == columns, "the table keeps its columns", site.table("c").schema())
    compare_readers(site, 6)
    site.database.sql(site.ottla("capture view c"))
    check(site.database.sql("select count(*), sum(day) from c_current").fetchall() == [(6 * ROUND, sum(range(6 * ROUND)))], "its view has each key")


def azure(lab: Lab) -> None:
    """Reads a table in Azurite with pyiceberg."""
    folder, port, key = ROOT / "examples/.cache/azurite", free_port(), "dGVzdA=="
    if not folder.exists():
        subprocess.run([require("npm", "apt-get install npm"), "install", "--silent", "--ignore-scripts", "--prefix", str(folder), "azurite@3.38.0"], check=True)
    command = [str(folder / "node_modules/.bin/azurite-blob"), "--blobHost", "127.0.0.1", "--blobPort", str(port)]
    log, endpoint = lab.directory / "azurite.log", f"http://127.0.0.1:{port}/test"
    options = ["--inMemoryPersistence", "--disableTelemetry", "--skipApiVersionCheck"]
    lab.start([*command, *options], log=log, env={**os.environ, "AZURITE_ACCOUNTS": f"test:{key}"}, cwd=lab.directory)
    until("Azurite is ready", lambda: "listens" in log.read_text())
    BlobServiceClient(endpoint, {"account_name": "test", "account_key": key}).create_container("lake")
    account = {"AZURE_STORAGE_ACCOUNT_NAME": "test", "AZURE_STORAGE_ACCOUNT_KEY": key, "AZURE_STORAGE_ENDPOINT": endpoint}
    site = filled(lab, 6, "az://lake/tables", {**account, "AZURE_ALLOW_HTTP": "true"})
    connection = f"DefaultEndpointsProtocol=http;AccountName=test;AccountKey={key};BlobEndpoint={endpoint};"
    table = site.table("c", **{"adls.connection-string": connection})
    rows = sorted(table.scan().to_arrow()["n"].to_pylist())
    check(rows == list(range(6 * ROUND)), f"pyiceberg reads all {len(rows)} rows of {table.location()}", len(rows))
