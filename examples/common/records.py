"""Writes and reads records with JSON values."""

import json
import time
from typing import Any, Iterable

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

TIMEOUT_SECONDS = 60


def settings(bootstrap: str) -> dict[str, Any]:
    """The settings of every client. The log level hides the attempts to reach a killed broker."""
    return {"bootstrap.servers": bootstrap, "log_level": 2}


def producer_settings(bootstrap: str) -> dict[str, Any]:
    """Retries never duplicate a record, and each key goes to the partition that the Java client would choose."""
    return {**settings(bootstrap), "enable.idempotence": True, "partitioner": "murmur2_random"}


def key(record: Message) -> str:
    return (record.key() or b"").decode()


def value(record: Message) -> Any:
    """Decodes the value, or raises the error that the consumer has returned in place of a record."""
    if error := record.error():
        raise KafkaException(error)
    return json.loads(record.value() or b"null")


def deliver(producer: Producer, topic: str, key: str, value: bytes, headers: dict[str, Any] | None = None) -> Message:
    """Writes one record, and waits until the broker has acknowledged or rejected it."""
    reports: list[tuple[KafkaError | None, Message]] = []
    producer.produce(topic, value, key, headers=headers or {}, on_delivery=lambda *report: reports.append(report))
    producer.flush()
    error, record = reports[0]
    if error:
        raise KafkaException(error)
    return record


def write(bootstrap: str, topic: str, records: Iterable[tuple[str, Any]]) -> None:
    """Writes pairs of key and value, and waits until the broker has acknowledged them all."""
    producer = Producer(producer_settings(bootstrap))
    errors: list[KafkaError | None] = []
    for key, value in records:
        producer.produce(topic, json.dumps(value), key, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    for error in filter(None, errors):
        raise KafkaException(error)


def read(bootstrap: str, topic: str, security: dict[str, Any] | None = None) -> list[Message]:
    """Returns the committed records of a topic, after waiting for the transactions that are open now."""
    common = {**settings(bootstrap), **(security or {}), "group.id": "reader", "enable.auto.commit": False, "fetch.wait.max.ms": 10}
    with Consumer({**common, "isolation.level": "read_uncommitted"}) as consumer:
        ends = end_offsets(consumer, topic)
    records = []
    with Consumer({**common, "enable.partition.eof": True, "auto.offset.reset": "earliest"}) as consumer:
        consumer.assign([TopicPartition(topic, it, 0) for it in ends])
        while ends:
            record = poll(consumer)
            partition = record.partition() or 0
            if not record.error():
                records.append(record)
            elif partition in ends and (record.offset() or 0) >= ends[partition]:
                del ends[partition]
    return records


def end_offsets(consumer: Consumer, topic: str) -> dict[int, int]:
    """Returns the end of each partition. It retries while the topic is too new to be known, or has no leader."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        try:
            metadata = consumer.list_topics(topic, timeout=5).topics[topic]
            if metadata.error:
                raise KafkaException(metadata.error)
            return {it: consumer.get_watermark_offsets(TopicPartition(topic, it), 5)[1] for it in metadata.partitions}
        except KafkaException:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.2)


def poll(consumer: Consumer) -> Message:
    """Returns the next record. With `enable.partition.eof`, a record with an error marks the end of a partition."""
    record = consumer.poll(TIMEOUT_SECONDS)
    if record is None:
        raise TimeoutError(f"no record has arrived for {TIMEOUT_SECONDS} s")
    if (error := record.error()) and error.code() != KafkaError._PARTITION_EOF:
        raise KafkaException(error)
    return record
