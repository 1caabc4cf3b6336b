"""The aggregate and the tumbling window without a stream processor: one function sets the key, and a stateful one adds up."""

import json

from common.lab import Lab

# For each query, the program that chooses the row, and the program that updates it.
PROGRAMS = {
    "aggregate": (".key = .value.product", ".value = (.previous // 0) + .value.quantity"),
    "tumbling-window": (
        '(.timestamp / 60000 | floor * 60) as $start | .key += " " + ([$start, $start + 60 | strftime("%H:%M:%S")] | join("-"))',
        ".value = (.previous // 0) + 1",
    ),
}


def create(lab: Lab, partitions: int) -> None:
    for query, (choose_row, update_row) in PROGRAMS.items():
        keyed = f"{query}.keyed"
        lab.ottla("topic", "create", keyed, "--partitions", str(partitions))
        # The heartbeats have no key, and a function does not need them.
        lab.ottla("function", "create", keyed, "--topic", "orders", "--to", keyed, "--jq", f"select(.key) | {choose_row}")
        lab.ottla("function", "create", query, "--topic", keyed, "--to", query, "--stateful", "--jq", update_row)


def results(lab: Lab) -> dict[str, dict[str, int]]:
    """Returns the latest value of each row."""

    def rows(query: str) -> dict[str, int]:
        lines = lab.ottla("consume", query, "--from=earliest", "--exit-at-end", "--json", quiet=True).splitlines()
        return {it["key"]: int(it["value"]) for it in map(json.loads, lines)}

    return {query: rows(query) for query in PROGRAMS}
