"""The three services. Each reads the topic NAME.inbox, and keeps its state for each order in NAME.state."""

import json
import sys
from typing import Any, Callable

from confluent_kafka import Consumer, Producer, TopicPartition

from common import records
from common.workers import crash_once

TEAPOTS = 12
TIMEOUT_MS = 5000

# For each step of an order and each message: the next step, and the command that begins it.
SAGA: dict[tuple[str, str], tuple[str, tuple[str, str] | None]] = {
    ("new", "placed"): ("reserving", ("stock.inbox", "reserve")),
    ("reserving", "reserved"): ("charging", ("payments.inbox", "charge")),
    ("charging", "charged"): ("completed", None),
    ("reserving", "sold out"): ("compensated", None),
    ("charging", "declined"): ("releasing", ("stock.inbox", "release")),
    # After a timeout, nobody knows whether the card has been charged, so it is refunded in any case.
    ("charging", "timeout"): ("refunding", ("payments.inbox", "refund")),
    ("refunding", "refunded"): ("releasing", ("stock.inbox", "release")),
    ("releasing", "released"): ("compensated", None),
}


class Service:
    def __init__(self, bootstrap: str, name: str, has_timeout: bool) -> None:
        self.name = name
        self.has_timeout = has_timeout
        self.producer = Producer({**records.producer_settings(bootstrap), "transactional.id": name})
        # This ends the transaction that a crashed instance has left open, so it must come before the state is read.
        self.producer.init_transactions()
        self.state = {records.key(it): records.value(it) for it in records.read(bootstrap, f"{name}.state")}
        self.consumer = Consumer({
            **records.settings(bootstrap),
            "group.id": name,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
        })
        self.consumer.assign([TopicPartition(f"{name}.inbox", 0)])

    def serve(self, handle: Callable[["Service", str, str, dict[str, Any]], None]) -> None:
        """Commits the new state, the messages and the inbox's offset together. Any error restarts the process."""
        while True:
            if not (batch := self.consumer.consume(100, timeout=0.05)):
                continue
            self.producer.begin_transaction()
            for record in batch:
                message = records.value(record)
                handle(self, records.key(record), message["type"], message["order"])
            if "order-2" in map(records.key, batch):
                self.producer.flush()
                crash_once(f"  The {self.name} service crashes in the middle of a transaction.")
            position = self.consumer.position(self.consumer.assignment())
            self.producer.send_offsets_to_transaction(position, self.consumer.consumer_group_metadata())
            self.producer.commit_transaction()

    def save(self, key: str, state: Any) -> None:
        self.state[key] = state
        self.producer.produce(f"{self.name}.state", json.dumps(state), key)

    def send(self, topic: str, key: str, kind: str, order: dict[str, Any], delay_ms: int = 0) -> None:
        headers: dict[str, Any] = {"ottla-delay-ms": str(delay_ms)} if delay_ms else {}
        self.producer.produce(topic, json.dumps({"type": kind, "order": order}), key, headers=headers)


def orders(service: Service, key: str, kind: str, order: dict[str, Any]) -> None:
    saga = service.state.get(key, {"step": "new", "messages": []})
    if (saga["step"], kind) not in SAGA:
        return  # An answer came after the timeout, or the timeout after the answer.
    step, command = SAGA[saga["step"], kind]
    service.save(key, {"step": step, "messages": [*saga["messages"], kind]})
    if command:
        service.send(command[0], key, command[1], order)
    if step == "charging" and service.has_timeout:
        service.send("orders.timeouts", key, "timeout", order, delay_ms=TIMEOUT_MS)
    if kind in ("charged", "declined"):
        service.producer.produce("orders.timeouts", None, key)  # A null value cancels the timeout.


def stock(service: Service, key: str, kind: str, order: dict[str, Any]) -> None:
    """The state is the number of teapots that each order holds."""
    if kind == "release":
        service.save(key, 0)
        service.send("orders.inbox", key, "released", order)
    elif sum(service.state.values()) + order["teapots"] > TEAPOTS:
        service.send("orders.inbox", key, "sold out", order)
    else:
        service.save(key, service.state.get(key, 0) + order["teapots"])
        service.send("orders.inbox", key, "reserved", order)


def payments(service: Service, key: str, kind: str, order: dict[str, Any]) -> None:
    """The state is the number of cents that each order has paid."""
    if kind == "refund":
        service.save(key, 0)
        service.send("orders.inbox", key, "refunded", order)
    elif order["card"] == "expired":
        service.send("orders.inbox", key, "declined", order)
    else:
        service.save(key, service.state.get(key, 0) + order["cents"])
        if order["card"] != "silent":  # This card is charged, but its bank never confirms that.
            service.send("orders.inbox", key, "charged", order)


if __name__ == "__main__":
    bootstrap, name, timeout = sys.argv[1:]
    handler = {"orders": orders, "stock": stock, "payments": payments}[name]
    Service(bootstrap, name, has_timeout=timeout == "with-timeout").serve(handler)
