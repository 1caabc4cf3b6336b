"""The brokers push the events of orders to a shipping service, which goes down for a while."""

import json
import os
import sys
import time
from pathlib import Path
from typing import Any

from common import records
from common.lab import Lab, check, free_port, kill, run, say, until

STEPS = ["placed", "paid", "packed", "shipped", "delivered"]
OUTAGE_SECONDS = float(os.environ.get("OUTAGE_SECONDS", "5"))


def announce(lab: Lab, orders: range) -> None:
    say(f"The orders {orders[0]} to {orders[-1]} each go through {len(STEPS)} steps.")
    records.write(lab.bootstrap, "orders", ((f"order-{it}", {"order": it, "step": step}) for it in orders for step in STEPS))


def received(lab: Lab) -> list[Any]:
    """Returns the first delivery of each event. A request that is repeated has the same ID."""
    lines = (lab.directory / "received.jsonl").read_text().split("\n")[:-1]
    return list({it["id"]: it for it in map(json.loads, lines)}.values())


def example(lab: Lab) -> None:
    port = free_port()
    url = f"http://127.0.0.1:{port}/orders"
    lab.start_cluster([f"ottla.push.allowed.urls={url}"])
    lab.ottla("topic", "create", "orders", "--partitions", "3")
    order = "key" if lab.has_safeguard else "none"
    secret = lab.ottla("push", "create", "shipping", "--topic", "orders", "--url", url, "--order", order)
    (lab.directory / "secret.txt").write_text(secret)
    (lab.directory / "received.jsonl").touch()
    service = [sys.executable, str(Path(__file__).with_name("receiver.py")), str(port)]
    receiver = lab.start(service, cwd=lab.directory)

    announce(lab, range(50))
    until("the first events have arrived", lambda: len(received(lab)) == 50 * len(STEPS))
    say(f"The shipping service goes down for {OUTAGE_SECONDS:.0f} seconds.")
    kill(receiver)
    announce(lab, range(50, 200))
    time.sleep(OUTAGE_SECONDS)
    say(lab.ottla("job", "describe", "shipping").rstrip())
    lab.halfway("orders")
    lab.start(service, cwd=lab.directory)
    until("all events have arrived", lambda: len(received(lab)) == 200 * len(STEPS))

    events = received(lab)
    check(not (lab.directory / "unverified").exists(), f"all {len(events)} events have arrived with a valid signature")
    disordered = [order for order in range(200) if [it["step"] for it in events if it["order"] == order] != STEPS]
    check(not disordered, "the steps of each order have arrived in sequence", f"not so for {len(disordered)} orders")
    check(not records.read(lab.bootstrap, "dlq.shipping"), "the outage has caused no dead letter")


if __name__ == "__main__":
    run(example, safeguard="ordering by key")
