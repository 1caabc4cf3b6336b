"""Four checkouts compete for the same teapots, whose stock is a log of events."""

import threading
import time
from multiprocessing.pool import ThreadPool

from store import EVENTS, PARTITIONS, SNAPSHOTS, Store, partition_of

from common.lab import Lab, check, run, say

PRODUCT = "teapot"
CHECKOUTS = 4
QUANTITY = 2
DELIVERIES = [10, 0, 12, 1]


def sell(name: str, store: Store, rush: threading.Barrier, has_safeguard: bool) -> int:
    """Loads the state, decides, and appends the decision. Returns the number of items sold."""
    stock = store.load(PRODUCT)
    # All checkouts read before any of them writes. In a real shop, this happens only now and then.
    rush.wait(timeout=120)
    conflicts = 0
    while stock.left >= QUANTITY:
        event = {"version": 2, "type": "sold", "quantity": QUANTITY}
        if store.append(PRODUCT, event, expected=stock.offset if has_safeguard else None):
            say(f"  {name} sees {stock.left} and sells {QUANTITY} (conflicts: {conflicts})")
            return QUANTITY
        conflicts += 1
        stock = store.load(PRODUCT)
    say(f"  {name} sees {stock.left} and refuses (conflicts: {conflicts})")
    return 0


def quiet_moment_ms() -> float:
    """Returns a time that is after all events so far, and before all later ones."""
    time.sleep(0.1)
    moment = time.time() * 1000
    time.sleep(0.1)
    return moment


def example(lab: Lab) -> None:
    lab.start_cluster()
    lab.ottla("topic", "create", EVENTS, "-p", str(PARTITIONS), "-c", "ottla.expected.offsets=strict",
              "-c", "ottla.key.index=history", "-c", "retention.ms=-1", "-c", "message.timestamp.type=LogAppendTime")
    lab.ottla("topic", "create", SNAPSHOTS, "-p", str(PARTITIONS), "-c", "cleanup.policy=compact", "-c", "ottla.key.index=latest")
    warehouse = Store(lab.bootstrap, lab.registry)
    checkouts = [Store(lab.bootstrap, lab.registry) for _ in range(CHECKOUTS)]
    rush = threading.Barrier(CHECKOUTS)

    say("An old program receives 5 teapots and sells 2, with one event of version 1 for each item.")
    for kind in ["received"] * 5 + ["sold"] * 2:
        warehouse.append(PRODUCT, {"version": 1, "type": kind}, expected=None)

    # The shelf is counted apart from the log, so that the checks have something to compare the log with.
    shelf = 3
    history = {quiet_moment_ms(): shelf}
    for day, delivery in enumerate(DELIVERIES, start=1):
        if delivery:
            # A delivery is valid in any state, so it needs no condition.
            warehouse.append(PRODUCT, {"version": 2, "type": "received", "quantity": delivery}, expected=None)
            shelf += delivery
        say(f"Day {day}: the delivery is {delivery}, and the stock is {shelf}.")
        with ThreadPool(CHECKOUTS) as threads:
            arguments = [(f"checkout {n}", store, rush, lab.has_safeguard) for n, store in enumerate(checkouts, 1)]
            sales = threads.starmap_async(sell, arguments)
            if day == 3:
                lab.halfway(EVENTS, partition_of(PRODUCT))
            shelf -= sum(sales.get())
        history[quiet_moment_ms()] = shelf

    counted = list(history.values())
    check(min(counted) >= 0, "the checkouts never oversell", f"the stock was {counted}")
    rebuilt = [warehouse.replay(PRODUCT, moment).left for moment in history]
    check(rebuilt == counted, f"the events give the stock at each past time, {counted}", rebuilt)
    snapshot, loaded, replayed = warehouse.snapshot(PRODUCT), warehouse.load(PRODUCT), warehouse.replay(PRODUCT)
    check(snapshot.offset >= 0 and loaded == replayed,
          f"the snapshot at offset {snapshot.offset} and the later events give the same state as all events",
          f"{loaded} and {replayed}")


if __name__ == "__main__":
    run(example, safeguard="expected offsets")
