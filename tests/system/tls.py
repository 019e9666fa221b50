"""Servers, clusters and sentinels whose only port speaks TLS, and their clients."""

import subprocess
from collections.abc import Callable, Iterator
from functools import cached_property
from pathlib import Path

import pytest
import redis

from oracle.servers import ServerProcess
from system.conftest import AT_ONCE
from system.nodes import TIMEOUT_MS, free_node_port, until, wait_in_step

NAME = "mymaster"
#: For a server whose links to other servers speak TLS too.
SECURE = ["--save", "", "--tls-replication", "yes", *AT_ONCE]


def options(files: Path) -> list[str]:
    """For redis-cli and redis-benchmark."""
    return ["--tls", "--cacert", f"{files}/ca.crt", "--cert", f"{files}/client.crt", "--key", f"{files}/client.key"]


def keywords(files: Path) -> dict[str, object]:
    """For the clients of redis-py."""
    names = {"ssl_ca_certs": "ca.crt", "ssl_certfile": "client.crt", "ssl_keyfile": "client.key"}
    return {"ssl": True, "socket_timeout": 20} | {key: str(files / name) for key, name in names.items()}


class TlsProcess(ServerProcess):
    """A server whose only port speaks TLS; `command` begins it."""

    def __init__(self, files: Path, command: list[str], *words: str) -> None:
        self.files = files
        port = free_node_port()
        place = ["--port", "0", "--tls-port", str(port), "--bind", "127.0.0.1", "--dir", "{dir}"]
        pair = ["--tls-cert-file", f"{files}/redis.crt", "--tls-key-file", f"{files}/redis.key"]
        super().__init__([*command, *place, *pair, "--tls-ca-cert-file", f"{files}/ca.crt", *words])
        self.port, self.address = port, f"127.0.0.1:{port}"

    def cli(self, *words: str, check: bool = True) -> str:
        done = subprocess.run(
            ["redis-cli", "-p", str(self.port), *options(self.files), *words], capture_output=True, timeout=60
        )
        assert done.returncode == 0 or not check, (words, done.stdout, done.stderr)
        return done.stdout.decode()

    def wait_ready(self) -> None:
        def answers() -> bool:
            assert self.process.poll() is None, f"the server has ended:\n{self.output[-2000:]}"
            return self.output != "" and "PONG" in self.cli("PING", check=False)

        until(answers, "no answer")

    @cached_property
    def kept_client(self) -> redis.Redis:
        """For questions that are repeated: each new client reads all certificates of the system."""
        return self.client()

    def client(self, **words: object) -> redis.Redis:
        return redis.Redis(port=self.port, **keywords(self.files) | words)


type Secure = Callable[..., TlsProcess]


@pytest.fixture
def secure(files: Path) -> Iterator[Secure]:
    """`secure(["redis-server"], "--option", "value")`: a program that has started, and ends with the test."""
    running: list[TlsProcess] = []

    def run_one(command: list[str], *words: str, wait: bool = True) -> TlsProcess:
        running.append(TlsProcess(files, command, *words))
        if wait:
            running[-1].wait_ready()
        return running[-1]

    yield run_one
    outputs = [process.output for process in running]
    for process in running:
        process.remove()
    assert [output[-3000:] for output in outputs if "Traceback" in output] == []


def secure_cluster(secure: Secure, commands: list[list[str]], replicas: int = 0) -> list[TlsProcess]:
    """Its nodes, primaries first."""
    cluster = ["--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-node-timeout", str(TIMEOUT_MS)]
    nodes = [secure(command, *SECURE, *cluster) for command in commands]
    addresses = [node.address for node in nodes]
    made = nodes[0].cli("--cluster", "create", *addresses, "--cluster-replicas", str(replicas), "--cluster-yes")
    assert "All 16384 slots covered" in made, made
    wait_whole(nodes)
    wait_in_step(*nodes[len(nodes) // (1 + replicas) :])
    return nodes


def wait_whole(nodes: list[TlsProcess]) -> None:
    until(lambda: all("cluster_state:ok" in node.cli("CLUSTER", "INFO") for node in nodes), "it is not whole")


def sentinel_file(path: Path, primary: TlsProcess, quorum: int, *settings: str) -> str:
    """Write the file of a sentinel; each setting is a name and a value."""
    lines = [f"monitor 127.0.0.1 {primary.port} {quorum}", *settings]
    path.write_text("".join(f"sentinel {line.replace(' ', f' {NAME} ', 1)}\n" for line in lines))
    return str(path)
