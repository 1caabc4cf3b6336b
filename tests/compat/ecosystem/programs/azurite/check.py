"""Tiered storage with Azurite, the emulator of Azure Blob Storage."""

import base64
import email.utils
import hashlib
import hmac
import os
import random
import re
from pathlib import Path

from common.lab import check, free_port, require, until
from install import INSTALL_NODE, node_modules, node_version
from local_http import request
from trial import Program, Trial

HERE = Path(__file__).parent
ACCOUNT = "test"
KEY = base64.b64encode(b"test").decode()
CONTAINER = "tier"
RECORDS = 5000
SETTINGS = [
    f"ottla.remote.url=az://{CONTAINER}/shop",
    # The defaults would make the check wait for hours.
    "ottla.remote.max.lag.ms=1000",
    "ottla.remote.delete.delay.ms=0",
    "remote.log.manager.task.interval.ms=200",
    "log.retention.check.interval.ms=200",
]


def run(trial: Trial) -> None:
    node = require("node", INSTALL_NODE)
    modules = node_modules(trial, HERE / "package-lock.json")
    trial.installed(node_version(modules, "azurite"))
    lab = trial.lab
    endpoint = _start_azurite(trial, node, modules)
    _call(endpoint, "PUT", restype="container")
    lab.start_cluster(SETTINGS, env=_broker_environment(endpoint))

    configs = ["remote.storage.enable=true", "segment.bytes=1048576", "local.retention.bytes=1"]
    lab.ottla("topic", "create", "orders", "--partitions", "1", *(f"--config={it}" for it in configs))
    records = [random.Random(it).randbytes(500).hex() for it in range(RECORDS)]
    trial.produce("orders", records)
    until("the brokers have deleted their segments", lambda: _is_only_remote(trial))
    stored = _stored_bytes(endpoint)
    check(stored >= RECORDS * 1000, "5 MB of records are in Azurite, and on no broker's disk", stored)
    _check_records(trial, "orders", records, "the records read from Azurite have the checksum of those written")

    lab.ottla("topic", "clone", "orders", "replay")
    lab.ottla("topic", "delete", "orders", "--yes")
    _check_records(trial, "replay", records, "a clone has the same checksum after its source is deleted")
    lab.ottla("topic", "delete", "replay", "--yes")
    until("the segments are deleted from Azurite", lambda: _stored_bytes(endpoint) < 100_000)
    check(True, "deleting both topics has freed the space in Azurite")


def _start_azurite(trial: Trial, node: str, modules: Path) -> str:
    port = free_port()
    command = [node, str(modules / ".bin" / "azurite-blob"), "--blobHost", "127.0.0.1", "--blobPort", str(port)]
    command += ["--inMemoryPersistence", "--disableTelemetry", "--skipApiVersionCheck"]
    azurite = trial.start("Azurite", command, env={**os.environ, "AZURITE_ACCOUNTS": f"{ACCOUNT}:{KEY}"})
    azurite.until("it listens", lambda: "listens" in azurite.output())
    return f"http://127.0.0.1:{port}/{ACCOUNT}"


def _broker_environment(endpoint: str) -> dict[str, str]:
    """The user's own Azure variables and proxies must not lead the brokers anywhere else."""
    inherited = {name: value for name, value in os.environ.items() if not re.search("(?i)^AZURE_|_PROXY$", name)}
    return inherited | {
        "AZURE_STORAGE_ACCOUNT_NAME": ACCOUNT,
        "AZURE_STORAGE_ACCOUNT_KEY": KEY,
        "AZURE_STORAGE_ENDPOINT": endpoint,
        "AZURE_ALLOW_HTTP": "true",
    }


def _is_only_remote(trial: Trial) -> bool:
    """Tells whether every replica is down to segments that begin after the last record."""
    segments = list(trial.lab.directory.glob("cluster/broker-*/orders-0/*.log"))
    return len({it.parent for it in segments}) == 3 and all(int(it.stem) >= RECORDS for it in segments)


def _check_records(trial: Trial, topic: str, expected: list[str], claim: str) -> None:
    found = trial.consume(topic)
    checksums = [hashlib.sha256("\n".join(it).encode()).hexdigest() for it in (found, expected)]
    check(checksums[0] == checksums[1], claim, f"{len(found)} of {len(expected)} records, SHA-256 {checksums}")


def _stored_bytes(endpoint: str) -> int:
    listing = _call(endpoint, "GET", comp="list", restype="container")
    return sum(map(int, re.findall(r"<Content-Length>(\d+)<", listing)))


def _call(endpoint: str, method: str, **query: str) -> str:
    """Sends a request without a body to the container, with Azure's Shared Key authorization."""
    headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2023-11-03"}
    standard_headers = [""] * 11
    signed = [method, *standard_headers, *map(":".join, headers.items()), f"/{ACCOUNT}/{ACCOUNT}/{CONTAINER}"]
    signed += map(":".join, sorted(query.items()))
    signature = base64.b64encode(hmac.digest(base64.b64decode(KEY), "\n".join(signed).encode(), "sha256")).decode()
    url = f"{endpoint}/{CONTAINER}?{'&'.join(map('='.join, query.items()))}"
    return request(method, url, {**headers, "Authorization": f"SharedKey {ACCOUNT}:{signature}"})


AZURITE = Program("azurite", "tiering, equal checksums after the local segments are gone, a clone, deletion", run)
