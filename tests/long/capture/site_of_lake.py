"""Three brokers that can be killed and started again, and the readers of their tables."""

import os
import subprocess
from typing import Any, Sequence

from pyiceberg.catalog import load_catalog
from pyiceberg.table import Table

from common import duck
from common.lab import QUICK_START, Lab, free_port, kill, until


class Site:
    def __init__(self, lab: Lab, settings: Sequence[str] = (), url: str = "", environment: dict[str, str] | None = None) -> None:
        self.lab = lab
        self.environment = {**os.environ, **(environment or {})}
        (lab.directory / "lake").mkdir()
        self.url = url or f"file://{lab.directory}/lake"
        self.settings = [*QUICK_START, f"ottla.capture.url={self.url}", *settings]
        self.port = free_port([base + broker for base in (0, 10, 20) for broker in range(3)])
        lab.bootstrap = ",".join(f"127.0.0.1:{self.port + it}" for it in range(3))
        lab.registry = ",".join(f"http://127.0.0.1:{self.port + 10 + it}" for it in range(3))
        self.catalog_uri = f"http://127.0.0.1:{self.port + 10}/iceberg"
        self.brokers = [self.start(it) for it in range(3)]
        self.database = duck.connect(lab.directory)
        for index in range(3):
            self.wait_for(index)

    def start(self, index: int) -> subprocess.Popen[bytes]:
        port, peers = self.port + index, ",".join(f"127.0.0.1:{self.port + 20 + it}" for it in range(3))
        command = [self.lab.program, "serve", "--data", str(self.lab.directory / f"broker-{index}"), "--join", peers]
        command += ["--listen", f"127.0.0.1:{port}", "--http", f"127.0.0.1:{port + 10}", "--peer-listen", f"127.0.0.1:{port + 20}"]
        command += [f"--set={it}" for it in [f"node.id={index + 1}", *self.settings]]
        return self.lab.start(command, log=self.lab.directory / f"broker-{index}.log", env=self.environment)

    def wait_for(self, index: int) -> None:
        command = [self.lab.program, "health", "-b", f"127.0.0.1:{self.port + index}"]
        until(f"broker {index + 1} is ready", lambda: subprocess.run(command, capture_output=True).returncode == 0)

    def kill_and_start(self, index: int) -> None:
        kill(self.brokers[index])
        self.brokers[index] = self.start(index)
        self.wait_for(index)

    def ottla(self, line: str) -> str:
        return self.lab.ottla(*line.split(), quiet=True)

    def table(self, name: str, **properties: Any) -> Table:
        """Loads a table with pyiceberg, through the brokers' catalog."""
        return load_catalog("ottla", type="rest", uri=self.catalog_uri, **properties).load_table(f"ottla.{name}")

    def query(self, name: str, columns: str, condition: str = "true") -> list[tuple[Any, ...]]:
        """Reads a table with DuckDB, from its folder."""
        return self.database.sql(f"select {columns} from iceberg_scan('{self.url}/{name}') where {condition}").fetchall()
