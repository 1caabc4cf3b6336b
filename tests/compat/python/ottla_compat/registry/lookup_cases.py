"""Serializers that may not register. They find schemas with references that someone else has registered."""

import json
from typing import Any, Callable

from confluent_kafka.schema_registry import Schema, SchemaReference
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer

from ..lab import equal
from .lab import CITY, FULL_VALIDATION, NAME, RegistryLab, Serde, case, serialized
from .protobuf_cases import _classes, _reader

PLACE = 'syntax = "proto3"; package PACKAGE; message Place { string city = 1; }'
# The descriptor has Line before the entry of the map, and this text has it after the map.
ORDER = """
syntax = "proto3";
package PACKAGE;
import "PACKAGE/place.proto";
import "google/protobuf/timestamp.proto";
message Note { string text = 1; }
message Order {
  sint64 id = 1;
  Place to = 2;
  google.protobuf.Timestamp at = 3;
  map<string, int32> counts = 4;
  oneof payment { string card = 5; bool cash = 6; }
  optional bool gift = 7;
  message Line { repeated int32 sizes = 1; }
}
"""


def _write_by_lookup(
    lab: RegistryLab,
    registered: Schema,
    normalizes: bool,
    serializer: Callable[[dict[str, bool]], Serde],
    deserializer: Serde,
    value: Any,
) -> str:
    """Returns the topic, which validates its records."""
    topic = lab.topic(configs=FULL_VALIDATION)
    lab.registry().register_schema(f"{topic}-value", registered)
    conf = {"auto.register.schemas": False, "normalize.schemas": normalizes}
    lab.write(topic, serializer(conf), [value])
    equal([value], lab.read_values(topic, deserializer, 1), "values")
    equal([1], lab.registry().get_versions(f"{topic}-value"), "versions")
    return topic


@case
def avro_is_looked_up_with_its_reference_or_with_the_type_written_out(lab: RegistryLab) -> None:
    place, subject, name = lab.avro(CITY, name="Place"), lab.fresh_name(), f"{lab.namespace}.Place"
    lab.registry().register_schema(subject, place)
    referring = lab.avro(NAME, {"name": "home", "type": name}, references=[SchemaReference(name, subject, 1)])
    inline = lab.avro(NAME, {"name": "home", "type": json.loads(place.schema_str or "")})
    value = {"name": "Ottla", "home": {"city": "Zürau"}}
    for sent in [referring, inline]:
        for normalizes in [False, True]:
            _write_by_lookup(
                lab,
                referring,
                normalizes,
                lambda conf: AvroSerializer(lab.registry(), sent, conf=conf),
                AvroDeserializer(lab.registry()),
                value,
            )


@case
def json_with_a_look_around_is_looked_up_and_enforced(lab: RegistryLab) -> None:
    subject = lab.fresh_name()
    city = {"title": subject, "type": "string", "pattern": r"^(?!\s*$).+"}
    lab.registry().register_schema(subject, Schema(json.dumps(city), "JSON"))

    def user(is_sorted: bool) -> Schema:
        properties = {"name": {"type": "string"}, "city": {"$ref": "city.json"}}
        text = json.dumps({"type": "object", "title": lab.namespace, "properties": properties}, sort_keys=is_sorted)
        return Schema(text, "JSON", [SchemaReference("city.json", subject, 1)])

    for normalizes in [False, True]:
        topic = _write_by_lookup(
            lab,
            user(False),
            normalizes,
            lambda conf: JSONSerializer(user(normalizes), lab.registry(), conf=conf),
            JSONDeserializer(None, schema_registry_client=lab.registry()),
            {"name": "Ottla", "city": "Zürau"},
        )
        careless = JSONSerializer(user(False), lab.registry(), conf={"validate": False})
        lab.is_invalid(topic, serialized(topic, careless, {"city": "  "}), "a blank city")


@case
def protobuf_with_a_map_is_looked_up_by_its_descriptor(lab: RegistryLab) -> None:
    order_class, line_class = _classes(lab, "Order", "Order.Line")
    imported = f"{lab.namespace}/place.proto"
    lab.registry().register_schema(imported, Schema(PLACE.replace("PACKAGE", lab.namespace), "PROTOBUF"))
    order = Schema(ORDER.replace("PACKAGE", lab.namespace), "PROTOBUF", [SchemaReference(imported, imported, 1)])
    for value in [order_class(to={"city": "Zürau"}, counts={"a": 1}), line_class(sizes=[1, 300])]:
        _write_by_lookup(
            lab,
            order,
            True,
            lambda conf: ProtobufSerializer(type(value), lab.registry(), conf),
            _reader(lab, type(value)),
            value,
        )
