"""How a cluster of the installed wheel starts, fails and ends."""

import os
import platform
import signal
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.request import urlopen

import pytest

import ottla

AT_ONCE = 20
ROUNDS = int(os.environ.get("OTTLA_ROUNDS", "1"))


def is_listening(address: str) -> bool:
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def test_a_stopped_cluster_leaves_nothing() -> None:
    with ottla.start(settings={"auto.create.topics.enable": False}) as cluster:
        assert cluster.brokers[0].log.is_file()
        assert is_listening(cluster.bootstrap_servers)
    assert not cluster.directory.exists()
    assert not is_listening(cluster.bootstrap_servers)
    cluster.stop()
    with pytest.raises(ottla.OttlaError, match="has been stopped"):
        cluster.kill(1)


def test_a_failed_request_leaves_the_cluster_usable(ottla_cluster: ottla.Cluster) -> None:
    with pytest.raises(ottla.OttlaError, match="from 1 to 1"):
        ottla_cluster.kill(2)
    with pytest.raises(ottla.OttlaError, match=r"missing\.toml"):
        ottla_cluster.apply("missing.toml")
    with pytest.raises(ottla.OttlaError, match="line break"):
        ottla_cluster.apply("a\nkill 1")
    ottla_cluster.restart(1)
    assert is_listening(ottla_cluster.bootstrap_servers)


def test_a_test_fails_with_the_message_of_its_broker(pytester: pytest.Pytester) -> None:
    pytester.makepyfile("""
        import pytest

        pytestmark = pytest.mark.ottla(settings={"num.partitions": "many"})

        @pytest.mark.ottla(topics="orders")
        def test_nothing(ottla_cluster): ...
    """)
    result = pytester.runpytest_subprocess()
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*broker 1 did not start*num.partitions*"])


def test_another_platform_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platform, "machine", lambda: "riscv64")
    with pytest.raises(ottla.OttlaError, match="cannot run on linux with the processor riscv64"):
        ottla.start()


@pytest.mark.parametrize("victim", ["process", "process group"])
def test_the_brokers_end_when_the_runner_is_killed(victim: str) -> None:
    # The forked child outlives a kill of the process, and keeps the pipes open.
    script = """if True:
        import os, sys, ottla
        cluster = ottla.start(brokers=3)
        if os.fork():
            print(cluster.directory, cluster.bootstrap_servers, flush=True)
        sys.stdin.read()
    """
    pipes = subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", script], stdin=pipes, stdout=pipes, start_new_session=True) as runner:
        assert runner.stdout is not None
        directory, servers = runner.stdout.readline().decode().split()
        (os.kill if victim == "process" else os.killpg)(runner.pid, signal.SIGKILL)
        deadline = time.monotonic() + 60
        while Path(directory).exists():
            assert time.monotonic() < deadline
            time.sleep(0.02)
    assert not any(is_listening(it) for it in servers.split(","))


def test_many_clusters_run_at_once_on_ports_of_their_own() -> None:
    all_running = threading.Barrier(AT_ONCE, timeout=300)

    def run(number: int) -> set[str]:
        with ottla.start(topics=f"topic-{number}") as cluster:
            all_running.wait()
            with urlopen(f"{cluster.schema_registry_url}/topics") as response:
                assert response.read() == f'["topic-{number}"]'.encode()
            all_running.wait()
            return {cluster.bootstrap_servers, cluster.schema_registry_url.removeprefix("http://")}

    with ThreadPoolExecutor(AT_ONCE) as pool:
        for _ in range(ROUNDS):
            assert len(set().union(*pool.map(run, range(AT_ONCE)))) == 2 * AT_ONCE
