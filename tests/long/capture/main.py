"""Runs one case of the tests that read captured tables with other programs."""

import sys

import catalogs
import changes
import figures
import files
import kills
import readers
import spark
import values
from common.lab import Lab, uninterrupted_cleanup

CASES = [
    kills.directory,
    kills.s3,
    values.avro,
    values.protobuf_and_json,
    changes.debezium,
    changes.growth,
    files.backfill,
    files.week,
    readers.time_filter,
    readers.azure,
    readers.released_table,
    spark.own_catalog,
    spark.outside_catalog,
    catalogs.nessie,
    catalogs.s3_tables,
    catalogs.slow_catalog,
    catalogs.slow_store,
    figures.speed,
    figures.memory,
    figures.producers,
    figures.commits,
]

if __name__ == "__main__":
    chosen = [it for it in CASES if [it.__name__] == sys.argv[1:]]
    if not chosen:
        sys.exit("usage: tests/long/capture/run CASE\n" + "\n".join(f"  {it.__name__:18} {it.__doc__}" for it in CASES))
    with uninterrupted_cleanup() as cleanup:
        chosen[0](Lab(cleanup))
