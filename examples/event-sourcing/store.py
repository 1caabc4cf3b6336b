"""An event store for the stock of each product. The events are the data, and the stock is computed from them."""

import json
from dataclasses import asdict, dataclass
from typing import Any, Iterator

from confluent_kafka import KafkaError, KafkaException, Producer, murmur2

from common import lookups, records

EVENTS = "stock.events"
SNAPSHOTS = "stock.snapshots"
PARTITIONS = 3
EVENTS_PER_SNAPSHOT = 4


@dataclass(frozen=True)
class Stock:
    left: int = 0
    # The offset of the last event that this state includes.
    offset: int = -1

    def after(self, record: dict[str, Any]) -> "Stock":
        event = upcast(record["value"])
        change = {"received": +1, "sold": -1}[event["type"]] * event["quantity"]
        return Stock(self.left + change, record["offset"])


def upcast(event: dict[str, Any]) -> dict[str, Any]:
    """Stored events never change, so readers convert them. In version 1, each event was about a single item."""
    return {**event, "version": 2, "quantity": 1} if event["version"] == 1 else event


def partition_of(product: str) -> int:
    return murmur2(product.encode(), PARTITIONS)


class Store:
    """Each thread needs its own, because a conflict fails all records in the producer's batch."""

    def __init__(self, bootstrap: str, http: str) -> None:
        self.producer = Producer({**records.producer_settings(bootstrap), "linger.ms": 0})
        self.http = http

    def append(self, product: str, event: dict[str, Any], expected: int | None) -> bool:
        """Appends the event, unless the product has an event after the expected offset."""
        headers = {} if expected is None else {"ottla-expected-key-offset": str(expected)}
        try:
            records.deliver(self.producer, EVENTS, product, json.dumps(event).encode(), headers)
            return True
        except KafkaException as failure:
            if failure.args[0].code() == KafkaError.INVALID_UPDATE_VERSION:
                return False
            raise

    def load(self, product: str) -> Stock:
        """Applies the events since the last snapshot, and saves a new snapshot if there were many."""
        stock = self.snapshot(product)
        events = list(self.events(product, after=stock.offset))
        for record in events:
            stock = stock.after(record)
        if len(events) >= EVENTS_PER_SNAPSHOT:
            records.deliver(self.producer, SNAPSHOTS, product, json.dumps(asdict(stock)).encode())
        return stock

    def snapshot(self, product: str) -> Stock:
        return Stock(**lookups.newest(self.http, SNAPSHOTS, product) or {})

    def replay(self, product: str, until_ms: float = float("inf")) -> Stock:
        """Rebuilds the state at a time from the events alone."""
        stock = Stock()
        for record in self.events(product, after=-1):
            if record["timestamp"] > until_ms:
                break
            stock = stock.after(record)
        return stock

    def events(self, product: str, after: int) -> Iterator[dict[str, Any]]:
        """One request returns up to 1,000 events, however many other products the partition has."""
        more = True
        while more:
            [page] = lookups.look_up(self.http, EVENTS, product, history="true", after=after, partitioner="murmur2")
            yield from page["records"]
            after, more = page["read_through"], page["more"]
