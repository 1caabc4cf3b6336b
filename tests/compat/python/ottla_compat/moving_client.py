"""A client that runs through a failover. `frameworks/link_clients.rs` describes its arguments and output."""

import time
from itertools import count

from confluent_kafka import Consumer, KafkaError, Message, Producer


def say(event: str, error: KafkaError | None, record: Message) -> None:
    print(f"failed: {error}" if error else f"{event} {int(record.value() or 0)} {record.offset()}", flush=True)


def run(bootstrap: str, topic: str) -> None:
    producer = Producer({"bootstrap.servers": bootstrap})
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    for number in count():
        producer.produce(topic, str(number), on_delivery=lambda error, record: say("acked", error, record))
        time.sleep(0.02)
        producer.poll(0)
        for record in consumer.consume(1000, 0):
            say("read", record.error(), record)
