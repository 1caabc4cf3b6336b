"""Kafka Streams and Flink SQL answer the same twelve queries about orders and payments that arrive out of order."""

import json
import time
from collections import defaultdict
from pathlib import Path
from string import Template
from typing import Mapping, Sequence

from confluent_kafka import Producer

import functions
import shop
from common import jvm
from common.lab import CannotRun, Lab, check, free_port, run, say, until
from common.records import producer_settings

HERE = Path(__file__).parent
INPUTS = ["orders", "payments"]
PARTITIONS = 3
GRACE_SECONDS = 30

Answers = Mapping[str, Mapping[str, int]]


def main(lab: Lab) -> None:
    streams_jars, flink_jars = (jvm.classpath(HERE / it / "pom.xml") for it in ("kafka-streams", "flink"))
    lab.start_cluster()
    lab.ottla("topic", "create", *INPUTS, "results.kafka-streams", "results.flink", "--partitions", str(PARTITIONS))
    functions.create(lab, PARTITIONS)
    grace = GRACE_SECONDS if lab.has_safeguard else 0
    say(f"Kafka Streams and Flink are starting, with a grace period of {grace} s.")
    engines = [start_kafka_streams(lab, streams_jars, grace), start_flink(lab, flink_jars, grace)]

    now = int(time.time())
    events = shop.events(start=now - now % 60 - 3600)
    producer = Producer(producer_settings(lab.bootstrap))
    send(producer, events[: len(events) // 2])
    for engine in engines:
        until(f"{engine.name} has written its first results", engine.results, seconds=240)
        say(f"{engine.name} has written its first results.")
    lab.halfway("orders")
    send(producer, events[len(events) // 2 :])
    # Only a record moves event time forward, so the last windows would stay open without these heartbeats.
    for topic in INPUTS:
        for partition in range(PARTITIONS):
            producer.produce(topic, value="{}", partition=partition, timestamp=now * 1000)
    producer.flush()

    expected = shop.answers(events)
    found = {engine.name: engine.final_results(expected) for engine in engines}
    say(f"\n{'query':17}{'rows':>4}  {'for example':29}" + "".join(f"{it:15}" for it in found).rstrip())
    for query, rows in expected.items():
        example = f"{min(rows)} = {rows[min(rows)]}"
        verdicts = "".join(f"{'equal' if it.get(query) == rows else 'DIFFERENT':15}" for it in found.values())
        say(f"{query:17}{len(rows):4}  {example:29}{verdicts.rstrip()}")
    say("")
    of_functions = functions.results(lab)
    for query, counted in of_functions.items():
        check(counted == expected[query], f"the {query} of the stateful functions equals the one computed directly", counted)
    for engine in engines:
        wrong = ", ".join(it for it, rows in expected.items() if found[engine.name].get(it) != rows)
        check(not wrong, f"the results of {engine.name} equal those computed directly", f"these differ: {wrong}")
        written, orders = sum(query == "transform" for query, _, _ in engine.records()), len(expected["transform"])
        check(written == orders, f"{engine.name} has transformed each order exactly once", f"{written} for {orders}")
        is_same = all(found[engine.name].get(query) == counted for query, counted in of_functions.items())
        check(is_same, f"{engine.name} and the stateful functions agree")


def send(producer: Producer, events: list[shop.Event]) -> None:
    """A record's timestamp is the time at which the event happened, not the time at which it is sent."""
    for it in events:
        producer.produce(it.topic, key=it.value["customer"], value=json.dumps(it.value), timestamp=it.time * 1000)
    producer.flush()
    say(f"The shop has sent {len(events)} orders and payments, each up to {shop.DELAY_MAX_SECONDS} s late.")


class Engine:
    """A running stream processor and the topic of its results."""

    def __init__(self, lab: Lab, name: str, topic: str, command: Sequence[str]) -> None:
        self.lab, self.name, self.topic = lab, name, topic
        self.log = lab.directory / f"{topic}.log"
        self.process = lab.start(command, log=self.log)

    def records(self) -> list[tuple[str, str, str | None]]:
        """Returns the query, the row and the value of each committed record."""
        time.sleep(1)
        if self.process.poll() is not None:
            raise CannotRun(f"{self.name} has ended:\n{self.log.read_text()[-6000:]}")
        arguments = ["--from=earliest", "--exit-at-end", "--isolation=read_committed", "--json"]
        records = map(json.loads, self.lab.ottla("consume", self.topic, *arguments, quiet=True).splitlines())
        return [(*it["key"].partition(" ")[::2], it["value"]) for it in records]

    def results(self) -> Answers:
        """Keeps the latest value of each row. A null value deletes a row, such as a session that has grown."""
        results: dict[str, dict[str, int]] = defaultdict(dict)
        for query, row, value in self.records():
            if value is None:
                results[query].pop(row, None)
            else:
                results[query][row] = int(value)
        return results

    def final_results(self, expected: Answers) -> Answers:
        """A stream has no end. So wait until all orders are processed, and then up to 20 s for the right results."""

        def has_all_orders() -> bool:
            return len(self.results().get("transform", {})) == len(expected["transform"])

        until(f"{self.name} has processed all orders", has_all_orders, seconds=240)
        deadline = time.monotonic() + 20
        while (results := self.results()) != expected and time.monotonic() < deadline:
            pass
        return results


def start_kafka_streams(lab: Lab, jars: list[Path], grace: int) -> Engine:
    state = lab.directory / "kafka-streams"
    command = jvm.java(lab, jars, HERE / "kafka-streams" / "Shop.java", lab.bootstrap, str(grace), str(state))
    return Engine(lab, "Kafka Streams", "results.kafka-streams", command)


def start_flink(lab: Lab, jars: list[Path], grace: int) -> Engine:
    script = lab.directory / "shop.sql"
    template = Template((HERE / "flink" / "shop.sql").read_text())
    script.write_text(template.substitute(brokers=lab.bootstrap, grace=grace))
    port = free_port([0, 1])
    # The sink commits its transaction at each checkpoint.
    settings = ["execution.checkpointing.interval=2s", "parallelism.default=1", "table.local-time-zone=UTC"]
    settings += [f"rest.bind-port={port}", f"blob.server.port={port + 1}"]
    settings += [f"{it}=127.0.0.1" for it in ("rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host")]
    command = jvm.java(lab, jars, HERE / "flink" / "RunSql.java", str(script), *settings)
    return Engine(lab, "Flink", "results.flink", command)


if __name__ == "__main__":
    run(main, safeguard="a grace period for late events")
