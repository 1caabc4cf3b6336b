"""Opens DuckDB with its extensions for Iceberg, which pip has installed."""

import importlib.resources
from pathlib import Path

import duckdb


def connect(directory: Path) -> duckdb.DuckDBPyConnection:
    database = duckdb.connect(config={"autoinstall_known_extensions": False, "extension_directory": str(directory / "duckdb")})
    for name in ["avro", "httpfs", "iceberg"]:
        files = importlib.resources.files(f"duckdb_extension_{name}")
        database.sql(f"install '{files}/extensions/v{duckdb.__version__}/{name}.duckdb_extension'; load {name}")
    database.sql("set TimeZone = 'UTC'")
    return database
