"""What the generators of all languages share."""

from collections.abc import Iterator, Sequence
from random import Random
from typing import Any

Case = dict[str, Any]
Reference = tuple[str, str]


def case(
    language: str, source: str, old: str, new: str, references: Sequence[Sequence[Reference]] = ((), ())
) -> Case:
    sides = [{"text": text, "references": own} for text, own in zip([old, new], references)]
    return {"type": language, "source": source, "old": sides[0], "new": sides[1]}


def objects_in(value: Any) -> Iterator[dict[str, Any]]:
    if isinstance(value, dict):
        yield value
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            yield from objects_in(item)


def with_shuffled_keys(random: Random, value: Any) -> Any:
    if isinstance(value, dict):
        return {key: with_shuffled_keys(random, value[key]) for key in random.sample(list(value), len(value))}
    return [with_shuffled_keys(random, it) for it in value] if isinstance(value, list) else value
