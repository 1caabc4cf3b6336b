"""FastStream with each of its Kafka clients: two stages, of which the second takes batches."""

import json
from pathlib import Path

from common.lab import check
from install import python_environment, python_version
from trial import Program, Trial, check_same

HERE = Path(__file__).parent
ORDERS = range(50)


def run(trial: Trial) -> None:
    environment = python_environment(trial, HERE / "requirements.txt")
    trial.installed(python_version(environment, "faststream"))
    trial.lab.start_cluster()
    for client in ("aiokafka", "confluent-kafka"):
        _pipeline(trial, environment, client)


def _pipeline(trial: Trial, environment: Path, client: str) -> None:
    orders, priced, invoices = (f"{client}.{it}" for it in ("orders", "priced", "invoices"))
    trial.lab.ottla("topic", "create", orders, priced, invoices, "--partitions", "3")
    trial.produce(orders, (f"{it}|{json.dumps({'id': it, 'items': it + 1})}" for it in ORDERS), "--key-separator", "|")
    command = [str(environment / "bin" / "python"), str(HERE / "application.py"), trial.lab.bootstrap, client]
    application = trial.start(f"the application with {client} {python_version(environment, client)}", command)
    application.until("all orders have an invoice", lambda: len(trial.consume(invoices)) >= len(ORDERS))
    application.stop()
    expected = [f"{it} costs {(it + 1) * 5}" for it in ORDERS]
    check_same(trial.consume(invoices), expected, f"with {client}, each of 50 orders has passed both stages once")
    groups = trial.lab.ottla("group", "describe", f"{client}.pricing", f"{client}.billing", "--json", quiet=True)
    lags = [it["lag"] for group in groups.splitlines() for it in json.loads(group)["partitions"]]
    check(set(lags) == {0}, f"with {client}, both stages have committed their offsets", lags)


FASTSTREAM = Program("faststream", "two stages and a batch subscriber, with aiokafka and with confluent-kafka", run)
