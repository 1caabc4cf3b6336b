"""Values that Confluent's serializers have written come back equal."""

import datetime
import decimal
import itertools
import json
import os
import random
import struct
from typing import Any, Callable

import pyarrow.parquet
from confluent_kafka import Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from common import records
from common.lab import Lab, check, say
from site_of_lake import Site

# An Avro schema, and a function that returns a random value with what pyarrow should read for it.
Generated = tuple[Any, Callable[[], tuple[Any, Any]]]
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
NAMES = itertools.count()


def primitive() -> Generated:
    digits = random.choice([1, 9, 10, 18, 19, 38])
    scale = random.randint(0, digits)
    number = random.randint
    schema, draw = random.choice([
        ("boolean", lambda: random.random() < 0.5),
        ("int", lambda: number(-(2**31), 2**31 - 1)),
        ("long", lambda: number(-(2**63), 2**63 - 1)),
        ("float", lambda: struct.unpack("f", struct.pack("f", random.gauss(0, 1e9)))[0]),
        ("double", lambda: random.choice([random.gauss(0, 1), float("inf"), 0.0])),
        ("string", lambda: "".join(random.choices("aé😀\0 ", k=number(0, 5)))),
        ("bytes", lambda: random.randbytes(number(0, 5))),
        ({"type": "fixed", "name": f"F{next(NAMES)}", "size": 3}, lambda: random.randbytes(3)),
        ({"type": "enum", "name": f"E{next(NAMES)}", "symbols": ["A", "B"]}, lambda: random.choice("AB")),
        ({"type": "bytes", "logicalType": "decimal", "precision": digits, "scale": scale},
         lambda: decimal.Decimal(f"{number(1 - 10**digits, 10**digits - 1)}e-{scale}")),
        ({"type": "int", "logicalType": "date"}, lambda: EPOCH.date() + datetime.timedelta(days=number(-9999, 99999))),
        ({"type": "int", "logicalType": "time-millis"}, lambda: datetime.time(number(0, 23), number(0, 59), 1, 2000)),
        ({"type": "long", "logicalType": "timestamp-millis"}, lambda: EPOCH + datetime.timedelta(milliseconds=number(0, 2**41))),
        ({"type": "long", "logicalType": "timestamp-micros"}, lambda: EPOCH + datetime.timedelta(microseconds=number(0, 2**51))),
    ])
    return schema, lambda: (value := draw(), value)


def record(depth: int) -> Generated:
    fields = {f"f{it}": generated(depth - 1) for it in range(random.randint(1, 4))}

    def draw() -> tuple[Any, Any]:
        values = {name: it[1]() for name, it in fields.items()}
        return {name: it[0] for name, it in values.items()}, {name: it[1] for name, it in values.items()}

    return {"type": "record", "name": f"R{next(NAMES)}", "fields": [{"name": name, "type": it[0]} for name, it in fields.items()]}, draw


def generated(depth: int) -> Generated:
    kind = random.choice(["primitive", "record", "array", "map", "union"]) if depth else "primitive"
    if kind in ("primitive", "record"):
        schema, draw = primitive() if kind == "primitive" else record(depth)
    elif kind == "union":
        choices = [(None, None), (5, {"long": 5, "string": None}), ("x", {"long": None, "string": "x"})]
        return ["long", "null", "string"], lambda: random.choice(choices)
    else:
        inner, item = generated(depth - 1)
        schema = {"type": kind, "items" if kind == "array" else "values": inner}

        def draw() -> tuple[Any, Any]:
            items = [item() for _ in range(random.choice([0, 1, 3]))]
            if kind == "array":
                return [it[0] for it in items], [it[1] for it in items]
            return {str(key): it[0] for key, it in enumerate(items)}, [(str(key), it[1]) for key, it in enumerate(items)]

    if random.random() < 0.5:
        return schema, draw
    return ["null", schema], lambda: (None, None) if random.random() < 0.3 else draw()


def write(lab: Lab, topic: str, serialize: Any, values: list[Any]) -> None:
    producer = Producer(records.producer_settings(lab.bootstrap))
    for value in values:
        producer.produce(topic, serialize(value, SerializationContext(topic, MessageField.VALUE)))
    producer.flush()


def captured(site: Site, topic: str) -> list[Any]:
    """Returns the rows in order, without the columns that every table has."""
    site.ottla(f"capture create {topic} --topic {topic}")
    site.ottla(f"capture flush {topic}")
    # pyiceberg itself would turn a null list of structs into an empty one.
    files = [it.file.file_path.removeprefix("file://") for it in site.table(topic).scan().plan_files()]
    rows = sorted((row for it in files for row in pyarrow.parquet.read_table(it).to_pylist()), key=lambda it: it["_offset"])
    if errors := [it["_error"] for it in rows if it["_error"]]:
        raise AssertionError(errors[0])
    return [dict(list(it.items())[11:]) for it in rows]


def avro(lab: Lab) -> None:
    """Captures random nested Avro schemas and values, and widens a column."""
    site, registry = Site(lab), SchemaRegistryClient({"url": lab.registry})
    first, count, total = int(os.environ.get("SEED", random.randrange(10**6))), int(os.environ.get("SCHEMAS", "60")), 0
    for seed in range(first, first + count):
        random.seed(seed)
        schema, draw = record(5)
        values = [draw() for _ in range(5000 if seed % 20 == 0 else 100)]
        site.ottla(f"topic create t{seed}")
        write(lab, f"t{seed}", AvroSerializer(registry, json.dumps(schema)), [it[0] for it in values])
        if captured(site, f"t{seed}") != [it[1] for it in values] or site.query(f"t{seed}", "count(columns(*))")[0][0] != len(values):
            raise AssertionError(f"seed {seed} has different values: {schema}")
        total += len(values)
    say(f"checked: {total} values of {count} random schemas from seed {first} come back equal through pyarrow")

    site.ottla("topic create wide")
    for kinds, number in [(("int", "float"), 7), (("long", "double"), 2**40)]:
        fields = [{"name": name, "type": kind} for name, kind in zip("nx", kinds)]
        write(lab, "wide", AvroSerializer(registry, json.dumps({"type": "record", "name": "W", "fields": fields})), [{"n": number, "x": number}])
        site.ottla("capture create wide --topic wide" if number == 7 else "capture flush wide")
        site.ottla("capture flush wide")
    for condition, expected in [("n < 8", 7), ("x > 8", 2**40), ("x = 7", 7)]:
        found = site.query("wide", "n", condition), site.table("wide").scan(row_filter=condition).to_arrow()["n"].to_pylist()
        check(found == ([(expected,)], [expected]), f"after a column is widened, both readers find the row where {condition}", found)


PROTOBUF = """syntax = "proto3";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
message Order {
  enum State { NEW = 0; PAID = 1; }
  message Empty {}
  uint64 id = 1; State state = 2; optional string note = 3; map<int32, bytes> parts = 4; repeated float weights = 5;
  oneof payment { string card = 6; uint32 points = 7; }
  Order parent = 8; Empty empty = 9; google.protobuf.Timestamp at = 10; google.protobuf.Int32Value rank = 11;
}"""


def protobuf_and_json(lab: Lab) -> None:
    """Captures Protobuf and JSON Schema, with recursive and empty types."""
    site, registry = Site(lab), SchemaRegistryClient({"url": lab.registry})
    option = f"--registry {lab.registry.split(',')[0]}"
    site.ottla("topic create proto json")
    (lab.directory / "order.proto").write_text(PROTOBUF)
    site.ottla(f"schema register proto-value {lab.directory}/order.proto {option}")
    full = '{"id":"18446744073709551615","state":"PAID","parts":{"2":"/w=="},"weights":[0.5],"points":0,"parent":{"note":"p"},'
    for value in [full + '"empty":{},"at":"1970-01-01T00:00:01.000002Z","rank":0}', "{}"]:
        site.ottla(f"produce proto --value-format schema --value {value} {option}")
    rows = captured(site, "proto")
    default = {"id": 0, "state": "NEW", "parts": [], "weights": []} | dict.fromkeys(["note", "card", "points", "parent", "empty", "at", "rank"])
    values = {"id": 2**64 - 1, "state": "PAID", "parts": [(2, b"\xff")], "weights": [0.5], "points": 0, "empty": {"_empty": True}, "rank": 0}
    expected = default | values | {"at": EPOCH + datetime.timedelta(microseconds=1_000_002), "parent": rows[0]["parent"]}
    check(rows == [expected, default] and json.loads(rows[0]["parent"])["note"] == "p", "Protobuf comes back equal", rows)

    properties = {
        "any": {},
        "child": {"$ref": "#"},
        "counts": {"type": "object", "additionalProperties": {"type": "integer"}},
        "items": {"type": "array", "items": {"$ref": "#/definitions/item"}},
        "note": {"oneOf": [{"type": "null"}, {"type": "string"}]},
    }
    item = {"type": "object", "properties": {"price": {"type": ["number", "null"]}}}
    schema = {"title": "Order", "type": "object", "properties": properties, "definitions": {"item": item}}
    value = {"any": [1], "child": {}, "counts": {"a": 1}, "items": [{"price": 1.5}, {"price": None}], "note": "n"}
    write(lab, "json", JSONSerializer(json.dumps(schema), registry), [value, {}])
    rows, value = captured(site, "json"), value | {"_undeclared": None}
    check(rows == [value | {"any": "[1]", "child": "{}", "counts": [("a", 1)]}, dict.fromkeys(value)], "JSON comes back equal", rows)
