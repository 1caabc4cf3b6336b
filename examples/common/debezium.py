"""Runs PostgreSQL, and Kafka Connect with Debezium, for the examples change-data-capture and outbox."""

import contextlib
import json
import os
import pwd
import shutil
import signal
import subprocess
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any, Callable, Sequence

from common import jvm
from common.lab import ROOT, CannotRun, Lab, free_port, kill, require, say, until

POM = ROOT / "examples" / "change-data-capture" / "pom.xml"
INSTALL_POSTGRES = "install the PostgreSQL server. On Debian, run: apt-get install postgresql"

# A record as `ottla consume --json` prints it.
Record = dict[str, Any]


class SqlError(CannotRun):
    """PostgreSQL has refused a statement."""


class Postgres:
    """A new database server with logical replication, in the lab's directory."""

    def __init__(self, lab: Lab) -> None:
        initdb, postgres, self._psql = map(_find_postgres, ("initdb", "postgres", "psql"))
        self.port = free_port()
        data = lab.directory / "postgres"
        data.mkdir()
        # Variables such as PGHOSTADDR would send psql to another server.
        self._environment = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
        options: dict[str, Any] = {"cwd": data, "env": self._environment}
        if os.geteuid() == 0:
            try:
                user = pwd.getpwnam("postgres")
            except KeyError:
                raise CannotRun("PostgreSQL does not run as root, and there is no user postgres") from None
            lab.directory.chmod(0o711)
            os.chown(data, user.pw_uid, user.pw_gid)
            options.update(user=user.pw_uid, group=user.pw_gid, extra_groups=[])

        log = lab.directory / "postgres.log"
        create = [initdb, "-D", str(data), "--username=postgres", "--auth=trust", "--no-sync", "--no-locale", "-EUTF8"]
        if lab.start(create, log=log, **options).wait() != 0:
            raise CannotRun(f"initdb has failed:\n{log.read_text()}")
        settings = ["wal_level=logical", "listen_addresses=127.0.0.1", f"port={self.port}", "unix_socket_directories="]
        self._server = lab.start([postgres, "-D", str(data), *(f"--{it}" for it in settings)], log=log, **options)
        lab.cleanup.callback(self._stop)
        until("PostgreSQL is ready", lambda: _has_logged(self._server, log, "ready to accept connections"))
        say(f"PostgreSQL is running on port {self.port}.")

    def sql(self, statements: str) -> str:
        """Runs statements until one fails, and returns the rows. A transaction that is still open is rolled back."""
        command = [self._psql, "--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1"]
        command.append(f"postgresql://postgres@127.0.0.1:{self.port}/postgres")
        finished = subprocess.run(command, input=statements, capture_output=True, text=True, env=self._environment)
        if finished.returncode != 0:
            raise SqlError(finished.stderr.strip())
        return finished.stdout.strip()

    def _stop(self) -> None:
        # After SIGKILL, the server's shared memory would stay allocated.
        self._server.send_signal(signal.SIGQUIT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._server.wait(10)


class Connect:
    """A worker of Kafka Connect in distributed mode, which keeps its connectors and their offsets in topics."""

    def __init__(self, lab: Lab, more_jars: Sequence[Path] = ()) -> None:
        self._lab = lab
        self._url = f"http://127.0.0.1:{free_port()}"
        self._log = lab.directory / "connect.log"
        settings = {
            "bootstrap.servers": lab.bootstrap,
            "listeners": self._url,
            "group.id": "connect",
            "exactly.once.source.support": "enabled",
            "config.storage.topic": "connect-configs",
            "offset.storage.topic": "connect-offsets",
            "offset.storage.partitions": 1,
            "status.storage.topic": "connect-status",
            "status.storage.partitions": 1,
            "key.converter": "org.apache.kafka.connect.json.JsonConverter",
            "key.converter.schemas.enable": "false",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.schemas.enable": "false",
            "plugin.discovery": "service_load",
            # By default, Connect waits five minutes before it gives the tasks of a lost worker to another.
            "scheduled.rebalance.max.delay.ms": 0,
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
        }
        file = lab.directory / "connect.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self._command = jvm.java(lab, [*jvm.classpath(POM), *more_jars], "org.apache.kafka.connect.cli.ConnectDistributed", str(file))
        self.start()

    def start(self) -> None:
        say(f"Kafka Connect is starting at {self._url}")
        self._worker = self._lab.start(self._command, log=self._log)
        until("Kafka Connect is ready", lambda: self._get("/health").get("status") == "healthy")

    def crash(self) -> None:
        kill(self._worker)
        say("Kafka Connect is killed.")

    def capture(self, database: Postgres, connector: dict[str, Any]) -> None:
        """Creates a connector, and waits until it has finished its snapshot and follows the database's log."""
        connector["config"]["database.port"] = str(database.port)
        try:
            self._request("/connectors", json.dumps(connector).encode())
        except urllib.error.HTTPError as error:
            raise CannotRun(f"Kafka Connect has refused the connector: {error.read().decode()}") from None

        def is_streaming() -> bool:
            self._ensure_running()
            return database.sql("SELECT state FROM pg_stat_replication") == "streaming"

        until("Debezium follows the database's log", is_streaming)
        say("Debezium follows the database's log.")

    def read(self, topic: str, until_record: Callable[[Record], bool]) -> list[Record]:
        """Waits until the topic has a certain record, and returns all its committed records."""

        def committed() -> list[Record]:
            self._ensure_running()
            arguments = ["--from=earliest", "--exit-at-end", "--isolation=read_committed", "--json"]
            return [json.loads(it) for it in self._lab.ottla("consume", topic, *arguments, quiet=True).splitlines()]

        until(f"the latest change is in {topic}", lambda: any(map(until_record, committed())))
        # A commit does not become visible in all partitions at the same moment.
        list_open = ["transaction", "list", "--open", "--json"]
        until("no transaction is open", lambda: not self._lab.ottla(*list_open, quiet=True))
        return committed()

    def _ensure_running(self) -> None:
        for connector in self._get("/connectors?expand=status").values():
            for part in [connector["status"]["connector"], *connector["status"]["tasks"]]:
                if part["state"] == "FAILED":
                    raise CannotRun(f"the connector has failed: {part['trace']}")

    def _get(self, path: str) -> Any:
        """Returns an empty answer while the worker is not ready."""
        if self._worker.poll() is not None:
            raise CannotRun(f"Kafka Connect has ended:\n{self._log.read_text()[-4000:]}")
        try:
            return self._request(path)
        except OSError:
            return {}

    def _request(self, path: str, body: bytes | None = None) -> Any:
        request = urllib.request.Request(self._url + path, body, {"Content-Type": "application/json"})
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with without_proxy.open(request, timeout=90) as response:
            return json.load(response)


def _find_postgres(program: str) -> str:
    """Debian keeps the server's programs outside the PATH."""
    on_debian = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"), key=lambda it: float(it.parts[-3]))
    if on_debian and not shutil.which("initdb"):
        return require(str(on_debian[-1].with_name(program)), INSTALL_POSTGRES)
    return require(program, INSTALL_POSTGRES)


def _has_logged(process: subprocess.Popen[bytes], log: Path, text: str) -> bool:
    if process.poll() is not None:
        raise CannotRun(f"PostgreSQL has ended:\n{log.read_text()}")
    return text in log.read_text()
