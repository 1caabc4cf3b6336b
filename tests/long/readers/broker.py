"""One broker with a webhook and a folder for tables, and the ways to read its topics."""

import html
import json
import re
import socketserver
import subprocess
import threading
import time
import urllib.parse
import urllib.request
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from common import jvm
from common.lab import QUICK_START, ROOT, CannotRun, Lab, free_port, kill, session_members, until

JOB_SECONDS_MAX = 900
JVM_OPTIONS = ["-Xmx256m", "-XX:TieredStopAtLevel=4", "--enable-native-access=ALL-UNNAMED"]
FIELDS = [("long", "int64", "id"), ("string", "string", "level"), ("string", "string", "trace")]
SCHEMAS = {
    "avro": json.dumps({"type": "record", "name": "Entry", "fields": [{"name": it[2], "type": it[0]} for it in FIELDS]}),
    "protobuf": 'syntax = "proto3"; message Entry { int64 id = 1; string level = 2; string trace = 3; }',
}


@dataclass(frozen=True)
class Load:
    """Log entries that Java's producer writes. By default, it has its default settings."""

    count: int
    trace_bytes: int
    codec: str = "zstd"
    format: str = "json"
    linger_ms: int = 5
    batch_bytes: int = 16384


class Webhook(socketserver.ThreadingTCPServer):
    """Accepts every request, and keeps the checksum of its body by its offset."""

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), WebhookConnection)
        self.url = f"http://127.0.0.1:{self.server_address[1]}/"
        self.checksums: dict[int, int] = {}
        self.rejected_offset = -1
        # If it is set, it gets the headers and the body of each request.
        self.requests: dict[int, tuple[dict[bytes, bytes], bytes]] | None = None
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """A broker that is killed resets its connections."""


class WebhookConnection(socketserver.StreamRequestHandler):
    server: Webhook

    def handle(self) -> None:
        while self.rfile.readline():
            lines = iter(lambda: self.rfile.readline().strip(), b"")
            headers = dict(it.split(b": ", 1) for it in lines if b": " in it)
            length, offset = int(headers[b"content-length"]), int(headers[b"ottla-offset"])
            if len(body := self.rfile.read(length)) == length:
                self.server.checksums[offset] = zlib.crc32(body)
                if self.server.requests is not None:
                    self.server.requests[offset] = headers, body
            status = b"422 No" if offset == self.server.rejected_offset else b"200 OK"
            self.wfile.write(b"HTTP/1.1 " + status + b"\r\ncontent-length: 0\r\n\r\n")


class Broker:
    def __init__(self, lab: Lab, name: str, launcher: Sequence[str] = ()) -> None:
        self.lab, self.launcher, self.port, self.data = lab, launcher, free_port([0, 1, 2]), lab.directory / name
        self.address, self.tables, self.webhook = f"127.0.0.1:{self.port}", lab.directory / f"{name}-tables", Webhook()
        self.url = f"http://127.0.0.1:{self.port + 1}"
        self.tables.mkdir()
        jars = jvm.classpath(ROOT / "examples/stream-processing/kafka-streams/pom.xml")
        self.java = jvm.java(lab, jars, Path(__file__).with_name("Load.java"), options=JVM_OPTIONS)
        self.start()

    def start(self) -> None:
        settings = [*QUICK_START, f"ottla.capture.url=file://{self.tables}", f"ottla.push.allowed.urls={self.webhook.url}"]
        command = [self.lab.program, "serve", "--data", str(self.data), "--listen", self.address, "--http", self.url[7:]]
        command += ["--peer-listen", f"127.0.0.1:{self.port + 2}", *(f"--set={it}" for it in settings)]
        self.process = self.lab.start([*self.launcher, *command], log=self.data.with_suffix(".log"))
        until("the broker is ready", lambda: subprocess.run(self.command("cluster health"), capture_output=True).returncode == 0)

    def kill_and_start(self) -> None:
        self.check_running()
        kill(self.process)
        self.start()

    def check_running(self) -> None:
        if self.process.poll() is not None:
            raise CannotRun(f"the broker has ended with status {self.process.returncode}")

    def cpu_seconds(self) -> float:
        """That of the broker and its workers, from the clocks that Linux has for processes."""
        return sum(time.clock_gettime(~pid << 3 | 2) for pid in session_members(self.process.pid))

    def command(self, line: str, *more: str) -> list[str]:
        return [self.lab.program, *line.split(), *more, "-b", self.address]

    def ottla(self, line: str, *more: str) -> str:
        finished = subprocess.run(self.command(line, *more), capture_output=True, text=True)
        if finished.returncode != 0:
            self.check_running()
            raise CannotRun(f"ottla {line}: {finished.stderr.strip()}")
        return finished.stdout

    def register(self, topic: str, language: str) -> int:
        body = json.dumps({"schemaType": language.upper(), "schema": SCHEMAS[language]}).encode()
        request = urllib.request.Request(f"{self.url}/subjects/{topic}-value/versions", body, {"Content-Type": "application/json"})
        with urllib.request.urlopen(request) as response:
            return int(json.load(response)["id"])

    def write(self, topic: str, load: Load) -> None:
        self.ottla(f"topic create {topic} -p 1")
        schema_id = self.register(topic, load.format) if load.format in SCHEMAS else 0
        values = [load.count, load.trace_bytes, load.codec, load.linger_ms, load.batch_bytes, load.format, schema_id]
        subprocess.run([*self.java, "write", self.address, topic, *map(str, values)], check=True)

    def checksums_by_java(self, topic: str) -> list[int]:
        return list(map(int, subprocess.check_output([*self.java, "read", self.address, topic]).split()))

    def wait_for_job(self, name: str) -> None:
        def is_idle() -> bool:
            job = json.loads(self.ottla(f"job describe {name} --json"))
            if job["state"] == "waiting" and "offset" in json.dumps(job["partitions"][0].get("reason")):
                raise CannotRun(f"job {name} waits: {job['partitions'][0]['reason']}")
            return bool(job["pending_records"] == 0)

        until(f"job {name} has no pending records", lambda: time.sleep(0.2) or is_idle(), JOB_SECONDS_MAX)

    def gateway_pages(self, topic: str, count: int, embedded: str) -> Iterator[bytes]:
        offset = 0
        while offset < count:
            address = f"{self.url}/topics/{topic}/partitions/0/records?offset={offset}"
            request = urllib.request.Request(address, headers={"Accept": f"application/vnd.kafka.{embedded}.v2+json"})
            with urllib.request.urlopen(request) as response:
                offset = int(response.headers["Ottla-Next-Offset"])
                yield response.read()

    def search(self, topic: str, order: str) -> set[int]:
        """Follows the console's search to its end, and returns the IDs of the entries that it has found."""
        path, found = f"/ui/topics/{topic}/messages?q=needle&order={order}", set[int]()
        while True:
            with urllib.request.urlopen(self.url + path) as response:
                page = response.read().decode()
            found.update(map(int, re.findall(r"needle(?:</mark>)?-(\d+)-", page)))
            if not (further := re.search(r'href="([^"]*)"[^>]*>Continue search', page)):
                return found
            path = urllib.parse.urljoin(path, html.unescape(further[1]))

    def look_up(self, topic: str, number: int) -> bytes:
        with urllib.request.urlopen(f"{self.url}/topics/{topic}/lookup?key=k{number}&timeout=30000") as response:
            return bytes(response.read())
