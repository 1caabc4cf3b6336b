"""Usage: application.py BROKERS STATE_DIRECTORY. Counts the orders of each customer, until SIGTERM."""

import sys

from quixstreams import Application, State


def count(order: object, state: State[str, int]) -> int:
    total = state.get("orders", 0) + 1
    state.set("orders", total)
    return total


application = Application(
    broker_address=sys.argv[1],
    state_dir=sys.argv[2],
    consumer_group="counters",
    auto_offset_reset="earliest",
    processing_guarantee="exactly-once",
    # Each run spans several transactions.
    commit_every=25,
    commit_interval=1,
)
orders = application.dataframe(application.topic("orders"))
orders.group_by("customer").apply(count, stateful=True).to_topic(application.topic("counts"))
application.run()
