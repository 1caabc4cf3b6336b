"""Random Avro schemas, each with a changed one."""

import json
from copy import deepcopy
from random import Random
from typing import Any

from .common import Case, case, objects_in, with_shuffled_keys

DEFAULTS = {"null": None, "boolean": True, "int": 1, "long": 2, "float": 1.5, "double": 2.5, "bytes": "b", "string": "s"}
ANNOTATED = [
    {"type": "int", "logicalType": "date"},
    {"type": "long", "logicalType": "timestamp-micros", "connect.version": 1},
    {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
    {"type": "string", "logicalType": "uuid"},
    {"type": "string", "avro.java.string": "String"},
    {"type": "string"},
]
ADDRESS = {"type": "record", "name": "Address", "namespace": "shared", "fields": [{"name": "city", "type": "string"}]}


def name(random: Random, prefix: str) -> str:
    return f"{prefix}{random.randrange(200)}"


def any_type(random: Random, depth: int, may_be_union: bool = True) -> Any:
    match random.randrange(11 if depth else 6):
        case 0 | 1 | 2 | 3:
            return random.choice(list(DEFAULTS))
        case 4:
            return deepcopy(random.choice(ANNOTATED))
        case 5:
            if random.random() < 0.3:
                return {"type": "fixed", "name": name(random, "F"), "size": random.choice([4, 16])}
            return {"type": "enum", "name": name(random, "E"), "symbols": random.sample("ABCD", random.randint(1, 3))}
        case 6:
            return {"type": "array", "items": any_type(random, depth - 1)}
        case 7:
            return {"type": "map", "values": any_type(random, depth - 1)}
        case 8 | 9 if may_be_union:
            return random.sample(["null", any_type(random, depth - 1, False)], 2)
    return record(random, depth - 1)


def field(random: Random, depth: int) -> dict[str, Any]:
    made = {"name": name(random, "f"), "type": any_type(random, depth)}
    first = made["type"][0] if isinstance(made["type"], list) else made["type"]
    if isinstance(first, str) and random.random() < 0.5:
        made["default"] = DEFAULTS[first]
    if random.random() < 0.1:
        made["doc"] = "It is a field."
    return made


def record(random: Random, depth: int) -> dict[str, Any]:
    fields = [field(random, depth) for _ in range(random.randint(1, 3))]
    made = {"type": "record", "name": name(random, "R"), "fields": fields}
    if random.random() < 0.4:
        made["namespace"] = random.choice(["shop", "shop.orders"])
    if random.random() < 0.1:
        fields.append({"name": "next", "type": ["null", made["name"]], "default": None})
    return made


def change(random: Random, schema: dict[str, Any]) -> None:
    part = random.choice(list(objects_in(schema)))
    choice = random.randrange(12)
    if choice == 0:
        part[random.choice(["doc", "owner"])] = "changed"
    elif choice == 1 and "name" in part:
        if random.random() < 0.6:
            part["aliases"] = [part["name"]]
        part["name"] = random.choice(["renamed"] * 9 + ["not-valid"])
    elif "fields" in part:
        if choice < 6:
            part["fields"].append(field(random, 1))
        elif choice < 9:
            part["fields"] = part["fields"][1:]
        elif choice < 11:
            part["fields"].reverse()
        else:
            part["namespace"] = random.choice(["other", "my-db.public"])
    elif "symbols" in part:
        part["symbols"] = random.sample("ABCD", random.randint(1, 4))
        if choice < 6:
            part["default"] = random.choice("AB")
    elif "size" in part:
        part["size"] += 1
    elif "name" not in part:
        key = next((it for it in ["items", "values"] if it in part), "type")
        part[key] = random.choice(list(DEFAULTS))
    elif choice < 5:
        part["default"] = random.choice([*DEFAULTS.values(), 2.0, [], {}])
    elif choice < 8:
        part["type"] = part["type"][::-1] if isinstance(part["type"], list) else [part["type"], "null"]
    else:
        part["type"] = any_type(random, 1)
        part.pop("default", None)


def pair(random: Random) -> Case:
    old = record(random, 2)
    references: list[list[tuple[str, str]]] = [[], []]
    if random.random() < 0.15:
        old["fields"].append({"name": "address", "type": "shared.Address"})
        references = [[("shared.Address", json.dumps(ADDRESS))]] * 2
    new = deepcopy(old)
    if references[0] and random.random() < 0.5:
        new["fields"][-1]["type"], references[1] = deepcopy(ADDRESS), []
    for _ in range(random.choice([0, 1, 1, 1, 2])):
        change(random, new)
    if random.random() < 0.3:
        new = with_shuffled_keys(random, new)
    return case("AVRO", "random", json.dumps(old), json.dumps(new), references)
