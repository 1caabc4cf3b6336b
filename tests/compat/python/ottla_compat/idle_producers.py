"""Producers that are idle while a topic with three partitions doubles. `frameworks/growth.rs` runs them."""

import time
import zlib
from itertools import count

from confluent_kafka import KafkaError, Message, Producer
from confluent_kafka.admin import AdminClient

PRODUCERS = 12
PARENTS = 3
# The default of ottla.partitions.quiet.ms, after which the new partitions can become readable.
QUIET_SECONDS = 10


def report(error: KafkaError | None, record: Message) -> None:
    print(f"failed: {error}" if error else f"wrote to {record.partition()}", flush=True)


def run(bootstrap: str, topic: str) -> None:
    # Each producer writes only a key that moves from partition 0 to partition 3, so it has a single connection.
    key = next(it for it in map(str, count()) if zlib.crc32(it.encode()) % (2 * PARENTS) == PARENTS)
    producers = [Producer({"bootstrap.servers": bootstrap}) for _ in range(PRODUCERS)]

    def write() -> None:
        for producer in producers:
            producer.produce(topic, "value", key, on_delivery=report)
            producer.flush()

    write()
    admin = AdminClient({"bootstrap.servers": bootstrap})
    while len(admin.list_topics(topic).topics[topic].partitions) == PARENTS:
        time.sleep(0.2)
    time.sleep(QUIET_SECONDS + 1)
    write()
