"""Other catalogs and slow stores. Each case runs in a network of its own, because the libraries of AWS look for a metadata server."""

import http.client
import http.server
import json
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import botocore.session
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from pyiceberg.catalog import load_catalog
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.table import Table

from common.lab import Lab, check, require, say, until
from site_of_lake import Site

KEY = "only-for-this-test"
MINIO, NESSIE, PROXY = 9000, 19120, 9001
AWS = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": KEY, "AWS_REGION": "us-east-1", "AWS_ALLOW_HTTP": "true", "AWS_EC2_METADATA_DISABLED": "true"}
CACHE = Path(os.environ.get("NESSIE_CACHE", Path(__file__).parents[3] / "examples/.cache"))
Handler = http.server.BaseHTTPRequestHandler


def isolate() -> None:
    if "OTTLA_ISOLATED" not in os.environ:
        again = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, *sys.argv]
        sys.exit(subprocess.run(again, env={**os.environ, "OTTLA_ISOLATED": "1"}, check=False).returncode)


def start_minio(lab: Lab) -> None:
    for bucket in ("bucket", "managed"):
        (lab.directory / "minio" / bucket).mkdir(parents=True)
    command = [require("minio", "see .ci/run"), "server", "--address", f"127.0.0.1:{MINIO}", str(lab.directory / "minio")]
    settings = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": KEY, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    lab.start(command, log=lab.directory / "minio.log", env={**os.environ, **settings})
    until("MinIO is ready", lambda: "API:" in (lab.directory / "minio.log").read_text())


def start_nessie(lab: Lab, warehouse: str) -> None:
    jar, java = CACHE / "nessie-quarkus-0.99.0-runner.jar", CACHE / "java-21"
    if not jar.exists():
        artifact = "-Dartifact=org.projectnessie.nessie:nessie-quarkus:0.99.0:jar:runner"
        subprocess.run(["mvn", "-q", "dependency:copy", artifact, f"-DoutputDirectory={CACHE}"], check=True)
    if not java.exists():
        subprocess.run(["micromamba", "create", "-qy", "-p", java, "--override-channels", "-c", "conda-forge", "openjdk=21"], check=True)
    isolate()
    start_minio(lab)
    s3 = {"endpoint": f"http://127.0.0.1:{MINIO}", "path-style-access": "true", "region": "us-east-1", "access-key": "urn:nessie-secret:quarkus:key"}
    settings = {f"nessie.catalog.service.s3.default-options.{name}": it for name, it in s3.items()}
    settings |= {"key.name": KEY, "key.secret": KEY, "quarkus.otel.sdk.disabled": "true", "quarkus.management.port": "19121"}
    settings |= {"nessie.catalog.default-warehouse": "lake", "nessie.catalog.warehouses.lake.location": warehouse}
    command = [str(java / "bin/java"), "-XX:TieredStopAtLevel=1", *(f"-D{name}={it}" for name, it in settings.items()), "-jar", str(jar)]
    lab.start(command, log=lab.directory / "nessie.log")
    until("Nessie is ready", lambda: "Listening on" in (lab.directory / "nessie.log").read_text(), 240)


def start_proxy(port: int, objection: Callable[[Handler, bytes], str | None]) -> None:
    """Passes requests on to a port, unless there is an objection."""

    class Proxy(Handler):
        def log_message(self, *_: object) -> None:
            pass

        def do_GET(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            if message := objection(self, body):
                status, headers, body = 403, [], json.dumps({"message": message}).encode()
            else:
                server = http.client.HTTPConnection("127.0.0.1", port)
                server.request(self.command, self.path, body, dict(self.headers))
                response = server.getresponse()
                status, headers, body = response.status, response.getheaders(), response.read()
            self.send_response_only(status)
            for name, value in headers:
                if name.lower() != "transfer-encoding":
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body.replace(f"127.0.0.1:{NESSIE}".encode(), f"127.0.0.1:{PROXY}".encode()) if port == NESSIE else body)

        do_POST = do_PUT = do_DELETE = do_HEAD = do_GET

    http.server.ThreadingHTTPServer.request_queue_size = 128
    threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", PROXY), Proxy).serve_forever, daemon=True).start()


def capture_two_versions(site: Site) -> None:
    catalog = load_catalog("nessie", type="rest", uri=f"http://127.0.0.1:{NESSIE}/iceberg", **{"header.X-Iceberg-Access-Delegation": ""})
    fields: list[object] = [{"name": "id", "type": "long"}, {"name": "tags", "type": {"type": "array", "items": "string"}}]

    def add(number: int, **more: str) -> None:
        (site.lab.directory / "order.avsc").write_text(json.dumps({"type": "record", "name": "Order", "fields": fields}))
        site.ottla(f"schema register orders-value {site.lab.directory}/order.avsc")
        value = json.dumps({"id": number, "tags": [f"t{number}"], **more}, separators=(",", ":"))
        site.ottla(f"produce orders --key k{number} --header h=v --value-format schema --value {value}")
        site.ottla("capture flush orders")

    def expect(count: int, claim: str) -> None:
        rows = sorted(load().scan().to_arrow().to_pylist(), key=lambda it: it["id"])
        names = ["_offset", "_key", "_headers", "_tombstone", "_schema_id", "_raw", "_generation", "id", "tags", "note"]
        headers = [{"name": "h", "value": b"v"}]
        expected = [[it, b"k%d" % it, headers, False, 1 + (it > 1), None, 0, it, [f"t{it}"], "new" if it > 1 else None] for it in range(count)]
        check([[it[name] for name in names] for it in rows] == expected, claim, rows)

    def load() -> Table:
        table = catalog.load_table("ottla.orders")
        own = {"s3.endpoint": f"http://127.0.0.1:{MINIO}", "s3.access-key-id": KEY, "s3.secret-access-key": KEY, "s3.region": "us-east-1"}
        table.io = PyArrowFileIO(own)
        return table

    site.ottla("topic create orders")
    site.ottla("capture create orders --topic orders --catalog")
    add(0)
    add(1)
    fields.append({"name": "note", "type": ["null", "string"], "default": None})
    add(2, note="new")
    expect(3, "pyiceberg reads the right rows after a schema change")
    table = load()
    table.overwrite(table.scan().to_arrow())
    check(len(list(load().scan().plan_files())) == 1, "pyiceberg has merged three files into one")
    add(3, note="new")
    expect(4, "pyiceberg reads the right rows after the merge and a further commit")


def nessie(lab: Lab) -> None:
    """Captures into Nessie, which numbers columns in its own way."""
    start_nessie(lab, "s3://bucket/warehouse")
    settings = [f"ottla.capture.catalog.uri=http://127.0.0.1:{NESSIE}/iceberg"]
    site = Site(lab, settings, "s3://bucket/tables", {**AWS, "AWS_ENDPOINT": f"http://127.0.0.1:{MINIO}"})
    capture_two_versions(site)
    check(not (lab.directory / "minio/bucket/tables").exists(), "all files are where the catalog wants them")
    catalog = load_catalog("nessie", type="rest", uri=f"http://127.0.0.1:{NESSIE}/iceberg")
    site.ottla("topic create spread --partitions 3")
    for partition in range(3):
        site.ottla(f"produce spread -p {partition} --value 1")
    site.ottla("capture create spread --topic spread --catalog --writers 3")
    counts = []
    for _ in range(8):
        site.ottla("capture flush spread")
        snapshot = catalog.load_table("ottla.spread").current_snapshot()
        counts.append(snapshot and snapshot.summary and snapshot.summary["total-records"])
        site.ottla("job pause spread")
        catalog.drop_table("ottla.spread")
        site.ottla("job resume spread --from earliest --yes")
    check(counts == ["3"] * 8, "each of eight new tables has the first commits of all three writers", counts)

    def branch(method: str, path: str = "", body: object = None) -> Any:
        server = http.client.HTTPConnection("127.0.0.1", NESSIE)
        server.request(method, f"/api/v2/trees/main{path}", body and json.dumps(body), {"content-type": "application/json"})
        return json.load(server.getresponse())["reference"]

    site.ottla("capture flush spread")
    earlier = branch("GET")
    for partition in range(3):
        site.ottla(f"produce spread -p {partition} --value 2")
    site.ottla("capture flush spread")
    branch("PUT", f"@{branch('GET')['hash']}", earlier)
    site.ottla("capture flush spread")
    snapshot = catalog.load_table("ottla.spread").current_snapshot()
    check(bool(snapshot and snapshot.summary and snapshot.summary["total-records"] == "6"), "a flush after a rollback waits for all writers")
    site.ottla("job resume spread --from latest --yes")
    site.ottla("capture flush spread")
    branch("PUT", f"@{branch('GET')['hash']}", earlier)
    flushed = subprocess.run([lab.program, "capture", "flush", "spread", "-b", lab.bootstrap], capture_output=True, text=True, check=False)
    check("rolled back" in flushed.stderr, "a rollback past `job resume --from` makes the capture wait", flushed)


def s3_tables(lab: Lab) -> None:
    """Imitates S3 Tables: botocore checks each signature, and Nessie chooses the location."""

    def objection(request: Handler, body: bytes) -> str | None:
        sent = request.headers.get("authorization", "")
        names = re.findall(r"SignedHeaders=([^,]*)", sent)[0].split(";")
        signed = AWSRequest(request.command, f"http://127.0.0.1:{PROXY}{request.path}", {it: request.headers[it] for it in names}, body)
        signed.context["timestamp"] = request.headers["x-amz-date"]
        signer = SigV4Auth(Credentials(KEY, KEY), "s3tables", "us-east-1")
        if not sent.endswith(signer.signature(signer.string_to_sign(signed, signer.canonical_request(signed)), signed)):
            return "the signature does not match"
        return "a location cannot be chosen" if request.path.endswith("/tables") and b'"location"' in body else None

    start_nessie(lab, "s3://managed/")
    start_proxy(NESSIE, objection)
    settings = [f"ottla.capture.catalog.uri=http://127.0.0.1:{PROXY}/iceberg", "ottla.capture.catalog.signing.name=s3tables"]
    capture_two_versions(Site(lab, settings, "s3://bucket/tables", {**AWS, "AWS_ENDPOINT": f"http://127.0.0.1:{MINIO}"}))
    check(not list((lab.directory / "minio/bucket").iterdir()), "all files are where the catalog wants them")


def slow_catalog(lab: Lab) -> None:
    """Flushes a capture without a catalog beside a busy one, whose catalog then stops responding."""
    is_stopped = threading.Event()

    def delay(_request: Handler, _body: bytes) -> None:
        if is_stopped.is_set():
            time.sleep(60)

    start_nessie(lab, "s3://bucket/warehouse")
    start_proxy(NESSIE, delay)
    settings = [f"ottla.capture.catalog.uri=http://127.0.0.1:{PROXY}/iceberg", "ottla.capture.threads=1"]
    settings.append("ottla.capture.catalog.namespace=lake.raw")
    site = Site(lab, settings, "s3://bucket/tables", {**AWS, "AWS_ENDPOINT": f"http://127.0.0.1:{MINIO}"})
    site.ottla("topic create events --partitions 3")
    site.ottla("capture create plain --topic events --writers 3 --every 1s")
    site.ottla("capture create other --topic events --writers 3 --every 1s --catalog")
    lab.start([lab.program, "perf", "produce", "-b", lab.bootstrap, "--topic", "events", "--records", "100000", "--rate", "60"], log=lab.directory / "load.log")
    for state in ("responds", "does not respond"):
        times = []
        for _ in range(40):
            begun = time.monotonic()
            site.ottla("capture flush plain")
            times.append(time.monotonic() - begun)
        say(f"while the catalog {state}, 40 flushes of the other capture take {min(times):.1f} to {max(times):.1f} s")
        is_stopped.set()


def slow_store(lab: Lab) -> None:
    """Sweeps 2,000 files from a store with a latency of 25 ms, beside another capture on the same broker."""
    isolate()
    start_minio(lab)
    deletions: list[float] = []
    commits: list[float] = []

    def delay(request: Handler, _: bytes) -> None:
        time.sleep(0.025)
        if request.command == "DELETE" and "/swept/data/" in request.path:
            deletions.append(time.monotonic())
        elif request.command == "PUT" and re.search(r"/other/metadata/v\d", request.path):
            commits.append(time.monotonic())

    start_proxy(MINIO, delay)
    site = Site(lab, ["ottla.capture.threads=1"], "s3://bucket/tables", {**AWS, "AWS_ENDPOINT": f"http://127.0.0.1:{PROXY}"})
    site.ottla("topic create swept other --replica-assignment 1")
    for name in ("swept", "other"):
        site.ottla(f"capture create {name} --topic {name} --every 1s")
        site.ottla(f"capture flush {name}")
    store = botocore.session.get_session().create_client("s3", "us-east-1", endpoint_url=f"http://127.0.0.1:{MINIO}", aws_access_key_id=KEY, aws_secret_access_key=KEY)
    site.ottla("job pause swept")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda it: store.put_object(Bucket="bucket", Key=f"tables/swept/data/1-{it:032x}.parquet"), range(2000)))
    say("the store has 2,000 unused files")
    lab.start([lab.program, "perf", "produce", "-b", lab.bootstrap, "--topic", "other", "--records", "10000", "--rate", "20"], log=lab.directory / "load.log")
    until("the other capture commits", lambda: len(commits) > 6)
    site.ottla("produce swept --value 1")
    site.ottla("capture update swept --history 1s")
    site.ottla("job resume swept")
    until("all files are swept", lambda: len(deletions) >= 2000 and commits[-1] > deletions[-1])
    gaps = [after - before for before, after in zip(commits, commits[1:]) if after > deletions[0] and before < deletions[-1]]
    say(f"2,000 files were swept in {deletions[-1] - deletions[0]:.1f} s; the other capture committed every {min(gaps):.1f} to {max(gaps):.1f} s")
    check(any(deletions[0] < it < deletions[-1] for it in commits), "the other capture commits during the sweep")
