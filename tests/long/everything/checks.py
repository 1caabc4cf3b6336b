"""Compares what the topics, the table, the standby and a restored cluster contain with what the applications were told."""

import collections
import re
from pathlib import Path
from typing import Iterable

import pipeline
from clients import Shop, Worker
from cluster import PASSWORD, Cluster
from common import duck
from common.lab import CannotRun, Lab, check, say, until

CATCH_UP_SECONDS = 300


def orders_in(cluster: Cluster, topic: str) -> list[int]:
    return [pipeline.decode(it.value()) for it in cluster.read(topic)]


def check_once(found: Iterable[int], expected: Iterable[int], claim: str) -> None:
    counts, wanted = collections.Counter(found), collections.Counter(expected)
    check(bool(wanted) and counts == wanted, claim, f"missing {sorted(wanted - counts)[:20]}, surplus {sorted(counts - wanted)[:20]}")


def wait_for(what: str, condition) -> None:
    """The check that follows reports what is missing."""
    try:
        until(what, condition, CATCH_UP_SECONDS)
    except CannotRun as error:
        say(str(error))


def check_jobs(cluster: Cluster, orders: list[int]) -> list[int]:
    """Returns the orders that have become due."""
    due, failed = ([it for it in orders if pipeline.destination(it) == topic] for topic in [pipeline.DUE, pipeline.FAILED])
    wait_for("all orders are due", lambda: len(cluster.read(pipeline.DUE)) >= len(due) and len(cluster.read(pipeline.FAILED)) >= len(failed))
    check_once(orders_in(cluster, pipeline.DUE), due, f"{cluster.name}: the function and the waiting topic have delivered {len(due)} orders once each")
    check_once(orders_in(cluster, pipeline.FAILED), failed, f"{cluster.name}: the function has made {len(failed)} dead letters, once each")
    return due


def check_all(cluster: Cluster, standby: Cluster, shop: Shop, workers: list[Worker]) -> None:
    """The shop has stopped, and the workers are stopped here."""
    orders = orders_in(cluster, pipeline.ORDERS)
    expected = shop.committed | shop.uncertain.intersection(orders)
    check_once(orders, expected, f"the source has {len(expected)} committed orders once each, and no aborted one")
    due = check_jobs(cluster, orders)
    check_queue(cluster, due, workers)
    cluster.ottla(f"capture flush {pipeline.CAPTURE}")
    rows = duck.connect(cluster.directory).sql(f"select id from iceberg_scan('{cluster.lake}/{pipeline.CAPTURE}')").fetchall()
    check_once((it[0] for it in rows), due, f"DuckDB reads {len(due)} rows, one for each order that is due")
    for topic, wanted in [(pipeline.ORDERS, orders), (pipeline.DUE, due)]:
        wait_for(f"the standby has all of {topic}", lambda: len(standby.read(topic)) >= len(wanted))
        check_once(orders_in(standby, topic), wanted, f"the standby has the {len(wanted)} records of {topic}")
    standby.ottla(f"link verify {pipeline.LINK} --source-config {cluster.client_config()}")
    say("checked: `ottla link verify` finds no difference")
    segments = len(list((cluster.directory / "store").rglob("*.segment")))
    check(segments > 0, f"the object store has {segments} segments")


def check_queue(cluster: Cluster, due: list[int], workers: list[Worker]) -> None:
    def unfinished() -> set[int]:
        return set(due).difference(orders_in(cluster, pipeline.REJECTED), *(it.handled.copy() for it in workers))

    wait_for("the workers have finished", lambda: not unfinished())
    for worker in workers:
        worker.stop()
    handled, letters = set().union(*(it.handled for it in workers)), set(orders_in(cluster, pipeline.REJECTED))
    check_once(handled | letters, due, f"the workers have handled {len(handled)} orders, and {len(letters - handled)} others are dead letters")
    stored = cluster.read(pipeline.STATE)
    newest = {it.key(): (it.offset(), it.value()) for it in stored}
    lost = [(key, last) for it in workers for key, last in it.newest.items() if newest.get(key, (-1, b"")) < last]
    check(not lost, f"compaction has left {len(stored)} records, with the newest of each of {len(newest)} keys", lost)


def check_restore(lab: Lab, backup: Path, committed_before: set[int]) -> None:
    """The backup was made under load, so the jobs have to finish the orders that were on their way."""
    restored = Cluster(lab, "restored", 3)
    passwords = lab.directory / "passwords"
    passwords.write_text("".join(f"{it}={PASSWORD}\n" for it in [pipeline.APPLICATION, "ann"]))
    restored.ottla(f"restore {backup} --passwords {passwords}")
    orders = orders_in(restored, pipeline.ORDERS)
    check_once(orders, committed_before.union(orders), f"restored: the source has {len(orders)} orders, with all that were committed before the backup")
    for job in [pipeline.FUNCTION, f"forward.{pipeline.LATER}"]:
        restored.ottla(f"job resume {job}")
    check_jobs(restored, orders)


def report_errors(lab: Lab) -> None:
    """Prints the errors in the brokers' logs without their details. Faults cause some, so only a panic fails the run."""
    logs = "".join(it.read_text() for it in lab.directory.glob("*/broker-*.log"))
    for message, count in collections.Counter(re.findall(r" ERROR (\S+ [^=\n]*?)(?: \w+=|\n)", logs)).most_common():
        say(f"logged {count} times: {message}")
    check("panicked" not in logs, "no broker has panicked")
