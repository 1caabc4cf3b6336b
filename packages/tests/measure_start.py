"""Measures the time from the start of a test's broker to the first record that a group consumes, with Ottla and Kafka.

Run it where the wheel and confluent-kafka are installed. Kafka gets the same settings for groups and internal
topics as a temporary cluster, and the JVM option that starts it soonest.
"""

import argparse
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from confluent_kafka import Consumer, Producer

import ottla

KAFKA_SETTINGS = """
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controller}
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
controller.listener.names=CONTROLLER
log.dirs={directory}/data
group.initial.rebalance.delay.ms=0
group.consumer.assignment.interval.ms=0
group.consumer.min.heartbeat.interval.ms=100
group.consumer.heartbeat.interval.ms=100
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
"""


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


@contextmanager
def start_kafka(jars: Path) -> Iterator[str]:
    java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{jars}/*"]
    with tempfile.TemporaryDirectory() as directory:
        port, file = free_port(), Path(directory, "server.properties")
        file.write_text(KAFKA_SETTINGS.format(port=port, controller=free_port(), directory=directory))
        storage = [*java, "kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", file]
        subprocess.run(storage, check=True, capture_output=True)
        with subprocess.Popen([*java, "kafka.Kafka", file], stderr=subprocess.PIPE) as broker:
            try:
                assert any(b"Kafka Server started" in line for line in broker.stderr), "Kafka did not start"
                with subprocess.Popen(["cat"], stdin=broker.stderr, stdout=subprocess.DEVNULL):
                    try:
                        yield f"127.0.0.1:{port}"
                    finally:
                        broker.kill()
            finally:
                broker.kill()


@contextmanager
def start_ottla(brokers: int) -> Iterator[str]:
    with ottla.start(brokers=brokers) as cluster:
        yield cluster.bootstrap_servers


def measure(start: Callable[[], AbstractContextManager[str]], protocol: str) -> tuple[float, float]:
    """Returns the seconds until the broker is ready, and until the record has been consumed."""
    begun = time.monotonic()
    with start() as servers:
        ready = time.monotonic() - begun
        settings = {"bootstrap.servers": servers, "log_level": 0}
        producer = Producer(settings)
        producer.produce("orders", value="20 EUR")
        assert producer.flush(60) == 0
        group = {"group.id": "billing", "group.protocol": protocol, "auto.offset.reset": "earliest"}
        consumer = Consumer({**settings, **group})
        consumer.subscribe(["orders"])
        assert consumer.poll(60).value() == b"20 EUR"
        consumed = time.monotonic() - begun
        consumer.close()
    return ready, consumed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jars", type=Path, help="the directory with the jars of Kafka's broker")
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    contenders = {
        "Kafka": lambda: start_kafka(arguments.jars),
        "Ottla": lambda: start_ottla(1),
        "Ottla, 3 brokers": lambda: start_ottla(3),
    }
    for protocol in ["classic", "consumer"]:
        rounds = [[measure(start, protocol) for start in contenders.values()] for _ in range(arguments.rounds)]
        kafka = statistics.median(it[0][1] for it in rounds)
        for name, results in zip(contenders, zip(*rounds, strict=True), strict=True):
            ready, consumed = (statistics.median(it) for it in zip(*results, strict=True))
            each = ", ".join(f"{it[1]:.3f}" for it in results)
            print(f"{protocol} group, {name}: ready after {ready:.3f} s, ", end="")
            print(f"first record after {consumed:.3f} s ({each}), {consumed / kafka:.3f} of Kafka's time")


if __name__ == "__main__":
    main()
