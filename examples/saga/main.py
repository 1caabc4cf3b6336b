"""An order needs a reservation and a payment from two other services. If it cannot get both, it keeps neither."""

from typing import Any

from common import records, workers
from common.lab import Lab, check, run, say, until

SERVICES = ["orders", "stock", "payments"]
FINAL = ("completed", "compensated")
# The number of teapots and the card of each order.
WISHES = [(1, "good"), (2, "good"), (1, "expired"), (2, "silent"), (50, "good"), (1, "good"), (3, "good")]
ORDERS: dict[str, dict[str, Any]] = {
    f"order-{number}": {"teapots": teapots, "cents": teapots * 2500, "card": card}
    for number, (teapots, card) in enumerate(WISHES, start=1)
}


def latest(lab: Lab, topic: str) -> dict[str, Any]:
    return {records.key(it): records.value(it) for it in records.read(lab.bootstrap, topic)}


def place(lab: Lab, keys: list[str]) -> None:
    for key in keys:
        say(f"A customer places {key}: {ORDERS[key]}")
    records.write(lab.bootstrap, "orders.inbox", [(key, {"type": "placed", "order": ORDERS[key]}) for key in keys])


def has_settled(lab: Lab) -> bool:
    """Whether each order has ended, or waits for a silent bank without a timeout and so will never end."""
    sagas = latest(lab, "orders.state")
    unfinished = [key for key in ORDERS if key not in sagas or sagas[key]["step"] not in FINAL]
    if any(ORDERS[key]["card"] != "silent" for key in unfinished):
        return False
    paid, timeouts = latest(lab, "payments.state"), latest(lab, "orders.timeouts")
    return all(paid.get(key) and key not in timeouts for key in unfinished)


def example(lab: Lab) -> None:
    lab.start_cluster()
    lab.ottla("topic", "create", *(f"{it}.inbox" for it in SERVICES))
    lab.ottla("topic", "create", *(f"{it}.state" for it in SERVICES), "-c", "cleanup.policy=compact")
    lab.ottla("topic", "create", "orders.timeouts",
              "-c", "ottla.forward.to=orders.inbox", "-c", "ottla.forward.by.key=true")
    for service in SERVICES:
        workers.start(lab, "services.py", service, "with-timeout" if lab.has_safeguard else "without-timeout")

    place(lab, list(ORDERS)[:4])
    until("the payments service has done something", lambda: latest(lab, "payments.state"))
    lab.halfway("orders.timeouts")
    place(lab, list(ORDERS)[4:])
    until("no order can make progress", lambda: has_settled(lab))

    sagas, held, paid = (latest(lab, f"{it}.state") for it in SERVICES)
    has = {key: (held.get(key, 0), paid.get(key, 0)) for key in ORDERS}
    say(f"{'ORDER':9}{'STEP':13}{'TEAPOTS':>7}{'CENTS':>7}  MESSAGES")
    for key, (teapots, cents) in has.items():
        say(f"{key:9}{sagas[key]['step']:13}{teapots:7}{cents:7}  {', '.join(sagas[key]['messages'])}")

    stuck = {key: saga["step"] for key, saga in sagas.items() if saga["step"] not in FINAL}
    check(not stuck, "each order is completed or compensated", stuck)
    completed = [key for key in ORDERS if sagas[key]["step"] == "completed"]
    wrong = [key for key in completed if has[key] != (ORDERS[key]["teapots"], ORDERS[key]["cents"])]
    check(not wrong, "each completed order holds its teapots and has paid once", wrong)
    wrong = [key for key in ORDERS if key not in completed and has[key] != (0, 0)]
    check(not wrong, "each compensated order holds nothing and has paid nothing", wrong)


if __name__ == "__main__":
    run(example, safeguard="the timeout")
