"""Writes an invoice for each order, and exits at the end of the topic.

Billing has two steps: write the invoice, and commit the order's offset. Every biller crashes between them.
"""

import json
import sys
from typing import Callable

from confluent_kafka import Consumer, Message, Producer

from common import records
from common.workers import crash_once

CRASHES = ["order-4", "order-9"]


class Biller:
    def __init__(self, bootstrap: str, name: str, is_transactional: bool) -> None:
        self.name = name
        transactional = {"transactional.id": name} if is_transactional else {}
        self.producer = Producer({**records.producer_settings(bootstrap), **transactional})
        if is_transactional:
            # This aborts the transaction that a crashed biller has left open.
            self.producer.init_transactions()
        self.consumer = Consumer({
            **records.settings(bootstrap),
            "group.id": name,
            # With a fixed ID, a restarted biller takes over at once, not after the old one's session has expired.
            "group.instance.id": "biller-1",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "auto.offset.reset": "earliest",
        })
        self.consumer.subscribe(["orders"])

    def at_most_once(self, order: Message) -> None:
        self.consumer.commit(message=order, asynchronous=False)
        self.maybe_crash(order)
        self.write_invoice(order)

    def at_least_once(self, order: Message) -> None:
        self.write_invoice(order)
        self.maybe_crash(order)
        self.consumer.commit(message=order, asynchronous=False)

    def exactly_once(self, order: Message) -> None:
        self.producer.begin_transaction()
        self.write_invoice(order)
        self.maybe_crash(order)
        position = self.consumer.position(self.consumer.assignment())
        self.producer.send_offsets_to_transaction(position, self.consumer.consumer_group_metadata())
        self.producer.commit_transaction()

    def write_invoice(self, order: Message) -> None:
        invoice = json.dumps({"due": records.value(order)["cents"]}).encode()
        records.deliver(self.producer, f"invoices.{self.name}", records.key(order), invoice)

    def maybe_crash(self, order: Message) -> None:
        if records.key(order) in CRASHES:
            crash_once(f"  The {self.name} biller crashes at {records.key(order)}.")


if __name__ == "__main__":
    bootstrap, name, method = sys.argv[1:]
    biller = Biller(bootstrap, name, is_transactional=method == "exactly-once")
    methods: dict[str, Callable[[Message], None]] = {
        "at-most-once": biller.at_most_once,
        "at-least-once": biller.at_least_once,
        "exactly-once": biller.exactly_once,
    }
    while not (order := records.poll(biller.consumer)).error():
        methods[method](order)
    biller.consumer.close()
