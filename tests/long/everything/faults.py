"""The faults, and the rolling upgrade."""

import collections
import contextlib
import os
import random
import signal
import time
from pathlib import Path

from cluster import Cluster
from common.lab import say


def roll(cluster: Cluster) -> None:
    """Restarts one broker after the other with the program under test."""
    for index in range(len(cluster.brokers)):
        cluster.wait_until_in_sync()
        time.sleep(3)
        cluster.stop(index)
        cluster.programs[index] = cluster.lab.program
        cluster.start(index)
        cluster.wait_for(index)
        say(f"Broker {index + 1} was restarted with the program under test.")
    cluster.wait_until_in_sync()


class Faults:
    def __init__(self, cluster: Cluster, standby: Cluster, seed: int) -> None:
        self.cluster, self.standby, self.random = cluster, standby, random.Random(seed)
        self.counts: collections.Counter[str] = collections.Counter()

    def inject_one(self) -> None:
        """Returns when the fault has ended."""
        kinds = {self.kill_one: 6, self.pause_one: 3, self.restart_one: 2, self.kill_two: 1, self.kill_all: 1, self.kill_workers: 1, self.kill_standby: 1}
        fault = self.random.choices(list(kinds), list(kinds.values()))[0]
        index, seconds = self.random.randrange(3), self.random.choice([0, 1, 3, 6])
        fault(index, seconds)
        self.counts[fault.__name__] += 1
        time.sleep(self.random.uniform(0, 6))
        for index in range(3):
            self.cluster.check_running(index)

    @staticmethod
    def _kill(cluster: Cluster, indexes: list[int], seconds: float) -> None:
        for index in indexes:
            cluster.kill(index)
        time.sleep(seconds)
        for index in indexes:
            cluster.start(index)
        for index in indexes:
            cluster.wait_for(index)

    def kill_one(self, index: int, seconds: float) -> None:
        self._kill(self.cluster, [index], seconds)

    def kill_two(self, index: int, seconds: float) -> None:
        self._kill(self.cluster, [index, (index + 1) % 3], seconds)

    def kill_all(self, _: int, seconds: float) -> None:
        self._kill(self.cluster, [0, 1, 2], seconds)

    def kill_standby(self, _: int, seconds: float) -> None:
        self._kill(self.standby, [0], seconds)

    def pause_one(self, index: int, seconds: float) -> None:
        self.cluster.brokers[index].send_signal(signal.SIGSTOP)
        time.sleep(seconds + 1)
        self.cluster.brokers[index].send_signal(signal.SIGCONT)

    def restart_one(self, index: int, seconds: float) -> None:
        self.cluster.stop(index)
        time.sleep(seconds)
        self.cluster.start(index)
        self.cluster.wait_for(index)

    def kill_workers(self, index: int, _: float) -> None:
        """Kills the processes in which a broker runs functions."""
        for children in Path(f"/proc/{self.cluster.brokers[index].pid}/task").glob("*/children"):
            with contextlib.suppress(OSError):
                for child in children.read_text().split():
                    os.kill(int(child), signal.SIGKILL)
