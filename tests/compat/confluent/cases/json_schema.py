"""Random JSON schemas of all drafts, each with a changed one."""

import json
from collections.abc import Iterator
from copy import deepcopy
from random import Random
from typing import Any

from .common import Case, case, with_shuffled_keys

DRAFT_4 = "http://json-schema.org/draft-04/schema#"
MODERN = [f"https://json-schema.org/draft/{it}/schema" for it in ["2019-09", "2020-12"]]
DRAFTS = [None, None, DRAFT_4, *(f"http://json-schema.org/draft-0{it}/schema#" for it in "677"), "urn:acme:meta"]
PATTERNS = [
    *["^a", "^[a-z]+$", r"^\d{3}$", r"^(?!\s*$).+", r"^(?=.*\d)\w+$", r"^(a)\1$", r"^[\w-\.]+@\w+$", r"\p{Alnum}+"],
    *[r"\Qa.b\E", r"\Aab\Z", r"^[\uD800-\uDBFF][\uDC00-\uDFFF]$", r"^\_\-\/\@$", r"(?<!x)y", r"^\p{L}+$"],
]
TYPES = ["string", "integer", "number", "boolean", "null", "object", "array"]
KEYWORDS = {
    "string": ["minLength", "maxLength", "pattern", "format", "enum"],
    "integer": ["minimum", "maximum", "multipleOf", "exclusiveMinimum"],
    "number": ["minimum", "maximum", "multipleOf", "exclusiveMaximum"],
    "boolean": ["default"],
    "null": ["title"],
    "object": ["properties", "required", "additionalProperties"] * 3
    + ["patternProperties", "minProperties", "maxProperties", "dependencies", "unevaluatedProperties"],
    "array": ["items", "items", "tuple", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains", "unevaluatedItems"],
}
ANYWHERE = ["default", "description", "const", "not", "if", "anyOf", "oneOf", "allOf"]
# People write these, although the meta-schemas do not allow them.
SLIPS = [("examples", "a"), ("required", []), ("required", ["a", "a"]), ("$id", "#/properties/a"), ("$comment", 1)]
MISTAKES = [("type", "text"), ("minLength", "1"), ("required", True), ("pattern", "("), ("properties", []), ("$ref", "#/no")]


class Generator:
    def __init__(self, random: Random) -> None:
        self.random = random
        self.draft = random.choice(DRAFTS + MODERN + MODERN[1:] * 2)
        self.is_modern = self.draft in MODERN
        self.bucket = "$defs" if self.is_modern else "definitions"
        self.targets: list[str] = []

    def schema(self, depth: int, kind: str | None = None) -> dict[str, Any]:
        random, chance = self.random, self.random.random()
        if kind is None and chance < 0.15 and self.targets:
            return {"$ref": random.choice(self.targets)}
        made: dict[str, Any] = {}
        if kind is None and chance > 0.88 and depth:
            self.set(made, random.choice(["anyOf", "anyOf", "oneOf", "allOf"]), depth)
            return made
        kind = kind or random.choice(TYPES[:3] + (TYPES + TYPES[5:] if depth else TYPES[:5]))
        if random.random() < 0.95:
            made["type"] = [kind, "null"] if kind != "null" and random.random() < 0.12 else kind
        if kind == "object":
            self.set(made, "properties", depth)
        for _ in range(random.randint(0, 2)):
            self.set(made, random.choice(KEYWORDS[kind] if random.random() < 0.95 else ANYWHERE), depth)
        return made

    def set(self, schema: dict[str, Any], keyword: str, depth: int) -> None:
        random, inner = self.random, max(depth - 1, 0)
        match keyword:
            case "properties":
                names = random.sample("abcd", random.randint(1, 2))
                schema.setdefault(keyword, {}).update({it: self.schema(inner) for it in names})
            case "required":
                schema[keyword] = random.sample("abcd", random.randint(1, 2))
            case "additionalItems" if self.is_modern:
                schema["items"] = random.choice([False, self.schema(0)])
            case "additionalProperties" | "additionalItems" | "unevaluatedProperties" | "unevaluatedItems":
                schema[keyword] = random.choice([False, False, True, {}, self.schema(0)])
            case "patternProperties":
                schema[keyword] = {random.choice(["^a", "^[bc]$", "^(?!a)"]): self.schema(0)}
            case "dependencies" if random.random() < 0.5:
                schema["dependentRequired" if self.is_modern else keyword] = {"a": random.sample("bcd", random.randint(1, 2))}
            case "dependencies":
                schema["dependentSchemas" if self.is_modern else keyword] = {"a": self.schema(0, "object")}
            case "items" | "not" | "if":
                schema[keyword] = self.schema(inner)
            case "contains":
                schema.update({keyword: self.schema(0), random.choice(["minContains", "maxContains"]): random.randint(1, 3)})
            case "tuple":
                items = schema.setdefault("prefixItems" if self.is_modern else "items", [])
                if isinstance(items, list):
                    items[random.randint(0, 2) :] = [self.schema(0)]
            case "anyOf" | "oneOf" | "allOf":
                schema[keyword] = [self.schema(inner) for _ in range(random.randint(1, 3))]
            case "enum":
                schema[keyword] = random.sample("xyz", random.randint(1, 3))
            case "pattern":
                schema[keyword] = random.choice(PATTERNS)
            case "format":
                schema[keyword] = random.choice(["date-time", "email", "own"])
            case "default" | "const" | "title" | "description":
                schema[keyword] = random.choice("xy")
            case "uniqueItems":
                schema[keyword] = random.random() < 0.7
            case "exclusiveMinimum" | "exclusiveMaximum" if self.draft == DRAFT_4:
                schema.update({keyword: True, keyword[9:].lower(): random.randint(1, 4)})
            case _:
                schema[keyword] = random.choice([1, 2, 4, 6])

    def change(self, root: dict[str, Any]) -> None:
        random = self.random
        part, chance = random.choice(list(subschemas(root))), random.random()
        own = [it for it in part if it not in ["$schema", self.bucket]]
        kind = part.get("type", "object")
        collections = [part[it] for it in own if isinstance(part[it], (list, dict)) and len(part[it]) > 1]
        if chance < 0.05:
            part.update([deepcopy(random.choice(SLIPS if chance < 0.035 else MISTAKES))])
        elif chance < 0.2 and own:
            del part[random.choice(own)]
        elif chance < 0.35 and collections:
            some = random.choice(collections)
            del some[random.choice(list(some)) if isinstance(some, dict) else -1]
        elif chance < 0.45:
            part["type"] = random.choice([*TYPES, ["integer", "null"], ["string", "null"]])
        elif chance < 0.52:
            moved = {it: part.pop(it) for it in own}
            part[random.choice(["anyOf", "oneOf", "allOf"])] = [moved, {"type": "null"}][: random.randint(1, 2)]
        else:
            usual = KEYWORDS.get(kind[0] if isinstance(kind, list) else kind, ANYWHERE)
            present = [it for it in own if it in usual + ANYWHERE]
            keyword = random.choice(present if present and chance < 0.7 else usual if chance < 0.95 else ANYWHERE)
            if keyword != "properties" or isinstance(part.get(keyword, {}), dict):
                self.set(part, keyword, 1)


def subschemas(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, list):
        for item in value:
            yield from subschemas(item)
    elif isinstance(value, dict):
        yield value
        for keyword, inner in value.items():
            is_named = keyword in ["properties", "patternProperties", "definitions", "$defs"] or keyword.startswith("depend")
            yield from subschemas(list(inner.values()) if is_named and isinstance(inner, dict) else inner)


def pair(random: Random) -> Case:
    generator = Generator(random)
    head = {"$schema": generator.draft} if generator.draft else {}
    names = random.sample(["Item", "Item2", "Größe", "Page[User]"], random.choice([0, 0, 1, 2]))
    shared = {**head, **generator.schema(1, "object")} if random.random() < 0.1 else None
    generator.targets = [f"#/{generator.bucket}/{it}" for it in names] + ["shared.json"] * (3 if shared else 0)
    old = {**head, **generator.schema(2, "object" if random.random() < 0.7 else random.choice(TYPES))}
    if names:
        old[generator.bucket] = {it: generator.schema(1, random.choice(["object", "string"])) for it in names}
    new, new_shared = deepcopy(old), deepcopy(shared)
    for _ in range(random.choice([0, 1, 1, 1, 1, 1, 2])):
        if new_shared and random.random() < 0.3:
            generator.targets = []
            generator.change(new_shared)
        else:
            generator.change(new)
    if random.random() < 0.1:
        new = with_shuffled_keys(random, new)
    references = [[("shared.json", json.dumps(it))] if it else [] for it in [shared, new_shared]]
    return case("JSON", "random", json.dumps(old), json.dumps(new), references)
