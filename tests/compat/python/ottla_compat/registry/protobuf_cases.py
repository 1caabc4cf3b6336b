"""Protobuf's serializer and deserializer, on topics that check each record's bytes.

The client sends and asks for schemas as descriptors in Base64. Those here are what protoc would make.
"""

from typing import Any

from confluent_kafka.schema_registry import Schema, header_schema_id_serializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from google.protobuf import descriptor_pool, message_factory, text_format, timestamp_pb2
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from ..lab import equal, holds
from .lab import FULL_VALIDATION, RegistryLab, case, refused, serialized

PLACE_FILE = """
name: "PACKAGE/place.proto" package: "PACKAGE" syntax: "proto3"
message_type {
  name: "Place"
  field { name: "city" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
}
"""

ORDER_FILE = """
name: "PACKAGE/order.proto" package: "PACKAGE" syntax: "proto3"
dependency: ["PACKAGE/place.proto", "google/protobuf/timestamp.proto"]
message_type {
  name: "Note"
  field { name: "text" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
}
message_type {
  name: "Order"
  field { name: "id" number: 1 label: LABEL_OPTIONAL type: TYPE_SINT64 }
  field { name: "to" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".PACKAGE.Place" }
  field {
    name: "at" number: 3 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp"
  }
  field {
    name: "counts" number: 4 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".PACKAGE.Order.CountsEntry"
  }
  field { name: "card" number: 5 label: LABEL_OPTIONAL type: TYPE_STRING oneof_index: 0 }
  field { name: "cash" number: 6 label: LABEL_OPTIONAL type: TYPE_BOOL oneof_index: 0 }
  field { name: "gift" number: 7 label: LABEL_OPTIONAL type: TYPE_BOOL oneof_index: 1 proto3_optional: true }
  nested_type {
    name: "Line"
    field { name: "sizes" number: 1 label: LABEL_REPEATED type: TYPE_INT32 }
  }
  nested_type {
    name: "CountsEntry" options { map_entry: true }
    field { name: "key" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING }
    field { name: "value" number: 2 label: LABEL_OPTIONAL type: TYPE_INT32 }
  }
  oneof_decl { name: "payment" }
  oneof_decl { name: "_gift" }
}
"""


def _classes(lab: RegistryLab, *names: str) -> list[Any]:
    pool = descriptor_pool.Default()
    for text in [PLACE_FILE, ORDER_FILE]:
        file = text_format.Parse(text.replace("PACKAGE", lab.namespace), FileDescriptorProto())
        pool.AddSerializedFile(file.SerializeToString())
    found = [pool.FindMessageTypeByName(f"{lab.namespace}.{name}") for name in names]
    return [message_factory.GetMessageClass(descriptor) for descriptor in found]


def _reader(lab: RegistryLab, message_class: Any) -> ProtobufDeserializer:
    """With a client, it reads by the registry's schema before it fills in the class."""
    return ProtobufDeserializer(message_class, schema_registry_client=lab.registry())


@case
def protobuf_with_imports_is_checked_and_read_as_it_was_written(lab: RegistryLab) -> None:
    registry, topic = lab.registry(), lab.topic(configs=FULL_VALIDATION)
    (order_class,) = _classes(lab, "Order")
    at = timestamp_pb2.Timestamp(seconds=1_700_000_000)
    order = order_class(id=-7, to={"city": "Zürau"}, at=at, counts={"a": 1}, cash=True, gift=False)
    record = serialized(topic, ProtobufSerializer(order_class, registry), order)
    equal(b"\x02\x02", record["value"][5:7], "the index of the file's second message")
    prefix, message = record["value"][:5], record["value"][7:]
    lab.is_invalid(topic, {"value": prefix + b"\x02\x04" + message}, "a third message")
    lab.is_invalid(topic, {"value": prefix + b"\x02\x02\x12\x7f"}, "a field that is cut short")
    lab.send(topic, [record], {})
    looks_up = ProtobufSerializer(order_class, lab.registry(), {"auto.register.schemas": False})
    lab.write(topic, looks_up, [order_class()])
    equal([order, order_class()], lab.read_values(topic, _reader(lab, order_class), 2), "values")

    latest = registry.get_latest_version(f"{topic}-value").schema
    imported = f"{lab.namespace}/place.proto"
    equal([(imported, 1)], [(one.subject, one.version) for one in latest.references], "references")
    for line in [
        f'import "{imported}";',
        # As in Confluent's registry, the entry is written out, so that it counts in the indexes of messages.
        "message CountsEntry {",
        "optional bool gift = 7;",
    ]:
        holds(line in latest.schema_str, f"{line} is in {latest.schema_str}")
    equal(1, lab.registry().lookup_schema(f"{topic}-value", latest).version, "the text's version")


@case
def a_nested_protobuf_message_is_named_in_a_header(lab: RegistryLab) -> None:
    topic = lab.topic(configs=FULL_VALIDATION)
    (line_class,) = _classes(lab, "Order.Line")
    conf = {"schema.id.serializer": header_schema_id_serializer}
    line = line_class(sizes=[1, 2, 300])
    record = serialized(topic, ProtobufSerializer(line_class, lab.registry(), conf), line)
    equal(line.SerializeToString(), record["value"], "the value")
    lab.is_invalid(topic, {**record, "value": record["value"][:-1]}, "a value that is cut short")
    lab.send(topic, [record], {})
    equal([line], lab.read_values(topic, _reader(lab, line_class), 1), "values")


@case
def protobuf_that_was_registered_as_text_serves_the_serializer(lab: RegistryLab) -> None:
    def place(fields: str) -> Schema:
        text = f'syntax = "proto3"; package {lab.namespace}; message Place {{ {fields} }}'
        return Schema(text, "PROTOBUF")

    registry, topic = lab.registry(), lab.topic(configs=FULL_VALIDATION)
    (place_class,) = _classes(lab, "Place")
    registry.register_schema(f"{topic}-value", place("string city = 1;"))
    refused(40901, lambda: registry.register_schema(f"{topic}-value", place("double city = 1;")))
    registry.register_schema(f"{topic}-value", place("string city = 1; int32 zip = 2;"))
    values = [place_class(city="Zürau"), place_class(city="Prague")]
    for value, uses_latest in zip(values, [False, True]):
        conf = {"auto.register.schemas": False, "use.latest.version": uses_latest}
        lab.write(topic, ProtobufSerializer(place_class, lab.registry(), conf), [value])
    equal(values, lab.read_values(topic, _reader(lab, place_class), 2), "values")
