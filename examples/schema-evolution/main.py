"""The schema of an order changes while old and new programs write and read the same topic."""

from pathlib import Path
from typing import Any

from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.serialization import MessageField, SerializationContext
from fastavro.read import SchemaResolutionError

from common import records
from common.lab import Lab, check, run, say

TOPIC = "orders"
SUBJECT = "orders-value"
CONTEXT = SerializationContext(TOPIC, MessageField.VALUE)
INCOMPATIBLE = 409


def schema(version: str) -> str:
    return Path(__file__).with_name(f"order-{version}.avsc").read_text()


def register(registry: SchemaRegistryClient, version: str) -> bool:
    """A build pipeline does this before it deploys a writer."""
    try:
        schema_id = registry.register_schema(SUBJECT, Schema(schema(version), "AVRO"))
    except SchemaRegistryError as error:
        if error.http_status_code != INCOMPATIBLE:
            raise
        say(f"The registry refuses order-{version}.avsc: {error.error_message}")
        return False
    say(f"The registry accepts order-{version}.avsc as schema {schema_id}.")
    return True


def write(producer: Producer, registry: SchemaRegistryClient, version: str, order: dict[str, Any]) -> None:
    serialize = AvroSerializer(registry, schema(version), conf={"auto.register.schemas": False})
    records.deliver(producer, TOPIC, f"order-{order['id']}", serialize(order, CONTEXT))
    say(f"  The {version} writer writes {order}")


def read(lab: Lab, version: str) -> list[Any]:
    """Each record names its writer's schema. The deserializer fetches that, and converts to the reader's schema."""
    deserialize = AvroDeserializer(SchemaRegistryClient({"url": lab.registry}), schema(version))
    orders = []
    for record in records.read(lab.bootstrap, TOPIC):
        try:
            orders.append(deserialize(record.value(), CONTEXT))
        except SchemaResolutionError as error:
            orders.append(f"an unreadable record ({error})")
        say(f"  The {version} reader reads {orders[-1]}")
    return orders


def is_rejected(producer: Producer, value: bytes) -> bool:
    try:
        records.deliver(producer, TOPIC, "order-5", value)
    except KafkaException as failure:
        if failure.args[0].code() != KafkaError.INVALID_RECORD:
            raise
        return True
    return False


def example(lab: Lab) -> None:
    lab.start_cluster()
    lab.ottla("topic", "create", TOPIC, "-c", "ottla.value.schema.validation=full")
    registry = SchemaRegistryClient({"url": lab.registry})
    producer = Producer(records.producer_settings(lab.bootstrap))
    # Every version must be able to read the records of every other version.
    registry.set_compatibility(SUBJECT, "FULL_TRANSITIVE" if lab.has_safeguard else "NONE")

    register(registry, "v1")
    write(producer, registry, "v1", {"id": 1, "cents": 2500})
    lab.halfway(TOPIC)
    register(registry, "v2")
    write(producer, registry, "v2", {"id": 2, "cents": 900, "currency": "USD"})
    write(producer, registry, "v1", {"id": 3, "cents": 1200})
    is_accepted = register(registry, "breaking")
    if is_accepted:
        write(producer, registry, "breaking", {"id": 4, "price": "12.50", "currency": "EUR"})

    expected = [{"id": 1, "cents": 2500}, {"id": 2, "cents": 900}, {"id": 3, "cents": 1200}]
    old = read(lab, "v1")
    check(old == expected, "the old reader reads every order", f"the last one is {old[-1]}")
    new = read(lab, "v2")
    check(new == [{**order, "currency": currency} for order, currency in zip(expected, ["EUR", "USD", "EUR"])],
          "the new reader reads every order, with the default currency for the old ones", new)
    check(not is_accepted, "the registry refuses the breaking change")

    check(is_rejected(producer, b'{"id": 5, "cents": 700}'), "the broker rejects a record without a schema")
    valid = records.read(lab.bootstrap, TOPIC)[0].value() or b""
    check(is_rejected(producer, valid[:-1]), "the broker rejects a record that does not match its schema")


if __name__ == "__main__":
    run(example, safeguard="the registry's compatibility check")
