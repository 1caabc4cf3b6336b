"""Spring for Apache Kafka: retry topics, a transactional listener with a rollback, and a share listener."""

import json
import re
from pathlib import Path

from common import jvm
from install import maven_version
from trial import Process, Program, Trial, check_same

HERE = Path(__file__).parent


def run(trial: Trial) -> None:
    jars = jvm.classpath(HERE / "pom.xml")
    trial.installed(maven_version(jars, "spring-kafka"))
    lab = trial.lab
    lab.start_cluster()
    lab.ottla("topic", "create", "orders", "payments", "receipts", "mails", "--partitions", "3")
    lab.ottla("config", "alter", "group", "mailers", "--set", "share.auto.offset.reset=earliest")
    spring = trial.start("the listeners", jvm.java(lab, jars, HERE / "Listeners.java", lab.bootstrap))
    _retry_topics(trial, spring)
    _transactions(trial, spring)
    _share_group(trial, spring)


def _retry_topics(trial: Trial, spring: Process) -> None:
    orders = [f"{fate}-{it}" for fate in ("good", "flaky", "bad") for it in range(10)]
    trial.produce("orders", (f"{it}:{it}" for it in orders), "--key-separator", ":")
    chain = {"orders": orders, "orders-retry-0": orders[10:], "orders-retry-1": orders[20:], "orders-dlt": orders[20:]}
    spring.until("the dead letters arrive", lambda: len(_delivered(spring, "orders-dlt")) >= 10)
    for topic, expected in chain.items():
        spring.until(f"{topic} is read", lambda: len(_delivered(spring, topic)) >= len(expected))
        check_same(_delivered(spring, topic), expected, f"{topic} has delivered its {len(expected)} records once")


def _transactions(trial: Trial, spring: Process) -> None:
    payments = [f"payment-{it}" for it in range(10)]
    trial.produce("payments", (f"{it}:{it}" for it in payments), "--key-separator", ":")
    spring.until("all payments are committed", lambda: _is_done(trial, "cashiers"))
    spring.until("all receipts are visible", lambda: len(trial.consume("receipts")) >= 10)
    check_same(trial.consume("receipts"), payments, "each of 10 payments has one committed receipt")
    written = trial.consume("receipts", isolation="read_uncommitted")
    check_same(written, [*payments, "payment-5"], "the receipt of the rollback is in the log, but aborted")


def _share_group(trial: Trial, spring: Process) -> None:
    mails = [f"mail-{it}" for it in range(10)]
    trial.produce("mails", (f"{it}:{it}" for it in mails), "--key-separator", ":")
    spring.until("all mails arrive", lambda: len(_delivered(spring, "mails")) >= 10)
    spring.until("all mails are acknowledged", lambda: _is_done(trial, "mailers"))
    check_same(_delivered(spring, "mails"), mails, "the share listener has got and acknowledged 10 records once")


def _delivered(spring: Process, topic: str) -> list[str]:
    return re.findall(rf"^delivered {topic} (\S+)\n", spring.output(), re.MULTILINE)


def _is_done(trial: Trial, group: str) -> bool:
    """Tells whether the group has finished the records in all three partitions of its topic."""
    described = json.loads(trial.lab.ottla("group", "describe", group, "--json", quiet=True))
    return [it["lag"] for it in described["partitions"]] == [0, 0, 0]


SPRING = Program("spring", "retry topics and dead letters, a transactional listener's rollback, a share listener", run)
