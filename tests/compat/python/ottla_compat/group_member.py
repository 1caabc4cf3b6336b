"""A member with the consumer protocol that reports what it does, in the lines of
`tests/support/group_member.rs`."""

import os
import signal
import sys
import time
from typing import Callable

from confluent_kafka import Consumer, KafkaException, TopicPartition

from .lab import Lab

# The time between reading and committing. Most pauses begin in it, and are followed by a commit.
WORK_SECONDS = 0.1


def run(bootstrap: str, topic: str, group: str, name: str) -> None:
    """Reads and commits until SIGTERM."""
    signals: list[int] = []
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    lab = Lab(bootstrap)
    lab.has_consumer_protocol = True
    # By default it waits up to 10 s before it connects again, which is longer than the session.
    consumer = lab.consumer({"group.id": group, "client.id": name, "reconnect.backoff.max.ms": 200})
    consumer.subscribe([topic], on_assign=_report_all("assigned"), on_revoke=_report_all("revoked"))
    while not signals:
        _read_and_commit(consumer, topic)
    consumer.close()


def _read_and_commit(consumer: Consumer, topic: str) -> None:
    following: dict[int, int] = {}
    message = consumer.poll(0.1)
    while message is not None:
        if message.error() is not None:
            raise KafkaException(message.error())
        _report("read", message.partition(), message.offset())
        following[message.partition()] = message.offset() + 1
        message = consumer.poll(0)
    # A poll may have revoked partitions of earlier ones.
    owned = {one.partition for one in consumer.assignment()} & following.keys()
    offsets = [TopicPartition(topic, partition, following[partition]) for partition in owned]
    if not offsets:
        return
    time.sleep(WORK_SECONDS)
    began = _now()
    try:
        told = consumer.commit(offsets=offsets, asynchronous=False)
        committed = {one.partition for one in told if one.error is None}
    except KafkaException:
        committed = set()
    for one in offsets:
        outcome = "committed" if one.partition in committed else "refused"
        _report(outcome, one.partition, one.offset, began)


def _report_all(what: str) -> Callable[[Consumer, list[TopicPartition]], None]:
    def report(_: Consumer, partitions: list[TopicPartition]) -> None:
        for one in partitions:
            _report(what, one.partition)

    return report


def _report(what: str, *numbers: int) -> None:
    line = " ".join(map(str, ["@", _now(), what, *numbers]))
    os.write(sys.stdout.fileno(), f"{line}\n".encode())


def _now() -> int:
    return time.time_ns() // 1000
