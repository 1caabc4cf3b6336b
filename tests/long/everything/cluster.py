"""Brokers with TLS, SCRAM, ACLs and an object store, which can be stopped, killed and started with another program."""

import os
import subprocess
from pathlib import Path
from typing import Any, Sequence
from urllib.request import urlopen

from common import confinement, records
from common.lab import QUICK_START, CannotRun, CheckFailed, Lab, free_port, kill, require, until

ADMIN = "admin"
PASSWORD = "only-for-this-test"
SETTINGS = [
    *QUICK_START,
    "listener.security.protocol.map=CLIENT:SASL_SSL",
    "inter.broker.listener.name=CLIENT",
    "sasl.enabled.mechanisms=SCRAM-SHA-512",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    f"ottla.founding.user={ADMIN}",
    f"ottla.founding.password={PASSWORD}",
    "remote.log.manager.task.interval.ms=1000",
    "log.retention.check.interval.ms=2000",
    "log.cleaner.backoff.ms=2000",
    "ottla.http.authentication=none",
]


def create_keys(directory: Path) -> None:
    """Writes a CA, and one key store for all brokers."""
    new = [require("openssl", "apt-get install openssl"), "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    for options in [
        "-subj /CN=ca -keyout ca.key -out ca.pem",
        "-subj /CN=broker -keyout broker.key -out broker.crt -CA ca.pem -CAkey ca.key"
        " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
    ]:
        subprocess.run([*new, *options.split()], cwd=directory, check=True, capture_output=True)
    (directory / "broker.pem").write_text((directory / "broker.key").read_text() + (directory / "broker.crt").read_text())


class Cluster:
    def __init__(self, lab: Lab, name: str, size: int, program: str | None = None, is_confined: bool = False, more: Sequence[str] = ()) -> None:
        self.more = more
        self.lab, self.name, self.directory = lab, name, lab.directory / name
        for folder in ["store", "lake"]:
            (self.directory / folder).mkdir(parents=True, exist_ok=True)
        self.port = free_port([base + index for base in (0, 10, 20) for index in range(size)])
        self.bootstrap = ",".join(f"127.0.0.1:{self.port + it}" for it in range(size))
        self.registry = f"http://127.0.0.1:{self.port + 10}"
        self.lake = f"file://{self.directory}/lake"
        self.programs = [program or lab.program] * size
        self.launchers: list[list[str]] = [[] for _ in range(size)]
        if is_confined:
            for index in range(size):
                confinement.mount_disk(lab.cleanup, self.directory / f"broker-{index + 1}")
                self.launchers[index] = confinement.limit_memory(lab.cleanup, f"broker-{index + 1}")
        self.brokers = [self._spawn(it) for it in range(size)]
        for index in range(size):
            self.wait_for(index)

    def _spawn(self, index: int) -> subprocess.Popen[bytes]:
        port, keys = self.port + index, self.lab.directory
        settings = [*SETTINGS, *self.more, f"node.id={index + 1}", f"listeners=CLIENT://127.0.0.1:{port}", f"ottla.remote.url=file://{self.directory}/store"]
        settings += [f"ssl.keystore.location={keys}/broker.pem", f"ssl.truststore.location={keys}/ca.pem"]
        if self.programs[index] == self.lab.program:
            settings.append(f"ottla.capture.url={self.lake}")
        config = self.directory / f"broker-{index + 1}.properties"
        config.write_text("\n".join(settings))
        peers = ",".join(f"127.0.0.1:{self.port + 20 + it}" for it in range(len(self.programs)))
        command = [self.programs[index], "serve", "--config", str(config), "--data", str(config.with_suffix("")), "--join", peers]
        command += ["--http", f"127.0.0.1:{port + 10}", "--peer-listen", f"127.0.0.1:{port + 20}"]
        return self.lab.start([*self.launchers[index], *command], log=config.with_suffix(".log"))

    def start(self, index: int) -> None:
        self.brokers[index] = self._spawn(index)

    def stop(self, index: int) -> None:
        """Shuts a broker down cleanly."""
        self.brokers[index].terminate()
        if status := self.brokers[index].wait(120):
            raise CheckFailed(f"broker {index + 1} of {self.name} has ended its shutdown with status {status}")

    def kill(self, index: int) -> None:
        kill(self.brokers[index])

    def wait_for(self, index: int) -> None:
        command = [self.lab.program, "health", "--http", f"127.0.0.1:{self.port + 10 + index}"]

        def is_ready() -> bool:
            self.check_running(index)
            return subprocess.run(command, capture_output=True).returncode == 0

        until(f"broker {index + 1} of {self.name} is ready", is_ready)

    def check_running(self, index: int) -> None:
        if (status := self.brokers[index].poll()) is not None:
            log = (self.directory / f"broker-{index + 1}.log").read_text()
            raise CheckFailed(f"broker {index + 1} of {self.name} has ended by itself with status {status}:\n{log[-2000:]}")

    def metrics(self, index: int) -> str:
        with urlopen(f"http://127.0.0.1:{self.port + 10 + index}/metrics", timeout=60) as response:
            return response.read().decode()

    def wait_until_in_sync(self) -> None:
        until("all replicas are in sync", lambda: self.attempt("cluster health") is not None, 180)

    def client_config(self, user: str = ADMIN) -> Path:
        """Returns a file with the settings of a Java client."""
        file = self.lab.directory / f"{user}.properties"
        if not file.exists():
            settings = ["security.protocol=SASL_SSL", f"ssl.truststore.location={self.lab.directory}/ca.pem", "sasl.mechanism=SCRAM-SHA-512"]
            file.write_text("\n".join([*settings, f"sasl.username={user}", f"sasl.password={PASSWORD}"]))
        return file

    def settings(self, user: str = ADMIN) -> dict[str, Any]:
        """Returns the settings of librdkafka."""
        tls = {"security.protocol": "SASL_SSL", "ssl.ca.location": str(self.lab.directory / "ca.pem"), "log_level": 0}
        sasl = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": user, "sasl.password": PASSWORD}
        return {**records.settings(self.bootstrap), **tls, **sasl}

    def ottla(self, line: str, *more: str, user: str = ADMIN, text: str = "") -> str:
        """Runs a command, whose arguments are the words of the line and the others. `text` is its standard input."""
        environment = {"OTTLA_BOOTSTRAP_SERVERS": self.bootstrap, "OTTLA_REGISTRY_URL": self.registry, "OTTLA_COMMAND_CONFIG": str(self.client_config(user))}
        command = [self.lab.program, *line.split(), *more]
        finished = subprocess.run(command, input=text, capture_output=True, text=True, env={**os.environ, **environment})
        if finished.returncode != 0:
            raise CannotRun(f"`ottla {line}` has failed on {self.name}: {finished.stdout[-2000:]}{finished.stderr.strip()}")
        return finished.stdout

    def attempt(self, line: str) -> str | None:
        try:
            return self.ottla(line)
        except CannotRun:
            return None

    def read(self, topic: str) -> list[Any]:
        return records.read(self.bootstrap, topic, self.settings())
