"""Quix Streams with exactly-once processing, and state that is recovered from the changelog topic."""

import json
from pathlib import Path

from common.lab import check
from install import python_environment, python_version
from trial import Program, Trial, check_same

HERE = Path(__file__).parent
CUSTOMERS = [f"customer-{it}" for it in range(10)]
ORDERS_PER_RUN = 10


def run(trial: Trial) -> None:
    environment = python_environment(trial, HERE / "requirements.txt")
    trial.installed(python_version(environment, "quixstreams"))
    trial.lab.start_cluster()
    trial.lab.ottla("topic", "create", "orders", "counts", "--partitions", "3")

    check_same(_count(trial, environment, 1), _counts(1), "each customer's count has gone from 1 to 10, once")
    check_same(_count(trial, environment, 2), _counts(2), "without local state, the counts have continued to 20")
    topics = trial.lab.ottla("topic", "list", quiet=True)
    check("repartition__" in topics and "changelog__" in topics, "it has created its internal topics", topics)


def _count(trial: Trial, environment: Path, number: int) -> list[str]:
    """Adds orders, and runs the application with an empty state directory. Returns all committed counts."""
    # The keys are not the customers, so the application has to repartition the orders.
    orders = enumerate(CUSTOMERS * ORDERS_PER_RUN)
    trial.produce("orders", (f"{key}|{json.dumps({'customer': it})}" for key, it in orders), "--key-separator", "|")
    command = [str(environment / "bin" / "python"), str(HERE / "application.py"), trial.lab.bootstrap]
    application = trial.start(f"run {number} of the application", [*command, f"state-{number}"])
    application.until("all orders are counted", lambda: len(trial.consume("counts")) >= len(_counts(number)))
    application.stop()
    return trial.consume("counts", "--format", r"%k=%s\n")


def _counts(runs: int) -> list[str]:
    return [f"{customer}={count + 1}" for customer in CUSTOMERS for count in range(runs * ORDERS_PER_RUN)]


QUIX_STREAMS = Program("quix-streams", "exactly-once counts after group_by, state recovered from the changelog", run)
