"""The applications, which use librdkafka and remember what the brokers have told them."""

import itertools
import random
import threading
import time
from concurrent.futures import Future
from typing import Callable

from confluent_kafka import AcknowledgeType, KafkaException, Producer, ShareConsumer

import pipeline
from cluster import Cluster

ORDERS_PER_TRANSACTION = 20
TRANSACTIONS_PER_SECOND = 10
STATE_KEYS = 50
TIMEOUT_SECONDS = 60


class Application:
    """Repeats a step in a thread until it is stopped."""

    def __init__(self, cluster: Cluster) -> None:
        self.settings = cluster.settings(pipeline.APPLICATION)
        self.stopping = threading.Event()
        self._ended: Future[None] = Future()

    def start(self, work: Callable[[], None]) -> None:
        def run() -> None:
            try:
                self._ended.set_result(work())
            except BaseException as error:
                self._ended.set_exception(error)

        threading.Thread(target=run, daemon=True).start()

    def check_running(self) -> None:
        if self._ended.done():
            self._ended.result()

    def stop(self) -> None:
        self.stopping.set()
        self._ended.result(5 * TIMEOUT_SECONDS)


class Shop(Application):
    """Writes orders in transactions, and aborts every fifth."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        super().__init__(cluster)
        self.committed: set[int] = set()
        # The orders of transactions whose commit has failed, and may have succeeded nevertheless.
        self.uncertain: set[int] = set()
        self._numbers, self._random = itertools.count(1), random.Random(seed)
        self.start(self._run)

    def _run(self) -> None:
        while True:
            producer = Producer({**self.settings, "transactional.id": "acme.shop", "transaction.timeout.ms": 30_000})
            try:
                # This also ends the transaction of the previous producer.
                producer.init_transactions(TIMEOUT_SECONDS)
                while not self.stopping.wait(1 / TRANSACTIONS_PER_SECOND):
                    self._write(producer)
                return
            except KafkaException:
                time.sleep(0.2)

    def _write(self, producer: Producer) -> None:
        orders = list(itertools.islice(self._numbers, ORDERS_PER_TRANSACTION))
        producer.begin_transaction()
        for order in orders:
            producer.produce(pipeline.ORDERS, pipeline.encode(order), str(order))
        producer.flush()
        if self._random.random() < 0.2:
            producer.abort_transaction(TIMEOUT_SECONDS)
            return
        self.uncertain.update(orders)
        producer.commit_transaction(TIMEOUT_SECONDS)
        self.uncertain.difference_update(orders)
        self.committed.update(orders)


class Worker(Application):
    """A member of the share group. It accepts an order when the compacted topic has acknowledged it."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.handled: set[int] = set()
        # The offset and the value of the newest acknowledged record of each key.
        self.newest: dict[bytes, tuple[int, bytes]] = {}
        # The time of each delivery, and how many milliseconds after its due time it was.
        self.lateness: list[tuple[float, float]] = []
        self.start(self._run)

    def _run(self) -> None:
        producer = Producer({**self.settings, "enable.idempotence": True})
        consumer = ShareConsumer({**self.settings, "group.id": pipeline.WORKERS, "share.acknowledgement.mode": "explicit"})
        consumer.subscribe([pipeline.DUE])
        while not self.stopping.is_set():
            try:
                self._handle(consumer, producer)
            except KafkaException as error:
                if error.args[0].fatal():
                    raise
                time.sleep(0.2)

    def _handle(self, consumer: ShareConsumer, producer: Producer) -> None:
        received = [(it, pipeline.decode(it.value())) for it in consumer.poll(0.2) if not it.error()]
        for record, order in received:
            self.lateness.append((time.monotonic(), time.time() * 1000 - record.timestamp()[1]))
            if not pipeline.is_rejected_by_workers(order):
                producer.produce(pipeline.STATE, str(order), str(order % STATE_KEYS), on_delivery=self._note)
        producer.flush()
        for record, order in received:
            failure = AcknowledgeType.REJECT if pipeline.is_rejected_by_workers(order) else AcknowledgeType.RELEASE
            consumer.acknowledge(record, AcknowledgeType.ACCEPT if order in self.handled else failure)
        if received:
            consumer.commit_sync()

    def _note(self, error: object, record) -> None:
        if not error:
            self.handled.add(int(record.value()))
            # The response to a repeated request can lack the offset.
            self.newest[record.key()] = max(self.newest.get(record.key(), (-1, b"")), (record.offset() or 0, record.value()))


class Probe(Application):
    """Measures how long single records wait for their acknowledgement."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.latencies: list[tuple[float, float]] = []
        self.start(self._run)

    def _run(self) -> None:
        producer = Producer({**self.settings, "enable.idempotence": True, "linger.ms": 0})
        while not self.stopping.wait(0.05):
            producer.produce(pipeline.PROBE, b"probe", on_delivery=lambda _, it: self.latencies.append((time.monotonic(), (it.latency() or 0) * 1000)))
            producer.flush()
