"""What the check of a program works with: a cluster, processes with logs, and records."""

import subprocess
import time
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, Iterable, Sequence, TypeVar

from common.lab import CannotRun, Lab, check, say, until

PROGRAM_LOG_LINES = 25
BROKER_LOG_LINES = 5
LOG_LINE_LENGTH_MAX = 300
PROCESS_SECONDS_MAX = 300

T = TypeVar("T")


@dataclass(frozen=True)
class Program:
    name: str
    # What a passed run has shown, for the final table.
    checked: str
    run: Callable[["Trial"], None]


@dataclass(frozen=True)
class Process:
    name: str
    log: Path
    handle: subprocess.Popen[bytes]

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def until(self, what: str, attempt: Callable[[], T | None], seconds: float = PROCESS_SECONDS_MAX) -> T:
        """Repeats a call until its result is true, but fails as soon as this process has ended."""

        def while_running() -> T | None:
            if self.handle.poll() is not None:
                raise CannotRun(f"{self.name} has exited with status {self.handle.returncode} before {what}")
            result = attempt()
            if not result:
                # Most attempts start a process, which takes CPU time from the program.
                time.sleep(0.4)
            return result

        return until(what, while_running, seconds)

    def finish(self, seconds: float = PROCESS_SECONDS_MAX) -> str:
        """Waits until the process has succeeded, and returns its output."""
        until(f"{self.name} ends", lambda: self.handle.poll() is not None, seconds)
        if self.handle.returncode != 0:
            raise CannotRun(f"{self.name} has exited with status {self.handle.returncode}")
        return self.output()

    def stop(self) -> str:
        """Asks the process to shut down, and then does as `finish` does."""
        self.handle.terminate()
        return self.finish()


class Trial:
    """One run of one program."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.version = "-"
        self.started = time.monotonic()
        self._processes: list[Process] = []

    def installed(self, version: str) -> None:
        """Notes the version. The time of the run counts from here, so that it does not depend on downloads."""
        say(f"Installed: {version}")
        self.version = version
        self.started = time.monotonic()

    def start(self, name: str, command: Sequence[str | Path], **options: Any) -> Process:
        """Starts a process in the lab's directory. The options are those of `subprocess.Popen`."""
        say(f"Starting {name}")
        log = self.lab.directory / f"process-{len(self._processes)}.log"
        options = {"cwd": self.lab.directory, "stdin": subprocess.DEVNULL, **options}
        self._processes.append(Process(name, log, self.lab.start([str(it) for it in command], log, **options)))
        return self._processes[-1]

    def produce(self, topic: str, lines: Iterable[str], *options: str) -> None:
        records = self.lab.directory / "records.txt"
        records.write_text("".join(f"{line}\n" for line in lines))
        self.lab.ottla("produce", topic, str(records), *options, quiet=True)

    def consume(self, topic: str, *options: str, isolation: str = "read_committed") -> list[str]:
        """Returns a line for each record that the topic has now."""
        whole = ("--from", "earliest", "--exit-at-end", "--isolation", isolation)
        return self.lab.ottla("consume", topic, *whole, *options, quiet=True).splitlines()

    def show_logs(self) -> None:
        """Shows the logs of the brokers, of the latest process, and of those that have not ended well."""
        relevant = [it for it in self._processes if it.handle.poll() != 0 or it is self._processes[-1]]
        logs = [(it.name, it.log, PROGRAM_LOG_LINES) for it in relevant]
        brokers = sorted(self.lab.directory.glob("cluster/broker-*.log"))
        for name, log, count in [*((it.stem, it, BROKER_LOG_LINES) for it in brokers), *logs]:
            # The frames of a Java stack trace would push its message out of view.
            lines = [it for it in log.read_text(errors="replace").splitlines() if not it.startswith("\tat ")]
            if lines:
                say(f"-- The log of {name} ends with:")
                say("\n".join(f"   {line[:LOG_LINE_LENGTH_MAX]}" for line in lines[-count:]))


def check_same(found: Iterable[str], expected: Iterable[str], claim: str) -> None:
    """Checks that the same lines occur equally often, in any order."""
    have, want = Counter(found), Counter(expected)
    missing, extra = sorted((want - have).elements()), sorted((have - want).elements())
    check(have == want, claim, f"{len(missing)} missing {missing[:3]}, {len(extra)} unexpected {extra[:3]}")
