"""TLS between real processes: clients of others, redis-server on either side of replication, a cluster, a sentinel."""

import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
from pathlib import Path

import pytest
import redis

from bench_rows import Row

from oracle.servers import free_port
from system.conftest import AT_ONCE, program
from system.crowds import compare_p99, open_files, p99
from system.nodes import until
from system.programs import output_of
from system.tls import Secure, options, secure

__all__ = ["secure"]  # a fixture


@pytest.fixture
def serve(secure: Secure) -> Secure:
    """`serve("redis", "--option", "value")` or `serve("ours", ...)`."""
    commands = {"ours": program("miniredis-server"), "redis": "redis-server"}
    return lambda kind, *words: secure([commands[kind]], "--save", "", *AT_ONCE, *words)


def issue(files: Path, folder: Path, *words: str) -> Path:
    """A folder with new certificates from the authority of `files`."""
    folder.mkdir(exist_ok=True)
    for name in ("ca.crt", "ca.key"):
        shutil.copy(files / name, folder)
    subprocess.run([program("miniredis-gencert"), str(folder), *words], check=True, capture_output=True)
    return folder


def test_redis_cli_and_redis_benchmark(serve: Secure, files: Path) -> None:
    server = serve("ours")
    assert server.cli("SET", "k", "v") == "OK\n"
    assert server.cli("GET", "k") == "v\n"
    words = ["-p", str(server.port), *options(files), "-n", "2000", "-c", "20", "-t", "set,get", "-P", "4", "-q"]
    assert "GET:" in output_of("redis-benchmark", *words)
    assert int(server.cli("DBSIZE")) >= 1


def test_redis_py_with_and_without_a_certificate(serve: Secure, files: Path) -> None:
    server = serve("ours")
    client = server.client(protocol=3)
    value = os.urandom(1_000_000)
    assert client.set("k", value) is True
    assert client.get("k") == value
    with client.pipeline(transaction=False) as pipe:
        for number in range(2000):
            pipe.set(f"k{number}", number)
        assert pipe.execute() == [True] * 2000
    with pytest.raises(redis.ConnectionError):
        server.client(ssl_certfile=None, ssl_keyfile=None).ping()
    client.config_set("tls-auth-clients", "optional")
    assert server.client(ssl_certfile=None, ssl_keyfile=None).ping() is True


def test_a_certificate_is_a_user(serve: Secure, files: Path, tmp_path: Path) -> None:
    server = serve("ours", "--tls-auth-clients-user", "CN")
    server.cli("ACL", "SETUSER", "alice", "on", "+@all", "~alice:*")
    issue(files, tmp_path, "--client", "alice")
    alice = server.client(ssl_certfile=f"{tmp_path}/client.crt", ssl_keyfile=f"{tmp_path}/client.key")
    assert alice.acl_whoami() == "alice"
    with pytest.raises(redis.exceptions.NoPermissionError):
        alice.get("bob:1")
    assert server.client().acl_whoami() == "default"


def test_txredisapi(serve: Secure, files: Path) -> None:
    server = serve("ours")
    script = Path(__file__).parent.with_name("txredisapi_tls_session.py")
    assert output_of(sys.executable, script, str(server.port), files) == "all well\n"


@pytest.mark.parametrize(("primary", "replica"), [("ours", "redis"), ("redis", "ours"), ("ours", "ours")])
def test_replication(serve: Secure, primary: str, replica: str) -> None:
    source = serve(primary, "--tls-replication", "yes")
    client = source.client()
    for number in range(200):
        client.set(f"before{number}", b"x" * 1000 * (number % 30))
    target = serve(replica, "--tls-replication", "yes", "--replicaof", "127.0.0.1", str(source.port))
    copy = target.client()
    until(lambda: copy.info("replication")["master_link_status"] == "up", target.output[-2000:])
    client.set("after", "v")
    client.rpush("l", *range(1000))
    assert client.wait(1, 20_000) == 1
    assert copy.dbsize() == client.dbsize() == 202
    assert copy.get("after") == b"v"
    shown = client.info("replication")["slave0"]
    assert shown["port"] == target.port


def test_the_host_of_a_primary_is_checked(serve: Secure, files: Path, tmp_path: Path) -> None:
    issue(files, tmp_path, "--host", "elsewhere.example")
    words = ["--tls-cert-file", f"{tmp_path}/redis.crt", "--tls-key-file", f"{tmp_path}/redis.key"]
    source = serve("ours", *words)
    target = serve("ours", "--tls-replication", "yes", "--replicaof", "127.0.0.1", str(source.port))
    until(lambda: "not for 127.0.0.1" in target.output, target.output[-2000:])
    assert target.kept_client.info("replication")["master_link_status"] == "down"
    target.cli("CONFIG", "SET", "tls-check-hostname", "no")
    until(lambda: target.kept_client.info("replication")["master_link_status"] == "up", target.output[-2000:])


def serial_number(port: int, files: Path) -> bytes:
    context = ssl.create_default_context(cafile=str(files / "ca.crt"))
    context.load_cert_chain(files / "client.crt", files / "client.key")
    plain = socket.create_connection(("127.0.0.1", port))
    with context.wrap_socket(plain, server_hostname="localhost") as wrapped:
        return wrapped.getpeercert(True) or b""


@pytest.mark.parametrize("by", ["SIGHUP", "time", "CONFIG SET"])
def test_new_certificates_drop_nobody(serve: Secure, files: Path, tmp_path: Path, by: str) -> None:
    used = issue(files, tmp_path / "used")
    interval = "1" if by == "time" else "0"
    words = ["--tls-cert-file", f"{used}/redis.crt", "--tls-key-file", f"{used}/redis.key"]
    server = serve("ours", *words, "--tls-auto-reload-interval", interval)
    client = server.client(single_connection_client=True)
    number = client.client_id()
    before = serial_number(server.port, files)
    if by != "CONFIG SET":
        (used / "redis.crt").unlink()
    fresh = issue(files, tmp_path / "fresh" if by == "CONFIG SET" else used)
    if by == "SIGHUP":
        server.process.send_signal(signal.SIGHUP)
    elif by == "CONFIG SET":
        words = ["tls-cert-file", f"{fresh}/redis.crt", "tls-key-file", f"{fresh}/redis.key"]
        assert client.execute_command("CONFIG", "SET", *words) in (True, b"OK")
    until(lambda: serial_number(server.port, files) != before, server.output[-2000:])
    assert client.client_id() == number


def test_a_server_without_what_it_needs_does_not_start(files: Path) -> None:
    words = [program("miniredis-server"), "--port", "0", "--tls-port", str(free_port()), "--tls-cert-file"]
    done = subprocess.run([*words, f"{files}/nothing"], capture_output=True, text=True, timeout=60)
    assert done.returncode == 1
    assert "Failed to configure TLS: No tls-key-file configured!" in done.stdout


def test_a_thousand_unfinished_handshakes_delay_nobody_and_are_given_up(serve: Secure, bench_row: Row) -> None:
    server = serve("ours")
    client = server.client(single_connection_client=True)
    assert client.ping() is True
    base, before = open_files(server), p99(client.ping, samples=50)
    idle = [socket.create_connection(("127.0.0.1", server.port)) for _ in range(1000)]
    try:
        until(lambda: open_files(server) == base + 1000, "not all were taken")
        compare_p99(bench_row, "1,000 unfinished handshakes", before, p99(client.ping, samples=50))
        assert client.info("clients")["connected_clients"] <= 2
        until(lambda: open_files(server) <= base, "handshakes are waited for without end")
        assert all(each.recv(1) == b"" for each in idle)
    finally:
        for each in idle:
            each.close()
