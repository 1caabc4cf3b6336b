"""The ottla program with Confluent's serializers and deserializers, and with the transactions of a real producer."""

import json
import os
import subprocess
from datetime import date, datetime, timezone
from decimal import Decimal
from typing import Any

from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.schema_registry import header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer

from ..lab import PATIENCE_SECONDS, equal, holds, until
from .lab import FULL_VALIDATION, RegistryLab, case
from .protobuf_cases import _classes, _reader


def _ottla(lab: RegistryLab, *words: str, text: str = "", status: int = 0) -> str:
    command = [os.environ["OTTLA_PROGRAM"], *words, "-b", lab.bootstrap, "-X", f"schema.registry.url={lab.url}"]
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
    equal(status, done.returncode, f"the status of {words}: {done.stderr}")
    return done.stdout


def _json(lab: RegistryLab, *words: str) -> list[Any]:
    return [json.loads(line) for line in _ottla(lab, *words, "--json").splitlines()]


def _page(lab: RegistryLab, path: str) -> str:
    import requests

    return requests.get(lab.url + path, timeout=PATIENCE_SECONDS).text


def _round_trip(lab: RegistryLab, serializer: Any, deserializer: Any, value: Any, expected: Any, *options: str) -> None:
    """The serializer writes the value and ottla prints it; ottla writes what it has printed, in two ways."""
    topic = lab.topic(configs=FULL_VALIDATION)
    lab.write(topic, serializer, [value])
    printed = _ottla(lab, "consume", topic, "--last", "1", "--decode")
    print(printed, end="")
    equal(expected, json.loads(printed), "what ottla consume prints")
    _ottla(lab, "produce", topic, "--encode", *options, text=printed)
    record = _ottla(lab, "consume", topic, "--from", "earliest", "--count", "1", "--decode", "--json")
    _ottla(lab, "produce", topic, "--input", "records", text=record)
    equal([value] * 3, lab.read_values(topic, deserializer, 3), "what the deserializer reads")


@case
def command_line_reads_and_writes_avro_with_logical_types(lab: RegistryLab) -> None:
    schema = lab.avro(
        {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
        {"name": "day", "type": {"type": "int", "logicalType": "date"}},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "email", "type": ["null", "string"]},
    )
    at = datetime(2026, 12, 28, 12, 0, 0, 250_000, tzinfo=timezone.utc)
    value = {"amount": Decimal("389.25"), "day": date(2026, 12, 28), "at": at, "email": "müller@example.com"}
    expected = {**value, "amount": 389.25, "day": "2026-12-28", "at": "2026-12-28T12:00:00.250Z"}
    for settings in [{}, {"schema.id.serializer": header_schema_id_serializer}]:
        serializer = AvroSerializer(lab.registry(), schema, conf=settings)
        _round_trip(lab, serializer, AvroDeserializer(lab.registry()), value, expected)


@case
def command_line_reads_and_writes_protobuf_with_imports(lab: RegistryLab) -> None:
    (order_class,) = _classes(lab, "Order")
    order = order_class(id=-7, to={"city": "Zürau"}, at={"seconds": 0}, counts={"a": 1}, cash=True)
    expected = {"id": -7, "to": {"city": "Zürau"}, "at": "1970-01-01T00:00:00Z", "counts": {"a": 1}, "cash": True}
    serializer = ProtobufSerializer(order_class, lab.registry())
    _round_trip(lab, serializer, _reader(lab, order_class), order, expected, "--value-message", "Order")


@case
def command_line_reads_and_writes_json_schema(lab: RegistryLab) -> None:
    schema = json.dumps({"title": lab.namespace, "type": "object", "properties": {"name": {"type": "string"}}})
    serializer = JSONSerializer(schema, lab.registry())
    deserializer = JSONDeserializer(None, schema_registry_client=lab.registry())
    _round_trip(lab, serializer, deserializer, {"name": "Müller"}, {"name": "Müller"})


@case
def command_line_aborts_a_transaction_and_the_console_marks_its_records(lab: RegistryLab) -> None:
    topic, name = lab.topic(), lab.fresh_name()
    producer = lab.producer({"transactional.id": name})
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce(topic, b"kept")
    producer.commit_transaction(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce(topic, b"lost")
    producer.flush(PATIENCE_SECONDS)
    messages = f"/ui/topics/{topic}/messages"
    everything = messages + "?uncommitted=on"
    equal(1, _page(lab, everything).count(">open<"), "records that are marked as open")

    (listed,) = [it for it in _json(lab, "transaction", "list", "--open") if it["id"] == name]
    equal([{"topic": topic, "partition": 0}], listed["partitions"], "its partitions")
    equal([2], [it["transaction_start_offset"] for it in _json(lab, "transaction", "producers", topic)], "its start")
    equal([], _json(lab, "transaction", "find-hanging", topic, "--idle-for", "0"), "hanging transactions")
    _ottla(lab, "transaction", "abort-hanging", f"{topic}:0", "--start-offset", "2", "--yes", status=1)
    _ottla(lab, "transaction", "abort", name, "--yes")
    try:
        producer.commit_transaction(PATIENCE_SECONDS)
        raise AssertionError("the producer was not fenced")
    except KafkaException:
        pass
    until("the record is marked as aborted", lambda: _page(lab, everything).count(">aborted<") == 1)
    committed = _page(lab, messages)
    holds(">kept<" in committed and ">lost<" not in committed, "only the committed record is shown")
    equal("kept\n", _ottla(lab, "consume", topic, "--last", "1", "--isolation", "read_committed"), "the last record")


@case
def lag_in_seconds_is_zero_if_only_a_transaction_marker_is_left(lab: RegistryLab) -> None:
    topic, group = lab.topic(), lab.fresh_name()
    producer = lab.producer({"transactional.id": group})
    producer.init_transactions(PATIENCE_SECONDS)
    producer.begin_transaction()
    producer.produce(topic, b"one")
    producer.commit_transaction(PATIENCE_SECONDS)
    consumer = lab.consumer({"group.id": group})
    consumer.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
    labels = f'{{group="{group}",topic="{topic}",partition="0"}}'
    until("the marker counts as lag", lambda: f"ottla_group_lag_records{labels} 1\n" in _page(lab, "/metrics"))
    holds(f"ottla_group_lag_seconds{labels} 0\n" in _page(lab, "/metrics"), "the lag has no age")
