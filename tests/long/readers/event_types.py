"""An event store that Confluent's serializers write, and that every feature must read as Confluent's deserializers do."""

import json
import urllib.request
from collections.abc import Callable
from typing import Any

from broker import Broker
from common.lab import Lab, check, until
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from pyiceberg.table import StaticTable

# A full name, and the fields.
type Event = tuple[str, dict[str, Any]]

EVENTS: list[Event] = [
    ("bank.Opened", {"owner": "Zoë", "card": "4111"}),
    ("bank.Deposited", {"amount": 2**53 + 1}),
    ("bank.Withdrawn", {"amount": 2**53 + 1}),
    ("bank.CardReplaced", {"card": "5500"}),
    ("bank.Closed", {}),
]
# The second version adds a field to one of the two types of equal shape, and one to the type without fields.
ADDED = {"bank.Withdrawn": {"place": "Berlin"}, "bank.Closed": {"reason": "moved"}}
VERSIONS = [EVENTS, [(name, fields | ADDED.get(name, {})) for name, fields in EVENTS]]


class Avro:
    """The events are the branches of a union in the field `event`."""

    program = 'del(.value.event["bank.Opened"].card)'

    def __init__(self, registry: Callable[[], SchemaRegistryClient], events: list[Event]) -> None:
        def field(name: str, value: object) -> dict[str, object]:
            return {"name": name, "type": "long", "default": 0} if isinstance(value, int) else {"name": name, "type": "string", "default": ""}

        branches = [{"type": "record", "name": name, "fields": [field(*it) for it in fields.items()]} for name, fields in events]
        schema = {"type": "record", "name": "bank.Entry", "fields": [{"name": "event", "type": branches}]}
        self.serializer = AvroSerializer(registry(), json.dumps(schema))
        self.deserializer = AvroDeserializer(registry(), return_record_name=True)

    def write(self, event: Event, context: SerializationContext) -> bytes:
        return bytes(self.serializer({"event": event}, context))

    def read(self, data: bytes, context: SerializationContext) -> Event:
        name, fields = self.deserializer(data, context)["event"]
        return name, fields

    @staticmethod
    def of_json(_: str, value: dict[str, Any]) -> Event:
        [(name, fields)] = value["event"].items()
        return name, fields

    @staticmethod
    def of_row(row: dict[str, Any]) -> Event:
        [(name, fields)] = [it for it in row["event"].items() if it[1] is not None]
        return f"bank.{name}", fields


class Protobuf:
    """The events are the messages of one file."""

    program = 'if .source.value_message == "bank.Opened" then del(.value.card) end'

    def __init__(self, registry: Callable[[], SchemaRegistryClient], events: list[Event]) -> None:
        file, kinds = descriptor_pb2.FileDescriptorProto(name="bank.proto", package="bank", syntax="proto3"), descriptor_pb2.FieldDescriptorProto
        for name, fields in events:
            message = file.message_type.add(name=name.removeprefix("bank."))
            for number, (field, value) in enumerate(fields.items(), 1):
                kind = kinds.TYPE_INT64 if isinstance(value, int) else kinds.TYPE_STRING
                message.field.add(name=field, number=number, type=kind, label=kinds.LABEL_OPTIONAL)
        pool = descriptor_pool.DescriptorPool()
        pool.AddSerializedFile(file.SerializeToString())
        self.registry = registry
        self.classes = {name: message_factory.GetMessageClass(pool.FindMessageTypeByName(name)) for name, _ in events}

    def write(self, event: Event, context: SerializationContext) -> bytes:
        message_class = self.classes[event[0]]
        return bytes(ProtobufSerializer(message_class, self.registry())(message_class(**event[1]), context))

    def read(self, data: bytes, context: SerializationContext) -> Event:
        # The deserializer needs the class. The index of the message follows the ID and the number of indexes, in zigzag encoding.
        name = list(self.classes)[data[6] // 2 if data[5] else 0]
        message = ProtobufDeserializer(self.classes[name], schema_registry_client=self.registry())(data, context)
        return name, {field.name: value for field, value in message.ListFields()}

    @staticmethod
    def of_json(message: str, value: dict[str, Any]) -> Event:
        return message, value

    @staticmethod
    def of_row(row: dict[str, Any]) -> Event:
        return row["_value_message"], row


def without_defaults(events: list[Event]) -> list[Event]:
    return [(name, {key: value for key, value in fields.items() if value and not key.startswith("_")}) for name, fields in events]


def consumed(broker: Broker, topic: str, count: int, read: Callable[[bytes, SerializationContext], Event]) -> list[Event]:
    consumer = Consumer({"log_level": 3, "bootstrap.servers": broker.address, "group.id": "check"})
    consumer.assign([TopicPartition(topic, 0, 0)])
    records = consumer.consume(count, 30)
    consumer.close()
    return without_defaults([read(it.value(), SerializationContext(topic, "value")) for it in records])


def compare(lab: Lab, language: type[Avro | Protobuf]) -> None:
    name = language.__name__
    broker = Broker(lab, name)
    broker.webhook.requests = requests = {}
    producer = Producer({"log_level": 3, "bootstrap.servers": broker.address})
    broker.ottla("topic create accounts -p 1 -c ottla.expected.offsets=strict -c ottla.key.index=history")
    broker.ottla("topic create masked -p 1")
    for number, events in enumerate(VERSIONS):
        codec = language(lambda: SchemaRegistryClient({"url": broker.url}), events)
        codec.write(events[0], SerializationContext("masked", "value"))
        values = [codec.write(it, SerializationContext("accounts", "value")) for it in events]
        if number == 0:
            broker.ottla("function create mask --topic accounts --to masked --jq", language.program)
            broker.ottla(f"push create push --topic accounts --order key --url {broker.webhook.url}")
            broker.ottla("capture create table --topic accounts")
        else:
            broker.ottla("function update mask")
        for offset, value in enumerate(values, number * len(events)):
            producer.produce("accounts", value, "ann", headers={"ottla-expected-key-offset": str(offset - 1)})
            producer.flush()
        broker.wait_for_job("mask")
        broker.ottla("capture flush table")

    count = sum(map(len, VERSIONS))
    expected = consumed(broker, "accounts", count, codec.read)
    check(expected == [it for events in VERSIONS for it in events], f"{name}: the deserializer has read {count} events of two versions")
    with urllib.request.urlopen(f"{broker.url}/topics/accounts/lookup?key=ann&history=true") as response:
        history = [language.of_json(it["value_message"], it["value"]) for it in json.load(response)["partitions"][0]["records"]]
    check(without_defaults(history) == expected, f"{name}: the history has the same events")
    masked = without_defaults([(kind, fields | {"card": None} if kind == "bank.Opened" else fields) for kind, fields in expected])
    check(consumed(broker, "masked", count, codec.read) == masked, f"{name}: the function has kept each type, and has masked only one")
    until("the webhook has all events", lambda: len(requests) == count)
    posted = [language.of_json(headers[b"ottla-value-message"].decode(), json.loads(body)) for _, (headers, body) in sorted(requests.items())]
    check(without_defaults(posted) == expected, f"{name}: the webhook has received the same events")
    version = (broker.tables / "table/metadata/version-hint.text").read_text()
    rows = StaticTable.from_metadata(f"{broker.tables}/table/metadata/v{version}.metadata.json").scan().to_arrow().sort_by("_offset")
    check(without_defaults(list(map(language.of_row, rows.to_pylist()))) == expected, f"{name}: the table has the same events")


def event_types(lab: Lab) -> None:
    """Compares a history, a function's results, a webhook and a table with Confluent's deserializers, also after a change of the schema."""
    for language in Avro, Protobuf:
        compare(lab, language)
