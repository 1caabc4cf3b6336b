"""Ten minutes in the shop: its events, and the answer to each query, computed directly."""

import random
import time
from collections import Counter
from dataclasses import dataclass
from typing import Any, Mapping

PRICES = {"tea": 4, "coffee": 7, "teapot": 25}
CUSTOMERS = ["ann", "bob", "cy", "dee", "eve", "finn"]
DELAY_MAX_SECONDS = 20


@dataclass
class Event:
    topic: str
    time: int  # when it happened, in seconds since 1970
    value: dict[str, Any]


def events(start: int) -> list[Event]:
    """Returns the events in the order of their arrival, which is up to 20 seconds after they happened."""
    dice = random.Random(1)
    # Gus buys a voucher and orders nothing, and Finn never pays. That is where the three joins differ.
    happened = [Event("payments", start, {"order_id": 0, "customer": "gus", "amount": 50})]
    for number, second in enumerate(sorted(dice.sample(range(600), 120)), start=1):
        product, quantity = dice.choice(list(PRICES)), dice.randint(1, 5)
        ids = {"order_id": number, "customer": dice.choice(CUSTOMERS)}
        order = {**ids, "product": product, "quantity": quantity, "price": PRICES[product]}
        happened.append(Event("orders", start + second, order))
        if ids["customer"] != "finn" and dice.random() < 0.8:
            payment = {**ids, "amount": quantity * PRICES[product]}
            happened.append(Event("payments", start + second + dice.randint(1, 90), payment))
    return sorted(happened, key=lambda it: it.time + dice.uniform(0, DELAY_MAX_SECONDS))


def answers(events: list[Event]) -> dict[str, Mapping[str, int]]:
    """Returns the rows of each query."""
    orders = {str(it.value["order_id"]): it for it in events if it.topic == "orders"}
    payments = {str(it.value["order_id"]): it for it in events if it.topic == "payments"}
    totals = {key: it.value["quantity"] * it.value["price"] for key, it in orders.items()}
    sold, ordered, paid = Counter[str](), Counter[str](), Counter[str]()
    for key, order in orders.items():
        sold[order.value["product"]] += order.value["quantity"]
        ordered[order.value["customer"]] += totals[key]
    for payment in payments.values():
        paid[payment.value["customer"]] += payment.value["amount"]
    paid_in_time = [it for it in orders.keys() & payments.keys() if payments[it].time - orders[it].time <= 60]

    tumbling, hopping, sliding, sessions = Counter[str](), Counter[str](), Counter[str](), Counter[str]()
    for customer in ordered:
        times = sorted(it.time for it in orders.values() if it.value["customer"] == customer)
        visits: list[list[int]] = []
        for at in times:
            tumbling[label(customer, at - at % 60, at - at % 60 + 60)] += 1
            for start in (at - at % 30 - 30, at - at % 30):
                hopping[label(customer, start, start + 60)] += 1
            sliding[label(customer, at - 60, at)] = sum(at - 60 <= it <= at for it in times)
            if not visits or at - visits[-1][-1] > 30:
                visits.append([])
            visits[-1].append(at)
        sessions.update({label(customer, it[0], it[-1]): len(it) for it in visits})

    return {
        "filter": {key: it.value["quantity"] for key, it in orders.items() if it.value["quantity"] >= 4},
        "transform": totals,
        "aggregate": sold,
        "inner-join": {it: ordered[it] - paid[it] for it in ordered.keys() & paid.keys()},
        "left-join": {it: ordered[it] - paid[it] for it in ordered},
        "outer-join": {it: ordered[it] - paid[it] for it in ordered.keys() | paid.keys()},
        "windowed-join": {key: payments[key].value["amount"] for key in paid_in_time},
        "tumbling-window": tumbling,
        "hopping-window": hopping,
        "sliding-window": sliding,
        "session-window": sessions,
        "global-window": {"shop": sum(totals.values())},
    }


def label(customer: str, start: int, end: int) -> str:
    return customer + " " + "-".join(time.strftime("%H:%M:%S", time.gmtime(it)) for it in (start, end))
