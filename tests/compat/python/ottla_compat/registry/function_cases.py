"""Functions between Confluent's serializers and deserializers. What a program does not touch keeps its value and type."""

import json
from decimal import Decimal
from typing import Any

from confluent_kafka.schema_registry import Schema
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer

from ..lab import equal
from .command_line_cases import _ottla
from .lab import FULL_VALIDATION, RegistryLab, case
from .protobuf_cases import _classes, _reader


def _results(lab: RegistryLab, serializer: Any, deserializer: Any, program: str, values: list[Any], count: int) -> list[Any]:
    """Runs the program between two topics that have the same schema."""
    source, target, name = lab.topic(), lab.topic(configs=FULL_VALIDATION), lab.fresh_name()
    lab.write(source, serializer, values)
    registry = lab.registry()
    registry.register_schema(f"{target}-value", registry.get_latest_version(f"{source}-value").schema)
    _ottla(lab, "function", "create", name, "--topic", source, "--to", target, "--from", "earliest", "--jq", program)
    results = lab.read_values(target, deserializer, count)
    _ottla(lab, "job", "delete", name, "--yes")
    return results


@case
def function_keeps_the_branches_of_avro_unions(lab: RegistryLab) -> None:
    events = [{"type": "record", "name": name, "fields": [{"name": "id", "type": "long"}]} for name in ["Created", "Deleted"]]
    schema = lab.avro(
        {"name": "n", "type": "int"},
        {"name": "event", "type": events},
        {"name": "data", "type": ["string", "bytes"]},
        {"name": "ratio", "type": "double"},
        {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 4}},
    )
    amount = Decimal("12345678901234567890.1230")
    values = [
        {"n": 1, "event": (f"{lab.namespace}.Deleted", {"id": 2**63 - 1}), "data": b"abc", "ratio": -0.0, "amount": amount},
        {"n": 2, "event": (f"{lab.namespace}.Created", {"id": 1}), "data": "YWJj", "ratio": float("nan"), "amount": -amount},
    ]
    serializer, deserializer = AvroSerializer(lab.registry(), schema), AvroDeserializer(lab.registry(), return_record_name=True)
    results = _results(lab, serializer, deserializer, ".value.n += 1", values, 2)
    # Only the texts tell -0.0 from 0.0, and are equal for NaN.
    equal(repr([{**value, "n": value["n"] + 1} for value in values]), repr(results), "the results")


@case
def function_keeps_the_protobuf_message_type_and_unknown_fields(lab: RegistryLab) -> None:
    (order_class,) = _classes(lab, "Order")
    small, big = (order_class(id=number, at={"seconds": 0}, counts={"a": 0}, gift=False) for number in [5, 2**53 + 1])
    big.MergeFromString(b"\x98\x06\x01")
    serializer = ProtobufSerializer(order_class, lab.registry())
    program = 'select(.value.id > 100) | .value.card = "x"'
    (result,) = _results(lab, serializer, _reader(lab, order_class), program, [small, big], 1)
    big.card = "x"
    equal(big.SerializeToString(), result.SerializeToString(), "the result")


@case
def function_keeps_the_numbers_of_a_json_schema(lab: RegistryLab) -> None:
    schema = Schema(json.dumps({"title": lab.namespace, "type": "object", "required": ["n"]}), "JSON")
    value = {"n": 1, "id": 2**70 + 1, "ratio": 1.0, "zero": -0.0}
    serializer, deserializer = JSONSerializer(schema, lab.registry()), JSONDeserializer(schema, schema_registry_client=lab.registry())
    equal(repr([{**value, "n": 2}]), repr(_results(lab, serializer, deserializer, ".value.n += 1", [value], 1)), "the result")
