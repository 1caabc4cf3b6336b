"""The rows equal the committed records, although brokers are killed and a writer is paused."""

import itertools
import json
import os
import random
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from confluent_kafka import KafkaException, Producer

from common import records
from common.lab import Lab, check, free_port, require, say, until
from site_of_lake import Site

SECONDS = float(os.environ.get("KILL_SECONDS", "40"))
DAY_MS = 86_400_000
FIRST_DAY_MS = 1_798_588_800_000  # 2026-12-30


def produce(lab: Lab, deadline: float) -> None:
    """Writes transactions whose records are spread over twelve days, and aborts every fifth."""
    numbers = itertools.count()
    while time.monotonic() < deadline:
        producer = Producer({**records.producer_settings(lab.bootstrap), "transactional.id": "shop"})
        try:
            producer.init_transactions(60)
            while time.monotonic() < deadline:
                producer.begin_transaction()
                for it in itertools.islice(numbers, 200):
                    producer.produce("in", f"value-{it}", str(it), timestamp=FIRST_DAY_MS - random.randrange(12 * DAY_MS) * (it % 50 == 0))
                producer.flush()
                (producer.abort_transaction if random.random() < 0.2 else producer.commit_transaction)(60)
                time.sleep(0.05)
        except KafkaException:
            continue
    Producer({**records.producer_settings(lab.bootstrap), "transactional.id": "shop"}).init_transactions(60)


def disturb(site: Site, **properties: Any) -> None:
    site.ottla("topic create in -p 6 -r 3")
    site.ottla("capture create c --topic in --every 300ms --writers 2")
    deadline, kills = time.monotonic() + SECONDS, 0
    with ThreadPoolExecutor() as pool:
        writing = pool.submit(produce, site.lab, deadline)
        while not writing.done():
            time.sleep(random.uniform(1, 2))
            leader = json.loads(site.ottla("topic describe in --json"))["partitions"][kills % 2]["leader"] or 1
            if kills % 3 == 2:
                os.kill(site.brokers[leader - 1].pid, signal.SIGSTOP)
                time.sleep(4)
                os.kill(site.brokers[leader - 1].pid, signal.SIGCONT)
            else:
                site.kill_and_start(leader - 1)
            kills += 1
        writing.result()
    site.ottla("capture flush c")
    kcat = [require("kcat", "apt-get install kcat"), "-b", site.lab.bootstrap, "-Ceqt", "in", "-f", "%p %o %T %s\n"]
    lines = [it.split() for it in subprocess.check_output(kcat, text=True).splitlines()]
    expected = sorted((int(it[0]), int(it[1]), int(it[2]), it[3]) for it in lines)
    say(f"{kills} leaders killed or paused; kcat reads {len(expected)} committed records")
    table = site.table("c", **properties)
    for condition, holds in [
        ("_offset >= 0", lambda it: True),
        ("_kafka_partition = 3 and _offset < 900", lambda it: it[0] == 3 and it[1] < 900),
        ("_timestamp < '2026-12-27T00:00:00+00:00'", lambda it: it[2] < FIRST_DAY_MS - 3 * DAY_MS),
        ("_timestamp >= '2026-12-29T12:00:00+00:00'", lambda it: it[2] >= FIRST_DAY_MS - DAY_MS // 2),
    ]:
        wanted = list(filter(holds, expected))
        of_duckdb = sorted(site.query("c", "_kafka_partition, _offset, epoch_ms(_timestamp), value", condition))
        rows = table.scan(row_filter=condition).to_arrow().to_pylist()
        of_pyiceberg = sorted((it["_kafka_partition"], it["_offset"], round(it["_timestamp"].timestamp() * 1000), it["value"]) for it in rows)
        claim = f"DuckDB and pyiceberg read the same {len(wanted)} rows where {condition}"
        check(bool(wanted) and of_duckdb == wanted == of_pyiceberg, claim, (len(of_duckdb), len(of_pyiceberg)))


def directory(lab: Lab) -> None:
    """Kills brokers while they capture into a directory."""
    disturb(Site(lab))


def s3(lab: Lab) -> None:
    """Kills brokers while they capture into MinIO."""
    address, key = f"127.0.0.1:{free_port()}", "only-for-this-test"
    (lab.directory / "minio/bucket").mkdir(parents=True)
    command = [require("minio", "see .ci/run"), "server", "--address", address, str(lab.directory / "minio")]
    settings = {"MINIO_ROOT_USER": key, "MINIO_ROOT_PASSWORD": key, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    lab.start(command, log=lab.directory / "minio.log", env={**os.environ, **settings})
    until("MinIO is ready", lambda: "API:" in (lab.directory / "minio.log").read_text())
    credentials = {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": key}
    site = Site(lab, url="s3://bucket/tables", environment={**credentials, "AWS_ENDPOINT": f"http://{address}", "AWS_ALLOW_HTTP": "true"})
    site.database.sql(f"create secret (type s3, key_id '{key}', secret '{key}', endpoint '{address}', use_ssl false, url_style 'path')")
    disturb(site, **{"s3.endpoint": f"http://{address}", "s3.access-key-id": key, "s3.secret-access-key": key, "s3.region": "us-east-1"})
