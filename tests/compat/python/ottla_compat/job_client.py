"""A client of delayed records and expected offsets. `frameworks/jobs.rs` describes its commands and output."""

import random
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, Iterator

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

Report = Callable[[KafkaError | None, Message], None]


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def say(line: str) -> None:
    sys.stdout.write(line + "\n")


def new_producer(bootstrap: str) -> Producer:
    return Producer(
        {"bootstrap.servers": bootstrap, "enable.idempotence": True, "partitioner": "murmur2_random", "linger.ms": 0}
    )


def report(what: str, due: int) -> Report:
    return lambda error, _: say(f"failed {what}: {error}" if error else f"{what} {now_ms() - due}")


def schedule(bootstrap: str, first: int, count: int, seconds: int) -> None:
    producer, start = new_producer(bootstrap), time.monotonic()
    for number in range(first, first + count):
        producer.poll(0)
        time.sleep(max(0.0, start + (number - first) * seconds / count - time.monotonic()))
        cancels = number % 11 == 0
        delay = (3000 if cancels else 0) + random.randrange(5000)
        due, key = now_ms() + delay, str(number)
        value, done = f"{number} {due}", report(f"scheduled {number}", due)
        if number % 2 == 0:
            producer.produce("later", value, key, timestamp=due, on_delivery=done)
        else:
            producer.produce("later", value, key, headers={"ottla-delay-ms": str(delay)}, on_delivery=done)
        if cancels:
            producer.produce("later", None, key, on_delivery=report(f"canceled {number}", due))
    producer.flush()


def read(bootstrap: str, topic: str, isolation: str) -> Iterator[tuple[str, str, int]]:
    """Yields keys, values and offsets until each partition has had a record without a key."""
    settings = {"group.id": "unused", "enable.auto.commit": False, "isolation.level": isolation}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    unfinished = set(consumer.list_topics(topic).topics[topic].partitions)
    consumer.assign([TopicPartition(topic, it, OFFSET_BEGINNING) for it in unfinished])
    while unfinished:
        record = consumer.poll(0.2)
        if record is None or record.error():
            continue
        key = record.key()
        if key is None:
            unfinished.discard(record.partition())
        else:
            yield key.decode(), (record.value() or b"").decode(), record.offset() or 0
    consumer.close()


def count_up(bootstrap: str, writers: int, keys: int, seconds: int) -> None:
    newest: dict[str, tuple[int, int]] = {}
    end = time.monotonic() + seconds

    def follow() -> None:
        for key, value, offset in read(bootstrap, "counters", "read_committed"):
            newest[key] = (offset, int(value))
            if time.monotonic() > end:
                return

    def write(_: int) -> None:
        producer = new_producer(bootstrap)
        errors: list[KafkaError | None] = []
        while time.monotonic() < end:
            key = str(random.randrange(keys))
            offset, count = newest.get(key, (-1, 0))
            headers = {"ottla-expected-key-offset": str(offset)}
            producer.produce("counters", str(count + 1), key, headers=headers, on_delivery=lambda it, _: errors.append(it))
            producer.flush()
            error = errors.pop()
            if error and error.code() != KafkaError.INVALID_UPDATE_VERSION:
                raise AssertionError(error)
            say(f"{'rejected' if error else 'accepted'} {key} {count + 1}")
            time.sleep(0.01)

    threading.Thread(target=follow, daemon=True).start()
    with ThreadPoolExecutor(writers) as pool:
        list(pool.map(write, range(writers)))


def race(bootstrap: str, writers: int, races: int) -> None:
    producer, start = new_producer(bootstrap), threading.Barrier(writers)
    newest: dict[int, tuple[int, int]] = {}

    def increment(key: int) -> bool:
        offset, count = newest.get(key, (-1, 0))
        results: list[tuple[KafkaError | None, Message]] = []
        headers = {"ottla-expected-key-offset": str(offset)}
        producer.produce("counters", str(count + 1), str(key), headers=headers, on_delivery=lambda *it: results.append(it))
        # Another thread's poll may deliver the result.
        while not results:
            producer.poll(0.001)
        error, record = results[0]
        if error and error.code() != KafkaError.INVALID_UPDATE_VERSION:
            raise AssertionError(error)
        if not error:
            newest[key] = (record.offset() or 0, count + 1)
        say(f"{'rejected' if error else 'accepted'} {key} {count + 1}")
        return not error

    def write(_: int) -> None:
        for key in range(races):
            start.wait(timeout=120)
            losses = 0
            while not increment(key):
                time.sleep(random.uniform(0, 0.004 * 2 ** min(losses, 6)))
                losses += 1

    with ThreadPoolExecutor(writers) as pool:
        list(pool.map(write, range(writers)))


def main(arguments: list[str]) -> int:
    command, bootstrap, *rest = arguments
    if command == "receive":
        for _, value, _ in read(bootstrap, "now", rest[0]):
            number, due = value.split()
            say(f"arrived {number} {now_ms() - int(due)}")
    else:
        commands: dict[str, Callable[..., None]] = {"schedule": schedule, "count": count_up, "race": race}
        commands[command](bootstrap, *map(int, rest))
    return 0
