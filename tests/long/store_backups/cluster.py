"""Three brokers whose object store is a MinIO on the loopback address."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import urllib.request
from collections.abc import Iterable
from pathlib import Path

from common.lab import QUICK_START, CannotRun, Lab, free_port, kill, require, until

URL = "s3://bucket/cluster"
KEY, SECRET = "only-for-this-test", "only-for-this-test"


def page(port: int, path: str) -> str | None:
    with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}{path}") as response:
        return str(response.read().decode()) or "empty"
    return None


class Cluster:
    def __init__(self, lab: Lab, *settings: str) -> None:
        self.lab, self.port = lab, free_port([30, *(base + index for base in (0, 10, 20) for index in range(3))])
        self.settings = [*QUICK_START, f"ottla.remote.url={URL}", "log.segment.delete.delay.ms=0", *settings]
        self.objects = lab.directory / "minio/bucket/cluster/v1"
        os.environ.update(AWS_ENDPOINT=f"http://127.0.0.1:{self.port + 30}", AWS_ALLOW_HTTP="true", NO_PROXY="127.0.0.1")
        os.environ.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=SECRET)
        os.environ.update(MINIO_UPDATE="off", MINIO_BROWSER="off")
        lab.bootstrap = ",".join(f"127.0.0.1:{self.port + it}" for it in range(3))
        (lab.directory / "minio/bucket").mkdir(parents=True)
        minio = [require("minio", "micromamba install minio-server"), "server", "minio", "--certs-dir", "certs"]
        lab.start([*minio, "--address", f"127.0.0.1:{self.port + 30}"], log=lab.directory / "minio.log", cwd=lab.directory)
        until("MinIO is ready", lambda: page(self.port + 30, "/minio/health/cluster"))
        self.start()

    def start(self, *settings: str) -> None:
        self.brokers = [self._spawn(it, [*self.settings, *settings]) for it in range(3)]
        until("the cluster is ready", lambda: (self.attempt("cluster describe --json") or "").count('"address"') >= 3, 240)

    def _spawn(self, index: int, settings: list[str]) -> subprocess.Popen[bytes]:
        port, data = self.port + index, self.lab.directory / f"broker-{index + 1}"
        peers = ",".join(f"127.0.0.1:{self.port + 20 + it}" for it in range(3))
        command = [self.lab.program, "serve", "--data", str(data), "--join", peers, f"--set=node.id={index + 1}"]
        command += ["--listen", f"127.0.0.1:{port}", "--http", f"127.0.0.1:{port + 10}", "--peer-listen", f"127.0.0.1:{port + 20}"]
        return self.lab.start([*command, *(f"--set={it}" for it in settings)], log=data.with_suffix(".log"))

    def lose_all_disks(self) -> None:
        for broker in self.brokers:
            broker.kill()
        for index, broker in enumerate(self.brokers):
            kill(broker)
            shutil.rmtree(self.lab.directory / f"broker-{index + 1}")

    def stored_id(self) -> str:
        dump = subprocess.run([self.lab.program, "dump", URL, "--json"], capture_output=True, text=True).stdout
        return str(json.loads(dump.splitlines()[0])["cluster_id"])

    def restore(self, lost_id: str | None = None) -> None:
        self.start(f"ottla.remote.restore.cluster.id={lost_id or self.stored_id()}")

    def ottla(self, line: str) -> str:
        return self.lab.ottla(*line.split(), quiet=True)

    def attempt(self, line: str) -> str | None:
        try:
            return self.ottla(line) or "done"
        except CannotRun:
            return None

    def produce(self, topic: str, lines: Iterable[str]) -> None:
        """Each line is KEY:VALUE."""
        command = [self.lab.program, "produce", topic, "--key-separator", ":", "-b", self.lab.bootstrap]
        subprocess.run(command, input="\n".join(lines), text=True, check=True, capture_output=True)

    def metric(self, name: str) -> list[float]:
        """Returns the sum of the samples of each broker."""
        pages = [page(self.port + 10 + it, "/metrics") or "" for it in range(3)]
        return [sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", it, re.MULTILINE))) for it in pages]

    def anonymous_mib(self) -> float:
        """Returns the memory of the largest broker, without the files that it has mapped."""
        texts = [Path(f"/proc/{it.pid}/status").read_text() for it in self.brokers]
        return max(int(re.findall(r"RssAnon:\s+(\d+)", it)[0]) for it in texts) / 1024

    def backup_objects(self) -> set[Path]:
        return {it.parent for it in (self.objects / "backups").rglob("xl.meta")}

    def backup_mib(self) -> float:
        return sum(it.stat().st_size for it in (self.objects / "backups").rglob("*") if it.is_file()) / 2**20
