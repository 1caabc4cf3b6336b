"""Runs `ottla dev --temporary --control`, which does all the work, and exchanges lines with it."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import tempfile
import threading
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ottla._program import OttlaError, program

StrPath = str | os.PathLike[str]


@dataclass(frozen=True)
class Broker:
    """One broker of a cluster. Its addresses stay the same when it is restarted."""

    id: int
    address: str
    """The address for Kafka clients, as `host:port`."""
    http_url: str
    """The URL of the schema registry, the REST gateway and the console."""
    pid: int | None
    """The ID of the process, or `None` after the broker has been killed."""
    log: Path


class Cluster:
    """A running cluster, which `start` returns. As a context manager, it stops at the end of the block."""

    bootstrap_servers: str
    """The value for the client setting `bootstrap.servers`."""
    schema_registry_url: str
    """The `http_url` of the first broker."""
    directory: Path
    """The directory with the brokers' data and logs. It is deleted when the cluster stops."""
    brokers: tuple[Broker, ...]

    def __init__(self, arguments: Iterable[str]) -> None:
        command = [str(program()), "dev", "--temporary", "--control", *arguments]
        self._lock = threading.Lock()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - It is closed by stop().
        try:
            # In a session of its own, the command survives a kill of our process group, and can clean up.
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors, start_new_session=True
            )
        except OSError as error:
            self._errors.close()
            raise OttlaError(f"cannot run {command[0]}: {error.strerror}") from error
        self._exchange(b"")

    def kill(self, broker_id: int) -> None:
        """Kills a broker with SIGKILL. The IDs begin with 1."""
        self._request(f"kill {broker_id}")

    def restart(self, broker_id: int) -> None:
        """Starts a broker again with its data, after killing it if it is running.

        The call waits until the broker is ready, unless too few brokers are running for that.
        """
        self._request(f"restart {broker_id}")

    def apply(self, path: StrPath) -> None:
        """Applies a file or directory with topics, schemas and other definitions, as `ottla apply` does."""
        self._request(f"apply {os.path.abspath(path)}")

    def stop(self) -> None:
        """Kills the brokers, and deletes their data. Further calls have no effect."""
        self._process.terminate()
        self._process.wait()
        for stream in (self._process.stdin, self._process.stdout, self._errors):
            if stream is not None:
                with contextlib.suppress(BrokenPipeError):
                    stream.close()

    def __enter__(self) -> Cluster:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.stop()

    def _request(self, command: str) -> None:
        if "\n" in command:
            raise OttlaError(f"an argument must not contain a line break: {command!r}")
        self._exchange(os.fsencode(command) + b"\n")

    def _exchange(self, request: bytes) -> None:
        with self._lock:
            if self._errors.closed:
                raise OttlaError("the cluster has been stopped")
            try:
                response = self._send(request)
            except BaseException:
                # After an interruption, the next request would get this one's response.
                self.stop()
                raise
            if "error" in response:
                raise OttlaError(response["error"])
            self.bootstrap_servers = response["bootstrap_servers"]
            self.schema_registry_url = response["schema_registry_url"]
            self.directory = Path(response["directory"])
            self.brokers = tuple(
                Broker(it["id"], it["address"], it["http_url"], it["pid"], Path(it["log"]))
                for it in response["brokers"]
            )

    def _send(self, request: bytes) -> Any:
        stdin, stdout = self._process.stdin, self._process.stdout
        assert stdin is not None and stdout is not None
        with contextlib.suppress(BrokenPipeError):
            stdin.write(request)
            stdin.flush()
        if line := stdout.readline():
            return json.loads(line)
        status = self._process.wait()
        self._errors.seek(0)
        errors = self._errors.read().decode(errors="replace").strip()
        raise OttlaError(errors or f"ottla has exited with status {status}")


def start(
    *,
    brokers: int = 1,
    topics: str | Iterable[str] = (),
    apply: StrPath | Iterable[StrPath] = (),
    settings: Mapping[str, object] | None = None,
) -> Cluster:
    """Starts a cluster on free ports and in a temporary directory, and waits until it is ready.

    Args:
        brokers: The number of brokers. A cluster needs three to survive the failure of one.
        topics: The topics to create, each as `NAME[:PARTITIONS[:REPLICAS[:compact]]]`.
        apply: Files or directories with topics, schemas and other definitions, for `ottla apply`.
        settings: Settings of all brokers, such as `{"auto.create.topics.enable": False}`.

    Raises:
        OttlaError: The cluster cannot start. The message is the broker's own.
    """
    if isinstance(topics, Mapping):
        raise TypeError('topics must be a list of strings such as "orders:3", and not a mapping')
    arguments = [f"--brokers={brokers}"]
    arguments += [f"--topic={it}" for it in ([topics] if isinstance(topics, str) else topics)]
    arguments += [f"--apply={os.fspath(it)}" for it in ([apply] if isinstance(apply, str | os.PathLike) else apply)]
    for name, value in (settings or {}).items():
        arguments.append(f"--set={name}={str(value).lower() if isinstance(value, bool) else value}")
    return Cluster(arguments)
