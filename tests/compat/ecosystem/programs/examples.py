"""Debezium and Flink. Their checks are examples of the manual, which run here with a broker killed in the middle."""

import contextlib
import re
import subprocess

from common import jvm
from common.lab import ROOT, CheckFailed, say, until
from install import maven_version
from trial import Program, Trial

EXAMPLES = ROOT / "examples"
EXAMPLE_SECONDS_MAX = 1200
CLEANUP_SECONDS_MAX = 60


def change_data_capture(trial: Trial) -> None:
    _install_debezium(trial)
    _run_example(trial, "change-data-capture")


def outbox(trial: Trial) -> None:
    _install_debezium(trial)
    _run_example(trial, "outbox")


def stream_processing(trial: Trial) -> None:
    jvm.classpath(EXAMPLES / "stream-processing" / "kafka-streams" / "pom.xml")
    jars = jvm.classpath(EXAMPLES / "stream-processing" / "flink" / "pom.xml")
    trial.installed(maven_version(jars, "flink-clients"))
    _run_example(trial, "stream-processing")


def _install_debezium(trial: Trial) -> None:
    jars = jvm.classpath(EXAMPLES / "change-data-capture" / "pom.xml")
    trial.installed(maven_version(jars, "debezium-connector-postgres"))


def _run_example(trial: Trial, name: str) -> None:
    example = trial.start(f"examples/run {name} --kill-broker", [EXAMPLES / "run", name, "--kill-broker"], cwd=ROOT)
    trial.lab.cleanup.callback(_interrupt, example.handle)
    shown = 0

    def has_ended() -> bool:
        nonlocal shown
        status = example.handle.poll()
        lines = example.output().split("\n")[:-1]
        for line in lines[shown:]:
            say(line)
        shown = len(lines)
        return status is not None

    until("the example ends", has_ended, EXAMPLE_SECONDS_MAX)
    if example.handle.returncode != 0:
        reason = re.search(r"^(?:error|check failed): (.*)", example.output(), re.MULTILINE)
        raise CheckFailed(reason[1] if reason else f"the example has exited with status {example.handle.returncode}")


def _interrupt(example: subprocess.Popen[bytes]) -> None:
    """An example has to stop its own brokers and database, which would outlive it if it were killed."""
    example.terminate()
    with contextlib.suppress(subprocess.TimeoutExpired):
        example.wait(CLEANUP_SECONDS_MAX)


DEBEZIUM = Program("debezium", "the topic equals the table, with a broker and the worker killed", change_data_capture)
OUTBOX = Program("debezium-outbox", "one event for each committed order, with a broker killed", outbox)
FLINK = Program("flink", "SQL joins and windows, an exactly-once sink, with a broker killed", stream_processing)
