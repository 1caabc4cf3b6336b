"""Adds up each customer's orders in SQLite, and exits at the end of the topic."""

import sqlite3
import sys

from confluent_kafka import OFFSET_STORED, Consumer, TopicPartition

from common import records
from common.workers import crash_once

SCHEMA = """
    CREATE TABLE IF NOT EXISTS customers (name TEXT PRIMARY KEY, orders INTEGER, cents INTEGER);
    CREATE TABLE IF NOT EXISTS offsets (partition INTEGER PRIMARY KEY, next INTEGER);
"""
ADD_ORDER = """
    INSERT INTO customers VALUES (:name, 1, :cents)
    ON CONFLICT (name) DO UPDATE SET orders = orders + 1, cents = cents + :cents
"""


def project(bootstrap: str, topic: str, path: str, offsets_in: str) -> None:
    database = sqlite3.connect(path)
    database.executescript(SCHEMA)
    consumer = Consumer({
        **records.settings(bootstrap),
        "group.id": path,
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "earliest",
    })
    unfinished = set(records.end_offsets(consumer, topic))
    if offsets_in == "database":
        stored = dict(database.execute("SELECT partition, next FROM offsets"))
        consumer.assign([TopicPartition(topic, it, stored.get(it, 0)) for it in unfinished])
    else:
        consumer.assign([TopicPartition(topic, it, OFFSET_STORED) for it in unfinished])

    while unfinished:
        record = records.poll(consumer)
        if record.error():
            unfinished.discard(record.partition() or 0)
            continue
        order = records.value(record)
        # One transaction stores the row and the offset, so a crash keeps both or neither.
        with database:
            database.execute(ADD_ORDER, {"name": records.key(record), "cents": order["cents"]})
            if order["id"] == 20:
                crash_once("  The projector crashes before it commits order 20 to SQLite.")
            if offsets_in == "database":
                database.execute("REPLACE INTO offsets VALUES (?, ? + 1)", (record.partition(), record.offset()))
        if order["id"] == 70:
            crash_once("  The projector crashes after it has committed order 70 to SQLite.")
        if offsets_in == "group":
            consumer.commit(message=record, asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    project(*sys.argv[1:])
