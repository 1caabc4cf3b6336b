"""A client of a topic that grows. `frameworks/growth.rs` describes its arguments and output."""

import time
from itertools import count

from confluent_kafka import Consumer, KafkaError, Message, Producer

KEYS = 50


def report(error: KafkaError | None, _: Message) -> None:
    if error:
        print(f"failed: {error}", flush=True)


def run(bootstrap: str, topic: str) -> None:
    # Without idempotence, a retry can change the order of records in any topic.
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    settings = {"group.id": "librdkafka", "auto.offset.reset": "earliest", "auto.commit.interval.ms": 1000}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    consumer.subscribe([topic])
    for number in count():
        producer.produce(topic, str(number // KEYS), f"librdkafka-{number % KEYS}", on_delivery=report)
        time.sleep(0.03)
        producer.poll(0)
        for record in consumer.consume(1000, 0):
            if not record.error():
                print(f"read {(record.key() or b'').decode()} {int(record.value() or 0)} {record.partition()}", flush=True)
