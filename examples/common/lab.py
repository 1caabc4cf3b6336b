"""Runs an example on its own cluster of three brokers, and removes everything afterward."""

import argparse
import contextlib
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path
from typing import Any, Callable, Iterator, NoReturn, Sequence, TypeVar

ROOT = Path(__file__).resolve().parents[2]
BROKERS = 3
# The exit status if the example has run, but its result is wrong.
CHECK_FAILED = 3
QUICK_START = [
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=3",
    "transaction.state.log.num.partitions=3",
    "share.coordinator.state.topic.num.partitions=3",
]

T = TypeVar("T")


class CheckFailed(Exception):
    """The result of the example is wrong."""


class CannotRun(Exception):
    """A program is missing or has failed. The message says what to do."""


def say(text: str) -> None:
    """Prints one line, without mixing it with those of other threads."""
    sys.stdout.write(text + "\n")


def check(holds: bool, claim: str, found: object = "") -> None:
    """Prints a claim about the result, and ends the example if it is false."""
    if not holds:
        raise CheckFailed(f"{claim}: {found}" if found != "" else claim)
    say(f"checked: {claim}")


def until(what: str, attempt: Callable[[], T | None], seconds: float = 90) -> T:
    """Repeats a call until its result is true."""
    deadline = time.monotonic() + seconds
    while not (result := attempt()):
        if time.monotonic() > deadline:
            raise CannotRun(f"timed out after {seconds:.0f} s while waiting until {what}")
        time.sleep(0.25)
    return result


def require(program: str, advice: str) -> str:
    """Returns the path of a program, or says how to install it."""
    path = shutil.which(program)
    if path is None:
        raise CannotRun(f"{program} is not installed: {advice}")
    return path


def free_port(offsets: Sequence[int] = (0,)) -> int:
    """Returns a port such that the ports at these distances from it are free."""
    while True:
        port = random.SystemRandom().randrange(20000, 30000)
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            for offset in offsets:
                sockets.enter_context(socket.socket()).bind(("127.0.0.1", port + offset))
            return port


def find_ottla() -> str:
    built = [str(ROOT / "target" / profile / "ottla") for profile in ("release", "debug")]
    named = os.environ.get("OTTLA_BIN")
    for name in [named] if named else ["ottla", *built]:
        if path := shutil.which(name):
            return path
    if named:
        raise CannotRun(f"OTTLA_BIN is {named}, which is not an executable file")
    raise CannotRun("ottla was not found: run `cargo build`, put it on the PATH, or set OTTLA_BIN to it")


class Lab:
    """The cluster, the other processes and the temporary directory of one run."""

    def __init__(self, cleanup: contextlib.ExitStack, kills_broker: bool = False, has_safeguard: bool = True) -> None:
        self.cleanup = cleanup
        self.kills_broker = kills_broker
        self.has_safeguard = has_safeguard
        self.program = find_ottla()
        self.directory = Path(tempfile.mkdtemp(prefix="ottla-example-"))
        if os.environ.get("OTTLA_KEEP") == "1":
            cleanup.callback(say, f"The data and the logs are kept in {self.directory}")
        else:
            cleanup.callback(shutil.rmtree, self.directory)
        self.bootstrap = ""
        self.registry = ""
        self._brokers: list[int] = []

    def start_cluster(self, settings: Sequence[str] = (), **options: Any) -> None:
        """Starts `ottla dev`. Each setting is KEY=VALUE, and the options are those of `start`."""
        port = free_port([base + broker for base in (0, 10, 100) for broker in range(BROKERS)])
        data = self.directory / "cluster"
        command = [self.program, "dev", "--port", str(port), "--http-port", str(port + 10), "--data", str(data)]
        log = self.directory / "cluster.log"
        process = self.start([*command, *(f"--set={it}" for it in [*QUICK_START, *settings])], log=log, **options)
        until("the cluster is ready", lambda: "The cluster is ready" in log.read_text() or process.poll() is not None)
        if process.poll() is not None:
            raise CannotRun(f"the cluster has not started:\n{log.read_text()}")
        self._brokers = [int(it) for it in re.findall(r"process (\d+),", log.read_text())]
        self.bootstrap = ",".join(f"127.0.0.1:{port + it}" for it in range(BROKERS))
        self.registry = ",".join(f"http://127.0.0.1:{port + 10 + it}" for it in range(BROKERS))
        say(f"Three brokers are running. Their console is at http://127.0.0.1:{port + 10}/ui/")

    def start(self, command: Sequence[str], log: Path | None = None, **options: Any) -> subprocess.Popen[bytes]:
        """Starts a process, which is killed with its children when the example ends."""
        if log is not None:
            options.update(stdout=self.cleanup.enter_context(log.open("ab")), stderr=subprocess.STDOUT)
        process = subprocess.Popen(command, start_new_session=True, **options)
        self.cleanup.callback(kill, process)
        return process

    def ottla(self, *arguments: str, quiet: bool = False) -> str:
        """Runs a command of the ottla program on the cluster, and returns its output."""
        if not quiet:
            say("$ ottla " + " ".join(arguments))
        finished = subprocess.run([self.program, *arguments, "-b", self.bootstrap], capture_output=True, text=True)
        if finished.returncode != 0:
            raise CannotRun(f"`ottla {' '.join(arguments)}` has failed: {finished.stderr.strip()}")
        return finished.stdout

    def halfway(self, topic: str, partition: int = 0) -> None:
        """An example calls this in the middle of its work. With --kill-broker, it kills the partition's leader."""
        if self.kills_broker:
            self.kills_broker = False
            described = self.ottla("topic", "describe", topic, "--json", quiet=True)
            leader = int(re.findall(r'"leader":(\d+)', described)[partition])
            os.kill(self._brokers[leader - 1], signal.SIGKILL)
            say(f"Broker {leader}, which leads {topic}-{partition}, is killed.")


def kill(process: subprocess.Popen[bytes]) -> None:
    """Kills a process that `Lab.start` has started, with its children, and waits until they are gone."""
    if process.returncode is None:
        # The children share its session, but not always its process group: `ottla dev` gives each broker its own.
        while members := session_members(process.pid):
            for member in members:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(member, signal.SIGKILL)
            time.sleep(0.02)
        process.wait()


def session_members(session: int) -> list[int]:
    """Returns the processes of a session that still have a running thread."""
    members = []
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):
            if os.getsid(pid) == session:
                status = Path(f"/proc/{pid}/status").read_text()
                if "State:\tZ" not in status or "Threads:\t1\n" not in status:
                    members.append(pid)
    return members


@contextlib.contextmanager
def uninterrupted_cleanup() -> Iterator[contextlib.ExitStack]:
    """Cleans up after Ctrl-C and SIGTERM too, and ignores these signals while it does."""
    signals = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    before = [signal.signal(it, signal.default_int_handler) for it in signals]
    try:
        with contextlib.ExitStack() as cleanup:
            try:
                yield cleanup
            finally:
                for it in signals:
                    signal.signal(it, signal.SIG_IGN)
    finally:
        for it, handler in zip(signals, before):
            signal.signal(it, handler)


def run(example: Callable[[Lab], None], safeguard: str) -> NoReturn:
    """Parses the command line and runs the example, which first calls `Lab.start_cluster`."""
    name = Path(sys.argv[0]).parent.name
    parser = argparse.ArgumentParser(prog=f"examples/run {name}", description=sys.modules["__main__"].__doc__)
    parser.add_argument("--kill-broker", action="store_true", help="kill a broker in the middle")
    parser.add_argument("--without-safeguard", action="store_true", help=f"fail the check, by omitting {safeguard}")
    options = parser.parse_args()
    status = 0
    try:
        with uninterrupted_cleanup() as cleanup:
            lab = Lab(cleanup, options.kill_broker, not options.without_safeguard)
            if not lab.has_safeguard:
                say(f"This run is without {safeguard}.")
            example(lab)
            if lab.kills_broker:
                raise CannotRun("the example has ended before a broker was killed")
        say("All checks have passed.")
    except CheckFailed as failure:
        status = CHECK_FAILED
        print(f"check failed: {failure}", file=sys.stderr)
    except CannotRun as error:
        status = 1
        print(f"error: {error}", file=sys.stderr)
    except KeyboardInterrupt:
        status = 130
    except Exception:
        status = 1
        traceback.print_exc()
    # Clients that still have threads or open requests would wait for the brokers, which are gone.
    sys.stdout.flush()
    os._exit(status)
