"""A jq program in the brokers masks card numbers and routes orders to the teams of their regions."""

import json
from pathlib import Path

from common import records
from common.lab import Lab, check, run, say, until

REGIONS = ["eu", "us"]
# This order has a region without a topic.
MISROUTED = 700


def place(lab: Lab, numbers: range) -> None:
    say(f"The shop places the orders {numbers[0]} to {numbers[-1]}. Every tenth is a test.")
    orders = (
        {"id": it, "region": "mars" if it == MISROUTED else REGIONS[it % 2], "card": f"4242{it:012}", "test": it % 10 == 9}
        for it in numbers
    )
    records.write(lab.bootstrap, "orders", ((f"order-{it['id']}", it) for it in orders))


def is_settled(lab: Lab) -> bool:
    partitions = json.loads(lab.ottla("job", "describe", "route", "--json", quiet=True))["partitions"]
    return all(it["pending_records"] == 0 or it["rejected_offset"] is not None for it in partitions)


def example(lab: Lab) -> None:
    lab.start_cluster()
    targets = [f"orders.{it}" for it in REGIONS]
    lab.ottla("topic", "create", "orders", *targets, "--partitions", "3")
    program = str(Path(__file__).with_name("route.jq"))
    safeguard = ["--dead-letters", "dlq.route"] if lab.has_safeguard else []
    lab.ottla("function", "create", "route", "--topic", "orders", "--to", ",".join(targets), "--jq-file", program, *safeguard)

    place(lab, range(500))
    lab.halfway("orders")
    place(lab, range(500, 1000))
    until("the function has done all that it can", lambda: is_settled(lab))
    say(lab.ottla("job", "describe", "route").rstrip())

    for remainder, target in enumerate(targets):
        orders = [records.value(it) for it in records.read(lab.bootstrap, target)]
        expected = [it for it in range(remainder, 1000, 2) if it % 10 != 9 and it != MISROUTED]
        found = sorted(it["id"] for it in orders)
        check(found == expected, f"{target} has each of its orders once", f"it has {len(found)} of {len(expected)}")
        check(all(it["card"] == f"****{it['id']:04}" for it in orders), f"no card number is visible in {target}")
    say(lab.ottla("group", "dead-letters", "list", "ottla.job.route").rstrip())
    dead = [records.key(it) for it in records.read(lab.bootstrap, "dlq.route")]
    check(dead == [f"order-{MISROUTED}"], "the order from an unknown region is a dead letter", dead)


if __name__ == "__main__":
    run(example, safeguard="a dead-letter topic")
