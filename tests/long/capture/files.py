"""How many files a table has."""

import json
import random
import time

from confluent_kafka import Producer

from common import records
from common.lab import Lab, check, say
from site_of_lake import Site

DAY_MS = 86_400_000
FIRST_DAY_MS = 1_795_996_800_000


def backfill(lab: Lab) -> None:
    """Captures records whose timestamps are spread at random over 30 days, and many more over three years."""
    site, producer = Site(lab), Producer(records.producer_settings(lab.bootstrap))
    # The second input does not fit into a writer's memory, so each day gets several files.
    for name, count, days, limit in [("month", 3000, 30, 60), ("years", 300_000, 1095, 3 * 1095)]:
        site.ottla(f"topic create {name} -p 3 -c retention.ms=-1")
        for it in range(count):
            producer.produce(name, random.randbytes(200).hex(), str(it), timestamp=FIRST_DAY_MS - 1 - random.randrange(days * DAY_MS))
            if it % 50_000 == 0:
                producer.flush()
        producer.flush()
        site.ottla(f"capture create {name} --topic {name}")
        site.ottla(f"capture flush {name}")
        written = sum(int(it.summary["added-data-files"]) for it in site.table(name).snapshots() if it.summary.operation.value == "append")
        rows = site.query(name, "count(*), count(distinct _key)")
        check(rows == [(count, count)] and written <= limit, f"{count} records over {days} days make {written} files", (rows, written))


def week(lab: Lab) -> None:
    """Makes 2,000 commits over seven days of event time, of which every tenth has a late record."""
    site, metadata = Site(lab), lab.directory / "lake/c/metadata"
    site.ottla("topic create in -p 3 -c retention.ms=-1")
    site.ottla("capture create c --topic in --every 10ms --history 5s")
    producer, count, commits, most = Producer({**records.producer_settings(lab.bootstrap), "linger.ms": 0}), 0, 2000, 0

    def newest() -> dict[str, str]:
        table = json.loads((metadata / f"v{(metadata / 'version-hint.text').read_text()}.metadata.json").read_text())
        return table["snapshots"][-1]["summary"] if table["snapshots"] else {}

    for it in range(commits):
        elapsed_ms = it * 7 * DAY_MS // commits
        for age_ms in [0, random.randint(0, elapsed_ms)][: 1 + (it % 10 == 0)]:
            producer.produce("in", str(count), str(count), timestamp=FIRST_DAY_MS + elapsed_ms - age_ms)
            count += 1
        producer.flush()
        while (summary := newest()).get("total-records") != str(count):
            time.sleep(0.003)
        most = max(most, int(summary["total-data-files"]))
    live = len(list(site.table("c").scan().plan_files()))
    check(most <= 50, f"after {commits} commits, the table has {live} live data files, and it never had more than {most}", most)
    check(site.query("c", "count(*), count(distinct value)") == [(count, count)], f"it has each of {count} records once")
    time.sleep(30)
    for folder in ("data", "manifests", "metadata"):
        sizes = [it.stat().st_size for it in (metadata.parent / folder).iterdir()]
        say(f"after the history of five seconds has passed, {folder} has {len(sizes)} files with {sum(sizes) // 1000} kB")
