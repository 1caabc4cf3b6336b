"""Orders are written to a topic, and queries are answered by a projection in SQLite, or by one that the brokers keep."""

import contextlib
import sqlite3
from functools import partial

from common import lookups, records, workers
from common.lab import Lab, check, run, say, until

CUSTOMERS = ["ann", "bob", "cho", "dev", "eve", "fay", "gus"]


def place_orders(lab: Lab, ids: range) -> None:
    say(f"Customers place the orders {ids[0]} to {ids[-1]}.")
    orders = [(CUSTOMERS[it % len(CUSTOMERS)], {"id": it, "cents": 500 + it * 37 % 2000}) for it in ids]
    records.write(lab.bootstrap, "orders", orders)


def project(lab: Lab, topic: str, database: str) -> None:
    say(f"The projector reads {topic} into {database}.")
    workers.finish(workers.start(lab, "projector.py", topic, database, "database" if lab.has_safeguard else "group"))


def totals_of(lab: Lab, topic: str) -> dict[str, tuple[int, int]]:
    """Computes the orders and the cents of each customer directly from the topic."""
    totals: dict[str, tuple[int, int]] = {}
    for record in records.read(lab.bootstrap, topic):
        orders, cents = totals.get(records.key(record), (0, 0))
        totals[records.key(record)] = (orders + 1, cents + records.value(record)["cents"])
    return totals


def compare(lab: Lab, topic: str, database: str, claim: str) -> None:
    totals = totals_of(lab, topic)
    with contextlib.closing(sqlite3.connect(lab.directory / database)) as connection:
        rows = {name: (orders, cents) for name, orders, cents in connection.execute("SELECT * FROM customers")}
    in_rows, in_log = (sum(orders for orders, _ in it.values()) for it in (rows, totals))
    check(rows == totals, f"{claim} ({in_log} orders)", f"{database} counts {in_rows}")


def compare_lookups(lab: Lab, claim: str) -> None:
    """The function lags a little, so this waits until it has counted each customer's orders."""
    def totals(customer: str, orders: int) -> tuple[int, int] | None:
        state = lookups.newest(lab.registry, "customers", customer)
        return (state["orders"], state["cents"]) if state and state["orders"] >= orders else None

    expected = totals_of(lab, "orders")
    found = {name: until(f"the orders of {name} are counted", partial(totals, name, orders)) for name, (orders, _) in expected.items()}
    check(found == expected, claim, found)


def example(lab: Lab) -> None:
    lab.start_cluster()
    lab.ottla("topic", "create", "orders", "-p", "3", "-c", "retention.ms=-1")
    # A read model that only changes the key needs no database: a function writes it to a topic with an index.
    lab.ottla("topic", "create", "orders.by-id", "-p", "3", "-c", "cleanup.policy=compact", "-c", "ottla.key.index=latest")
    lab.ottla("function", "create", "by-id", "--topic", "orders", "--to", "orders.by-id", "--from", "earliest",
              "--jq", ".value.customer = .key | .key = (.value.id | tostring)")
    # Nor do the totals of each customer: a stateful function keeps them in its target.
    lab.ottla("function", "create", "customers", "--topic", "orders", "--to", "customers", "--stateful",
              "--jq", ".value = {orders: ((.previous.orders // 0) + 1), cents: ((.previous.cents // 0) + .value.cents)}")

    place_orders(lab, range(1, 101))
    project(lab, "orders", "live.db")
    compare(lab, "orders", "live.db", "after two crashes, the projection equals the log")

    # A clone stands still while the shop goes on, so every replay of it has the same input.
    lab.ottla("topic", "clone", "orders", "orders.replay")
    lab.halfway("orders")
    place_orders(lab, range(101, 151))
    project(lab, "orders.replay", "rebuilt.db")
    compare(lab, "orders.replay", "rebuilt.db", "the replayed projection equals the clone")
    compare(lab, "orders.replay", "live.db", "the live projection had the same rows at that point")

    # A clone has the offsets of its source, so the offsets in rebuilt.db are valid for both topics.
    project(lab, "orders", "rebuilt.db")
    compare(lab, "orders", "rebuilt.db", "the replayed projection catches up with the log")

    def customer_of(order: int) -> str:
        return str(until(f"order {order} can be looked up", lambda: lookups.newest(lab.registry, "orders.by-id", str(order)))["customer"])

    wrong = [it for it in range(1, 151) if customer_of(it) != CUSTOMERS[it % len(CUSTOMERS)]]
    check(not wrong, "one request finds each order by its ID", wrong)

    compare_lookups(lab, "the totals of the stateful function equal the log")
    lab.ottla("function", "rebuild", "customers", "--yes")
    compare_lookups(lab, "they are the same after a rebuild")


if __name__ == "__main__":
    run(example, safeguard="offsets that are stored with the rows")
