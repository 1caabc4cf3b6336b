"""Compares the balances of a stateful function with an independent sum, after faults, restores, a failover and a rebuild."""

import argparse
import collections
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import time

from confluent_kafka import KafkaException, Producer

from clients import TIMEOUT_SECONDS, Application
from cluster import Cluster, create_keys
from common.lab import CannotRun, CheckFailed, Lab, check, say, uninterrupted_cleanup, until
from faults import Faults

ACCOUNTS = 10_000
PROGRAM = ".value = {balance: ((.previous.balance // 0) + .value.amount)}"
# The cache of each broker holds only a part of the accounts.
SETTINGS = ["ottla.remote.backup=true", "ottla.remote.backup.interval.ms=5000", "ottla.memory.budget.bytes=16777216"]


class Bank(Application):
    """Writes movements in transactions with librdkafka's default partitioner, and aborts every fifth."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        super().__init__(cluster)
        self.settings, self._random = cluster.settings(), random.Random(seed)
        self.start(self._run)

    def _run(self) -> None:
        while not self.stopping.is_set():
            producer = Producer({**self.settings, "transactional.id": "bank", "transaction.timeout.ms": 10_000})
            try:
                producer.init_transactions(10)
                while not self.stopping.wait(0.05):
                    producer.begin_transaction()
                    for _ in range(300):
                        movement = json.dumps({"amount": self._random.randint(-1000, 1000)})
                        producer.produce("movements", movement, f"account-{self._random.randrange(ACCOUNTS)}")
                    producer.flush(TIMEOUT_SECONDS)
                    end = producer.abort_transaction if self._random.random() < 0.2 else producer.commit_transaction
                    end(10)
            except KafkaException:
                time.sleep(0.2)


def write_for(cluster: Cluster, seconds: float, seed: int) -> None:
    bank = Bank(cluster, seed)
    time.sleep(seconds)
    bank.stop()


def cut_link(cluster: Cluster, index: int, seconds: float) -> None:
    """Drops what the other brokers send to this one's peer port."""
    rule = f"table inet cut {{ chain input {{ type filter hook input priority 0; tcp dport {cluster.port + 20 + index} drop; }}; }}"
    subprocess.run(["nft", rule], check=True)
    time.sleep(seconds)
    subprocess.run(["nft", "delete table inet cut"], check=True)


def settle(cluster: Cluster) -> list[str]:
    """Waits until each partition has no pending records, or asks for a decision. Returns the reasons of the latter."""

    def reasons() -> tuple[list[str]] | None:
        partitions = json.loads(cluster.attempt("job describe balances --json") or "{}").get("partitions")
        doubts = [it["reason"] for it in partitions or [] if "cannot be trusted" in (it.get("reason") or "")]
        return (doubts,) if partitions and sum(it.get("pending_records") == 0 for it in partitions) + len(doubts) == len(partitions) else None

    return until("the function has no pending records", reasons, 300)[0]


def compare(cluster: Cluster, when: str, may_doubt: bool = False) -> None:
    movements = cluster.read("movements")
    if doubts := settle(cluster):
        check(may_doubt, f"{when}, the function waits in {len(doubts)} partitions, the first because {doubts[0]}", doubts)
        cluster.ottla("function rebuild balances --yes")
        when += " and a rebuild"
    expected = collections.Counter[bytes]()
    for record in movements:
        expected[record.key()] += json.loads(record.value())["amount"]
    found = {it.key(): json.loads(it.value())["balance"] for it in cluster.read("balances")}
    wrong = sum(found.get(it) != expected.get(it) for it in found.keys() | expected.keys())
    check(not wrong, f"{when}, the balances of {len(found)} accounts equal the sum of {len(movements)} movements", f"{wrong} differ")


def restore(lab: Lab, lost: Cluster, name: str) -> None:
    """Checks a new cluster that has taken over a copy of the store."""
    for broker in lost.brokers:
        broker.send_signal(signal.SIGSTOP)
    shutil.copytree(lost.directory / "store", lab.directory / name / "store")
    for broker in lost.brokers:
        broker.send_signal(signal.SIGCONT)
    cluster_id = json.loads(lost.ottla("cluster describe --json"))["cluster_id"]
    more = [*SETTINGS, f"ottla.remote.restore.cluster.id={cluster_id}", "ottla.remote.restore.allow.fewer.replicas=true"]
    restored = Cluster(lab, name, 1, more=more)
    restored.wait_until_in_sync()
    restored.ottla("job resume balances")
    write_for(restored, 3, len(name))
    compare(restored, f"after the {name}", may_doubt=name != "restore")
    restored.kill(0)


def run(lab: Lab, minutes: float, seed: int) -> None:
    create_keys(lab.directory)
    primary, standby = Cluster(lab, "primary", 3, more=SETTINGS), Cluster(lab, "standby", 1)
    primary.ottla("topic create movements -p 6")
    primary.ottla("function create balances --topic movements --to balances --stateful --jq", PROGRAM)
    primary.ottla("config alter topic balances --set segment.bytes=1048576")
    for cluster, source, role in [(standby, primary, ""), (primary, standby, "--primary")]:
        cluster.ottla(f"link create dr --source {source.bootstrap} --source-config {source.client_config()} --topic * --group * {role}")

    bank, faults, deadline = Bank(primary, seed), Faults(primary, standby, seed), time.monotonic() + minutes * 60
    while time.monotonic() < deadline:
        faults.inject_one()
        if faults.counts.total() % 4 == 1:
            cut_link(primary, faults.random.randrange(3), 8)
            faults.counts["cut_link"] += 1
    bank.stop()
    say("Faults: " + ", ".join(f"{name} {count}" for name, count in faults.counts.most_common()))
    primary.wait_until_in_sync()
    compare(primary, "after the faults")

    primary.ottla("store backup")
    restore(lab, primary, "restore")
    bank = Bank(primary, seed + 1)
    time.sleep(12)
    restore(lab, primary, "restore-under-load")

    time.sleep(5)
    for index in range(3):
        primary.kill(index)
    bank.stopping.set()
    standby.ottla("link failover dr --yes --accept-differences")
    write_for(standby, 3, seed + 2)
    compare(standby, "after a failover under load", may_doubt=True)
    standby.ottla("function rebuild balances --yes")
    compare(standby, "after a rebuild")


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/long/everything/balances", description=__doc__, epilog="OTTLA_KEEP=1 keeps the data and the logs.")
    parser.add_argument("--minutes", type=float, default=2, help="how long faults are injected (default: 2)")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the seed of the faults (default: a new one)")
    options = parser.parse_args()
    say(f"The seed is {options.seed}.")
    try:
        with uninterrupted_cleanup() as cleanup:
            run(Lab(cleanup), options.minutes, options.seed)
    except (CheckFailed, CannotRun) as failure:
        say(f"failed: {failure}")
        return 1
    say("All checks have passed.")
    return 0


if __name__ == "__main__":
    status = main()
    sys.stdout.flush()
    # A producer that still has threads would wait for the brokers, which are gone.
    os._exit(status)
