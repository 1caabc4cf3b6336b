"""Random Protobuf schemas, each with a changed one or with the descriptor that protoc makes of it."""

import base64
import os
import tempfile
from collections.abc import Iterator, Sequence
from copy import deepcopy
from dataclasses import dataclass, field
from importlib import resources
from pathlib import Path
from random import Random

from google.protobuf.descriptor_pb2 import FileDescriptorSet
from grpc_tools import protoc

from .common import Case, Reference, case

SCALARS = "int32 int64 uint32 bool sint32 sint64 fixed32 sfixed32 fixed64 float double string string string bytes".split()
NAMES = "id _id deleted __deleted user_name username p P name total tags note kind size city".split()
TIMESTAMP = "google.protobuf.Timestamp"


@dataclass
class Field:
    name: str
    number: int
    type: str
    label: str = ""
    oneof: str = ""
    options: str = ""


@dataclass
class Message:
    name: str
    fields: list[Field] = field(default_factory=list)
    nested: list["Message"] = field(default_factory=list)
    statements: list[str] = field(default_factory=list)
    has_nested_first: bool = False

    def all(self) -> Iterator["Message"]:
        yield self
        for inner in self.nested:
            yield from inner.all()

    def text(self, is_proto2: bool) -> str:
        def line(it: Field) -> str:
            label = "" if it.oneof or it.type.startswith("map") else it.label or ("optional" if is_proto2 else "")
            return f"{label} {it.type} {it.name} = {it.number}{it.options};".strip()

        parts = [line(it) for it in self.fields if not it.oneof]
        for oneof in dict.fromkeys(it.oneof for it in self.fields if it.oneof):
            parts.append(f"oneof {oneof} {{ {' '.join(line(it) for it in self.fields if it.oneof == oneof)} }}")
        nested = [it.text(is_proto2) for it in self.nested]
        parts = nested + parts if self.has_nested_first else parts + nested
        return f"message {self.name} {{ {' '.join(parts + self.statements)} }}"


@dataclass
class File:
    is_proto2: bool
    package: str
    messages: list[Message] = field(default_factory=list)
    statements: list[str] = field(default_factory=list)
    has_imports: bool = True

    def text(self) -> str:
        body = "\n".join([it.text(self.is_proto2) for it in self.messages] + self.statements)
        used = [(TIMESTAMP, "google/protobuf/timestamp.proto"), (".Money", "money.proto")]
        imports = "".join(f'import "{path}";\n' for name, path in used if name in body and self.has_imports)
        package = f"package {self.package};\n" if self.package else ""
        return f'syntax = "proto{2 if self.is_proto2 else 3}";\n{package}{imports}{body}\n'


def any_type(random: Random, file: File, message: Message) -> str:
    if random.random() < 0.65:
        return random.choice(SCALARS)
    return random.choice([TIMESTAMP, "common.Money", "Kind", *(it.name for it in file.messages + message.nested * 2)])


def add_field(random: Random, file: File, message: Message) -> None:
    name = random.choice([it for it in NAMES if all(it != other.name for other in message.fields)])
    number = random.choice([it for it in range(1, 12) if all(it != other.number for other in message.fields)])
    made, chance = Field(name, number, any_type(random, file, message)), random.random()
    if chance < 0.15:
        made.type = f"map<{random.choice(['string', 'int32'])}, {made.type}>"
    elif chance < 0.4:
        made.oneof = random.choice(["one", "one", "other"])
    elif chance < 0.7:
        made.label = random.choice(["repeated", "required" if file.is_proto2 else "optional"])
    if random.random() < 0.1:
        made.options = random.choice([" [deprecated = true]", f' [json_name = "j{number}", deprecated = true]'])
    message.fields.append(made)


def change(random: Random, file: File) -> None:
    message = random.choice([it for top in file.messages for it in top.all()])
    one, choice = random.choice(message.fields or [Field("", 0, "")]), random.randrange(22)
    match choice:
        case 0 | 1:
            add_field(random, file, message)
        case 2 | 3:
            message.fields = [it for it in message.fields if it is not one]
        case 4 | 5 | 6:
            one.type = any_type(random, file, message)
        case 7 | 8:
            one.label = random.choice(["", "repeated", "required" if file.is_proto2 else "optional"])
        case 9 | 10 | 11 if not one.type.startswith("map"):
            one.oneof = random.choice(["", "one", "other"])
        case 12:
            for it in message.fields:
                it.oneof = it.oneof and f"new_{it.oneof}"
        case 13:
            one.name = f"renamed{one.number}"
        case 14:
            one.number += 20
        case 15:
            message.fields.reverse()
        case 16:
            message.has_nested_first = not message.has_nested_first
        case 17:
            message.nested = message.nested[1:]
        case 18:
            file.messages.reverse()
        case 19:
            file.package = random.choice(["other", "my-db.public"])
        case 20:
            message.statements.append(random.choice(['reserved 50, 40 to 45; reserved "old";', "option deprecated = true;"]))
        case _:
            slips = ["enum Second { UNKNOWN = 0; }", "enum FromOne { ONE = 1; TWO = 2; }", "service S { rpc Get (A) returns (A); }"]
            file.statements = [*file.statements[:1], random.choice(slips)]
            file.has_imports = random.random() < 0.7


def descriptor(text: str, references: Sequence[Reference] = ()) -> str | None:
    """What Confluent's Python serializer sends for the file, if protoc accepts it."""
    with tempfile.TemporaryDirectory() as directory:
        for name, content in [*references, ("own.proto", text)]:
            Path(directory, name).write_text(content)
        arguments = [f"-I{directory}", f"-I{resources.files('grpc_tools') / '_proto'}", f"-o{directory}/set", "own.proto"]
        errors, nowhere = os.dup(2), os.open(os.devnull, os.O_WRONLY)
        os.dup2(nowhere, 2)
        status = protoc.main(["protoc", *arguments])
        os.dup2(errors, 2)
        os.close(errors)
        os.close(nowhere)
        if status != 0:
            return None
        file = FileDescriptorSet.FromString(Path(directory, "set").read_bytes()).file[0]
    # Generated code has only the JSON names that the file sets.
    pending = list(file.message_type)
    for message in pending:
        pending.extend(message.nested_type)
        for member in message.field:
            if f'"{member.json_name}"' not in text:
                member.ClearField("json_name")
    return base64.b64encode(file.SerializeToString()).decode()


def money(package: str, kind: str) -> Reference:
    return "money.proto", f'syntax = "proto3";\npackage {package};\nmessage Money {{ {kind} cents = 1; }}\n'


def pair(random: Random) -> Case:
    old = File(random.random() < 0.25, random.choice(["", "shop", "shop.v1"]), statements=["enum Kind { UNKNOWN = 0; BIG = 1; }"])
    for name in "AB"[: random.randint(1, 2)]:
        nested = [Message(f"{name}{it}") for it in range(random.choice([0, 0, 1, 2]))]
        old.messages.append(Message(name, nested=nested, has_nested_first=random.random() < 0.5))
    for message in [it for top in old.messages for it in top.all()]:
        for _ in range(random.randint(1, 4 if message in old.messages else 2)):
            add_field(random, old, message)
    new, shared, chance = deepcopy(old), [money("common", "int64")] * 2, random.random()
    for _ in range(random.choice([1, 1, 2]) if chance > 0.2 else 0):
        change(random, new)
    texts = [old.text(), new.text()]
    if 0.15 < chance < 0.22:
        package = random.choice(["common", "moved"])
        shared[1] = money(package, random.choice(["int32", "string"]))
        texts[1] = texts[1].replace("common.Money", f"{package}.Money")
    references = [[it] if ".Money" in text else [] for it, text in zip(shared, texts)]
    if (chance < 0.15 or chance > 0.95) and (compiled := descriptor(texts[1], references[1])):
        return case("PROTOBUF", "protoc", texts[0], compiled, references)
    return case("PROTOBUF", "random", texts[0], texts[1], references)
