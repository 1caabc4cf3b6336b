"""The schemas that pydantic, zod and protoc write. Generated.java adds those of Avro's Java classes and of Debezium."""

import datetime
import enum
import json
import subprocess
import uuid
from collections.abc import Iterator
from decimal import Decimal
from itertools import product
from pathlib import Path
from typing import Annotated, Any, Generic, Literal, TypeVar

from pydantic import AnyUrl, BaseModel, ConfigDict, Field, create_model

from .common import Case, case
from .protobuf import descriptor

T = TypeVar("T")


class Color(enum.Enum):
    RED = "red"
    BLUE = "blue"


class Node(BaseModel):
    children: list["Node"] = []


class Page(BaseModel, Generic[T]):
    items: list[T]


ANNOTATIONS: list[Any] = [
    *[int, float, str, bytes, Decimal, uuid.UUID, datetime.datetime, AnyUrl, Color, Node, Page[Node], Any],
    *[int | None, int | str, Decimal | None, Color | None, list[int], set[str], tuple[int, str], dict[str, int]],
    *[Literal["a"], Literal["a", "b"], Annotated[int, Field(gt=0)], Annotated[str, Field(max_length=9, pattern="^a")]],
    Annotated[Decimal, Field(max_digits=5, decimal_places=2)],
]
EDITION = """edition = "2023";
package shop;
option features.field_presence = IMPLICIT;
message Order {
  int32 id = 1;
  string note = 2 [features.field_presence = EXPLICIT];
  repeated int32 sizes = 3 [features.repeated_field_encoding = EXPANDED];
  message Line { int32 count = 1; }
  Line line = 4 [features.message_encoding = DELIMITED];
  map<string, Line> lines = 5;
  oneof payment { string card = 6; }
  reserved old;
  enum State { option features.enum_type = CLOSED; OPEN = 1; }
}
"""


def pydantic_schemas(extra: Literal["ignore", "forbid"]) -> Iterator[str]:
    for fields in [{}, {"value": (int, 0)}, *({"value": (it, ...)} for it in ANNOTATIONS)]:
        model = create_model("Order", __config__=ConfigDict(extra=extra), id=(int, ...), **fields)
        yield json.dumps(model.model_json_schema())


def pairs(source: str, schemas: list[str]) -> Iterator[Case]:
    for (index, old), (other, new) in product(enumerate(schemas), repeat=2):
        if index <= other:
            yield case("JSON", source, old, new)


def cases() -> Iterator[Case]:
    yield from pairs("pydantic", list(pydantic_schemas("ignore")))
    yield from pairs("pydantic", list(pydantic_schemas("forbid"))[:8])
    for target in ["draft-7", "draft-2020-12"]:
        printed = subprocess.check_output(["node", Path(__file__).with_name("zod.cjs"), target], text=True)
        yield from pairs("zod", printed.splitlines())
    editions = [descriptor(EDITION.replace("int32 id", it)) for it in ["int32 id", "int64 id", "string id"]]
    for old, new in product(editions, repeat=2):
        assert old and new
        yield case("PROTOBUF", "protoc", old, new)
